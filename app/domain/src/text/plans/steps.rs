//! The text and the command of each step of a plan.

use quorate_model::{ClusterView, Learners, MemberId, PlanStep, Registration, Task};

use crate::text::{
    CommandEndpoint, HostTemplates, PLACEHOLDER, StartOptions, alternatives, duration, of_backend,
    placeholder_hint, unseal_step,
};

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
    let (text, detail) = match &step.task {
        Task::Snapshot => (
            "Take a snapshot".to_owned(),
            "It is the way back to the old version.".to_owned(),
        ),
        Task::StartNode { address } => (
            format!("Start an empty node on {host}"),
            format!("{EMPTY} Continues by itself when {address} accepts connections."),
        ),
        Task::AddLearner { .. } if view.kind.membership_rules().join.may_need_unseal() => (
            format!("Add {name} as a learner"),
            "With retry_join, it joins by itself. With a Shamir seal, the plan asks you to unseal it.".to_owned(),
        ),
        Task::AddLearner { .. } => (format!("Add {name} as a learner"), String::new()),
        Task::StartMember { address } => {
            let start = of_backend(view.kind).new_member(view, address, None, None);
            let options = start.filter(|_| registration.hosts.join.is_none());
            let options = options
                .map(|options| format!("{} ", options.explanation))
                .unwrap_or_default();
            (
                format!("Start {backend} on {host}"),
                format!("{EMPTY} {options}Continues by itself when the member responds."),
            )
        }
        Task::Join { address } => {
            let unseal = unseal_command(address, view, registration);
            let unseal =
                unseal.map(|command| format!("With a Shamir seal, unseal it afterwards: `{command}`. "));
            let detail = format!(
                "It must have started empty. With retry_join, you can skip the join command. {}Continues by itself when the cluster lists it.",
                unseal.unwrap_or_default()
            );
            (format!("Make {name} join the cluster"), detail)
        }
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
        Task::StopNode => (
            format!("Stop {name} on {host}"),
            "Continues by itself when it no longer runs. Some programs exit without this command."
                .to_owned(),
        ),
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
    let keys = placeholder_hint(step_command(step, view, registration).as_deref());
    match &step.group {
        Some(group) if !matches!(step.task, Task::StartNode { .. }) => {
            (format!("{text} in {group}"), detail + keys)
        }
        _ => (text, detail + keys),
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

/// The script of a manual step, for the members that `view` has.
pub(crate) fn step_command(
    step: &PlanStep,
    view: &ClusterView,
    registration: &Registration,
) -> Option<String> {
    let hosts = &registration.hosts;
    let texts = of_backend(view.kind);
    let host = step.host.as_deref().unwrap_or_default();
    let fill =
        |key: &str, template: &Option<String>, name: &str, options: Option<&StartOptions>| {
            HostTemplates::new(name, host).command(key, template.as_deref(), options)
        };
    let name = step.member.as_deref().unwrap_or_default();
    Some(match &step.task {
        Task::StartNode { address } => {
            let name = if name == address {
                step.host.as_deref()?
            } else {
                name
            };
            match &hosts.join {
                Some(_) => fill("join", &hosts.join, name, None),
                None => fill("start", &hosts.start, name, None),
            }
        }
        Task::StartMember { address } => {
            // Without a name from the user, the step has the address or the ID.
            let id = step.member_id.as_ref().map(MemberId::as_str);
            let chosen = Some(name).filter(|name| name != address && Some(*name) != id);
            let start = texts.new_member(view, address, chosen, hosts.data_dir.as_deref())?;
            match &hosts.join {
                Some(_) => fill("join", &hosts.join, &start.name, Some(&start.options)),
                None => start.command,
            }
        }
        Task::Join { address } => {
            let leader = view
                .member(view.leader.member.as_ref()?)?
                .api_address
                .as_ref()?;
            texts.join_command(CommandEndpoint::new(leader, registration), Some(address))?
        }
        Task::StopNode => fill("stop", &hosts.stop, name, None),
        Task::Restart => {
            let start = fill("start", &hosts.start, name, None);
            // It must not stop a member that it cannot start.
            let stop = hosts.stop.clone().filter(|_| !start.contains(PLACEHOLDER));
            let stop = fill("stop", &stop, name, None);
            format!(
                "{} && {}",
                HostTemplates::grouped(stop),
                HostTemplates::grouped(start)
            )
        }
        Task::Snapshot
        | Task::AddLearner { .. }
        | Task::AwaitSync { .. }
        | Task::Promote
        | Task::Demote
        | Task::LeadIn { .. }
        | Task::MoveLeadership
        | Task::Remove
        | Task::Defragment
        | Task::Reserve
        | Task::AwaitReturn
        | Task::Recover { .. } => return None,
    })
}

pub(crate) fn unseal_command(
    address: &str,
    view: &ClusterView,
    registration: &Registration,
) -> Option<String> {
    let member = view.members.iter().find(|member| member.is_at(address));
    let node = Some(CommandEndpoint::new(address, registration));
    unseal_step(
        view.kind,
        address,
        node,
        member.and_then(|member| member.unseal),
    )
    .command
}
