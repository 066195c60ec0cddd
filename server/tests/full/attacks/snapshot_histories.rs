//! A cluster returns without its data, and its new snapshots would displace those that have the data.

use std::process::Command;

use quorate_test_base::wait;
use quorate_test_console::{object_storage::ObjectStorage, program::Program};
use quorate_test_support::{etcd, etcd::Restore, openbao};
use serde_json::Value;

use crate::advice::{
    issue,
    openbao::{configured, is_led},
};

/// Runs a command on Quorate's machine, which must succeed. Returns its output and its warnings.
fn run(program: &Program, arguments: &[&str]) -> (String, String) {
    let mut command = Command::new(env!("CARGO_BIN_EXE_quorate"));
    command.args(arguments).arg("--config");
    let output = command.arg(program.path("quorate.toml")).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    let text = |bytes| String::from_utf8(bytes).unwrap();
    (text(output.stdout), text(output.stderr))
}

/// The manifests in the storage, oldest first. One that is just being deleted is left out.
fn manifests(program: &Program) -> Vec<Value> {
    let (list, _) = run(
        program,
        &["snapshot", "list", "--json", "--storage", "backups"],
    );
    let list: Value = serde_json::from_str(&list).unwrap();
    let items = list["items"].as_array().unwrap().iter().rev();
    let valid = items.filter(|item| item["signature"] == "valid");
    valid.map(|item| item["manifest"].clone()).collect()
}

/// Takes a snapshot, and returns its ID.
async fn take(program: &Program, cluster: &str) -> String {
    let options = ["--storage", "backups", "--reason", "x", "--yes", "--wait"];
    let arguments = [&["snapshot", cluster][..], &options].concat();
    let (code, output) = program.ctl(&arguments).await;
    assert_eq!(code, 0, "{output}");
    let newest = manifests(program).pop().unwrap();
    newest["id"].as_str().unwrap().to_owned()
}

/// Waits until the storage and the data directory have exactly these snapshots, oldest first.
async fn wait_until_only(program: &Program, ids: &[String]) {
    wait::for_some(&format!("only {ids:?} are left"), 30, async || {
        let files = std::fs::read_dir(program.path("data/snapshots")).unwrap();
        let has_file = |id: &String| {
            let file = program.path(&format!("data/snapshots/kv-{id}.snap"));
            std::fs::exists(file).unwrap()
        };
        // Each has a manifest.
        let are_local = files.count() == 2 * ids.len() && ids.iter().all(has_file);
        let manifests = manifests(program);
        let stored: Vec<&str> = manifests
            .iter()
            .filter_map(|manifest| manifest["id"].as_str())
            .collect();
        (are_local && stored == ids).then_some(())
    })
    .await;
}

/// Checks the newest manifest against what etcd itself reports.
async fn assert_origin(program: &Program, cluster: &etcd::Cluster) {
    let status = cluster.status("n1").await.unwrap();
    let id = format!("{:0>16}", etcd::hex(&status["header"]["cluster_id"]));
    let manifest = manifests(program).pop().unwrap();
    assert_eq!(manifest["origin"]["cluster_id"], id);
    assert!(status["version"].is_string(), "{status}");
    assert_eq!(manifest["origin"]["version"], status["version"]);
}

/// Runs the command that `ctl snapshots` prints in a shell, and returns its exit code.
async fn release(program: &Program, token: &str) -> Option<i32> {
    let (_, listed) = program.ctl(&["snapshots", "kv"]).await;
    assert!(
        listed.contains("kv has 2 snapshots from before"),
        "{listed}"
    );
    let printed = listed
        .lines()
        .find_map(|line| line.trim().strip_prefix("quorate "));
    let script = format!("exec \"$0\" {} --yes", printed.unwrap());
    let mut shell = Command::new("sh");
    shell.args(["-c", &script, env!("CARGO_BIN_EXE_quorate")]);
    shell.env("QUORATE_URL", &program.address);
    shell.env("QUORATE_TOKEN", token).status().unwrap().code()
}

