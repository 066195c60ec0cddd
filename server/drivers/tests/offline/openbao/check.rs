//! `quorate check` names what the token lacks.

use quorate_drivers::Diagnosis;
use quorate_test_support::contract::replay::{Replay, TOKEN};

use super::{driver, four_nodes};

const CAPABILITIES: &str = "POST /v1/sys/capabilities-self";

/// What `quorate check` reports about four nodes after `change`.
async fn diagnose_after(change: impl FnOnce(&Replay)) -> Vec<Diagnosis> {
    let replay = four_nodes().await;
    let seal = r#"{"type":"static","initialized":true,"sealed":false,"storage_type":"raft"}"#;
    replay.set_body("n1", "GET /v1/sys/seal-status", seal);
    change(&replay);
    driver(&replay, "n1").diagnose().await
}

#[track_caller]
fn problem<'a>(lines: &'a [Diagnosis], code: &str) -> &'a Diagnosis {
    let found = lines.iter().find(|line| line.code == code);
    let line = found.unwrap_or_else(|| panic!("no {code} in {lines:#?}"));
    assert!(!line.ok && line.hint.is_some(), "{line:?}");
    line
}

#[tokio::test]
async fn check_names_missing_policy() {
    // The recording uses a policy from before the driver read the autopilot state.
    let lines = diagnose_after(|_| ()).await;
    let line = problem(&lines, "permission-missing");
    assert!(
        line.text
            .contains("`read` on sys/storage/raft/autopilot/state")
    );
    let hint = line.hint.as_ref().unwrap();
    assert!(hint.contains(r#"capabilities = ["read"]"#), "{hint}");

    let granted = r#"{"data":{"sys/storage/raft/configuration":["read"],
        "sys/storage/raft/autopilot/state":["read"],"sys/ha-status":["read"],
        "sys/storage/raft/promote":["update"],"sys/storage/raft/demote":["update"],
        "sys/storage/raft/remove-peer":["update"],"sys/step-down":["update"],
        "sys/storage/raft/snapshot":["read"]}}"#;
    let lines = diagnose_after(|replay| replay.set_body("n1", CAPABILITIES, granted)).await;
    let line = problem(&lines, "permission-missing");
    assert!(line.text.contains("`sudo` on sys/step-down"), "{line:?}");
    let hint = line.hint.as_ref().unwrap();
    assert!(hint.contains(r#"["update", "sudo"]"#), "{hint}");
    assert!(lines.iter().all(|line| line.code != "permissions"));
}

#[tokio::test]
async fn check_reports_invalid_token() {
    let lines = diagnose_after(|replay| {
        for line in [
            "GET /v1/sys/storage/raft/configuration",
            "GET /v1/sys/storage/raft/autopilot/state",
            "GET /v1/sys/ha-status",
            "GET /v1/sys/storage/raft/promote?help=1",
            "GET /v1/sys/storage/raft/demote?help=1",
            CAPABILITIES,
        ] {
            replay.change("n1", line, "denied-read");
        }
    })
    .await;
    problem(&lines, "denied");
    problem(&lines, "rights-unknown");
    assert!(lines.iter().all(|line| line.code != "permissions"));
    assert!(!format!("{lines:?}").contains(TOKEN));
}

#[tokio::test]
async fn check_reports_unknown_token_capabilities() {
    let lines = diagnose_after(|replay| replay.change("n1", CAPABILITIES, "denied-read")).await;
    let line = problem(&lines, "rights-unknown");
    assert!(line.hint.as_ref().unwrap().contains("capabilities-self"));
    assert!(lines.iter().all(|line| line.code != "permissions"));
}
