//! What ends a change that waits for approval: time, a busy cluster, an election.

use std::time::Duration;

use quorate_control::ControlError;
use quorate_model::{ChangeState, audit::EntryKind};
use quorate_simulated::Fault;

use crate::{
    approvals::{actions, approve_as, approver, fixture, request_change, rule},
    fixture::{assert_ended, demote},
};

#[tokio::test]
async fn change_without_enough_approvals_expires() {
    let mut soon = rule(1);
    soon.expires_after_ms = 500;
    let fixture = fixture(soon).await;
    let change = request_change(&fixture).await;
    let ended = fixture.ended(&change).await;
    assert_ended(&ended, ChangeState::Expired, &["0 of 1"]);
    let late = approve_as(&fixture, &approver("dana"), &change).await;
    assert!(matches!(
        late,
        Err(ControlError::NotWaiting {
            state: ChangeState::Expired
        })
    ));
    assert!(fixture.cluster.sent().is_empty());
    let actions = actions(&fixture).await;
    assert_eq!(
        actions,
        ["approval_requested", "approval_expired", "approve"]
    );
}

#[tokio::test]
async fn approved_but_blocked_change_expires() {
    let mut at_once = rule(1);
    at_once.execute_within_ms = 500;
    let fixture = fixture(at_once).await;
    let change = request_change(&fixture).await;
    // Another change that needs no approval takes the cluster's slot and keeps it, because its
    // response never arrives.
    let long = Duration::from_secs(3_600);
    fixture.cluster.next_change(Fault::Slow(long));
    let other = fixture.ask(&fixture.ada, &demote("n3")).await.unwrap();
    fixture.wait_until_sent().await;
    let approved = approve_as(&fixture, &approver("dana"), &change)
        .await
        .unwrap();
    assert_ne!(approved.state, ChangeState::Running);
    let ended = fixture.ended(&change).await;
    assert_ended(&ended, ChangeState::Expired, &["could not start in time"]);
    assert_eq!(fixture.cluster.sent().len(), 1);
    let other = fixture.control.changes.get(&fixture.ada, &other.id.0).await;
    assert_eq!(other.unwrap().state, ChangeState::Running);
}

#[tokio::test]
async fn cluster_change_voids_all_approvals() {
    let fixture = fixture(rule(2)).await;
    let change = request_change(&fixture).await;
    approve_as(&fixture, &approver("dana"), &change)
        .await
        .unwrap();
    fixture.cluster.elect("n2");
    fixture.wait_for_leader("n2").await;
    let answer = approve_as(&fixture, &approver("erin"), &change).await;
    let Err(ControlError::Moved { moved }) = answer else {
        panic!("{answer:?}")
    };
    assert!(moved[0].contains("n2"), "{moved:?}");
    let ended = fixture.ended(&change).await;
    assert_ended(&ended, ChangeState::Cancelled, &["Void", "n2"]);
    assert!(fixture.cluster.sent().is_empty());
    let last = fixture.story().await.pop().unwrap();
    assert_eq!(
        (last.action.as_str(), last.kind),
        ("approval_void", EntryKind::Refusal)
    );
}
