//! What the driver must report about Vault's free edition.

use std::{path::Path, sync::Arc};

use quorate_driver_api::Driver;
use quorate_model::{Action, Answer, Kind, Observation, Role, Verb, capability};

use super::checks::{assert_refused_with, claims, report};

const SUPPORTED_VERBS: [Verb; 3] = [Verb::Remove, Verb::Transfer, Verb::Snapshot];

/// The driver detects Vault and its capabilities, even when registered as OpenBao.
pub fn assert_is_vault(observation: &Observation, version: &str) {
    assert_eq!(observation.kind, Kind::Vault);
    assert_eq!(observation.version.as_deref(), Some(version));
    for verb in Verb::USUAL {
        let found = capability::of(&observation.capabilities, verb).unwrap();
        assert_eq!(
            found.supported,
            SUPPORTED_VERBS.contains(&verb),
            "{found:?}"
        );
        assert!(found.supported || found.note.is_some(), "{found:?}");
    }
}

/// Only the leader's copy of the configuration can be read.
pub fn assert_members_and_leader(observation: &Observation, members: &[&str], leader: &str) {
    let membership = observation.membership.as_ref().unwrap();
    let ids: Vec<&str> = membership
        .members
        .iter()
        .map(|member| member.id.as_str())
        .collect();
    assert_eq!(ids, members);
    assert!(
        membership
            .members
            .iter()
            .all(|member| member.role == Role::Voter)
    );
    assert_eq!(claims(observation), [leader]);
    for id in ids {
        let node = report(observation, id);
        assert_eq!(node.answer, Answer::Answered, "{id}");
        let status = node.says.as_ref().unwrap();
        assert_eq!(status.names_leader.as_ref().unwrap().as_str(), leader);
        assert_eq!(status.voter_by_own_account, (id == leader).then_some(true));
        assert_eq!(status.revision.is_some(), id == leader, "{id}");
        assert!(status.last_index.is_some() && status.applied_index.is_some());
    }
    assert_eq!(observation.nodes.len(), members.len());
}

pub async fn assert_rejects_unsupported_verbs(driver: &Arc<dyn Driver>, dir: &Path) {
    let member = || "n2".into();
    for action in [
        Action::Promote { member: member() },
        Action::Demote { member: member() },
    ] {
        assert_refused_with(driver, action, dir, "not-supported").await;
    }
}
