//! Writes the executor's decisions into a plan.

use super::{
    executor::{Evidence, Next, roles},
    way_out::way_out,
};
use crate::text;
use crate::types::{
    ClusterView, Goal, MemberId, OpenPlan, Plan, PlanState, PlanStep, PlanStepKind, PlanStepState,
    Task, Timestamp, WaitReason,
};

/// Updates `plan` with the result of [`super::next`]. The caller starts the work.
pub fn advance(plan: &mut Plan, next: &Next, evidence: &Evidence<'_>, now: Timestamp) {
    let view = evidence.view;
    if let Next::Reopen(at) = *next {
        return reopen(plan, at, now);
    }
    let at = plan.current().map_or(plan.steps.len(), |(at, _)| at);
    let Some(step) = plan.steps.get_mut(at) else {
        let outcome = text::plan_succeeded(plan);
        return end(plan, PlanState::Succeeded, outcome, Some(view), now);
    };
    step.state = PlanStepState::Current;
    // After the clock was set back, the step would wait for too long.
    step.started_at = Some(step.started_at.map_or(now, |at| at.min(now)));
    let is_settling = *next == Next::Wait(WaitReason::Settling);
    step.holds_since = is_settling.then(|| step.holds_since.map_or(now, |at| at.min(now)));
    (plan.state, plan.waiting_for) = (PlanState::Running, None);
    match next {
        Next::Start(_) | Next::Done | Next::Reopen(_) => {}
        Next::Wait(reason) => {
            let is_for_person = matches!(
                reason,
                WaitReason::Person | WaitReason::Unseal { .. } | WaitReason::Credential
            );
            // The commands of a recovery are fixed: the members that they name are no longer polled.
            if plan.recovery.is_none() {
                step.command = match reason {
                    WaitReason::Person => text::step_command(step, view, evidence.registration),
                    WaitReason::Unseal { address } => {
                        text::unseal_command(address, view, evidence.registration)
                    }
                    _ => None,
                };
            }
            plan.waiting_for = text::wait_reason(reason, step);
            if is_for_person {
                plan.state = PlanState::Waiting;
            }
        }
        Next::Again => begin_attempt(step),
        Next::Finish(joined) => {
            (step.state, step.ended_at) = (PlanStepState::Done, Some(now));
            step.command.take_if(|_| step.kind != PlanStepKind::Manual);
            let step = step.clone();
            record_effect(plan, &step, joined.as_ref(), view);
        }
        Next::Pause(reason) => {
            plan.waiting_for = Some(text::stop_reason(reason, step));
            (plan.state, step.state) = (PlanState::Paused, PlanStepState::Failed);
        }
        Next::Stop(reason) => {
            let outcome = text::stop_reason(reason, step);
            end(plan, PlanState::Stopped, outcome, Some(view), now);
        }
    }
}

/// The steps after it keep their state, so the plan then goes on where it was.
fn reopen(plan: &mut Plan, at: usize, now: Timestamp) {
    for step in plan
        .steps
        .iter_mut()
        .filter(|it| it.state == PlanStepState::Current)
    {
        step.state = PlanStepState::Pending;
    }
    if let Some(step) = plan.steps.get_mut(at) {
        (step.state, step.started_at, step.ended_at) = (PlanStepState::Current, Some(now), None);
        step.claimed = false;
        begin_attempt(step);
    }
    (plan.state, plan.waiting_for) = (PlanState::Running, None);
}

fn begin_attempt(step: &mut PlanStep) {
    step.attempt += 1;
    step.change = None;
}

fn record_effect(plan: &mut Plan, step: &PlanStep, joined: Option<&MemberId>, view: &ClusterView) {
    // Other steps may be confirmed without a poll, or see a node that joins early.
    let changes_members = matches!(
        step.task,
        Task::AddLearner { .. }
            | Task::Join { .. }
            | Task::AwaitSync { .. }
            | Task::Promote
            | Task::Demote
            | Task::Remove
    );
    if changes_members {
        plan.membership
            .insert(step.group.clone().unwrap_or_default(), roles(view));
    }
    let is_same = |it: &&mut PlanStep| it.group == step.group && it.member == step.member;
    for other in plan.steps.iter_mut().filter(is_same) {
        other.member_id = other.member_id.take().or(joined.cloned());
    }
}

