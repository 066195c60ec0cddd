//! Which permissions the grants of a user include, and which role is missing.

use quorate_model::{AccessRole, ClusterName, Grant, Permission, Verb};

use crate::text;

/// The roles that include `permission`.
#[must_use]
pub const fn roles_with(permission: Permission) -> &'static [AccessRole] {
    match permission {
        Permission::View => &AccessRole::ALL,
        Permission::Act(
            Verb::AddLearner
            | Verb::Promote
            | Verb::Transfer
            | Verb::Snapshot
            | Verb::Defragment
            | Verb::CheckIntegrity
            | Verb::Compact
            | Verb::Disarm,
        ) => &[AccessRole::Operator, AccessRole::Admin],
        Permission::Maintain | Permission::ReportRestoreTest => &[
            AccessRole::Maintainer,
            AccessRole::Operator,
            AccessRole::Admin,
        ],
        Permission::Act(Verb::Demote | Verb::Remove | Verb::AcceptCluster | Verb::Recover)
        | Permission::ForceMaintenance
        | Permission::DownloadSnapshot
        | Permission::ReleaseSnapshots
        | Permission::Administer => &[AccessRole::Admin],
        Permission::ReadAudit => &[AccessRole::Admin, AccessRole::Auditor],
        Permission::Approve => &[AccessRole::Approver],
    }
}

/// Whether these grants allow `permission` on this cluster. `cluster: None` means a permission that
/// does not concern one cluster (accounts, the whole audit log): it needs a grant on every cluster
/// (`*`, no tags), except [`Permission::View`], which any grant includes.
#[must_use]
pub fn allows(
    grants: &[Grant],
    permission: Permission,
    cluster: Option<(&ClusterName, &[String])>,
) -> bool {
    let sufficient_roles = roles_with(permission);
    grants
        .iter()
        .filter(|grant| sufficient_roles.contains(&grant.role))
        .any(|grant| match cluster {
            Some((name, tags)) => grant.selector.covers(name, tags),
            None => permission == Permission::View || grant.selector.covers_everything(),
        })
}

/// Why `permission` is missing, with the roles that include it; `None` if it is granted.
#[must_use]
pub fn missing(
    grants: &[Grant],
    permission: Permission,
    cluster: Option<(&ClusterName, &[String])>,
) -> Option<String> {
    if allows(grants, permission, cluster) {
        return None;
    }
    let needed: Vec<&str> = roles_with(permission)
        .iter()
        .map(|role| role.as_str())
        .collect();
    let current: Vec<&str> = AccessRole::ALL
        .into_iter()
        .filter(|role| {
            grants
                .iter()
                .filter(|grant| grant.role == *role)
                .any(|grant| match cluster {
                    Some((name, tags)) => grant.selector.covers(name, tags),
                    None => true,
                })
        })
        .map(AccessRole::as_str)
        .collect();
    Some(text::role_missing(
        &needed,
        &current,
        cluster.map(|(name, _)| name.as_str()),
    ))
}

#[cfg(test)]
mod tests {
    use quorate_model::ClusterSelector;

    use super::*;

    fn allowed(grants: &[Grant], permission: Permission) -> bool {
        let tags = ["prod".to_owned()];
        allows(
            grants,
            permission,
            Some((&ClusterName::from("vault-eu"), &tags)),
        )
    }

    #[test]
    fn roles_grant_exactly_their_permissions() {
        use Permission::{
            Act, Administer, Approve, DownloadSnapshot, ForceMaintenance, ReadAudit, View,
        };
        // permission, then viewer, operator, admin, approver, auditor
        let table = [
            (View, [true, true, true, true, true]),
            (Act(Verb::AddLearner), [false, true, true, false, false]),
            (Act(Verb::Promote), [false, true, true, false, false]),
            (Act(Verb::Transfer), [false, true, true, false, false]),
            (Act(Verb::Snapshot), [false, true, true, false, false]),
            (Act(Verb::Defragment), [false, true, true, false, false]),
            (Act(Verb::CheckIntegrity), [false, true, true, false, false]),
            (Act(Verb::Compact), [false, true, true, false, false]),
            (Act(Verb::Disarm), [false, true, true, false, false]),
            (Act(Verb::Demote), [false, false, true, false, false]),
            (Act(Verb::Remove), [false, false, true, false, false]),
            (Act(Verb::AcceptCluster), [false, false, true, false, false]),
            (Act(Verb::Recover), [false, false, true, false, false]),
            (ForceMaintenance, [false, false, true, false, false]),
            (DownloadSnapshot, [false, false, true, false, false]),
            (Administer, [false, false, true, false, false]),
            (ReadAudit, [false, false, true, false, true]),
            (Approve, [false, false, false, true, false]),
        ];
        for (permission, row) in table {
            for (role, expected) in AccessRole::ALL.into_iter().zip(row) {
                let grants = [Grant::everywhere(role)];
                assert_eq!(
                    allowed(&grants, permission),
                    expected,
                    "{role:?} {permission:?}"
                );
                assert_eq!(
                    missing(&grants, permission, None).is_none(),
                    expected,
                    "{role:?} {permission:?} in words"
                );
            }
        }
    }

    #[test]
    fn grant_applies_only_within_its_scope() {
        let grant = |clusters: &str, tags: &str| Grant {
            role: AccessRole::Operator,
            selector: ClusterSelector {
                clusters: clusters.split_whitespace().map(str::to_owned).collect(),
                tags: tags.split_whitespace().map(str::to_owned).collect(),
            },
        };
        let table = [
            (grant("*", ""), true),
            (grant("vault-eu", ""), true),
            (grant("vault-us vault-eu", ""), true),
            (grant("vault-us", ""), false),
            (grant("", ""), false),
            (grant("*", "prod"), true),
            (grant("*", "test prod"), true),
            (grant("*", "test"), false),
            (grant("vault-eu", "test"), false),
        ];
        for (grant, expected) in table {
            let grants = [grant];
            assert_eq!(
                allowed(&grants, Permission::Act(Verb::Promote)),
                expected,
                "{grants:?}"
            );
        }
    }

    #[test]
    fn global_permissions_need_grant_on_all_clusters() {
        let everywhere = [Grant::everywhere(AccessRole::Admin)];
        let one = [Grant {
            role: AccessRole::Admin,
            selector: ClusterSelector {
                clusters: vec!["vault-eu".to_owned()],
                tags: Vec::new(),
            },
        }];
        assert!(allows(&everywhere, Permission::Administer, None));
        assert!(!allows(&one, Permission::Administer, None));
        assert!(allows(&one, Permission::View, None));
        assert!(!allows(&[], Permission::View, None));
    }

    #[test]
    fn missing_permission_names_sufficient_roles() {
        let name = ClusterName::from("vault-eu");
        let viewer = [Grant::everywhere(AccessRole::Viewer)];
        let place = Some((&name, [].as_slice()));
        assert_eq!(
            missing(&viewer, Permission::Act(Verb::Promote), place).as_deref(),
            Some("This requires the role operator or admin on vault-eu. Your role is viewer.")
        );
        assert_eq!(
            missing(&[], Permission::Administer, None).as_deref(),
            Some("This requires the role admin on all clusters. You have no role here.")
        );
    }
}
