//! The activity of all clusters as readers get it: events in words, and the states in between.

use serde::{Deserialize, Serialize};
use strum::IntoStaticStr;

use crate::{ChangeId, ClusterName, Timestamp};

/// What an item is about. Readers filter by it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, IntoStaticStr)]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub enum ActivityKind {
    /// Issues, and the loss and return of the quorum.
    Issue,
    Leader,
    Change,
    /// Plans, and the decisions of policies.
    Plan,
    Maintenance,
    Snapshot,
    Notification,
    /// Starts and stops of Quorate.
    Quorate,
}

impl ActivityKind {
    pub const ALL: [Self; 8] = [
        Self::Issue,
        Self::Leader,
        Self::Change,
        Self::Plan,
        Self::Maintenance,
        Self::Snapshot,
        Self::Notification,
        Self::Quorate,
    ];

    /// The serialized name.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        self.into()
    }

    #[must_use]
    pub fn parse(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|kind| kind.as_str() == name)
    }
}

/// The colour of an item.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub enum ActivityTone {
    Neutral,
    Ok,
    /// Plans and maintenance that go as intended.
    Planned,
    Warning,
    Critical,
}

/// One event in words.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct ActivityItem {
    /// Later events have higher IDs.
    pub id: u64,
    pub at: Timestamp,
    /// `None` for Quorate itself.
    pub cluster: Option<ClusterName>,
    pub kind: ActivityKind,
    pub tone: ActivityTone,
    /// "bao-3 became leader of vault-eu"
    pub title: String,
    /// "operator-7 · disk swap · INC-94"; may be empty.
    pub detail: String,
    pub change: Option<ChangeId>,
    /// The plan that it belongs to.
    pub plan: Option<String>,
}

/// An item, or the items of one plan together.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ActivityRow {
    pub item: ActivityItem,
    /// The items of the plan, newest first; empty for a single item.
    pub parts: Vec<ActivityItem>,
}

/// Which items to list, newest first.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ActivityQuery {
    /// `cluster/group` is one group of a multi-group program.
    pub cluster: Option<String>,
    /// Both ends are included.
    pub from: Option<Timestamp>,
    pub to: Option<Timestamp>,
    /// Empty for all kinds.
    pub kinds: Vec<ActivityKind>,
    /// The cursor of the previous page.
    pub after: Option<u64>,
    pub limit: u32,
}

/// The state of a cluster on its lane, in rising order of severity.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, IntoStaticStr,
)]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
pub enum LaneState {
    /// Quorate did not run, or the cluster was not configured.
    NotWatched,
    Healthy,
    Maintenance,
    NoFailureTolerated,
    /// No voter responded, so the state is unknown.
    Unreachable,
    NoQuorum,
}

impl LaneState {
    pub const ALL: [Self; 6] = [
        Self::NotWatched,
        Self::Healthy,
        Self::Maintenance,
        Self::NoFailureTolerated,
        Self::Unreachable,
        Self::NoQuorum,
    ];

    /// The serialized name.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        self.into()
    }
}

/// The state of a cluster from a moment until its next sample.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StateSample {
    pub at: Timestamp,
    pub state: LaneState,
    /// The tolerated failures; `None` if unknown.
    pub tolerates: Option<i64>,
}

impl StateSample {
    /// The start of a time in which Quorate does not watch.
    #[must_use]
    pub const fn gap(at: Timestamp) -> Self {
        Self {
            at,
            state: LaneState::NotWatched,
            tolerates: None,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StateSpan {
    pub from: Timestamp,
    pub to: Timestamp,
    pub state: LaneState,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Lane {
    /// `None` for the lane that merges several clusters.
    pub cluster: Option<ClusterName>,
    /// "vault-eu", "9 other clusters"
    pub label: String,
    /// Oldest first. They cover the whole period without overlap.
    pub spans: Vec<StateSpan>,
}

/// A period at a glance.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ActivityOverview {
    pub from: Timestamp,
    pub to: Timestamp,
    /// "One cluster lost its quorum in the last 24 hours,"
    pub lead: String,
    /// "for 24 min."; may be empty.
    pub rest: String,
    /// Worst first.
    pub lanes: Vec<Lane>,
}
