//! The snapshots that a user may see.

use super::{
    restore_tests::with_test,
    store::{Row, SNAPSHOTS, with_file},
};
use crate::{ControlError, Operator, Page, Result, Snapshot, Snapshots};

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
            .listed_clusters(operator, cluster, (&SNAPSHOTS, database))
            .await?;
        let page: Page<Row> = SNAPSHOTS.page(database, &clusters, after, limit).await?;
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
        let seen = found.filter(|snapshot| self.monitor.sees(operator, &snapshot.cluster));
        seen.map(|it| self.shown(it))
            .ok_or_else(|| ControlError::not_found("snapshot", id))
    }

    fn shown(&self, mut snapshot: Snapshot) -> Snapshot {
        let summaries = self.summaries.lock();
        let Some(summary) = summaries.get(&snapshot.cluster) else {
            return snapshot;
        };
        let mut held = summary.held.iter();
        snapshot.held =
            snapshot.exists() && held.any(|it| Some(it.history.as_str()) == snapshot.history());
        with_test(snapshot, &summary.restore_tests)
    }
}
