//! The files of snapshots in the data directory: their encryption, and how many stay.

use std::{
    collections::BTreeSet,
    path::{Path, PathBuf},
};

use parking_lot::Mutex;
use quorate_audit_log::{DeletionPermit, Draft, signing_keys};
use quorate_domain::snapshots::expired;
use quorate_limits::SNAPSHOT_BYTES;
use quorate_model::{ClusterName, CopyState, KeepRule, audit::AuditAction};
use quorate_object_storage::{Digest, Recipients, SnapshotName, Storage};
use serde_json::json;
use uuid::fmt::Hyphenated;

use super::{DIRECTORY, digest, settings::distinct_names};
use crate::{ControlError, Result, Snapshot, Snapshots};

/// How long the list shows a snapshot that no longer exists. The audit log has it for longer.
const LISTED_MS: u64 = 90 * 24 * 3_600_000;

/// Limits for each series of snapshots of a cluster; see [`expired`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SnapshotLimits {
    /// Number of files.
    pub count: u64,
    /// Total size of all files.
    pub bytes: u64,
    /// Maximum size of one file in bytes. A larger snapshot is discarded while it is received.
    pub largest: u64,
    /// Another instance may take over, and would not have the files.
    pub needs_storage: bool,
}

impl Default for SnapshotLimits {
    fn default() -> Self {
        Self {
            count: 10,
            bytes: 10 * 1024 * 1024 * 1024,
            largest: SNAPSHOT_BYTES.most,
            needs_storage: false,
        }
    }
}

#[derive(Default)]
pub(crate) struct LocalFiles {
    /// Nothing is deleted before this is set.
    limits: Mutex<Option<SnapshotLimits>>,
    /// Files that the log records as removed, but that could not be deleted. They are neither tried
    /// nor recorded again before the next start.
    stuck: Mutex<BTreeSet<PathBuf>>,
}

impl LocalFiles {
    /// Maximum size of one snapshot in bytes.
    pub(crate) fn largest_snapshot(&self) -> u64 {
        self.limits
            .lock()
            .map_or(SNAPSHOT_BYTES.most, |limits| limits.largest)
    }

    pub(super) fn needs_storage(&self) -> bool {
        self.limits
            .lock()
            .is_some_and(|limits| limits.needs_storage)
    }
}

impl Snapshots {
    /// Sets the retention limits. Excess snapshots are removed after each new one and every ten
    /// minutes, oldest first, each with an audit entry.
    pub fn set_limits(&self, limits: SnapshotLimits) {
        *self.local.limits.lock() = Some(limits);
    }

    /// Where the driver writes a snapshot.
    pub(super) fn file_named(&self, cluster: &ClusterName, id: &str) -> PathBuf {
        let name = SnapshotName {
            id: id.to_owned(),
            cluster: cluster.to_string(),
        };
        let directory = self.core.data_dir.join(DIRECTORY);
        directory.join(format!("{}.snap", name.file_stem()))
    }

    /// Lets commands find and check the file without a server. The snapshot is good without that, so a failure is
    /// only logged, and `repeat_pending` tries again.
    pub(super) async fn write_manifest(&self, snapshot: &Snapshot) {
        let has_file = snapshot.file.as_deref().is_some_and(Path::is_file);
        let Some(manifest) = snapshot.manifest().filter(|_| has_file) else {
            return;
        };
        let write = async {
            let storage = Storage::in_data_directory(&self.core.data_dir.join(DIRECTORY))?;
            storage
                .save_manifest(&manifest, |text| self.sign(text))
                .await
        };
        if let Err(error) = write.await {
            tracing::warn!(%error, id = snapshot.id, "cannot write the manifest of a snapshot");
        }
    }

    pub(super) fn sign(&self, text: &str) -> Result<String, String> {
        signing_keys::sign(&self.core.log, text).map_err(|error| error.to_string())
    }

