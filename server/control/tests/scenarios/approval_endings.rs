//! What ends a change that waits for approval, or takes approvals away: time, another state of the
//! cluster, stricter rules, disabled accounts. Restarts do not.

use std::time::Duration;

use quorate_control::{ControlError, Operator, everywhere};
use quorate_domain::{audit::EntryKind, job::ChangeState, permission::AccessRole};
use quorate_simulated::Fault;

use crate::{
    approvals::{actions, approve_as, approver, because, fixture, request_change, rule, start},
    fixture::{Fixture, assert_ended, demote, granted},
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

#[tokio::test]
async fn pending_change_keeps_approvals_after_restart() {
    let first = fixture(rule(2)).await;
    let kept = request_change(&first).await;
    approve_as(&first, &approver("dana"), &kept).await.unwrap();
    let denied = request_change(&first).await;
    let id = &denied.id.0;
    let (dana, no) = (approver("dana"), because("no"));
    first.control.changes.deny(&dana, id, &no).await.unwrap();
    let (directory, cluster) = first.stop().await;

    let second = start(directory, cluster, rule(2)).await;
    let found = second.control.changes.get(&second.ada, &kept.id.0).await;
    let found = found.unwrap();
    assert_eq!(found.state, ChangeState::AwaitingApproval);
    assert_eq!(found.approvals.as_ref().unwrap().given.len(), 1);
    let again = approve_as(&second, &approver("dana"), &kept).await;
    assert!(matches!(again, Err(ControlError::AlreadyApproved)));
    let over = approve_as(&second, &approver("erin"), &denied).await;
    assert!(matches!(over, Err(ControlError::NotWaiting { .. })));
    approve_as(&second, &approver("erin"), &kept).await.unwrap();
    let ended = second.ended(&kept).await;
    assert_ended(&ended, ChangeState::Succeeded, &["n4 is now a voter"]);
    assert_eq!(second.cluster.sent().len(), 1);
}

#[tokio::test]
async fn stricter_approval_rules_void_pending_change() {
    let first = fixture(rule(1)).await;
    let change = request_change(&first).await;
    let (directory, cluster) = first.stop().await;

    let second = start(directory, cluster, rule(2)).await;
    let last = approve_as(&second, &approver("dana"), &change).await;
    assert_ended(
        &last.unwrap(),
        ChangeState::Cancelled,
        &["Void", "The rules now require 2 approvals."],
    );
    assert!(second.cluster.sent().is_empty());
}

#[tokio::test]
async fn approval_of_disabled_account_no_longer_counts() {
    let fixture = fixture(rule(2)).await;
    let dana = create_user(&fixture, "dana").await;
    let change = request_change(&fixture).await;
    approve_as(&fixture, &dana, &change).await.unwrap();
    let machine = fixture.control.access.command_line_operator();
    let off = fixture.control.accounts.disable(&machine, "dana", true);
    off.await.unwrap();
    let answer = approve_as(&fixture, &dana, &change).await;
    assert!(matches!(answer, Err(ControlError::NotAllowed { .. })));
    let one = approve_as(&fixture, &approver("erin"), &change)
        .await
        .unwrap();
    assert_eq!(one.state, ChangeState::AwaitingApproval);
    let names: Vec<String> = one
        .approvals
        .unwrap()
        .given
        .into_iter()
        .map(|given| given.by.name)
        .collect();
    assert_eq!(names, ["erin"]);
    assert!(
        actions(&fixture)
            .await
            .contains(&"approval_lapsed".to_owned())
    );
    approve_as(&fixture, &approver("finn"), &change)
        .await
        .unwrap();
    let ended = fixture.ended(&change).await;
    assert_ended(&ended, ChangeState::Succeeded, &[]);
}

/// A signed-in local account with the role approver.
async fn create_user(fixture: &Fixture, name: &str) -> Operator {
    let machine = fixture.control.access.command_line_operator();
    let grants = everywhere(&[AccessRole::Approver]);
    let made = fixture
        .control
        .accounts
        .create(&machine, name, grants.clone());
    let (account, _link) = made.await.unwrap();
    let mut operator = granted(name, grants);
    operator.actor.subject = account.id;
    operator
}
