//! Who the caller is and what they may do: accounts, sessions, tokens, step-up and grants. Knows a
//! cluster only by the name and tags that the caller passes.

use quorate_model::{AccessRole, ClusterName, Grant};

pub(crate) mod absent_owners;
pub(crate) mod access;
pub(crate) mod accounts;
pub(crate) mod break_glass;
pub(crate) mod data;
pub(crate) mod external_accounts;
pub(crate) mod external_rights;
pub(crate) mod external_users;
pub(crate) mod logins;
pub(crate) mod passwords;
pub(crate) mod renewal;
mod restored;
pub(crate) mod role_mapping;
pub(crate) mod sessions;
pub(crate) mod sign_in;
pub mod step_up;
pub(crate) mod store;
mod throttle;
mod tokens;

/// A cluster as grants and schedules refer to it: name and tags.
pub(crate) type Scope<'a> = (&'a ClusterName, &'a [String]);

/// Grants for these roles on all clusters.
#[must_use]
pub fn everywhere(roles: &[AccessRole]) -> Vec<Grant> {
    roles.iter().copied().map(Grant::everywhere).collect()
}
