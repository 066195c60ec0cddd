//! A change that waits for approval. It does not use its cluster's slot, and starts on behalf of its requester,
//! with every check repeated. Its lock is the cluster's `decision_lock`.

use std::{sync::Arc, time::Duration};

use async_trait::async_trait;
use quorate_audit_log::Draft;
use quorate_domain::{
    approval, approval::Stage, change, change::PreviewBasis, permission::allows, preflight,
};
use quorate_model::{
    Action, Actor, Approvals, Axis, Change, ChangeState, Check, ClusterView, IssueCode, Level,
    Permission, ReasonCode, Severity, StepState, Verb,
    audit::{AuditAction, EntryKind, Outcome},
};
use serde_json::Value;
use tokio::sync::MutexGuard;

use super::{
    running,
    store::{ApprovalRequest, SlotResult},
};
use crate::{
    Changes, ControlError, Decision, Operator, Result,
    approvals::{Pending, RecordedEnd, Requester, Subject, Vote, waiting_for},
    auth::step_up::{ProofId, ProtectedAction},
    base::detached,
    monitor::{ClusterMonitor, POLL_WAIT},
    wording,
};

/// How often to check for changes that have expired or can start.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

const BUSY: &str = "Another change is running on this cluster. This change is approved.";
const UNSEEN: &str = "The current status of the cluster is unknown. This change is approved.";
const NOT_WRITABLE: &str = "The audit log cannot be written. This change is approved.";

struct PendingChange<'a> {
    changes: &'a Changes,
    change: Change,
    /// `None` if it was unreadable.
    request: Option<ApprovalRequest>,
    /// `None` if the cluster is no longer configured.
    monitor: Option<&'a Arc<ClusterMonitor>>,
    _deciding: Option<MutexGuard<'a, ()>>,
}

impl Changes {
    /// Approves another person's change. The last required approval starts it, with every check
    /// repeated.
    ///
    /// # Errors
    /// In this order: `NotFound`; `NotAllowed`; `Invalid`; `NotWaiting`, `OwnRequest`,
    /// `AlreadyApproved`, `AnotherPersonNeeded`; `Refused` (the current state of the cluster is
    /// unknown), `Moved` (the cluster has changed; this cancels the change), `StepUpNeeded`;
    /// `AuditUnavailable`, `Store`.
    pub async fn approve(
        &self,
        operator: &Operator,
        id: &str,
        decision: &Decision,
    ) -> Result<Change> {
        self.vote(id, Vote::approve(operator, decision, None)).await
    }

    /// Like [`Changes::approve`], with a step-up proof for exactly this approval, which it consumes.
    ///
    /// # Errors
    /// Those of [`Changes::approve`].
    pub async fn approve_with_proof(
        &self,
        operator: &Operator,
        proof: ProofId,
        protected_action: &ProtectedAction,
    ) -> Result<Change> {
        let (id, decision) = Decision::of_proof(protected_action)?;
        self.vote(id, Vote::approve(operator, &decision, Some(proof)))
            .await
    }

    /// Denies another person's change. This is final.
    ///
    /// # Errors
    /// As [`Changes::approve`], except `AlreadyApproved` and `Moved`.
    pub async fn deny(&self, operator: &Operator, id: &str, decision: &Decision) -> Result<Change> {
        self.vote(id, Vote::deny(operator, decision)).await
    }

    async fn vote(&self, id: &str, vote: Vote) -> Result<Change> {
        let changes = self.clone();
        let change = self.get(&vote.operator, id).await?;
        detached("deciding on a change", async move {
            changes
                .approvals
                .admit(Subject::Change(&change), &vote)
                .await?;
            let monitor = changes.monitor_of(&change);
            let mut pending = changes.lock(&change, monitor.as_ref()).await?;
            changes.approvals.vote(&mut pending, &vote).await?;
            Ok(pending.change)
        })
        .await
    }

