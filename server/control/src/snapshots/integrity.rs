//! Compares the files in the data directory with their rows, as `inventory` does for storages. A file that is
//! missing or damaged is saved in its row as a lost copy, so pages, readiness and recoveries all read the same.

use std::{
    collections::{BTreeMap, BTreeSet},
    io::ErrorKind,
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use parking_lot::Mutex;
use quorate_audit_log::Draft;
use quorate_model::{
    ClusterName, CopyState, DATA_DIRECTORY_COPY,
    audit::{AuditAction, Outcome},
};
use serde_json::json;
use tokio::{sync::OwnedMutexGuard, time::Instant};

use super::digest;
use crate::{Result, Snapshot, SnapshotCopy, Snapshots, monitor::ClusterMonitor};

/// How often the metadata of all files is compared.
const WATCH_EVERY: Duration = Duration::from_secs(5);
/// A failing disk changes content without changing metadata.
const READ_AGAIN_AFTER: Duration = Duration::from_secs(24 * 3_600);
/// The cause of a failed read may pass.
const RETRY_AFTER: Duration = Duration::from_secs(60);
/// How long a list waits for files that are being read. The check goes on without it.
const LIST_WAIT: Duration = Duration::from_secs(3);

/// Changes with each write, and when the file is replaced.
#[derive(PartialEq, Eq)]
struct FileStamp {
    inode: u64,
    bytes: u64,
    changed_at: (i64, i64),
}

impl FileStamp {
    fn of(file: &Path) -> Option<Self> {
        let metadata = file.metadata().ok()?;
        Some(Self {
            inode: metadata.ino(),
            bytes: metadata.len(),
            changed_at: (metadata.ctime(), metadata.ctime_nsec()),
        })
    }
}

/// When a file was last compared with its row.
struct FileCheck {
    stamp: Option<FileStamp>,
    valid_until: Instant,
}

/// Only in memory, so each start reads all files again.
#[derive(Default)]
pub(super) struct FileChecks {
    checked: Mutex<BTreeMap<PathBuf, FileCheck>>,
    locks: Mutex<BTreeMap<ClusterName, Arc<tokio::sync::Mutex<()>>>>,
    /// The copies that the next inventory reads even if they seem unchanged: the snapshot's ID, and the storage.
    suspect_copies: Mutex<BTreeSet<(String, String)>>,
}

impl FileChecks {
    fn is_due(&self, file: &Path) -> bool {
        let stamp = FileStamp::of(file);
        let checked = self.checked.lock();
        checked
            .get(file)
            .is_none_or(|check| check.stamp != stamp || check.valid_until <= Instant::now())
    }

    /// Hold it from the removal of a file until its row is updated. A check in between would report a loss.
    pub(super) async fn lock(&self, cluster: &ClusterName) -> OwnedMutexGuard<()> {
        let lock = Arc::clone(self.locks.lock().entry(cluster.clone()).or_default());
        lock.lock_owned().await
    }

    /// The IDs of those `snapshots` whose copy in `storage` must be read.
    pub(super) fn suspects(&self, snapshots: &[Snapshot], storage: &str) -> BTreeSet<String> {
        let suspect = self.suspect_copies.lock();
        let ids = snapshots.iter().map(|snapshot| snapshot.id.clone());
        ids.filter(|id| suspect.contains(&(id.clone(), storage.to_owned())))
            .collect()
    }

    pub(super) fn clear_suspects(&self, ids: &BTreeSet<String>, storage: &str) {
        let mut suspect = self.suspect_copies.lock();
        suspect.retain(|(id, name)| name != storage || !ids.contains(id));
    }

    /// For a file that Quorate has removed, or must read again.
    pub(super) fn forget(&self, file: &Path) {
        self.checked.lock().remove(file);
    }
}

impl Snapshots {
    /// Never returns.
    pub(super) async fn watch_files(&self) {
        loop {
            for monitor in self.monitor.clusters.values() {
                self.check_files(&monitor).await;
            }
            tokio::time::sleep(WATCH_EVERY).await;
        }
    }

    /// Checks the changed files of these clusters, also if the caller goes away.
    ///
    /// Always read the rows afterwards: if nothing is due, another check may just have ended.
    pub(super) async fn check_clusters(&self, clusters: BTreeSet<ClusterName>) {
        let monitors: Vec<Arc<ClusterMonitor>> = clusters
            .iter()
            .filter(|cluster| self.has_due_files(cluster))
            .filter_map(|cluster| self.monitor.clusters.get(cluster))
            .collect();
        if monitors.is_empty() {
            return;
        }
        let snapshots = self.clone();
        let task = self.core.loops.spawn(async move {
            for monitor in monitors {
                let check = snapshots.check_files(&monitor);
                snapshots.core.stopping.run_until_cancelled(check).await;
            }
        });
        let _has_ended = task.await;
    }

    /// Like [`Self::check_clusters`], for a request that must not wait for large files.
    pub(crate) async fn check_briefly(&self, clusters: BTreeSet<ClusterName>) {
        let _is_in_time = tokio::time::timeout(LIST_WAIT, self.check_clusters(clusters)).await;
    }

    fn has_due_files(&self, cluster: &ClusterName) -> bool {
        let files = self
            .summaries
            .lock()
            .get(cluster)
            .map(|summary| summary.files.clone());
        let files = files.unwrap_or_default();
        files.iter().any(|file| self.file_checks.is_due(file))
    }

    /// Reads the files that are new or have changed, and updates the status of the cluster.
    pub(super) async fn check_files(&self, monitor: &Arc<ClusterMonitor>) {
        if self.has_due_files(monitor.name())
            && let Err(error) = self.check_due_files(monitor).await
        {
            tracing::warn!(%error, cluster = %monitor.name(), "cannot check the files of snapshots");
        }
    }

    async fn check_due_files(&self, monitor: &Arc<ClusterMonitor>) -> Result<()> {
        let _one = self.file_checks.lock(monitor.name()).await;
        let snapshots = self.snapshot_table.of_cluster(monitor.name()).await?;
        let mut checked = Vec::new();
        for snapshot in &snapshots {
            let file = snapshot.file.as_deref();
            let Some(file) = file.filter(|file| self.file_checks.is_due(file)) else {
                continue;
            };
            // Before the read: a write in between must lead to another check.
            let stamp = FileStamp::of(file);
            let expected = snapshot.file_digest();
            let (loss, valid_for) = match digest(file.to_owned()).await {
                Ok(found) if expected.as_ref().is_none_or(|expected| *expected == found) => {
                    (None, READ_AGAIN_AFTER)
                }
                Ok(_) => {
                    let error = "its content has changed since it was verified".to_owned();
                    (Some((CopyState::Damaged, Some(error))), READ_AGAIN_AFTER)
                }
                Err(error) if error.kind() == ErrorKind::NotFound => {
                    let is_lost = !self.may_be_on_other_instance(snapshot);
                    (
                        is_lost.then_some((CopyState::Missing, None)),
                        READ_AGAIN_AFTER,
                    )
                }
                Err(error) => (
                    Some((CopyState::Damaged, Some(error.to_string()))),
                    RETRY_AFTER,
                ),
            };
            self.save_loss(snapshot, loss).await?;
            let valid_until = Instant::now() + valid_for;
            checked.push((file.to_owned(), FileCheck { stamp, valid_until }));
        }
        // A request that finds nothing due relies on the status.
        self.update_status(monitor).await?;
        self.file_checks.checked.lock().extend(checked);
        Ok(())
    }

    /// For a restore of Quorate, whose backup has the rows without their files. A snapshot in a storage is not
    /// lost by that. Any other keeps its path, so that the next check reports it.
    pub(crate) async fn forget_unrestored_files(&self) -> Result<()> {
        for mut snapshot in self.snapshot_table.with_files().await? {
            let is_absent = !snapshot.here && snapshot.lost_file().is_none();
            let is_stored = snapshot
                .copies
                .iter()
                .any(|copy| copy.state == CopyState::Stored);
            if is_absent && is_stored {
                self.fail_unattempted_copies(&snapshot).await?;
                snapshot.file = None;
                self.snapshot_table.update_file(&snapshot).await?;
            }
        }
        Ok(())
    }

    /// With PostgreSQL, the instance that was active before has the file, and the storage is what counts.
    fn may_be_on_other_instance(&self, snapshot: &Snapshot) -> bool {
        let has_arrived = |copy: &SnapshotCopy| {
            copy.storage != DATA_DIRECTORY_COPY && copy.state != CopyState::Pending
        };
        self.snapshot_table.0.shared.is_some() && snapshot.copies.iter().any(has_arrived)
    }

    /// After a loss in the place `lost_in`, a restore depends on the other places, so they are read now.
    pub(super) fn check_other_places(&self, snapshot: &Snapshot, lost_in: &str) {
        if lost_in != DATA_DIRECTORY_COPY
            && let Some(file) = &snapshot.file
        {
            self.file_checks.forget(file);
        }
        for copy in &snapshot.copies {
            if copy.state == CopyState::Stored && copy.storage != lost_in {
                let suspect = (snapshot.id.clone(), copy.storage.clone());
                self.file_checks.suspect_copies.lock().insert(suspect);
                self.tidy_request.notify_one();
            }
        }
    }

    /// `loss`: the state of the file and the error, or `None` if nothing is lost.
    async fn save_loss(
        &self,
        snapshot: &Snapshot,
        loss: Option<(CopyState, Option<String>)>,
    ) -> Result<()> {
        let before = snapshot.lost_file();
        let copy = loss.map(|(state, error)| SnapshotCopy {
            state,
            error,
            encrypted: snapshot.encrypted.is_some(),
            failed_at: before.map_or(Some(self.core.now()), |before| before.failed_at),
            ..SnapshotCopy::pending(DATA_DIRECTORY_COPY.to_owned())
        });
        if copy.as_ref() == before {
            return Ok(());
        }
        self.snapshot_table
            .set_lost_file(&snapshot.id, copy)
            .await?;
        if before.is_none() {
            self.check_other_places(snapshot, DATA_DIRECTORY_COPY);
            let text = format!(
                "The snapshot of {} taken at {} is missing or damaged in {DATA_DIRECTORY_COPY}.",
                snapshot.cluster,
                snapshot.at.in_words()
            );
            let mut draft =
                Draft::console(AuditAction::SnapshotsLost, text).with_outcome(Outcome::Failed);
            draft.seen = json!({ "storage": DATA_DIRECTORY_COPY, "ids": [snapshot.id] });
            draft.cluster = Some(snapshot.cluster.clone());
            // The row shows the truth even while the audit log cannot be written.
            if let Err(error) = self.core.log.append(draft).await {
                tracing::error!(%error, "cannot record the loss of a snapshot");
            }
        }
        Ok(())
    }
}
