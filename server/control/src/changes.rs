//! Changes of clusters, from preview to outcome: `actions` previews and submits them, `pending`
//! waits for other people, `running` runs them. Each of the three imports only those after it.

use std::{collections::BTreeSet, path::PathBuf, sync::Arc};

use async_trait::async_trait;
use quorate_audit_log::MAX_PAGE_SIZE;
use quorate_driver_api::{Exchange, SnapshotReceipt, SnapshotTarget};
use quorate_model::{Change, ChangeId, ClusterName};
use tokio_util::task::TaskTracker;

use crate::{
    Access, ControlError, Core, Json, Monitor, Operator, Page, Result, StepUp,
    approvals::{ApprovalService, Subject},
    auth::Scope,
    base::list,
    monitor::ClusterMonitor,
};

pub(crate) mod actions;
pub(crate) mod cache;
pub(crate) mod pending;
pub(crate) mod running;
pub(crate) mod store;

use cache::ChangeCache;
use running::{Ending, RunningChange};
use store::{ChangeTable, ENDED};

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
    fn target(&self, running: &RunningChange) -> SnapshotTarget;

    /// A file with the verified content of a snapshot of the change's cluster, or why there is none.
    async fn content(&self, running: &RunningChange, snapshot: &str) -> Result<PathBuf, String>;

    /// Lists a snapshot that the driver has verified completely, and stores its copies. `None` if
    /// Quorate stops meanwhile: the next start does it again.
    async fn keep(
        &self,
        running: &RunningChange,
        receipt: SnapshotReceipt,
        exchange: Exchange,
    ) -> Option<Ending>;

    /// Keeps the snapshot if its file exists: a driver renames the file only once it is verified.
    async fn find_after_restart(&self, running: &RunningChange) -> Option<Ending>;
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
    pub(crate) tasks: TaskTracker,
    /// Running changes whose wait a user has cancelled.
    pub(crate) cancelled_waits: Arc<parking_lot::Mutex<BTreeSet<ChangeId>>>,
    #[cfg(feature = "test-hooks")]
    pub(crate) timeout_override: Arc<parking_lot::Mutex<Option<std::time::Duration>>>,
}

impl Changes {
    /// # Errors
    /// `NotFound` also for changes of clusters `operator` may not see.
    pub async fn get(&self, operator: &Operator, id: &str) -> Result<Change> {
        let found = self.find(&ChangeId(id.to_owned())).await;
        let is_visible = |change: &Change| self.monitor.sees(operator, &change.cluster);
        found
            .ok()
            .filter(is_visible)
            .ok_or_else(|| ControlError::not_found("change", id))
    }

    /// Newest first; running changes before all others.
    ///
    /// # Errors
    /// `NotFound` also for clusters `operator` may not see.
    pub async fn list(
        &self,
        operator: &Operator,
        cluster: Option<&str>,
        after: Option<&str>,
        limit: u32,
    ) -> Result<Page<Change>> {
        let only = cluster
            .map(|name| self.monitor.visible(operator, name))
            .transpose()?;
        let is_visible = |name: &ClusterName| match &only {
            Some(only) => only.name() == name,
            None => self.monitor.sees(operator, name),
        };
        let mut items = match after {
            None => self.cache.open(is_visible),
            Some(_) => Vec::new(),
        };
        items.sort_by_key(|change| Subject::Change(change).is_pending());
        let open = u32::try_from(items.len()).unwrap_or(u32::MAX);
        let room = limit.clamp(1, MAX_PAGE_SIZE).saturating_sub(open);
        let cached = match after {
            None => self.cache.ended(is_visible, room + 1),
            Some(_) => None,
        };
        let ended = match cached {
            Some(ended) if ended.is_empty() => Page {
                items: ended,
                next: None,
            },
            // The ID of an open change as the cursor would skip the ended ones that are newer.
            _ if room == 0 => Page {
                items: Vec::new(),
                next: Some(list::START.to_owned()),
            },
            Some(ended) => Page::of(ended, room, |change| change.id.0.clone()),
            None => {
                let database = &self.change_table.0;
                let clusters = self
                    .monitor
                    .listed_clusters(operator, cluster, &ENDED, database)
                    .await?;
                let page: Page<(Json<Change>,)> =
                    ENDED.page(database, &clusters, after, room).await?;
                page.map(|(Json(change),)| change)
            }
        };
        items.extend(ended.items);
        Ok(Page {
            items,
            next: ended.next,
        })
    }

    /// The number of open changes that `operator` may see, without those that wait for other approvers.
    #[must_use]
    pub fn running(&self, operator: &Operator) -> u32 {
        let open = self.cache.open(|name| self.monitor.sees(operator, name));
        let mine = open.iter().filter(|change| {
            !Subject::Change(change).is_pending() || self.can_approve(operator, change)
        });
        u32::try_from(mine.count()).unwrap_or(u32::MAX)
    }
}
