//! Who leads a cluster, and how certain that is.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::{MemberId, Term, Timestamp};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum LeaderStatus {
    Agreed,
    Disputed,
    None,
    Unknown,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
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
pub enum ClaimProblem {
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
