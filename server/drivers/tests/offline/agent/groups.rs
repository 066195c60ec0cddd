//! Simulated programs with many groups, read in bulk through one address.

use quorate_driver_api::{Depth, PollContext};
use quorate_model::{Class, HostState, Timestamp};
use quorate_test_base::ports;
use quorate_test_support::{
    contract::groups::{TIMEOUT, connect_program, group_table, groups_view, observe_until},
    dragonboat::{fake_hosts, fake_hosts::FakeHosts},
};

#[tokio::test(flavor = "multi_thread")]
async fn finds_groups_when_seed_is_dead() {
    let hosts = FakeHosts::start(20).await;
    let [dead, removed] = [(), ()].map(|()| format!("http://127.0.0.1:{}", ports::reserve()));
    let driver = connect_program(dead.clone());
    driver.observe(TIMEOUT).await;
    assert!(driver.groups().is_none(), "nobody answers at the seed");
    let remembered = [hosts.origin(1), removed.clone()].map(|address| address.parse().unwrap());
    let context = PollContext {
        fallback: Some(remembered.to_vec()),
        ..PollContext::default()
    };
    driver.poll(Depth::Complete, &context, TIMEOUT).await;
    observe_until(&driver, "all groups are sound", |fleet| {
        fleet.count(Class::Ok) == 20
    })
    .await;
    let view = groups_view(&group_table(&driver));
    let silent = |at: &str| view.hosts.iter().any(|host| host.address == at);
    assert!(silent(&dead) && !silent(&removed), "{view:#?}");
    let answering = view
        .hosts
        .iter()
        .filter(|host| host.state == HostState::Answering);
    assert_eq!(answering.count(), 3, "{view:#?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn each_host_reports_its_instance() {
    let hosts = FakeHosts::start(20).await;
    let driver = connect_program(hosts.origin(1));
    observe_until(&driver, "all groups are sound", |fleet| {
        fleet.count(Class::Ok) == 20
    })
    .await;
    let observation = driver.observe(TIMEOUT).await;
    let nodes = observation.nodes.iter();
    let instances: Vec<&str> = nodes
        .filter_map(|node| node.says.as_ref()?.instance.as_deref())
        .collect();
    assert_eq!(instances, ["1"; 3]);
}

#[tokio::test(flavor = "multi_thread")]
async fn polls_only_changes_of_10000_groups() {
    const GROUPS: u32 = 10_000;
    let hosts = FakeHosts::start(10_000).await;
    let driver = connect_program(hosts.origin(1));
    observe_until(&driver, "all groups are sound", |fleet| {
        fleet.count(Class::Ok) == GROUPS && fleet.hosts().count() == 3
    })
    .await;

    // The driver reads everything every 30 s. The minimum of three polls excludes such a full read.
    let mut least = u64::MAX;
    for _ in 0..3 {
        hosts.take_reported_lines();
        driver.observe(TIMEOUT).await;
        least = least.min(hosts.take_reported_lines());
    }
    assert_eq!(least, 0, "nothing moved");
    let mut least = u64::MAX;
    for round in 0..3 {
        for group in [round * 3, round * 3 + 1, round * 3 + 2] {
            hosts.set_leader(group, None);
        }
        hosts.take_reported_lines();
        driver.observe(TIMEOUT).await;
        least = least.min(hosts.take_reported_lines());
    }
    assert_eq!(least, 9, "three groups moved on three hosts");
    let read = group_table(&driver);
    let (rows, next) = {
        let fleet = read.read().unwrap();
        assert_eq!(fleet.count(Class::NoLeader), 9);
        fleet.page(Some(Class::NoLeader), None, None, 5, Timestamp::default())
    };
    let names: Vec<&str> = rows.iter().map(|row| row.group.as_str()).collect();
    let expected: Vec<String> = (0..5).map(fake_hosts::name).collect();
    assert_eq!(names, expected);
    assert_eq!(next.as_deref(), Some(expected[4].as_str()));

    for group in 0..9 {
        hosts.set_leader(group, Some(0));
    }
    observe_until(&driver, "all are led again", |fleet| {
        fleet.count(Class::Ok) == GROUPS
    })
    .await;
    hosts.stop(2);
    observe_until(&driver, "a host is missed", |fleet| {
        fleet.count(Class::ReducedTolerance) + fleet.count(Class::NoLeader) == GROUPS
    })
    .await;
}
