//! The work on a member's machine that a step asks for. `quorate_deployments` turns it into a script.

use quorate_deployments::{Target, script};
use quorate_model::{
    ClusterView, MachineAction, MachineTask, Member, MemberView, PeerAddress, PlanStep,
    PlanStepKind, PodIdentity, Registration, TaskMember, Unseal, WaitReason,
};

use crate::text;

pub(crate) const fn is_built_in(registration: &Registration) -> bool {
    registration.hosts.deployment.is_built_in()
}

/// In a StatefulSet, the member of a task is its pod.
pub(crate) fn placed(
    mut task: MachineTask,
    identity: PodIdentity,
    registration: &Registration,
) -> MachineTask {
    let set = registration.stateful_set();
    if let Some(pod) = set.and_then(|set| set.pod_of(&task.member.host)) {
        (task.member.name, task.member.host) = (pod.clone(), pod);
        task.identity = Some(identity);
    }
    task
}

pub(super) fn identity_of(view: &ClusterView) -> PodIdentity {
    let are_random = view
        .members
        .iter()
        .all(|member| member.id.is_generated(&member.name));
    let mut member_ids: Vec<_> = view
        .members
        .iter()
        .filter(|_| are_random)
        .map(|member| member.id.to_string())
        .collect();
    member_ids.sort();
    PodIdentity {
        cluster_id: view.cluster_id.clone(),
        member_ids,
    }
}

/// Gives a new step its task and its command, and adds the script's hint to its detail.
pub(super) fn assign(
    step: &mut PlanStep,
    task: MachineTask,
    view: &ClusterView,
    registration: &Registration,
) {
    let task = placed(task, identity_of(view), registration);
    let set = registration.stateful_set();
    if let Some(words) = set.and_then(|set| text::pods::step(&task, set)) {
        (step.text, step.detail) = words;
    }
    // Without a job, a script only checks. The hint is about the one that will run.
    let due = MachineTask {
        job: "plan".to_owned(),
        ..task.clone()
    };
    let script = script(&due, &Target::of(registration));
    let detail = format!("{} {}", step.detail.trim(), script.hint().trim());
    detail.trim().clone_into(&mut step.detail);
    step.host = Some(task.member.host.clone());
    step.command = Some(paste(&task, registration));
    step.machine_task = Some(task);
}

pub(crate) fn member_of(member: &Member) -> TaskMember {
    member_at(&member.name, &member.address, member.api_address.as_deref())
}

pub(super) fn member_of_view(member: &MemberView) -> TaskMember {
    member_at(&member.name, &member.address, member.api_address.as_deref())
}

/// An empty Raft address is unknown.
pub(super) fn member_at(name: &str, raft_address: &str, api_address: Option<&str>) -> TaskMember {
    let raft_address = Some(raft_address).filter(|address| !address.is_empty());
    TaskMember {
        name: name.to_owned(),
        host: PeerAddress::host_of(raft_address.or(api_address).unwrap_or_default()).to_owned(),
        raft_address: raft_address.map(str::to_owned),
        api_address: api_address.map(str::to_owned),
        ..TaskMember::default()
    }
}

pub(super) fn leader_address(view: &ClusterView) -> Option<String> {
    view.member(view.leader.member.as_ref()?)?
        .api_address
        .clone()
}

/// Updates the task of the current step for the present members. The step has a command only while running
/// it is safe.
pub(super) fn refresh(
    step: &mut PlanStep,
    job: &str,
    reason: &WaitReason,
    view: &ClusterView,
    registration: &Registration,
) {
    if let Some(task) = &mut step.machine_task {
        job.clone_into(&mut task.job);
        match &mut task.action {
            MachineAction::Join { peers, .. } if !peers.is_empty() && !task.is_check => {
                let address = task.member.raft_address.as_deref().unwrap_or_default();
                *peers = text::other_peers(view, address);
            }
            MachineAction::RequestJoin { leader } => {
                if let Some(address) = leader_address(view) {
                    *leader = address;
                }
            }
            _ => {}
        }
    }
    let due = match reason {
        WaitReason::Person => step.machine_task.clone(),
        WaitReason::Unseal { address } => Some(placed(
            unseal(step, job, address, view),
            identity_of(view),
            registration,
        )),
        _ => None,
    };
    step.command = due.as_ref().map(|task| paste(task, registration));
    step.machine_task = step.machine_task.take().or(due);
}

/// The tasks and the templates of a recovery are fixed, but an inspection may have been saved since.
pub(super) fn refresh_recovery(step: &mut PlanStep, registration: &Registration) {
    if let Some(task) = step
        .machine_task
        .as_ref()
        .filter(|_| is_built_in(registration))
    {
        step.command = Some(paste(task, registration));
    }
}

/// A step that is not manual has a task only while it waits for an unseal.
pub(super) fn withdraw_unseal(step: &mut PlanStep) {
    if step.kind != PlanStepKind::Manual {
        (step.machine_task, step.command) = (None, None);
    }
}

fn paste(task: &MachineTask, registration: &Registration) -> String {
    script(task, &Target::of(registration)).paste()
}

fn unseal(step: &PlanStep, job: &str, address: &str, view: &ClusterView) -> MachineTask {
    let listed = view.members.iter().find(|member| member.is_at(address));
    let host = step.host.clone().unwrap_or_default();
    // A new member without a name has its address there.
    let name = step.member.clone().filter(|name| !name.contains('/'));
    let member = TaskMember {
        name: name.unwrap_or_else(|| host.clone()),
        host,
        raft_address: listed.map(|member| member.address.clone()),
        api_address: Some(address.to_owned()),
        ..TaskMember::default()
    };
    let migrates = listed.is_some_and(|member| member.unseal == Some(Unseal::Migration));
    MachineTask::new(job, member, MachineAction::Unseal { migrates })
}
