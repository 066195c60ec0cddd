//! Text for changes: the dialog, the progress, the page, and errors.

use quorate_model::{ChangeState, Level, StepState, Verb};

// Errors of server functions without a text of their own: (what happened, what to do).
pub const NOT_SIGNED_IN: &str = "You are not signed in.";
pub const NOT_SIGNED_IN_HINT: &str = "Nothing was changed. Sign in again.";
pub const CONSOLE_UNREACHABLE: (&str, &str) = (
    "Quorate does not respond.",
    "Check that it is running and reachable, then try again. If you requested a change, first check under Changes whether it was recorded.",
);
pub const MALFORMED: (&str, &str) = (
    "Quorate did not understand the request of this page.",
    "Nothing was changed. Reload the page: it may be older than the server.",
);
pub const ANSWER_NOT_UNDERSTOOD: (&str, &str) = (
    "This page did not understand the response.",
    "Reload the page: it may be older than the server, or you were signed out. If you requested a change, first check under Changes whether it was recorded.",
);
pub const INTERNAL: (&str, &str) = (
    "Quorate could not process the request.",
    "Check under Changes whether anything was recorded. The cause is in the log of Quorate.",
);
pub const WHAT_MOVED: &str = "What has changed";

/// The dialog's title. The cluster is named below it, the target in a field.
#[must_use]
pub fn title(verb: Verb, member: Option<&str>) -> String {
    let member = member.unwrap_or("member");
    match verb {
        Verb::AddLearner => "Add a learner".to_owned(),
        Verb::Promote => format!("Promote {member} to voter"),
        Verb::Demote => format!("Demote {member} to learner"),
        Verb::Remove => format!("Remove {member}"),
        Verb::Transfer => "Transfer leadership".to_owned(),
        Verb::Snapshot => "Take a snapshot".to_owned(),
        Verb::Defragment => format!("Defragment {member}"),
        Verb::CheckIntegrity => "Check integrity".to_owned(),
        Verb::Compact => "Compact old revisions".to_owned(),
        Verb::Disarm => "Disarm all alarms".to_owned(),
        Verb::AcceptCluster => "Accept the cluster".to_owned(),
        Verb::Recover => "Recover the cluster".to_owned(),
    }
}

// The dialog.
/// After the cluster's name: " · based on the status from 0.4 s ago"
#[must_use]
pub fn basis(age: &str) -> String {
    format!(" · based on the status from {age} ago")
}
pub const LOADING_PREVIEW: &str = "Checking the cluster…";
pub const ADDRESS_FIRST: &str = "Enter the address of the new member to preview the change. Nothing is changed before you confirm.";
pub const BEFORE: &str = "Now";
pub const AFTER: &str = "After";
pub const VOTERS: &str = "Voters";
pub const MAJORITY: &str = "Majority";
pub const TOLERATES: &str = "Tolerates";
pub const LEARNERS: &str = "Learners";
pub const LEADER: &str = "Leader";
pub const NOT_KNOWN: &str = "unknown";

/// "1 failure"
#[must_use]
pub fn tolerates(tolerates: Option<i64>) -> String {
    match tolerates {
        None => NOT_KNOWN.to_owned(),
        Some(0) => "no failures".to_owned(),
        Some(1) => "1 failure".to_owned(),
        Some(more) if more > 0 => format!("{more} failures"),
        Some(_) => "no quorum".to_owned(),
    }
}

pub const CHECKS: &str = "Checks";
/// How many checks are passed, in place of their texts.
#[must_use]
pub fn passed(count: usize) -> String {
    format!("{count} checks passed")
}
pub const STEPS_AND_COMMAND: &str = "Steps and command";
pub const NOTES: &str = "Notes";
pub const SAME_AS_COMMAND: &str = "Equivalent command";
pub const NEW_MEMBER_COMMAND: &str = "Command to start the new member";
pub const COPY: &str = "Copy";
pub const COPIED: &str = "Copied";
pub const COPY_FAILED: &str = "Could not copy. Select the text instead.";

/// The symbol in front of a check; never the only indication.
#[must_use]
pub const fn level_mark(level: Level) -> &'static str {
    match level {
        Level::Allow => "✓",
        Level::Warn => "!",
        Level::Refuse => "✕",
    }
}

pub const REASON: &str = "Reason (saved in the audit log)";
pub const REASON_LIMIT: usize = 500;
pub const TICKET: &str = "Ticket (optional)";
pub const TICKET_LIMIT: usize = 100;
pub const ADDRESS: &str = "Address of the new member";

/// The label of the field for a new member's ID, and its hint.
#[must_use]
pub const fn expected_id(is_required: bool) -> (&'static str, &'static str) {
    if is_required {
        ("Member ID", "As in the configuration of the new member.")
    } else {
        ("Member ID (optional)", "If set, Quorate checks it.")
    }
}
pub const SHOW_WHAT_HAPPENS: &str = "Preview";
pub const TARGET: &str = "New leader";
pub const TARGET_BY_BACKEND: &str = "chosen by the cluster";
#[must_use]
pub fn type_the_name(name: &str) -> String {
    format!("To confirm, type {name}")
}
pub const CANCEL: &str = "Cancel";
pub const CLOSE: &str = "Close";

