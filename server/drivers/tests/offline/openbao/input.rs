//! Invalid responses of OpenBao: truncated, of wrong types, with absurd numbers, false, with
//! another clock, from another cluster.

use std::sync::Arc;

use quorate_driver_api::Driver;
use quorate_model::{Answer, Note, Observation};
use quorate_test_support::contract::{
    checks::{DEADLINE, claims, report},
    replay::{Replay, recording},
};
use serde_json::{Value, json};

use super::{driver, four_nodes};

const HEALTH: &str = "GET /v1/sys/health";
const LEADER: &str = "GET /v1/sys/leader";
const CONFIGURATION: &str = "GET /v1/sys/storage/raft/configuration";

fn body(name: &str) -> Value {
    recording(name)["response"]["body"].clone()
}

/// An invalid response of `n3` affects `n3` only.
async fn assert_invalid_response(
    driver: &Arc<dyn Driver>,
    replay: &Replay,
    line: &str,
    response: &str,
) {
    replay.set_body("n3", line, response);
    let observation = driver.observe(DEADLINE).await;
    let at = format!("{line}: {}", &response[..response.len().min(80)]);
    assert!(
        matches!(
            report(&observation, "n3").answer,
            Answer::InvalidResponse(_)
        ),
        "{at}: {:#?}",
        report(&observation, "n3")
    );
    assert_unchanged(&observation, &at);
    assert!(report(&observation, "n2").answered(), "{at}");
}

/// The cluster has the same members and one leader.
fn assert_unchanged(observation: &Observation, at: &str) {
    assert_eq!(claims(observation), ["n1"], "{at}");
    let members = &observation.membership.as_ref().unwrap().members;
    assert_eq!(members.len(), 4, "{at}");
    assert!(!observation.membership_remembered, "{at}");
}

#[tokio::test]
async fn openbao_invalid_response_affects_one_node() {
    let with = |name: &str, key: &str, value: Value| {
        let mut response = body(name);
        response[key] = value;
        response.to_string()
    };
    let server = |entry: Value| json!({ "data": { "config": { "servers": [entry] } } }).to_string();
    let half = |name: &str| {
        let whole = body(name).to_string();
        whole[..whole.len() / 2].to_owned()
    };
    let health = "health-standby";
    let leader = "sys-leader-at-standby";
    let none = ["", "null", "[]", "<html>", "{\"data\":"].map(str::to_owned);
    let of_each = [
        (
            HEALTH,
            vec![
                half(health),
                "{}".to_owned(),
                with(health, "sealed", json!("no")),
                with(health, "initialized", json!(1)),
                with(health, "version", json!("2.7\u{202e}2")),
                with(health, "cluster_id", json!("c".repeat(100_000))),
            ],
        ),
        (
            LEADER,
            vec![
                half(leader),
                with(leader, "is_self", json!("yes")),
                with(leader, "leader_address", json!(["http://127.0.0.1:1"])),
                with(leader, "raft_committed_index", json!(-1)),
                with(leader, "raft_committed_index", json!("many")),
                with(leader, "raft_applied_index", json!(1e300)),
            ],
        ),
        (
            CONFIGURATION,
            vec![
                half("configuration-leader"),
                "{}".to_owned(),
                r#"{"data":{"config":{"servers":7}}}"#.to_owned(),
                server(json!({ "node_id": 3, "address": "127.0.0.1:1" })),
                server(json!({ "node_id": "n3\n", "address": "127.0.0.1:1" })),
                server(json!({ "node_id": "n3", "address": "127.0.0.1:1", "voter": "yes" })),
                " ".repeat(3 * 1024 * 1024),
            ],
        ),
    ];
    for (line, response) in of_each {
        let replay = four_nodes().await;
        let driver = driver(&replay, "n1");
        driver.observe(DEADLINE).await;
        for response in none.iter().chain(&response) {
            assert_invalid_response(&driver, &replay, line, response).await;
        }
    }
}

#[tokio::test]
async fn openbao_accepts_largest_numbers() {
    let replay = four_nodes().await;
    let driver = driver(&replay, "n1");
    driver.observe(DEADLINE).await;
    let mut far = body("sys-leader-at-standby");
    far["leader_address"] = json!(replay.address("n1"));
    for key in ["raft_committed_index", "raft_applied_index"] {
        far[key] = json!(u64::MAX);
    }
    replay.set_body("n3", LEADER, &far.to_string());
    let state = "GET /v1/sys/storage/raft/autopilot/state";
    let mut absurd = body("autopilot-state");
    for (key, value) in [
        ("last_contact", json!("99999999999999999999h")),
        ("last_term", json!(u64::MAX)),
        ("last_index", json!(u64::MAX)),
    ] {
        absurd["data"]["servers"]["n2"][key] = value;
    }
    replay.set_body("n1", state, &absurd.to_string());
    let observation = driver.observe(DEADLINE).await;
    assert_unchanged(&observation, "absurd");
    let status = report(&observation, "n3").says.as_ref().unwrap();
    assert_eq!(status.last_index, Some(u64::MAX));
    for unreadable in ["{}", "7", "{\"data\":{\"servers\":[]}}", "{\"data\":"] {
        replay.set_body("n1", state, unreadable);
        assert_unchanged(&driver.observe(DEADLINE).await, unreadable);
    }
}

