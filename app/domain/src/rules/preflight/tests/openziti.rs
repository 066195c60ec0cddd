//! OpenZiti changes a role by removing and adding, and lists every connected controller.
#![allow(clippy::unwrap_used)]

use quorate_model::{Kind, MemberState};

use super::*;
use crate::rules::planning::change;

fn openziti() -> TestCluster {
    let mut cluster = TestCluster::voters(4).learner("n5");
    cluster.kind = Kind::Openziti;
    cluster.program = None;
    cluster
}

#[test]
fn openziti_role_change_warns_of_removal() {
    for action in [promote("n5"), demote("n4")] {
        warned(&openziti().view(), &action, ReasonCode::RemovedThenAdded);
        let mut other = openziti();
        other.kind = Kind::Agent;
        let checks = check(&other.view(), &action);
        assert!(!codes(&checks, Level::Warn).contains(&ReasonCode::RemovedThenAdded));
    }
    let steps = change::preview(&openziti().view(), &promote("n5")).steps;
    assert!(
        steps[0]
            .rest
            .contains("to remove n5 and add it again as a voter")
    );
}

#[test]
fn openziti_silent_voter_is_not_demoted() {
    let view = openziti().silent("n4").view();
    refused(&view, &demote("n4"), ReasonCode::MemberNotSeen);
    assert!(worst(&check(&view, &remove("n4"))) < Level::Refuse);
}

#[test]
fn openziti_majority_must_hold_without_the_member() {
    let mut cluster = TestCluster::voters(3).silent("n3");
    cluster.kind = Kind::Openziti;
    refused(
        &cluster.view(),
        &demote("n2"),
        ReasonCode::QuorumWouldBeLost,
    );
}

#[test]
fn openziti_member_without_leader_is_no_target() {
    let view = openziti().names("n2", None).names("n5", None).view();
    refused(&view, &transfer("n2"), ReasonCode::TargetNotSeen);
    refused(&view, &promote("n5"), ReasonCode::MemberNotSeen);
    allowed(&view, &transfer("n3"));
}

#[test]
fn accident_37_possible_non_member_is_not_promoted() {
    let doubt = Note::MaybeNoMember {
        member: "n5".into(),
    };
    let view = openziti().note(doubt).view();
    let n5 = view.member(&"n5".into()).unwrap();
    assert_eq!(n5.state, MemberState::Unconfirmed);
    refused(&view, &promote("n5"), ReasonCode::MemberUnconfirmed);
    allowed(&view, &add(&n5.address, None));
    let certain = openziti().view();
    refused(&certain, &add(&n5.address, None), ReasonCode::AlreadyMember);
}
