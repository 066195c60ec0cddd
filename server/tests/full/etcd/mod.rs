//! etcd membership changes through Quorate: the printed manual steps work as described, and changes that
//! would damage the cluster are rejected although etcd permits them.

mod defragmentation;
mod naming;
mod repair;

use std::time::Duration;

use quorate_drivers::{ConnectionSettings, connect};
use quorate_model::Kind;
use quorate_test_base::wait;
use quorate_test_console::console::watching::{Console, act, issue, member, rules};
use quorate_test_support::{
    etcd,
    etcd::{Cluster, Shape},
};
use serde_json::{Value, json};

pub async fn console(cluster: &Cluster) -> Console {
    let seeds = ["n1", "n2"].map(|name| cluster.node(name).client.clone());
    let connection = ConnectionSettings {
        change_timeout: Duration::from_secs(20),
        ..ConnectionSettings::new("real", Kind::Etcd, seeds.to_vec())
    };
    Console::start(Kind::Etcd, connect(connection).unwrap()).await
}

pub async fn leader(cluster: &Cluster) -> String {
    wait::for_some("etcd has a leader", 30, async || cluster.leader().await).await
}

/// A cluster in which many revisions of one key have filled the store of every member. Sometimes one
/// store grows much faster than the others and raises the alarm alone; that is staged again.
pub async fn full_cluster(shape: &Shape) -> Cluster {
    for _ in 0..4 {
        let shape = Shape {
            options: vec!["--quota-backend-bytes=3000000".to_owned()],
            ..shape.clone()
        };
        let cluster = etcd::start(shape).await;
        let leader = leader(&cluster).await;
        let is_full = async |cluster: &Cluster| cluster.put(&leader, "same", 30_000).await.0 != 200;
        cluster.until("a store is full", 30, is_full).await;
        cluster.wait_until_applied(&leader).await;
        // The size of a store changes only when it saves its batch of writes.
        let are_all_full = async || {
            let mut smallest = u64::MAX;
            for node in &cluster.nodes {
                let status = cluster.status(&node.name).await.unwrap_or_default();
                let bytes = status["dbSize"]
                    .as_str()
                    .and_then(|bytes| bytes.parse().ok());
                smallest = smallest.min(bytes.unwrap_or(0));
            }
            (smallest >= 2_700_000).then_some(()).ok_or(())
        };
        let limit = wait::seconds(6).every_ms(250);
        let filled = wait::try_for_ok("all stores are full", limit, are_all_full).await;
        if filled.is_ok() {
            return cluster;
        }
    }
    panic!("the stores did not fill evenly");
}

fn has(rules: &[String], rule: &str) -> bool {
    rules.iter().any(|code| code == rule)
}

/// The only note that begins like this.
pub fn note(of: &Value, begins: &str) -> String {
    let notes = of["notes"].as_array().unwrap().iter();
    let mut texts = notes.filter_map(Value::as_str);
    let found = texts.find(|text| text.starts_with(begins));
    found
        .unwrap_or_else(|| panic!("no note {begins}: {of}"))
        .to_owned()
}

