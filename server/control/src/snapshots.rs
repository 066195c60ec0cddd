//! Snapshots taken through Quorate: their files, integrity, downloads, and retention.

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
    sync::Arc,
};

use quorate_audit_log::Draft;
use quorate_domain::{
    cluster::ClusterName,
    job::ChangeId,
    permission::{Permission, allows},
    text::{grouped, listed, size},
};
use quorate_drivers::{Exchange, SnapshotReceipt};
use quorate_object_storage::Digest;

use crate::{
    Access, ControlError, Core, Operator, Result, Snapshot, SnapshotCopy,
    jobs::{Ending, Job},
    schedules::schedule_of,
    store::SnapshotTable,
    watch::ClusterMonitor,
};

mod copies;
mod expiry;
mod plan;
mod retention;
mod status;

pub use plan::SnapshotSchedule;
pub(crate) use plan::{ScheduleState, SnapshotPlan, distinct_names};
pub use retention::SnapshotLimits;
pub(crate) use retention::SnapshotRetention;

const DIRECTORY: &str = "snapshots";

/// File for the snapshot of a change. Uses a digest, because cluster names are not safe paths.
pub(crate) fn file(data_dir: &Path, cluster: &ClusterName, change: &ChangeId) -> PathBuf {
    let plain = |character: char| {
        if character.is_ascii_alphanumeric() || matches!(character, '-' | '_') {
            character
        } else {
            '_'
        }
    };
    let cluster: String = cluster.as_str().chars().take(64).map(plain).collect();
    data_dir
        .join(DIRECTORY)
        .join(format!("{cluster}-{change}.snap"))
}

/// Creates the snapshot directory, accessible to its owner only.
pub(crate) fn prepare(data_dir: &Path) -> Result<()> {
    let directory = data_dir.join(DIRECTORY);
    quorate_database::private_directory(&directory).map_err(ControlError::file(&directory))
}

/// Sets, for each cluster, when its newest snapshot was taken.
pub(crate) async fn load_times(
    table: &SnapshotTable,
    clusters: &BTreeMap<ClusterName, Arc<ClusterMonitor>>,
) -> Result<()> {
    for (snapshot, _) in table.list().await? {
        if let Some(monitor) = clusters.get(&snapshot.cluster) {
            monitor.set_last_snapshot(snapshot.at);
        }
    }
    Ok(())
}

/// Deletes partly received snapshots after a crash. Only the server may call this: a command next
/// to a running server would delete a snapshot that is being received.
pub(crate) fn remove_partial(data_dir: &Path) {
    let files = std::fs::read_dir(data_dir.join(DIRECTORY));
    let paths = files
        .into_iter()
        .flatten()
        .flatten()
        .map(|file| file.path());
    for path in paths.filter(|path| path.extension().is_some_and(|it| it == "part")) {
        if let Err(error) = std::fs::remove_file(&path) {
            tracing::warn!(%error, file = %path.display(), "cannot remove a partial snapshot");
        }
    }
}

impl Job {
    /// Stores the row of a snapshot that the driver has verified completely, and its copies. `None` if
    /// Quorate stops meanwhile: the next start does it again.
    pub(crate) async fn snapshot_taken(
        &self,
        receipt: SnapshotReceipt,
        exchange: Exchange,
    ) -> Option<Ending> {
        let file = receipt.file.filter(|file| file.is_file());
        let change = self.change();
        let requester = change.as_ref().map(|change| &change.requested_by);
        let schedule = requester.and_then(schedule_of);
        let storage = change.map(|change| change.storage);
        let storage = storage.filter(|_| file.is_some()).unwrap_or_default();
        let mut snapshot = Snapshot {
            id: self.id.0.clone(),
            cluster: self.monitor.name().clone(),
            change: self.id.clone(),
            schedule,
            at: self.now(),
            bytes: receipt.bytes,
            sha256: receipt.sha256,
            index: receipt.index,
            term: receipt.term,
            here: file.is_some(),
            copies: storage.into_iter().map(SnapshotCopy::pending).collect(),
        };
        let stored = tokio::select! {
            stored = self.store_snapshot(&mut snapshot, file.as_deref()) => stored,
            () = self.changes.core.stopping.cancelled() => return None,
        };
        if let Err(error) = stored {
            tracing::error!(%error, "cannot store the record of a snapshot");
            let text = format!("The snapshot is complete but could not be listed: {error}.");
            return Some(Ending::failed(text, Some(exchange)));
        }
        self.monitor.set_last_snapshot(snapshot.at);
        let (changes, monitor) = (self.changes.clone(), Arc::clone(&self.monitor));
        self.changes.jobs.spawn(async move {
            if let Err(error) = changes.snapshots.tidy(&monitor).await {
                tracing::warn!(%error, "cannot remove older snapshots");
            }
        });
        let note = self.lower_index_note(&snapshot).await.unwrap_or_default();
        let mut ending = Ending::succeeded(describe(&snapshot) + &note).with(exchange);
        ending.snapshot = Some(snapshot.id);
        Some(ending)
    }