    /// Encrypts the plain files that no row names, as after the loss of `quorate.db`. Their history is unknown,
    /// so retention never deletes them.
    pub(super) async fn encrypt_unlisted_files(&self) -> Result<()> {
        let files = std::fs::read_dir(self.core.data_dir.join(DIRECTORY));
        for file in files
            .into_iter()
            .flatten()
            .flatten()
            .map(|entry| entry.path())
        {
            let stem = file.file_stem().unwrap_or_default().to_string_lossy();
            let id = stem
                .get(stem.len().saturating_sub(Hyphenated::LENGTH)..)
                .unwrap_or_default();
            let mut clusters = self.monitor.clusters.values();
            let Some(monitor) =
                clusters.find(|monitor| self.file_named(monitor.name(), id) == file)
            else {
                continue;
            };
            let is_running = monitor.running_snapshot.lock().is_some();
            let row = self.snapshot_table.by_id(id).await?;
            let is_listed = row.is_some_and(|row| row.file.is_some());
            if !is_running
                && !is_listed
                && !self
                    .settings
                    .get()
                    .encrypt_to(monitor.scope().get())
                    .is_empty()
            {
                let content = digest(file.clone())
                    .await
                    .map_err(ControlError::file(&file))?;
                self.write_encrypted(monitor.name(), &file, &content, &[])
                    .await?;
                tokio::fs::remove_file(&file)
                    .await
                    .map_err(ControlError::file(&file))?;
                remove_manifest(&file).await;
            }
        }
        Ok(())
    }

    /// Writes `FILE.age`, unless there are no keys: neither those of the cluster, nor `earlier_keys`.
    async fn write_encrypted(
        &self,
        cluster: &ClusterName,
        file: &Path,
        content: &Digest,
        earlier_keys: &[String],
    ) -> Result<Option<(PathBuf, Digest)>> {
        let failed = |why: String| ControlError::file(file)(std::io::Error::other(why));
        let keys = self
            .settings
            .get()
            .encrypt_to(self.monitor.scope(cluster).get());
        let all = distinct_names(keys.iter().chain(earlier_keys));
        // Post-quantum keys cannot be combined with the others that they may have replaced.
        let recipients =
            Recipients::parse(all).or_else(|why| Recipients::parse(keys)?.ok_or(why).map(Some));
        let Some(recipients) = recipients.map_err(failed)? else {
            return Ok(None);
        };
        let target = file.with_extension("snap.age");
        let encrypted = recipients.encrypt(file, content, &target).await;
        Ok(Some((
            target,
            encrypted.map_err(|error| failed(error.to_string()))?,
        )))
    }