#[tokio::test]
async fn openbao_leader_claim_needs_own_configuration() {
    let replay = four_nodes().await;
    let driver = driver(&replay, "n1");
    driver.observe(DEADLINE).await;
    let mut lie = body("sys-leader-at-leader");
    lie["leader_address"] = json!(replay.address("n3"));
    replay.set_body("n3", LEADER, &lie.to_string());
    let observation = driver.observe(DEADLINE).await;
    assert_unchanged(&observation, "its own list names n1");
    // It also lies in its configuration. Now two members claim leadership, which the rules report
    // as disputed.
    let mut list = body("configuration-leader");
    for server in list["data"]["config"]["servers"].as_array_mut().unwrap() {
        server["leader"] = json!(server["node_id"] == "n3");
    }
    replay.set_body("n3", CONFIGURATION, &list.to_string());
    let observation = driver.observe(DEADLINE).await;
    assert!(
        claims(&observation).contains(&"n1"),
        "{:?}",
        claims(&observation)
    );
    assert_eq!(observation.membership.as_ref().unwrap().members.len(), 4);
}

#[tokio::test]
async fn openbao_clocks_may_differ_by_hours() {
    let replay = four_nodes().await;
    let driver = driver(&replay, "n1");
    let before = driver.observe(DEADLINE).await;
    for (node, recorded, off) in [
        ("n1", "health-leader", 3_600),
        ("n2", "health-standby", -3_600),
        ("n3", "health-standby", 36_000),
    ] {
        let mut response = body(recorded);
        response["server_time_utc"] = json!(response["server_time_utc"].as_i64().unwrap() + off);
        replay.set_body(node, HEALTH, &response.to_string());
    }
    let mut status = body("ha-status-leader").to_string();
    for port in [9200, 9210, 9220, 9230] {
        let name = format!("n{}", (port - 9200) / 10 + 1);
        let address = replay.address(&name).replace("http://", "");
        status = status.replace(&format!("127.0.0.1:{port}\""), &format!("{address}\""));
    }
    let status = status.replace("2026-11-21T05", "2026-11-21T23");
    replay.set_body("n1", "GET /v1/sys/ha-status", &status);
    let observation = driver.observe(DEADLINE).await;
    assert_unchanged(&observation, "hours off");
    assert_eq!(observation.membership, before.membership);
    // The time since the last contact grows while the test runs.
    let in_minutes = |observation: &Observation| -> Vec<_> {
        let members = observation.progress.values();
        let minutes = |ms: u64| ms / 60_000;
        members
            .map(|progress| {
                (
                    progress.last_index,
                    progress.healthy,
                    progress.last_contact_ms.map(minutes),
                )
            })
            .collect()
    };
    assert_eq!(in_minutes(&observation), in_minutes(&before));
    for node in &observation.nodes {
        assert!(node.answered(), "{node:?}");
        assert!(observation.taken_at.since(node.at) < 60_000, "{node:?}");
    }
}

#[tokio::test]
async fn openbao_never_merges_two_clusters() {
    let replay = four_nodes().await;
    let driver = driver(&replay, "n1");
    driver.observe(DEADLINE).await;
    let mut other = body("health-leader");
    other["cluster_id"] = json!("another-cluster");
    replay.set_body("n3", HEALTH, &other.to_string());
    let mut leads = body("sys-leader-at-leader");
    leads["leader_address"] = json!(replay.address("n3"));
    replay.set_body("n3", LEADER, &leads.to_string());
    let mut alone = body("configuration-leader");
    alone["data"]["config"]["servers"] =
        json!([{ "node_id": "n3", "address": "127.0.0.1:1", "leader": true, "voter": true }]);
    replay.set_body("n3", CONFIGURATION, &alone.to_string());
    let observation = driver.observe(DEADLINE).await;
    assert_unchanged(&observation, "two clusters");
    let response = |note: &Note| matches!(note, Note::TwoClusters { .. });
    assert!(
        observation.notes.iter().any(response),
        "{:?}",
        observation.notes
    );
}
