//! Writes the executor's decisions into a plan.

use quorate_model::{
    ClusterView, Goal, IssueCode, MemberId, OpenPlan, Plan, PlanState, PlanStep, PlanStepState,
    Role, StopReason, Task, Timestamp, WaitReason,
};

use super::{evidence::StepEvidence, executor::Next, tasks, way_out::way_out};
use crate::text;

/// Updates `plan` with the result of [`super::next`]. The caller starts the work.
pub fn advance(plan: &mut Plan, next: &Next, evidence: &StepEvidence<'_>, now: Timestamp) {
    let view = evidence.view;
    super::recovery::proof::remember(plan, evidence);
    super::recovery::undo::remember_snapshot(plan, evidence);
    if let Next::Reopen(at) = *next {
        ask_to_empty(plan, at, evidence);
        return reopen(plan, at, now);
    }
    let at = plan.current().map_or(plan.steps.len(), |(at, _)| at);
    let Some(step) = plan.steps.get_mut(at) else {
        let outcome = text::plan_succeeded(plan);
        return end(plan, PlanState::Succeeded, outcome, Some(evidence), now);
    };
    step.state = PlanStepState::Current;
    // After the clock was set back, the step would wait for too long.
    step.started_at = Some(step.started_at.map_or(now, |at| at.min(now)));
    let is_settling = *next == Next::Wait(WaitReason::Settling);
    step.holds_since = is_settling.then(|| step.holds_since.map_or(now, |at| at.min(now)));
    (plan.state, plan.waiting_for) = (PlanState::Running, None);
    tasks::withdraw_unseal(step);
    match next {
        Next::Start(_) | Next::Done | Next::Reopen(_) => {}
        Next::Wait(reason) => {
            let is_for_person = matches!(
                reason,
                WaitReason::Person
                    | WaitReason::OldData
                    | WaitReason::Unseal { .. }
                    | WaitReason::Credential
            );
            if matches!(step.task, Task::StartNode { .. })
                && !tasks::is_built_in(evidence.registration)
            {
                if *reason == WaitReason::OldData && !step.needs_confirmation {
                    step.detail = text::may_be_former_voter();
                }
                // Once the node has stopped, the step asks for an empty start as usual.
                step.needs_confirmation = evidence.is_listening
                    && (step.needs_confirmation || *reason == WaitReason::OldData);
            }
            match plan.recovery {
                Some(_) => tasks::refresh_recovery(step, evidence.registration),
                None => tasks::refresh(step, &plan.id, reason, view, evidence.registration),
            }
            plan.waiting_for =
                text::wait_reason(reason, step).map(|text| with_cause(text, step, view));
            if is_for_person {
                plan.state = PlanState::Waiting;
            }
        }
        Next::Again => begin_attempt(step),
        Next::Finish(joined) => {
            (step.state, step.ended_at) = (PlanStepState::Done, Some(now));
            let is_listed = step
                .member_id
                .as_ref()
                .is_some_and(|id| view.member(id).is_some());
            if step.task == Task::Remove && is_listed && evidence.change.is_none() {
                step.detail = text::member_is_kept();
            }
            let step = step.clone();
            record_effect(plan, &step, joined.as_ref(), view);
        }
        Next::Pause(reason) => {
            plan.waiting_for = Some(text::stop_reason(reason, step));
            (plan.state, step.state) = (PlanState::Paused, PlanStepState::Failed);
        }
        Next::Stop(reason) => {
            let outcome = stop_outcome(reason, step, Some(view));
            end(plan, PlanState::Stopped, outcome, Some(evidence), now);
        }
    }
}

/// The outcome of a plan that stops at `step`. A cluster that is no longer configured has no `view`.
#[must_use]
pub fn stop_outcome(reason: &StopReason, step: &PlanStep, view: Option<&ClusterView>) -> String {
    let text = text::stop_reason(reason, step);
    match view {
        Some(view) => with_cause(text, step, view),
        None => text,
    }
}

