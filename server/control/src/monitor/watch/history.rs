//! Ends and saves the history of a cluster.

use std::time::Duration;

use quorate_audit_log::Intent;
use quorate_drivers::{Applied, Receipt, SnapshotTarget};
use quorate_model::{Action, Note, RecoveryOperation, Step};
use serde_json::json;

use super::ClusterMonitor;

impl ClusterMonitor {
    /// Whether only a cluster with another ID responded in the last poll.
    pub(crate) fn is_replaced(&self) -> bool {
        let state = self.state.read();
        let mut notes = state.observation.iter().flat_map(|it| &it.notes);
        notes.any(|note| matches!(note, Note::ClusterReplaced { .. }))
    }

    /// Continues with the cluster as it is now. Only a new cluster ID or a recovery concerns the driver. The outcome
    /// in the audit log has the history that ends here.
    pub(crate) async fn accept(
        &self,
        intent: Intent,
        step: &Step,
        place: &SnapshotTarget,
        longest: Duration,
    ) -> Applied {
        let history = self.state.read().memory.history.clone();
        let retired = match &step.action {
            Action::Recover {
                operation: RecoveryOperation::Adopt { retired, .. },
            } => Some(retired),
            _ => None,
        };
        let has_new_id = self.is_replaced();
        let mut applied = if has_new_id || retired.is_some() {
            self.client.send(intent, step, place, longest).await
        } else {
            Applied::Accepted(Receipt::default())
        };
        if let Applied::Accepted(receipt) = &mut applied {
            let mut received = receipt
                .exchange
                .received
                .as_object()
                .cloned()
                .unwrap_or_default();
            received.insert("former_history".to_owned(), json!(history));
            receipt.exchange.received = received.into();
            self.groups.evict_all();
            let id = self.client.cluster_id();
            let memory = &mut self.state.write().memory;
            memory.history = match retired.zip(memory.polled_at) {
                // A poll may already have put the new ID into the present one.
                Some((retired, now)) => history.recovered(id, retired, now),
                None => std::mem::take(&mut memory.history).accepted(has_new_id),
            };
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
