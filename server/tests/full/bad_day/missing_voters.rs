//! While voters are missing, the next steps fit what else has happened, and work in their order.

use std::time::Duration;

use quorate_model::Kind;
use quorate_test_console::console::watching::act;
use quorate_test_support::{
    etcd,
    openbao::{Cluster, Shape},
};
use serde_json::Value;

use super::{codes, is_ok, text, usual_shape, watch};
use crate::advice::{next_steps, wait_until_resolved};

#[tokio::test(flavor = "multi_thread")]
async fn full_etcd_with_dead_voter_accepts_writes_after_repair() {
    let mut cluster = crate::etcd::full_cluster(&etcd::Shape::default()).await;
    let console = crate::etcd::console(&cluster).await;
    let leader = crate::etcd::leader(&cluster).await;
    let dead = cluster.follower().await;
    cluster.node_mut(&dead).process.kill();

    let follower = ["n1", "n2", "n3"]
        .into_iter()
        .find(|name| *name != leader && *name != dead);
    let defragment = format!("Defragment {}.", follower.unwrap());
    next_steps(&console, "backend-alarm", None, &defragment).await;
    let start = format!("Start {dead} again.");
    let steps = next_steps(&console, "backend-alarm", None, &start).await;
    assert_eq!(text(&steps[0]["text"]), start);
    assert_eq!(steps[1]["action"], act("remove", &cluster.id(&dead)));
    for step in &steps[1..] {
        assert!(step["action"].is_object(), "{step}");
        console.done(&step["action"]).await;
    }
    wait_until_resolved(&console, "backend-alarm", None).await;
    assert_eq!(cluster.put(&leader, "same", 10).await.0, 200);
    console.running.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn full_etcd_with_learner_accepts_writes_after_repair() {
    let shape = etcd::Shape {
        learner: true,
        ..etcd::Shape::default()
    };
    let cluster = crate::etcd::full_cluster(&shape).await;
    let console = crate::etcd::console(&cluster).await;
    let leader = crate::etcd::leader(&cluster).await;

    for step in next_steps(&console, "backend-alarm", None, "Remove n4").await {
        assert!(step["action"].is_object(), "{step}");
        console.done(&step["action"]).await;
    }
    wait_until_resolved(&console, "backend-alarm", None).await;
    assert_eq!(cluster.put(&leader, "same", 10).await.0, 200);
    console.running.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn frozen_etcd_member_returns_after_restart() {
    let mut cluster = etcd::start(etcd::Shape::default()).await;
    let console = crate::etcd::console(&cluster).await;
    let frozen = cluster.follower().await;
    cluster.node(&frozen).process.freeze();
    let steps = next_steps(&console, "member-unreachable", None, "time out").await;
    assert!(text(&steps[0]["text"]).ends_with("If the process hangs, restart it."));
    cluster.node_mut(&frozen).process.kill();
    cluster.restart(&frozen);
    console.wait_for_view("ok", 60, is_ok).await;
    console.running.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn autopilot_adds_no_issue_about_removed_member() {
    let mut cluster = Cluster::start(usual_shape(Kind::Openbao)).await;
    let console = watch(Kind::Openbao, &cluster).await;
    cluster.node_mut("n3").kill();
    let is_unhealthy = async |cluster: &Cluster| {
        let (_, state) = cluster.get("n1", "sys/storage/raft/autopilot/state").await;
        state["data"]["servers"]["n3"]["healthy"] == false
    };
    cluster.until("n3 is unhealthy", 60, is_unhealthy).await;
    let steps = next_steps(&console, "member-unreachable", Some("n3"), "remove it").await;
    console.done(&steps[1]["action"]).await;
    // Autopilot updates its list every 10 s.
    for _ in 0..48 {
        let view = console.view().await;
        assert!(!codes(&view).contains(&"backend-unhealthy"), "{view:#}");
        tokio::time::sleep(Duration::from_millis(250)).await;
    }
    console.running.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn surviving_learner_is_kept_and_promoted() {
    let shape = Shape {
        learners: 1,
        ..usual_shape(Kind::Openbao)
    };
    let mut cluster = Cluster::start(shape).await;
    let console = watch(Kind::Openbao, &cluster).await;
    let is_complete = |view: &Value| {
        let members = view["members"].as_array().unwrap();
        members.len() == 4 && members.iter().all(|member| member["state"] == "in_step")
    };
    console.wait_for_view("all in sync", 60, is_complete).await;
    for id in ["n1", "n2", "n3"] {
        cluster.node_mut(id).kill();
    }
    let steps = next_steps(&console, "nobody-answers", None, "Leave n4 running.").await;
    assert_eq!(
        steps[0]["text"],
        "Start two of these voters: n1, n2 and n3."
    );
    assert_eq!(steps.last().unwrap()["guide"], "quorum-is-lost");

    cluster.recover_alone("n4").await;
    let steps = next_steps(&console, "role-change-pending", Some("n4"), "only voter").await;
    assert_eq!(steps[0]["action"], act("promote", "n4"));
    console.done(&steps[0]["action"]).await;
    wait_until_resolved(&console, "role-change-pending", Some("n4")).await;
    cluster.fill(1, 1).await;
    console.running.stop().await;
}
