//! All actions: their names, what they need, how dangerous they are.

use serde::{Deserialize, Serialize};
use strum::IntoStaticStr;

use crate::{Member, MemberId};

/// A change that an operator requests. On the wire: `{"action":"promote","member":"n4"}`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "action", rename_all = "snake_case")]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub enum Action {
    AddLearner {
        /// The new member's API address on OpenBao, its peer address on etcd, its Raft or agent
        /// address elsewhere.
        address: String,
        /// The expected ID; optional where the backend reports it.
        #[serde(skip_serializing_if = "Option::is_none")]
        member: Option<MemberId>,
    },
    Promote {
        member: MemberId,
    },
    Demote {
        member: MemberId,
    },
    Remove {
        member: MemberId,
    },
    Transfer {
        /// Optional where the backend chooses.
        #[serde(skip_serializing_if = "Option::is_none")]
        member: Option<MemberId>,
    },
    Snapshot,
    /// One member rewrites its store without gaps. It does not answer in the meantime.
    Defragment {
        member: MemberId,
    },
    /// The leader checks its data for inconsistencies and repairs none.
    CheckIntegrity,
    /// All members delete the old revisions of their data. Defragmenting then frees the space.
    Compact,
    /// Clears all alarms of the program.
    Disarm,
    /// Quorate continues with the cluster as it is now, although its ID or its history is not the known
    /// one. Nothing is sent to it.
    AcceptCluster,
    /// A step of a recovery. It cannot be requested by itself.
    Recover {
        #[serde(flatten)]
        operation: RecoveryOperation,
    },
}

/// What Quorate itself does in a recovery. Only a plan can request it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "operation", rename_all = "snake_case")]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub enum RecoveryOperation {
    /// Takes a snapshot of this member at its own address. Needs no leader.
    Save { member: MemberId, address: String },
    /// Replaces the data of the running cluster. Sent only to the leader's own address, never with force.
    Restore { snapshot: String },
    /// Polls the cluster at these API addresses from now on, whatever its ID and its history. Nothing is
    /// sent to it.
    Adopt {
        addresses: Vec<String>,
        /// The API addresses of former members whose data is known to be gone.
        emptied: Vec<String>,
        retired: Vec<Member>,
    },
    /// Makes a write that leaves no data, and requires that all members have the same data.
    Verify,
}

/// The action's name without its target.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, IntoStaticStr,
)]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub enum Verb {
    AddLearner,
    Promote,
    Demote,
    Remove,
    Transfer,
    Snapshot,
    Defragment,
    CheckIntegrity,
    Compact,
    Disarm,
    AcceptCluster,
    Recover,
}

impl Verb {
    pub const ALL: [Self; 12] = [
        Self::AddLearner,
        Self::Promote,
        Self::Demote,
        Self::Remove,
        Self::Transfer,
        Self::Snapshot,
        Self::Defragment,
        Self::CheckIntegrity,
        Self::Compact,
        Self::Disarm,
        Self::AcceptCluster,
        Self::Recover,
    ];

    /// Every driver covers these, if only to explain why it does not support them. The others are
    /// offered only by backends that have them.
    pub const USUAL: [Self; 6] = [
        Self::AddLearner,
        Self::Promote,
        Self::Demote,
        Self::Remove,
        Self::Transfer,
        Self::Snapshot,
    ];

    /// The name in REST, audit entries and the command line's JSON.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        self.into()
    }
}

impl Action {
    #[must_use]
    pub const fn verb(&self) -> Verb {
        match self {
            Self::AddLearner { .. } => Verb::AddLearner,
            Self::Promote { .. } => Verb::Promote,
            Self::Demote { .. } => Verb::Demote,
            Self::Remove { .. } => Verb::Remove,
            Self::Transfer { .. } => Verb::Transfer,
            Self::Snapshot => Verb::Snapshot,
            Self::Defragment { .. } => Verb::Defragment,
            Self::CheckIntegrity => Verb::CheckIntegrity,
            Self::Compact => Verb::Compact,
            Self::Disarm => Verb::Disarm,
            Self::AcceptCluster => Verb::AcceptCluster,
            Self::Recover { .. } => Verb::Recover,
        }
    }

    /// The target member, if the action has one.
    #[must_use]
    pub const fn member(&self) -> Option<&MemberId> {
        match self {
            Self::AddLearner { member, .. } | Self::Transfer { member } => member.as_ref(),
            Self::Promote { member }
            | Self::Demote { member }
            | Self::Remove { member }
            | Self::Defragment { member } => Some(member),
            Self::Snapshot
            | Self::CheckIntegrity
            | Self::Compact
            | Self::Disarm
            | Self::AcceptCluster
            | Self::Recover { .. } => None,
        }
    }

    /// Whether it needs the cluster's only slot for running changes.
    #[must_use]
    pub const fn is_exclusive(&self) -> bool {
        !self.takes_snapshot()
    }

    #[must_use]
    pub const fn takes_snapshot(&self) -> bool {
        matches!(
            self,
            Self::Snapshot
                | Self::Recover {
                    operation: RecoveryOperation::Save { .. }
                }
        )
    }

    /// Only removing a member requires typing its name.
    #[must_use]
    pub const fn requires_typed_name(&self) -> bool {
        matches!(self, Self::Remove { .. })
    }
}
