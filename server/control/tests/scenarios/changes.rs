//! Running changes and their outcomes.

use std::time::Duration;

use quorate_control::ControlError;
use quorate_model::{
    Action, ChangeState, EventKind, Origin, Role, StepState,
    audit::{EntryKind, Outcome},
};
use quorate_simulated::{Fault, SimulatedCluster};
use quorate_test_base::wait;

use crate::fixture::{CLUSTER, Fixture, WAIT_LIMIT, assert_ended, promote, transfer};

#[tokio::test]
async fn promotes_learner_and_confirms_by_polling() {
    let fixture = Fixture::small().await;
    let change = fixture.ask(&fixture.ada, &promote("n4")).await.unwrap();
    assert!(
        change.intent_seq.is_some(),
        "the intent is durable before the answer"
    );

    let change = fixture.ended(&change).await;
    assert_ended(&change, ChangeState::Succeeded, &["n4", "voter"]);
    assert!(
        change
            .steps
            .iter()
            .all(|step| step.state == StepState::Done && step.ended_at.is_some())
    );
    let view = fixture
        .control
        .monitor
        .view_now(&fixture.ada, CLUSTER)
        .unwrap();
    let member = view
        .members
        .iter()
        .find(|member| member.id.as_str() == "n4")
        .unwrap();
    assert_eq!(
        member.role,
        Role::Voter,
        "a final state is seen in the next view"
    );
    assert_eq!(view.running_change, None);

    let story = fixture.story().await;
    let [intent, outcome] = story.as_slice() else {
        panic!("two entries: {story:#?}")
    };
    assert_eq!(
        (intent.kind, outcome.kind),
        (EntryKind::Intent, EntryKind::Outcome)
    );
    assert_eq!(outcome.intent_seq, Some(intent.seq));
    assert_eq!(outcome.outcome, Some(Outcome::Succeeded));
    assert_eq!(intent.actor.name, "ada");
    assert_eq!(
        (intent.origin, outcome.origin),
        (Some(Origin::Person), Some(Origin::Console))
    );
    assert_eq!(intent.grants, fixture.ada.grants);
    assert!(intent.running_ms.unwrap() <= outcome.running_ms.unwrap());
    assert_eq!(
        intent.reason.as_deref(),
        Some("capacity for the new region")
    );
    assert_eq!(intent.ticket.as_deref(), Some("OPS-7"));
    assert_eq!(intent.seen["leader"], "n1");
    assert_eq!(intent.sent["action"]["action"], "promote");
    assert!(!outcome.received.is_null());
    assert_eq!(change.outcome_seq, Some(outcome.seq));

    wait::for_some("all of it is reported", WAIT_LIMIT, async || {
        let events = fixture
            .control
            .monitor
            .events(&fixture.ada, Some(CLUSTER), 30)
            .await;
        let events = events.unwrap();
        let is_promoted = |ids: &[quorate_model::MemberId]| ids.iter().eq(change.action.member());
        let recorded = |wanted: ChangeState| {
            events.iter().any(
                |event| matches!(&event.what, EventKind::Change { state, member_ids, .. } if *state == wanted && is_promoted(member_ids)),
            )
        };
        let mut membership = events
            .iter()
            .filter(|event| matches!(&event.what, EventKind::MembershipChanged { member_ids, .. } if is_promoted(member_ids)));
        let all = recorded(ChangeState::Running) && recorded(ChangeState::Succeeded);
        (all && membership.next().is_some()).then_some(())
    })
    .await;
}

#[tokio::test]
async fn change_rejected_by_backend_ends_as_failed() {
    let fixture = Fixture::small().await;
    let code = "busy".to_owned();
    let text = "try later".to_owned();
    fixture.cluster.next_change(Fault::Refuse { code, text });
    let change = fixture.done(&promote("n4")).await;
    assert_ended(
        &change,
        ChangeState::Failed,
        &["rejected", "try later", "busy"],
    );
    assert_eq!(change.steps[0].state, StepState::Failed);
    assert_eq!(
        fixture.story().await.last().unwrap().outcome,
        Some(Outcome::Failed)
    );
}

