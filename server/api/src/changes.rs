//! Single changes: the request of a preview or a change, and its progress.

use quorate_model::{
    Action, Actor, Approvals, Change, ChangeId, ChangeState, Check, ClusterName, MemberId, PartOf,
    Picture, StepRecord, Timestamp, Verb,
};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::{
    content::Extensible,
    input::{MalformedRequest, refuse_unused},
};

#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct PreviewChangeRequest {
    pub action: Verb,
    /// Its ID, or its name, host or pod if that is unique. For `add_learner`: the expected ID.
    #[schema(min_length = 1)]
    pub member: Option<String>,
    /// For `add_learner`: the address of the new member.
    pub address: Option<String>,
    /// The group to change. Required in a program with many groups.
    pub group: Option<String>,
}

#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(examples(
    json!({ "action": "snapshot", "revision": "REVISION", "reason": "Before the upgrade" }),
    json!({ "action": "transfer", "member": "node-2", "revision": "REVISION", "reason": "Disk swap" }),
    json!({ "action": "promote", "member": "node-4", "revision": "REVISION", "reason": "New zone" }),
))]
pub struct SubmitChangeRequest {
    pub action: Verb,
    /// Its ID, or its name, host or pod if that is unique. For `add_learner`: the expected ID.
    #[schema(min_length = 1)]
    pub member: Option<String>,
    /// For `add_learner`: the address of the new member.
    pub address: Option<String>,
    /// The group to change. Required in a program with many groups.
    pub group: Option<String>,
    /// The revision of the cluster that the decision is based on. This or `fingerprint` is required.
    pub revision: Option<String>,
    /// The fingerprint of the preview.
    pub fingerprint: Option<String>,
    /// Saved in the audit log.
    // The service refuses a missing reason, and records that.
    #[serde(default)]
    #[schema(required, min_length = 1, max_length = 500)]
    pub reason: String,
    #[schema(max_length = 64)]
    pub ticket: Option<String>,
    /// For `snapshot`: the storages that receive a copy. Default: those of the cluster's schedules.
    pub storage: Option<Vec<String>>,
}

impl PreviewChangeRequest {
    pub fn new(action: &Action, group: Option<String>) -> Self {
        let address = match action {
            Action::AddLearner { address, .. } => Some(address.clone()),
            _ => None,
        };
        Self {
            action: action.verb(),
            member: action.member().map(MemberId::to_string),
            address,
            group,
        }
    }

    /// # Errors
    /// If `member` or `address` does not fit the action.
    pub fn to_action(&self) -> Result<Action, MalformedRequest> {
        action(self.action, self.member.clone(), self.address.clone())
    }
}

impl SubmitChangeRequest {
    /// It still needs a `revision` or a `fingerprint`.
    pub fn new(preview: PreviewChangeRequest, reason: String) -> Self {
        Self {
            action: preview.action,
            member: preview.member,
            address: preview.address,
            group: preview.group,
            revision: None,
            fingerprint: None,
            reason,
            ticket: None,
            storage: None,
        }
    }

    /// # Errors
    /// If `member` or `address` does not fit the action.
    pub fn to_action(&self) -> Result<Action, MalformedRequest> {
        action(self.action, self.member.clone(), self.address.clone())
    }
}

fn action(
    verb: Verb,
    member: Option<String>,
    mut address: Option<String>,
) -> Result<Action, MalformedRequest> {
    let no_member =
        || MalformedRequest::new("`member` is missing.", "Give the ID or name of the member.");
    let no_address = || {
        MalformedRequest::new(
            "`address` is missing.",
            "Give the address of the new member.",
        )
    };
    if member.as_deref() == Some("") {
        return Err(no_member());
    }
    let mut member = member.map(MemberId);
    let action = match verb {
        Verb::AddLearner => Action::AddLearner {
            address: address.take().ok_or_else(no_address)?,
            member: member.take(),
        },
        Verb::Promote => Action::Promote {
            member: member.take().ok_or_else(no_member)?,
        },
        Verb::Demote => Action::Demote {
            member: member.take().ok_or_else(no_member)?,
        },
        Verb::Remove => Action::Remove {
            member: member.take().ok_or_else(no_member)?,
        },
        Verb::Defragment => Action::Defragment {
            member: member.take().ok_or_else(no_member)?,
        },
        Verb::Transfer => Action::Transfer {
            member: member.take(),
        },
        Verb::Snapshot => Action::Snapshot,
        Verb::CheckIntegrity => Action::CheckIntegrity,
        Verb::Compact => Action::Compact,
        Verb::Disarm => Action::Disarm,
        Verb::AcceptCluster => Action::AcceptCluster,
        Verb::Recover => {
            return Err(MalformedRequest::new(
                "A recovery is a plan, not a single change.",
                "Send the goal `recover` to /clusters/{name}/plans.",
            ));
        }
    };
    refuse_unused(
        format_args!("The action `{}`", verb.as_str()),
        &[("member", member.is_some()), ("address", address.is_some())],
    )?;
    Ok(action)
}

/// The change is recorded. Read it by its ID to follow its progress.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct AcceptedChange {
    pub id: ChangeId,
    pub state: ChangeState,
}

/// One change, from request to outcome.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
#[schema(as = Change)]
pub struct ChangeResponse {
    pub id: ChangeId,
    pub cluster: ClusterName,
    /// The group, in a program with many groups.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub group: Option<String>,
    #[schema(value_type = Action)]
    pub action: Extensible<Action>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub part_of: Option<PartOf>,
    /// "Promote n4 to voter"
    pub title: String,
    pub state: ChangeState,
    /// What a running change waits for, in words.
    pub waiting_for: Option<String>,
    /// The result, in words.
    pub outcome: Option<String>,
    pub requested_by: Actor,
    pub reason: String,
    pub ticket: Option<String>,
    pub created_at: Timestamp,
    pub ended_at: Option<Timestamp>,
    pub steps: Vec<StepRecord>,
    pub checks: Vec<Check>,
    pub before: Picture,
    /// The predicted state.
    pub after: Picture,
    /// The observed state at the end.
    pub seen: Option<Picture>,
    /// What remains to be done manually, given its outcome. Empty until it has ended.
    pub notes: Vec<String>,
    /// The sequence number of its intent in the audit log.
    pub intent_seq: Option<u64>,
    /// The sequence number of its outcome in the audit log.
    pub outcome_seq: Option<u64>,
    /// For a snapshot: its ID.
    pub snapshot: Option<String>,
    /// For a snapshot: the storages that receive a copy.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub storage: Vec<String>,
    /// Present if it needs approval.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub approvals: Option<Approvals>,
}

impl From<Change> for ChangeResponse {
    fn from(change: Change) -> Self {
        let notes = change.advice().to_vec();
        Self {
            id: change.id,
            cluster: change.cluster,
            group: change.group,
            action: Extensible::Known(change.action),
            part_of: change.part_of,
            title: change.title,
            state: change.state,
            waiting_for: change.waiting_for,
            outcome: change.outcome,
            requested_by: change.requested_by,
            reason: change.reason,
            ticket: change.ticket,
            created_at: change.created_at,
            ended_at: change.ended_at,
            steps: change.steps,
            checks: change.checks,
            before: change.before,
            after: change.after,
            seen: change.seen,
            notes,
            intent_seq: change.intent_seq,
            outcome_seq: change.outcome_seq,
            snapshot: change.snapshot,
            storage: change.storage,
            approvals: change.approvals,
        }
    }
}
