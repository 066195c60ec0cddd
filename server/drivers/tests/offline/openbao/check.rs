//! What the token lacks is an issue or a line of `quorate check`, never both.

use quorate_driver_api::{Diagnosis, PollContext};
use quorate_model::{ClusterView, Issue, IssueCode};
use quorate_test_support::contract::{
    checks::DEADLINE,
    console_view::view_of,
    replay::{Replay, TOKEN},
};

use super::{driver, four_nodes};

const CAPABILITIES: &str = "POST /v1/sys/capabilities-self";

/// What `quorate check` reports about four nodes after `change`.
async fn diagnose_after(change: impl FnOnce(&Replay)) -> (Vec<Diagnosis>, ClusterView) {
    let replay = four_nodes().await;
    let seal = r#"{"type":"static","initialized":true,"sealed":false,"storage_type":"raft"}"#;
    replay.set_body("n1", "GET /v1/sys/seal-status", seal);
    change(&replay);
    let driver = driver(&replay, "n1");
    let lines = driver.diagnose(&PollContext::default()).await;
    (lines, view_of(&driver.observe(DEADLINE).await))
}

/// Expects an issue about this permission, and no line.
#[track_caller]
fn assert_lacks(lines: &[Diagnosis], view: &ClusterView, permission: &str) {
    let is_missing = |issue: &Issue| {
        issue.code == IssueCode::MissingPermission && issue.text.contains(permission)
    };
    assert!(view.issues.iter().any(is_missing), "{:#?}", view.issues);
    assert!(
        lines
            .iter()
            .all(|line| line.ok && line.code != "permissions")
    );
}

#[track_caller]
fn failed_line<'a>(lines: &'a [Diagnosis], code: &str) -> &'a Diagnosis {
    let found = lines.iter().find(|line| line.code == code);
    let line = found.unwrap_or_else(|| panic!("no {code} in {lines:#?}"));
    assert!(!line.ok && line.hint.is_some(), "{line:?}");
    line
}

#[tokio::test]
async fn check_names_missing_policy() {
    // The recording uses a policy from before the driver read the autopilot state.
    let (lines, view) = diagnose_after(|_| ()).await;
    assert_lacks(&lines, &view, "read on sys/storage/raft/autopilot/state");

    let granted = r#"{"data":{"sys/storage/raft/configuration":["read"],
        "sys/storage/raft/autopilot/state":["read"],"sys/ha-status":["read"],
        "sys/storage/raft/promote":["update"],"sys/storage/raft/demote":["update"],
        "sys/storage/raft/remove-peer":["update"],"sys/step-down":["update"],
        "sys/storage/raft/snapshot":["read"]}}"#;
    let (lines, view) = diagnose_after(|replay| replay.set_body("n1", CAPABILITIES, granted)).await;
    assert_lacks(&lines, &view, "sudo on sys/step-down");
}

#[tokio::test]
async fn check_reports_invalid_token() {
    let (lines, view) = diagnose_after(|replay| {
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
    let denied = view.issue(IssueCode::MemberDenied);
    assert!(denied.is_some(), "{:#?}", view.issues);
    assert!(
        lines
            .iter()
            .all(|line| line.ok && line.code != "permissions")
    );
    assert!(!format!("{lines:?}{view:?}").contains(TOKEN));
}

#[tokio::test]
async fn check_reports_unknown_token_capabilities() {
    let (lines, _) =
        diagnose_after(|replay| replay.change("n1", CAPABILITIES, "denied-read")).await;
    let line = failed_line(&lines, "rights-unknown");
    assert!(line.hint.as_ref().unwrap().contains("capabilities-self"));
    assert!(lines.iter().all(|line| line.code != "permissions"));
}
