//! Snapshots taken through Quorate: their files, integrity, downloads, and retention.

use std::{
    path::{Path, PathBuf},
    sync::Arc,
};

use quorate_audit_log::Draft;
use quorate_domain::{
    cluster::ClusterName,
    permission::{Permission, allows},
};
use quorate_object_storage::Digest;

use crate::{
    ControlError, Core, Monitor, Operator, Result, Snapshot, StepUp,
    auth::step_up::{ProofId, ProtectedAction, add_evidence},
    monitor::ClusterMonitor,
};

mod copies;
pub(crate) mod data;
mod expiry;
mod keeper;
mod plan;
mod retention;
pub(crate) mod schedules;
mod status;
pub(crate) mod store;

pub use plan::SnapshotSchedule;
pub(crate) use plan::{ScheduleState, SnapshotPlan};
pub use retention::SnapshotLimits;
pub(crate) use retention::SnapshotRetention;
use store::SnapshotTable;

const DIRECTORY: &str = "snapshots";

/// Creates the snapshot directory, accessible to its owner only.
pub(crate) fn prepare(data_dir: &Path) -> Result<()> {
    let directory = data_dir.join(DIRECTORY);
    quorate_database::private_directory(&directory).map_err(ControlError::file(&directory))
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
    pub(crate) monitor: Monitor,
    pub(crate) step_up: StepUp,
    pub(crate) retention: Arc<SnapshotRetention>,
    pub(crate) snapshot_table: SnapshotTable,
    pub(crate) plan: Arc<SnapshotPlan>,
}

impl Snapshots {
    /// Sets, for each cluster, when its newest snapshot was taken.
    pub(crate) async fn load_times(&self) -> Result<()> {
        for (snapshot, _) in self.snapshot_table.list().await? {
            if let Some(monitor) = self.monitor.clusters.get(&snapshot.cluster) {
                monitor.set_last_snapshot(snapshot.at);
            }
        }
        Ok(())
    }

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
    /// `StepUpNeeded`, `AuditUnavailable`.
    pub async fn file(
        &self,
        operator: &Operator,
        id: &str,
        proof: Option<&ProofId>,
    ) -> Result<(PathBuf, ClusterName)> {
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
            self.monitor
                .access
                .not_allowed(operator, download, action, cluster)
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
        let action = ProtectedAction::Download {
            cluster: snapshot.cluster.clone(),
            snapshot: id.to_owned(),
        };
        let evidence = self.step_up.require(operator, &action, proof).await?;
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
        add_evidence(&mut draft, evidence.as_ref());
        self.core.log.append(draft).await?;
        Ok((file, snapshot.cluster))
    }

    fn is_allowed(
        &self,
        operator: &Operator,
        permission: Permission,
        cluster: &ClusterName,
    ) -> bool {
        let place = Some(self.monitor.scope(cluster));
        allows(&operator.grants, permission, place)
    }
}
