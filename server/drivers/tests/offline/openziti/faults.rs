//! What the driver reports about controllers that are dead, frozen, partitioned, slow or lying.

use std::time::Duration;

use quorate_driver_api::Applied;
use quorate_model::{Answer, LeaderStatus, Note, ReasonCode, Role};
use quorate_test_support::{
    contract::{
        actions::{demote, promote, remove, transfer},
        checks::{report, role},
    },
    openziti::{OneTimeFault, Shape},
};

use super::fixture::{DEADLINE, Fixture, add, allowed, refused_by, view_of};

#[tokio::test]
async fn dead_follower_affects_only_itself() {
    let mut fixture = Fixture::start(Shape::default()).await;
    fixture.cluster.kill("n3").await;
    let new_member = fixture.cluster.address("n5");
    let added = fixture.apply(add(new_member)).await;
    assert!(matches!(added, Applied::Accepted(_)), "{added:?}");
    let observation = fixture
        .observe_until("n5 is a learner", |observation| {
            role(observation, "n5") == Some(Role::Learner)
        })
        .await;
    assert!(matches!(
        report(&observation, "n3").answer,
        Answer::Silent(_)
    ));
    assert_eq!(view_of(observation).leader.status, LeaderStatus::Agreed);
    // Three of four voters respond: the promotion is allowed, and n3 cannot be demoted.
    assert!(allowed(&fixture.checks(&promote("n5")).await));
    let checks = fixture.checks(&demote("n3")).await;
    assert!(refused_by(&checks, ReasonCode::MemberNotSeen), "{checks:?}");
    let removed = fixture.apply(remove("n3")).await;
    assert!(matches!(removed, Applied::Accepted(_)), "{removed:?}");
    assert_eq!(fixture.cluster.votes("n3"), None);
    fixture
        .observe_until("n3 is gone", |observation| {
            role(observation, "n3").is_none()
        })
        .await;
    fixture.cluster.restart("n3").await;
}

#[tokio::test]
async fn reports_new_leader_after_leader_dies() {
    let mut fixture = Fixture::start(Shape::default()).await;
    fixture.cluster.kill("n1").await;
    let observation = fixture
        .observe_until("another leads", |observation| {
            view_of(observation.clone()).leader.status == LeaderStatus::Agreed
        })
        .await;
    let leader = view_of(observation).leader.member.unwrap();
    assert_eq!(Some(leader.0.clone()), fixture.cluster.leader());
    assert_ne!(leader.as_str(), "n1");
    // The seed is dead, but the driver knows the other members.
    let moved = fixture
        .apply(transfer(if leader.as_str() == "n2" { "n3" } else { "n2" }))
        .await;
    assert!(matches!(moved, Applied::Accepted(_)), "{moved:?}");
    fixture.cluster.restart("n1").await;
    fixture
        .observe_until("n1 follows again", |observation| {
            report(observation, "n1").answered()
        })
        .await;
}

#[tokio::test]
async fn poll_resolves_outcome_after_leader_freezes() {
    let fixture = Fixture::start_with(Shape::default(), |connection| {
        connection.status_timeout = Duration::from_secs(4);
        connection.change_timeout = Duration::from_millis(3_200);
    })
    .await;
    let new_member = fixture.cluster.address("n5");
    let view = fixture.view().await;
    let step = quorate_domain::change::prepare(&view, &add(new_member)).step;
    // It confirms its leadership and then freezes during the change.
    fixture.cluster.simulation.state().node_mut("n1").slow = Duration::from_secs(2);
    let place = quorate_driver_api::SnapshotTarget::new("/nonexistent/x".into());
    let (outcome, ()) = tokio::join!(fixture.driver.apply(&step, &place), async {
        tokio::time::sleep(Duration::from_millis(3_200)).await;
        fixture.cluster.freeze("n1");
    });
    fixture.cluster.simulation.state().node_mut("n1").slow = Duration::ZERO;
    assert!(matches!(outcome, Applied::Unknown { .. }), "{outcome:?}");
    let observation = fixture
        .observe_until("another leads", |observation| {
            view_of(observation.clone())
                .leader
                .member
                .is_some_and(|leader| leader.as_str() != "n1")
        })
        .await;
    assert_eq!(
        role(&observation, "n5").is_some(),
        fixture.cluster.votes("n5").is_some()
    );
    fixture.cluster.thaw("n1");
}

