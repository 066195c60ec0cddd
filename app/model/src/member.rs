//! The state of one member: whether it answers, takes part and is up to date. Its entry in the
//! membership is [`crate::Member`].

use serde::{Deserialize, Serialize};
use strum::{IntoStaticStr, VariantArray};

/// `not_replicating`: it runs, but does not count towards the majority. `starting`: it has returned, and
/// counts once the leader replicates to it. `no_leader`: it runs and waits for an election.
#[derive(
    Clone,
    Copy,
    Debug,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Hash,
    Serialize,
    Deserialize,
    IntoStaticStr,
    VariantArray,
)]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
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
    pub const ALL: &[Self] = Self::VARIANTS;

    /// The name in REST and metrics.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        self.into()
    }
}

/// The source of a lag value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub enum LagSource {
    /// The member's own index compared with the leader's, both from this poll.
    #[serde(rename = "self")]
    Own,
    /// The leader's report about the member.
    Leader,
}

/// Whether a member counts, and why.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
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
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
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
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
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
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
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
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub enum Reads {
    None,
    Stale,
    BoundedStaleness,
    Linearizable,
}