/// Adds why the new member of a step does not arrive. Its issue is muted while the plan runs.
fn with_cause(text: String, step: &PlanStep, view: &ClusterView) -> String {
    let issue = step.member_id.as_ref().and_then(|id| {
        view.issue_about(IssueCode::MemberCannotJoin, id)
            .or_else(|| view.issue_about(IssueCode::RaftAddressUnreachable, id))
    });
    match issue.and_then(|issue| Some((&issue.text, &issue.next_steps.first()?.text))) {
        Some((cause, repair)) => format!("{text} {cause} {repair}"),
        None => text,
    }
}

/// If the step at this position starts a node, the current step has found data there, and begins again later.
fn ask_to_empty(plan: &mut Plan, at: usize, evidence: &StepEvidence<'_>) {
    let Some(start) = plan
        .steps
        .get_mut(at)
        .filter(|step| matches!(step.task, Task::StartNode { .. }))
    else {
        return;
    };
    start.needs_confirmation = true;
    start.detail = evidence
        .change
        .and_then(|change| change.text.clone())
        .unwrap_or_default();
    if let Some(addition) = plan
        .steps
        .iter_mut()
        .find(|step| step.state != PlanStepState::Done)
    {
        addition.started_at = None;
        begin_attempt(addition);
    }
}

/// The steps after it keep their state, so the plan then goes on where it was.
fn reopen(plan: &mut Plan, at: usize, now: Timestamp) {
    for step in plan
        .steps
        .iter_mut()
        .filter(|step| step.state == PlanStepState::Current)
    {
        step.state = PlanStepState::Pending;
        tasks::withdraw_unseal(step);
    }
    forget_new_member(plan, at);
    if let Some(step) = plan.steps.get_mut(at) {
        (step.state, step.started_at, step.ended_at) = (PlanStepState::Current, Some(now), None);
        (step.claimed, step.is_skipped) = (false, false);
        begin_attempt(step);
    }
    (plan.state, plan.waiting_for) = (PlanState::Running, None);
}

fn begin_attempt(step: &mut PlanStep) {
    step.attempt += 1;
    step.change = None;
}

/// If the step at this position has added a member, all its steps are due again for its next ID.
fn forget_new_member(plan: &mut Plan, at: usize) {
    let Some(addition) = plan
        .steps
        .get(at)
        .filter(|step| step.task.added_address().is_some())
        .cloned()
    else {
        return;
    };
    if let Some(members) = plan
        .membership
        .get_mut(addition.group.as_deref().unwrap_or_default())
    {
        members.retain(|id, _| addition.member_id.as_ref() != Some(id));
    }
    for step in plan
        .steps
        .iter_mut()
        .skip(at)
        .filter(|step| step.brings_in_member_of(&addition))
    {
        (step.state, step.member_id) = (PlanStepState::Pending, None);
        (step.started_at, step.ended_at, step.holds_since) = (None, None, None);
        begin_attempt(step);
    }
}

/// Records only the step's own effect. What has happened ahead of later steps is recorded by them.
fn record_effect(plan: &mut Plan, step: &PlanStep, joined: Option<&MemberId>, view: &ClusterView) {
    let role = match step.task {
        Task::AddLearner { .. } | Task::Join { .. } | Task::Demote => Some(Role::Learner),
        Task::Promote | Task::AwaitSync { as_voter: true } => Some(Role::Voter),
        Task::Remove => None,
        _ => return,
    };
    let Some(id) = joined.or(step.member_id.as_ref()) else {
        return;
    };
    let hides_learners = view
        .kind
        .membership_rules()
        .learners
        .lists_connected_nodes();
    let members = plan
        .membership
        .entry(step.group.clone().unwrap_or_default())
        .or_default();
    match role.filter(|role| role.votes() || !hides_learners) {
        Some(role) => members.insert(id.clone(), role),
        None => members.remove(id),
    };
    for other in &mut plan.steps {
        if joined.is_some() && other.brings_in_member_of(step) {
            other.member_id = Some(id.clone());
        }
    }
}

