//! The roles of users, where they apply, and the permissions they can include.

use serde::{Deserialize, Serialize};

use crate::types::{ClusterName, Verb};

/// A user's role in Quorate. (A member's role in a cluster is [`crate::types::Role`].)
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum AccessRole {
    Viewer,
    Operator,
    Admin,
    Approver,
    Auditor,
}

impl AccessRole {
    pub const ALL: [Self; 5] = [
        Self::Viewer,
        Self::Operator,
        Self::Admin,
        Self::Approver,
        Self::Auditor,
    ];

    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Viewer => "viewer",
            Self::Operator => "operator",
            Self::Admin => "admin",
            Self::Approver => "approver",
            Self::Auditor => "auditor",
        }
    }

    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|role| role.as_str() == text)
    }
}

/// A role and its scope. `clusters` holds names or `*`; an empty `tags` means any.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Grant {
    pub role: AccessRole,
    pub clusters: Vec<String>,
    #[serde(default)]
    pub tags: Vec<String>,
}

impl Grant {
    /// The role on every cluster.
    #[must_use]
    pub fn everywhere(role: AccessRole) -> Self {
        Self {
            role,
            clusters: vec!["*".to_owned()],
            tags: Vec::new(),
        }
    }

    /// Whether it applies to a cluster with this name and these tags.
    #[must_use]
    pub fn covers(&self, name: &ClusterName, tags: &[String]) -> bool {
        let named = self
            .clusters
            .iter()
            .any(|pattern| pattern == "*" || pattern == name.as_str());
        let tagged = self.tags.is_empty() || self.tags.iter().any(|tag| tags.contains(tag));
        named && tagged
    }

    pub(crate) fn covers_everything(&self) -> bool {
        self.tags.is_empty() && self.clusters.iter().any(|pattern| pattern == "*")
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
    /// Override a member's state.
    OverrideState,
    /// Download a snapshot's content.
    DownloadSnapshot,
    /// Let retention delete the snapshots of an earlier history.
    ReleaseSnapshots,
    /// Accounts, tokens, sessions of others, configuration.
    Administer,
    /// Read the audit log.
    ReadAudit,
    /// Approve or deny requests of others.
    Approve,
}