/// Continues a paused plan. `is_unknown`: the result of the step's change is still unknown. If the plan
/// has paused for that reason, the step requests it again unless the cluster shows it.
pub fn resume(plan: &mut Plan, is_unknown: bool) {
    (plan.state, plan.waiting_for) = (PlanState::Running, None);
    let mut steps = plan.steps.iter_mut();
    if let Some(step) = steps.find(|it| it.state != PlanStepState::Done) {
        if is_unknown && step.state == PlanStepState::Failed {
            begin_attempt(step);
        }
        (step.state, step.claimed) = (PlanStepState::Current, false);
        (step.started_at, step.holds_since) = (None, None);
    }
}

/// Ends a plan. With the `view` of its current step, it gets the steps to go on or back.
pub fn end(
    plan: &mut Plan,
    state: PlanState,
    outcome: String,
    view: Option<&ClusterView>,
    now: Timestamp,
) {
    plan.next_steps = view.map_or_else(Vec::new, |view| way_out(plan, view));
    for step in &mut plan.steps {
        if step.state == PlanStepState::Current {
            (step.state, step.ended_at) = (PlanStepState::Failed, Some(now));
        }
        // It is no longer checked.
        step.command.take_if(|_| step.state != PlanStepState::Done);
    }
    (plan.state, plan.waiting_for) = (state, None);
    (plan.outcome, plan.ended_at) = (Some(outcome), Some(now));
}

/// What the rules and the page of the plan's cluster need. `None` once it has ended, and for a
/// proposal, which is in nobody's way.
#[must_use]
pub fn summary(plan: &Plan) -> Option<OpenPlan> {
    if plan.state.is_final() || plan.state == PlanState::Proposed {
        return None;
    }
    let count = |number: usize| u32::try_from(number).unwrap_or(u32::MAX);
    let current = plan.current();
    let step = current.map(|(_, step)| step);
    let leaving = plan
        .steps
        .iter()
        .filter(|it| matches!(it.task, Task::Remove | Task::Demote));
    let mut leaving: Vec<MemberId> = leaving.filter_map(|it| it.member_id.clone()).collect();
    leaving.sort();
    leaving.dedup();
    let is_affected = |step: &&PlanStep| {
        matches!(
            step.task,
            Task::AddLearner { .. }
                | Task::StartMember { .. }
                | Task::AwaitSync { .. }
                | Task::Promote
                | Task::MoveLeadership
                | Task::Defragment
        ) || step.task == Task::Demote && !step.needs_failure
    };
    let is_adding = |step: &&PlanStep| {
        matches!(
            step.task,
            Task::StartNode { .. } | Task::AddLearner { .. } | Task::Join { .. }
        )
    };
    let before = step
        .filter(is_adding)
        .and_then(|it| plan.membership.get(it.group.as_deref().unwrap_or_default()));
    Some(OpenPlan {
        id: plan.id.clone(),
        title: plan.title.clone(),
        state: plan.state,
        waiting_for: plan.waiting_for.clone(),
        step: count(current.map_or(plan.steps.len(), |(at, _)| at + 1)),
        steps: count(plan.steps.len()),
        leaving,
        affected: step
            .filter(is_affected)
            .and_then(|it| it.member_id.clone())
            .into_iter()
            .collect(),
        adds_to: before.map(|it| it.keys().cloned().collect()),
        changes_voters: !matches!(plan.goal, Goal::Restart { .. } | Goal::Defragment),
        has_started: plan.has_started(),
        is_recovery: plan.recovery.is_some(),
        moves_leadership: plan
            .steps
            .iter()
            .any(|it| matches!(it.task, Task::LeadIn { .. })),
    })
}
