//! Issues about snapshots.

use quorate_model::{NextStep, Registration, Statement};

use crate::text::{Platform, duration, listed, quoted, readiness::encrypt_snapshots, size};

#[must_use]
pub fn snapshot_late(age_ms: u64, next_steps: Vec<NextStep>) -> Statement {
    let text = format!("There was no good snapshot for {}.", duration(age_ms));
    Statement::new(text, next_steps)
}

/// `why`: one or more sentences, without the last full stop.
#[must_use]
pub fn snapshot_fails(why: &str, next_steps: Vec<NextStep>) -> Statement {
    let why = why.trim_end_matches('.');
    Statement::new(format!("The newest snapshot failed: {why}."), next_steps)
}

/// `config_file`: `None` for that of the installed service.
#[must_use]
pub fn repair_storage(config_file: Option<&str>) -> NextStep {
    let option = config_file.map(|file| format!(" --config {}", quoted(file)));
    let prefix = Platform::current().command_prefix();
    NextStep::command(
        "Let Quorate write to the storage. It then stores this snapshot by itself. Where Quorate runs, this tests the storage, and prints how to fix a folder.",
        format!("{prefix}quorate check{}", option.unwrap_or_default()),
    )
}

#[must_use]
pub fn snapshots_lost(
    count: u64,
    storages: &[String],
    is_any_left: bool,
    next_steps: Vec<NextStep>,
) -> Statement {
    let none_left = if is_any_left {
        ""
    } else {
        "No usable snapshot is left: "
    };
    let snapshots = if count == 1 {
        "snapshot is"
    } else {
        "snapshots are"
    };
    let text = format!(
        "{none_left}{count} {snapshots} missing or damaged in {}.",
        listed(storages)
    );
    Statement::new(text, next_steps)
}

#[must_use]
pub fn check_data_directory() -> NextStep {
    NextStep::manual(
        "Check the disk of the data directory, and what changes files in its folder `snapshots`. If you have the original files, put them back.",
    )
}

#[must_use]
pub fn snapshots_unencrypted(registration: &Registration, storages: &[String]) -> Statement {
    let text = format!(
        "Quorate stores no snapshots in {}, because they have all data in plain text.",
        listed(storages)
    );
    Statement::new(text, vec![encrypt_snapshots(registration, storages)])
}

#[must_use]
pub fn storage_unlisted(storage: &str, why: &str, next_steps: Vec<NextStep>) -> Statement {
    let why = why.trim_end_matches('.');
    Statement::new(
        format!("Cannot check the snapshots in {storage}: {why}."),
        next_steps,
    )
}

#[must_use]
pub fn snapshot_small(bytes: u64, usual: u64, next_steps: Vec<NextStep>) -> Statement {
    let bytes = size(bytes);
    let usual = size(usual);
    let text = format!("The newest snapshot has only {bytes}. Earlier ones had {usual}.");
    Statement::new(text, next_steps)
}

#[must_use]
pub fn snapshot_waits_for_leader() -> String {
    "The cluster has no confirmed leader".to_owned()
}

/// `trouble`: what is wrong with the leader.
#[must_use]
pub fn snapshot_waits(trouble: &str) -> String {
    format!("It waits until the leader is healthy: {trouble}")
}

/// `newest_at`: a time in words.
#[must_use]
pub fn snapshots_held(cluster: &str, count: u64, newest_at: &str) -> String {
    let snapshots = if count == 1 { "snapshot" } else { "snapshots" };
    format!(
        "{cluster} has {count} {snapshots} from before it was restored or rebuilt, the newest from {newest_at}. \
         Quorate keeps such snapshots until an administrator releases them."
    )
}

#[must_use]
pub fn release_command(cluster: &str, history: &str) -> String {
    format!("quorate ctl release-snapshots {cluster} {history} --reason 'no longer needed'")
}
