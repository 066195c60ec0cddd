//! Hosts with many groups, read in bulk through one address.

use std::time::Instant;

use quorate_domain::groups::GroupTable;
use quorate_model::{Action, Class, HostState, MemberId};
use quorate_test_support::{
    contract::{
        checks::apply_until_accepted,
        groups::{TIMEOUT, connect_program, group_table, groups_view, observe_until},
    },
    dragonboat::{
        Hosts,
        driving::{add, settled},
    },
};
use rustix::process::Signal;

#[tokio::test(flavor = "multi_thread")]
async fn finds_200_groups_by_one_address() {
    let hosts = Hosts::start(200);
    let driver = connect_program(hosts.origin("host-2"));
    observe_until(&driver, "all groups are sound", |fleet| {
        fleet.count(Class::Ok) == 200 && fleet.hosts().count() == 3
    })
    .await;
    let view = groups_view(&group_table(&driver));
    let leads: Vec<u32> = view.hosts.iter().map(|host| host.leads.unwrap()).collect();
    assert_eq!(leads.iter().sum::<u32>(), 200, "{view:#?}");
    for host in &view.hosts {
        assert_eq!((host.votes, host.learns), (Some(200), Some(0)), "{view:#?}");
    }

    // The driver reports the same state of a group as Dragonboat.
    let start = Instant::now();
    for (shard, group) in [(1, "default"), (7, "group-7"), (200, "group-200")] {
        loop {
            driver.observe(TIMEOUT).await;
            let actual = hosts
                .switch("host-1", &format!("truth?shard={shard}"))
                .await;
            let fleet = group_table(&driver);
            let row = fleet.read().unwrap().row(group).cloned().unwrap();
            let leader = row.leader.as_ref().map(|leader| leader.as_str().to_owned());
            let replica = leader.and_then(|name| name.strip_prefix("host-")?.parse::<u64>().ok());
            if replica == actual["Leader"].as_u64() && row.term == actual["Term"].as_u64() {
                break;
            }
            assert!(start.elapsed() < TIMEOUT, "{actual} is reported as {row:?}");
        }
    }

    // Each group is a cluster of its own.
    let group = driver.group("group-7").unwrap();
    settled(&group).await;
    let observation = group.observe(TIMEOUT).await;
    assert_eq!(observation.membership.unwrap().members.len(), 3);
    assert!(driver.group("group-7").unwrap().groups().is_none());

    // Idle groups still name the dead host as leader. The driver reports them without a leader.
    hosts.signal("host-3", Signal::KILL);
    observe_until(&driver, "no group is sound", |fleet| {
        fleet.count(Class::ReducedTolerance) + fleet.count(Class::NoLeader) == 200
    })
    .await;
    let view = groups_view(&group_table(&driver));
    assert_eq!(view.hosts[2].state, HostState::Unreachable);
    assert_eq!((view.hosts[2].groups, view.hosts[2].leads), (200, None));
}

#[tokio::test(flavor = "multi_thread")]
async fn e10_follows_host_that_joins_a_group() {
    let hosts = Hosts::start(12);
    let driver = connect_program(hosts.origin("host-1"));
    observe_until(&driver, "all groups are sound", |fleet| {
        fleet.count(Class::Ok) == 12 && fleet.hosts().count() == 3
    })
    .await;
    let lag = |fleet: &GroupTable, group: &str| fleet.row(group).and_then(|row| row.lag);
    observe_until(&driver, "quiet groups have no lag", |fleet| {
        ["default", "group-2", "group-12"]
            .iter()
            .all(|group| lag(fleet, group) == Some(0))
    })
    .await;

    let group = driver.group("group-7").unwrap();
    settled(&group).await;
    add(&group, &hosts).await;
    observe_until(&driver, "the new host is listed", |fleet| {
        fleet
            .hosts()
            .any(|host| host.id.as_ref() == "host-4" && host.answers())
    })
    .await;
    let promote = Action::Promote {
        member: MemberId::from("host-4"),
    };
    apply_until_accepted(&group, promote, hosts.dir.path()).await;
    observe_until(&driver, "all its voters answer", |fleet| {
        let row = fleet.row("group-7");
        row.is_some_and(|row| {
            (row.class, row.answering, row.voters) == (Class::Ok, 4, Some(4)) && row.lag == Some(0)
        })
    })
    .await;
    let own_page = settled(&group).await;
    assert_eq!(own_page.membership.unwrap().members.len(), 4);
    assert!(own_page.nodes.iter().all(|node| node.answered()));
    let view = groups_view(&group_table(&driver));
    let new = view.hosts.iter().find(|host| host.id.as_str() == "host-4");
    assert_eq!(
        new.map(|host| (host.state, host.groups)),
        Some((HostState::Answering, 1))
    );
}
