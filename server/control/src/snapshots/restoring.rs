//! The snapshots that a recovery can use, and their content for a restore through the API. Content that
//! was uploaded or downloaded for that is in plain text, and stays only while its plan is open.

use std::{
    collections::BTreeSet,
    io,
    path::{Path, PathBuf},
};

use futures::{Stream, StreamExt as _};
use quorate_audit_log::signing_keys;
use quorate_domain::readiness::SnapshotFacts;
use quorate_model::{ClusterName, CopyState, RestorableSnapshot};
use quorate_object_storage::SnapshotName;
use tokio::io::AsyncWriteExt as _;

use super::{DIRECTORY, digest};
use crate::{ControlError, Result, Snapshot, Snapshots, base::new_id, monitor::ClusterMonitor};

const STAGED: &str = "restore";

impl Snapshots {
    /// Newest first. Waits until the files that have changed are checked.
    pub(crate) async fn restorable(
        &self,
        cluster: &ClusterName,
    ) -> Result<Vec<RestorableSnapshot>> {
        self.check_clusters(BTreeSet::from([cluster.clone()])).await;
        let snapshots = self.snapshot_table.of_cluster(cluster).await?;
        let existing = snapshots.into_iter().filter(Snapshot::exists);
        Ok(existing.filter_map(restorable).collect())
    }

    /// Also returns the newest snapshot that exists. Does not read the store.
    pub(crate) fn readiness_facts(
        &self,
        cluster: &ClusterMonitor,
    ) -> (SnapshotFacts, Option<RestorableSnapshot>) {
        let mut facts = self
            .settings
            .get()
            .readiness_facts(cluster.scope().get(), self.local.needs_storage());
        facts.are_listed = true;
        let newest = self
            .summaries
            .lock()
            .get(cluster.name())
            .and_then(|summary| summary.recent.first().cloned());
        if let Some(newest) = &newest {
            let unlisted = self.unlisted.lock();
            facts.is_verified = newest.here;
            facts.same_keys_since = newest.keys.as_ref().map(|keys| keys.since);
            for copy in newest
                .copies
                .iter()
                .filter(|copy| copy.state == CopyState::Stored)
            {
                if !unlisted.contains_key(&(cluster.name().clone(), copy.storage.clone())) {
                    facts.is_verified |= !copy.unread;
                    facts.stored_in.push(copy.storage.clone());
                }
            }
        }
        (facts, newest.and_then(restorable))
    }

    fn staged_file(&self, cluster: &ClusterName, id: &str) -> PathBuf {
        self.file_named(cluster, id).with_extension(STAGED)
    }

    /// Not the name of an upload, which counts as decrypted.
    fn stored_file(&self, cluster: &ClusterName, id: &str) -> PathBuf {
        self.file_named(cluster, id)
            .with_extension(format!("stored.{STAGED}"))
    }

    pub(crate) fn has_upload(&self, cluster: &ClusterName, id: &str) -> bool {
        self.staged_file(cluster, id).is_file()
    }

    /// Deletes the staged content of all snapshots but these.
    pub(crate) fn remove_staged(&self, needed: &[(ClusterName, String)]) {
        let needed: Vec<PathBuf> = needed
            .iter()
            .flat_map(|(cluster, id)| {
                [self.staged_file(cluster, id), self.stored_file(cluster, id)]
            })
            .collect();
        let files = std::fs::read_dir(self.core.data_dir.join(DIRECTORY));
        for file in files
            .into_iter()
            .flatten()
            .flatten()
            .map(|entry| entry.path())
        {
            if file
                .extension()
                .is_some_and(|extension| extension == STAGED)
                && !needed.contains(&file)
                && let Err(error) = std::fs::remove_file(&file)
            {
                tracing::warn!(%error, file = %file.display(), "cannot remove the content of a restore");
            }
        }
    }

    /// Keeps `content` only if it is exactly that of the snapshot.
    pub(crate) async fn receive_upload<B: AsRef<[u8]>>(
        &self,
        snapshot: &Snapshot,
        mut content: impl Stream<Item = io::Result<B>> + Unpin,
    ) -> Result<()> {
        let staged = self.staged_file(&snapshot.cluster, &snapshot.id);
        let part = PartFile(staged.with_extension(format!("{}.part", new_id())));
        let failed = || ControlError::file(&part.0);
        let mut options = tokio::fs::OpenOptions::new();
        let created = options
            .write(true)
            .create_new(true)
            .mode(0o600)
            .open(&part.0);
        let mut file = created.await.map_err(failed())?;
        let mut left = snapshot.bytes.unwrap_or(0);
        while let Some(chunk) = content.next().await {
            let chunk = chunk.map_err(|_| {
                ControlError::invalid("the upload was interrupted", "Upload the file again.")
            })?;
            let size = u64::try_from(chunk.as_ref().len()).unwrap_or(u64::MAX);
            left = left.checked_sub(size).ok_or_else(other_content)?;
            file.write_all(chunk.as_ref()).await.map_err(failed())?;
        }
        file.flush().await.map_err(failed())?;
        file.sync_all().await.map_err(failed())?;
        if digest(part.0.clone()).await.ok() != snapshot.content() {
            return Err(other_content());
        }
        tokio::fs::rename(&part.0, &staged).await.map_err(failed())
    }

