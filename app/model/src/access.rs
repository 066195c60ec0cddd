//! Who may do what: roles, the clusters that they apply to, permissions, and the caller of a use case.

use serde::{Deserialize, Serialize};
use strum::IntoStaticStr;

use crate::{Action, Actor, AuthMethod, ClusterName, PartOf, Source, Verb};

/// Why an external user has no role, whatever roles their groups have.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum AccessBlock {
    /// By an administrator.
    Disabled,
    /// By `denied_users` or `denied_groups`.
    Denied,
}

/// A user's role in Quorate. A member's role in a cluster is a `Role`.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, IntoStaticStr,
)]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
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
    pub fn as_str(self) -> &'static str {
        self.into()
    }

    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|role| role.as_str() == text)
    }
}

/// A role and the clusters that it applies to.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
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

/// Selects clusters by name, and narrows the selection by tags. Tags never add a cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct ClusterSelector {
    /// Names, or `*` for all.
    pub clusters: Vec<String>,
    /// Only clusters with one of these tags. Empty: with any tags or none.
    #[serde(default)]
    pub tags: Vec<String>,
}

impl ClusterSelector {
    #[must_use]
    pub fn all() -> Self {
        Self {
            clusters: vec!["*".to_owned()],
            tags: Vec::new(),
        }
    }

    #[must_use]
    pub fn new(clusters: &[&str], tags: &[&str]) -> Self {
        let owned = |texts: &[&str]| texts.iter().map(|text| (*text).to_owned()).collect();
        Self {
            clusters: owned(clusters),
            tags: owned(tags),
        }
    }

    /// Whether it selects the cluster with this name and these tags.
    #[must_use]
    pub fn covers(&self, name: &ClusterName, tags: &[String]) -> bool {
        let is_tagged = self.tags.is_empty() || self.tags.iter().any(|tag| tags.contains(tag));
        self.has_name(name.as_str()) && is_tagged
    }

    /// Whether it selects every cluster that `other` selects, whichever clusters exist.
    #[must_use]
    pub fn includes(&self, other: &Self) -> bool {
        let has_tags = self.tags.is_empty()
            || (!other.tags.is_empty() && other.tags.iter().all(|tag| self.tags.contains(tag)));
        has_tags && other.clusters.iter().all(|name| self.has_name(name))
    }

    #[must_use]
    pub fn covers_everything(&self) -> bool {
        self.tags.is_empty() && self.has_name("*")
    }

    fn has_name(&self, name: &str) -> bool {
        self.clusters
            .iter()
            .any(|cluster| cluster == "*" || cluster == name)
    }
}

/// The caller and their permissions. Created only by sign-ins, tokens and sessions, or by commands
/// on Quorate's own machine.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Operator {
    pub actor: Actor,
    pub grants: Vec<Grant>,
    pub source: Source,
    /// Hash of the session id, if the request belongs to a session.
    pub session: Option<String>,
}

impl Operator {
    /// The request's source, with the first 16 characters of the session hash.
    #[must_use]
    pub fn source(&self) -> Source {
        let mut source = self.source.clone();
        if let Some(session) = &self.session {
            source.session = Some(session.chars().take(16).collect());
        }
        source
    }

    /// The session hash of a break-glass operator: tokens and changes they create end with that
    /// session.
    #[must_use]
    pub fn emergency(&self) -> Option<String> {
        match self.actor.means {
            AuthMethod::BreakGlass => self.session.clone(),
            _ => None,
        }
    }

    /// See [`Actor::key`].
    #[must_use]
    pub fn key(&self) -> String {
        self.actor.key()
    }
}

impl Actor {
    /// The key of this user's sessions and tokens in the store. It cannot collide with the id of a
    /// local account or with another issuer's subject, because names contain no line breaks.
    #[must_use]
    pub fn key(&self) -> String {
        match self.means {
            AuthMethod::TrustedHeader | AuthMethod::JwtHeader | AuthMethod::Oidc => {
                format!("{}\n{}", self.subject, self.issuer)
            }
            _ => self.subject.clone(),
        }
    }
}
