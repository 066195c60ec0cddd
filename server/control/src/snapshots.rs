//! Snapshots taken through Quorate: their files, integrity, downloads, and retention.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use parking_lot::Mutex;
use quorate_audit_log::Draft;
use quorate_domain::permission::allows;
use quorate_model::{ClusterName, CopyState, Permission, audit::AuditAction};
use quorate_object_storage::{Digest, StorageSettings};
use restore_tests::with_test;
use store::{SNAPSHOTS, SnapshotRow, with_file};
use tokio::sync::{Notify, OwnedMutexGuard};

use crate::{
    ControlError, Core, Current, Json, Monitor, Operator, Page, Result, Snapshot, StepUp,
    auth::step_up::{ProofId, ProtectedAction, add_evidence},
    monitor::{ClusterMonitor, watch::ClusterScope},
};

mod copies;
pub(crate) mod data;
mod histories;
mod integrity;
mod inventory;
mod keeper;
mod local;
mod restore_tests;
mod restoring;
pub(crate) mod schedules;
mod settings;
mod status;
pub(crate) mod store;
mod unscheduled;

use inventory::Reading;
pub use local::SnapshotLimits;
pub use settings::SnapshotSchedule;
pub(crate) use settings::{ScheduleState, SnapshotSettings};
use store::SnapshotTable;

/// How often failed copies are repeated.
const RETRY_EVERY: Duration = Duration::from_secs(60);
/// How often the storages are listed, in addition to the start and each new snapshot.
const INVENTORY_EVERY: Duration = Duration::from_secs(10 * 60);
/// The folder of the snapshots in the data directory.
pub const DIRECTORY: &str = "snapshots";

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
    for path in paths.filter(|path| {
        path.extension()
            .is_some_and(|extension| extension == "part")
    }) {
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

/// Why the server cannot hand out the file of a listed snapshot. `loss` is `None` if the file is not lost: retention
/// has deleted it, or this machine never had it.
fn file_unavailable(snapshot: &Snapshot, loss: Option<CopyState>) -> ControlError {
    let cause = match loss {
        Some(CopyState::Damaged) => "the file of this snapshot on the server is damaged",
        Some(_) => "the file of this snapshot is missing on the server",
        None => "the server keeps no file of this snapshot",
    };
    let copies = snapshot.copies.iter();
    let stored = copies.filter(|copy| copy.state == CopyState::Stored);
    let stored: Vec<&str> = stored.map(|copy| copy.storage.as_str()).collect();
    let (what, hint) = if stored.is_empty() {
        (
            format!("{cause}, and no storage has a good copy"),
            "Use another snapshot, or take a new one.",
        )
    } else {
        let storages = quorate_domain::text::listed(&stored);
        (
            format!("{cause}, but the snapshot is stored in {storages}"),
            "To get it from there, run `quorate snapshot fetch ID --out FILE` on the server.",
        )
    };
    if loss == Some(CopyState::Damaged) {
        ControlError::invalid(what, hint)
    } else {
        ControlError::NoSnapshotFile { what, hint }
    }
}

/// Snapshots taken through Quorate.
#[derive(Clone)]
pub struct Snapshots {
    pub(crate) core: Arc<Core>,
    pub(crate) monitor: Monitor,
    step_up: StepUp,
    pub(crate) snapshot_table: SnapshotTable,
    pub(crate) settings: Arc<Current<SnapshotSettings>>,
    local: Arc<local::LocalFiles>,
    file_checks: Arc<integrity::FileChecks>,
    summaries: Arc<Mutex<BTreeMap<ClusterName, status::Summary>>>,
    /// Why a storage could not be listed for a cluster, by the name of the storage.
    unlisted: Arc<Mutex<BTreeMap<(ClusterName, String), String>>>,
    /// Held while the status of a cluster is updated.
    updating: Arc<tokio::sync::Mutex<()>>,
    /// For each cluster; held while its snapshots are compared with storages or deleted.
    tidying: Arc<Mutex<BTreeMap<ClusterName, Arc<tokio::sync::Mutex<()>>>>>,
    /// Asks for a comparison with the storages before the next regular one.
    tidy_request: Arc<Notify>,
    /// The same for the repetition of failed copies.
    retry_request: Arc<Notify>,
}

/// Why the snapshots of a cluster are tidied.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Occasion {
    /// Only then is anything deleted from storages, so that users see a changed rule before it applies.
    NewSnapshot,
    Routine,
}

