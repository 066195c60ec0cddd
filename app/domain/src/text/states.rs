//! The names of states, which the pages and the command line share.

use quorate_model::{ChangeState, Level, MemberState};

#[must_use]
pub const fn member_state_label(state: MemberState) -> &'static str {
    match state {
        MemberState::InStep => "In sync",
        MemberState::CatchingUp => "Catching up",
        MemberState::Unreachable => "Unreachable",
        MemberState::NotReplicating => "Not replicating",
        MemberState::Starting => "Starting",
        MemberState::NoLeader => "Running, no leader",
        MemberState::NotStarted => "Not started",
        MemberState::Sealed => "Sealed",
        MemberState::Unconfirmed => "Unconfirmed",
        MemberState::Removed => "Removed",
        MemberState::Unknown => "Unknown",
    }
}

#[must_use]
pub const fn change_state_label(state: ChangeState) -> &'static str {
    match state {
        ChangeState::Queued => "Queued",
        ChangeState::Running => "Running",
        ChangeState::Succeeded => "Succeeded",
        ChangeState::Failed => "Failed",
        ChangeState::Unknown => "Result unknown",
        ChangeState::Cancelled => "Cancelled",
        ChangeState::AwaitingApproval => "Waiting for approval",
        ChangeState::Denied => "Denied",
        ChangeState::Expired => "Expired",
    }
}

/// `what` is a sentence about the current state; for a change that waits for approval it is a
/// clause.
#[must_use]
pub fn change_waits_for(state: ChangeState, what: &str) -> String {
    match state {
        ChangeState::AwaitingApproval => format!("Waiting for {what}"),
        _ => format!("Waiting: {what}"),
    }
}

#[must_use]
pub const fn level_label(level: Level) -> &'static str {
    match level {
        Level::Allow => "passed",
        Level::Warn => "warning",
        Level::Refuse => "refused",
    }
}
