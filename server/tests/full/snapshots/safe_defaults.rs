//! What happens to the snapshots of a real etcd when the configuration says nothing, and when their files are lost.

use std::{fs, path::Path, process::Command};

use quorate_test_console::{object_storage::new_identity, program::Program};
use quorate_test_support::etcd;
use serde_json::Value;

const VALUE: &str = "the-password-of-the-database";
const TAKE: [&str; 6] = ["snapshot", "real", "--reason", "a test", "--yes", "--wait"];

fn issue<'a>(view: &'a Value, code: &str) -> Option<&'a Value> {
    let mut issues = view["issues"].as_array().unwrap().iter();
    issues.find(|issue| issue["code"] == code)
}

fn has_value(folder: &Path) -> bool {
    let mut grep = Command::new("grep");
    let found = grep.args(["-rqaF", VALUE]).arg(folder).status().unwrap();
    assert!(matches!(found.code(), Some(0 | 1)), "{found}");
    found.success()
}

fn shape() -> etcd::Shape {
    etcd::Shape {
        has_peer_proxies: false,
        ..etcd::Shape::default()
    }
}

async fn start(configuration: &str) -> Program {
    let program = Program::start(configuration, &[]).await;
    let has_leader = |view: &Value| view["leader"]["status"] == "agreed";
    program.wait_for_view("real", "a leader", has_leader).await;
    program
}

#[tokio::test(flavor = "multi_thread")]
async fn storage_gets_no_value_of_etcd_until_the_schedule_has_a_key() {
    let cluster = etcd::start(shape()).await;
    cluster.etcdctl(&["put", "secret", VALUE]).await;
    let storage = tempfile::tempdir().unwrap();
    let configuration = format!(
        "[[clusters]]\nname = 'real'\nkind = 'etcd'\nseeds = [{:?}]\n\
         [[storage]]\nname = 'backups'\nurl = 'file://{}'\n\
         [[snapshots.schedules]]\nname = 'yearly'\nclusters = ['*']\ncron = '0 0 1 7 *'\n\
         storage = ['backups']\n",
        cluster.node("n1").client,
        storage.path().display()
    );
    let program = start(&configuration).await;
    let run = ["schedule", "run", "yearly", "--reason", "a test"];
    let run = [&run[..], &["--yes", "--wait"]].concat();
    let named = [&TAKE[..], &["--storage", "backups"]].concat();
    for arguments in [&run[..], &TAKE[..], &named[..]] {
        let (code, printed) = program.ctl(arguments).await;
        assert!(!has_value(storage.path()), "{arguments:?}");
        assert!(code == 1 && printed.contains("encrypt_to"), "{printed}");
    }
    let local = program.dir.path().join("data/snapshots");
    assert!(has_value(&local));
    let (code, printed) = program.check().await;
    assert!(code == 1 && printed.contains("encrypt_to = "), "{printed}");

    let code = "snapshot-unencrypted";
    let is_raised = |view: &Value| issue(view, code).is_some();
    let view = program.wait_for_view("real", code, is_raised).await;
    let raised = issue(&view, code).unwrap();
    assert_eq!(raised["severity"], "critical");
    let key = new_identity(&program.dir.path().join("identity"));
    let line = raised["next_steps"][0]["command"].as_str().unwrap();
    let line = line.replace("REPLACE_WITH_PUBLIC_KEY", &key);
    program
        .reconfigure(&format!("{configuration}{line}\n"))
        .await;
    let is_stored = |view: &Value| {
        view["snapshots"]["stored_in"][0] == "backups" && issue(view, code).is_none()
    };
    program.wait_for_view("real", "a copy", is_stored).await;
    assert!(!has_value(storage.path()));
}

#[tokio::test(flavor = "multi_thread")]
async fn damaged_or_deleted_file_is_an_issue_and_is_not_restored() {
    let cluster = etcd::start(shape()).await;
    let mut program = start(&format!(
        "[[clusters]]\nname = 'real'\nkind = 'etcd'\nseeds = [{:?}]\n",
        cluster.node("n1").client
    ))
    .await;
    let mut ids = Vec::new();
    for _ in 0..2 {
        assert_eq!(program.ctl(&TAKE).await.0, 0);
        let listed: Value = program.get("/api/v1/snapshots").await.parse().unwrap();
        ids.push(listed["items"][0]["id"].as_str().unwrap().to_owned());
    }
    let [older, newer] =
        [0, 1].map(|at| program.path(&format!("data/snapshots/real-{}.snap", ids[at])));
    let mut content = fs::read(&newer).unwrap();
    content[..4096].fill(0);
    fs::write(&newer, content).unwrap();
    let recover = ["recover", "real", "--from-snapshot", "latest", "--dry-run"];
    let (_, printed) = program.ctl(&[&recover[..], &["--json"]].concat()).await;
    assert!(
        printed.contains(&ids[0]) && !printed.contains(&ids[1]),
        "{printed}"
    );

    fs::remove_file(older).unwrap();
    for _ in 0..2 {
        // Nobody lists the snapshots before the issue is there.
        let are_lost =
            |view: &Value| view["snapshots"]["lost"] == 2 && issue(view, "snapshot-lost").is_some();
        let view = program.wait_for_view("real", "the loss", are_lost).await;
        assert!(view["last_snapshot_at"].is_null(), "{view}");
        let (_, listed) = program.ctl(&["snapshots", "real"]).await;
        assert!(
            listed.contains("server (damaged)") && listed.contains("server (missing)"),
            "{listed}"
        );
        assert!(!listed.contains(" yes "), "{listed}");
        let (_, readiness) = program.ctl(&["readiness", "real"]).await;
        assert!(readiness.contains("There is no snapshot."), "{readiness}");
        program.restart().await;
    }
}
