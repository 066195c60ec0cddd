//! One change: its preview, the expected result, and its state while it runs.

use serde::{Deserialize, Serialize};

use crate::{
    Action, Actor, Approvals, Check, ClusterName, MemberId, Needed, Picture, Revision, Role,
    Timestamp,
};

/// A UUID of version 7, so IDs sort by time.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct ChangeId(pub String);

impl std::fmt::Display for ChangeId {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.0)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub enum ChangeState {
    /// Other people must approve it first. Meanwhile it does not occupy the cluster's slot.
    AwaitingApproval,
    Queued,
    Running,
    Succeeded,
    Failed,
    Unknown,
    Cancelled,
    /// An approver denied it.
    Denied,
    /// It was not approved or not started in time.
    Expired,
}

impl ChangeState {
    #[must_use]
    pub const fn is_final(self) -> bool {
        matches!(
            self,
            Self::Succeeded
                | Self::Failed
                | Self::Unknown
                | Self::Cancelled
                | Self::Denied
                | Self::Expired
        )
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub enum StepState {
    Pending,
    Running,
    Done,
    Failed,
    Unknown,
}

/// One line of a change's progress.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct StepRecord {
    pub lead: String,
    pub rest: String,
    pub state: StepState,
    pub started_at: Option<Timestamp>,
    pub ended_at: Option<Timestamp>,
}

/// One change, from request to outcome.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Change {
    pub id: ChangeId,
    pub cluster: ClusterName,
    /// The group, if the cluster is a program with many groups.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub group: Option<String>,
    pub action: Action,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub part_of: Option<PartOf>,
    /// "Promote n4 to voter"
    pub title: String,
    pub state: ChangeState,
    /// What a running change waits for, in words.
    pub waiting_for: Option<String>,
    /// The result, in words.
    pub outcome: Option<String>,
    /// It has ended without a request to the cluster.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_unsent: bool,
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
    pub prepared: PreparedChange,
    /// The manual steps after a success (stop the removed process…). Show only [`Change::advice`].
    pub notes: Vec<String>,
    /// The same if it was sent and has not succeeded.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub notes_if_unfinished: Vec<String>,
    /// Sequence numbers of its audit entries: the intent and the outcome.
    pub intent_seq: Option<u64>,
    pub outcome_seq: Option<u64>,
    /// For a snapshot: its ID in the snapshot list.
    pub snapshot: Option<String>,
    /// For a snapshot: the storages that receive a copy.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub storage: Vec<String>,
    /// The approvals, if it needs any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub approvals: Option<Approvals>,
}

impl Change {
    /// The step of a plan has only a copy of the plan's approvals.
    #[must_use]
    pub const fn has_own_approvals(&self) -> bool {
        self.approvals.is_some() && !matches!(self.part_of, Some(PartOf::Plan(_)))
    }

    /// What remains to be done manually, given its outcome.
    #[must_use]
    pub fn advice(&self) -> &[String] {
        match self.state {
            ChangeState::Succeeded => &self.notes,
            ChangeState::Failed | ChangeState::Unknown | ChangeState::Cancelled
                if self.intent_seq.is_some() && !self.is_unsent =>
            {
                &self.notes_if_unfinished
            }
            _ => &[],
        }
    }
}

/// The plan or the maintenance that a change belongs to. It has the approvals and the step-up.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind", content = "id", rename_all = "snake_case")]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub enum PartOf {
    Plan(String),
    Maintenance(String),
}

/// The predicted effect of a change.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct Preview {
    pub action: Action,
    /// "Promote n4 to voter in vault-eu"
    pub title: String,
    pub before: Picture,
    pub after: Picture,
    /// Worst first.
    pub checks: Vec<Check>,
    /// The steps, in words: a short lead, then the rest.
    pub steps: Vec<StepText>,
    /// For example what to do with the removed process.
    pub notes: Vec<String>,
    /// The equivalent command line.
    pub command: String,
    pub revision: Revision,
    pub fingerprint: String,
    /// Age of the state that the preview is based on, in milliseconds.
    pub age_ms: u64,
    /// The required approvals; also described in `steps` and `notes`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub approvals: Option<Needed>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct StepText {
    /// "Ask OpenBao", "Wait", "Check".
    pub lead: String,
    pub rest: String,
}

/// An action that is ready to run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PreparedChange {
    pub step: Step,
    pub expectation: Expectation,
    /// How long to poll for the expected result, in milliseconds.
    pub timeout_ms: u64,
}

/// One request to a backend.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Step {
    pub action: Action,
    /// The membership that the decision was based on, for backends with compare-and-set.
    pub revision: Revision,
    /// The leader that the decision was based on.
    pub leader: Option<MemberId>,
    /// The Raft address of the target, or of the member to read a snapshot from. It is from the
    /// configuration, never from the operator.
    pub address: Option<String>,
}

/// What must be observed before a step counts as done.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", tag = "expect")]
pub enum Expectation {
    /// A member with this ID (or with this address, if the ID is not known in advance) has this
    /// role.
    MemberHasRole {
        member: Option<MemberId>,
        address: Option<String>,
        role: Role,
    },
    MemberGone {
        member: MemberId,
    },
    /// Another member than `from` leads: `to`, if the target could be chosen.
    LeaderMoved {
        from: Option<MemberId>,
        to: Option<MemberId>,
    },
    /// The driver's own receipt is the proof (a verified snapshot).
    Receipt,
    /// The backend reports completion, and the member answers again.
    MemberAnswers {
        member: MemberId,
    },
    /// The program reports no alarm.
    NoAlarm,
    /// The cluster that responds has the history that Quorate knows.
    NotReplaced,
    /// The driver has checked the result itself.
    Response,
}

impl Expectation {
    /// Whether the cluster shows that the step was done, so that a poll can settle a lost answer.
    #[must_use]
    pub const fn is_observable(&self) -> bool {
        !matches!(
            self,
            Self::Receipt | Self::MemberAnswers { .. } | Self::NotReplaced | Self::Response
        )
    }
}
