//! Known failure modes of OpenBao, on the real program. Assertions read OpenBao's own configuration endpoint
//! with a token that Quorate does not use.

mod moved_voter;
mod partitions;

use std::time::{Duration, Instant};

use quorate_model::Kind;
use quorate_test_base::wait;
use quorate_test_console::console::watching::{Console, act, driver, issue, member, rules};
use quorate_test_support::{
    lossy_proxy::{Dropped, LossyProxy},
    openbao::{Cluster, Shape},
};
use serde_json::{Value, json};

const CONFIGURATION: &str = "sys/storage/raft/autopilot/configuration";

async fn console(cluster: &Cluster) -> Console {
    let seeds = cluster.nodes.iter().take(2).map(|node| node.api.clone());
    let driver = driver(Kind::Openbao, seeds.collect(), &cluster.operator);
    Console::start(Kind::Openbao, driver).await
}

async fn leader(cluster: &Cluster) -> String {
    wait::for_some("OpenBao has a leader", 30, async || cluster.leader().await).await
}

/// (id, votes) in the leader's own configuration, sorted.
async fn configuration(cluster: &Cluster) -> Vec<(String, bool)> {
    let mut members = cluster.members(&leader(cluster).await).await;
    members.sort();
    members
}

async fn votes(cluster: &Cluster, id: &str) -> Option<bool> {
    let members = configuration(cluster).await;
    let found = members.iter().find(|(member, _)| member == id);
    found.map(|(_, votes)| *votes)
}

async fn voters(cluster: &Cluster) -> Vec<String> {
    let members = configuration(cluster).await;
    let voters = members.into_iter().filter(|(_, votes)| *votes);
    voters.map(|(id, _)| id).collect()
}

async fn followers(cluster: &Cluster) -> Vec<String> {
    let leader = leader(cluster).await;
    let mut followers = voters(cluster).await;
    followers.retain(|id| *id != leader);
    followers
}

fn join(address: &str) -> Value {
    json!({ "action": "add_learner", "address": address })
}

fn step_down() -> Value {
    json!({ "action": "transfer" })
}

fn has(rules: &[String], rule: &str) -> bool {
    rules.iter().any(|code| code == rule)
}

