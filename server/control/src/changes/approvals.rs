//! Approval by other people. A change that needs it waits in the store, without using its cluster's
//! slot, until enough people have approved it. Then it starts immediately, with every check
//! repeated.
//!
//! The domain crate decides what is allowed when. Every decision and every end is recorded before
//! it takes effect. All of this runs under the cluster's `deciding` lock, so that only one of two
//! concurrent approvals is the last.

use std::sync::Arc;

use quorate_audit_log::Draft;
use quorate_domain::{
    approval::{self, Approval, ApprovalRequirement, Approvals, Bound, Needed, Rule, Stage},
    audit::{Actor, Source},
    change::{Preview, PreviewBasis, StepText},
    job::{Change, StepRecord, StepState},
    permission::{Grant, Permission, allows},
    text,
    timestamp::Timestamp,
};
use quorate_limits::WAITING_APPROVALS;
use serde::{Deserialize, Serialize};

use super::jobs;
use crate::{
    ChangeParameters, Changes, ControlError, Operator, Result, monitor::ClusterMonitor, secrets,
};

mod background;
mod deciding;
mod ending;
mod execution;
mod people;

pub(crate) use background::{restore, run};
pub use deciding::Decision;
pub(crate) use execution::preview_basis;

/// Maximum number of approvers whose names a preview lists.
const MAX_NAMES: usize = 12;

/// Which changes need approval.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ApprovalPolicy {
    pub rules: Vec<Rule>,
}

/// Extra data that the store keeps for a change that needs approval: everything needed to run it
/// later on behalf of its requester.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct ApprovalRequest {
    pub(crate) actor: Actor,
    pub(crate) grants: Vec<Grant>,
    pub(crate) source: Source,
    /// For an emergency sign-in: hash of the session ID.
    pub(crate) emergency: Option<String>,
    /// The person behind the actor.
    pub(crate) person: String,
    pub(crate) request: ChangeParameters,
    /// The cluster state that the request was based on.
    pub(crate) basis: PreviewBasis,
    pub(crate) execute_within_ms: u64,
    /// The people behind the approvals, in the same order.
    pub(crate) approved: Vec<String>,
}

impl ApprovalRequest {
    /// The requester, with the permissions they had then.
    pub(crate) fn operator(&self) -> Operator {
        Operator {
            actor: self.actor.clone(),
            grants: self.grants.clone(),
            source: self.source.clone(),
            // A normal sign-out does not cancel the change, so only an emergency session matters
            // here.
            session: self.emergency.clone(),
        }
    }
}

impl Changes {
    pub(crate) fn approval_demand(
        &self,
        monitor: &ClusterMonitor,
        verb: quorate_domain::action::Verb,
    ) -> Option<ApprovalRequirement> {
        let scope = monitor.scope();
        let (cluster, tags) = scope.get();
        approval::demand(&self.policy.get().rules, cluster, tags, verb)
    }

    /// Adds to a preview whose approval the change will need.
    pub(crate) async fn add_approval_requirement(
        &self,
        operator: &Operator,
        monitor: &ClusterMonitor,
        preview: &mut Preview,
    ) -> Result<()> {
        let Some(demand) = self.approval_demand(monitor, preview.action.verb()) else {
            return Ok(());
        };
        let from = self.approvers(operator, monitor).await?;
        preview.steps.insert(0, first_step(demand.approvals));
        preview.notes.push(note(demand, &from));
        preview.approvals = Some(Needed {
            needed: demand.approvals,
            from,
            expires_after_ms: demand.expires_after_ms,
        });
        Ok(())
    }

    /// What the approvers decide on: when the change expires, and what it binds them to.
    pub(crate) fn empty_approvals(
        &self,
        change: &Change,
        operator: &Operator,
        basis: &PreviewBasis,
        demand: ApprovalRequirement,
    ) -> Approvals {
        let bound = Bound {
            change: &change.id.0,
            cluster: &change.cluster,
            group: change.group.as_deref(),
            action: &change.action,
            issuer: &operator.actor.issuer,
            subject: &operator.actor.subject,
            reason: &change.reason,
            ticket: change.ticket.as_deref(),
            basis,
            needed: demand.approvals,
        };
        Approvals {
            needed: demand.approvals,
            until: change.created_at.plus_ms(demand.expires_after_ms),
            digest: secrets::digest(&bound.canonical()),
            seq: None,
            given: Vec::new(),
            denied: None,
        }
    }

