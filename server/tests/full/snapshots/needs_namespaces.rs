//! Restore tests with the real programs. R20: a test harms production. R21: a test claims too much.

use std::{
    env, fs,
    path::Path,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
};

use axum::{Router, http::StatusCode, routing::put};
use quorate_test_base::{tools, wait};
use quorate_test_console::{object_storage::new_identity, program::Program};
use quorate_test_support::{
    etcd,
    openbao::{Cluster, Seal, Shape},
};
use serde_json::{Value, json};
use tokio::{net::TcpListener, process::Command};

use crate::advice::openbao::is_led;

const SEAL_KEY: &str = "00112233445566778899aabbccddeeff00112233445566778899aabbccddeeff";

/// Starts Quorate for the cluster `real`, and takes a snapshot with these options.
async fn with_snapshot(configuration: &str, token: &str, options: &[&str]) -> Program {
    let configuration = format!("[[clusters]]\nname = \"real\"\n{configuration}");
    let quorate = Program::start(&configuration, &[("token", token)]).await;
    quorate.wait_for_view("real", "a leader", is_led).await;
    let take = ["snapshot", "real", "--reason", "a test", "--yes", "--wait"];
    let (code, output) = quorate.ctl(&[&take[..], options].concat()).await;
    assert_eq!(code, 0, "{output}");
    quorate
}

/// `quorate snapshot …` on the server's machine.
fn command(quorate: &Program, arguments: &[&str]) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_quorate"));
    command.arg("snapshot").args(arguments);
    command.args(["--json", "--config", &quorate.path("quorate.toml")]);
    let etcdutl = tools::path("etcdutl");
    let folder = etcdutl.parent().unwrap().display();
    command.env("PATH", format!("{folder}:{}", env::var("PATH").unwrap()));
    command.env("QUORATE_URL", &quorate.address);
    command.env("QUORATE_TOKEN", &quorate.token);
    command
}

fn test_latest(quorate: &Program, cluster: &str, program: &str) -> Command {
    let mut test = command(quorate, &["test", "latest", "--cluster", cluster]);
    test.arg("--program").arg(tools::path(program));
    test
}

/// Runs a test, and checks its exit code, `level` and `failure`.
async fn expect(test: &mut Command, level: Option<&str>, failure: Option<&str>) -> Value {
    let folder = tempfile::tempdir().unwrap();
    let output = test.env("TMPDIR", folder.path()).output().await.unwrap();
    let result: Value = serde_json::from_slice(&output.stdout).unwrap_or_default();
    let found = (result["level"].as_str(), result["failure"].as_str());
    assert_eq!(found, (level, failure), "{output:?}");
    let code = i32::from(failure.is_some());
    assert_eq!(output.status.code(), Some(code), "{output:?}");
    assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 0);
    result
}

/// The result that the server has for the only snapshot.
async fn reported(quorate: &Program) -> Value {
    let output = command(quorate, &["list"]).output().await.unwrap();
    let list: Value = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!(list["total"], 1, "{list:#}");
    list["items"][0]["last_restore_test"].clone()
}

async fn write(cluster: &Cluster, path: &str, body: Value) {
    let (status, response) = cluster.put("n1", path, body).await;
    assert!(matches!(status, 200 | 204), "{path}: {response}");
}

/// Creates a lease on a user of an external system, and counts the attempts to delete that user. They fail, so
/// the lease stays due: a node revokes it as soon as it is active.
async fn due_lease(cluster: &Cluster) -> Arc<AtomicUsize> {
    let deletions = Arc::new(AtomicUsize::new(0));
    let counter = Arc::clone(&deletions);
    let refuse = move || {
        counter.fetch_add(1, Ordering::SeqCst);
        std::future::ready(StatusCode::INTERNAL_SERVER_ERROR)
    };
    let user = put(async || StatusCode::CREATED).delete(refuse);
    let system = Router::new().route("/api/users/{name}", user);
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let uri = format!("http://{}", listener.local_addr().unwrap());
    tokio::spawn(axum::serve(listener, system).into_future());

    let connection = json!({
        "connection_uri": uri, "username": "u", "password": "p", "verify_connection": false,
    });
    write(cluster, "sys/mounts/queue", json!({ "type": "rabbitmq" })).await;
    write(cluster, "queue/config/connection", connection).await;
    write(cluster, "queue/config/lease", json!({ "ttl": 1 })).await;
    write(cluster, "queue/roles/app", json!({ "tags": "management" })).await;
    let (status, response) = cluster.get("n1", "queue/creds/app").await;
    assert_eq!(status, 200, "{response}");
    wait_for_more(&deletions, 0).await;
    deletions
}

