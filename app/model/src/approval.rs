//! Approvals of a change or a plan by other people.

use serde::{Deserialize, Serialize};

use crate::{Actor, Timestamp};

/// The combined requirement of all rules for one change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ApprovalRequirement {
    pub approvals: u32,
    pub expires_after_ms: u64,
    pub execute_within_ms: u64,
}

impl ApprovalRequirement {
    /// What satisfies both.
    #[must_use]
    pub fn strictest(self, other: Self) -> Self {
        Self {
            approvals: self.approvals.max(other.approvals),
            expires_after_ms: self.expires_after_ms.min(other.expires_after_ms),
            execute_within_ms: self.execute_within_ms.min(other.execute_within_ms),
        }
    }
}

/// The approval requirement as a preview shows it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct Needed {
    pub needed: u32,
    /// Accounts, groups and people who may approve, without the requester. The list is truncated.
    pub from: Vec<String>,
    pub expires_after_ms: u64,
}

/// The approval status of a change or a plan.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct Approvals {
    pub needed: u32,
    pub requested_at: Timestamp,
    /// While waiting: when the request expires. Once approved: the deadline for the start.
    pub until: Timestamp,
    /// SHA-256 of what is approved, in hex: the request and the state it was decided on.
    pub digest: String,
    /// The sequence number of the request's audit entry.
    pub seq: Option<u64>,
    pub given: Vec<Approval>,
    /// The denial, if there is one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub denied: Option<Approval>,
}

impl Approvals {
    #[must_use]
    pub fn requested(requirement: ApprovalRequirement, digest: String, now: Timestamp) -> Self {
        Self {
            needed: requirement.approvals,
            requested_at: now,
            until: now.plus_ms(requirement.expires_after_ms),
            digest,
            seq: None,
            given: Vec::new(),
            denied: None,
        }
    }

    #[must_use]
    pub fn count(&self) -> u32 {
        u32::try_from(self.given.len()).unwrap_or(u32::MAX)
    }

    #[must_use]
    pub fn is_complete(&self) -> bool {
        self.count() >= self.needed
    }
}

/// One person's approval or denial of a change.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct Approval {
    pub by: Actor,
    pub at: Timestamp,
    /// Empty if no reason was given.
    pub reason: String,
    /// The sequence number of its audit entry.
    pub seq: u64,
}
