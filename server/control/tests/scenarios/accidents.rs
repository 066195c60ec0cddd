//! Accidents that `control` has to handle, on the simulated cluster.

use std::time::Duration;

use quorate_control::{ChangeParameters, ControlError};
use quorate_model::{
    ChangeState, ReasonCode,
    audit::{EntryKind, Outcome},
};
use quorate_simulated::{Fault, SimulatedCluster};
use quorate_test_base::wait;

use crate::fixture::{CLUSTER, Fixture, WAIT_LIMIT, assert_ended, demote, person, promote, remove};

/// Leadership moves between the poll and the request: the backend accepts the change but never
/// applies it.
#[tokio::test]
async fn accident_15_reports_accepted_demote_as_not_applied() {
    let fixture = Fixture::of(SimulatedCluster::healthy(5, 0)).await;
    fixture.cluster.next_change(Fault::Forget);
    let change = fixture.ask(&fixture.ada, &demote("n3")).await.unwrap();
    fixture.wait_until_sent().await;
    fixture.cluster.elect("n3");
    fixture.wait_for_leader("n3").await;
    fixture
        .control
        .changes
        .set_timeout_for_tests(Duration::from_secs(1));
    let change = fixture.ended(&change).await;
    assert_ended(
        &change,
        ChangeState::Unknown,
        &["The backend accepted", "not confirmed within", "n3"],
    );
    assert!(
        change
            .outcome
            .unwrap()
            .contains("Leadership has moved from n1 to n3")
    );
    assert_eq!(
        fixture.story().await.last().unwrap().outcome,
        Some(Outcome::Unknown)
    );
    assert!(
        fixture.cluster.members().contains(&("n3".to_owned(), true)),
        "still a voter"
    );
}

/// The leader itself is never demoted.
#[tokio::test]
async fn accident_15_rejects_leader_demotion() {
    let fixture = Fixture::of(SimulatedCluster::healthy(5, 0)).await;
    let error = fixture.ask(&fixture.ada, &demote("n1")).await.unwrap_err();
    assert!(
        matches!(&error, ControlError::Refused { checks }
            if checks.iter().any(|check| check.code == ReasonCode::IsLeader)),
        "{error}"
    );
    assert!(fixture.cluster.sent().is_empty());
}

/// A change that was accepted but not applied waits, then ends as unknown; never as failed or
/// succeeded.
#[tokio::test]
async fn accident_17_unconfirmed_promotion_ends_unknown() {
    let fixture = Fixture::small().await;
    fixture.cluster.apply_after(Duration::from_secs(3_600));
    let change = fixture.ask(&fixture.ada, &promote("n4")).await.unwrap();
    wait::for_some("it waits", WAIT_LIMIT, async || {
        let now = fixture
            .control
            .changes
            .get(&fixture.ada, &change.id.0)
            .await
            .unwrap();
        (now.state == ChangeState::Running)
            .then_some(now.waiting_for)
            .flatten()
    })
    .await;
    fixture
        .control
        .changes
        .set_timeout_for_tests(Duration::from_secs(1));
    let change = fixture.ended(&change).await;
    assert_ended(
        &change,
        ChangeState::Unknown,
        &["The backend accepted", "not confirmed within 1 s"],
    );
    assert_eq!(fixture.cluster.sent().len(), 1, "never sent again");
}

/// Removing a member that does not exist is no success, although the backend accepts it.
#[tokio::test]
async fn accident_18_rejects_unknown_or_repeated_removal() {
    let fixture = Fixture::small().await;
    let view = fixture.settled().await;
    let request = ChangeParameters {
        revision: view.revision.map(|revision| revision.to_string()),
        fingerprint: None,
        ..fixture.decided(&fixture.ada, &remove("n4")).await
    };
    let unknown = fixture.submit(&remove("n77"), &request).await.unwrap_err();
    assert!(
        matches!(unknown, ControlError::NotFound { .. }),
        "{unknown}"
    );
    let removed = fixture.done(&remove("n4")).await;
    assert_ended(
        &removed,
        ChangeState::Succeeded,
        &["n4 is no longer a member"],
    );
    let twice = fixture.submit(&remove("n4"), &request).await.unwrap_err();
    assert!(matches!(twice, ControlError::NotFound { .. }), "{twice}");
    assert_eq!(fixture.cluster.sent().len(), 1);
    let refusals = fixture
        .story()
        .await
        .iter()
        .filter(|e| e.kind == EntryKind::Refusal)
        .count();
    assert_eq!(refusals, 2);
}

