//! A host that is patched and then reboots slowly, and members that Quorate has never read.

use quorate_test_base::process::succeed;
use quorate_test_console::program::Program;
use quorate_test_support::openbao::{Cluster, Shape};
use serde_json::{Value, json};

use super::{
    ASK_FOR_RESTART, Caller, QUORATE,
    fleet::{GroupTable, host_address},
    sleep_ms,
};

#[tokio::test(flavor = "multi_thread")]
async fn restart_by_a_package_proves_no_reboot() {
    let fleet = GroupTable::start(&[&[0, 1, 2]]).await;
    let program = fleet.start_quorate("").await;
    let caller = Caller::maintainer(&program, "patching").await;
    let file = program.dir.path().join("patch");
    let mut run = caller.command(QUORATE);
    run.args(["ctl", "maintenance", "run", "--host", &host_address(1)]);
    run.args(["--expect", "reboot", "--reason", "patch", "--timeout", "2m"]);
    run.args(["--", "sh", "-c", ASK_FOR_RESTART]).arg(&file);
    let next = json!({ "host": host_address(2), "reason": "patch" });
    let host = async {
        let members = fleet.on_host(1);
        fleet.restart_on_request(&file, &members, 500).await;
        // The shutdown takes longer than a member needs to count as back.
        sleep_ms(20_000).await;
        let (status, answer) = caller.post("/maintenance", &next).await;
        assert_eq!(status, 422, "{answer:#}");
        fleet.restart(&members, 4_000).await;
    };
    tokio::join!(succeed(run), host);
    let ended = caller.get("/maintenance").await;
    assert_eq!(
        ended["items"][0]["members"][0]["reboot"], "members_down",
        "{ended:#}"
    );
    assert_eq!(caller.post("/maintenance", &next).await.0, 201);
}

#[tokio::test(flavor = "multi_thread")]
async fn unread_openbao_denies_evictions_in_its_namespace() {
    let cluster = Cluster::start(Shape {
        learners: 0,
        ..Shape::default()
    })
    .await;
    let configuration = format!(
        "[[clusters]]\nname = \"bao\"\nkind = \"openbao\"\nseeds = [{:?}]\ntoken_file = \"DIR/token\"\nhosts.namespace = \"bao\"\n",
        cluster.nodes[0].api
    );
    let program = Program::start(&configuration, &[("token", "refused")]).await;
    let caller = Caller::admin(&program);
    let evict = async |namespace: &str, pod: &str| {
        let review = json!({ "request": { "uid": "1", "namespace": namespace, "name": pod, "dryRun": true } });
        caller.post("/kubernetes/eviction", &review).await.1["response"].take()
    };
    for pod in ["n1", "n2", "n3"] {
        let response = evict("bao", pod).await;
        assert_eq!(response["allowed"], false, "{response}");
    }
    assert_eq!(evict("shop", "n1").await["allowed"], true);

    program
        .replace_credential("bao", "token", &cluster.operator)
        .await;
    program
        .wait_for_view("bao", "the members", |view: &Value| {
            view["quorum"]["tolerates"] == 1
        })
        .await;
    assert_eq!(evict("bao", "exporter").await["allowed"], true);
}
