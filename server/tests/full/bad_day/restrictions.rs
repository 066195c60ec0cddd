//! What Quorate knows reaches its checks.

use quorate_model::Kind;
use quorate_test_console::console::watching::{act, rules};
use quorate_test_support::{
    etcd,
    openbao::{Cluster, Shape},
};
use serde_json::json;

use super::{first_is, text, usual_shape, watch};
use crate::advice::{offered, run_printed_command};

#[tokio::test(flavor = "multi_thread")]
async fn member_with_other_data_gets_no_trust() {
    let mut cluster = etcd::start(etcd::Shape::default()).await;
    let console = crate::etcd::console(&cluster).await;
    cluster.fill(5, 10).await;
    let name = cluster.follower().await;
    cluster.damage_data(&name).await;
    let damaged = cluster.id(&name);
    let view = console.wait_for_view("it differs", 60, first_is("data-differs"));
    let view = view.await;
    assert_eq!(view["quorum"]["tolerates"], 0);
    let refused = console.refused(&act("transfer", &damaged)).await;
    assert!(refused.contains(&"data-differs".to_owned()), "{refused:?}");
    for _ in 0..8 {
        console.done(&json!({ "action": "snapshot" })).await;
    }
    let leader = cluster.settled_leader().await;
    let good = cluster
        .nodes
        .iter()
        .find(|node| node.name != name && node.name != leader)
        .unwrap();
    let audit = console.get("/audit?limit=100").await.to_string();
    let reads_from = |client: &str| audit.matches(&format!("\"url\":\"{client}\"")).count();
    assert_eq!(reads_from(&cluster.node(&name).client), 0);
    assert_eq!(
        reads_from(&good.client) + reads_from(&cluster.node(&leader).client),
        8,
        "{audit}"
    );
    console.refused(&act("remove", &good.id)).await;
    let remove = offered(&view["issues"][0]["next_steps"][0], String::new).unwrap();
    assert_eq!(remove, act("remove", &damaged));
    run_printed_command(&console, &remove).await;
    console.running.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn possible_clone_waits_for_removal_of_dead_voter() {
    let mut cluster = Cluster::start(usual_shape(Kind::Openbao)).await;
    let console = watch(Kind::Openbao, &cluster).await;
    let add = json!({ "action": "add_learner", "address": cluster.fresh_clone("n4", "n2").await });
    let checks = &console.preview(&add).await["checks"];
    assert_eq!(rules(checks, "warn"), ["may-displace-voter"]);
    cluster.node_mut("n3").kill();
    console
        .wait_for_view("n3 is dead", 30, first_is("member-unreachable"))
        .await;
    assert_eq!(console.refused(&add).await, ["may-displace-voter"]);
    console.done(&act("remove", "n3")).await;
    assert!(rules(&console.preview(&add).await["checks"], "refuse").is_empty());
    console.running.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn clone_that_reports_its_id_is_refused() {
    let shape = Shape {
        node_id_header: true,
        ..usual_shape(Kind::Openbao)
    };
    let mut cluster = Cluster::start(shape).await;
    let console = watch(Kind::Openbao, &cluster).await;
    let add = json!({ "action": "add_learner", "address": cluster.fresh_clone("n4", "n2").await });
    let change = console.end(&console.accepted(&add).await).await;
    assert_eq!(change["state"], "failed");
    assert!(text(&change["outcome"]).contains("node_id n2"), "{change}");
    assert_eq!(cluster.get("n4", "sys/seal-status").await.1["sealed"], true);
    console.running.stop().await;
}
