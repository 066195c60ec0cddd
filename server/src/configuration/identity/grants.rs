//! `[[identity.grants]]` and denied users: the role mapping of external users.

use quorate_control::{GroupOrUser, RoleMapping};
use quorate_model::{AccessRole, Grant};
use serde::Deserialize;

use super::{IdentitySection, Problems};
use crate::configuration::{
    Cluster,
    selector::{self, WithoutKeys},
};

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct GrantSection {
    group: String,
    user: String,
    role: String,
    clusters: Option<Vec<String>>,
    tags: Vec<String>,
}

impl IdentitySection {
    pub(super) fn rules(&self, clusters: &[Cluster], problems: &mut Problems) -> RoleMapping {
        let grants = self.grants.iter().enumerate();
        let given = grants.filter_map(|(index, grant)| {
            grant
                .clone()
                .grant(&format!("identity.grants[{index}]"), clusters, problems)
        });
        let given = given.collect();
        let groups = self.denied_groups.iter().cloned().map(GroupOrUser::Group);
        let users = self.denied_users.iter().cloned().map(GroupOrUser::User);
        RoleMapping {
            given,
            denied: groups.chain(users).collect(),
        }
    }
}

impl GrantSection {
    fn grant(
        self,
        path: &str,
        clusters: &[Cluster],
        problems: &mut Problems,
    ) -> Option<(GroupOrUser, Grant)> {
        let subject = match (self.group.as_str(), self.user.as_str()) {
            (group, "") if !group.is_empty() => Some(GroupOrUser::Group(self.group)),
            ("", user) if !user.is_empty() => Some(GroupOrUser::User(self.user)),
            _ => {
                let problem = "set either a group or a user, not both";
                problems.add(format_args!("{path}.group"), problem);
                None
            }
        };
        let role = AccessRole::parse(&self.role);
        if role.is_none() {
            let known = AccessRole::ALL.map(AccessRole::as_str).join(", ");
            problems.add(
                format_args!("{path}.role"),
                format!("expected one of {known}"),
            );
        }
        let keys = (self.clusters, self.tags);
        let selector = selector::read(path, keys, WithoutKeys::Rejected, clusters, problems);
        let grant = Grant {
            role: role?,
            selector,
        };
        Some((subject?, grant))
    }
}
