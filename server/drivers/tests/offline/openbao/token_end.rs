//! The long renewal that finds the end of a stored token.

use quorate_driver_api::{Driver, PollContext};
use quorate_drivers::{ConnectionSettings, connect};
use quorate_model::Kind;
use quorate_test_support::contract::replay::{Replay, connection};
use serde_json::json;

use super::{driver, four_nodes};

const RENEW: &str = "POST /v1/auth/token/renew-self";

/// How many renewals one check sends for a one-hour token that has `ttl` left, if each gets `status`.
async fn renewals(replay: &Replay, driver: &dyn Driver, ttl: u64, status: u16) -> usize {
    let seal = r#"{"type":"static","initialized":true,"sealed":false,"storage_type":"raft"}"#;
    replay.set_body("n1", "GET /v1/sys/seal-status", seal);
    let token = json!({ "data": { "renewable": true, "ttl": ttl, "creation_ttl": 3_600 } });
    replay.set_body("n1", "GET /v1/auth/token/lookup-self", &token.to_string());
    replay.set_reply("n1", RENEW, status, r#"{"auth":{"lease_duration":3600}}"#);
    let earlier = replay.requests().len();
    driver.diagnose(&PollContext::default()).await;
    let requests = replay.requests();
    requests
        .iter()
        .skip(earlier)
        .filter(|request| request.line == RENEW)
        .count()
}

#[tokio::test]
async fn extended_token_is_set_back_by_a_later_check() {
    const EXTENDED: u64 = 32 * 24 * 3_600;
    let replay = four_nodes().await;
    let driver = driver(&replay, "n1");
    // The extension takes effect despite its error.
    assert_eq!(renewals(&replay, &*driver, 3_600, 500).await, 2);
    assert_eq!(renewals(&replay, &*driver, EXTENDED, 500).await, 1);
    assert_eq!(renewals(&replay, &*driver, EXTENDED, 200).await, 1);
    assert_eq!(renewals(&replay, &*driver, 3_600, 200).await, 2);
    // This extension is somebody else's.
    assert_eq!(renewals(&replay, &*driver, EXTENDED, 200).await, 0);
}

#[tokio::test]
async fn read_only_makes_only_ordinary_renewals() {
    let replay = four_nodes().await;
    let read_only = ConnectionSettings {
        read_only: true,
        ..connection(Kind::Openbao, vec![replay.address("n1")])
    };
    let driver = connect(read_only).unwrap();
    assert_eq!(renewals(&replay, &*driver, 3_600, 200).await, 0);
    assert_eq!(renewals(&replay, &*driver, 1_000, 200).await, 1);
}