/// `code`: how Quorate reports the empty cluster.
async fn return_empty(restore: Restore, code: &str) {
    let shape = etcd::Shape {
        has_peer_proxies: false,
        ..etcd::Shape::default()
    };
    let storage = ObjectStorage::start().await;
    let mut cluster = etcd::start(shape).await;
    let empty = cluster.save_snapshot("n1");
    let configuration = format!(
        "[[clusters]]\nname = \"kv\"\nkind = \"etcd\"\nseeds = [{:?}]\n{}\
         [snapshots]\nkeep = 2\n\
         [[snapshots.schedules]]\nname = \"yearly\"\nclusters = [\"kv\"]\ncron = \"0 0 1 1 *\"\n\
         storage = [\"backups\"]\nkeep = {{ last = 2 }}\nallow_unencrypted = true\n",
        cluster.node("n1").client,
        storage.configuration()
    );
    let mut program = Program::start(&configuration, &[]).await;
    cluster.fill(100, 10).await;
    let has_all =
        |view: &Value| is_led(view) && view["members"][0]["applied_index"].as_u64() > Some(100);
    program.wait_for_view("kv", "all writes", has_all).await;
    let old = [take(&program, "kv").await, take(&program, "kv").await];
    assert_origin(&program, &cluster).await;

    cluster.restore_all(&empty, restore).await;
    let asks = |view: &Value| issue(view, code, None).is_some();
    program.wait_for_view("kv", code, asks).await;
    program.stop().await;
    program.configure(&configuration).await;
    program.wait_for_view("kv", code, asks).await;
    let accept = ["accept-cluster", "kv", "--reason", "x", "--yes", "--wait"];
    // The issue may be shown before the first poll after the start has ended.
    wait::for_some("the cluster is accepted", 60, async || {
        (program.ctl(&accept).await.0 == 0).then_some(())
    })
    .await;
    let is_accepted = |view: &Value| is_led(view) && !asks(view);
    program.wait_for_view("kv", "accepted", is_accepted).await;
    let mut new = Vec::new();
    for _ in 0..3 {
        new.push(take(&program, "kv").await);
    }
    assert_origin(&program, &cluster).await;
    wait_until_only(&program, &[&old[..], &new[1..]].concat()).await;

    let out = program.path("latest.snap");
    let (fetched, warning) = run(&program, &["snapshot", "fetch", "latest", "--out", &out]);
    assert!(fetched.starts_with(&new[2]), "{fetched}");
    let expected = format!("The last snapshot before that is {}", old[1]);
    assert!(warning.contains(&expected), "{warning}");

    let (created, _) = run(&program, &["token", "create", "op", "--role", "operator"]);
    let operator = created.lines().last().unwrap();
    assert_eq!(release(&program, operator).await, Some(7));
    assert_eq!(release(&program, &program.token).await, Some(0));
    new.push(take(&program, "kv").await);
    wait_until_only(&program, &new[2..]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn snapshots_of_replaced_cluster_stay_until_released() {
    return_empty(Restore::NewIds, "cluster-replaced").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn snapshots_of_emptied_cluster_stay_until_released() {
    return_empty(Restore::SameIds, "data-went-back").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn openbao_manifest_names_seal_and_cluster() {
    let shape = openbao::Shape {
        voters: 1,
        learners: 0,
        ..openbao::Shape::default()
    };
    let cluster = openbao::Cluster::start(shape).await;
    let folder = tempfile::tempdir().unwrap();
    let configuration = format!(
        "{}\n[[storage]]\nname = \"backups\"\nurl = \"file://{}\"\n",
        configured(&cluster),
        folder.path().display()
    );
    let program = Program::start(&configuration, &[("token", &cluster.operator)]).await;
    program.wait_for_view("bao", "a leader", is_led).await;
    take(&program, "bao").await;
    let (_, status) = cluster.get("n1", "sys/seal-status").await;
    let manifest = manifests(&program).pop().unwrap();
    for (field, reported) in [("seal", "type"), ("cluster_id", "cluster_id")] {
        assert!(status[reported].is_string(), "{status}");
        assert_eq!(manifest["origin"][field], status[reported], "{field}");
    }
}
