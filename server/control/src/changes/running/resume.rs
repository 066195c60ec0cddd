//! After a restart: polls for the outcome of changes that the previous run left open. Never sends
//! them again.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use quorate_audit_log::{ActionName, Draft, reading};
use quorate_database::Document as _;
use quorate_model::{
    Change, ChangeId, ChangeState, Expectation,
    audit::{Entry, EntryKind, Outcome},
};
use tokio::time::Instant;

use super::{
    Ending, PollOutcome, RunningChange, StepResponse, audited_state, ending,
    ending::recorded_result, steps, supervise,
};
use crate::{
    Changes, Result,
    monitor::{ClusterMonitor, POLL_WAIT},
    wording,
};

/// Minimum time for polling, however long ago the change started.
const MIN_POLL_TIME: Duration = Duration::from_secs(10);
/// How long an intent without a change waits for the first poll of its cluster.
const FIRST_POLL_WAIT: Duration = Duration::from_secs(10);

/// Resumes every open change and closes every open intent. Returns the changes that were waiting
/// for approval.
pub(crate) async fn resume(changes: &Changes) -> Result<Vec<Change>> {
    for change in changes.change_table.unknown().await? {
        ending::settle_later(changes, &change);
    }
    let mut known = BTreeSet::new();
    let mut waiting = Vec::new();
    for (mut change, response) in changes.change_table.open().await? {
        known.insert(change.id.clone());
        change.intent_seq = reading::intent_of(&changes.core.log, &change.id).await?;
        if change.intent_seq.is_none() {
            let requested = change
                .approvals
                .as_ref()
                .and_then(|approvals| approvals.seq);
            match requested.filter(|_| change.has_own_approvals()) {
                Some(_) => waiting.push(change),
                None => changes.cancel_unsent(change).await,
            }
            continue;
        }
        if let Some(outcome) = changes.recorded_outcome(&change).await? {
            changes.end_as_recorded(change, &outcome).await;
            continue;
        }
        let response = response.and_then(|text| StepResponse::decode(text).ok());
        match changes
            .monitor
            .monitor_of(&change.cluster, change.group.as_deref())
        {
            Some(monitor) => resume_change(changes, &monitor, change, response),
            None => changes.end_unregistered(change).await,
        }
    }
    for intent in reading::open_intents(&changes.core.log).await? {
        if !intent.change.as_ref().is_some_and(|id| known.contains(id)) {
            let closing = close(changes.clone(), intent);
            changes.tasks.spawn(closing);
        }
    }
    Ok(waiting)
}

fn resume_change(
    changes: &Changes,
    monitor: &Arc<ClusterMonitor>,
    mut change: Change,
    response: Option<StepResponse>,
) {
    change.state = ChangeState::Running;
    change.waiting_for =
        Some("Quorate was restarted and is checking the result of this change.".into());
    tracing::warn!(change = %change.id, "resuming a change that a restart left open");
    let running = RunningChange::take_slot(changes, monitor, &change);
    let lock = running.claim_lock(&change);
    let polling = running.clone().resumed(change, response);
    let polling = async move {
        let _lock = lock;
        polling.await
    };
    let after_panic = "Quorate failed while checking the result of this change.";
    changes
        .tasks
        .spawn(supervise(running, polling, after_panic));
}

impl RunningChange {
    async fn resumed(self, change: Change, response: Option<StepResponse>) -> Option<Ending> {
        let _claim = self.monitor.claim_effect(&change.action);
        let age = Duration::from_millis(self.now().since(change.created_at));
        let timeout = Duration::from_millis(change.prepared.timeout_ms);
        let left = timeout.saturating_sub(age).max(MIN_POLL_TIME);
        match response {
            Some(response) => {
                let ending = self.conclude(&change, response, left).await?;
                Some(after_restart(ending))
            }
            None if change.prepared.expectation == Expectation::Receipt => {
                self.changes.snapshots.find_after_restart(&self).await
            }
            None if !change.prepared.expectation.is_observable() => Some(Ending::unknown(
                "Quorate was restarted during this change. The cluster does not show whether it was made.",
                None,
            )),
            None => {
                let outcome = self.poll_for(&change, left).await;
                let lost = matches!(outcome, PollOutcome::NotMet(_) | PollOutcome::Met);
                let why = lost.then_some("Quorate was restarted");
                self.judge(&change, outcome, why)
            }
        }
    }
}

fn after_restart(mut ending: Ending) -> Ending {
    ending.text = format!("{} (Checked after a restart of Quorate.)", ending.text);
    ending
}

impl Changes {
    /// Its intent was never recorded, so it was never sent.
    async fn cancel_unsent(&self, mut change: Change) {
        change.state = ChangeState::Cancelled;
        change.is_unsent = true;
        change.outcome =
            Some("Quorate stopped before this change was recorded. Nothing was sent.".to_owned());
        change.ended_at = Some(self.core.now());
        self.save_ended(&change).await;
    }