#[tokio::test(flavor = "multi_thread")]
async fn etcd_membership_changes_with_printed_manual_steps() {
    let shape = Shape {
        has_peer_proxies: false,
        ..Shape::default()
    };
    let mut cluster = etcd::start(shape).await;
    let console = console(&cluster).await;
    let address = cluster.new_member("n4").await;
    let add = json!({ "action": "add_learner", "address": address });
    let command = note(&console.preview(&add).await, "etcd --name ");
    console.done(&add).await;
    let listed = cluster.members(&leader(&cluster).await).await;
    let etcd::ListedEtcdMember {
        id: n4, is_learner, ..
    } = listed
        .into_iter()
        .find(|member| member.name.is_empty())
        .unwrap();
    assert!(is_learner);

    // Added but not running: reported as such and not promoted.
    let view = console
        .wait_for_view("it has not started", 60, |view| {
            member(view, &n4)["state"] == "not_started"
        })
        .await;
    let not_started = issue(&view, "member-not-started", &n4).unwrap();
    assert!(
        not_started["text"]
            .as_str()
            .unwrap()
            .contains("has not started yet"),
        "{not_started}"
    );
    assert!(has(
        &console.refused(&act("promote", &n4)).await,
        "member-not-seen"
    ));

    // Runs the command exactly as the preview prints it.
    cluster.start_manually("n4", &command);
    console
        .wait_for_view("it is in sync", 30, |view| {
            member(view, &n4)["state"] == "in_step"
        })
        .await;
    console.done(&act("promote", &n4)).await;
    console.done(&act("transfer", &n4)).await;
    let members = cluster.members("n1").await;
    assert!(
        members.iter().all(|member| !member.is_learner),
        "{members:?}"
    );
    let status = cluster.status("n1").await.unwrap();
    assert_eq!(etcd::hex(&status["leader"]), n4);

    assert!(has(
        &console.refused(&act("demote", &cluster.id("n1"))).await,
        "not-supported"
    ));
    assert!(has(
        &console.refused(&act("remove", &n4)).await,
        "is-leader"
    ));

    console.done(&act("defragment", &cluster.id("n2"))).await;
    let last = console.preview(&act("defragment", &n4)).await;
    let warnings = rules(&last["checks"], "warn");
    assert!(has(&warnings, "leader-last"), "{warnings:?}");

    let removed_id = cluster.id("n1");
    let change = console
        .end(&console.accepted(&act("remove", &removed_id)).await)
        .await;
    assert_eq!(change["state"], "succeeded", "{change}");
    let by_hand = note(&change, "If n1 is running at ");
    assert!(
        by_hand.contains("--data-dir") && by_hand.contains(&cluster.node("n1").peer),
        "{by_hand}"
    );
    // The process exits by itself, as the note says.
    wait::for_some("its process ends", 60, async || {
        (!cluster.node_mut("n1").process.runs()).then_some(())
    })
    .await;
    let members = cluster.members("n2").await;
    assert_eq!(members.len(), 3);
    console.done(&json!({ "action": "snapshot" })).await;
    console.running.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn accident_03_rejects_transfer_to_dead_etcd_member() {
    let mut cluster = etcd::start(Shape::default()).await;
    let console = console(&cluster).await;
    let before = leader(&cluster).await;
    let dead = cluster.follower().await;
    let id = cluster.id(&dead);
    cluster.node_mut(&dead).process.kill();
    console
        .wait_for_view("it is missed", 60, |view| {
            issue(view, "member-unreachable", &id).is_some()
        })
        .await;
    assert!(has(
        &console.refused(&act("transfer", &id)).await,
        "target-not-seen"
    ));
    assert_eq!(leader(&cluster).await, before);
    assert_eq!(cluster.put(&before, "still", 10).await.0, 200);
    // Removing a dead member is allowed: a majority of the remaining members responds.
    console.done(&act("remove", &id)).await;
    assert_eq!(cluster.members(&before).await.len(), 2);
    console.running.stop().await;
}

/// etcd members connect to each other in both directions, so the leader replicates to a moved member at any
/// address.
#[tokio::test(flavor = "multi_thread")]
async fn report_a1_moved_etcd_member_still_replicates() {
    let mut cluster = etcd::start(Shape::default()).await;
    let console = console(&cluster).await;
    let leader = leader(&cluster).await;
    let mut followers = ["n1", "n2", "n3"]
        .into_iter()
        .filter(|name| *name != leader);
    let moved = followers.next().unwrap();
    let other = followers.next().unwrap();
    let id = cluster.id(moved);
    cluster.move_peer(moved);
    // The response arrives only after the leader has confirmed its newest index on this member.
    cluster
        .until(
            "the moved member answers a linearizable read",
            60,
            async |cluster| {
                let read = json!({ "key": "AA==" });
                cluster.call(moved, "kv/range", read).await.0 == 200
            },
        )
        .await;
    let counts = |view: &Value| member(view, &id)["participation"]["counts"] == true;
    let figures = |view: &Value| {
        let quorum = &view["quorum"];
        (quorum["participating"].clone(), quorum["tolerates"].clone())
    };
    console
        .wait_for_view("all take part", 60, |view| {
            counts(view) && figures(view) == (json!(3), json!(1))
        })
        .await;

    // The cluster continues with this member alone.
    cluster.node_mut(other).process.kill();
    console
        .wait_for_view("two take part", 60, |view| {
            counts(view) && figures(view) == (json!(2), json!(0))
        })
        .await;
    assert_eq!(cluster.put(&leader, "still", 10).await.0, 200);
    console.running.stop().await;
}