// Why the confirm button is disabled.
pub const WHY_LOADING: &str = "Waiting for the checks.";
pub const WHY_NO_PREVIEW: &str = "The preview failed.";
pub const WHY_REFUSED: &str = "Not possible: see the failed checks.";
pub const WHY_MOVED: &str = "The cluster has changed. Review again.";
pub const WHY_REASON: &str = "Enter a reason.";
pub const WHY_REASON_LONG: &str = "The reason has more than 500 characters.";
pub const WHY_TICKET_LONG: &str = "The ticket has more than 100 characters.";
pub const WHY_NAME: &str = "Type the name of the member.";
pub const WHY_ADDRESS: &str = "Enter an address.";
pub const WHY_NOT_PREVIEWED: &str = "Preview the change first.";
pub const WHY_SENDING: &str = "Waiting for the response…";

pub const REQUEST_APPROVAL: &str = "Request approval";
/// "Needs 1 approval"
#[must_use]
pub fn needs_approvals(count: u32) -> String {
    format!(
        "Needs {}",
        super::figures::count(u64::from(count), "approval", "approvals")
    )
}

pub const MOVED_TITLE: &str = "The cluster has changed since this preview.";
pub const REVIEW_AGAIN: &str = "Review again";
pub const NOT_DONE: &str = "Nothing was changed.";
pub const MAYBE_DONE: &str = "It is unknown whether Quorate recorded this request.";
pub const ASK_AGAIN: &str = "Ask again";
pub const ASK_AGAIN_HINT: &str = "Asking again is safe: Quorate shows the first request if it has it, and otherwise checks and starts it. This page does so a few times by itself.";
pub const CHECK_CHANGES_LIST: &str = "Check the list of changes";
pub const TRY_AGAIN: &str = "Try again";
pub const RUNS_ON: &str =
    "You can close this window. The change continues and is listed under Changes.";
pub const PROGRESS_UNSEEN: &str =
    "The change is recorded and continues, but its progress cannot be read now.";
pub const OPEN_CHANGE: &str = "Open change";
#[must_use]
pub fn intent_entry(seq: u64) -> String {
    format!("Audit entry {seq} (intent)")
}
#[must_use]
pub fn outcome_entry(seq: u64) -> String {
    format!("Audit entry {seq} (outcome)")
}

#[must_use]
pub const fn step_state(state: StepState) -> &'static str {
    match state {
        StepState::Pending => "pending",
        StepState::Running => "running",
        StepState::Done => "done",
        StepState::Failed => "failed",
        StepState::Unknown => "result unknown",
    }
}

/// "done in 4.1 s", "failed after 30 s". Less than a second is not worth a figure.
#[must_use]
pub fn step_result(state: StepState, took_ms: Option<u64>) -> String {
    let result = step_state(state);
    let took = took_ms.filter(|ms| *ms >= 1_000);
    match took.map(super::figures::duration) {
        None => result.to_owned(),
        Some(took) if state == StepState::Done => format!("{result} in {took}"),
        Some(took) => format!("{result} after {took}"),
    }
}

#[must_use]
pub const fn step_mark(state: StepState) -> &'static str {
    match state {
        StepState::Pending => "○",
        StepState::Running => "◐",
        StepState::Done => "✓",
        StepState::Failed => "✕",
        StepState::Unknown => "?",
    }
}

// Changes.
/// Used if the change itself has no sentence.
#[must_use]
pub const fn outcome(state: ChangeState) -> &'static str {
    match state {
        ChangeState::Queued => "Recorded, not started yet.",
        ChangeState::Running => "Running.",
        ChangeState::Succeeded => "Done and verified.",
        ChangeState::Failed => "Not done.",
        ChangeState::Unknown => "It is unknown whether this change was made.",
        ChangeState::Cancelled => "Cancelled before anything was changed.",
        ChangeState::AwaitingApproval => "Waiting for approval.",
        ChangeState::Denied => "Denied. Nothing was changed.",
        ChangeState::Expired => "Not approved in time. Nothing was changed.",
    }
}

pub const WHAT_NOW: &str = "Next steps";

/// What to do when a change ended without a known outcome.
#[must_use]
pub fn after_unknown(cluster: &str) -> [String; 2] {
    [
        format!("Open {cluster} and check its members and its leader."),
        "Repeat the change only if it was not made and nothing is pending in the cluster. Otherwise it may be made twice.".to_owned(),
    ]
}

#[must_use]
pub fn after_failed(cluster: &str) -> String {
    format!("{cluster} is unchanged. Fix the cause, then request the change again.")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn step_has_a_duration_from_one_second() {
        assert_eq!(step_result(StepState::Done, Some(12)), "done");
        assert_eq!(step_result(StepState::Done, Some(4_100)), "done in 4.1 s");
        assert_eq!(
            step_result(StepState::Failed, Some(30_000)),
            "failed after 30 s"
        );
    }

    #[test]
    fn lost_majority_is_not_shown_as_tolerance() {
        assert_eq!(tolerates(Some(1)), "1 failure");
        assert_eq!(tolerates(Some(0)), "no failures");
        assert_eq!(tolerates(Some(-2)), "no quorum");
        assert_eq!(tolerates(None), "unknown");
    }
}
