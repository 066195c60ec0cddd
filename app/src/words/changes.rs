//! Text for the list of changes and the page of one change.

/// What is going on now.
#[must_use]
pub fn sentence(running: usize, waiting: usize) -> String {
    let running = match running {
        0 => "No change is running.".to_owned(),
        1 => "1 change is running.".to_owned(),
        more => format!("{more} changes are running."),
    };
    match waiting {
        0 => running,
        1 => format!("{running} 1 change is waiting for approval."),
        more => format!("{running} {more} changes are waiting for approval."),
    }
}

// The list.
pub const NONE_YET: &str = "No changes yet.";
pub const EMPTY: &str = "Start a change on the page of a cluster, for example “Take snapshot”. \
    Changes from the command line and the REST API appear here, too:";
pub const EXAMPLE: &str = "quorate ctl snapshot CLUSTER --reason 'before the upgrade'";
#[must_use]
pub fn table(title: &str) -> String {
    format!("{title}; times are in UTC")
}
pub const WAITING: &str = "Waiting for approval";
/// The progress of an approval, below the words "Waiting for approval".
#[must_use]
pub fn approvals(waiting_for: &str) -> &str {
    waiting_for
        .strip_prefix("approval: ")
        .unwrap_or(waiting_for)
}
pub const RUNNING: &str = "Running";
pub const DONE: &str = "Done";
pub const WHAT: &str = "Change";
pub const STATE: &str = "Result";
pub const CLUSTER: &str = "Cluster";
pub const WHO: &str = "Requested by";
pub const REQUESTED_AT: &str = "Requested (UTC)";
pub const TOOK: &str = "Duration";
pub const TICKET: &str = "Ticket";

// One change.
pub const REQUEST: &str = "Request";
pub const REASON: &str = "Reason";
pub const REQUESTED: &str = "Requested";
pub const ENDED: &str = "Ended";
#[must_use]
pub fn after(duration: &str) -> String {
    format!("after {duration}")
}
pub const REVISION: &str = "Membership revision";
pub const AUDIT_ENTRIES: &str = "Audit entries";
#[must_use]
pub fn request_entry(seq: u64) -> String {
    format!("Audit entry {seq} (request)")
}
pub const CHANGE_ID: &str = "Change ID";
pub const STEPS: &str = "Steps";
pub const BEFORE_AND_AFTER: &str = "Before and after";
pub const BEFORE: &str = "Before";
pub const EXPECTED: &str = "Expected";
pub const AFTER: &str = "After";
pub const CHECKS: &str = "Checks before the change";
pub const NEXT_STEPS: &str = "What to do";

pub const SNAPSHOT: &str = "Snapshot";
pub const DOWNLOAD_SNAPSHOT: &str = "Download snapshot";
pub const DOWNLOAD_SNAPSHOT_HINT: &str = "The file contains all data of the cluster. Only users with the role \
    admin can download it, and each download is recorded in the audit log.";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sentence_counts_running_and_waiting_changes() {
        assert_eq!(sentence(0, 0), "No change is running.");
        assert_eq!(
            sentence(2, 1),
            "2 changes are running. 1 change is waiting for approval."
        );
    }
}
