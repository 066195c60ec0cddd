//! Changes that bypass the slot of a cluster: those of a second Quorate, and those under a second name.

use quorate_control::{ClusterSetup, ControlError, PollIntervals};
use quorate_model::{Action, Change, ChangeState, EventKind, IssueCode, Kind, Registration};
use quorate_simulated::{Fault, SimulatedCluster};
use quorate_test_base::wait;

use crate::fixture::{CLUSTER, Fixture, WAIT_LIMIT, assert_ended, promote, remove};

/// Two consoles on a cluster of five voters, after the first one has removed `n5`.
async fn two_consoles() -> (Fixture, Fixture) {
    let first = Fixture::of(SimulatedCluster::healthy(5, 0)).await;
    let second = Fixture::of(first.cluster.clone()).await;
    let removal = first.done(&remove("n5")).await;
    assert_ended(&removal, ChangeState::Succeeded, &[]);
    (first, second)
}

/// Submits a removal, and returns once it waits because of the other console's change.
async fn waiting_removal(console: &Fixture, member: &str) -> Change {
    console.wait_for_view(|view| view.members.len() == 4).await;
    let change = console.ask(&console.ada, &remove(member)).await.unwrap();
    wait::for_some("the change waits", WAIT_LIMIT, async || {
        let waiting_for = console
            .control
            .changes
            .get(&console.ada, &change.id.0)
            .await
            .unwrap()
            .waiting_for?;
        waiting_for.contains("outside this Quorate").then_some(())
    })
    .await;
    change
}

async fn membership_events(console: &Fixture) -> Vec<String> {
    let monitor = &console.control.monitor;
    let events = monitor.events(&console.ada, Some(CLUSTER), 100).await;
    let events = events.unwrap().into_iter().rev();
    events
        .filter_map(|event| match event.what {
            EventKind::MembershipChanged { text, .. } => Some(text),
            _ => None,
        })
        .collect()
}

#[tokio::test]
async fn outside_change_is_reported_and_delays_next_change() {
    let (first, second) = two_consoles().await;
    let change = waiting_removal(&second, "n4").await;
    assert_eq!(second.cluster.sent().len(), 1);
    assert_ended(&second.ended(&change).await, ChangeState::Succeeded, &[]);

    let expected = [
        "n5 is no longer a member. This Quorate did not request that.",
        "n4 is no longer a member.",
    ];
    assert_eq!(membership_events(&second).await, expected);
    let own = membership_events(&first).await;
    assert_eq!(own[0], "n5 is no longer a member.");
}

#[tokio::test]
async fn outside_change_after_request_stops_change() {
    let (first, second) = two_consoles().await;
    let cluster = &first.cluster;
    cluster.next_change(Fault::Held);
    let held = first.ask(&first.ada, &remove("n4")).await.unwrap();
    wait::for_some("the removal is sent", WAIT_LIMIT, async || {
        (cluster.sent().len() == 2).then_some(())
    })
    .await;
    let change = waiting_removal(&second, "n3").await;
    cluster.carry_out();

    let words = ["Nothing was sent. The membership has changed"];
    assert_ended(&second.ended(&change).await, ChangeState::Failed, &words);
    assert_ended(&first.ended(&held).await, ChangeState::Succeeded, &[]);
    assert_eq!(cluster.sent().len(), 2);
}

enum SecondName {
    Writable,
    ReadOnly,
}

/// One cluster as `blue` and as `green`, after both were polled.
async fn two_names(second: SecondName) -> Fixture {
    let cluster = SimulatedCluster::healthy(3, 1);
    let driver = cluster.driver();
    let fixture = Fixture::with(cluster, |settings| {
        let blue = &mut settings.clusters[0].registration;
        // Simulated clusters are not compared: they all have the same members.
        blue.kind = Kind::Raftadmin;
        let registration = Registration {
            name: "green".into(),
            read_only: matches!(second, SecondName::ReadOnly),
            ..blue.clone()
        };
        settings.clusters.push(ClusterSetup {
            registration,
            driver,
            seeds: Vec::new(),
            join_allowed: Vec::new(),
            polling: PollIntervals::default(),
        });
    })
    .await;
    wait::for_some("green is polled", WAIT_LIMIT, async || {
        let view = fixture.control.monitor.view(&fixture.ada, "green").await;
        view.unwrap().observed_at
    })
    .await;
    fixture
}

#[tokio::test]
async fn second_name_blocks_changes_but_not_snapshots() {
    let fixture = two_names(SecondName::Writable).await;
    let view = fixture
        .wait_for_view(|view| view.issue(IssueCode::RegisteredTwice).is_some())
        .await;
    assert!(!format!("{view:?}").contains("green"));
    let refused = fixture.ask(&fixture.ada, &promote("n4")).await;
    assert!(matches!(refused, Err(ControlError::Refused { .. })));
    assert!(fixture.cluster.sent().is_empty());
    let snapshot = fixture.ask(&fixture.ada, &Action::Snapshot).await;
    fixture.ended(&snapshot.unwrap()).await;
    assert_eq!(fixture.cluster.sent().len(), 1);
}

#[tokio::test]
async fn read_only_second_name_allows_changes() {
    let fixture = two_names(SecondName::ReadOnly).await;
    let change = fixture.done(&promote("n4")).await;
    assert_ended(&change, ChangeState::Succeeded, &[]);
}
