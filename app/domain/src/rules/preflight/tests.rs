//! What each action refuses, warns of and allows. This file has the shared actions and assertions.

use quorate_model::{Answer, Kind, Note, Role, Term};

use super::*;
use crate::test_cluster::TestCluster;

mod accept_cluster;
mod add_learner;
mod demote_and_remove;
mod etcd;
mod membership;
mod openziti;
mod preconditions;
mod promote;
mod store;
mod transfer;

fn promote(id: &str) -> Action {
    Action::Promote { member: id.into() }
}
fn demote(id: &str) -> Action {
    Action::Demote { member: id.into() }
}
fn remove(id: &str) -> Action {
    Action::Remove { member: id.into() }
}
fn transfer(id: &str) -> Action {
    Action::Transfer {
        member: Some(id.into()),
    }
}
const AWAY: Action = Action::Transfer { member: None };
fn add(address: &str, id: Option<&str>) -> Action {
    Action::AddLearner {
        address: address.to_owned(),
        member: id.map(MemberId::from),
    }
}
fn fresh() -> Action {
    add("https://n9.example:8200", None)
}

fn codes(checks: &[Check], level: super::Level) -> Vec<ReasonCode> {
    checks
        .iter()
        .filter(|check| check.level == level)
        .map(|check| check.code)
        .collect()
}

#[track_caller]
fn refused(view: &ClusterView, action: &Action, code: ReasonCode) {
    let checks = check(view, action);
    assert!(
        codes(&checks, super::Level::Refuse).contains(&code),
        "{action:?}: {checks:#?}"
    );
    assert_eq!(
        checks.first().map(|check| check.level),
        Some(super::Level::Refuse)
    );
}

#[track_caller]
fn warned(view: &ClusterView, action: &Action, code: ReasonCode) {
    let checks = check(view, action);
    assert!(
        codes(&checks, super::Level::Warn).contains(&code),
        "{action:?}: {checks:#?}"
    );
    assert_ne!(
        worst(&checks),
        super::Level::Refuse,
        "{action:?}: {checks:#?}"
    );
}

#[track_caller]
fn allowed(view: &ClusterView, action: &Action) {
    let checks = check(view, action);
    assert_eq!(
        worst(&checks),
        super::Level::Allow,
        "{action:?}: {checks:#?}"
    );
}

/// Four voters and two learners: no action is short of members.
fn roomy() -> TestCluster {
    TestCluster::voters(4).learner("n5").learner("n6")
}

fn every_action() -> Vec<Action> {
    vec![
        fresh(),
        promote("n5"),
        demote("n3"),
        remove("n3"),
        remove("n5"),
        transfer("n2"),
        Action::Snapshot,
    ]
}
