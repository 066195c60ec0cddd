//! The quorum of a cluster: its numbers, its leader, and the membership as the ring draws it.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::{MemberId, MemberState, Role, Term, Timestamp};

/// A cluster's quorum in numbers. For a joint configuration the tightest set decides.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct Quorum {
    pub voters: u32,
    /// Voters whose process answers.
    pub answering: u32,
    /// Voters with evidence that the leader replicates to them.
    pub participating: u32,
    pub majority: u32,
    /// How many more participating voters may fail before the majority is lost; negative if it is
    /// lost already. `None` if the membership is unknown.
    pub tolerates: Option<i64>,
    pub configs: Vec<Vec<MemberId>>,
}

impl Quorum {
    /// Enough voters take part in every configuration.
    #[must_use]
    pub fn holds(&self) -> bool {
        self.tolerates.is_some_and(|tolerates| tolerates >= 0)
    }

    /// Two voter sets must agree: a membership change is in progress, or stuck.
    #[must_use]
    pub fn is_joint(&self) -> bool {
        self.configs.len() > 1
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub enum LeaderStatus {
    Agreed,
    Disputed,
    None,
    Unknown,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct Leader {
    pub status: LeaderStatus,
    /// Set only if a leader is agreed.
    pub member: Option<MemberId>,
    pub term: Option<Term>,
    /// Each member named as leader, with the voters that name it.
    pub votes: BTreeMap<MemberId, Vec<MemberId>>,
    pub since: Option<Timestamp>,
}

/// Why the only named member is not accepted as the leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClaimDoubt {
    /// It does not answer.
    Silent,
    /// A voter reported a higher term than its own.
    Superseded,
    /// It answers and does not claim to lead.
    NoClaim,
    /// Its evidence of a following majority is older than an election timeout.
    Unproven,
    /// It claims to lead, but too few voters name it.
    TooFew,
}

/// The membership as the quorum ring draws it, for "before → after".
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct Picture {
    pub quorum: Quorum,
    pub members: Vec<PictureMember>,
    pub leader: Option<MemberId>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct PictureMember {
    pub id: MemberId,
    pub name: String,
    pub role: Role,
    pub state: MemberState,
    pub zone: Option<String>,
    /// Members that the change affects are drawn in the accent colour.
    pub changed: bool,
    /// It is in maintenance, or would be.
    #[serde(default)]
    pub in_maintenance: bool,
}

impl Picture {
    pub fn set_role(&mut self, id: &MemberId, role: Role) {
        for member in self.members.iter_mut().filter(|member| member.id == *id) {
            member.role = role;
        }
    }
}
