//! Text for approvals.

use quorate_model::Timestamp;

pub const TITLE: &str = "Approval";
pub const BY: &str = "Approved by";
pub const NOBODY_YET: &str = "no one yet";
pub const DENIED_BY: &str = "Denied by";
pub const UNTIL: &str = "Expires";
pub const BOUND_TO: &str = "Digest of the request";
pub const REASON: &str = "Your reason (saved in the audit log, required to deny)";
pub const CANCEL_REASON: &str = "Your reason (optional, saved in the audit log)";
pub const APPROVE: &str = "Approve";
pub const DENY: &str = "Deny";
pub const STOP_WAITING: &str = "Stop waiting";
pub const STOP_WAITING_MEANS: &str = "No other change can run while this one waits. If you stop waiting, the node can still join later, and Quorate no longer checks whether that is safe.";
pub const CANCEL: &str = "Cancel request";
pub const OWN: &str = "You requested this change, so another person must approve it.";
pub const SPOKEN: &str = "You have approved this change. You can still deny it.";
pub const MEANS: &str = "You approve exactly this change, for the cluster as it was at the time of the request. If the cluster changes first, the request is cancelled. A denial is final.";

#[must_use]
pub fn so_far(given: usize, needed: u32) -> String {
    format!("{given} of {needed}")
}

/// "2026-11-21 14:02:52 UTC: looks right"
#[must_use]
pub fn word(at: Timestamp, reason: &str) -> String {
    match reason {
        "" => at.in_words(),
        reason => format!("{}: {reason}", at.in_words()),
    }
}

/// Why an approval or denial was rejected, by the problem's code.
#[must_use]
pub fn problem(code: &str) -> &'static str {
    match code {
        "own-change" => OWN,
        "already-approved" => "You have already approved this change. Each person counts once.",
        "another-person-needed" => {
            "Quorate cannot tell you apart from a person who requested or approved this change: one of you recently created a sign-in link that the other used. Ask someone else to approve it."
        }
        "change-not-waiting" => {
            "This change is no longer waiting for approval. See its result below."
        }
        "cluster-moved" => {
            "The cluster has changed since the request, so the request was cancelled. Nothing was changed."
        }
        "not-allowed" => "You need the role approver on this cluster.",
        "audit-unavailable" => "Nothing was saved, because the audit log rejects writes.",
        _ => "Nothing was saved. Enter a reason of at most 500 characters, in one line.",
    }
}
