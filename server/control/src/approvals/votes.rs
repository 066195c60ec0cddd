//! Approving and denying: who may, and what it does. Every rejection is recorded.

use quorate_audit_log::{Draft, escape};
use quorate_domain::approval::{ApprovalContext, Objection, Stage};
use quorate_model::{
    Approval, Permission,
    audit::{AuditAction, Outcome},
};

use super::{ApprovalService, Pending, Subject, progress::approvals_of};
use crate::{
    ControlError, Operator, Result,
    auth::step_up::{ProofId, ProtectedAction, add_evidence},
    wording,
};

const MAX_REASON_LENGTH: usize = 500;

/// A user's decision on a change or a plan.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Decision {
    /// Required for a denial.
    pub reason: String,
    /// Digest of what the user was shown. If set, it must match.
    pub digest: Option<String>,
}

impl Decision {
    /// The ID of the change or the plan, and the decision, that a step-up proof was given for.
    pub(crate) fn of_proof(protected_action: &ProtectedAction) -> Result<(&str, Self)> {
        let (id, basis, reason) = match protected_action {
            ProtectedAction::Approve {
                change,
                basis,
                reason,
                ..
            } => (&change.0, basis, reason),
            ProtectedAction::ApprovePlan {
                plan,
                basis,
                reason,
                ..
            }
            | ProtectedAction::ResumePlan {
                plan,
                basis,
                reason,
                ..
            } => (plan, basis, reason),
            _ => {
                return Err(ControlError::Internal {
                    doing: "reading the decision of a proof",
                });
            }
        };
        let decision = Self {
            reason: reason.clone().unwrap_or_default(),
            digest: Some(basis.clone()),
        };
        Ok((id, decision))
    }

    pub(crate) fn validate(&self, subject: Subject<'_>) -> Result<()> {
        // The limit is for the text as it was sent, like `maxLength` in the description of the API.
        let is_too_long = self.reason.chars().count() > MAX_REASON_LENGTH;
        let reason = if is_too_long {
            &self.reason
        } else {
            self.reason.trim()
        };
        escape::readable("reason", reason, MAX_REASON_LENGTH)?;
        match self.digest.as_deref().zip(subject.digest()) {
            Some((seen, own)) if seen != own => Err(ControlError::invalid(
                "the digest belongs to another change or plan",
                "Nothing was done. Read it again and send its digest, or leave the digest out.",
            )),
            _ => Ok(()),
        }
    }

    /// The reason for the audit log; `None` if it is empty or too long.
    pub(crate) fn audited_reason(&self) -> Option<String> {
        let reason = self.reason.trim();
        let fits = (1..=MAX_REASON_LENGTH).contains(&reason.chars().count());
        fits.then(|| reason.to_owned())
    }

    /// The audit entry about a rejection of this decision.
    pub(crate) fn rejection(
        &self,
        subject: Subject<'_>,
        operator: &Operator,
        action: AuditAction,
        error: &ControlError,
    ) -> Draft {
        let text = match error {
            ControlError::NotAllowed { needs } => {
                wording::not_allowed(action, Some(subject.cluster()), needs)
            }
            other => other.audit_text(),
        };
        Draft {
            text,
            reason: self.audited_reason(),
            ..subject.draft(Some(operator), action, Outcome::Refused, "")
        }
    }
}

/// One person's approval or denial.
pub(crate) struct Vote {
    pub(crate) operator: Operator,
    decision: Decision,
    is_approval: bool,
    proof: Option<ProofId>,
}

impl Vote {
    pub(crate) fn approve(
        operator: &Operator,
        decision: &Decision,
        proof: Option<ProofId>,
    ) -> Self {
        Self {
            operator: operator.clone(),
            decision: decision.clone(),
            is_approval: true,
            proof,
        }
    }

    pub(crate) fn deny(operator: &Operator, decision: &Decision) -> Self {
        Self {
            is_approval: false,
            ..Self::approve(operator, decision, None)
        }
    }
}

impl ApprovalService {
    /// The checks of a vote that need no lock. Call it first, so that only approvers can wait for the lock.
    pub(crate) async fn admit(&self, subject: Subject<'_>, vote: &Vote) -> Result<()> {
        let scope = self.monitor.scope(subject.cluster());
        if !self
            .access
            .has_permission(&vote.operator, Permission::Approve, Some(scope.get()))
            .await?
        {
            let needs = wording::roles(Permission::Approve);
            return self
                .reject(subject, vote, ControlError::NotAllowed { needs })
                .await;
        }
        vote.decision.validate(subject)?;
        if !vote.is_approval && vote.decision.audited_reason().is_none() {
            return Err(ControlError::invalid(
                "a reason is missing",
                "Give a short reason. It is saved in the audit log.",
            ));
        }
        if subject.stage() != Stage::Waiting {
            return self.reject(subject, vote, subject.not_waiting()).await;
        }
        Ok(())
    }

