//! Backups to a storage on a schedule, and the deletion of old ones.

use std::{collections::BTreeSet, error::Error, iter::successors, sync::Arc, time::Duration};

use quorate_audit_log::{Draft, MAX_PAGE_SIZE, reading};
use quorate_database::{Document, StateFiles};
use quorate_model::{
    Timestamp,
    audit::{AuditAction, EntryKind, Filter},
};
use quorate_object_storage::{BackupName, Recipients, StorageError, StorageSettings};
use quorate_schedule::{Schedule, ScheduleFailure, ScheduleProgress};

use super::{BackupTarget, Backups, SAVED};
use crate::Database;

/// Not part of a backup: a restored installation begins with the next planned time.
pub(crate) const PROGRESS_FILE: &str = "backup-schedule.json";
const CHECK_EVERY: Duration = Duration::from_secs(1);
/// A backup that hangs has failed, so none is overdue for longer without an issue.
const TIMEOUT: Duration = Duration::from_secs(60 * 60);

/// The table `[backup]`.
#[derive(Clone, Debug)]
pub struct BackupSchedule {
    pub storage: StorageSettings,
    pub timing: Schedule,
    /// `None`: nothing is deleted.
    pub keep: Option<usize>,
    pub recipients: Option<Recipients>,
}

impl Backups {
    /// Runs until Quorate stops.
    pub(crate) async fn run(self) {
        let stopping = self.core.stopping.clone();
        stopping.run_until_cancelled(self.follow_schedule()).await;
    }

    async fn follow_schedule(&self) {
        let files = StateFiles::new(&self.core.data_dir, None);
        let bytes = files.read(PROGRESS_FILE).await.ok().flatten();
        let mut saved = bytes.and_then(|bytes| {
            <ScheduleProgress as Document<Database>>::decode(bytes)
                .inspect_err(|error| tracing::warn!(%error, "cannot read {PROGRESS_FILE}"))
                .ok()
        });
        let mut known = Arc::new(None);
        while self.core.wait_unless_stopping(CHECK_EVERY).await {
            let current = self.schedule.get();
            let is_reloaded = !Arc::ptr_eq(&known, &current);
            known = Arc::clone(&current);
            let Some(schedule) = &*current else {
                *self.monitor.backup_failure.lock() = None;
                continue;
            };
            let now = self.core.now();
            let mut progress = saved.clone().unwrap_or_else(|| ScheduleProgress::new(now));
            if is_reloaded {
                progress.failed = None;
            }
            // An old state that nobody has confirmed must not become the latest backup.
            if let Some(planned) = schedule.timing.due("backup", &progress, now)
                && !self.core.log.has_unconfirmed_restore().await
            {
                let attempts = progress.failed.take().map_or(0, |failure| failure.attempts);
                match self.run_once(schedule).await {
                    Ok(()) => progress.done_up_to = planned,
                    Err(error) => {
                        tracing::error!(%error, "cannot back up Quorate");
                        progress.failed = Some(ScheduleFailure {
                            at: self.core.now(),
                            attempts: attempts.saturating_add(1),
                            error,
                        });
                    }
                }
            }
            let failure = progress
                .failed
                .as_ref()
                .map(|failure| failure.error.clone());
            *self.monitor.backup_failure.lock() = failure;
            if saved.as_ref() != Some(&progress) {
                let bytes = Document::<Database>::encode(&progress)
                    .unwrap_or_default()
                    .into_bytes();
                if let Err(error) = files.write(PROGRESS_FILE, bytes).await {
                    tracing::warn!(%error, "{PROGRESS_FILE} cannot be written");
                }
                saved = Some(progress);
            }
        }
    }

    async fn run_once(&self, schedule: &BackupSchedule) -> Result<(), String> {
        let target = BackupTarget::Storage(&schedule.storage);
        let entry = Draft::console(AuditAction::BackupStarted, "");
        let creating = self.create_as(entry, target, schedule.recipients.as_ref());
        let created = tokio::time::timeout(TIMEOUT, creating).await;
        let created = created.map_err(|_| "the backup did not end within an hour".to_owned())?;
        let name = created.map_err(|error| with_cause(&error))?;
        // Repeating the backup would only fill a storage that refuses to delete.
        if let Err(error) = self.delete_old(schedule, &name.installation).await {
            tracing::warn!(%error, "cannot delete old backups");
        }
        Ok(())
    }

    /// The backups that the audit log knows.
    async fn recorded_names(&self) -> crate::Result<BTreeSet<String>> {
        let filter = Filter {
            kinds: vec![EntryKind::Console],
            text: Some(SAVED.to_owned()),
            ..Filter::default()
        };
        let mut names = BTreeSet::new();
        let mut after = 0;
        loop {
            let page = reading::entries(&self.core.log, &filter, after, MAX_PAGE_SIZE).await?;
            let Some(last) = page.last() else {
                return Ok(names);
            };
            after = last.seq;
            let created = page
                .iter()
                .filter(|entry| entry.has_action(AuditAction::BackupCreated));
            names.extend(
                created.filter_map(|entry| Some(entry.received.get("name")?.as_str()?.to_owned())),
            );
        }
    }

    async fn delete_old(
        &self,
        schedule: &BackupSchedule,
        installation: &str,
    ) -> Result<(), StorageError> {
        let Some((keep, permit)) = schedule.keep.zip(self.core.log.deletion_permit().await) else {
            return Ok(());
        };
        let storage = schedule.storage.connect()?;
        let mut all = storage.backups().await?;
        // Anybody who can write to the storage can make up names, which must not displace real backups.
        let recorded = self.recorded_names().await.unwrap_or_default();
        all.retain(|name| recorded.contains(&name.to_string()));
        for name in expired(all, installation, keep, permit.now()) {
            storage.delete_backup(&name).await?;
            let place = &schedule.storage.name;
            let text = format!("Deleted the old backup {name} from the storage {place}.");
            if let Err(error) = self
                .core
                .log
                .append(Draft::console(AuditAction::BackupDeleted, text))
                .await
            {
                tracing::error!(%error, "cannot record that a backup was deleted");
            }
        }
        Ok(())
    }
}

fn with_cause(error: &(dyn Error + 'static)) -> String {
    let causes = successors(Some(error), |&error| error.source()).take(2);
    let causes: Vec<String> = causes.map(|cause| cause.to_string()).collect();
    causes.join(": ")
}

/// Oldest first, like `all`. Backups of other installations, and those from a clock that was ahead, are neither
/// counted nor deleted.
fn expired(
    mut all: Vec<BackupName>,
    installation: &str,
    keep: usize,
    now: Timestamp,
) -> Vec<BackupName> {
    all.retain(|backup| backup.installation == installation && backup.at <= now);
    all.truncate(all.len().saturating_sub(keep));
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn foreign_and_future_backups_displace_nothing() {
        let name = |(installation, at): (&str, i64)| BackupName {
            at: Timestamp::from_unix_ms(at),
            installation: installation.to_owned(),
            is_encrypted: true,
        };
        let all = [("b", 1), ("a", 2), ("a", 3), ("a", 4), ("b", 5), ("a", 99)].map(name);
        let now = Timestamp::from_unix_ms(10);
        assert_eq!(expired(all.to_vec(), "a", 2, now), [name(("a", 2))]);
        assert!(expired(all.to_vec(), "a", 3, now).is_empty());
    }
}
