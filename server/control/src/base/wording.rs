//! The sentences in audit entries, changes and events.

use quorate_domain::permission::roles_with;
use quorate_model::{
    ChangeState, ClusterName, Grant, Member, Membership, Permission, Role, audit::AuditAction,
};

/// "operator or admin"
pub(crate) fn roles(permission: Permission) -> String {
    let names: Vec<&str> = roles_with(permission)
        .iter()
        .map(|role| role.as_str())
        .collect();
    names.join(" or ")
}

pub(crate) fn not_allowed(
    action: AuditAction,
    cluster: Option<&ClusterName>,
    needs: &str,
) -> String {
    let action = action.as_str().replace('_', " ");
    match cluster {
        Some(cluster) => format!("Not allowed: “{action}” on {cluster} needs the role {needs}."),
        None => format!("Not allowed: “{action}” needs the role {needs}."),
    }
}

/// "admin on all clusters; operator on vault-eu, vault-us with tag prod"
pub(crate) fn grants(grants: &[Grant]) -> String {
    if grants.is_empty() {
        return "no role".to_owned();
    }
    let texts: Vec<String> = grants
        .iter()
        .map(|grant| {
            let clusters = match grant.selector.clusters.as_slice() {
                [all] if all == "*" => "all clusters".to_owned(),
                some => some.join(", "),
            };
            let tags = if grant.selector.tags.is_empty() {
                String::new()
            } else {
                format!(" with tag {}", grant.selector.tags.join(", "))
            };
            format!("{} on {clusters}{tags}", grant.role.as_str())
        })
        .collect();
    texts.join("; ")
}

/// The state of a change, as the end of a sentence.
pub(crate) const fn change_state(state: ChangeState) -> &'static str {
    match state {
        ChangeState::AwaitingApproval => "waiting",
        ChangeState::Queued => "approved and about to start",
        ChangeState::Running => "running",
        ChangeState::Succeeded => "done",
        ChangeState::Failed => "failed",
        ChangeState::Unknown => "finished with an unknown result",
        ChangeState::Cancelled => "cancelled",
        ChangeState::Denied => "denied",
        ChangeState::Expired => "expired",
    }
}

pub(crate) const fn role(role: Role) -> &'static str {
    match role {
        Role::Voter => "a voter",
        Role::Learner => "a learner",
        Role::Witness => "a witness",
    }
}

/// What a change waits for before it is sent.
pub(crate) fn waits_for_replication(names: &[&str]) -> String {
    format!(
        "No confirmation yet that the leader replicates to {}.",
        names.join(", ")
    )
}

pub(crate) const WAITS_AFTER_OUTSIDE_CHANGE: &str =
    "The membership was just changed outside this Quorate. Waiting to see that it stays the same.";

pub(crate) fn outside_change(difference: &str) -> String {
    format!("{difference} This Quorate did not request that.")
}

pub(crate) fn part_of_plan(difference: &str, title: &str) -> String {
    format!("{difference} Part of the plan “{title}”.")
}

/// The member of `other` with the name of `member`, if its ID is not in `own`. A restore of etcd gives
/// every member a new ID.
fn namesake<'a>(member: &Member, own: &Membership, other: &'a Membership) -> Option<&'a Member> {
    other
        .members
        .iter()
        .find(|other| other.label() == member.label() && own.member(&other.id).is_none())
}

/// Describes the difference between two memberships in one sentence; `None` if there is none that
/// matters.
pub(crate) fn membership_changed(before: &Membership, after: &Membership) -> Option<String> {
    let mut parts: Vec<String> = Vec::new();
    for member in &after.members {
        match before.member(&member.id) {
            None => {
                let name = member.label();
                let role = role(member.role);
                parts.push(match namesake(member, after, before) {
                    Some(old) if old.role == member.role => format!("{name} has a new ID"),
                    Some(_) => format!("{name} has a new ID and is now {role}"),
                    None => format!("{name} joined as {role}"),
                });
            }
            Some(old) if old.role != member.role => {
                parts.push(format!("{} is now {}", member.label(), role(member.role)));
            }
            Some(old) if old.address != member.address => {
                parts.push(format!("{} moved to {}", member.label(), member.address));
            }
            Some(_) => {}
        }
    }
    for member in &before.members {
        if after.member(&member.id).is_none() && namesake(member, before, after).is_none() {
            parts.push(format!("{} is no longer a member", member.label()));
        }
    }
    // Names keep their case; any other start of a sentence gets a capital letter.
    let first = parts.is_empty();
    if before.configs.len() < 2 && after.configs.len() > 1 {
        let article = if first { "A" } else { "a" };
        parts.push(format!("{article} joint configuration began"));
    } else if before.configs.len() > 1 && after.configs.len() < 2 {
        let article = if first { "The" } else { "the" };
        parts.push(format!("{article} joint configuration ended"));
    }
    (!parts.is_empty()).then(|| format!("{}.", parts.join("; ")))
}

/// `text` as the rest of a sentence: without its full stop.
pub(crate) fn clause(text: &str) -> &str {
    text.trim().trim_end_matches('.')
}

#[cfg(test)]
mod tests {
    use quorate_model::Revision;

    use super::*;

    #[test]
    fn joint_configuration_alone_starts_with_capital() {
        let with = |configs: usize| Membership {
            revision: Revision(String::new()),
            configs: vec![Vec::new(); configs],
            members: Vec::new(),
        };
        assert_eq!(
            membership_changed(&with(1), &with(2)).as_deref(),
            Some("A joint configuration began.")
        );
        assert_eq!(
            membership_changed(&with(2), &with(1)).as_deref(),
            Some("The joint configuration ended.")
        );
    }
}
