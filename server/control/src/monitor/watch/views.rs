//! The clusters as a user may see them.

use std::sync::Arc;

use quorate_domain::{
    cluster::ClusterName,
    event::Event,
    timestamp::Timestamp,
    view::{ClusterSummary, ClusterView, risk_order},
};
use tokio::sync::watch;

use super::{MAX_POLL_AGE_MS, POLL_TIMEOUT};
use crate::{ControlError, Monitor, Operator, Page, Result, monitor::groups::split_group};

impl Monitor {
    /// The clusters that `operator` may see, most at risk first.
    #[must_use]
    pub fn fleet(&self, operator: &Operator) -> Vec<ClusterSummary> {
        let rows = self.rows(operator);
        let mut fleet: Vec<_> = rows.iter().map(|row| (**row).clone()).collect();
        fleet.sort_by_key(risk_order);
        fleet
    }

    /// The clusters that `operator` may see, by name. All readers share their rows: a list of
    /// hundreds of clusters costs little unless they change.
    #[must_use]
    pub fn rows(&self, operator: &Operator) -> Vec<Arc<ClusterSummary>> {
        let now = self.core.now();
        let clusters = self.visible_clusters(operator);
        clusters.map(|monitor| monitor.row(now)).collect()
    }

    /// The current view; polls first if the last poll is older than a second (bounded by one status
    /// call).
    ///
    /// # Errors
    /// `NotFound` also for clusters `operator` may not see.
    pub async fn view(&self, operator: &Operator, name: &str) -> Result<ClusterView> {
        let monitor = self.visible(operator, name)?;
        Ok(self.fresh(&monitor).await)
    }

    /// Polls one cluster, or all that `operator` may see, if the last poll is older than a second, and
    /// waits for it (bounded by one poll). For readers that get a single response and no stream.
    pub async fn refresh(&self, operator: &Operator, name: Option<&str>) {
        let now = self.core.now();
        let old = self.visible_clusters(operator).filter(|monitor| {
            name.is_none_or(|name| monitor.name().as_str() == name)
                && monitor.age(now).is_none_or(|age| age > MAX_POLL_AGE_MS)
        });
        futures::future::join_all(old.map(|monitor| async move {
            // Reading a long list once is no reason to poll all of its clusters often.
            if name.is_some() {
                monitor.mark_viewed();
            }
            monitor.refresh(POLL_TIMEOUT).await
        }))
        .await;
    }

    /// The current view without a new poll.
    ///
    /// # Errors
    /// `NotFound` also for clusters `operator` may not see.
    pub fn view_now(&self, operator: &Operator, name: &str) -> Result<ClusterView> {
        let monitor = self.visible(operator, name)?;
        Ok(monitor.view(self.core.now()))
    }

    /// Changes whenever anything about the cluster (or, without a name, any cluster or change) may
    /// have changed; `cluster/group` is one group of a multi-group program. The receiver should
    /// still re-render about every second to update ages. It does not count as a viewer.
    ///
    /// # Errors
    /// `NotFound` also for clusters `operator` may not see; `TooManyWatched`.
    pub fn ticks(&self, operator: &Operator, name: Option<&str>) -> Result<watch::Receiver<u64>> {
        Ok(match name {
            None => self.core.tick.subscribe(),
            Some(name) => self.followed(operator, name)?.tick.subscribe(),
        })
    }

    /// The activity of the visible clusters, newest first; `cluster/group` is one group of a
    /// multi-group program.
    ///
    /// # Errors
    /// `NotFound` also for clusters `operator` may not see; `Store`.
    pub async fn events(
        &self,
        operator: &Operator,
        cluster: Option<&str>,
        limit: u32,
    ) -> Result<Vec<Event>> {
        let names: Vec<ClusterName> = match cluster {
            Some(name) => {
                self.visible(operator, split_group(name).0)?;
                vec![ClusterName::from(name)]
            }
            None => self
                .visible_clusters(operator)
                .map(|monitor| monitor.name().clone())
                .collect(),
        };
        self.events.newest(&names, limit).await
    }

    /// The activity of a cluster, or of one group of a multi-group program, after the event `after`
    /// and between two times (both included), oldest first. For a group that nobody views, this is
    /// what its hosts report in bulk: elections, lasting losses of the leader, and the number of
    /// members.
    ///
    /// # Errors
    /// `NotFound` also for clusters `operator` may not see, for groups of a single-group cluster, and
    /// for groups that no host has reported and that have no stored events; `Store`.
    pub async fn history(
        &self,
        operator: &Operator,
        (cluster, group): (&str, Option<&str>),
        between: (Option<Timestamp>, Option<Timestamp>),
        after: u64,
        limit: u32,
    ) -> Result<Page<Event>> {
        let program = self.visible(operator, cluster)?;
        let key = match group {
            None => program.key(),
            Some(group) => ClusterName::from(format!("{cluster}/{group}").as_str()),
        };
        if group.is_some() && program.age(self.core.now()).is_none() {
            program.mark_viewed();
            program.refresh(POLL_TIMEOUT).await;
        }
        if let Some(group) = group
            && !self.knows_group(&program, group)?
            && self
                .events
                .newest(std::slice::from_ref(&key), 1)
                .await?
                .is_empty()
        {
            return Err(ControlError::not_found("group", group));
        }
        self.events.page(&key, between, after, limit).await
    }
}
