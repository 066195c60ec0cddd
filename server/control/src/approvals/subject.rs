//! Everything in which the approval of a change differs from that of a plan.

use async_trait::async_trait;
use quorate_audit_log::Draft;
use quorate_domain::{approval::Stage, plan, text};
use quorate_model::{
    Actor, Approval, Approvals, Change, ClusterName, Plan, Statement, Verb,
    audit::{AuditAction, Entry, EntryKind, Filter, Outcome},
};
use serde_json::{Value, json};

use super::Requester;
use crate::{
    ControlError, Operator, Result,
    auth::step_up::{ProtectedAction, steps_of},
};

/// A change or a plan that waits. Its owner holds the lock that keeps others from changing it, so only one of
/// two concurrent approvals is the last.
#[async_trait]
pub(crate) trait Pending: Send + Sync {
    fn subject(&self) -> Subject<'_>;

    /// `None` if it was unreadable. The request can then only end.
    fn requester(&self) -> Option<&Requester>;

    /// How the cluster differs from what the approvers were shown, one sentence each.
    async fn differences(&self) -> Result<Vec<String>>;

    /// The last known state of the cluster, for audit entries.
    fn cluster_state(&self) -> Value;

    async fn save(&mut self, approvals: Approvals) -> Result<()>;

    /// Starts it, or shows what it still waits for. Returns the reasons if it can never start.
    async fn start(&mut self) -> Result<Vec<String>>;

    /// The audit log has the end already.
    async fn end(&mut self, end: RecordedEnd) -> Result<()>;
}

/// How a request has ended without starting.
pub(crate) struct RecordedEnd {
    pub(crate) stage: Stage,
    pub(crate) text: String,
    /// The number of its audit entry.
    pub(crate) seq: u64,
    pub(crate) denial: Option<Approval>,
}

