//! Monitoring: poll results, poll interval, and events.

use std::time::Duration;

use quorate_control::{Attention, Control};
use quorate_model::{AccessRole, EventKind, IssueCode, LeaderStatus, Verdict};
use quorate_simulated::SimulatedCluster;
use quorate_test_base::wait;
use sqlx::{Connection as _, Executor as _, SqliteConnection};

use crate::fixture::{CLUSTER, Fixture, WAIT_LIMIT, person, settings};

#[tokio::test]
async fn reports_leader_loss_and_following_election() {
    let fixture = Fixture::small().await;
    fixture.cluster.election_timeout(Duration::from_millis(500));
    fixture.cluster.kill("n1");
    let view = fixture
        .wait_for_view(|view| {
            view.leader.status == LeaderStatus::Agreed
                && view
                    .leader
                    .member
                    .as_ref()
                    .is_some_and(|leader| leader.as_str() != "n1")
        })
        .await;
    let winner = view.leader.member.unwrap();
    let events = wait::for_some("it is reported", WAIT_LIMIT, async || {
        let events = fixture
            .control
            .monitor
            .events(&fixture.ada, Some(CLUSTER), 50)
            .await
            .unwrap();
        events
            .iter()
            .any(|event| {
                matches!(&event.what, EventKind::LeaderAgreed { member, .. } if *member == winner)
            })
            .then_some(events)
    })
    .await;
    assert!(
        events.iter().any(|event| matches!(
            &event.what,
            EventKind::IssueRaised { code: IssueCode::MemberUnreachable, member: Some(id), .. }
                if id.as_str() == "n1"
        )),
        "{events:#?}"
    );
    assert!(events.is_sorted_by(|a, b| a.id > b.id), "newest first");
}

/// Members that answer only the second poll must not appear in the history as lost.
#[tokio::test]
async fn e2_incomplete_first_poll_leaves_no_history() {
    let cluster = SimulatedCluster::healthy(3, 0);
    cluster.hide("n2");
    cluster.hide("n3");
    let directory = tempfile::tempdir().unwrap();
    let control = Control::start(settings(directory.path(), &cluster)).await;
    let control = control.unwrap();
    tokio::time::sleep(Duration::from_secs(1)).await;
    cluster.show("n2");
    cluster.show("n3");
    let ada = person("ada", AccessRole::Admin);
    wait::for_some("the cluster is healthy", WAIT_LIMIT, async || {
        let view = control.monitor.view(&ada, CLUSTER).await.unwrap();
        (view.verdict == Verdict::Ok).then_some(())
    })
    .await;
    let events = control.monitor.events(&ada, Some(CLUSTER), 50).await;
    let events = events.unwrap();
    let is_alarm =
        |event: &quorate_model::Event| matches!(event.what, EventKind::IssueRaised { .. });
    assert!(!events.iter().any(is_alarm), "{events:#?}");
}

#[tokio::test]
async fn polls_more_often_while_cluster_is_viewed() {
    let fixture = Fixture::small().await;
    let monitor = &fixture.control.monitor;
    let page = monitor.add_viewer(&fixture.ada, CLUSTER, Attention::Page);
    let _page = page.unwrap();
    // Without viewers, two polls take longer than five do with viewers.
    let quick = Duration::from_millis(4_000);
    let mut took = Vec::new();
    while took.iter().all(|each| *each >= quick) {
        assert!(took.len() < TRIES, "{took:?}");
        took.push(time_polls(&fixture, 5).await);
    }
}

/// A busy machine may be slow once, but not every time.
const TRIES: usize = 6;

/// Duration of the next `count` polls.
async fn time_polls(fixture: &Fixture, count: u64) -> Duration {
    let before = fixture.cluster.poll_count();
    let began = std::time::Instant::now();
    wait::for_some("there were some polls", WAIT_LIMIT, async || {
        (fixture.cluster.poll_count() >= before + count).then_some(())
    })
    .await;
    began.elapsed()
}

#[tokio::test]
async fn search_returns_the_best_clusters_by_keywords() {
    let blue = SimulatedCluster::healthy(3, 0);
    let green = SimulatedCluster::healthy(3, 1);
    let directory = tempfile::tempdir().unwrap();
    let mut both = settings(directory.path(), &blue);
    let mut second = settings(directory.path(), &green).clusters;
    for setup in &mut second {
        setup.registration.name = "green".into();
    }
    both.clusters.append(&mut second);
    let control = Control::start(both).await.unwrap();
    let ada = person("ada", AccessRole::Admin);
    let address = wait::for_some("the learner is seen", WAIT_LIMIT, async || {
        let view = control.monitor.view_now(&ada, "green").ok()?;
        let learner = view.members.into_iter().find(|member| !member.votes())?;
        Some(learner.address)
    })
    .await;
    for word in [address.as_str(), "promote"] {
        for (is_wanted, expected) in [(true, "green"), (false, CLUSTER)] {
            let rank = |keywords: &str| keywords.contains(word) == is_wanted;
            let found = control
                .monitor
                .search(&ada, 1, |_, keywords| rank(keywords));
            let names: Vec<&str> = found.iter().map(|view| view.name.as_str()).collect();
            assert_eq!(names, [expected], "{word}");
        }
    }
}

