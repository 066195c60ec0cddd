//! What the rules remember about one cluster between polls.

use std::collections::BTreeMap;

use quorate_model::{
    ChangeId, ForcedRecovery, Kind, LogPosition, Member, MemberId, Observation, OpenWork,
    Registration, RestoreTestStatus, Rollback, SnapshotStatus, Split, TaskMember, Term, Timestamp,
    Traffic, TrafficReport,
};
use serde::{Deserialize, Serialize};

/// Everything known about one cluster: the input of every rule.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ClusterState {
    pub registration: Registration,
    pub observation: Option<Observation>,
    pub memory: Memory,
    pub work: OpenWork,
    /// The change that occupies the cluster's slot, if one is running.
    pub running_change: Option<ChangeId>,
}

/// The history of a cluster beyond the newest poll: what is needed to judge trends and silence.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Memory {
    /// When each member last answered, and the last values it reported.
    pub last_answer: BTreeMap<MemberId, Timestamp>,
    pub last_applied: BTreeMap<MemberId, u64>,
    pub last_index: BTreeMap<MemberId, u64>,
    /// Members that currently count as lagging, and since when (hysteresis).
    pub lagging_since: BTreeMap<MemberId, Timestamp>,
    /// Lag samples, newest last, at most [`LAG_SAMPLES`] per member, thinned to one per 10 s.
    pub lag_history: BTreeMap<MemberId, Vec<(Timestamp, u64)>>,
    /// The last day of the saved states, as the view shows it.
    pub tolerance_history: Vec<(Timestamp, Option<i64>)>,
    /// When Quorate last took a snapshot. The store knows it too, this saves a query per page.
    pub last_snapshot_at: Option<Timestamp>,
    pub snapshots: SnapshotStatus,
    pub restore_tests: RestoreTestStatus,
    /// When each current issue began.
    pub issue_since: BTreeMap<String, Timestamp>,
    /// Voters that lack entries which the leader has committed: the last index that they have stored,
    /// and since when it has not changed.
    pub lacks_entries_since: BTreeMap<MemberId, (u64, Timestamp)>,
    /// `None` once the leader applies an entry.
    pub unapplied: Option<UnappliedEntries>,
    pub leader: Option<MemberId>,
    /// When `leader` was observed to take over; `None` if it already led in the first poll.
    pub leader_since: Option<Timestamp>,
    /// Since when `leader` is observed to lead, whether or not it led before.
    pub leader_observed_since: Option<Timestamp>,
    /// The term in which `leader` was last agreed, if the backend reports terms.
    pub leader_term: Option<Term>,
    /// Since when a member has not answered, over consecutive polls.
    pub silent_since: BTreeMap<MemberId, Timestamp>,
    pub instances: BTreeMap<MemberId, String>,
    /// The product that each member reported last.
    pub products: BTreeMap<MemberId, Kind>,
    /// When a member's instance (process or data) last changed.
    pub restarted_at: BTreeMap<MemberId, Timestamp>,
    /// Since when a member that answers has not followed the agreed leader, or not stored its entries.
    pub diverging_since: BTreeMap<MemberId, Timestamp>,
    /// When a leader was last agreed; if never, the time of the first poll.
    pub leader_agreed_at: Option<Timestamp>,
    /// The time of the last poll.
    pub polled_at: Option<Timestamp>,
    /// When a node last reported the membership.
    pub membership_reported_at: Option<Timestamp>,
    /// Members that the backend removes by itself, and when.
    pub scheduled_removals: BTreeMap<MemberId, Timestamp>,
    /// Members that were silent or sealed and have no evidence of taking part since: when they were
    /// last observed so.
    pub away_at: BTreeMap<MemberId, Timestamp>,
    /// The members that were certainly down, and have not taken part since.
    pub down: std::collections::BTreeSet<MemberId>,
    /// Whether this Quorate may also change the cluster under another name.
    pub has_other_name: bool,
    /// Only while a viewer or a policy needs it.
    pub traffic: BTreeMap<MemberId, Traffic>,
    /// The newest metrics of each member, and when they were requested.
    pub traffic_reports: BTreeMap<MemberId, (Timestamp, TrafficReport)>,
    pub trends: Trends,
    pub lineage: Lineage,
}

/// What only several polls show. It must survive a restart: otherwise an issue would seem to end.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Trends {
    /// When the leader or its term changed, oldest first, over the last five minutes.
    pub leader_changes: Vec<Timestamp>,
    /// Since when members have run different versions.
    pub versions_differ_since: Option<Timestamp>,
    /// Consecutive comparisons in which a member's data differed at the same applied index, up to
    /// [`DIFFERING_COMPARISONS`].
    pub differing_data: BTreeMap<MemberId, u32>,
    /// Members that the backend has removed by itself, and when.
    pub automatic_removals: BTreeMap<MemberId, Timestamp>,
    /// When each member came back from a stop that no maintenance or plan explains, oldest first.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub restarts: BTreeMap<MemberId, Vec<Timestamp>>,
    /// A member has shown data in etcd's v2 store, and none has shown since that it is gone.
    #[serde(default)]
    pub has_v2_data: bool,
}

/// A difference that repeats this often is no coincidence of two reads.
pub const DIFFERING_COMPARISONS: u32 = 3;

/// 15 minutes at one sample per 10 s.
pub const LAG_SAMPLES: usize = 90;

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
    /// The last voters that have left, until a member has their address again. They are not polled for that.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub retired: Vec<Member>,
    /// Watched without credentials.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub kept_off: Vec<KeptOff>,
}

/// A member that a plan under systemd has removed, and counts as kept off.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeptOff {
    pub id: MemberId,
    pub member: TaskMember,
    pub since: Timestamp,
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
        let former = self
            .recovery
            .iter()
            .flat_map(|recovery| &recovery.former_voters);
        former
            .filter_map(|voter| voter.api_address.as_deref())
            .collect()
    }
}

/// The indexes of the leader when it was first observed not to have applied all that is committed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnappliedEntries {
    pub applied: u64,
    pub committed: u64,
    pub since: Timestamp,
}
