//! Faults of programs that use hashicorp/raft.

use std::time::Duration;

use quorate_model::Kind;
use quorate_test_console::console::watching::{Console, act, driver, member};
use quorate_test_support::hashicorp_raft::{Nodes, TOKEN};
use serde_json::{Value, json};

use super::{Expected, explanation, wait_until_ok};

async fn leader(console: &Console) -> String {
    let is_agreed = |view: &Value| view["leader"]["status"] == "agreed";
    let view = console.wait_for_view("a leader", 60, is_agreed).await;
    view["leader"]["member"].as_str().unwrap().to_owned()
}

async fn can_write(nodes: &Nodes, id: &str) -> bool {
    let url = format!("{}/kv/probe", nodes.running[id].origin());
    let request = nodes.http.put(url).timeout(Duration::from_secs(5));
    let response = request.body("x").send().await;
    response.is_ok_and(|response| response.status().is_success())
}

/// The leader's state machine waits for a lock. Heartbeats continue, so it stays the leader, and every
/// write hangs. With few writes, it takes minutes until the queue is full and Raft itself stops.
///
/// <https://github.com/hashicorp/consul/issues/3700>
#[tokio::test(flavor = "multi_thread")]
async fn leader_that_applies_nothing_is_not_ok() {
    let mut nodes = Nodes::with_timeout("1s");
    let console = Console::start(Kind::Agent, driver(Kind::Agent, nodes.origins(), TOKEN)).await;
    for id in ["b", "c"] {
        let add = json!({ "action": "add_learner", "address": nodes.new_member(id) });
        console.done(&add).await;
        let in_sync = |view: &Value| member(view, id)["state"] == "in_step";
        console.wait_for_view("it is in sync", 60, in_sync).await;
        console.done(&act("promote", id)).await;
    }
    wait_until_ok(&console).await;
    let stuck = leader(&console).await;
    assert!(can_write(&nodes, &stuck).await);
    nodes.fault(&stuck, json!({ "freeze_apply": true })).await;
    nodes.load(1).await;
    assert!(!can_write(&nodes, &stuck).await);
    assert_eq!(nodes.raft_status(&stuck).await["stats"]["state"], "Leader");

    let expected = Expected {
        verdict: "at_risk",
        code: "member-fault|member-not-serving",
        words: &["apply|applied|applies", "restart"],
        wrong_words: &["Wait until it is in sync"],
    };
    let issue = explanation(&console, expected).await;
    assert_eq!(issue["member"], stuck.as_str());
    assert_eq!(issue["severity"], "critical");

    let port = nodes.kill(&stuck);
    nodes.restart(&stuck, port);
    wait_until_ok(&console).await;
    assert!(can_write(&nodes, &leader(&console).await).await);
    console.running.stop().await;
}