#[tokio::test]
async fn ignores_partitioned_leader_after_timeout() {
    let fixture = Fixture::start(Shape::default()).await;
    fixture.cluster.cut_off(&["n1"]);
    let observation = fixture
        .observe_until("the majority agrees on another", |observation| {
            view_of(observation.clone())
                .leader
                .member
                .is_some_and(|leader| leader.as_str() != "n1")
        })
        .await;
    // It responds and names no leader.
    assert!(report(&observation, "n1").answered());
    assert_eq!(
        report(&observation, "n1")
            .says
            .as_ref()
            .unwrap()
            .names_leader,
        None
    );
    let leader = fixture.cluster.leader().unwrap();
    let checks = fixture.checks(&transfer("n1")).await;
    assert!(!allowed(&checks), "{leader}: {checks:?}");
    fixture.cluster.cut_off(&[]);
    fixture
        .observe_until("n1 follows", |observation| {
            let says = report(observation, "n1").says.as_ref();
            says.is_some_and(|says| says.names_leader.is_some())
        })
        .await;
}

#[tokio::test]
async fn sends_nothing_without_majority() {
    let mut fixture = Fixture::start(Shape::default()).await;
    fixture.cluster.kill("n2").await;
    fixture.cluster.kill("n3").await;
    fixture
        .observe_until("there is no leader", |observation| {
            report(observation, "n1")
                .says
                .as_ref()
                .is_some_and(|says| !says.claims_leadership)
        })
        .await;
    let before = fixture.cluster.calls("n1", "remove-member");
    let outcome = fixture.apply(remove("n4")).await;
    assert!(matches!(outcome, Applied::Refused { .. }), "{outcome:?}");
    assert_eq!(fixture.cluster.calls("n1", "remove-member"), before);
    let checks = fixture.checks(&remove("n4")).await;
    assert!(refused_by(&checks, ReasonCode::NoQuorum), "{checks:?}");
}

#[tokio::test]
async fn two_leadership_claims_are_disputed() {
    let fixture = Fixture::start(Shape::default()).await;
    fixture
        .cluster
        .simulation
        .state()
        .node_mut("n2")
        .claimed_leader = Some("n2".to_owned());
    let view = fixture.view().await;
    assert_eq!(view.leader.status, LeaderStatus::Disputed);
    let checks = fixture.checks(&promote("n4")).await;
    assert!(
        refused_by(&checks, ReasonCode::NoAgreedLeader),
        "{checks:?}"
    );
}

#[tokio::test]
async fn very_slow_controller_is_silent() {
    let fixture = Fixture::start(Shape::default()).await;
    fixture.cluster.simulation.state().node_mut("n3").slow = Duration::from_millis(100);
    assert!(report(&fixture.poll().await, "n3").answered());
    fixture.cluster.simulation.state().node_mut("n3").slow = Duration::from_secs(5);
    let start = std::time::Instant::now();
    let observation = fixture.poll().await;
    assert!(start.elapsed() < Duration::from_millis(4_500));
    assert!(matches!(
        report(&observation, "n3").answer,
        Answer::Silent(_)
    ));
}

#[tokio::test]
async fn rejects_promotion_of_stalled_learner() {
    let fixture = Fixture::start(Shape::of_2_1()).await;
    {
        let mut state = fixture.cluster.simulation.state();
        state.node_mut("n4").is_stalled = true;
        state.log += 5_000;
        state.replicate();
    }
    let checks = fixture.checks(&promote("n4")).await;
    assert!(refused_by(&checks, ReasonCode::TooFarBehind), "{checks:?}");
}

