//! A partitioned OpenBao voter keeps following its leader for up to 15 s, and one that cannot send still
//! applies new entries. Quorate therefore sends a removal only after the remaining voters have forwarded a
//! write to the leader and applied it.

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use quorate_driver_api::Writes;
use quorate_model::{Kind, MemberId};
use quorate_test_console::console::watching::{Console, act, driver, member};
use quorate_test_support::{
    link::Cut,
    openbao::{Cluster, Shape},
};

/// The longest time OpenBao needs to notice a lost leader, with default settings.
const LEADER_LOST_WITHIN: Duration = Duration::from_secs(15);

/// Tries to remove a healthy voter while the other one is partitioned. Then removes the partitioned one,
/// which nothing prevents, and returns how long that takes.
async fn removal_waits_for_replication(cluster: &Cluster, token: &str, traffic: Cut) -> Duration {
    let seeds = cluster.nodes.iter().map(|node| node.api.clone());
    let driver = driver(Kind::Openbao, seeds.collect(), token);
    let console = Console::start(Kind::Openbao, driver).await;
    let leader = cluster.leader().await.unwrap();
    let mut followers = ["n1", "n2", "n3"].into_iter().filter(|id| *id != leader);
    let healthy = followers.next().unwrap();
    let cut = followers.next().unwrap();

    let network = cluster.network.as_ref().unwrap();
    network.cut_traffic(cut, traffic);
    let change = console.accepted(&act("remove", healthy)).await;
    let change = console.end(&change).await;
    assert_eq!(change["state"], "failed", "{change}");
    let outcome = change["outcome"].as_str().unwrap();
    assert!(outcome.starts_with("Nothing was sent."), "{outcome}");
    assert_eq!(cluster.members(&leader).await.len(), 3);
    console
        .wait_for_view("the lost voter does not count", 60, |view| {
            view["quorum"]["tolerates"] == 0
        })
        .await;

    network.repair();
    console
        .wait_for_view("it replicates again", 60, |view| {
            view["quorum"]["tolerates"] == 1 && member(view, cut)["state"] == "in_step"
        })
        .await;
    let since = Instant::now();
    console.done(&act("remove", cut)).await;
    let took = since.elapsed();
    console.running.stop().await;
    took
}

async fn cluster() -> Cluster {
    let shape = Shape {
        learners: 0,
        default_timing: true,
        ..Shape::default()
    };
    Cluster::start_partitionable(shape).await
}

#[tokio::test(flavor = "multi_thread")]
async fn removal_waits_until_remaining_voters_replicate() {
    let cluster = cluster().await;
    let took = removal_waits_for_replication(&cluster, &cluster.operator, Cut::Everything).await;
    assert!(took < LEADER_LOST_WITHIN, "no entry was written: {took:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn removal_waits_until_remaining_voters_can_send() {
    let cluster = cluster().await;
    removal_waits_for_replication(&cluster, &cluster.operator, Cut::Sent).await;
}

async fn remove_without_default_policy(traffic: Cut) {
    let cluster = cluster().await;
    let token = cluster.token_without_default_policy(&["quorate"]).await;
    removal_waits_for_replication(&cluster, &token, traffic).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn removal_without_default_policy_waits_longer() {
    remove_without_default_policy(Cut::Everything).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn removal_without_default_policy_waits_until_voters_can_send() {
    remove_without_default_policy(Cut::Sent).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn removal_does_not_wait_for_dead_voter() {
    let shape = Shape {
        voters: 5,
        learners: 0,
        ..Shape::default()
    };
    let mut cluster = Cluster::start(shape).await;
    let seeds = cluster.nodes.iter().map(|node| node.api.clone());
    let driver = driver(Kind::Openbao, seeds.collect(), &cluster.operator);
    let console = Console::start(Kind::Openbao, driver).await;
    let leader = cluster.leader().await.unwrap();
    let dead = ["n2", "n3", "n4"].into_iter().filter(|id| *id != leader);
    let dead: Vec<&str> = dead.take(2).collect();
    for id in &dead {
        cluster.node_mut(id).kill();
    }
    console
        .wait_for_view("no further voter may fail", 60, |view| {
            view["quorum"]["tolerates"] == 0
        })
        .await;
    let since = Instant::now();
    console.done(&act("remove", dead[0])).await;
    let took = since.elapsed();
    assert!(took < LEADER_LOST_WITHIN, "{took:?}");
    console.running.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn cut_off_voter_does_not_void_proof_of_others() {
    let shape = Shape {
        learners: 0,
        default_timing: true,
        options: "disable_standby_reads = true\n".to_owned(),
        ..Shape::default()
    };
    let cluster = Cluster::start_partitionable(shape).await;
    let seeds = cluster.nodes.iter().map(|node| node.api.clone());
    let driver = driver(Kind::Openbao, seeds.collect(), &cluster.operator);
    let console = Console::start(Kind::Openbao, Arc::clone(&driver)).await;
    let leader = cluster.leader().await.unwrap();
    let mut followers = ["n1", "n2", "n3"].into_iter().filter(|id| *id != leader);
    let healthy = followers.next().unwrap();
    let cut = followers.next().unwrap();

    cluster.network.as_ref().unwrap().cut(cut);
    let members = [healthy, cut].map(MemberId::from);
    let proven = driver.confirm_replication(&members, Writes::Allowed, Duration::from_secs(8));
    assert_eq!(proven.await, Some(vec![MemberId::from(healthy)]));
    console.done(&act("remove", cut)).await;
    console.running.stop().await;
}
