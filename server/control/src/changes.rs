//! Changes of clusters, from preview to outcome: `actions` previews and submits them, `pending`
//! waits for other people, `jobs` runs them. Each of the three imports only those after it.

use std::{collections::BTreeSet, path::PathBuf, sync::Arc};

use async_trait::async_trait;
use quorate_drivers::{Exchange, SnapshotReceipt, SnapshotTarget};
use quorate_model::ChangeId;
use tokio_util::task::TaskTracker;

use crate::{
    Access, Core, Monitor, Result, StepUp, approvals::ApprovalService, auth::Scope,
    monitor::ClusterMonitor,
};

pub(crate) mod actions;
pub(crate) mod cache;
pub(crate) mod jobs;
mod list;
pub(crate) mod pending;
pub(crate) mod store;

use cache::ChangeCache;
use jobs::{Ending, Job};
use store::ChangeTable;

/// What a change that takes a snapshot needs from the code that keeps snapshots.
#[async_trait]
pub(crate) trait SnapshotKeeper: Send + Sync {
    /// Checks the storages that a request names, and that there is one if it is needed.
    fn check_storage(&self, names: &[String], monitor: &ClusterMonitor) -> Result<()>;

    /// The storages that receive a copy: the requested ones, or those of the cluster's schedules. If there is
    /// none and one is needed, the first.
    fn storages(&self, cluster: Scope<'_>, requested: Option<&[String]>) -> Vec<String>;

    /// The keys that snapshots of the cluster are encrypted to now.
    fn keys(&self, cluster: Scope<'_>) -> Vec<String>;

    /// Where the driver writes the snapshot.
    fn target(&self, job: &Job) -> SnapshotTarget;

    /// A file with the verified content of a snapshot of the job's cluster, or why there is none.
    async fn content(&self, job: &Job, snapshot: &str) -> Result<PathBuf, String>;

    /// Lists a snapshot that the driver has verified completely, and stores its copies. `None` if
    /// Quorate stops meanwhile: the next start does it again.
    async fn keep(&self, job: &Job, receipt: SnapshotReceipt, exchange: Exchange)
    -> Option<Ending>;

    /// Keeps the snapshot if its file exists: a driver renames the file only once it is verified.
    async fn find_after_restart(&self, job: &Job) -> Option<Ending>;
}

/// Changes of clusters: preview, submit, approve, run.
#[derive(Clone)]
pub struct Changes {
    pub(crate) core: Arc<Core>,
    pub(crate) access: Access,
    pub(crate) step_up: StepUp,
    pub(crate) monitor: Monitor,
    pub(crate) snapshots: Arc<dyn SnapshotKeeper>,
    pub(crate) change_table: ChangeTable,
    pub(crate) cache: Arc<ChangeCache>,
    pub(crate) approvals: ApprovalService,
    /// Running changes; stopping waits for their outcomes to be recorded.
    pub(crate) jobs: TaskTracker,
    /// Running changes whose wait a user has cancelled.
    pub(crate) cancelled_waits: Arc<parking_lot::Mutex<BTreeSet<ChangeId>>>,
    #[cfg(feature = "test-hooks")]
    pub(crate) timeout_override: Arc<parking_lot::Mutex<Option<std::time::Duration>>>,
}