/// Ends the current step without its work, if [`PlanStep::can_be_skipped`]. A paused plan stays paused.
pub fn skip(plan: &mut Plan, now: Timestamp) {
    let mut steps = plan.steps.iter_mut();
    let current = steps.find(|step| step.state != PlanStepState::Done);
    let Some(step) = current.filter(|step| step.can_be_skipped()) else {
        return;
    };
    (step.state, step.is_skipped) = (PlanStepState::Done, true);
    (step.ended_at, step.command) = (Some(now), None);
    if plan.state.is_active() {
        (plan.state, plan.waiting_for) = (PlanState::Running, None);
    }
}

/// Continues a paused plan. `is_unknown`: the result of the step's change is still unknown. If the plan
/// has paused for that reason, the step requests it again unless the cluster shows it.
pub fn resume(plan: &mut Plan, is_unknown: bool) {
    (plan.state, plan.waiting_for) = (PlanState::Running, None);
    if let Some(step) = plan
        .steps
        .iter_mut()
        .find(|step| step.state != PlanStepState::Done)
    {
        if is_unknown && step.state == PlanStepState::Failed {
            begin_attempt(step);
        }
        (step.state, step.claimed) = (PlanStepState::Current, false);
        (step.started_at, step.holds_since) = (None, None);
    }
}

/// Ends a plan. With the `evidence` of its current step, it gets the steps to go on or back.
pub fn end(
    plan: &mut Plan,
    state: PlanState,
    outcome: String,
    evidence: Option<&StepEvidence<'_>>,
    now: Timestamp,
) {
    (plan.state, plan.waiting_for) = (state, None);
    if state != PlanState::Succeeded && !plan.may_have_replaced_data() {
        plan.notes = evidence.map_or_else(Vec::new, |evidence| notes_of_done_steps(plan, evidence));
    }
    plan.next_steps = evidence.map_or_else(Vec::new, |evidence| way_out(plan, evidence));
    for step in &mut plan.steps {
        if step.state == PlanStepState::Current {
            (step.state, step.ended_at) = (PlanStepState::Failed, Some(now));
        }
        // It is no longer checked.
        tasks::withdraw_unseal(step);
        step.command.take_if(|_| step.state != PlanStepState::Done);
    }
    (plan.outcome, plan.ended_at) = (Some(outcome), Some(now));
}

/// The notes of a preview assume that all steps will be done. These are true of a plan that has ended early.
fn notes_of_done_steps(plan: &Plan, evidence: &StepEvidence<'_>) -> Vec<String> {
    if tasks::is_built_in(evidence.registration) {
        return Vec::new();
    }
    let is_removed = |step: &&PlanStep| {
        let listed = step
            .member_id
            .as_ref()
            .and_then(|id| evidence.view.member(id));
        step.task == Task::Remove
            && step.state == PlanStepState::Done
            && step.group.is_none()
            && listed.is_none()
    };
    let removed = plan.steps.iter().filter(is_removed);
    removed
        .map(|step| text::keep_removed_member_off(step.label()))
        .collect()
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
        .filter(|step| matches!(step.task, Task::Remove | Task::Demote));
    let mut leaving: Vec<MemberId> = leaving.filter_map(|step| step.member_id.clone()).collect();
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
        let mut remaining = plan
            .steps
            .iter()
            .filter(|other| other.state != PlanStepState::Done);
        remaining.any(|other| other.group == step.group && other.task.added_address().is_some())
    };
    let before = step.filter(is_adding).and_then(|step| {
        plan.membership
            .get(step.group.as_deref().unwrap_or_default())
    });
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
            .and_then(|step| step.member_id.clone())
            .into_iter()
            .collect(),
        adds_to: before.map(|members| members.keys().cloned().collect()),
        changes_voters: !matches!(plan.goal, Goal::Restart { .. } | Goal::Defragment),
        has_started: plan.has_started(),
        is_recovery: plan.recovery.is_some(),
        moves_leadership: plan
            .steps
            .iter()
            .any(|step| matches!(step.task, Task::LeadIn { .. })),
    })
}
