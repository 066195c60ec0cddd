//! Settles a change with an unknown outcome when a later poll shows its result. Sends nothing, and does
//! not hold the cluster's slot.

use std::time::Duration;

use quorate_audit_log::reading;
use quorate_domain::change;
use quorate_model::{Action, Change, ChangeState, ClusterView, Expectation, Issue, audit::Outcome};

use super::{Ending, Job, audited_state, ending::outcome_draft, run::describe_result, steps};
use crate::{Changes, Result, monitor::POLL_WAIT};

const MINUTE_MS: u64 = 60_000;
/// The longest wait for the next regular poll.
const NEXT_POLL_WAIT: Duration = Duration::from_secs(60);
const CLUSTER_PAUSE: Duration = Duration::from_secs(1);
/// A group is polled only on demand, so each check costs polls.
const GROUP_PAUSE: Duration = Duration::from_secs(60);

/// How long after the end of a change an observed result counts as its result, in milliseconds.
const fn attributable_ms(expectation: &Expectation) -> u64 {
    match expectation {
        Expectation::MemberHasRole { .. } | Expectation::MemberGone { .. } => {
            7 * 24 * 60 * MINUTE_MS
        }
        Expectation::NoAlarm => 10 * MINUTE_MS,
        // Any election would seem to be the result of a transfer.
        Expectation::LeaderMoved { .. }
        | Expectation::Receipt
        | Expectation::MemberAnswers { .. }
        | Expectation::NotReplaced
        | Expectation::Response => 0,
    }
}

/// Watches for the result of an ended change, if it is unknown and the cluster can show it.
pub(super) fn watch(changes: &Changes, change: &Change) {
    if change.state == ChangeState::Unknown && change.prepared.expectation.is_observable() {
        changes.jobs.spawn(run(changes.clone(), change.clone()));
    }
}

async fn run(changes: Changes, change: Change) {
    let core = &changes.core;
    let ended_at = change.ended_at.unwrap_or(change.created_at);
    let pause = match change.group {
        Some(_) => GROUP_PAUSE,
        None => CLUSTER_PAUSE,
    };
    // In both directions, because the clock may have been set back.
    let distance_ms = || core.now().unix_ms().abs_diff(ended_at.unix_ms());
    while distance_ms() < attributable_ms(&change.prepared.expectation) {
        let group = change.group.as_deref();
        let Some(monitor) = changes.monitor.monitor_of(&change.cluster, group) else {
            return;
        };
        let _claim = monitor.claim_effect(&change.action);
        let job = Job {
            changes: changes.clone(),
            monitor,
            id: change.id.clone(),
            snapshot_keys: Vec::new(),
        };
        let view = tokio::select! {
            view = job.next_view_with_result(&change) => view,
            () = core.stopping.cancelled() => return,
        };
        if let Some(view) = view {
            match job.settle(change.clone(), &view).await {
                Ok(()) => return,
                Err(error) => tracing::warn!(%error, change = %job.id, "cannot settle a change"),
            }
        }
        if !core.wait_unless_stopping(pause).await {
            return;
        }
    }
}

impl Job {
    /// The view after the next poll, if it shows the result and a complete poll confirms that.
    async fn next_view_with_result(&self, change: &Change) -> Option<ClusterView> {
        let with_result = || {
            let view = self.monitor.view(self.now());
            let is_met =
                change::progress(&change.prepared.expectation, &change.before, &view).is_ok();
            is_met.then_some(view)
        };
        self.monitor.next_poll(NEXT_POLL_WAIT).await;
        with_result()?;
        self.monitor.poll(POLL_WAIT).await;
        with_result()
    }

    /// Records the result as a second outcome of the intent, unless a later change may have caused it.
    async fn settle(&self, mut change: Change, view: &ClusterView) -> Result<()> {
        let (log, table) = (&self.changes.core.log, &self.changes.change_table);
        let Some(intent) = change.intent_seq else {
            return Ok(());
        };
        // A restore or a forced recovery changes the members too.
        let is_recovered = self.monitor.state.read().memory.history.recovery.is_some();
        if is_recovered || view.issues.iter().any(Issue::awaits_acceptance) {
            return Ok(());
        }
        let later = table.begun_after(&change.cluster, intent).await?;
        if later.iter().any(|later| supersedes(later, &change)) {
            return Ok(());
        }
        // Quorate may have stopped between the entry and the row.
        let entry = match reading::outcome_of(log, intent).await? {
            Some(entry) if entry.outcome == Some(Outcome::Succeeded) => entry,
            _ => {
                let result = describe_result(&change, view);
                let ending = Ending::succeeded(format!(
                    "The result was unknown at first, and was observed later: {result}"
                ));
                let draft = outcome_draft(&change, &ending, audited_state(view, &[]));
                log.append(draft).await?
            }
        };
        change.seen = Some(change::preview(view, &change.action).before);
        steps::end_as_recorded(&mut change, ChangeState::Succeeded, &entry);
        self.save_ended(&change).await;
        self.changes.cache.put(&change);
        self.publish(&change);
        Ok(())
    }
}

/// Whether `later` may have produced the result that `earlier` waits for.
fn supersedes(later: &Change, earlier: &Change) -> bool {
    let is_same_target = match (&later.action, &earlier.action) {
        (Action::AcceptCluster | Action::Recover { .. }, _) => true,
        (Action::AddLearner { address, .. }, Action::AddLearner { address: other, .. })
            if address == other =>
        {
            true
        }
        (action, other) => {
            action == other || action.member().is_some() && action.member() == other.member()
        }
    };
    is_same_target && later.group == earlier.group && later.state != ChangeState::Failed
}
