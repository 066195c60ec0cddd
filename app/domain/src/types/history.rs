//! What identifies a cluster beyond its ID. A restore, a forced recovery or a clone gives two
//! histories one ID.

use serde::{Deserialize, Serialize};

use crate::types::{Member, MemberId, Term, Timestamp};

/// The history of a cluster. It is saved across restarts, and begins again when an administrator
/// accepts the present state.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Lineage {
    /// `None` if the backend reports no ID.
    pub cluster_id: Option<String>,
    /// The furthest that an agreed leader has come.
    pub highest: Option<LogPosition>,
    /// The voters under the last agreed leader, and those that were reported since.
    pub voters: Vec<Member>,
    /// The first position below `highest`, until later polls confirm it or not.
    pub suspected: Option<LogPosition>,
    pub rollback: Option<Rollback>,
    pub recovery: Option<ForcedRecovery>,
    pub split: Option<Split>,
    /// Members that have the data of a side that was not accepted, until they are removed.
    pub abandoned: Vec<MemberId>,
    /// When an administrator last accepted the state.
    pub accepted_at: Option<Timestamp>,
    /// The IDs that recoveries have replaced. Their snapshots are still those of this cluster.
    #[serde(default)]
    pub earlier_ids: Vec<String>,
}

impl Lineage {
    /// When the history last changed, or may have.
    #[must_use]
    pub fn changed_at(&self) -> Option<Timestamp> {
        let times = [
            self.accepted_at,
            self.suspected.map(|position| position.at),
            self.rollback.map(|rollback| rollback.to.at),
            self.recovery.as_ref().map(|recovery| recovery.at),
            self.split.map(|split| split.since),
        ];
        times.into_iter().flatten().max()
    }

    /// The cluster ID of former voters, if the recovery has given the cluster another one.
    #[must_use]
    pub fn former_cluster_id(&self) -> Option<&str> {
        let former = self.recovery.as_ref()?.cluster_id.as_deref();
        former.filter(|_| former != self.cluster_id.as_deref())
    }

    /// The API addresses of former voters, which are polled to notice their return.
    #[must_use]
    pub fn former_addresses(&self) -> Vec<&str> {
        let former = self.recovery.iter().flat_map(|it| &it.former_voters);
        former.filter_map(|it| it.api_address.as_deref()).collect()
    }
}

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