/// What applies to the snapshots of one cluster at one moment. A reload must not change it halfway through a
/// comparison: other rules would decide about what was listed.
struct Rules {
    settings: Arc<SnapshotSettings>,
    scope: ClusterScope,
}

impl Snapshots {
    pub(crate) fn new(
        monitor: Monitor,
        step_up: StepUp,
        snapshot_table: SnapshotTable,
        settings: SnapshotSettings,
    ) -> Self {
        Self {
            core: Arc::clone(&monitor.core),
            tidying: Arc::default(),
            tidy_request: Arc::default(),
            retry_request: Arc::default(),
            monitor,
            step_up,
            snapshot_table,
            settings: Arc::new(Current::new(settings)),
            local: Arc::default(),
            file_checks: Arc::default(),
            summaries: Arc::default(),
            unlisted: Arc::default(),
            updating: Arc::default(),
        }
    }

    /// Copies that have not begun look up their storage in the new settings. Deletions under the old ones end.
    pub(crate) fn set_plan(
        &self,
        storages: Vec<StorageSettings>,
        schedules: Vec<SnapshotSchedule>,
    ) {
        let states = Arc::clone(&self.settings.get().states);
        self.settings.set(SnapshotSettings {
            storages,
            schedules,
            states,
        });
    }

    /// After a reload: updates the issues now. Lists the storages and repeats failed copies soon.
    pub(crate) async fn follow_configuration(&self) {
        let settings = self.settings.get();
        self.unlisted.lock().retain(|(cluster, storage), _| {
            let scope = self.monitor.scope(cluster);
            settings
                .storages_for(scope.get())
                .any(|known| known.name == *storage)
        });
        let is_registered = |cluster: &ClusterName| self.monitor.clusters.get(cluster).is_some();
        self.summaries
            .lock()
            .retain(|cluster, _| is_registered(cluster));
        for monitor in self.monitor.clusters.values() {
            if let Err(error) = self.update_status(&monitor).await {
                tracing::warn!(%error, cluster = %monitor.name(), "cannot read the snapshots");
            }
        }
        self.tidy_request.notify_one();
        self.retry_request.notify_one();
    }

    /// Repeats failed copies, checks files and tidies all clusters, from the start until Quorate stops.
    pub(crate) async fn run(self) {
        let repeat = async {
            loop {
                if let Err(error) = self.repeat_pending().await {
                    tracing::warn!(%error, "cannot repeat the copies of snapshots");
                }
                let _regular =
                    tokio::time::timeout(RETRY_EVERY, self.retry_request.notified()).await;
            }
        };
        let tidy = async {
            loop {
                self.tidy_all().await;
                let _regular =
                    tokio::time::timeout(INVENTORY_EVERY, self.tidy_request.notified()).await;
            }
        };
        let all = async { tokio::join!(repeat, tidy, self.watch_files()) };
        self.core.stopping.run_until_cancelled(all).await;
    }

    pub(crate) async fn tidy_all(&self) {
        for monitor in self.monitor.clusters.values() {
            self.tidy(&monitor, Occasion::Routine).await;
        }
    }

    async fn tidy(&self, monitor: &Arc<ClusterMonitor>, occasion: Occasion) {
        let tidy = async {
            // A damaged file must not displace a good one.
            self.check_files(monitor).await;
            let tidied = self.compare_and_delete(monitor, occasion).await;
            self.update_status(monitor).await.and(tidied)
        };
        if let Some(Err(error)) = self.core.stopping.run_until_cancelled(tidy).await {
            tracing::warn!(%error, cluster = %monitor.name(), "cannot check or remove snapshots");
        }
    }