#[tokio::test]
async fn leader_crash_during_transfer_is_handled() {
    let fixture = Fixture::of(SimulatedCluster::healthy(5, 0)).await;
    fixture.cluster.apply_after(Duration::from_secs(3_600));
    let change = fixture.ask(&fixture.ada, &transfer("n2")).await.unwrap();
    fixture.wait_until_sent().await;
    fixture.cluster.kill("n1");
    fixture.cluster.elect("n3");
    fixture.wait_for_leader("n3").await;
    fixture
        .control
        .changes
        .set_timeout_for_tests(Duration::ZERO);
    let change = fixture.ended(&change).await;
    // Another member leads than the requested one; the result must say so, whichever state the rule
    // chooses.
    assert_ne!(change.state, ChangeState::Succeeded, "{:?}", change.outcome);
    assert!(change.outcome.unwrap().contains("n3"));
}

#[tokio::test]
async fn accepted_but_unfinished_change_waits_with_reason() {
    let fixture = Fixture::small().await;
    fixture.cluster.apply_after(Duration::from_secs(3_600));
    let change = fixture.ask(&fixture.ada, &promote("n4")).await.unwrap();
    let waiting = wait::for_some("it waits", WAIT_LIMIT, async || {
        let now = fixture
            .control
            .changes
            .get(&fixture.ada, &change.id.0)
            .await
            .unwrap();
        now.waiting_for.clone().map(|_| now)
    })
    .await;
    assert_eq!(waiting.state, ChangeState::Running);
    assert_eq!(fixture.control.changes.running(&fixture.ada), 1);
    fixture.cluster.carry_out();
    assert_ended(
        &fixture.ended(&change).await,
        ChangeState::Succeeded,
        &["voter"],
    );
    assert_eq!(fixture.control.changes.running(&fixture.ada), 0);
}

#[tokio::test]
async fn runs_one_change_at_a_time_besides_snapshots() {
    let fixture = Fixture::of(SimulatedCluster::healthy(3, 2)).await;
    fixture.cluster.apply_after(Duration::from_secs(3_600));
    let first = fixture.ask(&fixture.ada, &promote("n4")).await.unwrap();
    let error = fixture.ask(&fixture.ada, &promote("n5")).await.unwrap_err();
    // The running change is either a new obstacle, or was one in the preview already.
    assert!(matches!(error.problem().status, 409 | 422), "{error}");
    fixture.wait_until_sent().await;
    assert_eq!(fixture.cluster.sent().len(), 1);
    let snapshot = fixture.done(&Action::Snapshot).await;
    assert_ended(
        &snapshot,
        ChangeState::Succeeded,
        &["Snapshot saved and verified"],
    );
    fixture.cluster.carry_out();
    assert_ended(&fixture.ended(&first).await, ChangeState::Succeeded, &[]);
}

#[tokio::test]
async fn rejects_concurrent_snapshots() {
    let fixture = Fixture::small().await;
    fixture.cluster.next_change(Fault::Held);
    let first = fixture.ask(&fixture.ada, &Action::Snapshot).await.unwrap();
    let error = fixture
        .ask(&fixture.ada, &Action::Snapshot)
        .await
        .unwrap_err();
    assert!(matches!(&error, ControlError::Refused { .. }), "{error}");
    fixture.cluster.carry_out();
    let first = fixture.ended(&first).await;
    assert_ended(&first, ChangeState::Succeeded, &["verified"]);

    let listed = fixture.snapshots().await;
    assert_eq!(listed.len(), 1);
    assert_eq!(Some(&listed[0].id), first.snapshot.as_ref());
    assert!(listed[0].here);
    let (file, _) = fixture
        .control
        .snapshots
        .file(&fixture.ada, &listed[0].id, None)
        .await
        .unwrap();
    assert_eq!(
        Some(std::fs::metadata(&file).unwrap().len()),
        listed[0].bytes
    );
    let last = fixture.entries().await.pop().unwrap();
    assert_eq!(
        (last.action.as_str(), last.kind),
        ("snapshot_downloaded", EntryKind::Access)
    );

    std::fs::write(&file, b"something else").unwrap();
    let error = fixture
        .control
        .snapshots
        .file(&fixture.ada, &listed[0].id, None)
        .await
        .unwrap_err();
    assert!(matches!(error, ControlError::Invalid { .. }), "{error}");
}
