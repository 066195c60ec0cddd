//! Receives the snapshot of a change: its file, its row and its first copies.

use std::{
    path::{Path, PathBuf},
    sync::Arc,
};

use async_trait::async_trait;
use quorate_database::free_bytes;
use quorate_domain::{
    cluster::Kind,
    text::{grouped, listed, size},
};
use quorate_drivers::{Exchange, SnapshotReceipt, SnapshotTarget};
use quorate_object_storage::Digest;

use super::{
    DIRECTORY, copies::describe_copies, digest, plan::distinct_names, schedules::schedule_of,
};
use crate::{
    Result, Snapshot, SnapshotCopy, Snapshots,
    auth::Scope,
    changes::{
        SnapshotKeeper,
        jobs::{Ending, Job},
    },
};

#[async_trait]
impl SnapshotKeeper for Snapshots {
    fn check_storage(&self, names: &[String], kind: Kind) -> Result<()> {
        self.plan.check_storage(names, kind)
    }

    fn storages(&self, cluster: Scope<'_>, requested: Option<&[String]>) -> Vec<String> {
        requested.map_or_else(|| self.plan.storages_of(cluster), distinct_names)
    }

    fn target(&self, job: &Job) -> SnapshotTarget {
        SnapshotTarget {
            most_bytes: self.retention.largest_snapshot(),
            free_bytes,
            ..SnapshotTarget::new(self.file_of(job))
        }
    }

    async fn keep(
        &self,
        job: &Job,
        receipt: SnapshotReceipt,
        exchange: Exchange,
    ) -> Option<Ending> {
        let file = receipt.file.filter(|file| file.is_file());
        let change = job.change();
        let requester = change.as_ref().map(|change| &change.requested_by);
        let schedule = requester.and_then(schedule_of);
        let storage = change.map(|change| change.storage);
        let storage = storage.filter(|_| file.is_some()).unwrap_or_default();
        let mut snapshot = Snapshot {
            id: job.id.0.clone(),
            cluster: job.monitor.name().clone(),
            change: job.id.clone(),
            schedule,
            at: job.now(),
            bytes: receipt.bytes,
            sha256: receipt.sha256,
            index: receipt.index,
            term: receipt.term,
            here: file.is_some(),
            copies: storage.into_iter().map(SnapshotCopy::pending).collect(),
        };
        let stored = tokio::select! {
            stored = self.store_snapshot(job, &mut snapshot, file.as_deref()) => stored,
            () = self.core.stopping.cancelled() => return None,
        };
        if let Err(error) = stored {
            tracing::error!(%error, "cannot store the record of a snapshot");
            let text = format!("The snapshot is complete but could not be listed: {error}.");
            return Some(Ending::failed(text, Some(exchange)));
        }
        job.monitor.set_last_snapshot(snapshot.at);
        let (snapshots, monitor) = (self.clone(), Arc::clone(&job.monitor));
        job.changes.jobs.spawn(async move {
            if let Err(error) = snapshots.tidy(&monitor).await {
                tracing::warn!(%error, "cannot remove older snapshots");
            }
        });
        let note = self.lower_index_note(&snapshot).await.unwrap_or_default();
        let mut ending = Ending::succeeded(describe(&snapshot) + &note).with(exchange);
        ending.snapshot = Some(snapshot.id);
        Some(ending)
    }

    async fn find_after_restart(&self, job: &Job) -> Option<Ending> {
        let file = self.file_of(job);
        match digest(file.clone()).await {
            Ok(Digest { bytes, sha256 }) => {
                let receipt = SnapshotReceipt {
                    file: Some(file),
                    bytes: Some(bytes),
                    sha256: Some(sha256),
                    index: None,
                    term: None,
                    member: None,
                };
                self.keep(job, receipt, Exchange::default()).await
            }
            Err(_absent) => Some(Ending::unknown(
                "Quorate was restarted while the snapshot was taken. There is no file.",
                None,
            )),
        }
    }
}

impl Snapshots {
    /// File for the snapshot of a change. Cluster names are not safe paths.
    fn file_of(&self, job: &Job) -> PathBuf {
        let plain = |character: char| {
            if character.is_ascii_alphanumeric() || matches!(character, '-' | '_') {
                character
            } else {
                '_'
            }
        };
        let cluster = job.monitor.name().as_str();
        let cluster: String = cluster.chars().take(64).map(plain).collect();
        let directory = self.core.data_dir.join(DIRECTORY);
        directory.join(format!("{cluster}-{}.snap", job.id))
    }

    /// A log only grows, unless the cluster was restored or rebuilt.
    async fn lower_index_note(&self, snapshot: &Snapshot) -> Option<String> {
        let table = &self.snapshot_table;
        let all = table
            .of_cluster(&snapshot.cluster, snapshot.at)
            .await
            .ok()?;
        let mut earlier = all.iter().filter(|other| other.id != snapshot.id);
        let previous = earlier.find_map(|other| other.index)?;
        (snapshot.index? < previous).then(|| {
            format!(
                " The previous snapshot had the higher index {}. Unless the cluster was restored or rebuilt, \
                 this one lacks data.",
                grouped(previous)
            )
        })
    }

    async fn store_snapshot(
        &self,
        job: &Job,
        snapshot: &mut Snapshot,
        file: Option<&Path>,
    ) -> Result<()> {
        let path = file.map(|file| file.display().to_string());
        let row = self.snapshot_table.insert(snapshot, path.as_deref());
        row.await?;
        let Some(file) = file.filter(|_| !snapshot.copies.is_empty()) else {
            return Ok(());
        };
        let storages = snapshot.copies.iter().map(|copy| copy.storage.as_str());
        let storages: Vec<&str> = storages.collect();
        let waiting = format!("Storing the snapshot in {}.", listed(&storages));
        job.edit(|change| change.waiting_for = Some(waiting));
        self.store_copies(snapshot, file).await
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