    /// Cancels a waiting change. Allowed for its requester and for administrators of its cluster.
    /// For a change that waits for a new member, it only ends the wait.
    ///
    /// # Errors
    /// `NotFound`, `NotAllowed`, `NotWaiting`, `AuditUnavailable`, `Store`.
    pub async fn cancel(
        &self,
        operator: &Operator,
        id: &str,
        decision: &Decision,
    ) -> Result<Change> {
        let change = self.get(operator, id).await?;
        let changes = self.clone();
        let operator = operator.clone();
        let decision = decision.clone();
        detached("cancelling a change", async move {
            let cancelled = changes.withdraw(&operator, &change, &decision).await;
            if let Err(
                error @ (ControlError::NotAllowed { .. } | ControlError::NotWaiting { .. }),
            ) = &cancelled
            {
                let draft = decision.rejection(
                    Subject::Change(&change),
                    &operator,
                    AuditAction::Cancel,
                    error,
                );
                changes.core.refused(draft).await;
            }
            cancelled
        })
        .await
    }

    async fn withdraw(
        &self,
        operator: &Operator,
        change: &Change,
        decision: &Decision,
    ) -> Result<Change> {
        let subject = Subject::Change(change);
        let name = &operator.actor.name;
        self.require_may_cancel(operator, change).await?;
        decision.validate(subject)?;
        let entry = |action: AuditAction, what: &str| Draft {
            reason: decision.audited_reason(),
            ..subject.draft(Some(operator), action, Outcome::Succeeded, what)
        };
        // A wait for people may take an hour, in which no other change could repair the cluster.
        if change.state == ChangeState::Running && change.action.verb() == Verb::AddLearner {
            let what = format!("{name} cancelled the wait for the result.");
            self.core
                .log
                .append(entry(AuditAction::ChangeWaitCancelled, &what))
                .await?;
            return self.cancel_wait(&change.id).await;
        }
        let monitor = self.monitor_of(change);
        let mut pending = self.lock(change, monitor.as_ref()).await?;
        self.require_may_cancel(operator, change).await?;
        if !pending.subject().is_pending() {
            return Err(pending.subject().not_waiting());
        }
        let text = format!("Cancelled by {name} before anything was sent.");
        let draft = entry(AuditAction::ChangeCancelled, &text);
        self.approvals
            .end(&mut pending, Stage::Withdrawn, text, draft)
            .await?;
        Ok(pending.change)
    }

    async fn require_may_cancel(&self, operator: &Operator, change: &Change) -> Result<()> {
        let access = &self.access;
        let permission = Permission::Administer;
        let is_requester = match self.change_table.approval_request(&change.id).await? {
            Some(request) => request.requester.person == access.person(&operator.actor).await?,
            None => change.requested_by.subject == operator.actor.subject,
        };
        let may_cancel = if is_requester {
            access.current_grants(operator).await?.is_some()
        } else {
            let scope = self.monitor.scope(&change.cluster);
            access
                .has_permission(operator, permission, Some(scope.get()))
                .await?
        };
        if may_cancel {
            return Ok(());
        }
        Err(ControlError::NotAllowed {
            needs: wording::roles(permission),
        })
    }

    /// Whether `operator` could approve the change, judging by permissions only.
    pub(crate) fn can_approve(&self, operator: &Operator, change: &Change) -> bool {
        let scope = self.monitor.scope(&change.cluster);
        let is_own = |actor: &Actor| actor.subject == operator.actor.subject;
        let mut given = change
            .approvals
            .iter()
            .flat_map(|approvals| &approvals.given);
        allows(&operator.grants, Permission::Approve, Some(scope.get()))
            && !is_own(&change.requested_by)
            && !given.any(|approval| is_own(&approval.by))
    }

    /// Starts and expires waiting changes until Quorate stops.
    pub(crate) async fn advance_pending(self) {
        while self.core.wait_unless_stopping(CHECK_INTERVAL).await {
            for change in self.cache.open(|_| true) {
                if self.approvals.is_due(Subject::Change(&change))
                    && let Err(error) = self.advance(&change).await
                {
                    tracing::warn!(%error, change = %change.id, "cannot process a change that waits for approval");
                }
            }
        }
    }

    async fn advance(&self, change: &Change) -> Result<()> {
        let monitor = self.monitor_of(change);
        let mut pending = self.lock(change, monitor.as_ref()).await?;
        self.approvals.advance(&mut pending).await
    }

