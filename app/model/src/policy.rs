//! Policies: the shape that a cluster should have, and what Quorate does to keep it.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use strum::{IntoStaticStr, VariantArray};

use crate::{ClusterName, MemberId, Timestamp};

/// `[clusters.policy]`
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct Policy {
    pub mode: PolicyMode,
    /// Without it, a failed voter is replaced, and the number stays as it is.
    pub voters: Option<u32>,
    /// Voters are spread evenly over as many zones as possible.
    pub spread: bool,
    /// How long a voter must have failed before it is replaced, in milliseconds. A working voter loses
    /// its vote only for a reason that has lasted as long.
    pub replace_after_ms: u64,
    pub pause_after_repair_ms: u64,
    /// How long a member must have failed before it is removed, in milliseconds; `None`: never.
    pub remove_after_ms: Option<u64>,
    pub join_discovered: bool,
    /// Best first; empty: any zone.
    pub leader_zones: Vec<String>,
    pub unload_voters: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub enum PolicyMode {
    /// A person starts each plan.
    Propose,
    Automatic,
}

impl Policy {
    /// The defaults: it only replaces failed voters.
    #[must_use]
    pub const fn new(mode: PolicyMode) -> Self {
        Self {
            mode,
            voters: None,
            spread: false,
            replace_after_ms: 600_000,
            pause_after_repair_ms: 3_600_000,
            remove_after_ms: None,
            join_discovered: false,
            leader_zones: Vec::new(),
            unload_voters: false,
        }
    }
}

/// The field `policy` of a cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct PolicyStatus {
    pub state: PolicyState,
    /// What the policy wants, what it waits for, and until when.
    pub sentence: String,
    /// When the wait ends by itself.
    pub until: Option<Timestamp>,
    /// The ID of its open plan.
    pub plan: Option<String>,
    /// Resuming this cluster's policy would end its pause, or the wait after a repair.
    pub can_resume: bool,
}

/// `waiting`: for a time, or for other work to end. `blocked`: it cannot reach the shape now.
/// `proposed`: its plan waits for a person to start or to approve it.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, IntoStaticStr, VariantArray,
)]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub enum PolicyState {
    /// The cluster has the wanted shape.
    Satisfied,
    /// For a time, or for other work to end.
    Waiting,
    /// It cannot reach the shape now, and a person can change that.
    Blocked,
    /// Its plan waits for a person to start or to approve it.
    Proposed,
    Acting,
    Paused,
}

impl PolicyState {
    pub const ALL: &[Self] = Self::VARIANTS;

    /// The name in REST and metrics.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        self.into()
    }
}

/// The goal of a policy's plan.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct Reshape {
    pub purpose: Purpose,
    /// By group; the key is empty without groups.
    pub changes: BTreeMap<String, ShapeChange>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub enum Purpose {
    /// Failed voters lose their votes, and missing votes go to learners.
    #[default]
    Replace,
    /// Working voters lose their votes, because there are too many in all or in one zone.
    Balance,
    /// A busy voter swaps its role with an idle learner.
    Unload,
    /// Learners that stay away are removed.
    CleanUp,
    Join,
    Lead,
}

impl Purpose {
    /// It changes who votes.
    #[must_use]
    pub const fn is_repair(self) -> bool {
        matches!(self, Self::Replace | Self::Balance | Self::Unload)
    }
}

/// What changes in one cluster or group.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct ShapeChange {
    pub promote: Vec<MemberId>,
    pub demote: Vec<MemberId>,
    /// Only members that have failed.
    pub remove: Vec<MemberId>,
    /// The addresses of new learners.
    pub join: Vec<String>,
    /// Leadership moves into one of these zones.
    pub leader_zones: Vec<String>,
}

/// A node that DNS or a catalog lists.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DiscoveredNode {
    /// The origin of its API, without a trailing slash.
    pub address: String,
    pub zone: Option<String>,
}

/// A plan that a policy has started by itself.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PolicyAction {
    pub at: Timestamp,
    /// The member that it is mainly about.
    pub member: Option<MemberId>,
    pub text: String,
}

/// Who has paused a policy, or all of them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PolicyPause {
    pub by: String,
    pub reason: Option<String>,
    pub is_for_all: bool,
}

/// Why a policy does nothing at all.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Hold {
    Paused(PolicyPause),
    ReadOnly,
    UnreadableWork,
    Maintenance,
    /// With its title.
    OtherPlan(String),
    /// The cluster has split, or its data is in doubt.
    DoubtfulData,
    UnknownState,
    ChangeRunning,
}

/// Why a policy does not yet do what it wants to. Members are given by name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Delay {
    /// The voter takes no part as far as Quorate sees, but the leader does not report it as lost.
    Unconfirmed(String),
    /// The member has failed, but not for long enough.
    MayReturn(Timestamp),
    /// The reason has not lasted long enough.
    Settling(Timestamp),
    NoLearner,
    CannotDemote,
    NoVoterInZone,
    /// A check refuses the plan, with this text.
    Refused(String),
    AfterRepair(Timestamp),
    /// The last plan has stopped or was cancelled.
    AfterStop(Timestamp),
    /// Leadership was moved too often.
    Moved(Timestamp),
    /// As many clusters as the limit permits are being repaired.
    OtherRepairs,
}

impl Delay {
    /// When it ends by itself.
    #[must_use]
    pub const fn until(&self) -> Option<Timestamp> {
        match self {
            Self::MayReturn(at)
            | Self::Settling(at)
            | Self::AfterRepair(at)
            | Self::AfterStop(at)
            | Self::Moved(at) => Some(*at),
            Self::Unconfirmed(_)
            | Self::NoLearner
            | Self::CannotDemote
            | Self::NoVoterInZone
            | Self::Refused(_)
            | Self::OtherRepairs => None,
        }
    }
}

impl Reshape {
    /// The members of one kind of change in all groups, each once.
    #[must_use]
    pub fn members(&self, part: fn(&ShapeChange) -> &Vec<MemberId>) -> Vec<&MemberId> {
        let mut members: Vec<&MemberId> = self.changes.values().flat_map(part).collect();
        members.sort();
        members.dedup();
        members
    }

    /// The members that lose their vote or leave.
    #[must_use]
    pub fn leaving(&self) -> Vec<&MemberId> {
        [
            self.members(|change| &change.demote),
            self.members(|change| &change.remove),
        ]
        .concat()
    }
}

/// The policy of one cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct ClusterPolicy {
    pub cluster: ClusterName,
    pub settings: Policy,
    #[serde(flatten)]
    pub status: PolicyStatus,
}
