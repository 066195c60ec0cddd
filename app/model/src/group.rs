//! Groups and hosts of a program that runs many Raft groups.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use strum::IntoStaticStr;

use crate::{MemberId, Verdict};

/// What is wrong with a group; the most urgent first.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, IntoStaticStr,
)]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub enum Class {
    /// Some voters answer, but fewer than a majority.
    NoQuorum,
    /// A majority answers, and two members claim to lead, or voters name different leaders.
    LeaderDisputed,
    /// A majority answers, and there is no leader.
    NoLeader,
    /// Too few hosts answer to judge.
    Unknown,
    /// There is a leader, but a voter does not report: the group tolerates fewer failures than its
    /// membership allows.
    ReducedTolerance,
    /// There is a leader and all voters report, but a replica reports a fatal error.
    Fault,
    /// There is a leader, but a replica lacks entries that the leader had at the previous full
    /// reading.
    Lagging,
    Ok,
}

impl Class {
    pub const ALL: [Self; 8] = [
        Self::NoQuorum,
        Self::LeaderDisputed,
        Self::NoLeader,
        Self::Unknown,
        Self::ReducedTolerance,
        Self::Fault,
        Self::Lagging,
        Self::Ok,
    ];

    /// The name in REST and in URLs.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        self.into()
    }

    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|class| class.as_str() == text)
    }

    /// The verdict on the whole program if one group has this class.
    #[must_use]
    pub const fn verdict(self) -> Verdict {
        match self {
            Self::NoQuorum => Verdict::NoQuorum,
            Self::Ok => Verdict::Ok,
            _ => Verdict::AtRisk,
        }
    }
}

/// A row of the list of groups.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = Group))]
pub struct GroupRow {
    pub group: String,
    pub class: Class,
    /// Set only if a leader is agreed.
    pub leader: Option<MemberId>,
    pub term: Option<u64>,
    /// `None` until a host has reported.
    pub voters: Option<u32>,
    /// Voters that report and can continue.
    pub answering: u32,
    pub learners: Option<u32>,
    /// The largest lag of a replica, in entries, against the leader's log at the last full reading.
    pub lag: Option<u64>,
    /// Age of the oldest report that this is based on; `None` if the caller did not need it.
    pub age_ms: Option<u64>,
}

/// How a host answered the newest poll.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub enum HostState {
    Answering,
    Unreachable,
    InvalidResponse,
    Denied,
}

/// A host of the program. Unknown values of a host that does not answer are `None`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = Host))]
pub struct HostView {
    pub id: MemberId,
    pub address: String,
    pub state: HostState,
    /// Why its current state is unknown.
    pub text: Option<String>,
    /// The number of groups it reported when it last answered.
    pub groups: u32,
    pub leads: Option<u32>,
    /// The number of groups it votes in, including those it leads.
    pub votes: Option<u32>,
    pub learns: Option<u32>,
    pub age_ms: Option<u64>,
}

/// Summary of a program with many groups.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct GroupsView {
    pub total: u32,
    pub hosts: Vec<HostView>,
    /// The number of groups in each class; contains every class.
    pub classes: BTreeMap<Class, u32>,
}
