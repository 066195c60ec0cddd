//! One change from its intent to its outcome.

use std::time::Duration;

use quorate_audit_log::Intent;
use quorate_domain::{change, text::duration};
use quorate_model::{
    Action, Change, ClusterView, Expectation, IssueCode, MemberId, RecoveryOperation,
};
use tokio::time::Instant;

use super::{Ending, Job, StepResponse, response::StepResult, steps};
use crate::{Operator, milliseconds, monitor::POLL_WAIT, wording};

/// Extra time for a driver that exceeds its own limit.
const CALL_GRACE: Duration = Duration::from_secs(30);
/// Time between two polls of a cluster with a running change.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// The result of polling for an expected state.
pub(super) enum PollOutcome {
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
pub(super) async fn supervise(
    job: Job,
    run: impl Future<Output = Option<Ending>> + Send + 'static,
    after_panic: &str,
) {
    match tokio::spawn(run).await {
        Ok(Some(ending)) => job.finish(ending).await,
        Ok(None) => {}
        Err(failure) => {
            tracing::error!(error = %failure, change = %job.id, "running a change failed");
            job.finish(Ending::unknown(after_panic, None)).await;
        }
    }
}

/// `None` if Quorate stops before the outcome is known.
pub(super) async fn run(job: Job, operator: Operator, intent: Intent) -> Option<Ending> {
    let change = job.change()?;
    job.edit(|change| steps::begin_next(change, job.changes.core.now()));
    if let Some(ending) = job.stopped_before_sending(&change).await {
        return Some(ending);
    }
    if let Some(ending) = job.stopped_by_lost_rights(&change, &operator).await {
        return Some(ending);
    }
    if job.changes.cancelled_waits.lock().contains(&job.id) {
        return Some(Ending::unsent("Nothing was sent: a user cancelled it."));
    }
    let timeout = job.changes.confirm_timeout(change.prepared.timeout_ms);
    let mut target = job.changes.snapshots.target(&job);
    let step = &change.prepared.step;
    if let Action::Recover {
        operation: RecoveryOperation::Restore { snapshot },
    } = &step.action
    {
        match job.changes.snapshots.content(&job, snapshot).await {
            Ok(file) => target.file = file,
            Err(why) => {
                return Some(Ending::failed(
                    format!("Nothing was sent. Cannot read the snapshot: {why}."),
                    None,
                ));
            }
        }
    }
    if !job.changes.core.is_active() {
        let text = "Nothing was sent: this instance has lost its lock in the database.";
        return Some(Ending::unsent(text));
    }
    let (monitor, longest) = (&job.monitor, timeout + CALL_GRACE);
    let _claim = monitor.claim_effect(&step.action);
    let applied = match step.action {
        Action::AcceptCluster
        | Action::Recover {
            operation: RecoveryOperation::Adopt { .. },
        } => monitor.accept(intent, step, &target, longest).await,
        _ => monitor.client.send(intent, step, &target, longest).await,
    };
    let response = StepResponse::from(applied);
    job.save_response(&response).await;
    job.conclude(&change, response, timeout).await
}

impl Job {
    async fn save_response(&self, response: &StepResponse) {
        let table = &self.changes.change_table;
        if let Err(error) = table.save_response(&self.id, response).await {
            tracing::error!(%error, change = %self.id, "cannot save the response of a backend");
        }
    }

    /// Polls for the end of the change, based on the backend's response.
    pub(super) async fn conclude(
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
                self.judge(&change, outcome, None)
                    .map(|ending| ending.with(exchange).noting(note))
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
    pub(super) async fn poll_for(&self, change: &Change, timeout: Duration) -> PollOutcome {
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
    pub(super) fn judge(
        &self,
        change: &Change,
        outcome: PollOutcome,
        lost: Option<&str>,
    ) -> Option<Ending> {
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
                let text = format!("{how} confirmed within {time}: {missing}.{moved}");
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
        let (before, now) = (view.name_of(before), view.name_of(now));
        format!(" Leadership has moved from {before} to {now} since the decision.")
    })
}

/// Describes the current state of the change's target.
pub(super) fn describe_result(change: &Change, view: &ClusterView) -> String {
    let issue_or = |code, otherwise| {
        view.issue(code)
            .map_or(otherwise, |it| it.text.as_str())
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
                    let mut before = change.before.members.iter();
                    let was = before.find(|shown| shown.id == *member);
                    let name = was.map_or(member.as_str(), |shown| shown.name.as_str());
                    format!("{name} is no longer a member.")
                }
            }
        }
        Expectation::LeaderMoved { .. } => match &view.leader.member {
            Some(leader) => format!("{} is now the leader.", view.name_of(leader)),
            None => "There is no confirmed leader.".to_owned(),
        },
        Expectation::Receipt => {
            "The cluster does not show whether a snapshot was taken.".to_owned()
        }
        Expectation::MemberAnswers { member } => {
            format!("{} responds.", view.name_of(member))
        }
        Expectation::Response => "It is done, and was checked.".to_owned(),
        Expectation::NoAlarm => issue_or(IssueCode::BackendAlarm, "No alarm is raised."),
        Expectation::NotReplaced => {
            let open = view.issues.iter().find(|it| it.awaits_acceptance());
            open.map_or("Quorate continues with the cluster as it is now.", |it| {
                &it.text
            })
            .to_owned()
        }
    }
}
