//! Receives the snapshot of a change: its file, its row and its first copies.

use std::{path::PathBuf, sync::Arc};

use async_trait::async_trait;
use quorate_database::free_bytes;
use quorate_domain::text::{grouped, listed, size};
use quorate_driver_api::{Exchange, SnapshotReceipt, SnapshotTarget};
use quorate_model::{PartOf, Timestamp};
use quorate_object_storage::Digest;

use super::{
    Occasion, copies::describe_copies, data::SnapshotKeys, digest, schedules::schedule_of,
    settings::distinct_names,
};
use crate::{
    ControlError, Result, Snapshot, SnapshotCopy, Snapshots,
    auth::Scope,
    changes::{
        SnapshotKeeper,
        running::{Ending, RunningChange},
    },
    monitor::ClusterMonitor,
    secrets,
};

const NEW_HISTORY: &str = " The cluster was restored or rebuilt since the previous snapshot, or has lost data. \
    The earlier snapshots stay until an administrator releases them.";

#[async_trait]
impl SnapshotKeeper for Snapshots {
    fn check_storage(&self, names: &[String], monitor: &ClusterMonitor) -> Result<()> {
        if monitor.keeps_snapshots() && !names.is_empty() {
            let problem = format!(
                "snapshots of {} stay in the cluster, so they cannot be stored elsewhere",
                monitor.registration().kind.title()
            );
            return Err(ControlError::invalid(problem, "Leave out the storage."));
        }
        let scope = monitor.scope();
        self.settings.get().check_storage(names, scope.get())?;
        if self.local.needs_storage()
            && !monitor.keeps_snapshots()
            && self.storages(scope.get(), Some(names)).is_empty()
        {
            return Err(ControlError::invalid(
                format!(
                    "with PostgreSQL, snapshots need a storage, and {} has none",
                    monitor.name()
                ),
                "Add a [[storage]] block that all instances can reach, and reload the configuration.",
            ));
        }
        Ok(())
    }

    fn storages(&self, cluster: Scope<'_>, requested: Option<&[String]>) -> Vec<String> {
        let settings = self.settings.get();
        let mut names = requested.map_or_else(|| settings.storages_of(cluster), distinct_names);
        if names.is_empty() && self.local.needs_storage() {
            names.extend(
                settings
                    .storages_for(cluster)
                    .next()
                    .map(|storage| storage.name.clone()),
            );
        }
        names
    }

    fn keys(&self, cluster: Scope<'_>) -> Vec<String> {
        self.settings.get().encrypt_to(cluster)
    }

    fn target(&self, running: &RunningChange) -> SnapshotTarget {
        SnapshotTarget {
            most_bytes: self.local.largest_snapshot(),
            free_bytes,
            ..SnapshotTarget::new(self.file_of(running))
        }
    }

    async fn content(&self, running: &RunningChange, snapshot: &str) -> Result<PathBuf, String> {
        self.verified_content(running.monitor.name(), snapshot)
            .await
    }

    async fn keep(
        &self,
        running: &RunningChange,
        receipt: SnapshotReceipt,
        exchange: Exchange,
    ) -> Option<Ending> {
        let stored = tokio::select! {
            stored = self.store_snapshot(running, receipt) => stored,
            () = self.core.stopping.cancelled() => return None,
        };
        let (snapshot, begins_history) = match stored {
            Ok(stored) => stored,
            Err(error) => {
                tracing::error!(%error, "cannot keep a snapshot");
                // It may be in plain text, and nothing would delete it later.
                let _may_be_gone = tokio::fs::remove_file(self.file_of(running)).await;
                let text = format!("The snapshot was received but could not be kept: {error}.");
                return Some(Ending::failed(text, Some(exchange)));
            }
        };
        if let Err(error) = self.update_status(&running.monitor).await {
            tracing::warn!(%error, "cannot read the snapshots of a cluster");
        }
        let snapshots = self.clone();
        let monitor = Arc::clone(&running.monitor);
        running
            .changes
            .tasks
            .spawn(async move { snapshots.tidy(&monitor, Occasion::NewSnapshot).await });
        let note = if begins_history { NEW_HISTORY } else { "" };
        let mut ending = Ending::succeeded(describe(&snapshot) + note).with(exchange);
        ending.snapshot = Some(snapshot.id);
        Some(ending)
    }

    async fn find_after_restart(&self, running: &RunningChange) -> Option<Ending> {
        let file = self.file_of(running);
        match digest(file.clone()).await {
            Ok(Digest { bytes, sha256 }) => {
                let receipt = SnapshotReceipt {
                    file: Some(file),
                    bytes: Some(bytes),
                    sha256: Some(sha256),
                    ..SnapshotReceipt::default()
                };
                self.keep(running, receipt, Exchange::default()).await
            }
            Err(_absent) => Some(self.ending_without_file(running).await),
        }
    }
}

