//! Running changes: each sends one step once, confirms it by polling, and records the outcome.
//!
//! After a restart nothing is sent again: Quorate only polls for the outcome of open changes.

use std::{sync::Arc, time::Duration};

use quorate_audit_log::Intent;
use quorate_model::{
    Action, Axis, Change, ChangeId, Check, EventKind, Level, ReasonCode, Timestamp,
};

use crate::{Changes, ControlError, Operator, Result, monitor::ClusterMonitor};

mod confirm;
mod ending;
mod records;
mod response;
mod resume;
mod run;
mod settle;
pub(crate) mod steps;

pub(crate) use confirm::CONFIRM_WITHIN;
pub(crate) use ending::Ending;
pub(crate) use records::{audited_state, change_event};
pub(crate) use response::StepResponse;
pub(crate) use resume::resume;

/// How often a write to the store is retried.
const STORE_RETRY: Duration = Duration::from_secs(1);
/// How long a user who cancels a wait waits for the end of the change.
const CANCEL_WAIT: Duration = Duration::from_secs(10);

/// A change running on a cluster.
#[derive(Clone)]
pub(crate) struct Job {
    pub(crate) changes: Changes,
    pub(crate) monitor: Arc<ClusterMonitor>,
    pub(crate) id: ChangeId,
    /// The keys for snapshots at its start. A reload that removes them must not expose its snapshot.
    pub(crate) snapshot_keys: Vec<String>,
}

/// Takes the slot and runs the change. Its intent is already durable, so a store that can no longer
/// be written does not stop it: the outcome must be observed and recorded. The change is sent only
/// if `operator` still has the permission at that time.
pub(crate) async fn start(
    changes: &Changes,
    monitor: &Arc<ClusterMonitor>,
    change: Change,
    operator: Operator,
    intent: Intent,
) {
    let job = Job::place(changes, monitor, &change);
    job.save(&change).await;
    job.publish(&change);
    metrics::counter!("quorate_changes_started_total").increment(1);
    let tracked = changes.jobs.clone();
    let running = run::run(job.clone(), operator, intent);
    let after_panic = "Quorate failed during this change. Check the cluster to see if it was made.";
    tracked.spawn(run::supervise(job, running, after_panic));
}

/// Deletes a change that was never sent. Its row holds the cluster's slot, so the deletion is
/// retried until the store can be written; the next start handles a row that remains.
pub(crate) async fn delete_unsent(changes: &Changes, id: &ChangeId) {
    let Err(error) = changes.change_table.delete(id).await else {
        return;
    };
    tracing::error!(%error, change = %id, "cannot delete a change that was never sent");
    let (changes, id) = (changes.clone(), id.clone());
    tokio::spawn(async move {
        while changes.core.wait_unless_stopping(STORE_RETRY).await {
            if changes.change_table.delete(&id).await.is_ok() {
                return;
            }
        }
    });
}

/// Refuses a second snapshot of the same cluster. Snapshots do not take the slot of other changes.
pub(crate) fn snapshot_running(monitor: &ClusterMonitor, action: &Action) -> Option<Check> {
    let running = monitor.running_snapshot.lock().is_some();
    (running && action.takes_snapshot()).then(|| Check {
        code: ReasonCode::ChangeRunning,
        level: Level::Refuse,
        axis: Axis::Durability,
        text: "A snapshot of this cluster is already running.".to_owned(),
    })
}

impl Job {
    /// Takes the cluster's slot in memory; the row in the store holds it across a restart.
    pub(crate) fn place(changes: &Changes, monitor: &Arc<ClusterMonitor>, change: &Change) -> Self {
        monitor.set_running(&change.action, Some(change.id.clone()));
        changes.cache.put(change);
        Self {
            changes: changes.clone(),
            monitor: Arc::clone(monitor),
            id: change.id.clone(),
            snapshot_keys: changes.snapshots.keys(monitor.scope().get()),
        }
    }

    pub(crate) fn now(&self) -> Timestamp {
        self.changes.core.now()
    }

    /// The current state of the change.
    pub(crate) fn change(&self) -> Option<Change> {
        self.changes.cache.get(&self.id)
    }

    /// Edits the change and publishes it; the store is updated when the change ends or by
    /// [`Job::save`].
    pub(crate) fn edit(&self, edit: impl FnOnce(&mut Change)) {
        let Some(mut change) = self.change() else {
            return;
        };
        let before = change.clone();
        edit(&mut change);
        if change != before {
            self.changes.cache.put(&change);
            self.tick();
        }
    }

    /// Returns whether the store could be written.
    pub(crate) async fn save(&self, change: &Change) -> bool {
        let saving = self.changes.change_table.update(change).await;
        if let Err(error) = &saving {
            tracing::error!(%error, change = %self.id, "cannot save a change");
        }
        saving.is_ok()
    }

    /// Saves an ended change, with retries: its row holds the cluster's slot until then.
    async fn save_ended(&self, change: &Change) {
        if self.save(change).await {
            return;
        }
        let (job, change) = (self.clone(), change.clone());
        tokio::spawn(async move {
            while job.changes.core.wait_unless_stopping(STORE_RETRY).await
                && !job.save(&change).await
            {}
        });
    }

    pub(crate) fn publish(&self, change: &Change) {
        let happened: Vec<EventKind> = vec![change_event(change)];
        self.changes
            .monitor
            .events
            .add_for(&self.monitor, self.now(), happened);
        self.tick();
    }

    pub(crate) fn tick(&self) {
        self.monitor.tick();
        self.changes.core.tick();
    }
}

impl Changes {
    /// How long to wait for a change that is planned to take `planned_ms`.
    pub(crate) fn confirm_timeout(&self, planned_ms: u64) -> Duration {
        let planned = Duration::from_millis(planned_ms);
        #[cfg(feature = "test-hooks")]
        if let Some(timeout) = *self.timeout_override.lock() {
            return planned.min(timeout);
        }
        planned
    }

    /// Stops waiting for the result of a running change, which releases the cluster's slot.
    pub(crate) async fn cancel_wait(&self, id: &ChangeId) -> Result<Change> {
        let mut ticks = self.core.tick.subscribe();
        self.cancelled_waits.lock().insert(id.clone());
        let has_ended = |_: &u64| self.cache.get(id).is_none_or(|it| it.state.is_final());
        // If it is late, the caller sees it as running.
        let _is_in_time = tokio::time::timeout(CANCEL_WAIT, ticks.wait_for(has_ended))
            .await
            .is_ok();
        self.find(id).await
    }

    /// The change, without a permission check.
    pub(crate) async fn find(&self, id: &ChangeId) -> Result<Change> {
        if let Some(change) = self.cache.get(id) {
            return Ok(change);
        }
        let found = self.change_table.by_id(&id.0).await?;
        found.ok_or_else(|| ControlError::not_found("change", &id.0))
    }
}
