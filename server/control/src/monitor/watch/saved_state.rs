//! The latest state, on its way to the store. The poll loop never waits for the disk: it puts the
//! newest state here, and an older one that is not written yet is skipped.

use quorate_domain::{cluster::Membership, health::Override};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use super::{ClusterMonitor, PollSummary, SavedAddresses};
use crate::{
    Result,
    monitor::store::{ClusterTable, SavedClusterState},
};

/// The newest state until it is written.
pub(crate) struct StateQueue {
    newest: watch::Sender<Option<SavedClusterState>>,
    /// Overrides that have ended; each is removed once.
    ended_overrides: watch::Sender<Vec<Override>>,
}

impl StateQueue {
    pub(crate) fn new() -> Self {
        Self {
            newest: watch::Sender::new(None),
            ended_overrides: watch::Sender::new(Vec::new()),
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

    pub(super) fn drop_overrides(&self, ended_overrides: Vec<Override>) {
        if !ended_overrides.is_empty() {
            self.ended_overrides
                .send_modify(|waiting| waiting.extend(ended_overrides));
        }
    }
}

/// Writes queued states until the loop has ended and the queue is empty.
pub(super) async fn write_queued(
    monitor: &ClusterMonitor,
    table: &ClusterTable,
    ended: &CancellationToken,
) {
    let mut newest = monitor.state_queue.newest.subscribe();
    let mut ended_overrides = monitor.state_queue.ended_overrides.subscribe();
    // What was queued before the subscription counts as well.
    newest.mark_changed();
    ended_overrides.mark_changed();
    loop {
        // The last state is queued just before the end, so the queue is checked after it.
        let has_ended = ended.is_cancelled();
        let left =
            newest.has_changed().unwrap_or(false) || ended_overrides.has_changed().unwrap_or(false);
        if !left {
            if has_ended {
                return;
            }
            tokio::select! {
                _moved = newest.changed() => newest.mark_changed(),
                _moved = ended_overrides.changed() => ended_overrides.mark_changed(),
                () = ended.cancelled() => continue,
            }
        }
        let state = newest.borrow_and_update().clone();
        ended_overrides.borrow_and_update();
        let mut gone = Vec::new();
        monitor
            .state_queue
            .ended_overrides
            .send_if_modified(|waiting| {
                gone.append(waiting);
                false
            });
        if let Err(error) = write(monitor, table, state, &gone).await {
            tracing::warn!(cluster = %monitor.name(), %error, "cannot save the state of a cluster");
        }
    }
}

async fn write(
    monitor: &ClusterMonitor,
    table: &ClusterTable,
    state: Option<SavedClusterState>,
    ended_overrides: &[Override],
) -> Result<()> {
    let key = monitor.key();
    if let Some(state) = state {
        table.save_state(&key, &state).await?;
    }
    for ended in ended_overrides {
        table.delete_expired_override(&key, ended).await?;
    }
    Ok(())
}