#[tokio::test(flavor = "multi_thread")]
async fn accident_14_demotion_warns_then_rejects_last_voter() {
    let shape = Shape {
        voters: 4,
        learners: 0,
        ..Shape::default()
    };
    let cluster = Cluster::start(shape).await;
    let console = console(&cluster).await;
    let followers = followers(&cluster).await;
    console.done(&act("demote", &followers[0])).await;
    assert_eq!(voters(&cluster).await.len(), 3);

    let second = act("demote", &followers[1]);
    let warnings = rules(&console.preview(&second).await["checks"], "warn");
    for rule in ["tolerance-falls", "no-tolerance"] {
        assert!(has(&warnings, rule), "{warnings:?}");
    }
    console.done(&second).await;
    let remaining = configuration(&cluster).await;
    assert_eq!(remaining.iter().filter(|(_, votes)| *votes).count(), 2);

    let refusals = console.refused(&act("demote", &followers[2])).await;
    assert!(has(&refusals, "last-voter"), "{refusals:?}");
    assert_eq!(configuration(&cluster).await, remaining);
    // Both remaining voters respond, so writes still reach a majority.
    cluster.fill(1, 10).await;
    console.running.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn accident_15_rejects_leader_demotion_and_shows_external_request() {
    let cluster = Cluster::start(Shape::default()).await;
    let console = console(&cluster).await;
    let leader = leader(&cluster).await;
    let before = configuration(&cluster).await;
    let refusals = console.refused(&act("demote", &leader)).await;
    assert!(has(&refusals, "is-leader"), "{refusals:?}");
    let (_, state) = cluster
        .get(&leader, "sys/storage/raft/autopilot/state")
        .await;
    assert_eq!(
        state["data"]["servers"][&leader]["node_type"], "voter",
        "{state}"
    );

    // An operator sends the request to OpenBao directly. OpenBao responds 204 and does nothing.
    let body = json!({ "server_id": leader });
    let (status, _) = cluster.put(&leader, "sys/storage/raft/demote", body).await;
    assert_eq!(status, 204);
    let view = console
        .wait_for_view("the pending change is reported", 60, |view| {
            issue(view, "role-change-pending", &leader).is_some()
        })
        .await;
    assert_eq!(configuration(&cluster).await, before);
    assert_eq!(member(&view, &leader)["role"], "voter");
    assert_eq!(member(&view, &leader)["wanted_role"], "learner");
    let text = issue(&view, "role-change-pending", &leader).unwrap()["text"].to_string();
    assert!(text.contains("as soon as leadership moves"), "{text}");

    // Quorate warns about what would trigger it, and rejects further changes on top of it.
    let warnings = rules(&console.preview(&step_down()).await["checks"], "warn");
    assert!(has(&warnings, "role-change-pending"), "{warnings:?}");
    let refusals = console.refused(&act("promote", "n4")).await;
    assert!(has(&refusals, "role-change-pending"), "{refusals:?}");

    // Quorate cancels it, and leadership moves without any member losing its vote.
    console.done(&act("promote", &leader)).await;
    console
        .wait_for_view("the pending change is gone", 60, |view| {
            issue(view, "role-change-pending", &leader).is_none()
        })
        .await;
    console.done(&step_down()).await;
    assert_ne!(self::leader(&cluster).await, leader);
    assert_eq!(configuration(&cluster).await, before);
    console.running.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn accident_16_leader_is_removed_only_after_stepping_down() {
    let cluster = Cluster::start(Shape::default()).await;
    let console = console(&cluster).await;
    let old = leader(&cluster).await;
    let before = configuration(&cluster).await;
    let (status, problem) = console.submit(&act("remove", &old)).await;
    assert_eq!((status, problem["code"].as_str()), (422, Some("refused")));
    assert!(
        has(&rules(&problem["checks"], "refuse"), "is-leader"),
        "{problem}"
    );
    assert!(
        problem["title"]
            .as_str()
            .unwrap()
            .contains("Transfer leadership first"),
        "{problem}"
    );
    assert_eq!(configuration(&cluster).await, before);

    console.done(&step_down()).await;
    let new = leader(&cluster).await;
    assert_ne!(new, old);
    console.done(&act("remove", &old)).await;
    assert_eq!(votes(&cluster, &old).await, None);
    assert_eq!(voters(&cluster).await.len(), 2);
    // The removed process still runs. It is reported as removed, and its responses are ignored.
    let view = console
        .wait_for_view("it still runs", 60, |view| {
            issue(view, "removed-still-running", &old).is_some()
        })
        .await;
    assert_eq!(view["leader"]["member"], json!(leader(&cluster).await));
    console.running.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn accident_17_promotion_waits_until_steady_writes_end() {
    let cluster = Cluster::start(Shape::default()).await;
    let console = console(&cluster).await;
    let leader = leader(&cluster).await;
    // By default Autopilot marks a node unhealthy at a lag of 1,000 entries, based on figures that are
    // seconds old. A slow disk does not write that many, so the limit is 1 here. A node that has been healthy
    // for 3 s is promoted.
    let strict = json!({ "max_trailing_logs": 1, "server_stabilization_time": "3s" });
    let (status, text) = cluster.put(&leader, CONFIGURATION, strict).await;
    assert_eq!(status, 204, "{text}");
    let load = cluster.load(4).await;
    cluster
        .until("autopilot holds n4 unhealthy", 30, async |cluster| {
            let (_, state) = cluster
                .get(&leader, "sys/storage/raft/autopilot/state")
                .await;
            state["data"]["servers"]["n4"]["healthy"] == false
        })
        .await;
    let id = console.accepted(&act("promote", "n4")).await;
    let start = Instant::now();
    let mut waits = String::new();
    while start.elapsed() < Duration::from_secs(8) {
        let change = console.change(&id).await;
        assert_eq!(change["state"], "running", "{change}");
        assert_eq!(votes(&cluster, "n4").await, Some(false));
        if let Some(text) = change["waiting_for"].as_str() {
            text.clone_into(&mut waits);
        }
        if waits.contains("not applied it yet: Autopilot") {
            break;
        }
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    assert!(
        waits.contains("accepted the change but not applied it yet: Autopilot"),
        "{waits}"
    );
    drop(load);
    let change = console.end(&id).await;
    assert_eq!(change["state"], "succeeded", "{change}");
    assert_eq!(votes(&cluster, "n4").await, Some(true));
    console.running.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn accident_18_and_20_removes_only_members_and_joins_only_new_nodes() {
    let mut cluster = Cluster::start(Shape::default()).await;
    let console = console(&cluster).await;
    let before = configuration(&cluster).await;
    let not_found = async |id: &str| {
        let (status, problem) = console.submit(&act("remove", id)).await;
        assert_eq!(
            (status, problem["code"].as_str()),
            (404, Some("not-found")),
            "{problem}"
        );
    };
    not_found("nobody").await;
    not_found("nobody").await;

    // OpenBao would respond `joined: true` to a member that joins again.
    let refusals = console.refused(&join(&cluster.node("n3").api)).await;
    assert!(has(&refusals, "already-member"), "{refusals:?}");
    assert_eq!(configuration(&cluster).await, before);

    console.done(&act("remove", "n4")).await;
    assert_eq!(votes(&cluster, "n4").await, None);
    not_found("n4").await;

    // The removed node with its old data.
    cluster.node_mut("n4").stop().await;
    cluster.node_mut("n4").start();
    cluster
        .until("n4 is up again", 60, async |cluster| {
            cluster.health("n4").await.is_some()
        })
        .await;
    let again = console.accepted(&join(&cluster.node("n4").api)).await;
    let change = console.end(&again).await;
    assert_eq!(change["state"], "failed", "{change}");
    let outcome = change["outcome"].as_str().unwrap();
    assert!(outcome.contains("(newcomer-not-fresh)"), "{outcome}");
    assert_eq!(votes(&cluster, "n4").await, None);

    // A new node joins, and is reported as such.
    let fresh = cluster.fresh_without_retry_join("n5").await;
    assert_eq!(console.done(&join(&fresh)).await, "n5 is now a learner.");
    assert_eq!(votes(&cluster, "n5").await, Some(false));
    console.running.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn accident_21_killed_leader_is_not_reported_as_agreed() {
    let mut cluster = Cluster::start(Shape::default()).await;
    let console = console(&cluster).await;
    let dead = leader(&cluster).await;
    cluster.node_mut(&dead).kill();
    let killed = Instant::now();
    let mut is_unreported = false;
    let mut is_named = false;
    let agreed = loop {
        let view = console.view().await;
        let leader = &view["leader"];
        let age = killed.elapsed();
        if leader["status"] == "agreed" && leader["member"] == json!(dead) {
            assert!(
                !is_unreported,
                "it was agreed on again after {age:?}: {view}"
            );
            assert!(
                age < Duration::from_secs(3),
                "still agreed on after {age:?}: {view}"
            );
        } else {
            is_unreported = true;
            let naming = leader["votes"][&dead].as_array();
            is_named |= naming.is_some_and(|names| !names.is_empty());
            if leader["status"] == "agreed" {
                break leader["member"].as_str().unwrap().to_owned();
            }
        }
        assert!(
            age < Duration::from_secs(30),
            "no leader was elected: {view}"
        );
        tokio::time::sleep(Duration::from_millis(20)).await;
    };
    assert!(
        is_named,
        "members that still name the dead leader were never shown"
    );
    assert_eq!(agreed, leader(&cluster).await);
    let view = console.view().await;
    assert_eq!(member(&view, &dead)["state"], "unreachable", "{view}");
    assert!(member(&view, &dead)["age_ms"].as_u64().unwrap() > 0);
    console.running.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn accident_39_change_with_lost_response_is_sent_once() {
    let mut cluster = Cluster::start(Shape::default()).await;
    // Every node advertises the address of a test proxy, so Quorate connects through it.
    let mut proxies = Vec::new();
    for node in &mut cluster.nodes {
        let proxy = LossyProxy::in_front_of(&node.api).await;
        node.advertise(&proxy.address);
        node.kill();
        proxies.push(proxy);
    }
    for node in &mut cluster.nodes {
        node.start();
    }
    cluster
        .until("all are back", 60, async |cluster| {
            let Some(leader) = cluster.leader().await else {
                return false;
            };
            let (_, state) = cluster
                .get(&leader, "sys/storage/raft/autopilot/state")
                .await;
            state["data"]["healthy"] == true
        })
        .await;
    let seeds = proxies.iter().map(|proxy| proxy.address.clone()).collect();
    let driver = driver(Kind::Openbao, seeds, &cluster.operator);
    let console = Console::start(Kind::Openbao, driver).await;
    let request_count = || proxies.iter().map(LossyProxy::request_count).sum::<usize>();
    let drop_next = |request: &str, what| {
        proxies
            .iter()
            .for_each(|proxy| proxy.drop_next(request, what))
    };

    // The change is carried out, but its response is lost.
    drop_next("POST /v1/sys/storage/raft/promote ", Dropped::Response);
    let outcome = console.done(&act("promote", "n4")).await;
    assert!(
        outcome.starts_with("No response from the backend ("),
        "{outcome}"
    );
    assert!(
        outcome.ends_with("but the change was made: n4 is now a voter."),
        "{outcome}"
    );
    assert_eq!(votes(&cluster, "n4").await, Some(true));
    assert_eq!(request_count(), 1);

    // The request never arrives. Only the next poll shows the difference.
    drop_next("POST /v1/sys/storage/raft/demote ", Dropped::Request);
    console
        .running
        .control
        .changes
        .set_timeout_for_tests(Duration::from_secs(3));
    let lost = console.accepted(&act("demote", "n4")).await;
    let change = console.end(&lost).await;
    assert_eq!(change["state"], "unknown", "{change}");
    let outcome = change["outcome"].as_str().unwrap();
    assert!(outcome.contains("not confirmed within"), "{outcome}");
    assert_eq!(votes(&cluster, "n4").await, Some(true));
    assert_eq!(request_count(), 1, "a lost change is not sent again");

    // The next poll finds it not done, and the change can be retried.
    console
        .running
        .control
        .changes
        .set_timeout_for_tests(Duration::from_secs(60));
    proxies.iter().for_each(LossyProxy::drop_none);
    console.done(&act("demote", "n4")).await;
    assert_eq!(votes(&cluster, "n4").await, Some(false));
    console.running.stop().await;
}
