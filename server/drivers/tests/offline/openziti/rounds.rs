//! Series of changes while a controller is dead, frozen, partitioned or slow. Compares what the
//! driver reports with the simulated Raft.

use std::time::Duration;

use quorate_driver_api::{Applied, SnapshotTarget};
use quorate_model::{Action, Level, ReasonCode};
use quorate_test_support::{
    contract::{
        actions::{demote, promote, remove, transfer},
        checks::report,
    },
    openziti::{Shape, StandIn},
};

use super::fixture::{Fixture, add, view_of};

/// A fault during a series of changes.
#[derive(Clone, Copy, Debug)]
enum Fault {
    Killed,
    Frozen,
    CutOff,
    Slow,
}

impl Fault {
    async fn apply_to(self, cluster: &mut StandIn, id: &str) {
        match self {
            Self::Killed => cluster.kill(id).await,
            Self::Frozen => cluster.freeze(id),
            Self::CutOff => cluster.cut_off(&[id]),
            Self::Slow => {
                cluster.simulation.state().node_mut(id).slow = Duration::from_millis(150);
            }
        }
    }
}

/// Waits until the driver reports the members and the leader of the simulated Raft.
async fn assert_report_matches(fixture: &Fixture, what: &str) {
    let actual = |fixture: &Fixture| -> Vec<(String, bool)> {
        let state = fixture.cluster.simulation.state();
        let mut actual: Vec<(String, bool)> = state
            .config
            .iter()
            .map(|server| (server.id.clone(), server.voter))
            .collect();
        actual.sort();
        actual
    };
    fixture
        .observe_until(what, |observation| {
            let reported = observation
                .membership
                .iter()
                .flat_map(|membership| &membership.members);
            let reported: Vec<(String, bool)> = reported
                .map(|member| (member.id.0.clone(), member.role.votes()))
                .collect();
            let view = view_of(observation.clone());
            let leader = view.leader.member.map(|leader| leader.0);
            reported == actual(fixture) && leader.is_some() && leader == fixture.cluster.leader()
        })
        .await;
}

async fn apply_and_verify(fixture: &Fixture, what: &str, action: Action) {
    let checks = fixture.checks(&action).await;
    // A partitioned voter still reports the old membership, which alone refuses changes of other
    // members.
    let mut others = checks
        .iter()
        .filter(|check| check.code != ReasonCode::ViewsDiffer);
    let refused = others.any(|check| check.level == Level::Refuse);
    assert!(!refused, "{what}: {checks:?}");
    let outcome = fixture.apply(action).await;
    assert!(
        matches!(outcome, Applied::Accepted(_)),
        "{what}: {outcome:?}"
    );
    assert_report_matches(fixture, what).await;
}

#[tokio::test]
async fn openziti_verbs_survive_failed_follower() {
    for fault in [Fault::Killed, Fault::Frozen, Fault::CutOff, Fault::Slow] {
        let mut fixture = Fixture::start(Shape::of_2_1()).await;
        let new_member = fixture.cluster.address("n5");
        apply_and_verify(&fixture, "add", add(new_member)).await;
        fault.apply_to(&mut fixture.cluster, "n3").await;
        fixture
            .observe_until("n5 answers", |observation| {
                report(observation, "n5").answered()
            })
            .await;
        apply_and_verify(&fixture, "promote", promote("n5")).await;
        apply_and_verify(&fixture, "transfer", transfer("n5")).await;
        apply_and_verify(&fixture, "demote", demote("n1")).await;
        apply_and_verify(&fixture, "remove", remove("n1")).await;
        apply_and_verify(&fixture, "snapshot", Action::Snapshot).await;
        assert_eq!(fixture.cluster.votes("n5"), Some(true), "{fault:?}");
        assert_eq!(fixture.cluster.votes("n1"), None, "{fault:?}");
    }
}

/// The leader fails during a change. A poll shows whether the change was applied.
#[tokio::test]
async fn polls_resolve_change_after_leader_fails() {
    for fault in [Fault::Killed, Fault::Frozen, Fault::CutOff] {
        let mut fixture = Fixture::start_with(Shape::of_2_1(), |connection| {
            connection.change_timeout = Duration::from_millis(700);
        })
        .await;
        let view = fixture.view().await;
        let step = quorate_domain::change::prepare(&view, &promote("n4")).step;
        fixture.cluster.simulation.state().node_mut("n1").slow = Duration::from_millis(60);
        let driver = std::sync::Arc::clone(&fixture.driver);
        let changing = tokio::spawn(async move {
            let place = SnapshotTarget::new("/nonexistent/x".into());
            driver.apply(&step, &place).await
        });
        tokio::time::sleep(Duration::from_millis(90)).await;
        fault.apply_to(&mut fixture.cluster, "n1").await;
        let outcome = changing.await.unwrap();
        let done = matches!(outcome, Applied::Accepted(_));
        assert_report_matches(&fixture, "the driver and Raft agree").await;
        assert!(
            !done || fixture.cluster.votes("n4") == Some(true),
            "{fault:?}: {outcome:?}"
        );
    }
}
