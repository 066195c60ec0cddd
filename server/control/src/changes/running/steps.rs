//! Progress of a change's steps.

use quorate_model::{Change, ChangeState, StepState, Timestamp, audit::Entry};

/// Starts the first pending step.
pub(crate) fn begin_next(change: &mut Change, now: Timestamp) {
    if let Some(step) = change
        .steps
        .iter_mut()
        .find(|step| step.state == StepState::Pending)
    {
        step.state = StepState::Running;
        step.started_at = Some(now);
    }
}

/// Ends the running step and starts the next one.
pub(crate) fn advance(change: &mut Change, now: Timestamp) {
    end_running(change, StepState::Done, now);
    begin_next(change, now);
}

/// Marks all remaining steps as done.
fn all_done(change: &mut Change, now: Timestamp) {
    for step in &mut change.steps {
        if matches!(
            step.state,
            StepState::Pending | StepState::Running | StepState::Unknown
        ) {
            step.state = StepState::Done;
            step.started_at.get_or_insert(now);
            step.ended_at = Some(now);
        }
    }
}

/// Ends the change and its steps. `text` says what happened.
pub(crate) fn end(change: &mut Change, state: ChangeState, text: String, now: Timestamp) {
    match state {
        ChangeState::Succeeded => all_done(change, now),
        ChangeState::Unknown => end_running(change, StepState::Unknown, now),
        _ => end_running(change, StepState::Failed, now),
    }
    change.state = state;
    change.outcome = Some(text);
    change.waiting_for = None;
    change.ended_at = Some(now);
}

/// Ends the change as its audit entry says.
pub(crate) fn end_as_recorded(change: &mut Change, state: ChangeState, entry: &Entry) {
    let text = entry.text.strip_prefix(&format!("{}: ", change.title));
    let text = text.unwrap_or(&entry.text).to_owned();
    end(change, state, text, entry.time);
    change.outcome_seq = Some(entry.seq);
}

/// Ends the running step with `state`; later steps stay pending.
pub(crate) fn end_running(change: &mut Change, state: StepState, now: Timestamp) {
    if let Some(step) = change
        .steps
        .iter_mut()
        .find(|step| step.state == StepState::Running)
    {
        step.state = state;
        step.ended_at = Some(now);
    }
}
