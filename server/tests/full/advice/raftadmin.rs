//! Preview notes of raftadmin.

use std::time::Duration;

use quorate_drivers::{ConnectionSettings, connect};
use quorate_model::Kind;
use quorate_test_console::console::watching::{Console, act, member};
use quorate_test_support::raftadmin::Nodes;
use serde_json::json;

#[tokio::test(flavor = "multi_thread")]
async fn removed_raftadmin_member_rejoins_under_new_id() {
    let mut nodes = Nodes::with_stable_leader();
    let connection = ConnectionSettings {
        change_timeout: Duration::from_secs(15),
        ..ConnectionSettings::new("real", Kind::Raftadmin, nodes.seeds())
    };
    let console = Console::start(Kind::Raftadmin, connect(connection).unwrap()).await;
    let address = nodes.new_member("b");
    let add = json!({ "action": "add_learner", "address": address, "member": "b" });
    let notes = console.preview(&add).await["notes"].clone();
    let empty =
        format!("The new node must already run at {address}, with an empty data directory.");
    assert_eq!(notes[0], json!(empty));
    console.done(&add).await;

    let notes = console.preview(&act("remove", "b")).await["notes"].clone();
    console.done(&act("remove", "b")).await;
    let stop = "Afterwards, stop the process of b and delete its data.";
    let back = "To add it again later, empty its data directory first and give it a new ID, not b.";
    assert_eq!(notes, json!([stop, back]));
    nodes.kill("b");
    std::fs::remove_dir_all(nodes.dir.path().join("b")).unwrap();
    let address = nodes.new_member("c");
    let add = json!({ "action": "add_learner", "address": address, "member": "c" });
    console.done(&add).await;
    console
        .wait_for_view("c is in sync", 60, |view| {
            member(view, "c")["state"] == "in_step"
        })
        .await;
    console.running.stop().await;
}
