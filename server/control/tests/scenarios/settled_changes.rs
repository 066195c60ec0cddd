//! Changes whose result is observed after they have ended as unknown.

use std::time::Duration;

use quorate_model::{Change, ChangeState, StepState, audit::Outcome};
use quorate_simulated::Fault;
use quorate_test_base::wait;

use crate::fixture::{Fixture, WAIT_LIMIT, assert_ended, promote};

/// Promotes n4, and stops waiting after a second.
async fn unknown_promotion(fixture: &Fixture) -> Change {
    let changes = &fixture.control.changes;
    changes.set_timeout_for_tests(Duration::from_secs(1));
    let change = fixture.done(&promote("n4")).await;
    assert_ended(&change, ChangeState::Unknown, &["not confirmed"]);
    changes.set_timeout_for_tests(Duration::from_secs(60));
    change
}

async fn outcomes(fixture: &Fixture, change: &Change) -> Vec<Outcome> {
    fixture
        .story()
        .await
        .into_iter()
        .filter(|entry| entry.intent_seq == change.intent_seq)
        .filter_map(|entry| entry.outcome)
        .collect()
}

async fn assert_settled(fixture: &Fixture, change: &Change) {
    let settled = wait::for_some("the change is settled", WAIT_LIMIT, async || {
        fixture.settled().await;
        let now = fixture.ended(change).await;
        (now.state != ChangeState::Unknown).then_some(now)
    })
    .await;
    let words = ["observed later", "n4 is now a voter"];
    assert_ended(&settled, ChangeState::Succeeded, &words);
    assert!(
        settled
            .steps
            .iter()
            .all(|step| step.state == StepState::Done)
    );
    assert_eq!(
        outcomes(fixture, change).await,
        [Outcome::Unknown, Outcome::Succeeded]
    );
    assert_eq!(fixture.cluster.sent().len(), 1, "never sent again");
}

#[tokio::test]
async fn late_result_settles_unknown_change() {
    let fixture = Fixture::small().await;
    fixture.cluster.apply_after(Duration::from_secs(3_600));
    let change = unknown_promotion(&fixture).await;
    fixture.cluster.carry_out();
    assert_settled(&fixture, &change).await;
}

#[tokio::test]
async fn unknown_change_is_settled_after_restart() {
    let fixture = Fixture::small().await;
    fixture.cluster.apply_after(Duration::from_secs(3_600));
    let change = unknown_promotion(&fixture).await;
    let (directory, cluster) = fixture.stop().await;
    cluster.carry_out();
    assert_settled(&Fixture::again(directory, cluster).await, &change).await;
}

#[tokio::test]
async fn result_of_repeated_change_settles_nothing() {
    let fixture = Fixture::small().await;
    fixture.cluster.next_change(Fault::LoseRequest);
    let lost = unknown_promotion(&fixture).await;
    let repeated = fixture.done(&promote("n4")).await;
    assert_ended(&repeated, ChangeState::Succeeded, &[]);
    // Settling needs two polls and a pause of a second.
    let polls = fixture.cluster.poll_count();
    wait::for_some(
        "the cluster was polled five times",
        WAIT_LIMIT,
        async || {
            fixture.settled().await;
            (fixture.cluster.poll_count() >= polls + 5).then_some(())
        },
    )
    .await;
    assert_eq!(fixture.ended(&lost).await.state, ChangeState::Unknown);
    assert_eq!(outcomes(&fixture, &lost).await, [Outcome::Unknown]);
}
