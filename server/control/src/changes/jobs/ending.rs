//! How a change ends: a last poll, the recorded outcome, the released slot, the published result.

use std::time::Duration;

use quorate_audit_log::Draft;
use quorate_domain::change;
use quorate_drivers::Exchange;
use quorate_model::{
    Change, ChangeState,
    audit::{EntryKind, Outcome},
};

use super::{Job, audited_state, settle, steps};
use crate::{monitor::POLL_WAIT, wording};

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

impl Job {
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
        (change.snapshot, change.is_unsent) = (ending.snapshot, ending.is_unsent);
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
            Ok(_) => settle::watch(&self.changes, &change),
            Err(_) => self.record_later(change, draft),
        }
    }

    /// The change has happened, so its audit entry is retried until the log can be written. If
    /// Quorate stops before that, the next start finds the open intent.
    fn record_later(&self, mut change: Change, draft: Draft) {
        let job = self.clone();
        tokio::spawn(async move {
            let stopping = job.changes.core.stopping.clone();
            let record = job.changes.core.log.complete(&draft, RECORD_RETRY_FOR);
            let entry = tokio::select! {
                entry = record => entry,
                () = stopping.cancelled() => return,
            };
            if let Ok(entry) = entry {
                change.outcome_seq = Some(entry.seq);
                job.save_ended(&change).await;
                job.changes.cache.put(&change);
                job.tick();
                settle::watch(&job.changes, &change);
            }
        });
    }
}

pub(super) fn outcome_draft(change: &Change, ending: &Ending, state: serde_json::Value) -> Draft {
    let text = format!("{}: {}", change.title, ending.text);
    let mut draft = Draft::console(change.action.verb().as_str(), text).of_change(change);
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
