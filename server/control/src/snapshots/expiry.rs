//! Deletes copies in object storage that no schedule keeps. Each deletion is recorded before its first attempt.
//!
//! This runs after each new snapshot. So after `keep` was changed, the preview shows what the next run will
//! delete.

use std::collections::BTreeSet;

use quorate_audit_log::Draft;
use quorate_domain::{
    audit::Outcome,
    cluster::ClusterName,
    snapshots::{PastSnapshot, expired},
};
use quorate_object_storage::{Storage, StoredSnapshot};
use serde_json::json;

use crate::{CopyState, Result, Snapshot, SnapshotCopy, SnapshotSchedule, Snapshots};

/// How long to wait after the storage refused a deletion, for example because the snapshot is locked.
const REFUSED_PAUSE_MS: u64 = 24 * 3_600_000;

impl Snapshots {
    /// The IDs of the snapshots of a cluster that the next run of a schedule deletes from its storages.
    pub(crate) async fn deleted_by_next_run(
        &self,
        schedule: &SnapshotSchedule,
        cluster: &ClusterName,
    ) -> Result<Vec<String>> {
        let now = self.core.now();
        let snapshots = self.snapshot_table.of_cluster(cluster, now).await?;
        let next = PastSnapshot {
            id: "",
            at: schedule.timing.next(now).unwrap_or(now),
            bytes: snapshots.first().and_then(|newest| newest.bytes),
            schedule: Some(&schedule.name),
            is_stored: true,
        };
        let storages = schedule.storage.iter();
        let leaving = storages.flat_map(|it| self.leaving(&snapshots, it, Some(next.clone())));
        let ids: BTreeSet<String> = leaving.map(|snapshot| snapshot.id.clone()).collect();
        Ok(ids.into_iter().collect())
    }

    /// Those of a cluster's `snapshots` that are deleted from a storage, oldest first. `next`: a snapshot that
    /// is not taken yet.
    fn leaving<'a>(
        &self,
        snapshots: &'a [Snapshot],
        storage: &str,
        next: Option<PastSnapshot<'a>>,
    ) -> Vec<&'a Snapshot> {
        let Some(newest) = snapshots.first() else {
            return Vec::new();
        };
        let past = snapshots.iter().map(|snapshot| PastSnapshot {
            id: &snapshot.id,
            at: snapshot.at,
            bytes: snapshot.bytes,
            schedule: snapshot.schedule.as_deref(),
            is_stored: snapshot.has_copy(storage, CopyState::Stored),
        });
        let cluster = self.monitor.scope(&newest.cluster);
        let rules = self.plan.keep_rules(cluster, storage);
        let expired = expired(&past.chain(next).collect::<Vec<_>>(), &rules);
        let is_leaving = |snapshot: &&Snapshot| {
            snapshot.has_copy(storage, CopyState::Deleting)
                || expired.contains(&snapshot.id.as_str())
        };
        snapshots.iter().rev().filter(is_leaving).collect()
    }

    pub(crate) async fn delete_expired(&self, cluster: &ClusterName) -> Result<()> {
        let _one = self.retention.removing.lock().await;
        let table = &self.snapshot_table;
        let snapshots = table.of_cluster(cluster, self.core.now()).await?;
        for settings in &self.plan.storages {
            let name = &settings.name;
            let leaving = self.leaving(&snapshots, name, None);
            if leaving.is_empty() {
                continue;
            }
            match settings.connect() {
                Ok(storage) => {
                    for snapshot in leaving {
                        self.delete_copy(snapshot, name, &storage).await?;
                    }
                }
                Err(error) => {
                    tracing::warn!(%error, storage = name, "cannot delete old snapshots");
                }
            }
        }
        Ok(())
    }

    async fn delete_copy(&self, snapshot: &Snapshot, name: &str, storage: &Storage) -> Result<()> {
        let now = self.core.now();
        let mut copies = snapshot.copies.iter();
        let Some(before) = copies.find(|copy| copy.storage == name).cloned() else {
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
            ..before.clone()
        };
        let table = &self.snapshot_table;
        table.update_copy(&snapshot.id, &deleting).await?;
        let stored = StoredSnapshot {
            cluster: snapshot.cluster.to_string(),
            id: snapshot.id.clone(),
        };
        let after = match storage.delete_snapshot(&stored).await {
            Ok(()) => SnapshotCopy {
                state: CopyState::Deleted,
                error: None,
                failed_at: None,
                ..before
            },
            Err(error) => {
                tracing::warn!(%error, storage = name, "cannot delete an old snapshot");
                let is_complete = storage.manifest(&stored).await.is_ok();
                SnapshotCopy {
                    state: match is_complete {
                        true => CopyState::Stored,
                        false => CopyState::Deleting,
                    },
                    error: Some(error.to_string()),
                    failed_at: Some(now),
                    ..before
                }
            }
        };
        table.update_copy(&snapshot.id, &after).await?;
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
        "Deleted the snapshot of {} taken at {} from {storage}, as its schedule says.",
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