impl Snapshots {
    fn file_of(&self, running: &RunningChange) -> PathBuf {
        self.file_named(running.monitor.name(), &running.id.0)
    }

    /// The instance that was active before may have stored the snapshot.
    async fn ending_without_file(&self, running: &RunningChange) -> Ending {
        let row = self
            .snapshot_table
            .by_id(&running.id.0)
            .await
            .ok()
            .flatten();
        let Some(stored) = row.filter(|row| !row.here && !row.foreign && row.exists()) else {
            let text = "Quorate was restarted while the snapshot was taken. There is no file.";
            return Ending::unknown(text, None);
        };
        let copies = describe_copies(&stored.copies);
        let mut ending = Ending::succeeded(format!("Snapshot saved and verified.{copies}"));
        ending.snapshot = Some(stored.id);
        ending
    }

    /// Lists, encrypts and copies a snapshot. Also returns whether it ends a history with earlier ones.
    async fn store_snapshot(
        &self,
        running: &RunningChange,
        receipt: SnapshotReceipt,
    ) -> Result<(Snapshot, bool)> {
        // After a restart, the file may have been encrypted already.
        let (mut snapshot, begins_history) = match self.snapshot_table.by_id(&running.id.0).await? {
            Some(listed) => (listed, false),
            None => self.add_row(running, receipt).await?,
        };
        self.encrypt_file(&mut snapshot, &running.snapshot_keys)
            .await?;
        self.write_manifest(&snapshot).await;
        let storages = snapshot.copies.iter().map(|copy| copy.storage.as_str());
        let storages: Vec<&str> = storages.collect();
        if !storages.is_empty() {
            let waiting = format!("Storing the snapshot in {}.", listed(&storages));
            running.edit(|change| change.waiting_for = Some(waiting));
        }
        self.store_copies(&mut snapshot).await?;
        Ok((snapshot, begins_history))
    }

    async fn keys_of_new(
        &self,
        running: &RunningChange,
        at: Timestamp,
    ) -> Result<Option<SnapshotKeys>> {
        let present = self
            .settings
            .get()
            .encrypt_to(running.monitor.scope().get());
        let mut keys = distinct_names(present.iter().chain(running.snapshot_keys.iter()));
        if keys.is_empty() {
            return Ok(None);
        }
        keys.sort();
        let digest = secrets::digest(&keys.join(" "));
        let earlier = self
            .snapshot_table
            .of_cluster(running.monitor.name())
            .await?;
        let previous = earlier.into_iter().find(|snapshot| !snapshot.foreign);
        let same = previous
            .and_then(|snapshot| snapshot.keys)
            .filter(|keys| keys.digest == digest);
        let since = same.map_or(at, |keys| keys.since.min(at));
        Ok(Some(SnapshotKeys { digest, since }))
    }

    async fn add_row(
        &self,
        running: &RunningChange,
        receipt: SnapshotReceipt,
    ) -> Result<(Snapshot, bool)> {
        let file = receipt.file.clone().filter(|file| file.is_file());
        let (origin, begins_history) = match file {
            Some(_) => Some(self.origin(running, &receipt).await?),
            None => None,
        }
        .unzip();
        let change = running.change();
        let requester = change.as_ref().map(|change| &change.requested_by);
        let schedule = requester.and_then(schedule_of);
        let plan = match change.as_ref().and_then(|change| change.part_of.as_ref()) {
            Some(PartOf::Plan(id)) => Some(id.clone()),
            Some(PartOf::Maintenance(_)) | None => None,
        };
        let storage = change.map(|change| change.storage);
        let storage = storage.filter(|_| file.is_some()).unwrap_or_default();
        let at = running.now();
        let keys = self.keys_of_new(running, at).await?;
        let snapshot = Snapshot {
            id: running.id.0.clone(),
            cluster: running.monitor.name().clone(),
            change: running.id.clone(),
            schedule,
            plan,
            at,
            keys,
            bytes: receipt.bytes,
            sha256: receipt.sha256,
            index: receipt.index,
            term: receipt.term,
            origin,
            here: file.is_some(),
            copies: storage.into_iter().map(SnapshotCopy::pending).collect(),
            file,
            ..Snapshot::default()
        };
        let row = self.snapshot_table.insert(std::slice::from_ref(&snapshot));
        row.await?;
        Ok((snapshot, begins_history == Some(true)))
    }
}

fn describe(snapshot: &Snapshot) -> String {
    let index = snapshot
        .index
        .map(|index| format!(" up to index {}", grouped(index)))
        .unwrap_or_default();
    let copies = describe_copies(&snapshot.copies);
    match (snapshot.here, snapshot.bytes) {
        (true, Some(bytes)) => {
            let size = size(bytes);
            format!("Snapshot saved and verified{index} ({size}).{copies}")
        }
        (true, None) => format!("Snapshot saved and verified{index}.{copies}"),
        (false, _) => format!("The backend has taken a snapshot and keeps it{index}."),
    }
}