#[tokio::test]
async fn leader_forwards_requests_without_announced_address() {
    let fixture = Fixture::start_with(Shape::of_2_1(), |_| {}).await;
    fixture
        .cluster
        .simulation
        .state()
        .node_mut("n3")
        .has_api_addresses = false;
    let reconnected = quorate_drivers::connect(fixture.cluster.connection(&["n1"])).unwrap();
    reconnected.observe(DEADLINE).await;
    let observation = reconnected.observe(DEADLINE).await;
    let n3 = report(&observation, "n3");
    assert!(n3.answered() && n3.asked.is_none(), "{n3:?}");
    assert_eq!(n3.says.as_ref().unwrap().names_leader, Some("n1".into()));
    assert_eq!(view_of(observation).leader.status, LeaderStatus::Agreed);
    // When it is disconnected too, it is unreachable.
    fixture.cluster.cut_off(&["n3"]);
    let observation = reconnected.observe(DEADLINE).await;
    assert_eq!(report(&observation, "n3").answer, Answer::NotAsked);
}

#[tokio::test]
async fn reports_mixed_versions_as_issue() {
    let fixture = Fixture::start(Shape::default()).await;
    fixture.cluster.simulation.state().node_mut("n3").version = "v2.0.2".to_owned();
    let observation = fixture.poll().await;
    let reported = |note: &Note| matches!(note, Note::BackendUnhealthy { text } if text.contains("v2.0.2 on n3"));
    assert!(
        observation.notes.iter().any(reported),
        "{:?}",
        observation.notes
    );
    assert!(report(&observation, "n3").answered());
}

#[tokio::test]
async fn warns_that_preferred_leader_returns() {
    let fixture = Fixture::start(Shape::of_2_1()).await;
    fixture.cluster.simulation.state().node_mut("n1").preferred = true;
    let view = fixture.view().await;
    let note = quorate_domain::change::preview(&view, &transfer("n2")).notes;
    assert!(
        note.iter()
            .any(|note| note.contains("n1 is a preferred leader")),
        "{note:?}"
    );
    let moved = fixture.apply(transfer("n2")).await;
    assert!(matches!(moved, Applied::Accepted(_)), "{moved:?}");
    assert_eq!(fixture.cluster.leader().as_deref(), Some("n2"));
    fixture
        .cluster
        .until("n1 leads again", |state| {
            state.leader.as_deref() == Some("n1")
        })
        .await;
}

#[tokio::test]
async fn poll_detects_leader_change_without_event() {
    let fixture = Fixture::start(Shape::of_2_1()).await;
    fixture.cluster.simulation.state().lead("n3");
    let view = fixture.view().await;
    assert_eq!(view.leader.member, Some("n3".into()));
}

#[tokio::test]
async fn event_triggers_next_poll_at_once() {
    let fixture = Fixture::start(Shape::of_2_1()).await;
    let mut pushes = fixture.driver.pushes().unwrap();
    // The first push confirms the subscription.
    tokio::time::timeout(Duration::from_secs(10), pushes.changed())
        .await
        .expect("a subscription")
        .unwrap();
    tokio::time::sleep(Duration::from_millis(100)).await;
    pushes.borrow_and_update();
    fixture
        .cluster
        .simulation
        .emit("n1", "state.is_leaderless", serde_json::json!({}));
    tokio::time::timeout(Duration::from_secs(10), pushes.changed())
        .await
        .expect("a push")
        .unwrap();
}

#[tokio::test]
async fn rejects_member_list_of_two_documents() {
    let fixture = Fixture::start(Shape::default()).await;
    fixture
        .cluster
        .inject_fault("n2", OneTimeFault::AnswersTwice);
    let observation = fixture.poll().await;
    assert!(
        matches!(
            report(&observation, "n2").answer,
            Answer::InvalidResponse(_)
        ),
        "{observation:#?}"
    );
    assert_eq!(
        view_of(fixture.poll().await).leader.status,
        LeaderStatus::Agreed
    );
}
