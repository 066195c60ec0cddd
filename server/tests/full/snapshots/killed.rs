//! Kills Quorate, the cluster and the object storage, or freezes the storage, at random moments of a snapshot. Whatever
//! the storage lists afterwards must be complete.

use std::{path::Path, time::Duration};

use quorate_test_base::wait;
use quorate_test_console::{
    object_storage::{ObjectStorage, new_identity},
    program::Program,
};
use quorate_test_support::{etcd, etcd::Shape, seed};
use serde_json::Value;

/// Downloads what the storage lists as complete, except `checked`, and compares it with its manifest. Returns
/// all IDs.
async fn check_listed(storage: &ObjectStorage, identity: &Path, checked: &[String]) -> Vec<String> {
    let connected = storage.settings().connect().unwrap();
    let folder = tempfile::tempdir().unwrap();
    let mut ids = Vec::new();
    for snapshot in connected.snapshots(None).await.unwrap().into_keys() {
        ids.push(snapshot.id.clone());
        if checked.contains(&snapshot.id) {
            continue;
        }
        let manifest = connected.snapshot(&snapshot, &[]).await.unwrap();
        let out = folder.path().join(&snapshot.id);
        let fetched = connected.fetch_snapshot(&manifest, Some(identity), &out);
        fetched.await.unwrap();
        std::fs::remove_file(out).unwrap();
    }
    ids
}

/// Starts a snapshot. A change that the last round interrupted is finished first.
async fn begin(program: &Program) {
    wait::for_ok("the snapshot has begun", 90, async || {
        let arguments = ["snapshot", "real", "--reason", "a test", "--yes"];
        let (code, text) = program.ctl(&arguments).await;
        if code == 0 { Ok(()) } else { Err(text) }
    })
    .await;
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum FailedCopies {
    MayRemain,
    /// All of them must be stored in the end.
    Awaited,
}

async fn kill_during_snapshots(rounds: u32, megabytes: usize, copies: FailedCopies) {
    let shape = Shape {
        voters: 1,
        has_peer_proxies: false,
        ..Shape::default()
    };
    let mut storage = ObjectStorage::start().await;
    let mut cluster = etcd::start(shape).await;
    cluster.fill(megabytes, 1_000_000).await;
    let folder = tempfile::tempdir().unwrap();
    let identity = folder.path().join("identity");
    let configuration = format!(
        "[[clusters]]\nname = \"real\"\nkind = \"etcd\"\nseeds = [{:?}]\n{}\
         [[snapshots.schedules]]\nname = \"yearly\"\nclusters = [\"real\"]\ncron = \"0 0 1 1 *\"\n\
         storage = [\"backups\"]\nencrypt_to = [{:?}]\n",
        cluster.node("n1").client,
        storage.configuration(),
        new_identity(&identity),
    );
    let mut program = Program::start(&configuration, &[]).await;
    let mut random = seed() % 2_147_483_646 + 1;
    let mut checked = Vec::new();
    for round in 0..rounds {
        begin(&program).await;
        random = random * 48_271 % 2_147_483_647;
        tokio::time::sleep(Duration::from_millis(random % 1_000)).await;
        match round % 5 {
            0 | 1 => program.configure(&configuration).await,
            2 => {
                storage.process.freeze();
                program.configure(&configuration).await;
                storage.process.thaw();
            }
            3 => {
                cluster.node_mut("n1").process.kill();
                cluster.restart("n1");
            }
            _ => storage.restart().await,
        }
        checked = check_listed(&storage, &identity, &checked).await;
    }

    let outcome = wait::for_ok("the next snapshot succeeds", 90, async || {
        let arguments = ["snapshot", "real", "--reason", "a test", "--yes", "--wait"];
        let (code, text) = program.ctl(&arguments).await;
        if code == 0 { Ok(text) } else { Err(text) }
    })
    .await;
    assert!(outcome.contains("Stored in backups"), "{outcome}");
    // Failed copies are repeated once a minute.
    let is_missing =
        |snapshot: &Value| snapshot["here"] == true && snapshot["copies"][0]["state"] != "stored";
    let known = wait::for_some("all snapshots are stored", 180, async || {
        let (_, text) = program.ctl(&["snapshots", "real", "--json"]).await;
        let known: Value = serde_json::from_str(&text).unwrap();
        let known = known["items"].as_array().unwrap().clone();
        let is_waiting = copies == FailedCopies::Awaited && known.iter().any(is_missing);
        (!is_waiting).then_some(known)
    })
    .await;
    let listed = check_listed(&storage, &identity, &[]).await;
    for snapshot in known
        .iter()
        .filter(|snapshot| snapshot["copies"][0]["state"] == "stored")
    {
        let id = snapshot["id"].as_str().unwrap();
        assert!(listed.iter().any(|listed| listed == id), "{id} is lost");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn killed_snapshot_is_never_listed_incomplete() {
    kill_during_snapshots(5, 1, FailedCopies::MayRemain).await;
}

/// These snapshots are uploaded in several parts.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "soak"]
async fn soak_killed_snapshot_is_never_listed_incomplete() {
    kill_during_snapshots(50, 20, FailedCopies::Awaited).await;
}