    /// Lets a change wait again after a restart, unless the log records its end.
    pub(crate) async fn load_pending(&self, mut change: Change) -> Result<()> {
        if let Some(end) = self
            .approvals
            .recorded_end(Subject::Change(&change))
            .await?
        {
            self.end_unstarted(&mut change, end).await;
            return Ok(());
        }
        // It may still have the slot that it took just before the crash.
        self.change_table.leave_slot(&change).await?;
        self.cache.put(&change);
        self.approvals.track(Subject::Change(&change));
        Ok(())
    }

    async fn end_unstarted(&self, change: &mut Change, end: RecordedEnd) {
        if let Some(approvals) = &mut change.approvals {
            approvals.denied = end.denial;
        }
        running::steps::end(change, end.stage.shown(), end.text, self.core.now());
        change.outcome_seq = Some(end.seq);
        // In memory first: a change that the log records as ended must not run because its row could not be
        // written.
        self.show(change);
        self.save_ended(change).await;
    }

    /// Publishes the state of a change that has not started.
    pub(super) fn show(&self, change: &Change) {
        self.cache.put(change);
        self.approvals.track(Subject::Change(change));
        if let Some(monitor) = self.monitor_of(change) {
            let happened = vec![running::change_event(change)];
            self.monitor
                .events
                .add(monitor.name(), self.core.now(), happened);
            monitor.tick();
        }
        self.core.tick();
    }

    fn monitor_of(&self, change: &Change) -> Option<Arc<ClusterMonitor>> {
        self.monitor
            .monitor_of(&change.cluster, change.group.as_deref())
    }

    /// Reads the change again under its lock.
    async fn lock<'a>(
        &'a self,
        change: &Change,
        monitor: Option<&'a Arc<ClusterMonitor>>,
    ) -> Result<PendingChange<'a>> {
        let deciding = match monitor {
            Some(monitor) => Some(monitor.decision_lock.lock().await),
            None => None,
        };
        Ok(PendingChange {
            changes: self,
            change: self.find(&change.id).await?,
            request: self.change_table.approval_request(&change.id).await?,
            monitor,
            _deciding: deciding,
        })
    }
}

#[async_trait]
impl Pending for PendingChange<'_> {
    fn subject(&self) -> Subject<'_> {
        Subject::Change(&self.change)
    }

    fn requester(&self) -> Option<&Requester> {
        Some(&self.request.as_ref()?.requester)
    }

    async fn differences(&self) -> Result<Vec<String>> {
        self.differences_in(&self.poll().await?)
    }

    fn cluster_state(&self) -> Value {
        let now = self.changes.core.now();
        self.monitor.map_or(Value::Null, |monitor| {
            running::audited_state(&monitor.view(now), &[])
        })
    }

    async fn save(&mut self, approvals: Approvals) -> Result<()> {
        let change = Change {
            state: Stage::of_open(&approvals).shown(),
            waiting_for: Some(waiting_for(&approvals)),
            approvals: Some(approvals),
            ..self.change.clone()
        };
        self.changes.change_table.update(&change).await?;
        self.changes.show(&change);
        self.change = change;
        Ok(())
    }

    async fn start(&mut self) -> Result<Vec<String>> {
        let (Some(monitor), Ok(view)) = (self.monitor, self.poll().await) else {
            self.wait(UNSEEN);
            return Ok(Vec::new());
        };
        let moved = self.differences_in(&view)?;
        if !moved.is_empty() {
            return Ok(moved);
        }
        let action = &self.change.action;
        let (for_now, for_good): (Vec<Check>, Vec<Check>) = preflight::check(&view, action)
            .into_iter()
            .filter(|check| check.level == Level::Refuse)
            .partition(|check| check.code == ReasonCode::ChangeRunning);
        if !for_good.is_empty() {
            return Ok(for_good.into_iter().map(|check| check.text).collect());
        }
        if let Err(error) = monitor.may_join(action) {
            return Ok(vec![format!("{error}.")]);
        }
        if for_now.is_empty() && running::snapshot_running(monitor, action).is_none() {
            self.run(monitor, &view).await?;
        } else {
            self.wait(BUSY);
        }
        Ok(Vec::new())
    }

    async fn end(&mut self, end: RecordedEnd) -> Result<()> {
        self.changes.end_unstarted(&mut self.change, end).await;
        Ok(())
    }
}

