//! Copies of snapshots in object storage. A copy that fails is repeated in the background while Quorate has
//! the file.
//!
//! Copies that no schedule keeps are deleted after each new snapshot. So after `keep` was changed, the preview
//! shows what the next run will delete. Each deletion is recorded before its first attempt.

use std::collections::BTreeSet;

use quorate_audit_log::{DeletionPermit, Draft};
use quorate_domain::{
    snapshots::{PastSnapshot, expired},
    text::listed,
};
use quorate_model::{
    CopyState, Timestamp,
    audit::{AuditAction, Outcome},
};
use quorate_object_storage::{SnapshotName, Storage, StorageSettings};
use serde_json::json;

use super::{Occasion, Reading, Rules, settings::accepts_unencrypted};
use crate::{Result, Snapshot, SnapshotCopy, SnapshotSchedule, Snapshots, monitor::ClusterMonitor};

impl Snapshots {
    /// Stores the copies of a snapshot that are not complete, and records the result of each.
    pub(crate) async fn store_copies(&self, snapshot: &mut Snapshot) -> Result<()> {
        let copies = snapshot.copies.clone().into_iter();
        for mut copy in copies.filter(|copy| copy.state == CopyState::Pending) {
            match self.store(snapshot, &copy.storage).await {
                Ok(()) => {
                    copy = SnapshotCopy {
                        state: CopyState::Stored,
                        encrypted: snapshot.encrypted.is_some(),
                        ..SnapshotCopy::pending(copy.storage)
                    };
                }
                Err(error) => {
                    tracing::warn!(%error, storage = copy.storage, "cannot store a snapshot");
                    copy.error = Some(error);
                    copy.failed_at = Some(self.core.now());
                }
            }
            let table = &self.snapshot_table;
            table.update_copies(&[(&snapshot.id, copy.clone())]).await?;
            snapshot.set_copy(copy);
        }
        Ok(())
    }

    /// Whether the file of the snapshot is in plain text, and must not go to this storage.
    pub(super) fn is_refused(&self, snapshot: &Snapshot, storage: &str) -> bool {
        let settings = self.settings.get();
        let monitor = self.monitor.clusters.get(&snapshot.cluster);
        let is_accepted = monitor.is_some_and(|monitor| {
            accepts_unencrypted(&settings.schedules, &monitor.registration(), storage)
        });
        snapshot.encrypted.is_none() && !is_accepted
    }

    /// The only way of a snapshot into a storage, whoever has asked for it.
    async fn store(&self, snapshot: &Snapshot, storage: &str) -> Result<(), String> {
        let settings = self.settings.get();
        let scope = self.monitor.scope(&snapshot.cluster);
        let mut storages = settings.storages_for(scope.get());
        let settings = storages.find(|settings| settings.name == storage);
        let settings = settings.ok_or("the storage is no longer configured for this cluster")?;
        let source = self.file_to_hand_out(snapshot).zip(snapshot.manifest());
        let (file, manifest) = source.ok_or("the file of the snapshot is not available")?;
        if self.is_refused(snapshot, storage) {
            let why = "the snapshot has all data in plain text, so a schedule with this storage \
                       needs encrypt_to or allow_unencrypted";
            return Err(why.to_owned());
        }
        let sign = |text: &str| self.sign(text);
        let connected = settings.connect().map_err(|error| error.to_string())?;
        let saved = connected.save_snapshot(file, &manifest, sign);
        saved.await.map_err(|error| error.to_string())
    }

    /// Completes what failed or was interrupted: the encryption of files, their manifests, and their copies.
    pub(crate) async fn repeat_pending(&self) -> Result<()> {
        for mut snapshot in self.snapshot_table.with_files().await? {
            let Some(monitor) = self.monitor.clusters.get(&snapshot.cluster) else {
                continue;
            };
            // The change itself is still storing them.
            let is_running = monitor.running_snapshot.lock().as_ref() == Some(&snapshot.change);
            if is_running {
                continue;
            }
            if !snapshot.here {
                if self.fail_unattempted_copies(&snapshot).await? {
                    self.update_status(&monitor).await?;
                }
                continue;
            }
            // Retention must not delete a file while it is replaced.
            let replacing = match self.file_to_hand_out(&snapshot) {
                Some(_) => None,
                None => Some(self.lock(monitor.name()).await),
            };
            let encrypted = self.encrypt_file(&mut snapshot, &[]).await;
            drop(replacing);
            if let Err(error) = encrypted {
                tracing::warn!(%error, id = snapshot.id, "cannot encrypt a snapshot");
                continue;
            }
            self.write_manifest(&snapshot).await;
            let before = snapshot.copies.clone();
            self.store_copies(&mut snapshot).await?;
            let newly = before.iter().zip(&snapshot.copies).filter(|(before, now)| {
                before.state != CopyState::Stored && now.state == CopyState::Stored
            });
            let newly: Vec<&str> = newly.map(|(_, now)| now.storage.as_str()).collect();
            if !newly.is_empty() {
                self.record_late_copies(&snapshot, &newly).await?;
                self.tidy(&monitor, Occasion::Routine).await;
            } else if before
                .iter()
                .zip(&snapshot.copies)
                .any(|(before, now)| before.error != now.error)
            {
                self.update_status(&monitor).await?;
            }
        }
        self.encrypt_unlisted_files().await
    }

