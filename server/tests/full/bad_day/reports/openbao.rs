//! OpenBao and Vault: seals that fail, and nodes that run but never become active.

use std::fs;

use quorate_model::Kind;
use quorate_test_base::{tools, wait};
use quorate_test_console::console::watching::{Console, driver, issue};
use quorate_test_support::openbao::{Cluster, Seal, Shape};
use serde_json::{Value, json};

use super::{Expected, explanation, mentions, wait_until_ok};

/// Its key is not that of the fixture.
const OTHER_SEAL: &str = r#"
seal "static" {
  current_key_id = "t1"
  current_key = "00112233445566778899aabbccddeeff00112233445566778899aabbccddeeff"
}
"#;

pub(super) fn shape(voters: usize, seal: Seal) -> Shape {
    Shape {
        voters,
        learners: 0,
        seal,
        default_timing: true,
        ..Shape::default()
    }
}

/// Starts a cluster, and Quorate with all nodes as seeds.
pub(super) async fn start(kind: Kind, shape: Shape) -> (Cluster, Console) {
    let cluster = Cluster::start(shape).await;
    let seeds = cluster.nodes.iter().map(|node| node.api.clone());
    let console = Console::start(kind, driver(kind, seeds.collect(), &cluster.operator)).await;
    (cluster, console)
}

pub(super) async fn write(cluster: &Cluster, id: &str, path: &str, body: Value) {
    let (status, response) = cluster.put(id, path, body).await;
    assert!(matches!(status, 200 | 204), "{path}: {response}");
}

/// Restarts a node with other options, and returns its former ones.
async fn restart_with(cluster: &mut Cluster, id: &str, options: &str) -> String {
    let node = cluster.node_mut(id);
    node.stop().await;
    let former = std::mem::replace(&mut node.options, options.to_owned());
    node.start();
    former
}

pub(super) async fn wait_for_log(cluster: &Cluster, words: &str) {
    let is_logged =
        async |cluster: &Cluster| cluster.nodes.iter().any(|node| node.log().contains(words));
    cluster.until(words, 60, is_logged).await;
}

async fn wait_until_active(cluster: &Cluster, console: &Console) {
    let is_active = async |cluster: &Cluster| cluster.leader().await.is_some();
    cluster.until("a node is active", 60, is_active).await;
    let is_agreed = |view: &Value| view["leader"]["status"] == "agreed";
    console.wait_for_view("a leader", 60, is_agreed).await;
}

/// A node with auto-unseal cannot decrypt its root key. Recovery keys do not unseal it.
///
/// <https://github.com/hashicorp/vault/issues/7595>
#[tokio::test(flavor = "multi_thread")]
async fn failed_auto_unseal_asks_for_no_keys() {
    let (mut cluster, console) = start(Kind::Openbao, shape(3, Seal::Static)).await;
    let right_seal = restart_with(&mut cluster, "n3", OTHER_SEAL).await;
    wait_for_log(&cluster, "fetching stored unseal keys failed").await;
    assert_eq!(cluster.health("n3").await, Some(503));

    let expected = Expected {
        verdict: "at_risk",
        code: "member-sealed",
        words: &["n3", "auto-unseal|automatically|unseal itself", "log"],
        wrong_words: &["operator unseal"],
    };
    explanation(&console, expected).await;

    restart_with(&mut cluster, "n3", &right_seal).await;
    wait_until_ok(&console).await;
    console.running.stop().await;
}

/// A node got a `seal` block and waits for a seal migration. It does not unseal itself, and it rejects the
/// usual command.
///
/// <https://github.com/hashicorp/vault/issues/6810>
#[tokio::test(flavor = "multi_thread")]
async fn pending_seal_migration_gets_working_command() {
    let (mut cluster, console) = start(Kind::Openbao, shape(3, Seal::Shamir)).await;
    restart_with(&mut cluster, "n3", OTHER_SEAL).await;
    let is_pending = async |cluster: &Cluster| {
        let (_, status) = cluster.get("n3", "sys/seal-status").await;
        status["migration"] == true
    };
    cluster
        .until("a migration is pending", 60, is_pending)
        .await;
    let usual = json!({ "key": cluster.unseal_key });
    let (_, response) = cluster.put("n3", "sys/unseal", usual).await;
    let errors = response["errors"].to_string();
    assert!(errors.contains("seal migration is pending"), "{response}");

    let expected = Expected {
        verdict: "at_risk",
        code: "member-sealed",
        words: &["n3", "migration", "operator unseal", "-migrate"],
        wrong_words: &[],
    };
    explanation(&console, expected).await;

    let migrate = json!({ "key": cluster.unseal_key, "migrate": true });
    write(&cluster, "n3", "sys/unseal", migrate).await;
    let is_resolved = |view: &Value| issue(view, "member-sealed", "n3").is_none();
    console
        .wait_for_view("n3 is unsealed", 60, is_resolved)
        .await;
    console.running.stop().await;
}