    /// The file for a download or a copy. `None` also while it is in plain text although it must not be.
    pub(super) fn file_to_hand_out<'a>(&self, snapshot: &'a Snapshot) -> Option<&'a Path> {
        let file = snapshot.file.as_deref();
        file.filter(|_| self.may_hand_out(snapshot))
    }

    /// Whether it is encrypted, or its cluster has no keys.
    pub(super) fn may_hand_out(&self, snapshot: &Snapshot) -> bool {
        let keys = self
            .settings
            .get()
            .encrypt_to(self.monitor.scope(&snapshot.cluster).get());
        snapshot.encrypted.is_some() || keys.is_empty()
    }

    /// Replaces the file of a listed snapshot with an encrypted one, if a schedule of its cluster has keys,
    /// or there are `earlier_keys`. Completes an interrupted attempt.
    pub(super) async fn encrypt_file(
        &self,
        snapshot: &mut Snapshot,
        earlier_keys: &[String],
    ) -> Result<()> {
        let Some(content) = snapshot.content().filter(|_| snapshot.file.is_some()) else {
            return Ok(());
        };
        let plain = self.file_named(&snapshot.cluster, &snapshot.id);
        if snapshot.encrypted.is_none() {
            let Some(written) = self
                .write_encrypted(&snapshot.cluster, &plain, &content, earlier_keys)
                .await?
            else {
                return Ok(());
            };
            (snapshot.file, snapshot.encrypted) = Some(written).unzip();
            // A check that has read the row before must still find the plain file.
            let _one = self.file_checks.lock(&snapshot.cluster).await;
            self.snapshot_table.update_file(snapshot).await?;
            self.file_checks.forget(&plain);
        }
        match tokio::fs::remove_file(&plain).await {
            Err(error) if error.kind() != std::io::ErrorKind::NotFound => {
                Err(ControlError::file(&plain)(error))
            }
            _ => Ok(()),
        }
    }

    /// Deletes the excess files of one cluster, and the rows of old snapshots of which nothing is left.
    ///
    /// # Errors
    /// `Store`, and `AuditUnavailable`: a snapshot stays if its removal cannot be recorded.
    pub(super) async fn delete_excess_files(
        &self,
        snapshots: &[Snapshot],
        permit: &DeletionPermit,
    ) -> Result<()> {
        let Some(limits) = *self.local.limits.lock() else {
            return Ok(());
        };
        let rule = KeepRule {
            last: limits.count,
            ..KeepRule::default()
        };
        let past: Vec<_> = snapshots
            .iter()
            .filter_map(|snapshot| snapshot.past(None))
            .collect();
        let excess = expired(&past, &[("", rule)], limits.bytes, permit.now());
        for snapshot in snapshots.iter().rev() {
            if excess.contains(&snapshot.id.as_str()) {
                self.delete_file(snapshot.clone(), limits).await?;
            }
        }
        let is_forgotten = |snapshot: &&Snapshot| {
            let mut states = snapshot.copies.iter().map(|copy| copy.state);
            let is_left = states.any(|state| {
                matches!(
                    state,
                    CopyState::Stored | CopyState::Deleting | CopyState::Damaged
                )
            });
            !is_left && !snapshot.here && permit.now().since(snapshot.at) > LISTED_MS
        };
        let forgotten = snapshots.iter().skip(1).filter(is_forgotten);
        let forgotten: Vec<&str> = forgotten.map(|snapshot| snapshot.id.as_str()).collect();
        self.snapshot_table.delete(&forgotten).await
    }

    /// Writes the audit entry before it deletes the file.
    async fn delete_file(&self, mut snapshot: Snapshot, limits: SnapshotLimits) -> Result<()> {
        let file = snapshot.file.take();
        let Some(file) = file.filter(|file| !self.local.stuck.lock().contains(file)) else {
            return Ok(());
        };
        let text = format!(
            "Deleted the snapshot of {} taken at {}, because newer ones are kept.",
            snapshot.cluster,
            snapshot.at.in_words()
        );
        let mut draft = Draft::console(AuditAction::SnapshotRemoved, text);
        draft.seen = json!({
            "bytes": snapshot.bytes,
            "sha256": snapshot.sha256,
            "keep": limits.count,
            "keep_mb": limits.bytes / (1024 * 1024),
        });
        draft.cluster = Some(snapshot.cluster.clone());
        draft.change = Some(snapshot.change.clone());
        self.core.log.append(draft).await?;
        let _one = self.file_checks.lock(&snapshot.cluster).await;
        if let Err(error) = tokio::fs::remove_file(&file).await {
            tracing::error!(%error, file = %file.display(), "cannot remove a snapshot");
            self.local.stuck.lock().insert(file);
            return Ok(());
        }
        self.file_checks.forget(&file);
        remove_manifest(&self.file_named(&snapshot.cluster, &snapshot.id)).await;
        self.snapshot_table.update_file(&snapshot).await
    }
}

/// `plain`: the name of the snapshot's file before encryption.
async fn remove_manifest(plain: &Path) {
    let _may_be_missing = tokio::fs::remove_file(plain.with_extension("json")).await;
}
