//! Roles of external users: an explicit table with exact names. Users it does not name get no
//! roles.

use std::time::Duration;

use quorate_audit_log::Draft;
use quorate_model::{Grant, audit::AuditAction};
use serde_json::json;
use sha2::{Digest as _, Sha256};

use super::{external_rights::GROUPS_LIFE, store::StoredUser};
use crate::wording;

/// The subject of a row.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum GroupOrUser {
    Group(String),
    /// A subject as the issuer writes it. A denial may also have an email address or a name.
    User(String),
}

/// `[[identity.grants]]`, `denied_groups` and `denied_users` of the configuration.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RoleMapping {
    pub given: Vec<(GroupOrUser, Grant)>,
    /// These users and the members of these groups have no permissions, whatever other groups they
    /// are in.
    pub denied: Vec<GroupOrUser>,
    /// How long a user's groups count after the proxy or the provider last reported them.
    pub groups_expire_after: Duration,
}

impl Default for RoleMapping {
    fn default() -> Self {
        Self {
            given: Vec::new(),
            denied: Vec::new(),
            groups_expire_after: GROUPS_LIFE,
        }
    }
}

impl GroupOrUser {
    fn words(&self) -> (&'static str, &str) {
        match self {
            Self::Group(group) => ("group", group),
            Self::User(subject) => ("user", subject),
        }
    }
}

impl std::fmt::Display for GroupOrUser {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Group(group) => write!(f, "the group {group}"),
            Self::User(subject) => f.write_str(subject),
        }
    }
}

impl RoleMapping {
    /// Start of a digest of the table: equal tables have equal versions.
    #[must_use]
    pub fn version(&self) -> String {
        let mut hasher = Sha256::new();
        let mut line = |words: &[&str]| {
            for word in words {
                hasher.update(word.len().to_be_bytes());
                hasher.update(word);
            }
            hasher.update([b'\n']);
        };
        for (rule, grant) in &self.given {
            let (kind, name) = rule.words();
            line(&["given", kind, name, grant.role.as_str()]);
            line(
                &grant
                    .selector
                    .clusters
                    .iter()
                    .map(String::as_str)
                    .collect::<Vec<_>>(),
            );
            line(
                &grant
                    .selector
                    .tags
                    .iter()
                    .map(String::as_str)
                    .collect::<Vec<_>>(),
            );
        }
        for rule in &self.denied {
            let (kind, name) = rule.words();
            line(&["denied", kind, name]);
        }
        let digest: [u8; 32] = hasher.finalize().into();
        digest
            .iter()
            .take(8)
            .map(|byte| format!("{byte:02x}"))
            .collect()
    }

    /// The audit entry about this mapping. It names no single users: configured names are not encrypted with
    /// a key that an erasure could destroy.
    pub(crate) fn draft(&self) -> Draft {
        let mut given = Vec::new();
        let mut roles = Vec::new();
        for (rule, grant) in &self.given {
            if let GroupOrUser::Group(group) = rule {
                let grants = wording::grants(std::slice::from_ref(grant));
                roles.push(format!("{group} has {grants}"));
                given.push(json!({ "group": group, "grant": grant }));
            }
        }
        let groups = self.denied.iter().filter_map(|rule| match rule {
            GroupOrUser::Group(group) => Some(group.as_str()),
            GroupOrUser::User(_) => None,
        });
        let denied: Vec<&str> = groups.collect();
        let users = self.given.len() + self.denied.len() - given.len() - denied.len();
        let listed = |names: String| {
            if names.is_empty() {
                "none".to_owned()
            } else {
                names
            }
        };
        let text = format!(
            "The configured roles of groups changed. Roles: {}. Denied groups: {}. Rules for single users: \
             {users}.",
            listed(roles.join("; ")),
            listed(denied.join(", "))
        );
        let mut draft = Draft::console(AuditAction::RoleMappingChanged, text);
        draft.sent = json!({ "roles": given, "denied_groups": denied, "user_rules": users });
        draft
    }

    pub(super) fn is_denied(&self, user: &StoredUser) -> bool {
        self.denied.iter().any(|rule| match rule {
            GroupOrUser::Group(group) => user.groups.contains(group),
            GroupOrUser::User(name) => user.is_known_as(name),
        })
    }

    /// The grants of a user who is not denied. Only the exact subject gives a role: users may be able to choose
    /// their names.
    pub(super) fn grants(&self, user: &StoredUser) -> Vec<Grant> {
        let mut grants: Vec<Grant> = Vec::new();
        for (rule, grant) in &self.given {
            let applies = match rule {
                GroupOrUser::Group(group) => user.groups.contains(group),
                GroupOrUser::User(subject) => subject == user.subject_and_issuer().0,
            };
            if applies && !grants.contains(grant) {
                grants.push(grant.clone());
            }
        }
        grants
    }
}

#[cfg(test)]
mod tests {
    use quorate_model::AccessRole;

    use super::*;

    #[test]
    fn audit_entry_names_groups_but_no_users() {
        let mapping = RoleMapping {
            given: vec![
                (
                    GroupOrUser::Group("ops".to_owned()),
                    Grant::everywhere(AccessRole::Operator),
                ),
                (
                    GroupOrUser::User("operator-1".to_owned()),
                    Grant::everywhere(AccessRole::Admin),
                ),
            ],
            denied: vec![GroupOrUser::Group("contractors".to_owned())],
            ..RoleMapping::default()
        };
        let draft = mapping.draft();
        assert_eq!(
            draft.text,
            "The configured roles of groups changed. Roles: ops has operator on all clusters. Denied groups: \
             contractors. Rules for single users: 1."
        );
        assert!(!draft.sent.to_string().contains("operator-1"));
    }

    #[test]
    fn name_denies_but_gives_no_role() {
        let rule = GroupOrUser::User("root".to_owned());
        let mapping = RoleMapping {
            given: vec![(rule.clone(), Grant::everywhere(AccessRole::Admin))],
            denied: vec![rule],
            ..RoleMapping::default()
        };
        let user = StoredUser {
            key: "4711\nhttps://id".to_owned(),
            names: vec!["root".to_owned()],
            ..StoredUser::default()
        };
        assert!(mapping.is_denied(&user) && mapping.grants(&user).is_empty());
    }

    #[test]
    fn version_changes_with_any_row() {
        let table = |name: &str, role, denied: &[&str]| RoleMapping {
            given: vec![(GroupOrUser::Group(name.to_owned()), Grant::everywhere(role))],
            denied: denied
                .iter()
                .map(|name| GroupOrUser::User((*name).to_owned()))
                .collect(),
            ..RoleMapping::default()
        };
        let first = table("ops", AccessRole::Operator, &[]).version();
        assert_eq!(first, table("ops", AccessRole::Operator, &[]).version());
        assert_eq!(first.len(), 16);
        for other in [
            table("op", AccessRole::Operator, &[]),
            table("ops", AccessRole::Admin, &[]),
            table("ops", AccessRole::Operator, &["eve"]),
            RoleMapping::default(),
        ] {
            assert_ne!(first, other.version());
        }
    }
}
