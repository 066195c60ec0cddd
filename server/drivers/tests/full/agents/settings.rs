//! Healthy clusters with the settings that users have.

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use quorate_domain::groups::with_groups;
use quorate_driver_api::Driver;
use quorate_drivers::{ConnectionSettings, connect};
use quorate_model::{Class, ClusterView, IssueCode, Kind, Verdict};
use quorate_test_base::wait;
use quorate_test_support::{
    dragonboat::Hosts, load_balancer::LoadBalancer, openraft::Cluster, raftadmin,
};

use super::{add_voter, driver, hashicorp_raft};
use crate::watched_cluster::{WatchedCluster, soak_tests, watching_time};

#[tokio::test(flavor = "multi_thread")]
async fn setting_hashicorp_raft_by_default() {
    let nodes = hashicorp_raft().await;
    let driver = driver(vec![nodes.running["b"].origin()]);
    WatchedCluster::new(driver).assert_no_issues().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn setting_openraft_by_default() {
    let cluster = Cluster::start(3, 0).await;
    let seed = format!("http://{}", cluster.nodes[&1].address);
    let mut watched = WatchedCluster::new(driver(vec![seed]));
    watched.assert_no_issues().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn setting_dragonboat_by_default() {
    let hosts = Hosts::start(1);
    let mut watched = WatchedCluster::new(driver(vec![hosts.origin("host-1")]));
    watched.assert_no_issues().await;
}

/// The card of a program with many groups.
async fn card(watched: &mut WatchedCluster, driver: &Arc<dyn Driver>) -> ClusterView {
    let mut view = watched.poll().await;
    if let Some(groups) = driver.groups() {
        with_groups(&mut view, &groups.read().unwrap(), quorate_clock::now());
    }
    view
}

/// The card of 60 groups has no issue.
async fn assert_sound_card(driver: Arc<dyn Driver>) {
    let mut watched = WatchedCluster::new(Arc::clone(&driver));
    let is_sound = |view: &ClusterView| {
        let groups = view.groups.as_ref();
        let sound = groups
            .is_some_and(|groups| groups.classes[&Class::Ok] == 60 && groups.hosts.len() == 3);
        sound && view.verdict == Verdict::Ok && view.issues.is_empty()
    };
    let limit = wait::seconds(90).every_ms(100);
    wait::for_ok("a healthy card", limit, async || {
        let view = card(&mut watched, &driver).await;
        if is_sound(&view) {
            return Ok(());
        }
        Err(format!("{view:#?}"))
    })
    .await;
    let end = Instant::now() + watching_time();
    while Instant::now() < end {
        let view = card(&mut watched, &driver).await;
        assert!(is_sound(&view), "{:#?}", view.issues);
        tokio::time::sleep(Duration::from_millis(400)).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn setting_dragonboat_with_many_groups() {
    let hosts = Hosts::start(60);
    assert_sound_card(driver(vec![hosts.origin("host-1")])).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn setting_many_groups_behind_a_load_balancer() {
    let hosts = Hosts::start(60);
    let origins = ["host-1", "host-2", "host-3"].map(|name| hosts.origin(name));
    let balancer = LoadBalancer::start(origins).await;
    let driver = driver(vec![balancer.address.clone()]);
    assert_sound_card(Arc::clone(&driver)).await;
    // The next connection through the load balancer would lead to another host.
    let mut watched = WatchedCluster::new(Arc::clone(&driver));
    let limit = wait::seconds(15).every_ms(400);
    wait::for_ok("direct addresses", limit, async || {
        let hosts = card(&mut watched, &driver).await.groups.unwrap().hosts;
        if hosts.iter().all(|host| host.address != balancer.address) {
            return Ok(());
        }
        Err(format!("{hosts:#?}"))
    })
    .await;
}

fn raftadmin_driver(seeds: Vec<String>) -> Arc<dyn Driver> {
    connect(ConnectionSettings::new("raftadmin", Kind::Raftadmin, seeds)).unwrap()
}

/// hashicorp/raft with raftadmin, with the voters a, b and c.
async fn start_raftadmin() -> raftadmin::Nodes {
    let mut nodes = raftadmin::Nodes::start(&[]);
    let driver = raftadmin_driver(nodes.seeds());
    for id in ["b", "c"] {
        let address = nodes.new_member(id);
        add_voter(&driver, id, address, nodes.dir.path()).await;
    }
    nodes
}

/// raftadmin authenticates nobody, which is the only issue.
async fn assert_sound_raftadmin(seeds: Vec<String>) {
    let mut watched = WatchedCluster::new(raftadmin_driver(seeds));
    let is_sound = |view: &ClusterView| {
        let codes: Vec<IssueCode> = view.issues.iter().map(|issue| issue.code).collect();
        codes == [IssueCode::NoAuthentication] && view.quorum.participating == 3
    };
    watched
        .until("only without authentication", 60, is_sound)
        .await;
    let end = Instant::now() + watching_time();
    while Instant::now() < end {
        let view = watched.poll().await;
        assert!(is_sound(&view), "{:#?}", view.issues);
        tokio::time::sleep(Duration::from_millis(500)).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn setting_raftadmin_by_default() {
    let nodes = start_raftadmin().await;
    assert_sound_raftadmin(nodes.seeds()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn setting_raftadmin_behind_a_load_balancer() {
    let nodes = start_raftadmin().await;
    let balancer = LoadBalancer::start(nodes.seeds()).await;
    assert_sound_raftadmin(vec![balancer.address.clone()]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn setting_agents_behind_a_load_balancer() {
    let nodes = hashicorp_raft().await;
    let balancer = LoadBalancer::start(nodes.origins()).await;
    WatchedCluster::new(driver(vec![balancer.address.clone()]))
        .assert_no_issues()
        .await;
}

soak_tests! {
    soak_setting_hashicorp_raft_by_default: setting_hashicorp_raft_by_default,
    soak_setting_openraft_by_default: setting_openraft_by_default,
    soak_setting_dragonboat_by_default: setting_dragonboat_by_default,
    soak_setting_dragonboat_with_many_groups: setting_dragonboat_with_many_groups,
    soak_setting_many_groups_behind_a_load_balancer: setting_many_groups_behind_a_load_balancer,
    soak_setting_raftadmin_by_default: setting_raftadmin_by_default,
    soak_setting_raftadmin_behind_a_load_balancer: setting_raftadmin_behind_a_load_balancer,
    soak_setting_agents_behind_a_load_balancer: setting_agents_behind_a_load_balancer,
}
