//! What the cluster shows against a person's word that a manual step is done. Where it can show nothing, the
//! word counts.

use quorate_model::{
    ClusterView, Goal, IssueCode, PeerAddress, Plan, PlanStep, PortState, RecoveryStep, Release,
    Task,
};

use super::{StepEvidence, tasks::is_built_in};
use crate::text;

/// The address at which the current step waits for a node to accept connections.
#[must_use]
pub fn awaited_address(plan: &Plan) -> Option<&str> {
    let (_, step) = plan.current()?;
    match &step.task {
        Task::StartNode { address } => Some(address.as_str()),
        Task::Recover {
            step: RecoveryStep::Reach,
            ..
        } => {
            let mut members = plan.recovery.as_ref()?.members.iter();
            let member = members.find(|member| Some(&member.id) == step.member_id.as_ref())?;
            Some(member.address.as_str())
        }
        _ => None,
    }
}

/// Why the current step cannot be confirmed. `port` is the state of its [`awaited_address`]. The process of a
/// restart is judged by its maintenance.
#[must_use]
pub fn contradiction(
    plan: &Plan,
    evidence: &StepEvidence<'_>,
    port: Option<PortState>,
) -> Option<String> {
    let (_, step) = plan.current()?;
    // Silence may be that of a firewall between Quorate and the node.
    let is_closed = !evidence.is_listening && port == Some(PortState::Closed);
    match &step.task {
        // The next step would fail, and a voter may have left already.
        Task::StartNode { address } if is_built_in(evidence.registration) => {
            (!evidence.is_listening).then(|| text::not_listening(address))
        }
        Task::StartNode { address } => is_closed.then(|| text::not_listening(address)),
        Task::StopNode => still_runs(step, evidence.view).then(|| text::still_runs(step.label())),
        Task::Restart => other_version(&plan.goal, step, evidence.view),
        Task::Recover {
            step: RecoveryStep::Reach,
            address: api_address,
        } => {
            let address = awaited_address(plan)?;
            let is_local = |address: &str| PeerAddress::of(address).is_local();
            // Otherwise Quorate has tried the loopback of another machine than the member's.
            let is_tested = !is_local(address) || api_address.as_deref().is_some_and(is_local);
            (is_closed && is_tested).then(|| text::not_listening(address))
        }
        Task::Recover { .. } => super::recovery::contradiction(plan, evidence),
        // A check leaves no trace, and nobody can confirm the others.
        Task::Check
        | Task::Snapshot
        | Task::AddLearner { .. }
        | Task::StartMember { .. }
        | Task::Join { .. }
        | Task::AwaitSync { .. }
        | Task::Promote
        | Task::Demote
        | Task::LeadIn { .. }
        | Task::MoveLeadership
        | Task::Remove
        | Task::Defragment
        | Task::Reserve
        | Task::AwaitReturn => None,
    }
}

/// Whether the removed member of `step` responds.
pub(super) fn still_runs(step: &PlanStep, view: &ClusterView) -> bool {
    view.issues
        .iter()
        .any(|issue| issue.code == IssueCode::RemovedStillRunning && issue.member == step.member_id)
}

fn other_version(goal: &Goal, step: &PlanStep, view: &ClusterView) -> Option<String> {
    let Goal::Restart {
        version: Some(wanted),
        ..
    } = goal
    else {
        return None;
    };
    let member = view.member(step.member_id.as_ref()?)?;
    let version = member.version.as_deref().filter(|_| member.answering)?;
    let is_wanted = Release::parse(wanted)?.includes(version);
    (!is_wanted).then(|| text::other_version(step.label(), version))
}