    /// Without an error, a copy seems to be in progress for good, and is no issue. Returns whether there was one.
    pub(super) async fn fail_unattempted_copies(&self, snapshot: &Snapshot) -> Result<bool> {
        let mut failed = Vec::new();
        for copy in &snapshot.copies {
            if copy.state == CopyState::Pending && copy.error.is_none() {
                let copy = SnapshotCopy {
                    error: Some("its file is gone, or on another instance of Quorate".to_owned()),
                    failed_at: Some(self.core.now()),
                    ..copy.clone()
                };
                failed.push((snapshot.id.as_str(), copy));
            }
        }
        self.snapshot_table.update_copies(&failed).await?;
        Ok(!failed.is_empty())
    }

    async fn record_late_copies(&self, snapshot: &Snapshot, storages: &[&str]) -> Result<()> {
        let text = format!(
            "Stored the snapshot of {} taken at {} in {}, after earlier attempts had failed.",
            snapshot.cluster,
            snapshot.at.in_words(),
            listed(storages)
        );
        let mut draft =
            Draft::console(AuditAction::SnapshotStored, text).with_outcome(Outcome::Succeeded);
        draft.sent = json!({ "storage": storages, "sha256": snapshot.sha256 });
        draft.cluster = Some(snapshot.cluster.clone());
        draft.change = Some(snapshot.change.clone());
        self.core.log.append(draft).await?;
        Ok(())
    }
}

/// ` Stored in backups. Could not be stored in local yet: …`
pub(super) fn describe_copies(copies: &[SnapshotCopy]) -> String {
    let of = |state: CopyState| copies.iter().filter(move |copy| copy.state == state);
    let names = |copy: &SnapshotCopy| {
        if copy.encrypted {
            format!("{} (encrypted)", copy.storage)
        } else {
            copy.storage.clone()
        }
    };
    let stored: Vec<String> = of(CopyState::Stored).map(names).collect();
    let mut text = if stored.is_empty() {
        String::new()
    } else {
        format!(" Stored in {}.", listed(&stored))
    };
    for copy in of(CopyState::Pending) {
        let error = copy
            .error
            .as_deref()
            .unwrap_or("the attempt was interrupted");
        let more = format!(
            " Not stored in {} yet: {}. Quorate tries again.",
            copy.storage,
            crate::wording::clause(error)
        );
        text.push_str(&more);
    }
    text
}

/// How long to wait after the storage refused a deletion, for example because the snapshot is locked.
const REFUSED_PAUSE_MS: u64 = 24 * 3_600_000;

impl Rules {
    /// The IDs of those of a cluster's `snapshots` that the next run of a schedule deletes from its storages.
    pub(super) fn deleted_by_next_run(
        &self,
        schedule: &SnapshotSchedule,
        snapshots: &[Snapshot],
        now: Timestamp,
    ) -> Vec<String> {
        let Some(newest) = snapshots.iter().find_map(|snapshot| snapshot.past(None)) else {
            return Vec::new();
        };
        let at = schedule.timing.next(now).unwrap_or(now);
        let next = PastSnapshot {
            id: "",
            at,
            schedule: Some(&schedule.name),
            is_stored: true,
            ..newest
        };
        let storages = schedule.storage.iter();
        let leaving =
            storages.flat_map(|storage| self.leaving(snapshots, storage, at, Some(next.clone())));
        let ids: BTreeSet<String> = leaving.map(|snapshot| snapshot.id.clone()).collect();
        ids.into_iter().collect()
    }

    /// Those of a cluster's `snapshots` that are deleted from a storage, oldest first. `next`: a snapshot that
    /// is not taken yet.
    fn leaving<'a>(
        &self,
        snapshots: &'a [Snapshot],
        storage: &str,
        now: Timestamp,
        next: Option<PastSnapshot<'a>>,
    ) -> Vec<&'a Snapshot> {
        let past = snapshots
            .iter()
            .filter_map(|snapshot| snapshot.past(Some(storage)));
        let past: Vec<_> = past.chain(next).collect();
        let rules = self.settings.keep_rules(self.scope.get(), storage);
        let expired = BTreeSet::from_iter(expired(&past, &rules, u64::MAX, now));
        let is_leaving = |snapshot: &&Snapshot| {
            snapshot.has_copy(storage, CopyState::Deleting)
                || expired.contains(snapshot.id.as_str())
        };
        snapshots.iter().rev().filter(is_leaving).collect()
    }
}

