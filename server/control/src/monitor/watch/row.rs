//! The row of a cluster in lists, rendered once per change for all readers.

use std::sync::Arc;

use parking_lot::Mutex;
use quorate_domain::{
    timestamp::Timestamp,
    view::{ClusterSummary, summary},
};

use super::ClusterMonitor;

/// How long a row is used while nothing changes. Then it is rendered again, so that an old poll
/// never passes for a current one.
const ROW_HOLDS_MS: u64 = 2_000;

#[derive(Default)]
pub(super) struct CachedRow(Mutex<Option<Rendered>>);

struct Rendered {
    /// The poll and the tick that it shows.
    shows: (Option<Timestamp>, u64),
    at: Timestamp,
    row: Arc<ClusterSummary>,
}

impl ClusterMonitor {
    pub(crate) fn row(&self, now: Timestamp) -> Arc<ClusterSummary> {
        let poll = self.state.read().observation.as_ref().map(|it| it.taken_at);
        let shows = (poll, *self.tick.borrow());
        let mut cached = self.row.0.lock();
        let current = cached
            .as_ref()
            .filter(|it| it.shows == shows && now.since(it.at) < ROW_HOLDS_MS);
        if let Some(current) = current {
            return Arc::clone(&current.row);
        }
        let row = Arc::new(summary(&self.overview(now)));
        *cached = Some(Rendered {
            shows,
            at: now,
            row: Arc::clone(&row),
        });
        row
    }
}
