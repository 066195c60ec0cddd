//! Removes what has expired or exceeds a limit, checks the audit log, and watches the clock.

use std::{sync::Arc, time::Duration};

use quorate_audit_log::{DeletionPermit, Draft};

use crate::{Control, Core};

const EVERY: Duration = Duration::from_secs(10 * 60);
/// How often the whole audit log is read and compared with its hashes.
const CHECK_EVERY: Duration = Duration::from_secs(24 * 60 * 60);
/// How often jumps of the clock are recorded.
const CLOCK_EVERY: Duration = Duration::from_secs(1);
/// How often the audit log is checked for entries of commands.
const FOLLOW_EVERY: Duration = Duration::from_secs(1);
/// How long a repeated request with an Idempotency-Key is recognized: 30 days.
const KEYS_KEPT_MS: u64 = 30 * 24 * 60 * 60 * 1_000;
/// Groups are kept longer than any token can live that was created on the user's last day.
const GROUPS_KEPT_MS: u64 = 368 * 24 * 60 * 60 * 1_000;

pub(crate) async fn run(control: Control) {
    while control.core.wait_unless_stopping(EVERY).await {
        if let Err(error) = control.core.files.check(&control.database).await {
            tracing::error!(%error, "cannot use quorate.db");
        }
        control.core.log.save_checked_time().await;
        if let Some(permit) = control.core.log.deletion_permit() {
            delete_expired(&control, &permit).await;
        }
    }
}

async fn delete_expired(control: &Control, permit: &DeletionPermit) {
    if let Err(error) = control.sessions.delete_expired(permit).await {
        tracing::warn!(%error, "cannot remove expired sessions");
    }
    if let Err(error) = control.sign_in.link_table.delete_old(permit).await {
        tracing::warn!(%error, "cannot remove old one-time links");
    }
    let before = permit.now().minus_ms(KEYS_KEPT_MS);
    if let Err(error) = control.changes.change_table.delete_old_keys(before).await {
        tracing::warn!(%error, "cannot remove old Idempotency-Keys");
    }
    if let Err(error) = control.monitor.delete_old_activity(permit).await {
        tracing::warn!(%error, "cannot remove old activity");
    }
    let away = permit.now().minus_ms(GROUPS_KEPT_MS);
    let users = &control.access.external_user_table;
    if let Err(error) = users.delete_inactive(away).await {
        tracing::warn!(%error, "cannot remove the groups of inactive users");
    }
}

/// Keeps an idle server up to date with what other processes do to the audit log.
pub(crate) async fn follow_log(core: Arc<Core>) {
    while core.wait_unless_stopping(FOLLOW_EVERY).await {
        let _reported_as_finding = core.log.follow().await;
    }
}

/// Checks the audit log at startup and once a day.
pub(crate) async fn check_log(core: Arc<Core>) {
    loop {
        tokio::select! {
            () = core.stopping.cancelled() => return,
            checked = core.log.check() => if let Err(error) = checked {
                tracing::warn!(%error, "cannot check the audit log");
            }
        }
        if !core.wait_unless_stopping(CHECK_EVERY).await {
            return;
        }
    }
}

/// Audits jumps of the wall clock, because times before and after a jump cannot be compared.
pub(crate) async fn watch_clock(core: Arc<Core>) {
    while core.wait_unless_stopping(CLOCK_EVERY).await {
        for by in core.clock.take_jumps() {
            let seconds = by / 1_000;
            let text = format!(
                "The clock of this machine jumped by {seconds} s: it was set, or the machine was suspended."
            );
            let mut draft = Draft::console("clock_set", text);
            draft.seen = serde_json::json!({ "by_ms": by });
            if let Err(error) = core.log.append(draft).await {
                tracing::error!(%error, "cannot record that the clock was set");
            }
        }
    }
}
