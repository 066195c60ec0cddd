//! The state of one member: whether it answers, takes part and is up to date. Its entry in the
//! membership is [`crate::Member`].

use serde::{Deserialize, Serialize};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum MemberState {
    InStep,
    CatchingUp,
    Unreachable,
    /// It runs, but the leader does not replicate to it.
    NotReplicating,
    /// It has returned, and there is no evidence yet that the leader replicates to it.
    Starting,
    /// It runs, and waits for the cluster to elect a leader.
    NoLeader,
    NotStarted,
    Sealed,
    Unconfirmed,
    Removed,
    Unknown,
}

impl MemberState {
    /// All states with their names in REST and metrics.
    pub const NAMES: [(Self, &'static str); 11] = [
        (Self::InStep, "in_step"),
        (Self::CatchingUp, "catching_up"),
        (Self::Unreachable, "unreachable"),
        (Self::NotReplicating, "not_replicating"),
        (Self::Starting, "starting"),
        (Self::NoLeader, "no_leader"),
        (Self::NotStarted, "not_started"),
        (Self::Sealed, "sealed"),
        (Self::Unconfirmed, "unconfirmed"),
        (Self::Removed, "removed"),
        (Self::Unknown, "unknown"),
    ];
}

/// The source of a lag value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum LagSource {
    /// The member's own index compared with the leader's, both from this poll.
    #[serde(rename = "self")]
    Own,
    /// The leader's report about the member.
    Leader,
}

/// Whether a member counts, and why.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Participation {
    /// Counts towards the majority.
    pub counts: bool,
    /// `None` for a member that takes part, and for one that does not answer.
    pub reason: Option<Divergence>,
    pub evidence: Option<Evidence>,
    /// Upper bound of the age of `evidence`, where the backend reports one.
    pub evidence_age_ms: Option<u64>,
    pub configured_address: String,
    /// The Raft address that it reports itself, if known.
    pub running_address: Option<String>,
}

/// Why a running member does not count.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Divergence {
    /// It has no leader.
    NoLeader,
    /// It has no leader, and runs at an address other than the configured one.
    AddressChanged,
    /// It follows another leader than the agreed one.
    OtherLeader,
    OtherTerm,
    /// The leader has not reached it for too long.
    NoContact,
    /// It has not received the entry that made it a voter.
    OldConfiguration,
    /// It has the configuration that lists it as a voter, but its Raft has it as a learner.
    StillLearner,
    /// It answers the leader, but stores no new entries, or the leader does not learn of it.
    NoNewEntries,
}

/// Evidence that a member takes part.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Evidence {
    /// It is the agreed leader.
    Leads,
    /// Its own Raft follows the agreed leader, so heartbeats reach it.
    FollowsLeader,
    /// The leader reached it, and the backend reports when.
    LeaderContact,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Readiness {
    Unknown,
    Starting,
    NoLeader,
    CatchingUp,
    Ready,
}

/// The strongest read that a node can serve now.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Reads {
    None,
    Stale,
    BoundedStaleness,
    Linearizable,
}