    /// A log only grows, unless the cluster was restored or rebuilt.
    async fn lower_index_note(&self, snapshot: &Snapshot) -> Option<String> {
        let table = &self.changes.snapshots.snapshot_table;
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

    async fn store_snapshot(&self, snapshot: &mut Snapshot, file: Option<&Path>) -> Result<()> {
        let snapshots = &self.changes.snapshots;
        let path = file.map(|file| file.display().to_string());
        let row = snapshots.snapshot_table.insert(snapshot, path.as_deref());
        row.await?;
        let Some(file) = file.filter(|_| !snapshot.copies.is_empty()) else {
            return Ok(());
        };
        let storages = snapshot.copies.iter().map(|copy| copy.storage.as_str());
        let storages: Vec<&str> = storages.collect();
        let waiting = format!("Storing the snapshot in {}.", listed(&storages));
        self.edit(|change| change.waiting_for = Some(waiting));
        snapshots.store_copies(snapshot, file).await
    }

    /// Looks for the snapshot after a restart: a driver renames the file only once it is verified.
    pub(crate) async fn snapshot_found(&self) -> Option<Ending> {
        let file = self.snapshot_file();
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
                self.snapshot_taken(receipt, Exchange::default()).await
            }
            Err(_absent) => Some(Ending::unknown(
                "Quorate was restarted while the snapshot was taken. There is no file.",
                None,
            )),
        }
    }
}

fn describe(snapshot: &Snapshot) -> String {
    let index = snapshot
        .index
        .map(|index| format!(" up to index {}", grouped(index)))
        .unwrap_or_default();
    let copies = copies::describe_copies(&snapshot.copies);
    match (snapshot.here, snapshot.bytes) {
        (true, Some(bytes)) => {
            let size = size(bytes);
            format!("Snapshot saved and verified{index} ({size}).{copies}")
        }
        (true, None) => format!("Snapshot saved and verified{index}.{copies}"),
        (false, _) => format!("The backend has taken a snapshot and keeps it{index}."),
    }
}

/// Size and SHA-256 of a file, computed outside the async runtime's threads.
async fn digest(file: PathBuf) -> std::io::Result<Digest> {
    let read = tokio::task::spawn_blocking(move || Digest::of_file(&file));
    read.await
        .unwrap_or_else(|_| Err(std::io::ErrorKind::Other.into()))
}

/// Snapshots taken through Quorate.
#[derive(Clone)]
pub struct Snapshots {
    pub(crate) core: Arc<Core>,
    pub(crate) access: Access,
    pub(crate) retention: Arc<SnapshotRetention>,
    pub(crate) snapshot_table: SnapshotTable,
    pub(crate) plan: Arc<SnapshotPlan>,
}

impl Snapshots {
    /// Removes what the rules no longer keep, on this machine and in storages, after a new snapshot.
    async fn tidy(&self, monitor: &Arc<ClusterMonitor>) -> Result<()> {
        self.update_status(monitor).await?;
        self.prune().await?;
        self.delete_expired(monitor.name()).await
    }

    /// Snapshots of the clusters that `operator` can see, newest first.
    ///
    /// # Errors
    /// `Store`.
    pub async fn list(&self, operator: &Operator) -> Result<Vec<Snapshot>> {
        let stored = self.snapshot_table.list().await?;
        let seen = stored
            .into_iter()
            .filter(|(snapshot, _)| self.is_allowed(operator, Permission::View, &snapshot.cluster));
        Ok(seen
            .map(|(mut snapshot, file)| {
                snapshot.here = file.as_deref().is_some_and(Path::is_file);
                snapshot
            })
            .collect())
    }

    /// # Errors
    /// `NotFound` also for snapshots of clusters that `operator` may not see; `Store`.
    pub async fn get(&self, operator: &Operator, id: &str) -> Result<Snapshot> {
        let list = self.list(operator).await?;
        let found = list.into_iter().find(|snapshot| snapshot.id == id);
        found.ok_or_else(|| ControlError::not_found("snapshot", id))
    }

    /// Path of the verified file, and its cluster. Records the download in the audit log first.
    ///
    /// # Errors
    /// `NotAllowed`, `NotFound`, `Invalid` (the file no longer matches its digest),
    /// `AuditUnavailable`.
    pub async fn file(&self, operator: &Operator, id: &str) -> Result<(PathBuf, ClusterName)> {
        let missing = || ControlError::not_found("snapshot", id);
        let found = self.snapshot_table.by_id(id).await?;
        let seen = found
            .filter(|(snapshot, _)| self.is_allowed(operator, Permission::View, &snapshot.cluster));
        let download = Permission::DownloadSnapshot;
        let anywhere = operator
            .grants
            .iter()
            .any(|grant| quorate_domain::permission::roles_with(download).contains(&grant.role));
        let refuse = |cluster| {
            let action = "snapshot_downloaded";
            self.access.not_allowed(operator, download, action, cluster)
        };
        let Some((snapshot, file)) = seen else {
            // Check permission first: users who cannot download must not learn which snapshots
            // exist.
            return Err(match anywhere {
                true => missing(),
                false => refuse(None).await,
            });
        };
        if !self.is_allowed(operator, download, &snapshot.cluster) {
            return Err(refuse(Some(&snapshot.cluster)).await);
        }
        let file = file.ok_or_else(missing)?;
        let found = digest(file.clone()).await.map_err(|_| missing())?;
        if snapshot
            .sha256
            .as_ref()
            .is_some_and(|expected| *expected != found.sha256)
        {
            return Err(ControlError::invalid(
                "the file of this snapshot has changed since it was verified",
                "Take a new snapshot, and find out what changed the file in the data directory.",
            ));
        }
        let text = format!(
            "The snapshot of {} taken at {} was downloaded.",
            snapshot.cluster,
            snapshot.at.in_words()
        );
        let mut draft = Draft::access(operator, "snapshot_downloaded", text);
        draft.cluster = Some(snapshot.cluster.clone());
        draft.change = Some(snapshot.change);
        self.core.log.append(draft).await?;
        Ok((file, snapshot.cluster))
    }

    fn is_allowed(
        &self,
        operator: &Operator,
        permission: Permission,
        cluster: &ClusterName,
    ) -> bool {
        let place = Some(self.access.scope(cluster));
        allows(&operator.grants, permission, place)
    }
}
