//! The entries of the command palette. Each pair is a label, and other words that find it.

use quorate_model::{Goal, Verb};

use crate::theme::Theme;

pub const PAGE: &str = "Page";
pub const CLUSTER: &str = "Cluster";
pub const MEMBER: &str = "Member";
pub const HOST: &str = "Host";
pub const ACTION: &str = "Action";

pub const FLEET: (&str, &str) = (super::FLEET, "clusters home overview");
pub const HOSTS: (&str, &str) = (super::HOSTS, "machines servers reboot");
pub const ISSUES: (&str, &str) = (super::ISSUES, "problems alerts warnings");
pub const CHANGES: (&str, &str) = (super::CHANGES, "plans approvals");
pub const SNAPSHOTS: (&str, &str) = (super::SNAPSHOTS, "backups schedules");
pub const ACTIVITY: (&str, &str) = ("Activity", "events history timeline elections");
pub const AUDIT: (&str, &str) = (super::AUDIT, "log export report");
pub const ACCESS: (&str, &str) = (super::ACCESS, "account password passkeys");
pub const PEOPLE: (&str, &str) = (super::access::PEOPLE, "access users new accounts roles");
pub const TOKENS: (&str, &str) = (super::access::TOKENS, "access new api");
pub const SESSIONS: (&str, &str) = (super::access::SESSIONS, "access devices");
pub const SHORTCUTS: (&str, &str) = ("Show keyboard shortcuts", "help keys");

#[must_use]
pub fn readiness(cluster: &str) -> (String, &'static str) {
    (
        format!("Check the readiness of {cluster}"),
        "ready runbook installation",
    )
}

#[must_use]
pub const fn theme(theme: Theme) -> (&'static str, &'static str) {
    let label = match theme {
        Theme::System => "Use the system theme",
        Theme::Light => "Use the light theme",
        Theme::Dark => "Use the dark theme",
    };
    (label, "mode appearance")
}

/// What an action is about.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum ActionScope {
    Cluster,
    Member,
}

/// `name` is that of the member, or else of the cluster.
#[must_use]
pub fn change(verb: Verb, name: &str, scope: ActionScope) -> (String, &'static str) {
    match verb {
        Verb::AddLearner => (format!("Add a learner to {name}"), "new member node join"),
        Verb::Promote => (format!("Promote {name}"), "voter"),
        Verb::Demote => (format!("Demote {name}"), "learner"),
        Verb::Remove => (format!("Remove {name}"), "delete"),
        Verb::Transfer if scope == ActionScope::Member => {
            (format!("Transfer leadership to {name}"), "make move")
        }
        Verb::Transfer => (format!("Transfer leadership of {name}"), "move step down"),
        Verb::Snapshot => (format!("Take a snapshot of {name}"), "backup"),
        Verb::Defragment => (format!("Defragment {name}"), ""),
        Verb::CheckIntegrity => (format!("Check the integrity of {name}"), ""),
        Verb::Compact => (format!("Compact old revisions of {name}"), ""),
        Verb::Disarm => (format!("Disarm all alarms of {name}"), ""),
        Verb::AcceptCluster => (format!("Accept the cluster {name}"), ""),
        Verb::Recover => (format!("Recover {name}"), "recovery restore quorum"),
    }
}

#[must_use]
pub fn maintenance(name: &str) -> (String, &'static str) {
    (
        format!("Start maintenance of {name}"),
        "stop patch reboot drain",
    )
}

/// `name` is that of the member, or else of the cluster.
#[must_use]
pub fn plan(goal: &Goal, name: &str, scope: ActionScope) -> (String, &'static str) {
    match goal {
        Goal::Replace { .. } if scope == ActionScope::Member => (format!("Replace {name}"), ""),
        Goal::Replace { .. } => (format!("Replace a member of {name}"), ""),
        Goal::Resize { .. } => (format!("Resize {name}"), "scale grow shrink voters"),
        Goal::Evacuate { .. } => (format!("Evacuate a zone of {name}"), ""),
        Goal::Restart { .. } => (format!("Restart all members of {name}"), "rolling upgrade"),
        Goal::Defragment => (format!("Defragment all members of {name}"), ""),
        Goal::Recover { .. } | Goal::Reshape { .. } => {
            (detail(&[super::plans::goal(goal), name]), "")
        }
    }
}

/// "vault-eu · learner · 10.0.0.4:8201", without the empty parts.
#[must_use]
pub fn detail(parts: &[&str]) -> String {
    let parts: Vec<&str> = parts
        .iter()
        .copied()
        .filter(|part| !part.is_empty())
        .collect();
    parts.join(" · ")
}