    /// A denial is final. The last required approval starts the work. A change or a recovery repeats its checks
    /// then, and another plan before each step.
    pub(crate) async fn vote(&self, pending: &mut dyn Pending, vote: &Vote) -> Result<()> {
        // Waiting for the lock may have taken a while.
        self.admit(pending.subject(), vote).await?;
        if self.is_late(pending.subject()) {
            self.expire(pending).await?;
        }
        if let Some(error) = self.objection(pending, vote).await? {
            return self.reject(pending.subject(), vote, error).await;
        }
        if vote.is_approval {
            self.approve(pending, vote).await
        } else {
            self.deny(pending, vote).await
        }
    }

    async fn objection(&self, pending: &dyn Pending, vote: &Vote) -> Result<Option<ControlError>> {
        let subject = pending.subject();
        let Some((requester, approvals)) = pending.requester().zip(subject.approvals()) else {
            return Ok(Some(subject.not_waiting()));
        };
        let person = self.access.person(&vote.operator.actor).await?;
        let mut others = Vec::new();
        for approval in &approvals.given {
            others.push(self.access.person(&approval.by).await?);
        }
        let context = ApprovalContext {
            stage: subject.stage(),
            until: approvals.until,
            requester: &requester.person,
            approved: &others,
        };
        let objection = if vote.is_approval {
            context.approval_objection(&person, self.core.now())
        } else {
            context.decision_objection(&person, self.core.now())
        };
        others.push(requester.person.clone());
        Ok(match objection {
            Some(Objection::NotWaiting | Objection::TooLate) => Some(subject.not_waiting()),
            Some(Objection::OwnRequest) => Some(ControlError::OwnRequest),
            Some(Objection::AlreadyApproved) => Some(ControlError::AlreadyApproved),
            None if vote.is_approval && self.counts_as_one_of(&person, &others).await? => {
                Some(ControlError::AnotherPersonNeeded {
                    what: "you count as the same person as the requester or an approver, because one of you recently used a sign-in link that the other created".to_owned(),
                    hint: "Nothing was done. Ask another user with the role approver on this cluster.",
                })
            }
            None => None,
        })
    }

    async fn approve(&self, pending: &mut dyn Pending, vote: &Vote) -> Result<()> {
        self.remove_lapsed(pending).await?;
        let moved = match pending.differences().await {
            Ok(moved) => moved,
            Err(error) => return self.reject(pending.subject(), vote, error).await,
        };
        if !moved.is_empty() {
            self.void(pending, &moved).await?;
            return Err(ControlError::Moved { moved });
        }
        let subject = pending.subject();
        let operator = &vote.operator;
        let reason = vote.decision.audited_reason();
        let protected_action = subject.protected_approval(reason.clone());
        let proved = self
            .step_up
            .require(operator, &protected_action, vote.proof.as_ref())
            .await?;
        let mut draft = Draft {
            text: format!(
                "{} approved: {}.",
                operator.actor.name,
                wording::clause(subject.title())
            ),
            reason: reason.clone(),
            seen: pending.cluster_state(),
            ..subject.draft(
                Some(operator),
                AuditAction::Approved,
                Outcome::Succeeded,
                "",
            )
        };
        add_evidence(&mut draft, proved.as_ref());
        let mut approvals = approvals_of(subject)?.clone();
        let seq = self.core.log.append(draft.clone()).await?.seq;
        let at = self.core.now();
        approvals.given.push(Approval {
            by: operator.actor.clone(),
            at,
            reason: reason.unwrap_or_default(),
            seq,
        });
        if approvals.is_complete()
            && let Some(requirement) = self.requirement(subject.cluster(), &subject.verbs())
        {
            approvals.until = at.plus_ms(requirement.execute_within_ms);
        }
        if let Err(error) = pending.save(approvals).await {
            self.core.record_not_done(draft, seq, &error).await;
            return Err(error);
        }
        // The approval counts, and the start is tried again until the request expires.
        if let Err(error) = self.advance(pending).await {
            tracing::warn!(%error, id = pending.subject().id(), "cannot start approved work yet");
        }
        Ok(())
    }

    async fn deny(&self, pending: &mut dyn Pending, vote: &Vote) -> Result<()> {
        let name = &vote.operator.actor.name;
        let reason = vote.decision.reason.trim();
        let text = format!("Denied by {name}: {}.", wording::clause(reason));
        let draft = Draft {
            reason: vote.decision.audited_reason(),
            ..pending.subject().draft(
                Some(&vote.operator),
                AuditAction::Denied,
                Outcome::Refused,
                &text,
            )
        };
        self.end(pending, Stage::Denied, text, draft).await
    }

    /// Records `error`, and returns it.
    async fn reject(&self, subject: Subject<'_>, vote: &Vote, error: ControlError) -> Result<()> {
        let action = if vote.is_approval {
            AuditAction::Approve
        } else {
            AuditAction::Deny
        };
        let draft = vote
            .decision
            .rejection(subject, &vote.operator, action, &error);
        self.core.refused(draft).await;
        Err(error)
    }
}
