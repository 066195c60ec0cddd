//! A voter of a hashicorp/raft program with the embedded agent returns at another address.

use quorate_model::Kind;
use quorate_test_console::console::watching::{Console, act, driver, member};
use quorate_test_support::hashicorp_raft::{Nodes, TOKEN};
use serde_json::{Value, json};

use crate::{moved_voter, moved_voter::NewAddress};

/// The ids of the voters in the node's own configuration, sorted.
async fn voters(nodes: &Nodes, id: &str) -> Vec<String> {
    let raft = nodes.raft_status(id).await;
    let servers = raft["servers"].as_array().unwrap().iter();
    let voters = servers.filter(|server| server["Suffrage"] == 0);
    let ids = voters.map(|server| server["ID"].as_str().unwrap().to_owned());
    let mut ids: Vec<String> = ids.collect();
    ids.sort();
    ids
}

#[tokio::test(flavor = "multi_thread")]
async fn report_a1_moved_voter_of_hashicorp_raft_does_not_count() {
    let mut nodes = Nodes::with_timeout("1s");
    // The voter's future address is a seed too, so its responses reach Quorate.
    nodes.new_member("elsewhere");
    let seeds = nodes.origins();
    let elsewhere = nodes.kill("elsewhere");
    let console = Console::start(Kind::Agent, driver(Kind::Agent, seeds, TOKEN)).await;
    for id in ["b", "c"] {
        let add = json!({ "action": "add_learner", "address": nodes.new_member(id) });
        console.done(&add).await;
        let in_sync = |view: &Value| member(view, id)["state"] == "in_step";
        console.wait_for_view("it is in sync", 60, in_sync).await;
        console.done(&act("promote", id)).await;
    }
    let agreed = |view: &Value| view["leader"]["status"] == "agreed";
    let view = console.wait_for_view("a leader", 60, agreed).await;
    let followers = ["a", "b", "c"].into_iter();
    let followers: Vec<&str> = followers
        .filter(|id| view["leader"]["member"] != *id)
        .collect();
    let [healthy, moved] = followers[..] else {
        panic!("{view}")
    };

    nodes.kill(moved);
    nodes.restart(moved, elsewhere);
    let view = moved_voter::wait_until_excluded(&console, moved, NewAddress::Known).await;
    let participation = &member(&view, moved)["participation"];
    assert_eq!(participation["reason"], "address-changed", "{view}");
    moved_voter::assert_removal_rejected(&console, healthy).await;
    assert_eq!(voters(&nodes, healthy).await, ["a", "b", "c"]);

    let start_empty = async |text: &str| {
        assert!(text.contains("with a new ID"), "{text}");
        nodes.kill(moved);
        Some(("d".to_owned(), nodes.new_member("d")))
    };
    moved_voter::repair_by_next_steps(&console, moved, &view, start_empty).await;
    assert_eq!(voters(&nodes, healthy).await.len(), 3);
    console.running.stop().await;
}
