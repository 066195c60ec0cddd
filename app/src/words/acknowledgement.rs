//! Text for acknowledging a changed audit log.

pub const TITLE: &str = "Acknowledge a changed audit log";
pub const SENTENCE: &str = "Changes are blocked until an administrator acknowledges this problem. First \
    compare the log with its external copies, and restore it from a backup if you can.";
pub const FOUND: &str = "Problem";
pub const REASON: &str = "What happened, and what did you check?";
pub const ACKNOWLEDGE: &str = "Acknowledge and continue";
pub const AFTERWARDS: &str = "The log is then marked as incomplete. If its file is damaged, Quorate keeps it in \
    the data directory as audit-aside-… and starts a new log.";
pub const NOTHING: &str = "Nothing to acknowledge. The audit log works normally.";
pub const SUSPENDED: &str = "Access is suspended";
pub const CONFIRM_ON_SERVER: &str = "An administrator must confirm the restore on the server.";
/// Each step with its command.
pub const CONFIRM_STEPS: [(&str, &str); 2] = [
    (
        "List the accounts and tokens that become valid again:",
        "quorate audit acknowledge --dry-run",
    ),
    (
        "Revoke those that were removed since the backup. Then confirm:",
        "quorate audit acknowledge --reason TEXT",
    ),
];
pub const BACK: &str = "Back to the audit log";

/// Why nothing was changed, by the code in the URL.
#[must_use]
pub fn problem(code: &str) -> (&'static str, &'static str) {
    match code {
        "invalid" => (
            "Nothing was acknowledged.",
            "Enter a reason with at least 3 characters.",
        ),
        code => super::step_up::problem(code),
    }
}
