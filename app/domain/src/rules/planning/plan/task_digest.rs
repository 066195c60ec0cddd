//! The digest of a plan. A client computes it again, so that it can rely on it without trusting the server.

use quorate_model::{Goal, MachineAction, MachineTask, Plan, PlanStepKind, Task};
use sha2::{Digest as _, Sha256};

/// SHA-256, in hex, of a plan's goal, of its manual steps in order, and of `basis`, which stands for the rest.
#[must_use]
pub fn task_digest<'a>(
    cluster: &str,
    group: Option<&str>,
    goal: &Goal,
    steps: impl Iterator<Item = (&'a Task, Option<&'a MachineTask>)>,
    basis: &str,
) -> String {
    let manual: Vec<_> = steps
        .filter(|(task, _)| task.kind() == PlanStepKind::Manual)
        .map(|(task, on_machine)| (task, on_machine.map(|task| fixed_part(task, goal))))
        .collect();
    let bound = serde_json::to_vec(&(cluster, group, goal, manual, basis)).unwrap_or_default();
    format!("{:x}", Sha256::digest(bound))
}

/// Sets the digest of a preview whose steps and `digest_basis` are complete.
pub(super) fn with_digest(mut plan: Plan) -> Plan {
    let steps = plan
        .steps
        .iter()
        .map(|step| (&step.task, step.machine_task.as_ref()));
    plan.digest = task_digest(
        plan.cluster.as_str(),
        plan.group.as_deref(),
        &plan.goal,
        steps,
        &plan.digest_basis,
    );
    plan
}

/// Without the values that are known only when the step is due.
fn fixed_part(task: &MachineTask, goal: &Goal) -> MachineTask {
    let mut fixed = task.clone();
    fixed.attempt = 0;
    if !matches!(goal, Goal::Recover { .. }) {
        fixed.job.clear();
    }
    match &mut fixed.action {
        MachineAction::Join { peers, .. } => peers.clear(),
        MachineAction::RequestJoin { leader } => leader.clear(),
        _ => {}
    }
    fixed
}