    /// Makes a change wait: writes its row, then its audit entry, and shows it.
    pub(crate) async fn wait_for_approval(
        &self,
        monitor: &Arc<ClusterMonitor>,
        mut change: Change,
        approval_request: ApprovalRequest,
        mut draft: Draft,
    ) -> Result<Change> {
        draft.action = "approval_requested".to_owned();
        draft.change = Some(change.id.clone());
        draft.sent = audit_fields(&change);
        let entry = match self.core.log.append(draft).await {
            Ok(entry) => entry,
            Err(error) => {
                jobs::delete_unsent(self, &change.id).await;
                return Err(error.into());
            }
        };
        if let Some(approvals) = &mut change.approvals {
            approvals.seq = Some(entry.seq);
        }
        // A row without the number of its audit entry belongs to a change that never started to
        // wait.
        if let Err(error) = self
            .change_table
            .save_approval_request(&change, &approval_request)
            .await
        {
            jobs::delete_unsent(self, &change.id).await;
            return Err(error);
        }
        metrics::counter!("quorate_approvals_requested_total").increment(1);
        self.show(monitor, &change);
        Ok(change)
    }

    /// Whether too many changes of this cluster or this person are already waiting.
    pub(crate) async fn check_waiting_limit(
        &self,
        monitor: &ClusterMonitor,
        person: &str,
    ) -> Result<()> {
        let mut waiting = self.cache.open(|name| name == monitor.name());
        waiting.retain(is_waiting_for_approval);
        let mut own = 0;
        for change in &waiting {
            if self.access.person(&change.requested_by).await? == person {
                own += 1;
            }
        }
        let limit = &WAITING_APPROVALS;
        let whose = if limit.share.is_some_and(|share| own >= share.most) {
            format!("{own} of your changes")
        } else if waiting.len() >= limit.most_usize() {
            format!("{} changes", waiting.len())
        } else {
            return Ok(());
        };
        limit.count_reached();
        Err(ControlError::invalid(
            format!("{whose} are waiting for approval on this cluster, which is the limit"),
            "Wait until some of them are approved, denied or cancelled.",
        ))
    }

    /// Publishes the current state of the change.
    pub(crate) fn show(&self, monitor: &ClusterMonitor, change: &Change) {
        self.cache.put(change);
        let happened = vec![jobs::change_event(change)];
        self.monitor
            .events
            .add(monitor.name(), self.core.now(), happened);
        monitor.tick();
        self.core.tick();
    }

    /// Whether the change waits and `operator` could approve it now, judging by permissions only.
    pub(crate) fn can_approve(&self, operator: &Operator, change: &Change) -> bool {
        let scope = self.monitor.scope(&change.cluster);
        let place = Some(scope.get());
        let own = |actor: &Actor| actor.subject == operator.actor.subject;
        let spoke = change.approvals.iter().flat_map(|it| &it.given);
        allows(&operator.grants, Permission::Approve, place)
            && !own(&change.requested_by)
            && !spoke.map(|given| &given.by).any(own)
    }
}

/// Whether it waits for approvals, or is approved and has not started.
pub(crate) fn is_waiting_for_approval(change: &Change) -> bool {
    change.approvals.is_some()
        && matches!(Stage::of(change.state), Stage::Waiting | Stage::Approved)
}

/// The first step of the change: waiting for approval.
pub(crate) fn approval_step_record(needed: u32, now: Timestamp) -> StepRecord {
    let step = first_step(needed);
    StepRecord {
        lead: step.lead,
        rest: step.rest,
        state: StepState::Running,
        started_at: Some(now),
        ended_at: None,
    }
}

fn first_step(needed: u32) -> StepText {
    StepText {
        lead: "Wait".to_owned(),
        rest: format!("until {} approved it", others(needed, "has", "have")),
    }
}

fn others(count: u32, one: &str, more: &str) -> String {
    match count {
        1 => format!("1 other person {one}"),
        count => format!("{count} other people {more}"),
    }
}

fn note(demand: ApprovalRequirement, from: &[String]) -> String {
    let whom = if from.is_empty() {
        "Currently nobody else has the role approver here".to_owned()
    } else {
        format!("Possible approvers: {}", from.join(", "))
    };
    let role = Permission::Approve;
    format!(
        "{} with the role {} must approve this within {} before it starts. {whom}.",
        others(demand.approvals, "", "").trim_end(),
        crate::wording::roles(role),
        text::duration(demand.expires_after_ms),
    )
}

/// Progress as text, for the interface and for scripts.
pub(crate) fn waiting_for(approvals: &Approvals) -> String {
    format!(
        "approval: {} of {}, until {}",
        approvals.given.len(),
        approvals.needed,
        approvals.until.in_words()
    )
}

/// Fields of the change in its audit entries: what is approved, and the progress.
fn audit_fields(change: &Change) -> serde_json::Value {
    let approvals = change.approvals.as_ref();
    serde_json::json!({
        "step": change.prepared.step,
        "digest": approvals.map(|it| &it.digest),
        "needed": approvals.map(|it| it.needed),
        "given": approvals.map(|it| it.given.len()),
        "until": approvals.map(|it| it.until),
    })
}

/// An approval as it is stored with the change.
fn new_approval(operator: &Operator, at: Timestamp, reason: &str, seq: u64) -> Approval {
    Approval {
        by: operator.actor.clone(),
        at,
        reason: reason.to_owned(),
        seq,
    }
}
