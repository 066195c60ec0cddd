//! The roles of users, where they apply, and the permissions they can include.

use serde::{Deserialize, Serialize};

use crate::{Action, ClusterSelector, PartOf, Verb};

/// A user's role in Quorate. (A member's role in a cluster is [`crate::Role`].)
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum AccessRole {
    Viewer,
    Operator,
    Admin,
    Approver,
    Auditor,
    /// Starts and ends maintenance, and reads.
    Maintainer,
}

impl AccessRole {
    pub const ALL: [Self; 6] = [
        Self::Viewer,
        Self::Operator,
        Self::Admin,
        Self::Approver,
        Self::Auditor,
        Self::Maintainer,
    ];

    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Viewer => "viewer",
            Self::Operator => "operator",
            Self::Admin => "admin",
            Self::Approver => "approver",
            Self::Auditor => "auditor",
            Self::Maintainer => "maintainer",
        }
    }

    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|role| role.as_str() == text)
    }
}

/// A role and the clusters that it applies to.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Grant {
    pub role: AccessRole,
    #[serde(flatten)]
    pub selector: ClusterSelector,
}

impl Grant {
    /// The role on every cluster.
    #[must_use]
    pub fn everywhere(role: AccessRole) -> Self {
        let selector = ClusterSelector::all();
        Self { role, selector }
    }
}

/// What a user may be permitted to do.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Permission {
    /// See clusters, changes, problems.
    View,
    /// Run the action of this verb.
    Act(Verb),
    /// Start and end maintenance.
    Maintain,
    /// Start or end maintenance against its checks.
    ForceMaintenance,
    /// Download a snapshot's content.
    DownloadSnapshot,
    /// Let retention delete the snapshots of an earlier history.
    ReleaseSnapshots,
    /// Report the result of a restore test, which can end an issue.
    ReportRestoreTest,
    /// Accounts, tokens, sessions of others, configuration.
    Administer,
    /// Read the audit log.
    ReadAudit,
    /// Approve or deny requests of others.
    Approve,
}

impl Permission {
    /// What the requester of a change needs. A maintenance includes its moves of leadership.
    #[must_use]
    pub const fn of_change(action: &Action, part_of: Option<&PartOf>) -> Self {
        match (action, part_of) {
            (Action::Transfer { .. }, Some(PartOf::Maintenance(_))) => Self::Maintain,
            _ => Self::Act(action.verb()),
        }
    }
}
