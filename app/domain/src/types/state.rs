//! Everything known about one cluster between polls: configuration, newest poll, history.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::types::{
    ChangeId, ClusterName, Lineage, HostCommands, Kind, MemberId, Observation, OpenPlan, Policy,
    PolicyAction, PolicyStatus, Reservation, RestoreTestStatus, SnapshotStatus, Term, Thresholds,
    Timestamp, Traffic, TrafficReport,
};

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

/// The maintenance, the plan and the policy of a cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct OpenWork {
    pub maintenance: Vec<Reservation>,
    pub plan: Option<OpenPlan>,
    pub policy: Option<PolicyStatus>,
    /// The newest, one for each member.
    pub policy_actions: Vec<PolicyAction>,
    pub unreadable: Vec<UnreadableWork>,
}

/// Saved work that Quorate could not read. It holds things back until a person has checked.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct UnreadableWork {
    pub kind: UnreadableKind,
    /// Of a policy: the same as `cluster`.
    pub id: String,
    /// `*` for the switch of all policies.
    pub cluster: ClusterName,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum UnreadableKind {
    Maintenance,
    Plan,
    Policy,
}

impl UnreadableWork {
    #[must_use]
    pub fn is_for_all_policies(&self) -> bool {
        self.cluster.as_str() == "*"
    }

    #[must_use]
    pub fn concerns(&self, cluster: &ClusterName) -> bool {
        self.cluster == *cluster || self.is_for_all_policies()
    }
}

impl UnreadableKind {
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Maintenance => "maintenance",
            Self::Plan => "plan",
            Self::Policy => "policy",
        }
    }
}

/// The configuration of a cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Registration {
    pub name: ClusterName,
    pub kind: Kind,
    pub tags: Vec<String>,
    /// Read it with [`Registration::zone_of`]: keys may be patterns.
    pub zones: BTreeMap<String, String>,
    pub thresholds: Thresholds,
    pub read_only: bool,
    /// The path of the private certificate authority, which printed commands need.
    pub ca_file: Option<String>,
    /// The name in all members' certificates, if their addresses are not in them.
    pub tls_server_name: Option<String>,
    pub hosts: HostCommands,
    pub policy: Option<Policy>,
    /// The absolute path of Quorate's configuration, unless commands find it by default.
    pub config_file: Option<String>,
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
    /// The applied and the commit index of the leader when it was first observed not to have applied all
    /// that is committed, and the time; `None` once it applies an entry.
    pub unapplied_since: Option<(u64, u64, Timestamp)>,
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
    /// Whether this Quorate may also change the cluster under another name.
    pub has_other_name: bool,
    /// Only while a viewer or a policy needs it.
    pub traffic: BTreeMap<MemberId, Traffic>,
    /// The newest metrics of each member, and when they were requested.
    pub traffic_reports: BTreeMap<MemberId, (Timestamp, TrafficReport)>,
    pub trends: Trends,
    pub history: Lineage,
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
}

/// A difference that repeats this often is no coincidence of two reads.
pub const DIFFERING_COMPARISONS: u32 = 3;

/// 15 minutes at one sample per 10 s.
pub const LAG_SAMPLES: usize = 90;
