//! What the test of a seal costs the leader.

use std::time::Duration;

use quorate_driver_api::RestartTest;
use quorate_model::Note;
use quorate_test_support::contract::checks::DEADLINE;

use super::{driver, four_nodes};

/// The number of snapshots that `test` requests, and the notes of the next poll.
async fn run(seal: &str, test: RestartTest) -> (usize, Vec<Note>) {
    let replay = four_nodes().await;
    let health = replay.response("n1", "GET /v1/sys/health");
    let status = serde_json::json!({
        "type": seal, "initialized": true, "sealed": false, "storage_type": "raft",
        "cluster_id": health["body"]["cluster_id"],
    });
    replay.set_body("n1", "GET /v1/sys/seal-status", &status.to_string());
    let driver = driver(&replay, "n1");
    driver.observe(DEADLINE).await;
    driver.test_restart(test).await;
    let mut requests = replay.requests();
    requests.retain(|request| request.line == "GET /v1/sys/storage/raft/snapshot");
    let observation = driver.observe(DEADLINE).await;
    (requests.len(), observation.notes)
}

#[tokio::test]
async fn overview_downloads_no_snapshot() {
    let max_age = Duration::ZERO;
    assert_eq!(run("transit", RestartTest::Preview { max_age }).await.0, 1);
    assert_eq!(run("transit", RestartTest::Overview).await.0, 0);
}

#[tokio::test]
async fn overview_finds_that_keys_are_needed() {
    let (_, notes) = run("shamir", RestartTest::Overview).await;
    assert!(notes.contains(&Note::ManualUnseal), "{notes:?}");
}
