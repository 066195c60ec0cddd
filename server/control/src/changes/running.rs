//! Running changes: each sends one step once, confirms it by polling, and records the outcome.
//!
//! After a restart nothing is sent again: Quorate only polls for the outcome of open changes.

use std::{sync::Arc, time::Duration};

use quorate_audit_log::Intent;
use quorate_domain::{change, outside_change, text::duration};
use quorate_driver_api::Applied;
use quorate_model::{
    Action, Axis, Change, ChangeId, ChangeState, Check, ClusterView, EventCause, EventKind,
    Expectation, IssueCode, Level, MemberId, ReasonCode, RecoveryOperation, Timestamp,
};
use response::StepResult;
use serde_json::{Value, json};
use tokio::time::Instant;

use crate::{
    Changes, ControlError, Operator, Result, milliseconds,
    monitor::{ClusterMonitor, POLL_WAIT, lock::LockClaim},
    wording,
};

mod confirm;
mod ending;
mod response;
mod resume;
pub(crate) mod steps;

pub(crate) use confirm::CONFIRM_WITHIN;
pub(crate) use ending::Ending;
pub(crate) use response::StepResponse;
pub(crate) use resume::resume;

/// How often a write to the store is retried.
const STORE_RETRY: Duration = Duration::from_secs(1);
/// How long a user who cancels a wait waits for the end of the change.
const CANCEL_WAIT: Duration = Duration::from_secs(10);

/// A change running on a cluster.
#[derive(Clone)]
pub(crate) struct RunningChange {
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
    let running = RunningChange::take_slot(changes, monitor, &change);
    running.save(&change).await;
    running.publish(&change);
    metrics::counter!("quorate_changes_started_total").increment(1);
    let outcome = run(running.clone(), operator, intent);
    let after_panic = "Quorate failed during this change. Check the cluster to see if it was made.";
    changes
        .tasks
        .spawn(supervise(running, outcome, after_panic));
}

/// Deletes a change that was never sent. Its row holds the cluster's slot, so the deletion is
/// retried until the store can be written; the next start handles a row that remains.
pub(crate) async fn delete_unsent(changes: &Changes, id: &ChangeId) {
    let Err(error) = changes.change_table.delete(id).await else {
        return;
    };
    tracing::error!(%error, change = %id, "cannot delete a change that was never sent");
    let changes = changes.clone();
    let id = id.clone();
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
        subject: None,
    })
}

impl RunningChange {
    /// Takes the cluster's slot in memory; the row in the store holds it across a restart.
    pub(crate) fn take_slot(
        changes: &Changes,
        monitor: &Arc<ClusterMonitor>,
        change: &Change,
    ) -> Self {
        monitor.set_running(&change.action, Some(change.id.clone()));
        changes.cache.put(change);
        Self {
            changes: changes.clone(),
            monitor: Arc::clone(monitor),
            id: change.id.clone(),
            snapshot_keys: changes.snapshots.keys(monitor.scope().get()),
        }
    }

    /// `None` if `change` needs no lock in the cluster.
    fn claim_lock(&self, change: &Change) -> Option<LockClaim> {
        outside_change::affects(&change.action)
            .then(|| self.changes.monitor.claim_lock(&self.monitor, &self.id.0))
    }

    pub(crate) fn now(&self) -> Timestamp {
        self.changes.core.now()
    }

    /// The current state of the change.
    pub(crate) fn change(&self) -> Option<Change> {
        self.changes.cache.get(&self.id)
    }