    /// Keeps others from comparing or deleting the snapshots of a cluster.
    async fn lock(&self, cluster: &ClusterName) -> OwnedMutexGuard<()> {
        let lock = Arc::clone(self.tidying.lock().entry(cluster.clone()).or_default());
        lock.lock_owned().await
    }

    fn rules(&self, monitor: &ClusterMonitor) -> Rules {
        Rules {
            settings: self.settings.get(),
            scope: monitor.scope(),
        }
    }

    /// Whether no reload has come since `rules` were read.
    fn still_apply(&self, rules: &Rules, monitor: &ClusterMonitor) -> bool {
        Arc::ptr_eq(&rules.settings, &self.settings.get())
            && rules.scope.get() == monitor.scope().get()
            && !monitor.evicted.is_cancelled()
    }

    /// Compares the rows with each storage, then deletes what no rule keeps. Nothing is deleted from a storage
    /// that could not be listed.
    async fn compare_and_delete(&self, monitor: &ClusterMonitor, occasion: Occasion) -> Result<()> {
        let cluster = monitor.name();
        let table = &self.snapshot_table;
        let rules = self.rules(monitor);
        let _one = self.lock(cluster).await;
        // The snapshots that a recovery saves must not displace the one that it restores.
        let permit = || async {
            let permit = self.core.log.deletion_permit().await;
            permit.filter(|_| monitor.recoveries().is_empty() && self.still_apply(&rules, monitor))
        };
        for settings in rules.settings.storages_for(rules.scope.get()) {
            if !self.still_apply(&rules, monitor) {
                break;
            }
            let compared = self
                .take_inventory(&rules, settings, Reading::Changed)
                .await?;
            if let Some(storage) = compared.filter(|_| occasion == Occasion::NewSnapshot)
                && let Some(permit) = permit().await
            {
                self.delete_expired(monitor, &rules, settings, &storage, &permit)
                    .await?;
            }
        }
        match permit().await {
            Some(permit) => {
                self.delete_excess_files(&table.of_cluster(cluster).await?, &permit)
                    .await
            }
            None => Ok(()),
        }
    }

    /// Path of the verified file, and its cluster. Records the download in the audit log first.
    ///
    /// # Errors
    /// `NotAllowed`, `NotFound`, `Invalid` (the file no longer matches its digest), `NoSnapshotFile`,
    /// `StepUpNeeded`, `AuditUnavailable`.
    pub async fn file(
        &self,
        operator: &Operator,
        id: &str,
        proof: Option<&ProofId>,
    ) -> Result<(PathBuf, ClusterName)> {
        let missing = || ControlError::not_found("snapshot", id);
        let found = self.snapshot_table.by_id(id).await?;
        let seen =
            found.filter(|snapshot| self.is_allowed(operator, Permission::View, &snapshot.cluster));
        let download = Permission::DownloadSnapshot;
        let anywhere = operator
            .grants
            .iter()
            .any(|grant| quorate_domain::permission::roles_with(download).contains(&grant.role));
        let refuse = |cluster| {
            let action = AuditAction::SnapshotDownloaded;
            self.monitor
                .access
                .not_allowed(operator, download, action, cluster)
        };
        let Some(snapshot) = seen else {
            // Check permission first: users who cannot download must not learn which snapshots
            // exist.
            return Err(if anywhere {
                missing()
            } else {
                refuse(None).await
            });
        };
        if !self.is_allowed(operator, download, &snapshot.cluster) {
            return Err(refuse(Some(&snapshot.cluster)).await);
        }
        let file = match self.file_to_hand_out(&snapshot) {
            Some(file) if snapshot.here => file.to_owned(),
            _ => match self.stage_stored(&snapshot).await? {
                Some(staged) => staged,
                // The cluster keeps it, or it is foreign.
                None if snapshot.sha256.is_none() => return Err(missing()),
                None if snapshot.here => {
                    return Err(ControlError::NoSnapshotFile {
                        what: "the file of this snapshot is not encrypted yet".to_owned(),
                        hint: "Try again in a minute. If this lasts, read the log of Quorate.",
                    });
                }
                None => {
                    let loss = snapshot.lost_file().map(|lost| lost.state);
                    return Err(file_unavailable(&snapshot, loss));
                }
            },
        };
        let action = ProtectedAction::Download {
            cluster: snapshot.cluster.clone(),
            snapshot: id.to_owned(),
        };
        let evidence = self.step_up.require(operator, &action, proof).await?;
        let loss = match digest(file.clone()).await {
            Ok(found) => (snapshot.file_digest() != Some(found)).then_some(CopyState::Damaged),
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => Some(CopyState::Missing),
            Err(_) => Some(CopyState::Damaged),
        };
        if loss.is_some() {
            return Err(file_unavailable(&snapshot, loss));
        }
        let text = format!(
            "The snapshot of {} taken at {} was downloaded.",
            snapshot.cluster,
            snapshot.at.in_words()
        );
        let mut draft = Draft::access(operator, AuditAction::SnapshotDownloaded, text);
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
        let scope = self.monitor.scope(cluster);
        let place = Some(scope.get());
        allows(&operator.grants, permission, place)
    }
}