/// The change was applied, but its response was lost: polling finds the result.
#[tokio::test]
async fn accident_39_lost_response_is_resolved_by_polling() {
    let fixture = Fixture::small().await;
    fixture.cluster.next_change(Fault::LoseAnswer);
    let change = fixture.done(&promote("n4")).await;
    assert_ended(
        &change,
        ChangeState::Succeeded,
        &["No response from the backend", "n4 is now a voter"],
    );
    assert_eq!(fixture.cluster.sent().len(), 1, "never sent twice");
    assert_eq!(
        fixture.story().await.last().unwrap().outcome,
        Some(Outcome::Succeeded)
    );
}

/// The request was lost: the result is unknown, and Quorate does not guess.
#[tokio::test]
async fn accident_39_lost_request_ends_unknown() {
    let fixture = Fixture::small().await;
    fixture
        .control
        .changes
        .set_timeout_for_tests(Duration::from_millis(1_200));
    fixture.cluster.next_change(Fault::LoseRequest);
    let change = fixture.done(&promote("n4")).await;
    assert_ended(
        &change,
        ChangeState::Unknown,
        &["No response from the backend", "not confirmed within"],
    );
    assert_eq!(fixture.cluster.sent().len(), 1, "never sent twice");
    assert_eq!(
        fixture.story().await.last().unwrap().outcome,
        Some(Outcome::Unknown)
    );
}

/// Two people decide on the same state; the second is informed about the differences.
#[tokio::test]
async fn accident_40_second_concurrent_change_gets_differences() {
    let fixture = Fixture::of(SimulatedCluster::healthy(3, 2)).await;
    let bob = person("bob", quorate_model::AccessRole::Operator);
    let hers = fixture.decided(&fixture.ada, &promote("n4")).await;
    let his = fixture.decided(&bob, &promote("n5")).await;
    let promote_hers = promote("n4");
    let promote_his = promote("n5");
    let (first, second) = tokio::join!(
        fixture.submit(&promote_hers, &hers),
        fixture
            .control
            .changes
            .submit(&bob, CLUSTER, &promote_his, &his),
    );
    let (change, refused) = match (first, second) {
        (Ok(change), Err(refused)) | (Err(refused), Ok(change)) => (change, refused),
        (first, second) => panic!("exactly one of both: {first:?} {second:?}"),
    };
    assert!(matches!(refused.problem().status, 409 | 422), "{refused}");
    fixture.ended(&change).await;
    assert_eq!(fixture.cluster.sent().len(), 1);
    let refusals = fixture
        .story()
        .await
        .iter()
        .filter(|e| e.kind == EntryKind::Refusal)
        .count();
    assert_eq!(refusals, 1);
}

/// The dialog stays open while somebody else changes the cluster.
#[tokio::test]
async fn accident_40_stale_preview_is_rejected_with_differences() {
    let fixture = Fixture::of(SimulatedCluster::healthy(3, 2)).await;
    let earlier = fixture.decided(&fixture.ada, &promote("n4")).await;
    let revision = fixture.settled().await.revision.unwrap();
    fixture.done(&promote("n5")).await;
    let by_revision = ChangeParameters {
        revision: Some(revision.0),
        fingerprint: None,
        ..earlier.clone()
    };
    for request in [earlier, by_revision] {
        let submitted = fixture.submit(&promote("n4"), &request).await;
        let error = submitted.unwrap_err();
        let ControlError::Moved { moved } = &error else {
            panic!("{error}")
        };
        assert!(!moved.is_empty());
        assert_eq!(error.problem().status, 409);
        assert_eq!(&error.problem().moved, moved);
    }
    assert_eq!(fixture.cluster.sent().len(), 1);
    assert!(!fixture.cluster.members().contains(&("n4".to_owned(), true)));
}

/// The leader has changed since the preview: the request is rejected with the difference.
#[tokio::test]
async fn accident_40_rejects_change_after_leader_change() {
    let fixture = Fixture::small().await;
    let request = fixture.decided(&fixture.ada, &promote("n4")).await;
    fixture.cluster.elect("n2");
    fixture.wait_for_leader("n2").await;
    let submitted = fixture.submit(&promote("n4"), &request).await;
    let error = submitted.unwrap_err();
    let ControlError::Moved { moved } = &error else {
        panic!("{error}")
    };
    assert!(moved.iter().any(|text| text.contains("n2")), "{moved:?}");
    assert!(fixture.cluster.sent().is_empty());
}