async fn wait_for_more(deletions: &AtomicUsize, before: usize) {
    let has_more = async || (deletions.load(Ordering::SeqCst) > before).then_some(());
    wait::for_some("the cluster revokes the lease", 60, has_more).await;
}

async fn test_sealed_snapshot(kind: &str, program: &str, seal: Seal) {
    let mut options = "disable_mlock = true\nunsafe_allow_api_audit_creation = true\n".to_owned();
    if seal == Seal::Static {
        options += &format!(
            "seal \"static\" {{\ncurrent_key_id = \"k7\"\ncurrent_key = \"{SEAL_KEY}\"\n}}\n"
        );
    }
    let shape = Shape {
        program: Some(tools::path(program)),
        voters: 1,
        learners: 0,
        seal,
        threshold: 2,
        options,
        ..Shape::default()
    };
    let mut cluster = Cluster::start(shape).await;
    let audit = cluster.node("n1").data_dir().join("audit.log");
    let device = json!({ "type": "file", "options": { "file_path": audit } });
    write(&cluster, "sys/audit/file", device).await;
    let deletions = due_lease(&cluster).await;
    let seed = &cluster.node("n1").api;
    let block = format!("kind = {kind:?}\nseeds = [{seed:?}]\ntoken_file = \"DIR/token\"\n");
    let quorate = with_snapshot(&block, &cluster.operator, &[]).await;
    // From here on, only a copy could create the audit file or delete the user.
    cluster.node_mut("n1").stop().await;
    fs::remove_file(&audit).unwrap();
    let before = deletions.load(Ordering::SeqCst);

    let (option, keys) = match seal {
        Seal::Static => ("--seal-key-file", SEAL_KEY.to_owned()),
        Seal::Shamir => ("--unseal-keys-file", cluster.unseal_keys().join("\n")),
    };
    let with_keys = |keys: &str| {
        fs::write(quorate.path("keys"), format!("{keys}\n")).unwrap();
        let mut test = test_latest(&quorate, "real", program);
        test.args([option, &quorate.path("keys")]);
        test
    };
    let loads = Some("loads");
    expect(&mut test_latest(&quorate, "real", program), loads, None).await;
    let wrong = keys.replace('1', "2").replace('a', "b");
    expect(&mut with_keys(&wrong), loads, Some("wrong-key")).await;
    let mut without_bwrap = with_keys(&keys);
    without_bwrap.env("PATH", "/nonexistent");
    expect(&mut without_bwrap, loads, Some("not-isolated")).await;
    assert_eq!(reported(&quorate).await["failure"], "not-isolated");
    let result = expect(&mut with_keys(&keys), Some("decrypts"), None).await;
    assert_eq!(result["is_isolated"], true);
    assert_eq!(reported(&quorate).await["level"], "decrypts");
    assert!(!audit.exists());
    assert_eq!(deletions.load(Ordering::SeqCst), before);

    // A node that is not isolated does both.
    cluster.start_unsealed("n1").await;
    wait_for_more(&deletions, before).await;
    assert!(audit.exists());
}

