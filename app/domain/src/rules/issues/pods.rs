//! Next steps for the pods of a StatefulSet.

use quorate_deployments::{Target, bind_former_volume, script, start_waiting_pod};
use quorate_model::{
    Answer, Goal, MachineAction, MachineTask, MemberState, NextStep, PodIdentity, StatefulSet,
    TaskMember,
};

use crate::{
    rules::{
        observe::status::{ClusterStatus, MemberStatus},
        planning::plan::tasks,
    },
    text::pods as words,
};

/// How to bring back the voters that are `down`. The lowest one keeps Kubernetes from creating the others, although
/// their data may be all that the majority needs.
pub(super) fn bring_back(
    status: &ClusterStatus<'_>,
    set: &StatefulSet,
    down: &[&MemberStatus<'_>],
) -> Vec<NextStep> {
    let number = |member: &MemberStatus<'_>| set.number_of(&member.member.address);
    let lowest = down.iter().filter_map(|member| number(member)).min();
    let mut steps = vec![words::find_cause(set)];
    for member in down {
        let is_silent = member
            .report
            .is_some_and(|report| matches!(report.answer, Answer::Silent(_)));
        if is_silent && number(member) > lowest {
            let task = start_task(status, member);
            let script = start_waiting_pod(&task, &Target::of(status.registration), set);
            steps.push(NextStep::command(
                words::start_waiting_pod(&task.member.host),
                script.paste(),
            ));
        }
    }
    let emptied = down
        .iter()
        .filter(|member| member.state == MemberState::NotStarted);
    steps.extend(emptied.filter_map(|member| restore_data(status, set, member)));
    steps
}

/// How to bring back a pod that runs on an empty volume.
pub(super) fn restore_data(
    status: &ClusterStatus<'_>,
    set: &StatefulSet,
    member: &MemberStatus<'_>,
) -> Option<NextStep> {
    let pod = set.pod_of(&member.member.address)?;
    Some(if status.quorum.holds() {
        NextStep {
            plan: Some(Goal::Replace {
                member: member.member.id.to_string(),
                with: Vec::new(),
            }),
            ..words::replace_without_volume(&pod, &status.registration.name)
        }
    } else {
        NextStep::command(
            words::bind_former_volume(&pod),
            bind_former_volume(
                &start_task(status, member),
                &Target::of(status.registration),
                set,
            )
            .paste(),
        )
    })
}

/// `advice`, with the script that moves the data of a removed member aside.
pub(super) fn retire(status: &ClusterStatus<'_>, node: TaskMember, advice: &str) -> NextStep {
    // A job moves data only once, and a pod with the same ID can be removed again later.
    let job = format!(
        "retired-{}",
        status.observation.taken_at.unix_ms() / 600_000
    );
    let task = task(status, &job, node, MachineAction::Retire);
    let script = script(&task, &Target::of(status.registration));
    NextStep::command(words::empty_pod(advice, &task.member.host), script.paste())
}

fn start_task(status: &ClusterStatus<'_>, member: &MemberStatus<'_>) -> MachineTask {
    let node = tasks::member_of(member.member);
    task(status, "", node, MachineAction::Start)
}

fn task(
    status: &ClusterStatus<'_>,
    job: &str,
    node: TaskMember,
    action: MachineAction,
) -> MachineTask {
    let identity = PodIdentity {
        cluster_id: status.memory.lineage.cluster_id.clone(),
        member_ids: Vec::new(),
    };
    tasks::placed(
        MachineTask::new(job, node, action),
        identity,
        status.registration,
    )
}