    /// A file with the verified content, or why there is none.
    pub(super) async fn verified_content(
        &self,
        cluster: &ClusterName,
        id: &str,
    ) -> Result<PathBuf, String> {
        let found = self
            .snapshot_table
            .by_id(id)
            .await
            .map_err(|error| error.to_string())?;
        let snapshot = found.filter(|snapshot| snapshot.cluster == *cluster && !snapshot.foreign);
        let snapshot = snapshot.ok_or("the snapshot no longer exists")?;
        let staged = self.staged_file(cluster, id);
        for file in snapshot.file.iter().chain([&staged]) {
            if digest(file.clone())
                .await
                .ok()
                .is_some_and(|digest| Some(digest) == snapshot.content())
            {
                return Ok(file.clone());
            }
        }
        let mut why =
            "its file is missing or damaged, and no storage has a readable copy".to_owned();
        for copy in snapshot
            .copies
            .iter()
            .filter(|copy| copy.state == CopyState::Stored && !copy.encrypted)
        {
            match self.download(&snapshot, &copy.storage, &staged).await {
                Ok(()) => return Ok(staged),
                Err(error) => why = format!("the storage {}: {error}", copy.storage),
            }
        }
        Err(why)
    }

    /// Gets a snapshot from its storage, as it is stored. `None` outside of a recovery, whose end removes the file.
    pub(super) async fn stage_stored(&self, snapshot: &Snapshot) -> Result<Option<PathBuf>> {
        let is_recovering = self
            .monitor
            .clusters
            .get(&snapshot.cluster)
            .is_some_and(|monitor| {
                let view = monitor.with_work_of_groups(monitor.view(self.core.now()));
                view.plan
                    .is_some_and(|plan| plan.is_recovery && plan.has_started)
            });
        let staged = self.stored_file(&snapshot.cluster, &snapshot.id);
        let mut result = Ok(None);
        for copy in &snapshot.copies {
            if !is_recovering || !self.may_hand_out(snapshot) || copy.state != CopyState::Stored {
                continue;
            }
            match self.download(snapshot, &copy.storage, &staged).await {
                Ok(()) => return Ok(Some(staged)),
                Err(error) => {
                    let what = format!(
                        "cannot read the snapshot from the storage {}: {error}",
                        copy.storage
                    );
                    result = Err(ControlError::invalid(
                        what,
                        "Repair the storage, or choose another snapshot.",
                    ));
                }
            }
        }
        result
    }

    async fn download(&self, snapshot: &Snapshot, storage: &str, out: &Path) -> Result<(), String> {
        let settings = self.settings.get();
        let scope = self.monitor.scope(&snapshot.cluster);
        let mut storages = settings.storages_for(scope.get());
        let settings = storages
            .find(|settings| settings.name == storage)
            .ok_or("it is no longer configured")?;
        let manifest = snapshot.manifest().ok_or("the snapshot has no manifest")?;
        let keys = signing_keys::trusted(&self.core.log).await;
        let keys = keys.map_err(|error| error.to_string())?;
        let fetch = async {
            let storage = settings.connect()?;
            let stored = storage
                .snapshot(&SnapshotName::of(&manifest), &keys)
                .await?;
            storage.fetch_snapshot(&stored, None, out).await
        };
        fetch.await.map_err(|error| error.to_string())
    }
}

fn restorable(snapshot: Snapshot) -> Option<RestorableSnapshot> {
    Some(RestorableSnapshot {
        trusted_keys: Vec::new(),
        is_encrypted: snapshot.encrypted.is_some()
            || snapshot.copies.iter().any(|copy| copy.encrypted),
        sha256: snapshot.sha256?,
        size_bytes: snapshot.bytes.unwrap_or_default(),
        origin: snapshot.origin?,
        test: snapshot.restore_test,
        id: snapshot.id,
        at: snapshot.at,
        index: snapshot.index,
    })
}

fn other_content() -> ControlError {
    ControlError::invalid(
        "this file is not the content of the snapshot",
        "Upload the decrypted file that `quorate snapshot fetch --identity` writes.",
    )
}

/// Deleted also when the caller goes away.
struct PartFile(PathBuf);

impl Drop for PartFile {
    fn drop(&mut self) {
        let _may_be_renamed = std::fs::remove_file(&self.0);
    }
}
