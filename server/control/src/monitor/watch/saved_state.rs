//! The latest state, on its way to the store. The poll loop never waits for the disk: it puts the
//! newest state here, and an older one that is not written yet is skipped.

use quorate_model::Membership;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use super::{ClusterMonitor, PollSummary, SavedAddresses};
use crate::monitor::store::{ClusterTable, SavedClusterState};

/// The newest state until it is written.
pub(crate) struct StateQueue {
    newest: watch::Sender<Option<SavedClusterState>>,
}

impl StateQueue {
    pub(crate) fn new() -> Self {
        Self {
            newest: watch::Sender::new(None),
        }
    }

    pub(super) fn enqueue(
        &self,
        membership: Option<Membership>,
        summary: PollSummary,
        addresses: Option<SavedAddresses>,
    ) {
        self.newest.send_replace(Some(SavedClusterState {
            membership,
            summary: Some(summary),
            addresses,
        }));
    }
}

/// Writes queued states until the loop has ended and the queue is empty.
pub(super) async fn write_queued(
    monitor: &ClusterMonitor,
    table: &ClusterTable,
    ended: &CancellationToken,
) {
    let mut newest = monitor.state_queue.newest.subscribe();
    // What was queued before the subscription counts as well.
    newest.mark_changed();
    loop {
        // The last state is queued just before the end, so the queue is checked after it.
        let has_ended = ended.is_cancelled();
        if !newest.has_changed().unwrap_or(false) {
            if has_ended {
                return;
            }
            tokio::select! {
                _moved = newest.changed() => {}
                () = ended.cancelled() => continue,
            }
        }
        let state = newest.borrow_and_update().clone();
        if let Some(state) = state
            && let Err(error) = table.save_state(&monitor.key(), &state).await
        {
            tracing::warn!(cluster = %monitor.name(), %error, "cannot save the state of a cluster");
        }
    }
}
