//! The text of each step of a plan.

use quorate_model::{ClusterView, Deployment, Learners, PlanStep, Registration, Task};

use crate::text::{CommandEndpoint, JOINS_BY_ITSELF, alternatives, duration, of_backend, pods};

pub(crate) const CONFIRM_CHECK: &str =
    "This changes nothing. Confirm once it prints \"The check has passed.\"";
pub(crate) const CONFIRM_SCRIPT: &str = "Confirm once the script has succeeded.";
const EMPTIES: &str = "The script moves old data aside. The member then also starts at boot.";
const EMPTY: &str = "Its data directory must be empty: move old data aside first.";

/// The title and the detail. `name` is the label of the step's member.
pub(crate) fn step_text(
    step: &PlanStep,
    name: &str,
    view: &ClusterView,
    registration: &Registration,
    version: Option<&str>,
) -> (String, String) {
    let host = step.host.as_deref().unwrap_or_default();
    let backend = view.backend();
    let at_most = duration(step.timeout_ms);
    let deployment = &registration.hosts.deployment;
    let (text, detail) = match &step.task {
        Task::Check => (format!("Check the machine {host}"), CONFIRM_CHECK.to_owned()),
        Task::Snapshot => (
            "Take a snapshot".to_owned(),
            "It is the way back to the old version.".to_owned(),
        ),
        Task::StartNode { address } => (
            format!("Start an empty node on {host}"),
            match deployment {
                Deployment::Systemd { .. } | Deployment::Kubeadm | Deployment::StatefulSet(_) => format!("{EMPTIES} {CONFIRM_SCRIPT}"),
                Deployment::Custom(_) => format!("{EMPTY} Continues by itself when {address} accepts connections."),
            },
        ),
        Task::AddLearner { .. } if view.kind.membership_rules().join.may_need_unseal() => (
            format!("Add {name} as a learner"),
            "With retry_join, it joins by itself. With a Shamir seal, the plan asks you to unseal it.".to_owned(),
        ),
        Task::AddLearner { .. } => (format!("Add {name} as a learner"), String::new()),
        Task::StartMember { .. } => (format!("Start {backend} on {host}"), start_detail(deployment)),
        Task::Join { address } => (
            format!("Make {name} join the cluster"),
            join_detail(address, view, registration),
        ),
        Task::AwaitSync { as_voter } => {
            let as_voter = if *as_voter { " as a voter" } else { "" };
            (
                format!("Wait until {name} is in sync{as_voter}"),
                format!("At most {at_most}."),
            )
        }
        Task::Promote => (format!("Promote {name} to voter"), String::new()),
        Task::Demote => (
            format!("Demote {name} to learner"),
            removal_detail(step, view),
        ),
        Task::LeadIn { zones } => (
            format!("Move leadership to {}", alternatives(zones)),
            String::new(),
        ),
        Task::MoveLeadership => (
            format!("Move leadership away from {name}"),
            "Only if it still leads.".to_owned(),
        ),
        Task::Remove => (format!("Remove {name}"), removal_detail(step, view)),
        Task::StopNode => (format!("Stop {name} on {host}"), stop_detail(deployment)),
        Task::Defragment => (
            format!("Defragment {name}"),
            "It does not respond meanwhile.".to_owned(),
        ),
        Task::Reserve => (
            format!("Start the maintenance of {name}"),
            "Waits until the cluster can do without it. If it leads, leadership moves first."
                .to_owned(),
        ),
        Task::Restart => {
            let text = match version {
                _ if deployment.stateful_set().is_some() => pods::restart_step(name, version),
                Some(version) => format!("Install {version} on {host}, and restart {name}"),
                None => format!("Restart {name} on {host}"),
            };
            let with_version = version.map(|version| format!(", and {name} reports {version}"));
            let with_version = with_version.unwrap_or_default();
            (
                text,
                format!("Continues by itself when Quorate has proof of the restart{with_version}."),
            )
        }
        Task::AwaitReturn => (
            format!(
                "Wait until {name} has replicated for {}",
                duration(view.kind.profile().stable_ms)
            ),
            format!("At most {at_most}."),
        ),
        Task::Recover { .. } => (step.text.clone(), step.detail.clone()),
    };
    match &step.group {
        Some(group) if !matches!(step.task, Task::StartNode { .. }) => {
            (format!("{text} in {group}"), detail)
        }
        _ => (text, detail),
    }
}

fn start_detail(deployment: &Deployment) -> String {
    let until = "Continues by itself when the member responds.";
    match deployment {
        Deployment::Systemd { .. } | Deployment::Kubeadm | Deployment::StatefulSet(_) => {
            format!("{EMPTIES} {until}")
        }
        Deployment::Custom(templates) if templates.join.is_some() => format!("{EMPTY} {until}"),
        Deployment::Custom(_) => format!(
            "{EMPTY} Keep the other options of the members, such as their certificates, and their other addresses in --listen-client-urls. {until}"
        ),
    }
}

fn join_detail(address: &str, view: &ClusterView, registration: &Registration) -> String {
    let unseal = of_backend(view.kind)
        .unseal_command(CommandEndpoint::new(address, registration), false)
        .map(|command| format!("With a Shamir seal, unseal it afterwards: `{command}`. "));
    format!(
        "It must have started empty. {JOINS_BY_ITSELF} {}Continues by itself when the cluster lists it.",
        unseal.unwrap_or_default()
    )
}

fn stop_detail(deployment: &Deployment) -> String {
    match deployment {
        Deployment::Systemd { .. } | Deployment::Kubeadm | Deployment::StatefulSet(_) => format!(
            "It then stays off, also after a reboot. {CONFIRM_SCRIPT} If the machine is gone for good, confirm without it."
        ),
        Deployment::Custom(_) => {
            "Continues by itself when it no longer runs. Some programs exit without this command."
                .to_owned()
        }
    }
}

fn removal_detail(step: &PlanStep, view: &ClusterView) -> String {
    let member = step.member_id.as_ref().and_then(|id| view.member(id));
    match member.filter(|member| member.votes()) {
        Some(member)
            if !member.takes_part()
                && view.kind.membership_rules().learners == Learners::OneAtATime =>
        {
            format!(
                "{} accepts no new member while a voter is down.",
                view.backend()
            )
        }
        Some(member) if !member.takes_part() => {
            "It is down, so the cluster is no weaker without it.".to_owned()
        }
        _ => String::new(),
    }
}
