//! Issues of Quorate itself, in addition to those of the clusters it monitors. External
//! destinations appear by their configured names, because every signed-in user can read this.

use quorate_model::Timestamp;

use super::Platform;

pub const AUDIT_REFUSES: &str =
    "The audit log cannot be written. Changes are disabled: nothing is sent to any cluster.";
pub const AUDIT_DOUBTED: &str =
    "The audit log was truncated, changed or replaced. New changes are disabled.";
/// `found` is a clause, `since` a time in words.
#[must_use]
pub fn audit_doubted_fix(found: &str, since: &str) -> String {
    format!(
        "Found on {since}: {found}. Compare the log with its external copies (`quorate audit verify`) and restore it from a backup if possible. Then acknowledge this on the Audit page or with `quorate audit acknowledge` to enable changes again."
    )
}
pub const CLOCK_UNCONFIRMED: &str = "The clock of Quorate's machine has jumped, or Quorate was stopped for a long time. Quorate deletes no old snapshots or records.";
#[must_use]
pub fn clock_differs(expected: Timestamp, now: Timestamp) -> String {
    let direction = if now > expected { "later" } else { "earlier" };
    let difference = super::duration(now.unix_ms().abs_diff(expected.unix_ms()));
    let day = now.day();
    format!("The clock shows {day}, which is {difference} {direction} than Quorate expects.")
}
pub const CONFIRM_CLOCK: &str = "If the clock is wrong, set it. If it is right, confirm it with `quorate audit acknowledge --clock --reason TEXT` on that machine.";
#[must_use]
pub fn clock_unconfirmed_fix(expected: Timestamp, now: Timestamp) -> String {
    format!("{} {CONFIRM_CLOCK}", clock_differs(expected, now))
}
pub const DATA_RESTORED: &str = "Quorate's data was restored from an earlier state. All sign-ins, sessions and tokens are suspended.";
pub const CONFIRM_RESTORE: &str = "On the server, run `quorate audit acknowledge --dry-run` to list the accounts and tokens that become valid again. Revoke those that were removed since the backup. Then run `quorate audit acknowledge --reason TEXT`.";
/// `found` is a clause, `since` a time in words.
#[must_use]
pub fn data_restored_fix(found: &str, since: &str) -> String {
    format!("Found on {since}: {found}. {CONFIRM_RESTORE}")
}
pub const DISK_FULL: &str = "The disk with Quorate's data is full. Changes are disabled. Sign-in and emergency access still work.";
/// `wanted` is in bytes.
#[must_use]
pub fn disk_full_fix(wanted: u64) -> String {
    let wanted = wanted.div_ceil(1024 * 1024);
    format!(
        "Free {wanted} MB on the disk with the data directory, or enlarge the disk. Quorate then accepts changes again. Do not restart Quorate before that: a stop releases the space that sign-in and emergency access need."
    )
}
pub const DATABASE_DAMAGED: &str = "The database quorate.db is damaged. Sign-in may fail.";
pub const CHECK_DATABASE: &str = "Check the disk and the permissions of the data directory, or PostgreSQL if Quorate uses it. `quorate check` tests the database.";
pub const DATABASE_FIX: &str = "Stop Quorate, and restore a backup with `quorate restore FILE`. Without a backup, run `mv quorate.db* \"$(mktemp -d damaged-XXXXXX)\"` in the data directory, start Quorate, run `quorate audit acknowledge --reason \"quorate.db was lost\"`, and create the accounts and tokens again. The audit log stays.";
pub const DATABASE_DOWN: &str = "Quorate cannot use its PostgreSQL database. It still polls and notifies, but changes nothing, and nobody can sign in.";
/// `cause` is a clause.
#[must_use]
pub fn database_down_fix(cause: &str) -> String {
    format!(
        "Check PostgreSQL and the network to it: {cause}. Quorate continues by itself when the database is back."
    )
}
pub const LOCK_FILE_FIX: &str =
    "Check that no second Quorate process uses the data directory, then restart Quorate.";
