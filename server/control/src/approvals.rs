//! Approval by other people, for changes and plans alike: what needs it, who may give it, how long it
//! lasts, and what voids it.
//!
//! A request has no effect on its cluster until [`Pending::start`], which only this folder calls. Each vote
//! and each end is in the audit log before it takes effect.

use std::{collections::BTreeMap, sync::Arc};

use parking_lot::Mutex;
use quorate_audit_log::Draft;
use quorate_domain::{
    approval,
    approval::{Rule, Stage},
};
use quorate_limits::WAITING_APPROVALS;
use quorate_model::{
    Actor, ApprovalRequirement, Approvals, ClusterName, Issue, IssueCode, Needed, Severity, Verb,
};

use crate::{Access, ControlError, Core, Current, Monitor, Operator, Result, StepUp};

pub(crate) mod idempotency;
mod people;
mod progress;
mod subject;
mod votes;

pub(crate) use people::Requester;
pub(crate) use subject::{Pending, RequestEnd, Subject};
pub use votes::Decision;
pub(crate) use votes::Vote;

/// Which changes need approval.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ApprovalPolicy {
    pub rules: Vec<Rule>,
}

#[derive(Clone)]
pub(crate) struct ApprovalService {
    core: Arc<Core>,
    access: Access,
    step_up: StepUp,
    monitor: Monitor,
    pub(crate) policy: Arc<Current<ApprovalPolicy>>,
    /// By the ID of the change or the plan.
    waiting: Arc<Mutex<BTreeMap<String, WaitingRequest>>>,
}

#[derive(Clone)]
struct WaitingRequest {
    cluster: ClusterName,
    requested_by: Actor,
    notification: Issue,
}

impl ApprovalService {
    pub(crate) fn new(monitor: &Monitor, step_up: &StepUp, policy: ApprovalPolicy) -> Self {
        Self {
            core: Arc::clone(&monitor.core),
            access: monitor.access.clone(),
            step_up: step_up.clone(),
            monitor: monitor.clone(),
            policy: Arc::new(Current::new(policy)),
            waiting: Arc::default(),
        }
    }

    /// The strictest of the present rules for any of `verbs`.
    pub(crate) fn requirement(
        &self,
        cluster: &ClusterName,
        verbs: &[Verb],
    ) -> Option<ApprovalRequirement> {
        let (scope, policy) = (self.monitor.scope(cluster), self.policy.get());
        let (_, tags) = scope.get();
        verbs
            .iter()
            .filter_map(|verb| approval::demand(&policy.rules, cluster, tags, *verb))
            .reduce(ApprovalRequirement::strictest)
    }

    /// The present requirement, if `subject` has too few approvals for it.
    pub(crate) fn unmet_requirement(&self, subject: Subject<'_>) -> Option<ApprovalRequirement> {
        let given = subject.approvals().map_or(0, Approvals::count);
        self.requirement(subject.cluster(), &subject.verbs())
            .filter(|requirement| requirement.approvals > given)
    }

    /// The requirement for a preview, with the people who could approve.
    pub(crate) async fn preview(
        &self,
        operator: &Operator,
        cluster: &ClusterName,
        verbs: &[Verb],
    ) -> Result<Option<Needed>> {
        let Some(requirement) = self.requirement(cluster, verbs) else {
            return Ok(None);
        };
        Ok(Some(Needed {
            needed: requirement.approvals,
            from: self.approvers(operator, cluster).await?,
            expires_after_ms: requirement.expires_after_ms,
        }))
    }

    /// Refuses a new request if too many of this cluster or of this person wait already.
    pub(crate) async fn require_room(
        &self,
        cluster: &ClusterName,
        requester: &Requester,
    ) -> Result<()> {
        let mut waiting: Vec<_> = self.waiting.lock().values().cloned().collect();
        waiting.retain(|request| request.cluster == *cluster);
        let mut own = 0;
        for request in &waiting {
            own += u64::from(self.access.person(&request.requested_by).await? == requester.person);
        }
        let limit = &WAITING_APPROVALS;
        let whose = if limit.share.is_some_and(|share| own >= share.most) {
            format!("{own} of your")
        } else if waiting.len() >= limit.most_usize() {
            waiting.len().to_string()
        } else {
            return Ok(());
        };
        limit.count_reached();
        Err(ControlError::invalid(
            format!(
                "{whose} changes and plans are waiting for approval on this cluster, which is the limit"
            ),
            "Wait until some of them are approved, denied or cancelled.",
        ))
    }

    /// Writes the audit entry of a request, and returns its number. A restore after that entry voids the
    /// request.
    pub(crate) async fn record_request(
        &self,
        approvals: &mut Approvals,
        draft: Draft,
    ) -> Result<u64> {
        let seq = self.core.log.append(draft).await?.seq;
        approvals.seq = Some(seq);
        metrics::counter!("quorate_approvals_requested_total").increment(1);
        Ok(seq)
    }

    /// Call this with each new state of a change or a plan that may wait for approval.
    pub(crate) fn track(&self, subject: Subject<'_>) {
        let mut waiting = self.waiting.lock();
        let (Stage::Waiting, Some(approvals), Some(actor)) =
            (subject.stage(), subject.approvals(), subject.requested_by())
        else {
            waiting.remove(subject.id());
            return;
        };
        let request = WaitingRequest {
            cluster: subject.cluster().clone(),
            requested_by: actor.clone(),
            notification: Issue::new(
                IssueCode::ApprovalNeeded,
                None,
                approvals.requested_at,
                Severity::Warning,
                subject.call_for_approval(approvals),
            ),
        };
        waiting.insert(subject.id().to_owned(), request);
    }

    /// One for each request that waits. They are not among the issues of their clusters, whose state a
    /// request must not change.
    pub(crate) fn notifications(&self) -> Vec<(ClusterName, Issue)> {
        self.waiting
            .lock()
            .values()
            .map(|request| (request.cluster.clone(), request.notification.clone()))
            .collect()
    }
}

/// Progress as text, for the interface and for scripts.
pub(crate) fn waiting_for(approvals: &Approvals) -> String {
    format!(
        "approval: {} of {}, until {}",
        approvals.count(),
        approvals.needed,
        approvals.until.in_words()
    )
}
