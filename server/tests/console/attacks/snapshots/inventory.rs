//! The storage has less than Quorate has recorded, or more.

use std::{fs, os::unix::fs::DirBuilderExt as _};

use quorate_test_base::wait;
use serde_json::Value;

use super::{CLUSTER, Machine, SnapshotServer, run, scheduled_storage};

const KEEP_TWO: &str = "keep = { last = 2 }";

async fn view(server: &SnapshotServer) -> Value {
    server.console.get(&format!("/clusters/{CLUSTER}")).await
}

async fn lost_issue(server: &SnapshotServer) -> Option<Value> {
    let view = view(server).await;
    view["issues"]
        .as_array()
        .unwrap()
        .iter()
        .find(|issue| issue["code"] == "snapshot-lost")
        .cloned()
}

/// The IDs that each audit entry with this action names, sorted.
async fn recorded(server: &SnapshotServer, action: &str) -> Vec<Vec<String>> {
    let page = server.console.get("/audit?limit=200").await;
    let entries = page["items"].as_array().unwrap().iter();
    let ids = entries
        .filter(|entry| entry["action"] == action)
        .map(|entry| {
            let mut ids: Vec<String> =
                serde_json::from_value(entry["seen"]["ids"].clone()).unwrap();
            ids.sort();
            ids
        });
    ids.collect()
}