#[must_use]
pub fn data_file_replaced(file: &str) -> String {
    format!("The file {file} was deleted or replaced while Quorate was running.")
}
pub const ROWS_UNREADABLE: &str = "Quorate skipped unreadable rows of its database. Saved history, changes or roles may be missing.";
#[must_use]
pub fn unreadable_rows_fix(file: &str) -> String {
    format!(
        "Check the disk, and read the skipped rows in {file} in the data directory. Then delete that file."
    )
}
/// For users who may not read the log, instead of the reason.
pub const AUDIT_ASK: &str = "Ask an administrator or auditor for the cause.";

#[must_use]
pub fn audit_copy_behind(place: &str) -> String {
    format!(
        "The audit log copy to {place} is out of date. Until it has caught up, Quorate cannot detect if the newest entries are deleted."
    )
}

/// What to do about a copy that lags although nothing failed.
pub const AUDIT_COPY_SLOW: &str =
    "Check that the destination accepts data fast enough. The Audit page shows the progress.";

#[must_use]
pub fn audit_copy_fails(place: &str) -> String {
    format!("Cannot copy the audit log to {place}. Quorate retries automatically.")
}

#[must_use]
pub fn audit_report_fails(report: &str) -> String {
    format!("Cannot create the report {report}. Quorate retries automatically.")
}

#[must_use]
pub fn audit_delivery_fails(place: &str) -> String {
    format!("Cannot deliver reports to {place}. Quorate retries automatically.")
}

#[must_use]
pub fn audit_reports_aside(place: &str, count: u64) -> String {
    match count {
        1 => format!("A report for {place} is damaged and was not delivered."),
        more => format!("{more} reports for {place} are damaged and were not delivered."),
    }
}

/// What to do about damaged reports.
#[must_use]
pub fn audit_aside_hint(count: u64) -> String {
    let (its, pronoun) = match count {
        1 => ("Its", "it"),
        _ => ("Their", "them"),
    };
    format!(
        "{its} files in audit-outbox (in the data directory) are incomplete or were changed. Export {pronoun} again."
    )
}

#[must_use]
pub fn notification_fails(receiver: &str) -> String {
    format!("Cannot deliver notifications to {receiver}. Quorate retries automatically.")
}

/// In place of the name of a receiver, which may belong to a cluster that the reader cannot see.
pub const SOME_RECEIVER: &str = "a receiver";

pub const BACKUP_FAILS: &str = "Cannot back up Quorate's data. Quorate retries automatically.";

/// `why` is an error.
#[must_use]
pub fn backup_fix(why: &str) -> String {
    format!(
        "{} Then run `{}quorate reload` to retry at once.",
        audit_fix(why),
        Platform::current().command_prefix()
    )
}

pub const USE_PG_DUMP: &str =
    "Back up PostgreSQL with pg_dump, restore it with pg_restore, and keep a copy of audit.key.";

pub const CONFIGURATION_REJECTED: &str =
    "Quorate could not reload its configuration. It continues with the previous one.";

/// `why` has one error on each line.
#[must_use]
pub fn configuration_fix(why: &str) -> String {
    let errors: Vec<&str> = why.lines().map(|line| line.trim_end_matches('.')).collect();
    format!(
        "Fix this, then {}: {}.",
        Platform::current().apply_configuration(),
        errors.join(". ")
    )
}

pub const RESTART_NEEDED: &str = "A part of the configuration applies only after a restart.";

#[must_use]
pub fn restart_to_apply(keys: &[String]) -> String {
    let restart = Platform::current().restart();
    format!("{restart} to apply {}.", super::listed(keys))
}

/// `why` is an error, with or without a full stop.
#[must_use]
pub fn audit_fix(why: &str) -> String {
    format!("Fix the cause: {}.", why.trim_end_matches('.'))
}

/// `why` is a sentence.
#[must_use]
pub fn audit_writable_again(why: &str) -> String {
    format!("{why} Fix this to enable changes again.")
}
