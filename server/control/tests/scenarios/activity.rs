//! What the activity reports about a simulated cluster, also across restarts.

use std::time::Duration;

use quorate_control::ControlError;
use quorate_domain::activity::rows;
use quorate_model::{
    AccessRole, Action, ActivityItem, ActivityKind, ActivityQuery, ActivityTone, ClusterSelector,
    Grant, LaneState,
    LaneState::{Healthy, NoQuorum, NotWatched},
    StateSpan, Verdict,
};
use quorate_simulated::SimulatedCluster;
use quorate_test_base::wait;

use crate::{
    fixture::{CLUSTER, Fixture, WAIT_LIMIT, granted, promote},
    maintenance::{end_at_once, grant, request},
    notifications::{Receiver, notify},
    plans,
    restart::CrashingServer,
};

const HOUR_MS: u64 = 3_600_000;

fn everything() -> ActivityQuery {
    ActivityQuery {
        limit: 1_000,
        ..ActivityQuery::default()
    }
}

async fn items(fixture: &Fixture, query: &ActivityQuery) -> Vec<ActivityItem> {
    let page = fixture.control.monitor.activity(&fixture.ada, query).await;
    page.unwrap().items
}

/// Waits for the newest item whose title begins like this.
async fn item(fixture: &Fixture, title: &str) -> ActivityItem {
    wait::for_some(title, WAIT_LIMIT, async || {
        fixture
            .control
            .monitor
            .refresh(&fixture.ada, Some(CLUSTER))
            .await;
        items(fixture, &everything())
            .await
            .into_iter()
            .find(|item| item.title.starts_with(title))
    })
    .await
}

async fn lane(fixture: &Fixture) -> Vec<StateSpan> {
    // A state that began in this millisecond has no length yet.
    tokio::time::sleep(Duration::from_millis(5)).await;
    let monitor = &fixture.control.monitor;
    let from = fixture.control.now().minus_ms(HOUR_MS);
    let overview = monitor
        .activity_overview(&fixture.ada, None, from, None)
        .await;
    overview.unwrap().lanes.remove(0).spans
}

fn states(spans: &[StateSpan]) -> Vec<LaneState> {
    spans.iter().map(|span| span.state).collect()
}

#[tokio::test]
async fn lost_quorum_is_one_story_across_a_restart() {
    let fixture = Fixture::of(SimulatedCluster::healthy(3, 0)).await;
    fixture.cluster.kill("n2");
    fixture.cluster.kill("n3");
    let lost = item(&fixture, "blue lost its quorum").await;
    assert_eq!(lost.tone, ActivityTone::Critical);
    assert_eq!(lost.detail, "n2 and n3 are unavailable");
    let (directory, cluster) = fixture.stop().await;
    cluster.revive("n2");
    cluster.revive("n3");

    let fixture = Fixture::again(directory, cluster).await;
    let regained = item(&fixture, "blue has its quorum again").await;
    let lasted = quorate_domain::text::duration(regained.at.since(lost.at));
    assert_eq!(regained.detail, format!("No quorum for {lasted}"));
    assert_eq!(item(&fixture, "blue lost its quorum").await, lost);
    let stopped = item(&fixture, "Quorate stopped").await;
    let started = item(&fixture, "Quorate started").await;
    assert_eq!(stopped.title, "Quorate stopped");
    assert!([lost.id, stopped.id, started.id, regained.id].is_sorted());

    let view = fixture
        .wait_for_view(|view| view.verdict == Verdict::Ok)
        .await;
    let spans = lane(&fixture).await;
    let outage = spans
        .iter()
        .position(|span| span.state == NoQuorum)
        .unwrap();
    let gap = spans[outage + 1];
    assert_eq!((spans[outage].from, gap.state), (lost.at, NotWatched));
    assert!(gap.from <= stopped.at && started.at <= gap.to, "{spans:#?}");
    let chart = &view.tolerance_history;
    assert_eq!(chart[0].1, Some(1), "{chart:?}");
    assert!(chart.contains(&(gap.from, None)), "{chart:?}");
}

#[tokio::test]
async fn not_knowing_the_leader_is_no_election() {
    let fixture = Fixture::of(SimulatedCluster::healthy(3, 0)).await;
    let found = item(&fixture, "Quorate found n1 as leader").await;
    for name in ["n1", "n2", "n3"] {
        fixture.cluster.hide(name);
    }
    item(&fixture, "blue: No ").await;
    for name in ["n1", "n2", "n3"] {
        fixture.cluster.show(name);
    }
    item(&fixture, "blue responds again").await;
    let leaders = ActivityQuery {
        kinds: vec![ActivityKind::Leader],
        ..everything()
    };
    assert_eq!(items(&fixture, &leaders).await, [found]);
}