#[tokio::test(flavor = "multi_thread")]
async fn r20_r21_openbao_with_shamir_seal_decrypts_only_in_isolation() {
    test_sealed_snapshot("openbao", "bao", Seal::Shamir).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn r20_r21_openbao_with_static_seal_decrypts_only_in_isolation() {
    test_sealed_snapshot("openbao", "bao", Seal::Static).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn r20_r21_vault_decrypts_only_in_isolation() {
    test_sealed_snapshot("vault", "vault", Seal::Shamir).await;
}

fn change_one_bit(file: &Path) {
    let mut content = fs::read(file).unwrap();
    let middle = content.len() / 2;
    content[middle] ^= 1;
    fs::write(file, content).unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn etcd_snapshot_loads_unless_it_is_damaged_or_of_another_cluster() {
    let shape = etcd::Shape {
        has_peer_proxies: false,
        ..etcd::Shape::default()
    };
    let cluster = etcd::start(shape).await;
    cluster.etcdctl(&["put", "city", "Utrecht"]).await;
    let storage = tempfile::tempdir().unwrap();
    let block = format!(
        "kind = \"etcd\"\nseeds = [{:?}]\n[[storage]]\nname = \"backups\"\nurl = \"file://{}\"\n\
         [[snapshots.schedules]]\nname = \"yearly\"\nclusters = [\"real\"]\ncron = \"0 0 1 7 *\"\n\
         storage = [\"backups\"]\nallow_unencrypted = true\n",
        cluster.node("n1").client,
        storage.path().display()
    );
    let quorate = with_snapshot(&block, "", &["--storage", "backups"]).await;
    drop(cluster);
    let test = |cluster: &str| test_latest(&quorate, cluster, "etcd-3.6");
    let result = expect(&mut test("real"), Some("loads"), None).await;
    assert_eq!(result["keys"], 1, "{result:#}");
    assert_eq!(result["is_isolated"], true, "{result:#}");
    assert_eq!(reported(&quorate).await["passed"], true);

    // The good file in the data directory must not hide this.
    let id = result["snapshot"].as_str().unwrap();
    let folder = storage.path().join("snapshots");
    change_one_bit(&folder.join(format!("real/{id}.snap")));
    expect(&mut test("real"), None, Some("damaged")).await;
    assert_eq!(reported(&quorate).await["failure"], "damaged");

    expect(&mut test("other"), None, Some("not-fetched")).await;
    fs::rename(folder.join("real"), folder.join("other")).unwrap();
    expect(&mut test("other"), None, Some("other-cluster")).await;

    // Now only the data directory has it.
    let out = quorate.path("out");
    let mut fetch = std::process::Command::new(env!("CARGO_BIN_EXE_quorate"));
    fetch.args(["snapshot", "fetch", id, "--cluster", "real", "--out", &out]);
    let fetched = super::run(fetch.args(["--config", &quorate.path("quorate.toml")]));
    assert!(fetched.contains("signature valid"), "{fetched}");
}

/// Waits for this state of the line `restore`, and returns the command of its step.
async fn restore_step(quorate: &Program, state: &str) -> String {
    let read = async || {
        let all: Value = quorate
            .get("/api/v1/clusters/real/readiness")
            .await
            .parse()
            .unwrap();
        all["items"][5].clone()
    };
    let line = wait::for_value(state, 30, read, |line: &Value| line["state"] == state).await;
    line["next_steps"][0]["command"]
        .as_str()
        .unwrap_or_default()
        .to_owned()
}

#[tokio::test(flavor = "multi_thread")]
async fn readiness_needs_templates_and_a_test_of_each_new_key() {
    let shape = etcd::Shape {
        has_peer_proxies: false,
        ..etcd::Shape::default()
    };
    let cluster = etcd::start(shape).await;
    let seed = &cluster.node("n1").client;
    let block = format!("kind = 'etcd'\nseeds = [{seed:?}]\n[clusters.hosts]\nstop = 'true'\n");
    let quorate = with_snapshot(&block, "", &[]).await;
    let templates = restore_step(&quorate, "missing")
        .await
        .replace("REPLACE_WITH_START_COMMAND", "true")
        .replace("REPLACE_WITH_DATA_DIRECTORY", "/var/lib/etcd");
    let block = format!("[[clusters]]\nname = 'real'\n{block}{templates}\n");
    quorate.reconfigure(&block).await;
    restore_step(&quorate, "ready").await;
    expect(
        &mut test_latest(&quorate, "real", "etcd-3.6"),
        Some("loads"),
        None,
    )
    .await;

    let take = ["snapshot", "real", "--reason", "a test", "--yes", "--wait"];
    let schedule =
        "[[snapshots.schedules]]\nname = 'yearly'\nclusters = ['real']\ncron = '0 0 1 7 *'";
    for name in ["first.key", "second.key"] {
        let file = quorate.path(name);
        let key = new_identity(Path::new(&file));
        quorate
            .reconfigure(&format!("{block}{schedule}\nencrypt_to = ['{key}']\n"))
            .await;
        assert_eq!(quorate.ctl(&take).await.0, 0);
        let step = restore_step(&quorate, "unknown")
            .await
            .replace("REPLACE_WITH_PROGRAM", "etcd-3.6")
            .replace("REPLACE_WITH_KEY_FILE", &file);
        // `command` adds the rest again.
        let arguments: Vec<&str> = step
            .split(' ')
            .skip(2)
            .take_while(|word| *word != "--config")
            .collect();
        expect(&mut command(&quorate, &arguments), Some("loads"), None).await;
        restore_step(&quorate, "ready").await;
        assert_eq!(quorate.ctl(&take).await.0, 0);
        restore_step(&quorate, "ready").await;
    }
}
