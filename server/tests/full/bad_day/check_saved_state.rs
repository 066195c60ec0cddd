//! With one seed, `quorate check` needs what the server has saved to name the cause.

use quorate_model::Kind;
use quorate_test_console::program::Program;
use quorate_test_support::{
    etcd::{self, Restore},
    openbao::Cluster,
};
use serde_json::{Value, json};

use super::{first_is, is_ok, usual_shape};

/// Three voters, Quorate with n1 as its only seed, and its configuration.
async fn watched_etcd() -> (etcd::Cluster, Program, String) {
    let shape = etcd::Shape {
        has_peer_proxies: false,
        ..etcd::Shape::default()
    };
    let cluster = etcd::start(shape).await;
    let seed = &cluster.node("n1").client;
    let configuration =
        format!("[[clusters]]\nname = \"kv\"\nkind = \"etcd\"\nseeds = [\"{seed}\"]\n");
    let program = Program::start(&configuration, &[]).await;
    program.wait_for_view("kv", "ok", is_ok).await;
    (cluster, program, configuration)
}

/// Expects that `quorate check` fails with this code. Returns its output.
async fn assert_check_fails(program: &Program, code: &str) -> String {
    let (exit, output) = program.check().await;
    assert_eq!(exit, 1, "{output}");
    assert!(output.contains(&format!("FAIL  kv  {code}:")), "{output}");
    output
}

#[tokio::test(flavor = "multi_thread")]
async fn check_reports_split_behind_one_seed() {
    let (mut cluster, program, _) = watched_etcd().await;
    let snapshot = cluster.save_snapshot("n1");
    cluster.restore_all(&snapshot, Restore::EachAlone).await;
    program
        .wait_for_view("kv", "a split", first_is("cluster-split"))
        .await;
    let output = assert_check_fails(&program, "cluster-split").await;
    assert!(!output.contains("tolerance-none"), "{output}");
}

#[tokio::test(flavor = "multi_thread")]
async fn check_reports_restore_until_it_is_accepted() {
    let (mut cluster, mut program, configuration) = watched_etcd().await;
    let snapshot = cluster.save_snapshot("n1");
    cluster.fill(100, 10).await;
    let has_all = |view: &Value| view["members"][0]["applied_index"].as_u64() > Some(100);
    program.wait_for_view("kv", "all writes", has_all).await;
    program.stop().await;
    cluster.restore_all(&snapshot, Restore::SameIds).await;
    assert_check_fails(&program, "data-went-back").await;

    program.configure(&configuration).await;
    program
        .wait_for_view("kv", "it went back", first_is("data-went-back"))
        .await;
    assert_check_fails(&program, "data-went-back").await;

    let accept = ["accept-cluster", "kv", "--reason", "x", "--yes", "--wait"];
    let (exit, output) = program.ctl(&accept).await;
    assert_eq!(exit, 0, "{output}");
    program.wait_for_view("kv", "ok", is_ok).await;
    program.stop().await;
    let (exit, output) = program.check().await;
    assert_eq!(exit, 0, "{output}");
}

#[tokio::test(flavor = "multi_thread")]
async fn check_reaches_members_without_the_seed() {
    let (mut cluster, mut program, _) = watched_etcd().await;
    program.stop().await;
    cluster.node_mut("n1").process.kill();
    let output = assert_check_fails(&program, "member-unreachable").await;
    assert_eq!(output.matches("member-reached").count(), 2, "{output}");
}

#[tokio::test(flavor = "multi_thread")]
async fn check_without_quorum_advises_unsealing() {
    let mut cluster = Cluster::start(usual_shape(Kind::Openbao)).await;
    let configuration = crate::advice::openbao::configured(&cluster);
    let program = Program::start(&configuration, &[("token", &cluster.operator)]).await;
    program.wait_for_view("bao", "ok", is_ok).await;
    for id in ["n2", "n3"] {
        cluster.node_mut(id).kill();
    }
    cluster.node_mut("n2").start();
    let advises_unsealing = |view: &Value| {
        view["verdict"] == "no_quorum" && view["issues"].to_string().contains("operator unseal")
    };
    program
        .wait_for_view("bao", "no quorum", advises_unsealing)
        .await;
    let (exit, output) = program.check().await;
    assert_eq!(exit, 1, "{output}");
    assert!(output.contains("operator unseal"), "{output}");
    assert!(!output.contains("api_address_pattern"), "{output}");
}

#[tokio::test(flavor = "multi_thread")]
async fn cluster_is_found_after_its_only_seed_retires() {
    let (mut cluster, mut program, configuration) = watched_etcd().await;
    cluster.accepts_changes().await;
    let id = u64::from_str_radix(&cluster.id("n1"), 16).unwrap();
    cluster.node_mut("n1").process.kill();
    cluster
        .until("n1 is removed", 60, async |cluster| {
            cluster
                .call(
                    "n2",
                    "cluster/member/remove",
                    json!({ "ID": id.to_string() }),
                )
                .await;
            cluster.members("n2").await.len() == 2
        })
        .await;
    let has_the_others =
        |view: &Value| view["quorum"]["voters"] == 2 && view["quorum"]["participating"] == 2;
    program
        .wait_for_view("kv", "the removal", has_the_others)
        .await;
    program.configure(&configuration).await;
    program
        .wait_for_view("kv", "n2 and n3", has_the_others)
        .await;
    let (exit, output) = program.check().await;
    assert_eq!(exit, 0, "{output}");
    assert!(output.contains("warn  kv  seed-not-member"), "{output}");
    assert!(output.contains("authentication-off"), "{output}");

    program.stop().await;
    cluster.rename("n1", "other");
    let etcd::Node { peer, client, .. } = cluster.node("other");
    let alone = format!(
        "etcd --name other --initial-cluster other={peer} --listen-peer-urls {peer} \
         --initial-advertise-peer-urls {peer} --advertise-client-urls {client}"
    );
    cluster.start_manually("other", &alone);
    cluster
        .until("another cluster runs", 30, async |cluster| {
            cluster.status("other").await.is_some()
        })
        .await;
    program.configure(&configuration).await;
    program
        .wait_for_view("kv", "n2 and n3", has_the_others)
        .await;
    let output = assert_check_fails(&program, "two-clusters").await;
    assert_eq!(output.matches("member-reached").count(), 2, "{output}");
}