impl PendingChange<'_> {
    fn request(&self) -> Result<&ApprovalRequest> {
        self.request
            .as_ref()
            .ok_or_else(|| self.subject().not_waiting())
    }

    /// Fails if the current state of the cluster is unknown.
    async fn poll(&self) -> Result<ClusterView> {
        let monitor = self
            .monitor
            .ok_or_else(|| ControlError::not_found("cluster", self.change.cluster.as_str()))?;
        monitor.poll(POLL_WAIT).await;
        let view = monitor.view(self.changes.core.now());
        let checks = missing_status(&view, &self.change.action);
        if checks.is_empty() {
            return Ok(view);
        }
        Err(ControlError::Refused { checks })
    }

    fn differences_in(&self, view: &ClusterView) -> Result<Vec<String>> {
        let now = preview_basis(view, &self.change.action);
        Ok(approval::moved(&self.request()?.basis, &now))
    }

    fn wait(&mut self, what: &str) {
        if self.change.waiting_for.as_deref() != Some(what) {
            self.change.waiting_for = Some(what.to_owned());
            self.changes.show(&self.change);
        }
    }

    /// Takes the slot, records the intent with the approvers, and runs the change.
    async fn run(&mut self, monitor: &Arc<ClusterMonitor>, view: &ClusterView) -> Result<()> {
        let changes = self.changes;
        let saved = self.request()?.clone();
        let operator = saved.requester.operator();
        let mut change = self.change.clone();
        change.prepared = change::prepare(view, &change.action);
        change.checks = preflight::check(view, &change.action);
        change.waiting_for = None;
        if let SlotResult::Busy = changes.change_table.take_slot(&change).await? {
            self.wait(BUSY);
            return Ok(());
        }
        let verb = change.action.verb();
        let text = format!("{}.", change.title);
        let mut draft = Draft::by(&operator, EntryKind::Intent, verb, text);
        saved
            .request
            .add_to(&mut draft, &change.cluster, &change.action);
        draft.change = Some(change.id.clone());
        draft.seen = running::audited_state(view, &change.checks);
        draft.sent = serde_json::to_value(&change.prepared.step).unwrap_or(Value::Null);
        if let Some(approvals) = &change.approvals {
            draft.approvals.clone_from(&approvals.given);
        }
        let intent = match changes.core.log.begin(draft).await {
            Ok(intent) => intent,
            Err(error) => {
                changes.change_table.leave_slot(&change).await?;
                self.wait(NOT_WRITABLE);
                return Err(error.into());
            }
        };
        running::steps::end_running(&mut change, StepState::Done, changes.core.now());
        change.state = ChangeState::Running;
        change.intent_seq = Some(intent.seq());
        running::start(changes, monitor, change.clone(), operator, intent).await;
        self.change = change;
        Ok(())
    }
}

/// Why it is unknown whether the cluster has changed: there is no current status. That does not
/// void the change.
fn missing_status(view: &ClusterView, action: &Action) -> Vec<Check> {
    let mut checks = preflight::check(view, action);
    checks.retain(|check| {
        matches!(
            check.code,
            ReasonCode::NotPolledYet | ReasonCode::PollTooOld
        )
    });
    // Without any credential, a poll asks no member.
    let unreadable = view.issue(IssueCode::CredentialUnreadable);
    let unpolled = unreadable.filter(|issue| issue.severity == Severity::Critical);
    checks.extend(unpolled.map(|issue| Check {
        code: ReasonCode::NotPolledYet,
        level: Level::Refuse,
        axis: Axis::Availability,
        text: issue.text.clone(),
        subject: None,
    }));
    checks
}

/// The state that a decision is based on, without issues about other running changes.
pub(crate) fn preview_basis(view: &ClusterView, action: &Action) -> PreviewBasis {
    let mut checks = preflight::check(view, action);
    checks.retain(|check| check.code != ReasonCode::ChangeRunning);
    PreviewBasis::of(view, action, &checks)
}