/// A script sends the key until the node is unsealed, so a node that joins gets it twice. As the leader,
/// that node accepts each step-down and stays.
#[tokio::test(flavor = "multi_thread")]
async fn leader_that_ignores_step_down_needs_a_restart() {
    let mut cluster = Cluster::start(shape(1, Seal::Shamir)).await;
    for id in ["n2", "n3"] {
        cluster.fresh(id).await;
        let key = json!({ "key": cluster.unseal_key });
        wait::until("unsealing", wait::seconds(60).every_ms(20), async || {
            cluster.put(id, "sys/unseal", key.clone()).await.1["sealed"] == false
        })
        .await;
    }
    let seeds = cluster.nodes.iter().map(|node| node.api.clone()).collect();
    let driver = driver(Kind::Openbao, seeds, &cluster.operator);
    let console = Console::start(Kind::Openbao, driver).await;
    let wait_until_whole = async || {
        let is_whole = |view: &Value| view["verdict"] == "ok" && view["quorum"]["tolerates"] == 1;
        console.wait_for_view("three voters", 90, is_whole).await;
    };
    let transfer = json!({ "action": "transfer" });
    wait_until_whole().await;
    console.done(&transfer).await;
    wait_until_whole().await;
    let leader = cluster.leader().await.unwrap();

    let change = console.end(&console.accepted(&transfer).await).await;
    let outcome = change["outcome"].as_str().unwrap();
    assert!(outcome.contains("restart and unseal it"), "{outcome}");
    let refusal = console.request_stop(&leader, json!({})).await;
    let refusal = refusal.unwrap_err().to_string();
    assert!(refusal.contains("restart and unseal it"), "{refusal}");
    wait_for_log(&cluster, outcome.split('"').nth(1).unwrap()).await;
    assert_eq!(cluster.leader().await.as_ref(), Some(&leader));

    cluster.node_mut(&leader).stop().await;
    cluster.start_unsealed(&leader).await;
    wait::until("a grant", wait::seconds(90).every_ms(1_000), async || {
        console.request_stop(&leader, json!({})).await.is_ok()
    })
    .await;
    assert_ne!(cluster.leader().await.unwrap(), leader);
    console.running.stop().await;
}

/// A node with a transit key, a token that may use this key, and the `seal` block for both.
pub(super) struct KeyService {
    pub node: Cluster,
    pub token: String,
    pub seal: String,
}

pub(super) async fn start_key_service() -> KeyService {
    let service = Cluster::start(shape(1, Seal::Static)).await;
    let policy = r#"path "transit/*" { capabilities = ["read", "update"] }"#;
    for (path, body) in [
        ("sys/mounts/transit", json!({ "type": "transit" })),
        ("transit/keys/unseal", json!({})),
        ("sys/policies/acl/unseal", json!({ "policy": policy })),
    ] {
        write(&service, "n1", path, body).await;
    }
    let token = service.token(&["unseal"]).await;
    let address = &service.node("n1").api;
    let seal = format!(
        "seal \"transit\" {{\n  address = \"{address}\"\n  token = \"{token}\"\n  \
         mount_path = \"transit/\"\n  key_name = \"unseal\"\n  disable_renewal = \"true\"\n}}\n"
    );
    KeyService {
        node: service,
        token,
        seal,
    }
}

/// Whether the backend's own command saves a snapshot.
async fn can_save_snapshot(cluster: &Cluster) -> bool {
    let node = cluster.node("n1");
    let folder = tempfile::tempdir().unwrap();
    let mut save = tokio::process::Command::new(&node.program);
    save.args(["operator", "raft", "snapshot", "save"]);
    save.arg(folder.path().join("snapshot")).env_clear();
    save.env("HOME", folder.path()).env("BAO_ADDR", &node.api);
    let output = save.env("BAO_TOKEN", &cluster.root).output().await;
    output.unwrap().status.success()
}

