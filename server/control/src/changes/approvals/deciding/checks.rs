//! Who can decide on a waiting change, and which decisions are rejected. Every rejection is recorded.

use std::sync::Arc;

use quorate_audit_log::{Draft, escape};
use quorate_domain::{approval::Objection, job::Change, permission::Permission};

use super::{DecisionTask, PendingChange};
use crate::{
    ControlError, Result,
    auth::step_up::{Evidence, ProtectedAction},
    changes::approvals::is_waiting_for_approval,
    monitor::ClusterMonitor,
    wording,
};

const MAX_REASON_LENGTH: usize = 500;

impl DecisionTask {
    /// The change, if the user can see it and approve on its cluster.
    pub(super) async fn may_approve(&self) -> Result<Change> {
        let (access, permission) = (&self.changes.access, Permission::Approve);
        let change = self.changes.get(&self.operator, &self.id.0).await?;
        let scope = self.changes.monitor.scope(&change.cluster);
        let place = Some(scope.get());
        if access
            .has_permission(&self.operator, permission, place)
            .await?
        {
            return Ok(change);
        }
        Err(self.not_allowed(&change, permission).await)
    }

    /// The change, if the user requested it or administers its cluster.
    pub(super) async fn may_cancel(&self) -> Result<Change> {
        let (access, permission) = (&self.changes.access, Permission::Administer);
        let change = self.changes.get(&self.operator, &self.id.0).await?;
        let person = access.person(&self.operator.actor).await?;
        let request = self.changes.change_table.approval_request(&self.id).await?;
        let is_requester = match request {
            Some(request) => request.person == person,
            None => change.requested_by.subject == self.operator.actor.subject,
        };
        let may = if is_requester {
            access.current_grants(&self.operator).await?.is_some()
        } else {
            let scope = self.changes.monitor.scope(&change.cluster);
            let place = Some(scope.get());
            access
                .has_permission(&self.operator, permission, place)
                .await?
        };
        if may {
            return Ok(change);
        }
        Err(self.not_allowed(&change, permission).await)
    }

    async fn not_allowed(&self, change: &Change, permission: Permission) -> ControlError {
        let needs = wording::roles(permission);
        let text = wording::not_allowed(self.action, Some(&change.cluster), &needs);
        self.record_rejection(change, text).await;
        ControlError::NotAllowed { needs }
    }

    pub(super) fn validate_decision(&self, change: &Change, needs_reason: bool) -> Result<()> {
        let reason = &self.decision.reason;
        if needs_reason && reason.is_empty() {
            return Err(ControlError::invalid(
                "a reason is missing",
                "Give a short reason. It is saved in the audit log.",
            ));
        }
        escape::readable("reason", reason, MAX_REASON_LENGTH)?;
        let own = change.approvals.as_ref().map(|it| it.digest.as_str());
        match &self.decision.digest {
            Some(seen) if own.is_some_and(|own| own != seen) => Err(ControlError::invalid(
                "the digest belongs to another version of this change",
                "Read the change again and send its `approvals.digest`, or leave the field out.",
            )),
            _ => Ok(()),
        }
    }

    /// The cluster of a change that waits.
    pub(super) async fn monitor(&self, change: &Change) -> Result<Arc<ClusterMonitor>> {
        let monitors = &self.changes.monitor;
        if is_waiting_for_approval(change)
            && let Some(monitor) = monitors.monitor_of(&change.cluster, change.group.as_deref())
        {
            return Ok(monitor);
        }
        Err(self.not_waiting(change).await)
    }

    async fn not_waiting(&self, change: &Change) -> ControlError {
        let state = change.state;
        self.rejected(change, ControlError::NotWaiting { state })
            .await
    }

    /// The current state, read under the lock.
    pub(super) async fn pending_change(
        &self,
        monitor: &Arc<ClusterMonitor>,
    ) -> Result<PendingChange> {
        let change = self.changes.find(&self.id).await?;
        let request = self.changes.change_table.approval_request(&self.id).await?;
        let Some(approval_request) = request.filter(|_| is_waiting_for_approval(&change)) else {
            return Err(self.not_waiting(&change).await);
        };
        Ok(PendingChange {
            change,
            approval_request,
            monitor: Arc::clone(monitor),
            person: self.changes.access.person(&self.operator.actor).await?,
        })
    }

    pub(super) async fn reject_objection(
        &self,
        pending: &PendingChange,
        objection: Option<Objection>,
    ) -> Result<()> {
        let error = match objection {
            None => return Ok(()),
            Some(Objection::NotWaiting) => ControlError::NotWaiting {
                state: pending.change.state,
            },
            Some(Objection::TooLate) => {
                let change = pending.change.clone();
                let ended = self.changes.end_expired(&pending.monitor, change);
                ControlError::NotWaiting {
                    state: ended.await?.state,
                }
            }
            Some(Objection::OwnRequest) => ControlError::OwnRequest,
            Some(Objection::AlreadyApproved) => ControlError::AlreadyApproved,
        };
        Err(self.rejected(&pending.change, error).await)
    }

    pub(super) async fn require_another_person(&self, pending: &PendingChange) -> Result<()> {
        let request = &pending.approval_request;
        let required = self.changes.require_another_person(
            &pending.person,
            &request.person,
            &request.approved,
        );
        match required.await {
            Err(error @ ControlError::AnotherPersonNeeded { .. }) => {
                Err(self.rejected(&pending.change, error).await)
            }
            other => other,
        }
    }

    /// Checks the step-up proof, if an approval requires one.
    pub(super) async fn proved(&self, change: &Change) -> Result<Option<Evidence>> {
        let reason = &self.decision.reason;
        let basis = change.approvals.as_ref().map(|it| it.digest.clone());
        let protected_action = ProtectedAction::Approve {
            change: change.id.clone(),
            basis: basis.unwrap_or_default(),
            reason: Some(reason.clone()).filter(|reason| !reason.is_empty()),
        };
        self.changes
            .step_up
            .require(&self.operator, &protected_action, self.proof.as_ref())
            .await
    }

    /// Records that the decision is rejected because of `error`, and returns `error`.
    pub(super) async fn rejected(&self, change: &Change, error: ControlError) -> ControlError {
        self.record_rejection(change, error.audit_text()).await;
        error
    }

    async fn record_rejection(&self, change: &Change, text: String) {
        let draft = Draft::refusal(&self.operator, self.action, text);
        self.changes.core.refused(self.about(draft, change)).await;
    }

    /// Adds the change, and the reason of the decision if it is valid.
    pub(super) fn about(&self, draft: Draft, change: &Change) -> Draft {
        let mut draft = draft.of_change(change);
        draft.ticket.clone_from(&change.ticket);
        let reason = &self.decision.reason;
        let fits = (1..=MAX_REASON_LENGTH).contains(&reason.chars().count());
        draft.reason = fits.then(|| reason.clone());
        draft
    }
}
