//! Unplugs a follower, then the leader. `ip netns` needs root.

use quorate_driver_api::Applied;
use quorate_model::{Action, LeaderStatus, MemberState, Observation, ReasonCode};
use quorate_test_base::{tools, wait};
use quorate_test_support::contract::{
    actions::{remove, transfer},
    checks::{DEADLINE, apply, claims, observe_until, report, role},
    console_view::{refusals, view_of},
};

use super::{IsolatedCluster, Networks, TIMEOUT_SECONDS, reported_leader};

async fn assert_reports_unplugged_members(members: &IsolatedCluster) {
    let observation = members.settled().await;
    let leader = claims(&observation)[0].to_owned();
    let others: Vec<String> = observation
        .nodes
        .iter()
        .map(|node| node.id.0.clone())
        .collect();
    let mut others = others.into_iter().filter(|id| *id != leader);
    let cut = others.next().unwrap();
    let other = others.next().unwrap();

    // A partitioned follower responds, knows no leader and cannot get the leadership. The other
    // follower can.
    let number = members.number_of(&cut).await;
    members.networks.set_link(number, "down");
    let observation = observe_until(
        &members.driver,
        "it knows no leader",
        TIMEOUT_SECONDS,
        |observation| {
            report(observation, &cut).answered()
                && reported_leader(observation, &cut).is_none()
                && claims(observation).len() == 1
        },
    )
    .await;
    assert_eq!(
        view_of(&observation).leader.status,
        LeaderStatus::Agreed,
        "{observation:#?}"
    );
    assert!(!refusals(&observation, &transfer(&cut)).is_empty());
    // It responds but does not count for a majority.
    let refused = refusals(&observation, &remove(&other));
    assert!(
        refused.contains(&ReasonCode::QuorumWouldBeLost),
        "{refused:?}"
    );
    members.assert_report_matches().await;
    let limit = wait::seconds(TIMEOUT_SECONDS).every_ms(500);
    wait::for_ok("the target leads", limit, async || {
        if claims(&members.driver.observe(DEADLINE).await) == [other.as_str()] {
            return Ok(());
        }
        let moved = apply(&members.driver, transfer(&other), members.dir.path()).await;
        Err(format!("{moved:?}"))
    })
    .await;
    let taken = apply(&members.driver, Action::Snapshot, members.dir.path()).await;
    assert!(matches!(taken, Applied::Accepted(_)), "{taken:?}");
    members.networks.set_link(number, "up");
    members.settled().await;

    // Partition the leader: the others elect a new one, the old one drops its claim, and they
    // remove it.
    let observation = members.settled().await;
    let old = claims(&observation)[0].to_owned();
    let number = members.number_of(&old).await;
    members.networks.set_link(number, "down");
    let observation = observe_until(
        &members.driver,
        "another alone leads",
        TIMEOUT_SECONDS,
        |observation| {
            let leader = view_of(observation).leader;
            let other = leader.member.is_some_and(|id| id.0 != old);
            other && leader.status == LeaderStatus::Agreed && claims(observation).len() == 1
        },
    )
    .await;
    let state = |observation: &Observation| {
        view_of(observation)
            .members
            .into_iter()
            .find(|member| member.id.0 == old)
    };
    assert!(state(&observation).is_some_and(|member| member.state != MemberState::Unreachable));
    members.assert_report_matches().await;
    let limit = wait::seconds(TIMEOUT_SECONDS).every_ms(500);
    wait::for_ok("the removal", limit, async || {
        let outcome = apply(&members.driver, remove(&old), members.dir.path()).await;
        let observation = members.driver.observe(DEADLINE).await;
        if observation.membership.is_some()
            && claims(&observation).len() == 1
            && role(&observation, &old).is_none()
        {
            return Ok(());
        }
        Err(format!("it is never gone: {outcome:?}"))
    })
    .await;
    members.networks.set_link(number, "up");
    observe_until(
        &members.driver,
        "the other two continue",
        TIMEOUT_SECONDS,
        |observation| {
            let leader = view_of(observation).leader;
            leader.status == LeaderStatus::Agreed && role(observation, &old).is_none()
        },
    )
    .await;
}

#[tokio::test]
async fn reports_unplugged_member_correctly() {
    let program = tools::path("etcd-3.6");
    let networks = Networks::make().expect("network namespaces need root and `ip`");
    assert_reports_unplugged_members(&IsolatedCluster::start(&program, networks)).await;
}