#[tokio::test]
async fn sorts_leaderless_cluster_before_intolerant_one() {
    let brink = SimulatedCluster::healthy(3, 0);
    let leaderless = SimulatedCluster::healthy(3, 0);
    leaderless.election_timeout(Duration::from_secs(600));
    let directory = tempfile::tempdir().unwrap();
    let mut both = settings(directory.path(), &brink);
    let mut second = settings(directory.path(), &leaderless).clusters;
    for setup in &mut second {
        setup.registration.name = "green".into();
    }
    both.clusters.append(&mut second);
    brink.kill("n3");
    leaderless.kill("n1");
    let control = Control::start(both).await.unwrap();
    let ada = person("ada", AccessRole::Admin);
    let fleet = wait::for_some("both are seen", WAIT_LIMIT, async || {
        let fleet: Vec<_> = control.monitor.fleet(&ada, None).collect();
        let has_status = |name: &str, status: LeaderStatus| {
            fleet
                .iter()
                .any(|row| row.name.as_str() == name && row.leader.status == status)
        };
        (has_status(CLUSTER, LeaderStatus::Agreed) && has_status("green", LeaderStatus::None))
            .then_some(fleet)
    })
    .await;
    assert!(
        fleet.iter().all(|row| row.quorum.tolerates == Some(0)),
        "{fleet:#?}"
    );
    let order: Vec<&str> = fleet.iter().map(|row| row.name.as_str()).collect();
    assert_eq!(order, ["green", CLUSTER]);
}

#[tokio::test]
async fn pushed_event_triggers_immediate_poll() {
    let cluster = SimulatedCluster::healthy(3, 1);
    cluster.push_changes();
    let fixture = Fixture::of(cluster).await;
    let mut ticks = fixture
        .control
        .monitor
        .ticks(&fixture.ada, Some(CLUSTER))
        .unwrap();
    ticks.borrow_and_update();
    fixture.cluster.elect("n2");
    let shown = async {
        loop {
            ticks.changed().await.unwrap();
            let view = fixture
                .control
                .monitor
                .view_now(&fixture.ada, CLUSTER)
                .unwrap();
            if view
                .leader
                .member
                .is_some_and(|leader| leader.as_str() == "n2")
            {
                return;
            }
        }
    };
    tokio::time::timeout(Duration::from_secs(90), shown)
        .await
        .unwrap();
}

#[tokio::test]
async fn view_is_at_most_one_second_old() {
    let fixture = Fixture::small().await;
    // A busy machine may pause between poll and response, but not every time.
    for _ in 0..2 {
        tokio::time::sleep(Duration::from_millis(1_200)).await;
        fixture
            .wait_for_view(|view| view.age_ms.unwrap() <= 1_000)
            .await;
    }
}

#[tokio::test]
async fn inaccessible_cluster_is_reported_as_not_found() {
    let fixture = Fixture::small().await;
    let stranger = crate::fixture::granted("nobody", Vec::new());
    for error in [
        fixture
            .control
            .monitor
            .view(&stranger, CLUSTER)
            .await
            .map(|_| ()),
        fixture
            .control
            .monitor
            .view(&fixture.ada, "green")
            .await
            .map(|_| ()),
        fixture
            .control
            .monitor
            .events(&stranger, Some(CLUSTER), 5)
            .await
            .map(|_| ()),
        fixture
            .control
            .monitor
            .ticks(&stranger, Some(CLUSTER))
            .map(|_| ()),
        fixture
            .control
            .changes
            .list(&stranger, Some(CLUSTER), None, 5)
            .await
            .map(|_| ()),
    ] {
        assert_eq!(error.unwrap_err().problem().status, 404);
    }
    assert_eq!(
        fixture
            .control
            .monitor
            .rows(&person("vera", AccessRole::Viewer))
            .len(),
        1
    );
}

/// It locks the store's file.
mod sqlite {
    use super::*;

    #[tokio::test]
    async fn unwritable_store_does_not_delay_polls() {
        let fixture = Fixture::small().await;
        let monitor = &fixture.control.monitor;
        let page = monitor.add_viewer(&fixture.ada, CLUSTER, Attention::Page);
        let _page = page.unwrap();
        let url = format!(
            "sqlite://{}",
            fixture.directory.path().join("quorate.db").display()
        );
        let mut other = SqliteConnection::connect(&url).await.unwrap();
        // The store's timeout is five seconds.
        let given_up = Duration::from_millis(4_500);
        let mut took = Vec::new();
        while took.iter().all(|each| *each >= given_up) {
            assert!(took.len() < TRIES, "{took:?}");
            fixture.settled().await;
            other.execute("BEGIN IMMEDIATE").await.unwrap();
            // Change something, so that there is state to save.
            let silent = took.len() % 2 == 0;
            if silent {
                fixture.cluster.kill("n4")
            } else {
                fixture.cluster.revive("n4")
            }
            fixture
                .wait_for_view(|view| {
                    view.issues
                        .iter()
                        .any(|issue| issue.code == IssueCode::MemberUnreachable)
                        == silent
                })
                .await;
            took.push(time_polls(&fixture, 5).await);
            other.execute("ROLLBACK").await.unwrap();
        }
    }
}
