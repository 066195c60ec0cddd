//! Approving, denying and cancelling: what a user's decision does to a waiting change. `checks` has
//! the conditions.

use std::sync::Arc;

use quorate_audit_log::Draft;
use quorate_domain::{
    action::Verb,
    approval::{Act, ApprovalContext, Objection, Stage},
    audit::{EntryKind, Outcome},
    job::{Change, ChangeId, ChangeState},
};

use super::{
    ApprovalRequest, audit_fields, ending::ChangeEnd, execution::missing_status, new_approval,
    waiting_for,
};
use crate::{
    Changes, ControlError, Operator, Result,
    auth::step_up::{Evidence, ProofId, ProtectedAction, add_evidence},
    base::detached,
    monitor::{ClusterMonitor, POLL_WAIT},
    wording,
};

mod checks;

/// A user's decision on a waiting change.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Decision {
    /// Required for a denial.
    pub reason: String,
    /// Digest of what the user was shown. If set, it must match the change.
    pub digest: Option<String>,
}

/// A decision that is being processed.
struct DecisionTask {
    changes: Changes,
    /// The decision, as audit entries of a rejection name it: `approve`, `deny` or `cancel`.
    action: &'static str,
    operator: Operator,
    id: ChangeId,
    decision: Decision,
    proof: Option<ProofId>,
}

/// A change that can be decided on, and its cluster.
struct PendingChange {
    change: Change,
    approval_request: ApprovalRequest,
    monitor: Arc<ClusterMonitor>,
    /// The person who decides.
    person: String,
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
        let task = DecisionTask::new(self, "approve", operator, (id, decision));
        run(task.approve()).await
    }

    /// Like [`Changes::approve`], with a step-up proof for exactly this approval. This call
    /// consumes the proof.
    ///
    /// # Errors
    /// Those of [`Changes::approve`]; `StepUpNeeded` with a new challenge if the proof is invalid.
    pub async fn approve_with_proof(
        &self,
        operator: &Operator,
        proof: ProofId,
        protected_action: &ProtectedAction,
    ) -> Result<Change> {
        let ProtectedAction::Approve {
            change,
            basis,
            reason,
        } = protected_action
        else {
            return Err(ControlError::Internal {
                doing: "approving what is no approval",
            });
        };
        let decision = Decision {
            reason: reason.clone().unwrap_or_default(),
            digest: Some(basis.clone()),
        };
        let mut task = DecisionTask::new(self, "approve", operator, (change.0.as_str(), &decision));
        task.proof = Some(proof);
        run(task.approve()).await
    }

    /// Denies another person's change. This is final.
    ///
    /// # Errors
    /// As [`Changes::approve`], except `AlreadyApproved` and `Moved`.
    pub async fn deny(&self, operator: &Operator, id: &str, decision: &Decision) -> Result<Change> {
        let task = DecisionTask::new(self, "deny", operator, (id, decision));
        run(task.deny()).await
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
        let task = DecisionTask::new(self, "cancel", operator, (id, decision));
        run(task.cancel()).await
    }
}

async fn run(deciding: impl Future<Output = Result<Change>> + Send + 'static) -> Result<Change> {
    detached("deciding on an approval", deciding).await
}

impl DecisionTask {
    fn new(
        changes: &Changes,
        action: &'static str,
        operator: &Operator,
        (id, decision): (&str, &Decision),
    ) -> Self {
        Self {
            changes: changes.clone(),
            action,
            operator: operator.clone(),
            id: ChangeId(id.to_owned()),
            decision: Decision {
                reason: decision.reason.trim().to_owned(),
                digest: decision.digest.clone(),
            },
            proof: None,
        }
    }

    async fn approve(self) -> Result<Change> {
        let changes = &self.changes;
        let change = self.may_approve().await?;
        self.validate_decision(&change, false)?;
        let monitor = self.monitor(&change).await?;
        let deciding = monitor.decision_lock.lock().await;
        // Waiting for the lock may have taken a while, so check again.
        self.may_approve().await?;
        let mut pending = self.pending_change(&monitor).await?;
        let context = pending.context();
        let objection = context.approval_objection(&pending.person, changes.core.now());
        self.reject_objection(&pending, objection).await?;
        self.require_another_person(&pending).await?;
        // Approvals of people who have lost the permission must not start the change.
        changes
            .remove_lapsed_approvals(&monitor, &mut pending.change, &mut pending.approval_request)
            .await?;
        monitor.poll(POLL_WAIT).await;
        let view = monitor.view(changes.core.now());
        let checks = missing_status(&view, &pending.change.action);
        if !checks.is_empty() {
            let error = ControlError::Refused { checks };
            return Err(self.rejected(&pending.change, error).await);
        }
        let moved = changes.differences_since(&monitor, &pending.change, &pending.approval_request);
        if !moved.is_empty() {
            changes.end_void(&monitor, pending.change, &moved).await?;
            return Err(ControlError::Moved { moved });
        }
        let proved = self.proved(&pending.change).await?;
        let change = self.add(&mut pending, proved).await?;
        let needed = change.approvals.as_ref().map_or(0, |it| it.needed);
        let given = pending.approval_request.approved.len();
        if given < usize::try_from(needed).unwrap_or(usize::MAX) {
            return Ok(change);
        }
        let begun = changes.begin_approved(&monitor, change.clone()).await;
        drop(deciding);
        // A temporary obstacle is retried until the change expires; the change shows the reason.
        Ok(begun.unwrap_or_else(|error| {
            tracing::warn!(%error, change = %change.id, "cannot start an approved change yet");
            changes.cache.get(&change.id).unwrap_or(change)
        }))
    }