impl Snapshots {
    /// Call it right after a comparison with this storage.
    pub(super) async fn delete_expired(
        &self,
        monitor: &ClusterMonitor,
        rules: &Rules,
        settings: &StorageSettings,
        storage: &Storage,
        permit: &DeletionPermit,
    ) -> Result<()> {
        let name = settings.name.as_str();
        let table = &self.snapshot_table;
        let cluster = monitor.name();
        let mut snapshots = table.of_cluster(cluster).await?;
        let is_unread = |snapshot: &Snapshot| {
            !snapshot.foreign && snapshot.copy(name).is_some_and(|copy| copy.unread)
        };
        // A copy displaces others only after its content was read.
        if snapshots.iter().any(is_unread)
            && !rules
                .leaving(&snapshots, name, permit.now(), None)
                .is_empty()
        {
            let compared = self.take_inventory(rules, settings, Reading::AlsoUnread);
            if compared.await?.is_none() {
                return Ok(());
            }
            snapshots = table.of_cluster(cluster).await?;
        }
        for snapshot in rules.leaving(&snapshots, name, permit.now(), None) {
            if !self.still_apply(rules, monitor) {
                break;
            }
            self.delete_copy(snapshot, name, storage).await?;
        }
        Ok(())
    }

    async fn delete_copy(&self, snapshot: &Snapshot, name: &str, storage: &Storage) -> Result<()> {
        let now = self.core.now();
        let Some(before) = snapshot.copy(name).cloned() else {
            return Ok(());
        };
        let is_recent = |at| now.since(at) < REFUSED_PAUSE_MS;
        if before.failed_at.is_some_and(is_recent) {
            return Ok(());
        }
        // Further attempts are only recorded when one succeeds.
        let is_first = before.failed_at.is_none();
        if is_first {
            self.core.log.append(deletion(snapshot, name)).await?;
        }
        let deleting = SnapshotCopy {
            state: CopyState::Deleting,
            fingerprint: None,
            ..before.clone()
        };
        let table = &self.snapshot_table;
        table.update_copies(&[(&snapshot.id, deleting)]).await?;
        let stored = SnapshotName {
            cluster: snapshot.cluster.to_string(),
            id: snapshot.id.clone(),
        };
        let after = match storage.delete_snapshot(&stored).await {
            Ok(()) => SnapshotCopy {
                state: CopyState::Deleted,
                encrypted: before.encrypted,
                ..SnapshotCopy::pending(before.storage)
            },
            Err(error) => {
                tracing::warn!(%error, storage = name, "cannot delete an old snapshot");
                let is_complete = storage.snapshot(&stored, &[]).await.is_ok();
                SnapshotCopy {
                    state: if is_complete {
                        CopyState::Stored
                    } else {
                        CopyState::Deleting
                    },
                    // The next comparison reads it again, and finds out whether it is complete after all.
                    fingerprint: before.fingerprint.clone().filter(|_| is_complete),
                    error: Some(error.to_string()),
                    failed_at: Some(now),
                    ..before
                }
            }
        };
        table
            .update_copies(&[(&snapshot.id, after.clone())])
            .await?;
        let draft = match (&after.error, is_first) {
            (Some(error), true) => failed_deletion(snapshot, name, error),
            (None, false) => deletion(snapshot, name),
            _ => return Ok(()),
        };
        self.core.log.append(draft).await?;
        Ok(())
    }
}

fn deletion(snapshot: &Snapshot, storage: &str) -> Draft {
    let text = format!(
        "Deleted the snapshot of {} taken at {} from {storage}, because no rule keeps it.",
        snapshot.cluster,
        snapshot.at.in_words()
    );
    audit_entry(snapshot, storage, text)
}

fn failed_deletion(snapshot: &Snapshot, storage: &str, error: &str) -> Draft {
    let text = format!(
        "Could not delete the snapshot of {} taken at {} from {storage}: {}. Quorate tries again.",
        snapshot.cluster,
        snapshot.at.in_words(),
        crate::wording::clause(error)
    );
    audit_entry(snapshot, storage, text).with_outcome(Outcome::Failed)
}

fn audit_entry(snapshot: &Snapshot, storage: &str, text: String) -> Draft {
    let mut draft = Draft::console(AuditAction::SnapshotRemoved, text);
    draft.seen = json!({
        "storage": storage, "bytes": snapshot.bytes, "sha256": snapshot.sha256,
    });
    draft.cluster = Some(snapshot.cluster.clone());
    draft.change = Some(snapshot.change.clone());
    draft
}