impl Snapshots {
    /// Snapshots of the clusters that `operator` may see, or of one of them, newest first.
    ///
    /// # Errors
    /// `NotFound` also for clusters `operator` may not see; `Store`.
    pub async fn list(
        &self,
        operator: &Operator,
        cluster: Option<&str>,
        after: Option<&str>,
        limit: u32,
    ) -> Result<Page<Snapshot>> {
        let database = &self.snapshot_table.0;
        let clusters = self
            .monitor
            .listed_clusters(operator, cluster, &SNAPSHOTS, database)
            .await?;
        let page: Page<SnapshotRow> = SNAPSHOTS.page(database, &clusters, after, limit).await?;
        let listed: BTreeSet<ClusterName> = page
            .items
            .iter()
            .map(|(Json(snapshot), _)| snapshot.cluster.clone())
            .collect();
        self.check_briefly(listed).await;
        let page: Page<SnapshotRow> = SNAPSHOTS.page(database, &clusters, after, limit).await?;
        Ok(page.map(|row| self.shown(with_file(row))))
    }

    /// The last snapshots that Quorate relies on, of each cluster that `operator` may see. Those of one cluster
    /// are newest first.
    #[must_use]
    pub fn newest_of_each_cluster(&self, operator: &Operator) -> Vec<Snapshot> {
        let summaries = self.summaries.lock();
        let visible = self.monitor.visible_clusters(operator);
        let visible = visible.filter_map(|monitor| summaries.get(monitor.name()));
        visible.flat_map(|summary| summary.recent.clone()).collect()
    }

    /// # Errors
    /// `NotFound` also for snapshots of clusters that `operator` may not see; `Store`.
    pub async fn get(&self, operator: &Operator, id: &str) -> Result<Snapshot> {
        let found = self.snapshot_table.by_id(id).await?;
        let mut seen = found.filter(|snapshot| self.monitor.sees(operator, &snapshot.cluster));
        if let Some(snapshot) = seen {
            self.check_briefly(BTreeSet::from([snapshot.cluster])).await;
            seen = self.snapshot_table.by_id(id).await?;
        }
        seen.map(|snapshot| self.shown(snapshot))
            .ok_or_else(|| ControlError::not_found("snapshot", id))
    }

    fn shown(&self, mut snapshot: Snapshot) -> Snapshot {
        let summaries = self.summaries.lock();
        let Some(summary) = summaries.get(&snapshot.cluster) else {
            return snapshot;
        };
        let mut held = summary.held.iter();
        snapshot.held =
            snapshot.exists() && held.any(|held| Some(held.history.as_str()) == snapshot.history());
        with_test(snapshot, &summary.restore_tests)
    }
}
