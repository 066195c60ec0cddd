//! What identifies a cluster beyond its ID. A restore, a forced recovery or a clone gives two
//! histories one ID.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::{Member, MemberId, Term, Timestamp};

/// How far a leader had come.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogPosition {
    pub at: Timestamp,
    pub term: Option<Term>,
    /// The last applied entry.
    pub index: Option<u64>,
    /// The revision of the data, if the backend has one.
    pub revision: Option<u64>,
}

/// A leader lacks entries that were committed before, which Raft itself never allows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rollback {
    pub from: LogPosition,
    pub to: LogPosition,
}

/// A majority of the voters left the configuration without taking part in that change. With their data,
/// they can still elect a leader among themselves.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ForcedRecovery {
    pub at: Timestamp,
    /// Without those that were observed to be empty or have joined again.
    pub former_voters: Vec<Member>,
    /// The cluster ID before, which the former voters still have. `None` if it has stayed the same.
    #[serde(default)]
    pub cluster_id: Option<String>,
    /// The former voters have elected a leader.
    pub is_reversed: bool,
    /// In a program with many groups: those that were recovered one by one. `None` if it was all of them.
    pub groups: Option<BTreeSet<String>>,
}

impl ForcedRecovery {
    /// In other groups, the former voters may still be members.
    pub fn covers(&self, group: &str) -> bool {
        self.groups
            .as_ref()
            .is_none_or(|groups| groups.contains(group))
    }
}

/// Sides took writes separately. Stopping one does not bring its writes to the
/// other, so this lasts until an administrator accepts the result.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Split {
    pub since: Timestamp,
    /// It lasted longer than a deposed leader needs to notice its successor.
    pub is_confirmed: bool,
}

/// A node that claims to lead, by its own configuration.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LeadingNode {
    /// The polled address.
    pub address: String,
    pub cluster_id: Option<String>,
    /// Its entry in its own configuration.
    pub member: Member,
    /// Empty if it does not let Quorate read its configuration.
    pub voters: Vec<MemberId>,
    /// The last index in its log.
    pub index: Option<u64>,
}
