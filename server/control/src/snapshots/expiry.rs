//! Deletes copies in object storage that no schedule keeps. Each deletion is recorded before its first attempt.
//!
//! This runs after each new snapshot. So after `keep` was changed, the preview shows what the next run will
//! delete.

use std::collections::BTreeSet;

use quorate_audit_log::{DeletionPermit, Draft};
use quorate_domain::snapshots::{PastSnapshot, expired};
use quorate_model::{Timestamp, audit::Outcome};
use quorate_object_storage::{SnapshotName, Storage, StorageSettings};
use serde_json::json;

use super::{Reading, Rules};
use crate::{
    CopyState, Result, Snapshot, SnapshotCopy, SnapshotSchedule, Snapshots, monitor::ClusterMonitor,
};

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
        let Some(newest) = snapshots.iter().find_map(|it| it.past(None)) else {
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
        let leaving = storages.flat_map(|it| self.leaving(snapshots, it, at, Some(next.clone())));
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
        let past = snapshots.iter().filter_map(|it| it.past(Some(storage)));
        let past: Vec<_> = past.chain(next).collect();
        let rules = self.plan.keep_rules(self.scope.get(), storage);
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
        (monitor, rules): (&ClusterMonitor, &Rules),
        (settings, storage): (&StorageSettings, &Storage),
        permit: &DeletionPermit,
    ) -> Result<()> {
        let (name, table) = (settings.name.as_str(), &self.snapshot_table);
        let cluster = monitor.name();
        let mut snapshots = table.of_cluster(cluster).await?;
        let is_unread =
            |it: &Snapshot| !it.foreign && it.copy(name).is_some_and(|copy| copy.unread);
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
        "Could not delete the snapshot of {} taken at {} from {storage}, Quorate tries again: {}.",
        snapshot.cluster,
        snapshot.at.in_words(),
        crate::wording::clause(error)
    );
    audit_entry(snapshot, storage, text).with_outcome(Outcome::Failed)
}

fn audit_entry(snapshot: &Snapshot, storage: &str, text: String) -> Draft {
    let mut draft = Draft::console("snapshot_removed", text);
    draft.seen = json!({
        "storage": storage, "bytes": snapshot.bytes, "sha256": snapshot.sha256,
    });
    draft.cluster = Some(snapshot.cluster.clone());
    draft.change = Some(snapshot.change.clone());
    draft
}