    /// Writes the audit entry first, then the row.
    async fn add(&self, pending: &mut PendingChange, proved: Option<Evidence>) -> Result<Change> {
        let core = &self.changes.core;
        let mut draft = self.draft(&pending.change, "approved", EntryKind::Console);
        draft.outcome = Some(Outcome::Succeeded);
        draft.text = format!(
            "{} approved: {}.",
            self.operator.actor.name,
            wording::clause(&pending.change.title)
        );
        let view = pending.monitor.view(core.now());
        draft.seen = crate::changes::jobs::audited_state(&view, &[]);
        add_evidence(&mut draft, proved.as_ref());
        let entry = core.log.append(draft.clone()).await?;
        let (mut change, mut approval_request) =
            (pending.change.clone(), pending.approval_request.clone());
        let now = core.now();
        approval_request.approved.push(pending.person.clone());
        if let Some(approvals) = &mut change.approvals {
            let approval = new_approval(&self.operator, now, &self.decision.reason, entry.seq);
            approvals.given.push(approval);
            let last =
                approval_request.approved.len() >= usize::try_from(approvals.needed).unwrap_or(0);
            let act = if last { Act::ApproveLast } else { Act::Approve };
            let stage = Stage::of(change.state).after(act);
            change.state = stage.unwrap_or(Stage::Waiting).shown();
            if last {
                approvals.until = now.plus_ms(approval_request.execute_within_ms);
            }
            change.waiting_for = Some(waiting_for(approvals));
        }
        let stored = self
            .changes
            .change_table
            .save_approval_request(&change, &approval_request);
        if let Err(error) = stored.await {
            core.record_not_done(draft, entry.seq, &error).await;
            return Err(error);
        }
        pending.approval_request = approval_request;
        self.changes.show(&pending.monitor, &change);
        Ok(change)
    }

    async fn deny(self) -> Result<Change> {
        let change = self.may_approve().await?;
        self.validate_decision(&change, true)?;
        let monitor = self.monitor(&change).await?;
        let _deciding = monitor.decision_lock.lock().await;
        self.may_approve().await?;
        let pending = self.pending_change(&monitor).await?;
        let context = pending.context();
        let objection = context.decision_objection(&pending.person, self.changes.core.now());
        self.reject_objection(&pending, objection).await?;
        let mut draft = self.draft(&pending.change, "denied", EntryKind::Refusal);
        draft.outcome = Some(Outcome::Refused);
        let (name, reason) = (&self.operator.actor.name, &self.decision.reason);
        let text = format!("Denied by {name}: {}.", wording::clause(reason));
        draft.text = format!("{}: {text}", pending.change.title);
        let end = ChangeEnd {
            stage: Stage::Denied,
            text,
            draft,
            denied_by: Some((self.operator.clone(), reason.clone())),
        };
        self.changes
            .end_unstarted(&monitor, pending.change, end)
            .await
    }

    async fn cancel(self) -> Result<Change> {
        let change = self.may_cancel().await?;
        self.validate_decision(&change, false)?;
        if change.state == ChangeState::Running && change.action.verb() == Verb::AddLearner {
            return self.cancel_wait(&change).await;
        }
        let monitor = self.monitor(&change).await?;
        let _deciding = monitor.decision_lock.lock().await;
        self.may_cancel().await?;
        let pending = self.pending_change(&monitor).await?;
        let stage = Stage::of(pending.change.state);
        let is_over = stage.after(Act::Withdraw).is_none();
        let objection = is_over.then_some(Objection::NotWaiting);
        self.reject_objection(&pending, objection).await?;
        let mut draft = self.draft(&pending.change, "change_cancelled", EntryKind::Console);
        draft.outcome = Some(Outcome::Succeeded);
        let text = format!(
            "Cancelled by {} before anything was sent.",
            self.operator.actor.name
        );
        draft.text = format!("{}: {text}", pending.change.title);
        let end = ChangeEnd {
            stage: Stage::Withdrawn,
            text,
            draft,
            denied_by: None,
        };
        self.changes
            .end_unstarted(&monitor, pending.change, end)
            .await
    }

    /// A wait for people may take an hour, in which no other change could repair the cluster.
    async fn cancel_wait(&self, change: &Change) -> Result<Change> {
        let mut draft = self.draft(change, "change_wait_cancelled", EntryKind::Console);
        draft.outcome = Some(Outcome::Succeeded);
        let (title, name) = (&change.title, &self.operator.actor.name);
        draft.text = format!("{title}: {name} cancelled the wait for the result.");
        self.changes.core.log.append(draft).await?;
        self.changes.cancel_wait(&change.id).await
    }

    fn draft(&self, change: &Change, action: &str, kind: EntryKind) -> Draft {
        let mut draft = self.about(Draft::by(&self.operator, kind, action, ""), change);
        draft.sent = audit_fields(change);
        draft
    }
}

impl PendingChange {
    fn context(&self) -> ApprovalContext<'_> {
        let until = self.change.approvals.as_ref().map(|it| it.until);
        ApprovalContext {
            stage: Stage::of(self.change.state),
            until: until.unwrap_or_default(),
            requester: &self.approval_request.person,
            approved: &self.approval_request.approved,
        }
    }
}
