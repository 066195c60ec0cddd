//! The snapshots that a user may see.

use quorate_domain::cluster::ClusterName;

use super::store::{Row, SNAPSHOTS, with_file};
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

    /// The newest `count` snapshots of each configured cluster that `operator` may see, newest first.
    ///
    /// # Errors
    /// `Store`.
    pub async fn newest_of_each_cluster(
        &self,
        operator: &Operator,
        count: u32,
    ) -> Result<Vec<Snapshot>> {
        let visible = self.monitor.visible_clusters(operator);
        let clusters: Vec<ClusterName> = visible.map(|it| it.name().clone()).collect();
        self.newest_of_each(&clusters, count).await
    }

    /// # Errors
    /// `NotFound` also for snapshots of clusters that `operator` may not see; `Store`.
    pub async fn get(&self, operator: &Operator, id: &str) -> Result<Snapshot> {
        let found = self.snapshot_table.by_id(id).await?;
        let seen = found.filter(|snapshot| self.monitor.sees(operator, &snapshot.cluster));
        seen.map(|it| self.shown(it))
            .ok_or_else(|| ControlError::not_found("snapshot", id))
    }

    async fn newest_of_each(&self, clusters: &[ClusterName], count: u32) -> Result<Vec<Snapshot>> {
        let rows: Vec<Row> = SNAPSHOTS
            .newest_of_each(&self.snapshot_table.0, clusters, count)
            .await?;
        Ok(rows
            .into_iter()
            .map(|row| self.shown(with_file(row)))
            .collect())
    }

    fn shown(&self, mut snapshot: Snapshot) -> Snapshot {
        let summaries = self.summaries.lock();
        let mut held = summaries
            .get(&snapshot.cluster)
            .into_iter()
            .flat_map(|it| &it.held);
        snapshot.held =
            snapshot.exists() && held.any(|it| Some(it.history.as_str()) == snapshot.history());
        snapshot
    }
}
