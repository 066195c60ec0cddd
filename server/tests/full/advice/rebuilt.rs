//! A cluster that is initialized again under a new ID while Quorate watches it.

use std::path::Path;

use quorate_model::Kind;
use quorate_test_base::{process::Process, wait};
use quorate_test_console::{
    console::{
        self,
        watching::{Console, driver},
    },
    program::Program,
};
use quorate_test_support::{
    etcd::free_host,
    openbao::{Cluster, Shape},
};
use serde_json::{Value, json};

use super::{
    next_steps, offered,
    openbao::{configured, is_led},
    run_printed_command,
};

const TOKEN: &str = "the-same-token";

/// Waits for the question, checks that nothing else is possible, and answers it. Then the cluster is healthy.
async fn accept(console: &Console) {
    let steps = next_steps(console, "cluster-replaced", None, "accept the new cluster").await;
    let view = console.view().await;
    assert_eq!(view["issues"][0]["code"], "cluster-replaced", "{view:#}");
    let snapshot = json!({ "action": "snapshot" });
    let (status, _) = console
        .submit_on(&snapshot, "revision", &view["revision"])
        .await;
    assert_eq!(status, 422);
    let accept = offered(&steps[0], String::new).unwrap();
    let (status, _) = console
        .submit_on(&accept, "revision", &json!("another"))
        .await;
    assert_eq!(status, 409);

    run_printed_command(console, &accept).await;
    let is_healthy = |view: &Value| {
        view["leader"]["status"] == "agreed" && view["quorum"]["tolerates"].as_i64() >= Some(0)
    };
    console.wait_for_view("it is healthy", 60, is_healthy).await;
    assert_eq!(console.refused(&accept).await, ["not-replaced"]);
    let log = console.get("/audit").await.to_string();
    let new_id = format!("\"cluster_id\":{}", view["revision"]);
    assert!(
        log.contains("accept_cluster") && log.contains(&new_id),
        "{log}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn e9_cause_openbao_cluster_is_initialized_again() {
    let shape = Shape {
        learners: 0,
        ..Shape::default()
    };
    let mut cluster = Cluster::start(shape).await;
    let token = json!({ "policies": ["quorate"], "id": TOKEN });
    cluster.create_token(token.clone()).await;
    let seeds = cluster.nodes.iter().map(|node| node.api.clone()).collect();
    let console = Console::start(Kind::Openbao, driver(Kind::Openbao, seeds, TOKEN)).await;
    cluster.rebuild().await;
    // OpenBao revokes a token that is used while it is being created, as a poll may do.
    wait::for_some("the token is valid again", 60, async || {
        let leader = cluster.leader().await?;
        let lookup = json!({ "token": TOKEN });
        if cluster.put(&leader, "auth/token/lookup", lookup).await.0 == 200 {
            return Some(());
        }
        cluster
            .put(&leader, "auth/token/create", token.clone())
            .await;
        None
    })
    .await;
    accept(&console).await;
    let has_no_issues = |view: &Value| view["issues"] == json!([]);
    console.wait_for_view("no issues", 60, has_no_issues).await;
    console.running.stop().await;
}

/// A cluster of one openraft node, with new data.
async fn openraft(dir: &Path, address: &str, cluster_id: &str) -> Process {
    let token = dir.join("token");
    std::fs::write(&token, TOKEN).unwrap();
    let program = Path::new(env!("CARGO_BIN_EXE_quorate"));
    let mut process = Process::new(program, dir.join("log"));
    process.start(&[
        "demo-node".to_owned(),
        "--first-start".to_owned(),
        "--id=1".to_owned(),
        format!("--listen={address}"),
        format!("--cluster-id={cluster_id}"),
        format!("--dir={}", dir.join(cluster_id).display()),
        format!("--token-file={}", token.display()),
    ]);
    wait::for_some("the node is initialized", 30, async || {
        let request = console::client().post(format!("http://{address}/demo/init"));
        let request = request.bearer_auth(TOKEN).json(&json!({ "1": address }));
        request.send().await.ok()?.error_for_status().ok()
    })
    .await;
    process
}

#[tokio::test(flavor = "multi_thread")]
async fn e9_cause_cluster_with_agents_is_initialized_again() {
    let dir = tempfile::tempdir().unwrap();
    let address = format!("{}:2379", free_host());
    let mut old = openraft(dir.path(), &address, "old").await;
    let driver = driver(Kind::Agent, vec![format!("http://{address}")], TOKEN);
    let console = Console::start(Kind::Agent, driver).await;
    old.kill();
    let _new = openraft(dir.path(), &address, "new").await;
    accept(&console).await;
    console.running.stop().await;
}

/// Credentials are often renewed automatically.
#[tokio::test(flavor = "multi_thread")]
async fn new_credential_does_not_accept_another_cluster() {
    let shape = Shape {
        voters: 1,
        learners: 0,
        ..Shape::default()
    };
    let mut cluster = Cluster::start(shape).await;
    let program = Program::start(&configured(&cluster), &[("token", &cluster.operator)]).await;
    program.wait_for_view("bao", "a leader", is_led).await;
    cluster.rebuild().await;
    program
        .replace_credential("bao", "token", &cluster.operator)
        .await;
    let asks = |view: &Value| view["issues"][0]["code"] == "cluster-replaced";
    program.wait_for_view("bao", "it asks", asks).await;
    let accept = [
        "accept-cluster",
        "bao",
        "--reason",
        "rebuilt",
        "--yes",
        "--wait",
    ];
    let (code, output) = program.ctl(&accept).await;
    assert_eq!(code, 0, "{output}");
    program.wait_for_view("bao", "a leader", is_led).await;
}
