//! The configuration of a cluster, and the work that is open on it.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::{
    ClusterHosts, ClusterName, Kind, OpenPlan, Policy, PolicyAction, PolicyStatus, Reservation,
    StatefulSet, Thresholds,
};

/// The configuration that commands find by default.
pub const INSTALLED_CONFIGURATION: &str = "/etc/quorate/quorate.toml";

/// The maintenance, the plan and the policy of a cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct OpenWork {
    pub maintenance: Vec<Reservation>,
    pub plan: Option<OpenPlan>,
    pub policy: Option<PolicyStatus>,
    /// The newest, one for each member.
    pub policy_actions: Vec<PolicyAction>,
    pub unreadable: Vec<UnreadableWork>,
    #[serde(skip)]
    pub lock: crate::LockState,
}

impl OpenWork {
    /// A recovery needs no lock, and the data that it restores may contain an old one.
    #[must_use]
    pub fn is_recovering(&self) -> bool {
        let plan = self.plan.as_ref();
        plan.is_some_and(|plan| plan.is_recovery && plan.has_started)
    }

    /// The lock, as far as it holds anything back.
    #[must_use]
    pub fn effective_lock(&self) -> &crate::LockState {
        if self.is_recovering() {
            &crate::LockState::Available
        } else {
            &self.lock
        }
    }
}

/// Saved work that Quorate could not read. It holds things back until a person has checked.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct UnreadableWork {
    pub kind: UnreadableKind,
    /// Of a policy: the same as `cluster`.
    pub id: String,
    /// `*` for the switch of all policies.
    pub cluster: ClusterName,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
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
    pub hosts: ClusterHosts,
    pub policy: Option<Policy>,
    /// The absolute path of Quorate's configuration, unless commands find it by default.
    pub config_file: Option<String>,
    /// The absolute path of the file with this cluster's block, unless that is the main file.
    pub cluster_file: Option<String>,
}

impl Registration {
    /// The StatefulSet whose pods are the members.
    #[must_use]
    pub const fn stateful_set(&self) -> Option<&StatefulSet> {
        self.hosts.deployment.stateful_set()
    }
}
