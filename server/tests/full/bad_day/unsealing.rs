//! An addition asks to unseal the new node only while its checks pass.

use std::process::Command;

use quorate_model::Kind;
use quorate_test_console::console::watching::act;
use quorate_test_support::openbao::Cluster;
use serde_json::json;

use super::{
    text, usual_shape,
    waiting_changes::{add, stop_waiting, until_waiting_for, with_fresh_node},
    watch,
};

#[tokio::test(flavor = "multi_thread")]
async fn lost_voter_withdraws_request_to_unseal() {
    let mut cluster = Cluster::start(usual_shape(Kind::Openbao)).await;
    let console = watch(Kind::Openbao, &cluster).await;
    let address = cluster.fresh_clone("n4", "n2").await;
    let addition = json!({ "action": "add_learner", "address": address });
    let id = console.accepted(&addition).await;
    until_waiting_for(&console, &id, "Unseal it now").await;

    cluster.node_mut("n3").kill();
    let warning = format!("Do not unseal {address} now. Without n3,");
    until_waiting_for(&console, &id, &warning).await;
    let remove = act("remove", "n3");
    let checks = console.preview(&remove).await["checks"].to_string();
    assert!(checks.contains("you can stop waiting"), "{checks}");

    let change = stop_waiting(&console, &id).await;
    assert!(!text(&change["outcome"]).contains("Unseal"), "{change}");
    console.done(&remove).await;
    assert_eq!(cluster.members("n1").await.len(), 2);
    console.running.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn restarted_node_joins_with_printed_command() {
    let (mut cluster, address) = with_fresh_node().await;
    let (console, id) = add(&cluster, &address).await;
    let notes = stop_waiting(&console, &id).await["notes"].to_string();
    assert!(notes.contains("Restart it and add it again."), "{notes}");

    cluster.node_mut("n2").kill();
    cluster.node_mut("n2").start();
    cluster.wait_for_response("n2").await;
    let addition = json!({ "action": "add_learner", "address": address });
    let id = console.accepted(&addition).await;
    until_waiting_for(&console, &id, "Unseal it now").await;

    let change = console.change(&id).await;
    let (_, command) = text(&change["waiting_for"]).split_once("seal: ").unwrap();
    // The command prompts for the key. The node accepts it only after the leader's challenge.
    let command = format!("{command} \"$KEY\"");
    let is_unsealed = async |cluster: &Cluster| {
        Command::new("/bin/sh")
            .args(["-c", &command])
            .env("PATH", cluster.nodes[0].program.parent().unwrap())
            .env("HOME", "/nonexistent")
            .env("KEY", cluster.unseal_key.as_ref().unwrap())
            .output()
            .unwrap();
        matches!(cluster.health("n2").await, Some(200 | 429))
    };
    cluster.until("n2 is unsealed", 60, is_unsealed).await;
    let change = console.end(&id).await;
    assert_eq!(change["state"], "succeeded", "{change}");
    console.running.stop().await;
}
