//! Hooks for tests and benchmarks. Their dev-dependencies enable the feature `test-hooks`; a normal
//! build does not contain this module.

use std::{sync::Arc, time::Duration};

use quorate_audit_log::{Draft, console, retention};
use quorate_model::{
    AuthMethod, Source, Timestamp,
    audit::{AuditAction, EntryKind},
};

use crate::{
    AuditLog, Changes, NotificationReceiver, Notifications, Result, Retention, Schedules, Snapshots,
};

impl AuditLog {
    /// Writes one entry as a use case would.
    ///
    /// # Errors
    /// `AuditUnavailable`.
    pub async fn append_benchmark_entry(&self, text: &str, source: Source) -> Result<u64> {
        let mut actor = console();
        // Like a person's entry: their identity is encrypted.
        actor.means = AuthMethod::Token;
        let draft = Draft::new(
            EntryKind::Console,
            AuditAction::BackupStarted,
            actor,
            source,
            text,
        );
        Ok(self.core.log.append(draft).await?.seq)
    }

    /// Removes entries that are too old at `now`, if deleting is permitted. Returns the last removed
    /// entry.
    ///
    /// # Errors
    /// `AuditUnavailable`, `File` if the archive cannot be written, `Store`.
    pub async fn remove_old(&self, retention: &Retention, now: Timestamp) -> Result<Option<u64>> {
        let log = &self.core.log;
        let Some(permit) = log.deletion_permit().await else {
            return Ok(None);
        };
        Ok(retention::remove_old(log, retention, &permit.moved_to(now)).await?)
    }

    /// Limits the log's file to `pages` pages of 4 KiB, to simulate a full disk until the process
    /// ends.
    ///
    /// # Errors
    /// `AuditUnavailable`.
    pub async fn limit_size(&self, pages: u32) -> Result<()> {
        Ok(self.core.log.limit_pages(pages).await?)
    }
}

impl Notifications {
    /// Starts with a shorter time in which no issue counts as ended.
    pub async fn start_for_tests(&self, receiver: Arc<dyn NotificationReceiver>) {
        *self.complete_at.lock() = tokio::time::Instant::now() + Duration::from_secs(5);
        self.set_receivers(vec![receiver]).await;
    }
}

impl Schedules {
    /// Makes all schedules due, as if the last runs were a month ago.
    pub async fn make_due_for_tests(&self) {
        const MONTH_MS: u64 = 31 * 24 * 3_600_000;
        // The first check of a schedule remembers when it began.
        while !self.has_progress() {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
        for state in self.snapshots.settings.get().states.lock().values_mut() {
            for progress in state.progress.values_mut() {
                progress.since = progress.since.minus_ms(MONTH_MS);
                progress.done_up_to = progress.done_up_to.minus_ms(MONTH_MS);
            }
            for since in state.tests_required_since.values_mut() {
                *since = since.minus_ms(MONTH_MS);
            }
        }
        for monitor in self.changes.monitor.clusters.values() {
            // A failure shows as an issue that is missing.
            let _ = self.snapshots.update_status(&monitor).await;
        }
    }

    fn has_progress(&self) -> bool {
        let settings = self.snapshots.settings.get();
        let states = settings.states.lock();
        let begun = states.values().filter(|state| !state.progress.is_empty());
        begun.count() == settings.schedules.len()
    }
}

impl Snapshots {
    /// Repeats failed copies now.
    ///
    /// # Errors
    /// `Store`, `AuditUnavailable`.
    pub async fn repeat_copies_for_tests(&self) -> Result<()> {
        self.repeat_pending().await
    }

    /// Compares all storages with the list now.
    pub async fn take_inventory_for_tests(&self) {
        self.tidy_all().await;
    }
}

impl Changes {
    /// Limits how long changes are waited for, so that tests reach the timeout.
    pub fn set_timeout_for_tests(&self, timeout: Duration) {
        *self.timeout_override.lock() = Some(timeout);
    }
}
