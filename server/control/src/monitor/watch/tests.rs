#![allow(clippy::unwrap_used)]

use std::{collections::BTreeMap, sync::Arc};

use quorate_driver_api::Driver;
use quorate_model::{Answer, Kind, LeaderStatus, Thresholds};
use quorate_simulated::SimulatedCluster;
use quorate_test_base::stored::data_directory;

use super::*;
use crate::Database;

fn monitor(driver: Arc<dyn Driver>) -> ClusterMonitor {
    let registration = Registration {
        config_file: None,
        cluster_file: None,
        policy: None,
        name: ClusterName::from("listed"),
        kind: Kind::Simulated,
        tags: Vec::new(),
        zones: BTreeMap::new(),
        thresholds: Thresholds::default(),
        read_only: false,
        ca_file: None,
        tls_server_name: None,
        hosts: Default::default(),
    };
    ClusterMonitor::new(
        registration,
        ClusterClient::new(driver),
        Vec::new(),
        PollIntervals::default(),
        SavedClusterState::default(),
    )
}

#[tokio::test]
async fn closest_attention_decides_how_often_cluster_is_polled() {
    let monitor = monitor(SimulatedCluster::healthy(3, 0).driver());
    assert_eq!(monitor.demand(), Demand::Nobody);
    let row = monitor.viewers.add(Attention::Row);
    assert_eq!(monitor.demand(), Demand::Fleet);
    let page = monitor.viewers.add(Attention::Page);
    assert_eq!(monitor.demand(), Demand::Viewer);
    monitor.set_running(&Action::Compact, Some(ChangeId("c-1".to_owned())));
    assert_eq!(monitor.demand(), Demand::Change);
    monitor.set_running(&Action::Compact, None);
    drop(page);
    assert_eq!(monitor.demand(), Demand::Fleet);
    drop(row);
    assert_eq!(monitor.demand(), Demand::Nobody);
    // A reader without a stream.
    monitor.mark_viewed();
    assert_eq!(monitor.demand(), Demand::Viewer);
}

#[tokio::test]
async fn only_followed_or_changed_group_is_polled_often() {
    let mut monitor = monitor(SimulatedCluster::healthy(3, 0).driver());
    let is_frequent =
        |monitor: &ClusterMonitor| polling::pause(monitor) <= PollIntervals::default().active;
    monitor.mark_viewed();
    assert!(is_frequent(&monitor));
    monitor.group = Some("orders".to_owned());
    assert!(!is_frequent(&monitor));
    let stream = monitor.tick.subscribe();
    assert!(is_frequent(&monitor));
    drop(stream);
    monitor.set_running(&Action::Compact, Some(ChangeId("c-1".to_owned())));
    assert!(is_frequent(&monitor));
}

#[tokio::test]
async fn overview_shows_last_poll_until_the_next_is_overdue() {
    let driver = SimulatedCluster::healthy(3, 0).driver();
    let observation = driver.observe(POLL_TIMEOUT).await;
    let monitor = monitor(driver);
    let polled_at = observation.taken_at;
    monitor.state.write().observation = Some(observation);
    let status_after = |ms| {
        let view = monitor.overview(polled_at.plus_ms(ms));
        assert_eq!(view.age_ms, Some(ms));
        view.leader.status
    };
    assert_eq!(status_after(15_000), LeaderStatus::Agreed);
    assert_eq!(status_after(18_000), LeaderStatus::Unknown);
    // The cluster's own page does not use old claims.
    let view = monitor.view(polled_at.plus_ms(5_000));
    assert_eq!(view.leader.status, LeaderStatus::Unknown);
}

#[tokio::test]
async fn only_silent_member_keeps_its_last_zone() {
    let driver = SimulatedCluster::healthy(3, 0).driver();
    let mut observation = driver.observe(POLL_TIMEOUT).await;
    let mut last = observation.membership.clone().unwrap();
    for member in &mut last.members {
        member.zone = Some("eu1".to_owned());
    }
    let silent = &last.members[2].id;
    let node = observation.nodes.iter_mut().find(|node| node.id == *silent);
    node.unwrap().answer = Answer::Silent("timeout".to_owned());
    let monitor = monitor(driver);
    *monitor.last_membership.lock() = Some(last);
    let now = observation.taken_at;
    let membership = assessment::assess(&monitor, observation, now).membership;
    let members = membership.unwrap().members;
    let zones: Vec<_> = members
        .iter()
        .map(|member| member.zone.as_deref())
        .collect();
    assert_eq!(zones, [None, None, Some("eu1")]);
}

#[tokio::test]
async fn group_forgets_its_voters_when_its_program_has_other_seeds() {
    let driver: Arc<dyn Driver> = SimulatedCluster::healthy(3, 0).driver();
    let group_at = |seed: &str| {
        let client = || ClusterClient::new(Arc::clone(&driver));
        let mut program = monitor(Arc::clone(&driver));
        program.client = client().with_seeds(vec![seed.to_owned()]);
        ClusterMonitor::of_group(&program, "orders", client())
    };
    let directory = data_directory();
    let table = ClusterTable::new(Database::open(directory.path(), None).await.unwrap());

    let group = group_at("http://old:1");
    let observation = driver.observe(POLL_TIMEOUT).await;
    let now = observation.taken_at;
    assessment::assess(&group, observation, now);
    *group.summary.lock() = Some(PollSummary::default());
    group.save_lineage();
    let ended = CancellationToken::new();
    ended.cancel();
    polling::write_queued_states(&group, &table, &ended).await;

    for (seed, voters) in [("http://old:1", 3), ("http://new:1", 0)] {
        let group = group_at(seed);
        group.load_saved_state(&table).await.unwrap();
        let lineage = group.take_poll_context().lineage;
        assert_eq!(lineage.voters.len(), voters, "{seed}");
    }
}