/// What is to be approved.
#[derive(Clone, Copy)]
pub(crate) enum Subject<'a> {
    Change(&'a Change),
    Plan(&'a Plan),
}

impl<'a> Subject<'a> {
    pub(super) fn id(self) -> &'a str {
        match self {
            Self::Change(change) => &change.id.0,
            Self::Plan(plan) => &plan.id,
        }
    }

    pub(super) fn title(self) -> &'a str {
        match self {
            Self::Change(change) => &change.title,
            Self::Plan(plan) => &plan.title,
        }
    }

    pub(super) const fn cluster(self) -> &'a ClusterName {
        match self {
            Self::Change(change) => &change.cluster,
            Self::Plan(plan) => &plan.cluster,
        }
    }

    pub(super) fn requested_by(self) -> Option<&'a Actor> {
        match self {
            Self::Change(change) => Some(&change.requested_by),
            Self::Plan(plan) => plan.actor(),
        }
    }

    pub(super) const fn approvals(self) -> Option<&'a Approvals> {
        match self {
            Self::Change(change) => change.approvals.as_ref(),
            Self::Plan(plan) => plan.approvals.as_ref(),
        }
    }

    pub(super) fn digest(self) -> Option<&'a str> {
        match self {
            Self::Change(_) => Some(&self.approvals()?.digest),
            Self::Plan(plan) => Some(&plan.digest),
        }
    }

    /// What it has yet to do.
    pub(super) fn verbs(self) -> Vec<Verb> {
        match self {
            Self::Change(change) => vec![change.action.verb()],
            Self::Plan(plan) => plan::remaining_verbs(plan),
        }
    }

    pub(crate) fn stage(self) -> Stage {
        match self {
            Self::Change(change) if !change.has_own_approvals() => Stage::Begun,
            Self::Change(change) => Stage::of(change.state),
            Self::Plan(plan) => Stage::of_plan(plan),
        }
    }

    /// Whether it waits for approvals, or is approved and has not started.
    pub(crate) fn is_pending(self) -> bool {
        matches!(self.stage(), Stage::Waiting | Stage::Approved)
    }

    pub(crate) fn not_waiting(self) -> ControlError {
        match self {
            Self::Change(change) => ControlError::NotWaiting {
                state: change.state,
            },
            Self::Plan(_) => ControlError::WrongState {
                what: "this plan is not waiting for approval".to_owned(),
                hint: "Nothing was done. Read the plan again to see its state.",
            },
        }
    }

    /// What follows if the request expires or is void.
    pub(super) fn consequence(self) -> &'static str {
        match self {
            Self::Plan(plan) if plan.has_started() => "Resume the plan to request approval again.",
            Self::Change(_) | Self::Plan(_) => "Nothing was sent.",
        }
    }

    pub(super) fn call_for_approval(self, approvals: &Approvals) -> Statement {
        match self {
            Self::Change(change) => text::change_needs_approval(change, approvals),
            Self::Plan(plan) => text::plan_needs_approval(plan, approvals),
        }
    }

    /// An approval of it, for step-up.
    pub(super) fn protected_approval(self, reason: Option<String>) -> ProtectedAction {
        let basis = self.digest().unwrap_or_default().to_owned();
        match self {
            Self::Change(change) => ProtectedAction::Approve {
                change: change.id.clone(),
                basis,
                reason,
                steps: vec![format!("{} in {}", change.title, change.cluster)],
            },
            Self::Plan(plan) => ProtectedAction::ApprovePlan {
                plan: plan.id.clone(),
                basis,
                reason,
                steps: steps_of(plan),
            },
        }
    }

    /// An audit entry about it: by `operator`, or by Quorate. `action` is the one for a change.
    pub(crate) fn draft(
        self,
        operator: Option<&Operator>,
        action: AuditAction,
        outcome: Outcome,
        what: &str,
    ) -> Draft {
        let action = match (self, action) {
            (Self::Plan(_), AuditAction::Approved) => AuditAction::PlanApproved,
            (Self::Plan(_), AuditAction::Denied) => AuditAction::PlanDenied,
            (Self::Plan(_), AuditAction::Approve | AuditAction::Deny) => AuditAction::Plan,
            _ => action,
        };
        let text = format!("{}: {what}", self.title());
        let mut draft = match operator {
            Some(operator) => Draft::by(operator, EntryKind::Console, action, text),
            None => Draft::console(action, text),
        };
        if outcome == Outcome::Refused {
            draft.kind = EntryKind::Refusal;
        }
        let (reason, ticket) = match self {
            Self::Change(change) => {
                draft = draft.of_change(change);
                (&change.reason, &change.ticket)
            }
            Self::Plan(plan) => {
                draft.cluster = Some(plan.cluster.clone());
                draft.group = plan.group.clone();
                (&plan.reason, &plan.ticket)
            }
        };
        Draft {
            outcome: Some(outcome),
            reason: Some(reason.clone()),
            ticket: ticket.clone(),
            sent: self.audit_fields(),
            ..draft
        }
    }

    /// What is approved, and the progress.
    pub(crate) fn audit_fields(self) -> Value {
        let (key, value) = match self {
            Self::Change(change) => ("step", json!(change.prepared.step)),
            Self::Plan(plan) => ("plan", json!(plan.id)),
        };
        let approvals = self.approvals();
        json!({
            key: value,
            "digest": self.digest(),
            "needed": approvals.map(|approvals| approvals.needed),
            "given": approvals.map(Approvals::count),
            "until": approvals.map(|approvals| approvals.until),
        })
    }

    /// Selects at least the entries for which [`Subject::has_entry`] holds.
    pub(super) fn audit_filter(self) -> Filter {
        let mut filter = Filter::default();
        match self {
            Self::Change(change) => filter.change = Some(change.id.0.clone()),
            Self::Plan(plan) => filter.cluster = Some(plan.cluster.to_string()),
        }
        filter
    }

    pub(super) fn has_entry(self, entry: &Entry) -> bool {
        match self {
            Self::Change(change) => entry.change.as_ref() == Some(&change.id),
            Self::Plan(plan) => entry.sent.get("plan").is_some_and(|id| *id == plan.id),
        }
    }
}