/// The token of the transit seal has ended. The cluster works, but every snapshot is cut off with status
/// 200, and no node could unseal after a restart.
///
/// <https://github.com/hashicorp/vault/issues/13130>
#[tokio::test(flavor = "multi_thread")]
async fn snapshot_with_broken_seal_names_the_seal() {
    let KeyService {
        node: service,
        token,
        seal,
    } = start_key_service().await;
    let shape = Shape {
        options: seal,
        ..shape(1, Seal::Static)
    };
    let (cluster, console) = start(Kind::Openbao, shape).await;
    assert!(can_save_snapshot(&cluster).await);
    let revoke = json!({ "token": token });
    write(&service, "n1", "auth/token/revoke", revoke).await;
    assert!(!can_save_snapshot(&cluster).await);
    assert_eq!(cluster.health("n1").await, Some(200));

    let id = console.accepted(&json!({ "action": "snapshot" })).await;
    let change = console.end(&id).await;
    eprintln!("snapshot {}: {}", change["state"], change["outcome"]);
    assert_eq!(change["state"], "failed", "{change}");
    let outcome = change["outcome"].as_str().unwrap();
    for words in ["its seal|the seal|auto-unseal", "restart"] {
        assert!(mentions(outcome, words), "{words}: {outcome}");
    }
    console.running.stop().await;
}

/// No node can open its audit device. Raft elects one leader after the other, and none becomes active.
///
/// <https://github.com/hashicorp/vault/issues/10597>
#[tokio::test(flavor = "multi_thread")]
async fn failed_activation_does_not_blame_the_network() {
    let shape = Shape {
        program: Some(tools::path("vault")),
        options: "disable_mlock = true\n".to_owned(),
        ..shape(3, Seal::Shamir)
    };
    let (mut cluster, console) = start(Kind::Vault, shape).await;
    let leader = cluster.leader().await.unwrap();
    let device = json!({ "type": "file", "options": { "file_path": "audit.log" } });
    write(&cluster, &leader, "sys/audit/file", device).await;
    let folders = cluster.nodes.iter().map(|node| node.data_dir());
    let logs: Vec<_> = folders.map(|folder| folder.join("audit.log")).collect();
    for log in &logs {
        // Only the leader has the file, and it keeps it open.
        let _ = fs::remove_file(log);
        fs::create_dir(log).unwrap();
    }
    write(&cluster, &leader, "sys/step-down", json!({})).await;
    wait_for_log(&cluster, "post-unseal setup failed").await;
    for node in &cluster.nodes {
        assert_ne!(cluster.health(&node.id).await, Some(200), "{}", node.id);
    }

    let expected = Expected {
        verdict: "at_risk|no_quorum",
        code: "no-leader|no-quorum|member-not-serving",
        words: &["active", "log"],
        wrong_words: &["for packet loss", "Quorum is lost"],
    };
    explanation(&console, expected).await;

    for log in &logs {
        fs::remove_dir(log).unwrap();
    }
    for id in ["n1", "n2", "n3"] {
        cluster.node_mut(id).stop().await;
        cluster.start_unsealed(id).await;
    }
    wait_until_active(&cluster, &console).await;
    console.running.stop().await;
}

/// The only voter restarts with another `node_id`. It is not in its own configuration, so it stays a
/// standby.
///
/// <https://github.com/hashicorp/vault/issues/20336>, in the comments of 21 June 2023
#[tokio::test(flavor = "multi_thread")]
async fn changed_node_id_is_named() {
    let (mut cluster, console) = start(Kind::Openbao, shape(1, Seal::Static)).await;
    let node = cluster.node_mut("n1");
    node.stop().await;
    let right_storage = node.storage.clone();
    node.storage = right_storage.replace("node_id = \"n1\"", "node_id = \"m1\"");
    node.start();
    wait_for_log(&cluster, "not part of stable configuration").await;
    assert_eq!(cluster.health("n1").await, Some(429));

    let expected = Expected {
        verdict: "no_quorum",
        code: "no-quorum|no-leader",
        words: &["node_id"],
        wrong_words: &["reach each other", "delete its data"],
    };
    explanation(&console, expected).await;

    let node = cluster.node_mut("n1");
    node.stop().await;
    node.storage = right_storage;
    node.start();
    wait_until_active(&cluster, &console).await;
    console.running.stop().await;
}
