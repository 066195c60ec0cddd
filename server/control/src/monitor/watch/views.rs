//! The clusters as a user may see them.

use std::sync::{
    Arc,
    atomic::{AtomicU64, Ordering},
};

use parking_lot::{Mutex, RwLock, RwLockReadGuard, RwLockWriteGuard};
use quorate_domain::{
    health::ClusterState,
    view::{risk_order, summary},
};
use quorate_limits::POLLED_LIST;
use quorate_model::{ClusterName, ClusterSummary, ClusterView, Event, Timestamp};
use tokio::sync::watch;

use super::{ClusterMonitor, MAX_POLL_AGE_MS, POLL_TIMEOUT};
use crate::{Monitor, Operator, Result, monitor::split_group};

impl Monitor {
    /// The clusters that `operator` may see, most at risk first; with `after`, those that follow the cluster of
    /// that name. A row is copied only when it is taken.
    pub fn fleet(
        &self,
        operator: &Operator,
        after: Option<&str>,
    ) -> impl Iterator<Item = ClusterSummary> + use<> {
        let now = self.core.now();
        let clusters = self.visible_clusters(operator);
        let mut fleet: Vec<_> = clusters
            .map(|monitor| (monitor.row(now), monitor))
            .collect();
        fleet.sort_by_cached_key(|(row, _)| risk_order(row));
        let mut fleet = fleet.into_iter();
        if let Some(after) = after {
            fleet.find(|(row, _)| row.name.as_str() == after);
        }
        fleet.map(move |(row, monitor)| ClusterSummary {
            age_ms: row.age_ms.and(monitor.age(now)),
            ..Arc::unwrap_or_clone(row)
        })
    }

    /// The clusters that `operator` may see, by name. All readers share their rows: a list of
    /// thousands of clusters costs little unless they change. So the age in a row is that at its rendering.
    #[must_use]
    pub fn rows(&self, operator: &Operator) -> Vec<Arc<ClusterSummary>> {
        let now = self.core.now();
        let clusters = self.visible_clusters(operator);
        clusters.map(|monitor| monitor.row(now)).collect()
    }

    /// The `limit` clusters that `operator` may see and that `rank` rates highest, by their name and
    /// their keywords: backend, tags, members and addresses. Polls nothing.
    #[must_use]
    pub fn search<Rank: Ord>(
        &self,
        operator: &Operator,
        limit: usize,
        rank: impl Fn(&ClusterName, &str) -> Rank,
    ) -> Vec<ClusterView> {
        let now = self.core.now();
        let mut ranked: Vec<_> = self
            .visible_clusters(operator)
            .map(|monitor| (rank(monitor.name(), &monitor.keywords(now)), monitor))
            .collect();
        ranked.sort_by(|(one, _), (other, _)| other.cmp(one));
        let best = ranked.into_iter().take(limit);
        best.map(|(_, monitor)| monitor.overview(now)).collect()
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
    /// waits for it (bounded by one poll). For readers that get a single response and no stream. A list
    /// beyond [`POLLED_LIST`] shows the last polls.
    pub async fn refresh(&self, operator: &Operator, name: Option<&str>) {
        let now = self.core.now();
        if name.is_none() && self.visible_clusters(operator).count() > POLLED_LIST.most_usize() {
            POLLED_LIST.count_reached();
            return;
        }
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

    /// The newest events of the visible clusters, from memory, for live pages; `cluster/group` is one group of a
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
}

/// How long a row is used if it changes with time alone: that of an overdue poll, or of a program with groups.
const ROW_HOLDS_MS: u64 = 2_000;

/// The state of a cluster. It counts its writes, so that no change can leave an old row in a list.
pub(crate) struct VersionedState {
    state: RwLock<ClusterState>,
    version: AtomicU64,
}

impl VersionedState {
    pub(super) const fn new(state: ClusterState) -> Self {
        Self {
            state: RwLock::new(state),
            version: AtomicU64::new(0),
        }
    }

    pub(crate) fn read(&self) -> RwLockReadGuard<'_, ClusterState> {
        self.state.read()
    }

    pub(crate) fn write(&self) -> RwLockWriteGuard<'_, ClusterState> {
        let state = self.state.write();
        self.version.fetch_add(1, Ordering::SeqCst);
        state
    }
}

/// The row of a cluster in lists, rendered once per change for all readers.
#[derive(Default)]
pub(super) struct CachedRow(Mutex<Option<RenderedRow>>);

#[derive(Clone)]
struct RenderedRow {
    /// The version of the state, the tick, and the poll unless it was overdue.
    shows: (u64, u64, Option<Timestamp>),
    at: Timestamp,
    row: Arc<ClusterSummary>,
    keywords: Arc<str>,
}

impl ClusterMonitor {
    pub(crate) fn row(&self, now: Timestamp) -> Arc<ClusterSummary> {
        self.rendered_row(now).row
    }

    /// What a search finds the cluster by, in addition to its name; separated by blanks.
    pub(crate) fn keywords(&self, now: Timestamp) -> Arc<str> {
        self.rendered_row(now).keywords
    }

    fn rendered_row(&self, now: Timestamp) -> RenderedRow {
        let version = self.state.version.load(Ordering::SeqCst);
        let poll = self.current_poll_at(now);
        let shows = (version, *self.tick.borrow(), poll);
        let mut cached = self.row.0.lock();
        let current = cached.as_ref().filter(|rendered_row| {
            let is_timeless = poll.is_some() && self.client.groups().is_none();
            rendered_row.shows == shows
                && (is_timeless || now.since(rendered_row.at) < ROW_HOLDS_MS)
        });
        if let Some(current) = current {
            return current.clone();
        }
        let view = self.overview(now);
        let rendered_row = RenderedRow {
            shows,
            at: now,
            row: Arc::new(summary(&view)),
            keywords: keywords(&view).into(),
        };
        *cached = Some(rendered_row.clone());
        rendered_row
    }
}

fn keywords(view: &ClusterView) -> String {
    let mut words = vec![view.title.as_str()];
    words.extend(view.tags.iter().map(String::as_str));
    for member in &view.members {
        words.extend([member.name.as_str(), member.address.as_str()]);
        words.extend(member.api_address.as_deref());
        words.extend(member.host_names.iter().map(String::as_str));
        // So that "promote" finds the few clusters that have a learner.
        for verdict in &member.actions {
            words.push(verdict.action.as_str());
        }
    }
    for host in view.groups.iter().flat_map(|groups| &groups.hosts) {
        words.extend([host.id.as_str(), host.address.as_str()]);
    }
    words.sort_unstable();
    words.dedup();
    words.join(" ")
}
