//! Scheduled snapshots of real clusters: encrypted into real object storage, fetched and decrypted without a
//! server, and restored with the backend's own tools.

mod killed;
mod needs_namespaces;
mod safe_defaults;

use std::{path::Path, process::Command, sync::Arc};

use quorate_control::{Schedule, SnapshotSchedule};
use quorate_driver_api::Driver;
use quorate_model::{ClusterSelector, KeepRule, Kind};
use quorate_test_base::{process::Process, tools, wait};
use quorate_test_console::{
    console::watching::{Console, driver},
    object_storage::{ObjectStorage, new_identity, store_snapshot},
};
use quorate_test_support::{etcd, openbao, openbao::Cluster};
use serde_json::{Value, json};

/// Runs a program that must succeed. Returns its output.
fn run(command: &mut Command) -> String {
    let output = command.output().unwrap();
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{command:?}: {errors}");
    String::from_utf8(output.stdout).unwrap()
}

/// Waits for a snapshot of the schedule, and writes it to `out` with `quorate snapshot fetch`.
async fn scheduled_snapshot(
    storage: &ObjectStorage,
    kind: Kind,
    driver: Arc<dyn Driver>,
    folder: &Path,
    out: &Path,
) {
    let identity = folder.join("identity");
    let schedule = SnapshotSchedule {
        name: "nightly".to_owned(),
        selector: ClusterSelector::new(&["real"], &[]),
        timing: Schedule::new("0 0 * * *", "UTC", 0).unwrap(),
        storage: vec!["backups".to_owned()],
        keep: Some(KeepRule::default()),
        encrypt_to: vec![new_identity(&identity)],
        allow_unencrypted: false,
        alert_after_ms: None,
        restore_test_within_ms: None,
    };
    let console = Console::start_with(kind, driver, |settings| {
        settings.storage = vec![storage.settings()];
        settings.schedules = vec![schedule];
    })
    .await;
    let schedules = &console.running.control.schedules;
    schedules.make_due_for_tests().await;
    let snapshot: Value = wait::for_some("the snapshot is stored", 60, async || {
        let snapshots = console.get("/snapshots").await;
        let newest = snapshots["items"][0].clone();
        (newest["copies"][0]["state"] == "stored").then_some(newest)
    })
    .await;
    assert_eq!(snapshot["copies"][0]["encrypted"], true);
    let change = console.end(snapshot["change"].as_str().unwrap()).await;
    assert_eq!(change["requested_by"]["name"], "Schedule nightly");
    assert_eq!(change["state"], "succeeded", "{change}");
    let control = &console.running.control;
    let operator = control.access.command_line_operator();
    let keys = control.audit_administration.signing_keys(&operator).await;
    let key = keys.unwrap().remove(0);
    // Quorate is gone, and only the storage and the keys are left.
    console.running.stop().await;

    let configuration = folder.join("recovery.toml");
    std::fs::write(&configuration, storage.configuration()).unwrap();
    let quorate = || {
        let mut command = Command::new(env!("CARGO_BIN_EXE_quorate"));
        command.arg("snapshot");
        command
    };
    let id = snapshot["id"].as_str().unwrap();
    let listed = run(quorate().arg("list").arg("--config").arg(&configuration));
    assert!(listed.contains(id), "{listed}");
    let mut fetch = quorate();
    fetch
        .args(["fetch", id, "--key", &key, "--config"])
        .arg(&configuration);
    fetch.arg("--identity").arg(&identity).arg("--out").arg(out);
    let fetched = run(&mut fetch);
    let sha256 = snapshot["sha256"].as_str().unwrap();
    assert!(
        fetched.contains("ok: ") && fetched.contains(sha256),
        "{fetched}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn scheduled_etcd_snapshot_is_restored_from_object_storage() {
    let shape = etcd::Shape {
        has_peer_proxies: false,
        ..etcd::Shape::default()
    };
    let storage = ObjectStorage::start().await;
    let cluster = etcd::start(shape).await;
    cluster.etcdctl(&["put", "city", "Utrecht"]).await;
    let seeds = vec![cluster.node("n1").client.clone()];
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("etcd.snap");
    let backend = driver(Kind::Etcd, seeds, "");
    scheduled_snapshot(&storage, Kind::Etcd, backend, folder.path(), &file).await;
    drop(cluster);

    let data = folder.path().join("restored");
    let mut restore = Command::new(tools::path("etcdutl"));
    restore.args(["snapshot", "restore"]);
    run(restore.arg(&file).arg("--data-dir").arg(&data));
    let log = folder.path().join("log");
    let mut restored = Process::new(&tools::path("etcd-3.6"), log);
    let client = format!("http://{}:2379", etcd::free_host());
    restored.start(&[
        format!("--data-dir={}", data.display()),
        format!("--listen-client-urls={client}"),
        format!("--advertise-client-urls={client}"),
        "--listen-peer-urls=http://127.0.0.1:0".to_owned(),
    ]);
    wait::for_some("the restored member has the data", 30, async || {
        let mut get = Command::new(tools::path("etcdctl"));
        get.args(["--endpoints", &client]);
        let output = get.args(["get", "city", "--print-value-only"]).output();
        (output.unwrap().stdout == b"Utrecht\n").then_some(())
    })
    .await;
    restored.kill();
}

#[tokio::test(flavor = "multi_thread")]
async fn scheduled_openbao_snapshot_is_restored_from_object_storage() {
    const POLICY: &str = "sys/policies/acl/kept";
    let shape = openbao::Shape {
        voters: 1,
        learners: 0,
        ..openbao::Shape::default()
    };
    let storage = ObjectStorage::start().await;
    let cluster = Cluster::start(shape).await;
    let id = cluster.nodes[0].id.clone();
    let policy = json!({ "policy": "path \"city/utrecht\" { capabilities = [\"read\"] }" });
    assert_eq!(cluster.put(&id, POLICY, policy).await.0, 204);
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("openbao.snap");
    let seeds = vec![cluster.nodes[0].api.clone()];
    let backend = driver(Kind::Openbao, seeds, &cluster.operator);
    scheduled_snapshot(&storage, Kind::Openbao, backend, folder.path(), &file).await;

    let lost = json!({ "policy": "path \"none\" { capabilities = [\"deny\"] }" });
    assert_eq!(cluster.put(&id, POLICY, lost).await.0, 204);
    let mut restore = Command::new(&cluster.nodes[0].program);
    restore
        .args(["operator", "raft", "snapshot", "restore"])
        .arg(&file);
    restore.env("BAO_ADDR", &cluster.nodes[0].api);
    run(restore.env("BAO_TOKEN", &cluster.root));
    wait::for_some("the restored cluster has the data", 30, async || {
        let (_, found) = cluster.get(&id, POLICY).await;
        found.to_string().contains("city/utrecht").then_some(())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn locked_snapshot_survives_its_deletion() {
    let storage = ObjectStorage::start().await;
    let versioning = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";
    let lock = "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule>\
        <DefaultRetention><Mode>COMPLIANCE</Mode><Days>1</Days></DefaultRetention>\
        </Rule></ObjectLockConfiguration>";
    for (path, body) in [("?versioning=", versioning), ("?object-lock=", lock)] {
        assert_eq!(storage.request("PUT", path, body), "\n200", "{path}");
    }
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, "the data").unwrap();
    let connected = storage.settings().connect().unwrap();
    store_snapshot(&connected, "real", "first", file.path()).await;
    let object = "quorate/snapshots/real/first.snap";
    let query = format!("?prefix={}&versions=", object.replace('/', "%2F"));
    let versions = storage.request("GET", &query, "");
    let version = versions.split("<VersionId>").nth(1).expect(&versions);
    let version = format!("/{object}?versionId={}", version.split('<').next().unwrap());

    let (name, _) = connected
        .snapshots(None)
        .await
        .unwrap()
        .pop_first()
        .unwrap();
    connected.delete_snapshot(&name).await.unwrap();
    assert!(connected.snapshots(None).await.unwrap().is_empty());
    assert!(storage.request("DELETE", &version, "").ends_with("403"));
    assert_eq!(storage.request("GET", &version, ""), "the data\n200");
}
