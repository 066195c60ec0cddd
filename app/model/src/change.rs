//! A running change: its state, its steps with times, the cluster before and after.

use serde::{Deserialize, Serialize};

use crate::{
    Action, Actor, Approvals, Check, ClusterName, PartOf, Picture, PreparedChange, Timestamp,
};

/// A UUID of version 7, so IDs sort by time.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct ChangeId(pub String);

impl std::fmt::Display for ChangeId {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.0)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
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
pub enum StepState {
    Pending,
    Running,
    Done,
    Failed,
    Unknown,
}

/// One line of a change's progress.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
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
    /// Remaining manual steps (stop the removed process…).
    pub notes: Vec<String>,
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