    /// Edits the change and publishes it; the store is updated when the change ends or by
    /// [`RunningChange::save`].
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
        let running = self.clone();
        let change = change.clone();
        tokio::spawn(async move {
            while running.changes.core.wait_unless_stopping(STORE_RETRY).await
                && !running.save(&change).await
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
        let has_ended = |_: &u64| {
            self.cache
                .get(id)
                .is_none_or(|change| change.state.is_final())
        };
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

/// Extra time for a driver that exceeds its own limit.
const CALL_GRACE: Duration = Duration::from_secs(30);
/// Time between two polls of a cluster with a running change.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// The result of polling for an expected state.
enum PollOutcome {
    Met,
    /// The time is up; the text says what is missing.
    NotMet(String),
    /// A user has cancelled the wait; the text says what is missing.
    Cancelled(String),
    /// Quorate stops: the change stays open and is resumed after the restart.
    Stopping,
}

/// Runs a change and records its outcome, even after a panic; then the outcome is unknown, and
/// `after_panic` says so.
async fn supervise(
    running: RunningChange,
    run: impl Future<Output = Option<Ending>> + Send + 'static,
    after_panic: &str,
) {
    match tokio::spawn(run).await {
        Ok(Some(ending)) => running.finish(ending).await,
        Ok(None) => {}
        Err(failure) => {
            tracing::error!(error = %failure, change = %running.id, "running a change failed");
            running.finish(Ending::unknown(after_panic, None)).await;
        }
    }
}

/// `None` if Quorate stops before the outcome is known.
async fn run(running: RunningChange, operator: Operator, intent: Intent) -> Option<Ending> {
    let change = running.change()?;
    running.edit(|change| steps::begin_next(change, running.changes.core.now()));
    let lock = running.claim_lock(&change);
    if let Some(lock) = &lock
        && let Some(ending) = running.stopped_before_sending(&change, lock).await
    {
        return Some(ending);
    }
    if let Some(ending) = running.stopped_by_lost_rights(&change, &operator).await {
        return Some(ending);
    }
    if running.changes.cancelled_waits.lock().contains(&running.id) {
        return Some(Ending::unsent("Nothing was sent: a user cancelled it."));
    }
    let timeout = running.changes.confirm_timeout(change.prepared.timeout_ms);
    let mut target = running.changes.snapshots.target(&running);
    let step = &change.prepared.step;
    if let Action::Recover {
        operation: RecoveryOperation::Restore { snapshot },
    } = &step.action
    {
        match running.changes.snapshots.content(&running, snapshot).await {
            Ok(file) => target.file = file,
            Err(why) => {
                return Some(Ending::failed(
                    format!("Nothing was sent. Cannot read the snapshot: {why}."),
                    None,
                ));
            }
        }
    }
    if !running.changes.core.is_active() {
        let text = "Nothing was sent: this instance has lost its lock in the database.";
        return Some(Ending::unsent(text));
    }
    let (service, monitor) = (&running.changes.monitor, &running.monitor);
    let longest = timeout + CALL_GRACE;
    let _claim = monitor.claim_effect(&step.action);
    let applied = match step.action {
        Action::AcceptCluster
        | Action::Recover {
            operation: RecoveryOperation::Adopt { .. },
        } => {
            let applied = monitor.accept(intent, step, &target, longest).await;
            if matches!(applied, Applied::Accepted(_)) {
                running
                    .changes
                    .monitor
                    .pass_former_voters_to_program(monitor);
            }
            applied
        }
        _ => monitor.client.send(intent, step, &target, longest).await,
    };
    let is_recovered = matches!(applied, Applied::Accepted(_))
        && step.action
            == (Action::Recover {
                operation: RecoveryOperation::Verify,
            });
    if is_recovered && let Err(error) = service.clear_lock(monitor, |_| true).await {
        tracing::debug!(?error, change = %running.id, "cannot clear a restored lock");
    }
    let response = StepResponse::from(applied);
    running.save_response(&response).await;
    running.conclude(&change, response, timeout).await
}

impl RunningChange {
    async fn save_response(&self, response: &StepResponse) {
        let table = &self.changes.change_table;
        if let Err(error) = table.save_response(&self.id, response).await {
            tracing::error!(%error, change = %self.id, "cannot save the response of a backend");
        }
    }

    /// Polls for the end of the change, based on the backend's response.
    async fn conclude(
        &self,
        change: &Change,
        response: StepResponse,
        timeout: Duration,
    ) -> Option<Ending> {
        let exchange = response.exchange;
        match response.result {
            StepResult::Refused { code, text } => {
                let text = format!(
                    "The backend rejected the change: {} ({code}).",
                    wording::clause(&text)
                );
                Some(Ending::failed(text, Some(exchange)))
            }
            StepResult::Accepted {
                snapshot: Some(receipt),
                note,
                ..
            } => {
                let ending = self.changes.snapshots.keep(self, *receipt, exchange).await;
                ending.map(|ending| ending.noting(note))
            }
            StepResult::Accepted { snapshot: None, .. }
                if change.prepared.expectation == Expectation::Receipt =>
            {
                let text = "The backend accepted the request but returned no snapshot that could be verified.";
                Some(Ending::unknown(text, Some(exchange)))
            }
            StepResult::Accepted { member, note, .. } => {
                let mut change = change.clone();
                change.prepared.expectation = expectation(&change.prepared.expectation, member);
                self.edit(|shown| {
                    shown.prepared.expectation = change.prepared.expectation.clone();
                    steps::advance(shown, self.changes.core.now());
                });
                let outcome = self.poll_for(&change, timeout).await;
                let ending = self.judge(&change, outcome, None)?;
                // After a removal, a backend may advise to delete the member's data.
                let is_valid = ending.state == ChangeState::Succeeded
                    || !matches!(change.action, Action::Remove { .. });
                Some(ending.with(exchange).noting(note.filter(|_| is_valid)))
            }
            StepResult::Lost { text } => {
                let waiting = format!(
                    "No response from the backend ({}). Checking the result.",
                    wording::clause(&text)
                );
                self.edit(|change| change.waiting_for = Some(waiting));
                if !change.prepared.expectation.is_observable() {
                    let text = format!(
                        "No response from the backend: {}. The result is unknown.",
                        wording::clause(&text)
                    );
                    return Some(Ending::unknown(text, Some(exchange)));
                }
                let outcome = self.poll_for(change, timeout).await;
                self.judge(change, outcome, Some(&text))
                    .map(|ending| ending.with(exchange))
            }
        }
    }

    /// Polls until the cluster shows what is expected, but not longer than `timeout`.
    async fn poll_for(&self, change: &Change, timeout: Duration) -> PollOutcome {
        let expected = &change.prepared.expectation;
        let began = Instant::now();
        let planned = milliseconds(timeout);
        // A poll from before the step was sent proves nothing.
        let mut fresh = self.monitor.poll(POLL_WAIT).await;
        loop {
            let view = self.monitor.view(self.now());
            let missing = if fresh {
                match change::progress(expected, &change.before, &view) {
                    Ok(()) => return PollOutcome::Met,
                    Err(missing) => missing,
                }
            } else {
                "The cluster does not respond.".to_owned()
            };
            if self.changes.core.stopping.is_cancelled() {
                return PollOutcome::Stopping;
            }
            if self.changes.cancelled_waits.lock().contains(&self.id) {
                return PollOutcome::Cancelled(missing);
            }
            if began.elapsed() >= self.changes.confirm_timeout(planned) {
                return PollOutcome::NotMet(missing);
            }
            // An outcome is not judged again, so only the running change carries the instruction.
            let registration = self.monitor.registration();
            let step = change::manual_step(&change.prepared, &change.before, &view, &registration);
            self.edit(|change| change.waiting_for = step.or(Some(missing)));
            if fresh {
                tokio::select! {
                    () = self.monitor.next_poll(POLL_INTERVAL) => {}
                    () = self.changes.core.stopping.cancelled() => {}
                }
            } else {
                fresh = self.monitor.poll(POLL_WAIT).await;
            }
        }
    }

    /// Converts the result of polling to an ending. `lost` is the reason if there was no response.
    fn judge(&self, change: &Change, outcome: PollOutcome, lost: Option<&str>) -> Option<Ending> {
        let view = self.monitor.view(self.now());
        let lost = lost.map(wording::clause);
        match (outcome, lost) {
            (PollOutcome::Stopping, _) => None,
            (PollOutcome::Met, None) => Some(Ending::succeeded(describe_result(change, &view))),
            (PollOutcome::Met, Some(why)) => Some(Ending::succeeded(format!(
                "No response from the backend ({why}), but the change was made: {}",
                describe_result(change, &view)
            ))),
            (PollOutcome::Cancelled(missing), _) => {
                let missing = wording::clause(&missing);
                let text =
                    format!("The request was sent, and a user cancelled the wait: {missing}.");
                Some(Ending::unknown(text, None))
            }
            (PollOutcome::NotMet(missing), lost) => {
                let time = self.changes.confirm_timeout(change.prepared.timeout_ms);
                let time = duration(milliseconds(time));
                let how = match lost {
                    None => "The backend accepted the change, but it was not".to_owned(),
                    Some(why) => {
                        format!("No response from the backend ({why}), and the change was not")
                    }
                };
                let moved = leadership(change, &view).unwrap_or_default();
                let missing = wording::clause(&missing);
                let advice = change::advice_if_unmet(&change.prepared.expectation, &view)
                    .map(|advice| format!(" {advice}"))
                    .unwrap_or_default();
                let text = format!("{how} confirmed within {time}: {missing}.{moved}{advice}");
                Some(Ending::unknown(text, None))
            }
        }
    }
}

/// The backend may have returned the id of a new member that was known only by its address.
fn expectation(planned: &Expectation, reported: Option<MemberId>) -> Expectation {
    match (planned, reported) {
        (
            Expectation::MemberHasRole {
                member: None,
                address,
                role,
            },
            Some(reported),
        ) => Expectation::MemberHasRole {
            member: Some(reported),
            address: address.clone(),
            role: *role,
        },
        _ => planned.clone(),
    }
}

/// Mentions that the leader changed between the decision on a change and its execution.
fn leadership(change: &Change, view: &ClusterView) -> Option<String> {
    let before = change.prepared.step.leader.as_ref()?;
    let now = view.leader.member.as_ref()?;
    let transfer = matches!(change.prepared.expectation, Expectation::LeaderMoved { .. });
    (before != now && !transfer).then(|| {
        let before = view.label_of(before);
        let now = view.label_of(now);
        format!(" Leadership has moved from {before} to {now} since the decision.")
    })
}

/// Describes the current state of the change's target.
fn describe_result(change: &Change, view: &ClusterView) -> String {
    let issue_or = |code, otherwise| {
        view.issue(code)
            .map_or(otherwise, |issue| issue.text.as_str())
            .to_owned()
    };
    match &change.prepared.expectation {
        Expectation::MemberHasRole {
            member, address, ..
        } => {
            let shown = view.members.iter().find(|shown| {
                member.as_ref().is_some_and(|id| shown.id == *id)
                    || member.is_none()
                        && address
                            .as_ref()
                            .is_some_and(|address| change::is_new_node_at(view, shown, address))
            });
            match (shown, member) {
                (Some(shown), _)
                    if address.is_some() && !shown.votes() && shown.wanted_role.is_some() =>
                {
                    format!(
                        "{} has joined by itself, and autopilot will make it a voter.",
                        shown.label()
                    )
                }
                (Some(shown), _) => {
                    format!("{} is now {}.", shown.label(), wording::role(shown.role))
                }
                (None, Some(id)) => format!("{id} is not a member."),
                (None, None) => "The new member is not in the cluster.".to_owned(),
            }
        }
        Expectation::MemberGone { member } => {
            match view.members.iter().find(|shown| shown.id == *member) {
                Some(shown) => format!("{} is still {}.", shown.label(), wording::role(shown.role)),
                None => {
                    let was = change
                        .before
                        .members
                        .iter()
                        .find(|shown| shown.id == *member);
                    let name = was.map_or(member.as_str(), |shown| shown.name.as_str());
                    format!("{name} is no longer a member.")
                }
            }
        }
        Expectation::LeaderMoved { .. } => match &view.leader.member {
            Some(leader) => format!("{} is now the leader.", view.label_of(leader)),
            None => "There is no confirmed leader.".to_owned(),
        },
        Expectation::Receipt => {
            "The cluster does not show whether a snapshot was taken.".to_owned()
        }
        Expectation::MemberAnswers { member } => {
            format!("{} responds.", view.label_of(member))
        }
        Expectation::Response => "It is done, and was checked.".to_owned(),
        Expectation::NoAlarm => issue_or(IssueCode::BackendAlarm, "No alarm is raised."),
        Expectation::NotReplaced => {
            let open = view.issues.iter().find(|issue| issue.awaits_acceptance());
            open.map_or(
                "Quorate continues with the cluster as it is now.",
                |issue| &issue.text,
            )
            .to_owned()
        }
    }
}

/// The state that the decision was based on, for the audit log.
pub(crate) fn audited_state(view: &ClusterView, checks: &[Check]) -> Value {
    let members: Vec<Value> = view
        .members
        .iter()
        .map(|member| {
            json!({
                "id": member.id, "name": member.name, "role": member.role, "wanted_role": member.wanted_role,
                "state": member.state, "address": member.address, "lag": member.lag,
            })
        })
        .collect();
    json!({
        "revision": view.revision, "leader": view.leader.member, "leader_status": view.leader.status,
        "term": view.leader.term, "verdict": view.verdict, "sentence": view.sentence,
        "observed_at": view.observed_at, "age_ms": view.age_ms,
        "quorum": view.quorum, "members": members, "checks": checks,
    })
}

/// The event for the start or end of a change.
pub(crate) fn change_event(change: &Change) -> EventKind {
    // The backend may choose the ID of a new member.
    let seen = change.seen.iter().flat_map(|seen| &seen.members);
    let added = seen
        .map(|member| &member.id)
        .filter(|id| change.before.members.iter().all(|old| old.id != **id));
    let mut member_ids: Vec<_> = added.chain(change.action.member()).cloned().collect();
    member_ids.dedup();
    EventKind::Change {
        id: change.id.clone(),
        state: change.state,
        title: change.title.clone(),
        outcome: change.outcome.clone(),
        cause: EventCause {
            actor: change.requested_by.name.clone(),
            reason: change.reason.clone(),
            ticket: change.ticket.clone(),
        },
        is_snapshot: matches!(change.action, Action::Snapshot),
        is_step: change.part_of.is_some(),
        member_ids,
    }
}