    /// The outcome that was recorded before Quorate stopped without updating the change's row. The
    /// result of a snapshot is only in the row, so it has to be searched for.
    async fn recorded_outcome(&self, change: &Change) -> Result<Option<Entry>> {
        match change.intent_seq {
            Some(intent) if change.prepared.expectation != Expectation::Receipt => {
                Ok(reading::outcome_of(&self.core.log, intent).await?)
            }
            _ => Ok(None),
        }
    }

    /// Ends the change as its audit entry says, without recording it again.
    async fn end_as_recorded(&self, mut change: Change, outcome: &Entry) {
        let state = match outcome.outcome {
            Some(Outcome::Succeeded) => ChangeState::Succeeded,
            Some(Outcome::Failed) => ChangeState::Failed,
            _ => ChangeState::Unknown,
        };
        steps::end_as_recorded(&mut change, state, outcome);
        self.save_ended(&change).await;
        ending::settle_later(self, &change);
    }

    /// The cluster is no longer registered, so nothing can poll it.
    async fn end_unregistered(&self, mut change: Change) {
        let text = "Quorate was restarted during this change, and the cluster is no longer configured. The result is unknown.";
        let verb = change.action.verb().into();
        let mut draft = closing_draft(&change.id, verb, text).of_change(&change);
        draft.intent_seq = change.intent_seq;
        if let Ok(entry) = self.core.log.append(draft).await {
            change.outcome_seq = Some(entry.seq);
            change.state = ChangeState::Unknown;
            change.outcome = Some(text.to_owned());
            change.ended_at = Some(self.core.now());
            self.save_ended(&change).await;
        }
    }

    pub(crate) async fn save_ended(&self, change: &Change) {
        if let Err(error) = self.change_table.update(change).await {
            tracing::error!(%error, change = %change.id, "cannot save a change");
        }
        self.cache.put(change);
    }
}

/// Closes an intent without an open change: its outcome was decided but never recorded, or the
/// store was replaced. Without a decided outcome it is recorded as unknown, with the current state
/// of the cluster.
async fn close(changes: Changes, intent: Entry) {
    let Some(id) = intent.change.clone() else {
        return;
    };
    let ended = changes.find(&id).await.ok();
    let (outcome, text) = match ended {
        Some(change) if change.state.is_final() => {
            let text = change.outcome.clone().unwrap_or_default();
            (
                recorded_result(change.state),
                format!("{}: {text} (Recorded late.)", change.title),
            )
        }
        _ => (
            Outcome::Unknown,
            describe_current_state(&changes, &intent).await,
        ),
    };
    let mut draft = closing_draft(&id, ActionName::of(&intent), &text);
    draft.outcome = Some(outcome);
    draft.cluster.clone_from(&intent.cluster);
    draft.group.clone_from(&intent.group);
    draft.member.clone_from(&intent.member);
    draft.intent_seq = Some(intent.seq);
    if let Some(monitor) = monitor_of(&changes, &intent) {
        draft.seen = audited_state(&monitor.overview(changes.core.now()), &[]);
    }
    if let Err(error) = changes.core.log.complete(&draft, FIRST_POLL_WAIT).await {
        tracing::error!(%error, intent = intent.seq, "cannot close an open intent");
    }
}

fn monitor_of(changes: &Changes, intent: &Entry) -> Option<Arc<ClusterMonitor>> {
    changes
        .monitor
        .monitor_of(intent.cluster.as_ref()?, intent.group.as_deref())
}

/// Describes the current state of the intent's target.
async fn describe_current_state(changes: &Changes, intent: &Entry) -> String {
    let what = "Quorate stopped during this change.";
    let Some(monitor) = monitor_of(changes, intent) else {
        return format!("{what} The cluster is no longer configured, so the result is unknown.");
    };
    let until = Instant::now() + FIRST_POLL_WAIT;
    while !monitor.poll(POLL_WAIT).await && Instant::now() < until {}
    let view = monitor.view(changes.core.now());
    if view.members.is_empty() {
        return format!("{what} The cluster did not respond afterwards.");
    }
    let leader = match &view.leader.member {
        Some(leader) => format!("{leader} is the leader"),
        None => "there is no confirmed leader".to_owned(),
    };
    let Some(id) = &intent.member else {
        return format!("{what} Current state: {leader}.");
    };
    match view.members.iter().find(|member| member.id == *id) {
        Some(member) => {
            let role = wording::role(member.role);
            format!(
                "{what} Current state: {} is {role}; {leader}.",
                member.label()
            )
        }
        None => format!("{what} Current state: {id} is not a member; {leader}."),
    }
}

fn closing_draft(id: &ChangeId, action: ActionName, text: &str) -> Draft {
    let mut draft = Draft::console(action, text);
    draft.kind = EntryKind::Outcome;
    draft.change = Some(id.clone());
    draft.outcome = Some(Outcome::Unknown);
    draft
}
