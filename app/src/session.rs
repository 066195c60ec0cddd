//! The signed-in user, as far as pages need it.

use leptos::prelude::use_context;
use quorate_domain::permission;
use quorate_model::{AccessBlock, AccessRole, AuthMethod, ClusterName, Grant, Permission};
use serde::{Deserialize, Serialize};

/// Added by the server to the context of every request.
#[cfg(feature = "ssr")]
#[derive(Clone, Debug, Default)]
pub struct Visitor(pub Option<quorate_control::Operator>);

/// Whether a sign-on proxy authenticates users.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Proxied(pub bool);

/// The display name of the OpenID provider where users sign in; `None` in other modes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SignOn(pub Option<String>);

/// The signed-in user. Here the grants only disable buttons and explain why; the server checks them
/// again.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UserSession {
    pub subject: String,
    pub name: String,
    pub means: AuthMethod,
    pub grants: Vec<Grant>,
    /// For a user without a role: the groups that the proxy or provider reported.
    #[serde(default)]
    pub groups: Vec<String>,
    /// For a user without a role: the cause, if their groups do not count.
    #[serde(default)]
    pub block: Option<AccessBlock>,
    /// Read-only mode: the configuration disables all changes.
    pub read_only: bool,
}

impl UserSession {
    #[must_use]
    pub fn allows(&self, permission: Permission) -> bool {
        permission::allows(&self.grants, permission, None)
    }

    #[must_use]
    pub fn allows_on(
        &self,
        permission: Permission,
        cluster: &ClusterName,
        tags: &[String],
    ) -> bool {
        permission::allows(&self.grants, permission, Some((cluster, tags)))
    }

    /// Every role that the user has on any cluster, each once, in the order of the roles.
    #[must_use]
    pub fn access_roles(&self) -> Vec<AccessRole> {
        let is_granted =
            |access_role: &AccessRole| self.grants.iter().any(|grant| grant.role == *access_role);
        AccessRole::ALL.into_iter().filter(is_granted).collect()
    }
}

/// The session of the page being rendered; `None` without a signed-in user.
#[must_use]
pub fn use_session() -> Option<UserSession> {
    use_context::<Option<UserSession>>().flatten()
}
