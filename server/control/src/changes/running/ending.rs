//! How a change ends: a last poll, the recorded outcome, the released slot, the published result.
//!
//! A change with an unknown outcome is settled when a later poll shows its result. That sends nothing, and does
//! not hold the cluster's slot.

use std::time::Duration;

use quorate_audit_log::{Draft, reading};
use quorate_domain::change;
use quorate_driver_api::Exchange;
use quorate_model::{
    Action, Change, ChangeState, ClusterView, Expectation, Issue,
    audit::{EntryKind, Outcome},
};

use super::{RunningChange, audited_state, describe_result, steps};
use crate::{Changes, Result, monitor::POLL_WAIT, wording};

/// How long the end of a change waits for its audit entry before it is shown anyway.
const RECORD_TIMEOUT: Duration = Duration::from_secs(5);
/// How long the audit entry is retried in the background after that.
const RECORD_RETRY_FOR: Duration = Duration::from_secs(24 * 60 * 60);

pub(crate) struct Ending {
    pub(crate) state: ChangeState,
    pub(crate) text: String,
    pub(crate) exchange: Exchange,
    pub(crate) snapshot: Option<String>,
    is_unsent: bool,
}

impl Ending {
    pub(crate) fn succeeded(text: impl Into<String>) -> Self {
        Self::new(ChangeState::Succeeded, text, None)
    }

    pub(crate) fn failed(text: impl Into<String>, exchange: Option<Exchange>) -> Self {
        Self::new(ChangeState::Failed, text, exchange)
    }

    pub(crate) fn unsent(text: impl Into<String>) -> Self {
        Self {
            is_unsent: true,
            ..Self::failed(text, None)
        }
    }

    pub(crate) fn unknown(text: impl Into<String>, exchange: Option<Exchange>) -> Self {
        Self::new(ChangeState::Unknown, text, exchange)
    }

    pub(crate) fn with(mut self, exchange: Exchange) -> Self {
        self.exchange = exchange;
        self
    }

    /// Adds the message that the backend sent with its acceptance.
    pub(crate) fn noting(mut self, note: Option<String>) -> Self {
        if let Some(note) = note {
            let note = wording::clause(&note);
            self.text = format!("{} Message from the backend: {note}.", self.text);
        }
        self
    }

    fn new(state: ChangeState, text: impl Into<String>, exchange: Option<Exchange>) -> Self {
        Self {
            state,
            text: text.into(),
            exchange: exchange.unwrap_or_default(),
            snapshot: None,
            is_unsent: false,
        }
    }
}

impl RunningChange {
    /// Once this shows the change as ended, the next view shows its effect.
    pub(crate) async fn finish(&self, ending: Ending) {
        self.changes.cancelled_waits.lock().remove(&self.id);
        let Some(mut change) = self.change() else {
            return;
        };
        self.monitor.poll(POLL_WAIT).await;
        let view = self.monitor.view(self.now());
        change.seen = Some(change::preview(&view, &change.action).before);
        let draft = outcome_draft(&change, &ending, audited_state(&view, &[]));
        let recorded = self.changes.core.log.complete(&draft, RECORD_TIMEOUT).await;
        change.outcome_seq = recorded.as_ref().ok().map(|entry| entry.seq);
        steps::end(&mut change, ending.state, ending.text, self.now());
        change.snapshot = ending.snapshot;
        change.is_unsent = ending.is_unsent;
        if recorded.is_ok() {
            self.save_ended(&change).await;
        } else {
            self.save(&change).await;
        }
        self.monitor.set_running(&change.action, None);
        self.changes.cache.put(&change);
        self.publish(&change);
        let state = serde_json::json!(change.state);
        let state = state.as_str().unwrap_or_default().to_owned();
        metrics::counter!("quorate_changes_ended_total", "state" => state).increment(1);
        match recorded {
            Ok(_) => settle_later(&self.changes, &change),
            Err(_) => self.record_later(change, draft),
        }
    }

    /// The change has happened, so its audit entry is retried until the log can be written. If
    /// Quorate stops before that, the next start finds the open intent.
    fn record_later(&self, mut change: Change, draft: Draft) {
        let running = self.clone();
        tokio::spawn(async move {
            let stopping = running.changes.core.stopping.clone();
            let record = running.changes.core.log.complete(&draft, RECORD_RETRY_FOR);
            let entry = tokio::select! {
                entry = record => entry,
                () = stopping.cancelled() => return,
            };
            if let Ok(entry) = entry {
                change.outcome_seq = Some(entry.seq);
                running.save_ended(&change).await;
                running.changes.cache.put(&change);
                running.tick();
                settle_later(&running.changes, &change);
            }
        });
    }
}

pub(super) fn outcome_draft(change: &Change, ending: &Ending, state: serde_json::Value) -> Draft {
    let text = format!("{}: {}", change.title, ending.text);
    let mut draft = Draft::console(change.action.verb(), text).of_change(change);
    draft.kind = EntryKind::Outcome;
    draft.intent_seq = change.intent_seq;
    draft.outcome = Some(recorded_result(ending.state));
    draft.seen = state;
    draft.sent = ending.exchange.sent.clone();
    draft.received = ending.exchange.received.clone();
    draft
}

pub(super) const fn recorded_result(state: ChangeState) -> Outcome {
    match state {
        ChangeState::Succeeded => Outcome::Succeeded,
        ChangeState::Failed | ChangeState::Cancelled => Outcome::Failed,
        _ => Outcome::Unknown,
    }
}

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
pub(super) fn settle_later(changes: &Changes, change: &Change) {
    if change.state == ChangeState::Unknown && change.prepared.expectation.is_observable() {
        changes
            .tasks
            .spawn(watch_for_result(changes.clone(), change.clone()));
    }
}

async fn watch_for_result(changes: Changes, change: Change) {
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
        let running = RunningChange {
            changes: changes.clone(),
            monitor,
            id: change.id.clone(),
            snapshot_keys: Vec::new(),
        };
        let view = tokio::select! {
            view = running.next_view_with_result(&change) => view,
            () = core.stopping.cancelled() => return,
        };
        if let Some(view) = view {
            match running.settle(change.clone(), &view).await {
                Ok(()) => return,
                Err(error) => {
                    tracing::warn!(%error, change = %running.id, "cannot settle a change")
                }
            }
        }
        if !core.wait_unless_stopping(pause).await {
            return;
        }
    }
}

impl RunningChange {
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
        let log = &self.changes.core.log;
        let table = &self.changes.change_table;
        let Some(intent) = change.intent_seq else {
            return Ok(());
        };
        // A restore or a forced recovery changes the members too.
        let is_recovered = self.monitor.state.read().memory.lineage.recovery.is_some();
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