fn delete(machine: &Machine, id: &str) {
    for ending in ["json", "snap"] {
        fs::remove_file(machine.object(id, ending)).unwrap();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn emptied_storage_is_reported_until_objects_return() {
    let machine = Machine::new();
    let text = scheduled_storage("backups", "keep = { last = 5 }");
    let server = machine.start(&text).await;
    let lost = vec![server.take().await, server.take().await];
    assert_eq!(lost_issue(&server).await, None);
    let versions = machine.path("versions");
    fs::rename(machine.path("backups/snapshots"), &versions).unwrap();
    server.take_inventory().await;
    assert_eq!(server.states().await, ["missing", "missing"]);
    let issue = lost_issue(&server).await.unwrap();
    let expected = "2 snapshots are missing or damaged in backups.";
    assert_eq!(issue["text"], expected);

    let steps = &issue["next_steps"];
    assert_eq!(steps[0]["action"]["action"], "snapshot");
    server.take().await;
    assert_eq!(server.states().await, ["missing", "missing", "stored"]);
    assert!(lost_issue(&server).await.is_some());

    let restore = steps[1]["text"].as_str().unwrap();
    assert!(restore.contains("restore the objects"), "{restore}");
    for id in &lost {
        for ending in ["snap", "json"] {
            let version = versions.join(format!("{CLUSTER}/{id}.{ending}"));
            fs::copy(version, machine.object(id, ending)).unwrap();
        }
    }
    server.take_inventory().await;
    assert_eq!(server.states().await, ["stored"; 3]);
    assert_eq!(lost_issue(&server).await, None);
    // Once, although several inventories have missed them.
    assert_eq!(recorded(&server, "snapshots_lost").await, [lost]);
    server.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn damaged_and_missing_copies_displace_no_good_one() {
    let machine = Machine::new();
    let server = machine.start(&scheduled_storage("backups", KEEP_TWO)).await;
    let good = server.take().await;
    let damaged = server.take().await;
    let object = machine.object(&damaged, "snap");
    let same_size = fs::read(&object).unwrap().to_ascii_uppercase();
    fs::write(object, same_size).unwrap();
    // Only the inventory before each deletion can notice these.
    let missing = server.take().await;
    assert_eq!(server.states().await, ["stored", "damaged", "stored"]);
    assert!(lost_issue(&server).await.is_some());
    delete(&machine, &missing);
    server.take().await;
    let expected = ["stored", "damaged", "missing", "stored"];
    assert_eq!(server.states().await, expected);
    assert!(machine.stored().contains(&good));

    server.take().await;
    assert!(!machine.stored().contains(&good));
    server.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn lifecycle_rule_without_keep_is_no_issue() {
    let machine = Machine::new();
    let server = machine.start(&scheduled_storage("backups", "")).await;
    let oldest = server.take().await;
    server.take().await;
    let newest = server.take().await;
    delete(&machine, &oldest);
    server.take_inventory().await;
    assert_eq!(server.states().await, ["deleted", "stored", "stored"]);
    assert_eq!(lost_issue(&server).await, None);

    // No such rule deletes the newest one first.
    delete(&machine, &newest);
    server.take_inventory().await;
    assert_eq!(server.states().await, ["deleted", "stored", "missing"]);
    assert!(lost_issue(&server).await.is_some());
    server.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn storage_that_cannot_be_listed_is_reported() {
    let machine = Machine::new();
    let server = machine.start(&scheduled_storage("backups", KEEP_TWO)).await;
    server.take().await;
    let mounted = machine.path("backups");
    let away = machine.path("away");
    fs::rename(&mounted, &away).unwrap();
    server.take_inventory().await;
    assert!(lost_issue(&server).await.is_some());
    fs::rename(&away, &mounted).unwrap();
    server.take_inventory().await;
    assert_eq!(lost_issue(&server).await, None);
    assert_eq!(server.states().await, ["stored"]);
    server.stop().await;
}

/// Stores two snapshots, and moves the data directory to `lost`. Returns their IDs.
async fn lose_data_directory(machine: &Machine) -> Vec<String> {
    let server = machine.start(&scheduled_storage("backups", KEEP_TWO)).await;
    let ids = vec![server.take().await, server.take().await];
    server.stop().await;
    fs::rename(machine.site.data(), machine.path("lost")).unwrap();
    ids
}

/// Whose snapshots Quorate takes them to be.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Ownership {
    Own,
    Foreign,
}

async fn assert_listed(server: &SnapshotServer, ids: &[String], ownership: Ownership) {
    let is_foreign = ownership == Ownership::Foreign;
    let snapshots = server.snapshots().await;
    let listed = snapshots
        .iter()
        .map(|snapshot| snapshot["id"].as_str().unwrap());
    assert_eq!(listed.collect::<Vec<_>>(), ids);
    for snapshot in &snapshots {
        assert_eq!(snapshot["foreign"], is_foreign, "{snapshot}");
        assert_eq!(snapshot["copies"][0]["state"], "stored", "{snapshot}");
    }
    assert_eq!(view(server).await["last_snapshot_at"].is_null(), is_foreign);
}

#[tokio::test(flavor = "multi_thread")]
async fn new_installation_lists_but_never_deletes_foreign_snapshots() {
    let machine = Machine::new();
    let foreign = lose_data_directory(&machine).await;
    let server = machine.start(&scheduled_storage("backups", KEEP_TWO)).await;
    assert_listed(&server, &foreign, Ownership::Foreign).await;
    let found = recorded(&server, "snapshots_found").await;
    assert_eq!(found.concat(), foreign);

    server.take().await;
    let own = vec![server.take().await, server.take().await];
    assert_eq!(machine.stored(), [foreign, own].concat());
    server.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn new_installation_with_old_key_adopts_snapshots() {
    let machine = Machine::new();
    let earlier = lose_data_directory(&machine).await;
    let server = start_with_old_key(&machine).await;
    assert_listed(&server, &earlier, Ownership::Own).await;

    let new = server.take().await;
    assert_eq!(machine.stored(), [earlier[1].clone(), new]);
    server.stop().await;
}

async fn start_with_old_key(machine: &Machine) -> SnapshotServer {
    let data = machine.site.data();
    fs::DirBuilder::new().mode(0o700).create(&data).unwrap();
    fs::copy(machine.path("lost/audit.key"), data.join("audit.key")).unwrap();
    let server = machine.start(&scheduled_storage("backups", KEEP_TWO)).await;
    run(&mut machine.command(&["audit", "acknowledge", "--reason", "the disk was lost"]));
    server
}

#[tokio::test(flavor = "multi_thread")]
async fn found_snapshot_is_read_before_it_displaces_another() {
    let machine = Machine::new();
    let earlier = lose_data_directory(&machine).await;
    let object = machine.object(&earlier[1], "snap");
    fs::write(&object, fs::read(&object).unwrap().to_ascii_uppercase()).unwrap();
    let server = start_with_old_key(&machine).await;
    assert_eq!(server.snapshots().await[1]["copies"][0]["unread"], true);
    server.take().await;
    wait::until("the damage is noticed", wait::DEFAULT, async || {
        server.states().await == ["stored", "damaged", "stored"]
    })
    .await;
    server.take_inventory().await;
    assert!(machine.stored().contains(&earlier[0]));
    server.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn link_in_place_of_a_snapshot_is_reported() {
    let machine = Machine::new();
    let server = machine.start(&scheduled_storage("backups", KEEP_TWO)).await;
    let object = machine.object(&server.take().await, "snap");
    fs::remove_file(&object).unwrap();
    std::os::unix::fs::symlink("/nonexistent", object).unwrap();
    server.take_inventory().await;
    assert!(lost_issue(&server).await.is_some());
    server.stop().await;
}

fn local_file(machine: &Machine, id: &str) -> std::path::PathBuf {
    let name = format!("snapshots/{CLUSTER}-{id}.snap");
    machine.site.data().join(name)
}

#[tokio::test(flavor = "multi_thread")]
async fn lost_file_leads_to_a_check_of_its_copy() {
    let machine = Machine::new();
    let server = machine.start(&scheduled_storage("backups", KEEP_TWO)).await;
    let id = server.take().await;
    let object = machine.object(&id, "snap");
    fs::write(&object, fs::read(&object).unwrap().to_ascii_uppercase()).unwrap();
    fs::remove_file(local_file(&machine, &id)).unwrap();
    wait::until("the damage is noticed", wait::DEFAULT, async || {
        server.states().await == ["damaged"]
    })
    .await;
    server.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn download_of_a_lost_file_names_the_cause_and_the_stored_copy() {
    let machine = Machine::new();
    let server = machine.start(&scheduled_storage("backups", KEEP_TWO)).await;
    let id = server.take().await;
    let assert_refused = async |cause: &str| {
        let path = format!("/api/v1/snapshots/{id}/content");
        let request = server.console.running.get(&path);
        let response = request.bearer_auth(&server.console.admin).send().await;
        let problem = response.unwrap().text().await.unwrap();
        for expected in [cause, "stored in backups", "quorate snapshot fetch"] {
            assert!(problem.contains(expected), "{expected}: {problem}");
        }
    };
    fs::write(local_file(&machine, &id), "something else").unwrap();
    assert_refused("is damaged").await;
    fs::remove_file(local_file(&machine, &id)).unwrap();
    // A list waits for the check of changed files.
    server.snapshots().await;
    assert_refused("is missing").await;
    server.stop().await;
}
