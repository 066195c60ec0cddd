//! The row of a cluster in lists, rendered once per change for all readers.

use std::sync::Arc;

use parking_lot::Mutex;
use quorate_domain::view::summary;
use quorate_model::{ClusterSummary, ClusterView, Timestamp};

use super::ClusterMonitor;

/// How long a row is used while nothing changes. Then it is rendered again, so that an old poll
/// never passes for a current one.
const ROW_HOLDS_MS: u64 = 2_000;

#[derive(Default)]
pub(super) struct CachedRow(Mutex<Option<Rendered>>);

#[derive(Clone)]
struct Rendered {
    /// The poll and the tick that it shows.
    shows: (Option<Timestamp>, u64),
    at: Timestamp,
    row: Arc<ClusterSummary>,
    keywords: Arc<str>,
}

impl ClusterMonitor {
    pub(crate) fn row(&self, now: Timestamp) -> Arc<ClusterSummary> {
        self.rendered(now).row
    }

    /// What a search finds the cluster by, in addition to its name; separated by blanks.
    pub(crate) fn keywords(&self, now: Timestamp) -> Arc<str> {
        self.rendered(now).keywords
    }

    fn rendered(&self, now: Timestamp) -> Rendered {
        let poll = self.state.read().observation.as_ref().map(|it| it.taken_at);
        let shows = (poll, *self.tick.borrow());
        let mut cached = self.row.0.lock();
        let current = cached
            .as_ref()
            .filter(|it| it.shows == shows && now.since(it.at) < ROW_HOLDS_MS);
        if let Some(current) = current {
            return current.clone();
        }
        let view = self.overview(now);
        let rendered = Rendered {
            shows,
            at: now,
            row: Arc::new(summary(&view)),
            keywords: keywords(&view).into(),
        };
        *cached = Some(rendered.clone());
        rendered
    }
}

fn keywords(view: &ClusterView) -> String {
    let mut words = vec![view.title.as_str()];
    words.extend(view.tags.iter().map(String::as_str));
    for member in &view.members {
        words.extend([member.name.as_str(), member.address.as_str()]);
        words.extend(member.api_address.as_deref());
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