#[tokio::test]
async fn crash_leaves_a_gap_and_an_event() {
    let cluster = SimulatedCluster::healthy(3, 1);
    let directory = tempfile::tempdir().unwrap();
    let doomed = CrashingServer::new();
    doomed
        .submit_change(directory.path(), &cluster, promote("n4"))
        .await;
    // States are saved once a second.
    tokio::time::sleep(Duration::from_secs(3)).await;
    doomed.crash().await;
    tokio::time::sleep(Duration::from_secs(1)).await;

    let fixture = Fixture::again(directory, cluster).await;
    fixture.settled().await;
    let crashed = item(&fixture, "Quorate stopped unexpectedly").await;
    let spans = lane(&fixture).await;
    let gap = spans
        .iter()
        .skip(1)
        .find(|span| span.state == NotWatched)
        .unwrap();
    assert_eq!(gap.from, crashed.at);
    assert!(gap.to.since(gap.from) >= 1_000, "{spans:#?}");
}

#[tokio::test]
async fn cluster_that_was_not_configured_has_a_gap() {
    let fixture = Fixture::small().await;
    fixture
        .wait_for_view(|view| view.verdict == Verdict::Ok)
        .await;
    let (directory, cluster) = fixture.stop().await;
    let fixture =
        Fixture::again_with(directory, cluster, |settings| settings.clusters.clear()).await;
    assert!(states(&lane(&fixture).await).ends_with(&[Healthy, NotWatched]));
    let own = ActivityQuery {
        cluster: Some(CLUSTER.to_owned()),
        kinds: vec![ActivityKind::Leader],
        ..everything()
    };
    assert_eq!(
        items(&fixture, &own).await[0].title,
        "Quorate found n1 as leader of blue"
    );
}

#[tokio::test]
async fn activity_of_hidden_clusters_is_not_listed() {
    let fixture = Fixture::small().await;
    item(&fixture, "Quorate found n1 as leader").await;
    let elsewhere = Grant {
        role: AccessRole::Admin,
        selector: ClusterSelector {
            clusters: vec!["green".to_owned()],
            tags: Vec::new(),
        },
    };
    let monitor = &fixture.control.monitor;
    let stranger = granted("eve", vec![elsewhere]);
    let listed = monitor.activity(&stranger, &everything()).await.unwrap();
    assert!(
        listed.items.iter().all(|item| item.cluster.is_none()),
        "{:#?}",
        listed.items
    );
    let from = fixture.control.now().minus_ms(HOUR_MS);
    let overview = monitor.activity_overview(&stranger, None, from, None).await;
    assert!(overview.unwrap().lanes.is_empty());
    for name in ["blue", "blue/g1"] {
        let query = ActivityQuery {
            cluster: Some(name.to_owned()),
            ..everything()
        };
        let refused = monitor.activity(&stranger, &query).await;
        assert!(matches!(refused, Err(ControlError::NotFound { .. })));
        let member = monitor.member_details(&stranger, name, &"n1".into()).await;
        assert_eq!(member.unwrap_err().problem().status, 404);
        let refused = monitor.activity_overview(&stranger, Some(name), from, None);
        assert!(matches!(refused.await, Err(ControlError::NotFound { .. })));
    }
}

#[tokio::test]
async fn snapshots_maintenance_and_notifications_are_listed() {
    let fixture = Fixture::small().await;
    let snapshot = fixture.done(&Action::Snapshot).await;
    let taken = item(&fixture, "ada took").await;
    assert_eq!(
        (taken.kind, taken.change),
        (ActivityKind::Snapshot, Some(snapshot.id))
    );
    assert!(
        taken
            .detail
            .ends_with("capacity for the new region · OPS-7")
    );

    let maintenance = grant(&fixture, &request("n3")).await;
    end_at_once(&fixture, &maintenance).await;
    let started = item(&fixture, "Maintenance of n3 in blue started").await;
    assert_eq!(started.detail, "Expected to take 1 h · ada · kernel update");
    item(&fixture, "Maintenance of n3 in blue ended after").await;

    notify(&fixture, &Receiver::new()).await;
    fixture.cluster.kill("n2");
    let notified = item(&fixture, "on-call was notified about blue").await;
    assert_eq!(notified.kind, ActivityKind::Notification);
}

#[tokio::test]
async fn plan_and_its_changes_are_one_row() {
    let fixture = plans::fixture(3, 2).await;
    let plan = plans::submit(&fixture, &plans::resize(5, &["n4", "n5"])).await;
    plans::complete(&fixture, &plan).await;
    item(&fixture, "Plan “Resize to 5 voters” of blue finished in").await;
    let rows = rows(items(&fixture, &everything()).await);
    let of_plan: Vec<_> = rows.iter().filter(|row| row.item.plan.is_some()).collect();
    let [row] = of_plan.as_slice() else {
        panic!("{rows:#?}");
    };
    assert_eq!(row.item.detail, "ada · new hardware · OPS-7");
    let promotions = row
        .parts
        .iter()
        .filter(|part| part.title.starts_with("ada promoted"));
    assert_eq!(promotions.count(), 2, "{row:#?}");
    assert!(
        rows.iter().all(|row| row.item.change.is_none()),
        "{rows:#?}"
    );
}
