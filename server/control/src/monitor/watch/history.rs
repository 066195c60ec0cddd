//! Ends and saves the history of a cluster.

use std::time::Duration;

use quorate_audit_log::Intent;
use quorate_domain::{change::Step, observation::Note};
use quorate_drivers::{Applied, Exchange, Receipt, SnapshotTarget};
use serde_json::json;

use super::ClusterMonitor;

impl ClusterMonitor {
    /// Whether only a cluster with another ID responded in the last poll.
    pub(crate) fn is_replaced(&self) -> bool {
        let state = self.state.read();
        let mut notes = state.observation.iter().flat_map(|it| &it.notes);
        notes.any(|note| matches!(note, Note::ClusterReplaced { .. }))
    }

    /// Continues with the cluster as it is now. Only a new cluster ID concerns the driver. The outcome
    /// in the audit log has the history that ends here.
    pub(crate) async fn accept(
        &self,
        intent: Intent,
        step: &Step,
        place: &SnapshotTarget,
        longest: Duration,
    ) -> Applied {
        let history = self.state.read().memory.history.clone();
        let has_new_id = self.is_replaced();
        let applied = match has_new_id {
            true => self.client.send(intent, step, place, longest).await,
            false => Applied::Accepted(Receipt {
                exchange: Exchange {
                    received: json!({ "former_history": history }),
                    ..Exchange::default()
                },
                ..Receipt::default()
            }),
        };
        if matches!(applied, Applied::Accepted(_)) {
            self.groups.evict_all();
            let memory = &mut self.state.write().memory;
            memory.history = std::mem::take(&mut memory.history).accepted(has_new_id);
            memory.history.accepted_at = memory.polled_at;
        }
        applied
    }

    /// Queues the newest history for the store, because most polls do not.
    pub(super) fn save_history(&self) {
        let (history, polled_at) = {
            let memory = &self.state.read().memory;
            (memory.history.clone(), memory.polled_at)
        };
        let summary = self.summary.lock().clone();
        if let Some((mut summary, polled_at)) = summary.zip(polled_at) {
            summary.history = history;
            let addresses = self.known_addresses.to_save(polled_at);
            let addresses = addresses.filter(|_| self.group.is_none());
            self.state_queue
                .enqueue(self.membership(), summary, addresses);
        }
    }
}
