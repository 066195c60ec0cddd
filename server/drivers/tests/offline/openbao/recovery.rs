//! Probes and the operations of a recovery.

use std::{sync::Arc, time::Duration};

use quorate_driver_api::{Applied, Driver};
use quorate_drivers::{ConnectionSettings, connect};
use quorate_model::{Kind, NodeState, RecoveryOperation};
use quorate_test_base::{ports, wait};
use quorate_test_support::contract::{
    checks::DEADLINE,
    recovery::{recover, refusal_code},
    replay::{Replay, connection},
};

use super::{driver, four_nodes};

const WRITE: &str = "POST /v1/cubbyhole/quorate-recovery";
const READ: &str = "GET /v1/cubbyhole/quorate-recovery";
const LOOKUP: &str = "POST /v1/sys/wrapping/lookup";
const GONE: &str = r#"{"errors":["wrapping token is not valid or does not exist"]}"#;
const RESTORE: &str = "POST /v1/sys/storage/raft/snapshot";
const AUTOPILOT: &str = "GET /v1/sys/storage/raft/autopilot/configuration";

/// A cluster whose leader accepts a restore, and keeps the marker.
async fn restorable() -> Replay {
    let replay = four_nodes().await;
    replay.set_reply("n1", WRITE, 204, "");
    replay.set_body("n1", READ, r#"{"wrap_info":{"token":"marker","ttl":600}}"#);
    replay.set_body("n1", LOOKUP, r#"{"data":{"creation_ttl":600}}"#);
    replay.set_reply("n1", RESTORE, 204, "");
    replay.change("n1", AUTOPILOT, "autopilot-configuration-default");
    replay
}

fn with_timeout(replay: &Replay, change_timeout: Duration) -> Arc<dyn Driver> {
    connect(ConnectionSettings {
        change_timeout,
        ..connection(Kind::Openbao, vec![replay.address("n1")])
    })
    .unwrap()
}

async fn restore(driver: &Arc<dyn Driver>, leader: &str) -> Applied {
    let snapshot = "a".to_owned();
    recover(driver, RecoveryOperation::Restore { snapshot }, leader).await
}

fn restores(replay: &Replay) -> usize {
    let requests = replay.requests();
    requests
        .iter()
        .filter(|request| request.line == RESTORE)
        .count()
}

#[tokio::test]
async fn probe_reports_each_state_of_a_node() {
    let replay = four_nodes().await;
    let driver = driver(&replay, "n2");
    replay.change("n2", "GET /v1/sys/health", "health-sealed");
    replay.change("n3", "GET /v1/sys/health", "health-uninitialized");
    replay.change(
        "n4",
        "GET /v1/sys/storage/raft/configuration",
        "denied-read",
    );
    let leader = driver.probe(&replay.address("n1"), DEADLINE).await;
    assert_eq!(leader.state, NodeState::Running);
    assert_eq!((&leader.id, leader.members.len()), (&Some("n1".into()), 4));
    assert_eq!(leader.leader, leader.id);
    let denied = driver.probe(&replay.address("n4"), DEADLINE).await;
    assert_eq!(denied.state, NodeState::Denied);
    assert!(denied.cluster_id.is_some() && denied.index.is_some());
    replay.set_reply("n1", "GET /v1/sys/health", 502, "<html>");
    for (address, state) in [
        (replay.address("n1"), NodeState::Listening),
        (replay.address("n2"), NodeState::Sealed),
        (replay.address("n3"), NodeState::Empty),
        (
            format!("http://127.0.0.1:{}", ports::reserve()),
            NodeState::Stopped,
        ),
    ] {
        assert_eq!(driver.probe(&address, DEADLINE).await.state, state);
    }
    assert_eq!(driver.cluster_id(), None);
}

#[tokio::test]
async fn restore_is_never_sent_to_a_standby() {
    let replay = restorable().await;
    let outcome = restore(&driver(&replay, "n1"), "n2").await;
    assert_eq!(refusal_code(&outcome), "not-leader");
    assert_eq!(restores(&replay), 0);
}

#[tokio::test]
async fn restore_is_unknown_while_the_marker_exists() {
    let replay = restorable().await;
    let outcome = restore(&with_timeout(&replay, Duration::from_millis(500)), "n1").await;
    assert!(matches!(outcome, Applied::Unknown { .. }), "{outcome:?}");
    assert_eq!(restores(&replay), 1);
}

#[tokio::test]
async fn other_errors_of_the_lookup_prove_no_restore() {
    for (status, error) in [
        (403, "permission denied"),
        (503, "Vault is sealed"),
        (400, "failed to parse JSON input"),
    ] {
        let replay = restorable().await;
        let driver = with_timeout(&replay, Duration::from_secs(1));
        let fail = async {
            let count = || async { restores(&replay) };
            wait::for_value("the snapshot arrives", 30, count, |count| *count > 0).await;
            replay.set_reply(
                "n1",
                LOOKUP,
                status,
                &format!(r#"{{"errors":["{error}"]}}"#),
            );
        };
        let (outcome, ()) = tokio::join!(restore(&driver, "n1"), fail);
        assert!(matches!(outcome, Applied::Unknown { .. }), "{outcome:?}");
    }
}

#[tokio::test]
async fn expired_marker_proves_no_restore() {
    let replay = restorable().await;
    replay.set_body("n1", READ, r#"{"wrap_info":{"token":"marker","ttl":1}}"#);
    let driver = driver(&replay, "n1");
    let expire = async {
        let count = || async { restores(&replay) };
        wait::for_value("the snapshot arrives", 30, count, |count| *count > 0).await;
        tokio::time::sleep(Duration::from_secs(1)).await;
        replay.set_reply("n1", LOOKUP, 400, GONE);
    };
    let (outcome, ()) = tokio::join!(restore(&driver, "n1"), expire);
    let is_unknown = matches!(&outcome, Applied::Unknown { text, .. } if text.contains("expired"));
    assert!(is_unknown, "{outcome:?}");
}

#[tokio::test]
async fn restore_is_not_sent_without_a_marker() {
    let replay = restorable().await;
    replay.set_reply("n1", LOOKUP, 400, GONE);
    let outcome = restore(&driver(&replay, "n1"), "n1").await;
    assert_eq!(refusal_code(&outcome), "marker-not-written");
    assert_eq!(restores(&replay), 0);
}

#[tokio::test]
async fn restore_reports_changed_autopilot_settings() {
    let replay = restorable().await;
    let driver = driver(&replay, "n1");
    let apply_snapshot = async {
        let count = || async { restores(&replay) };
        wait::for_value("the snapshot arrives", 30, count, |count| *count > 0).await;
        let mut settings = replay.response("n1", AUTOPILOT);
        settings["body"]["data"]["min_quorum"] = 3.into();
        replay.set_response("n1", AUTOPILOT, settings);
        replay.set_reply("n1", LOOKUP, 400, GONE);
    };
    let (outcome, ()) = tokio::join!(restore(&driver, "n1"), apply_snapshot);
    let Applied::Accepted(receipt) = outcome else {
        panic!("{outcome:?}")
    };
    let note = receipt.note.unwrap();
    assert!(note.contains("min-quorum from 0 to 3"), "{note}");
    let options = format!("set-config -address={} -min-quorum=0", replay.address("n1"));
    assert!(note.ends_with(&options), "{note}");
}

#[tokio::test]
async fn upload_that_the_listener_cuts_off_names_the_setting() {
    let replay = restorable().await;
    let cut = r#"{"errors":["1 error occurred:\n\t* failed to read snapshot file: failed to read or write snapshot data: read tcp 10.0.0.1:8200->10.0.0.9:41234: i/o timeout\n\n"]}"#;
    replay.set_reply("n1", RESTORE, 500, cut);
    let outcome = restore(&driver(&replay, "n1"), "n1").await;
    let Applied::Refused { text, .. } = outcome else {
        panic!("{outcome:?}")
    };
    assert!(text.contains("http_read_timeout"), "{text}");
}

#[tokio::test]
async fn refused_restore_is_not_forced() {
    let replay = restorable().await;
    let driver = driver(&replay, "n1");
    for (status, error, code) in [
        (403, "permission denied", "denied"),
        (400, "could not verify hash file", "other-keys"),
    ] {
        replay.set_reply(
            "n1",
            RESTORE,
            status,
            &format!(r#"{{"errors":["{error}"]}}"#),
        );
        assert_eq!(refusal_code(&restore(&driver, "n1").await), code);
    }
    assert_eq!(restores(&replay), 2);
    assert!(
        replay
            .requests()
            .iter()
            .all(|request| !request.line.contains("force"))
    );
}

#[tokio::test]
async fn save_reads_only_from_the_named_member() {
    let replay = four_nodes().await;
    let operation = RecoveryOperation::Save {
        member: "n2".into(),
        address: replay.address("n3"),
    };
    let outcome = recover(&driver(&replay, "n1"), operation, "n1").await;
    assert_eq!(refusal_code(&outcome), "source-unavailable");
}

#[tokio::test]
async fn verify_requires_a_write_and_its_deletion() {
    let replay = restorable().await;
    let driver = with_timeout(&replay, Duration::from_secs(1));
    let outcome = recover(&driver, RecoveryOperation::Verify, "n1").await;
    assert_eq!(refusal_code(&outcome), "not-verified");
    replay.set_reply("n1", "DELETE /v1/cubbyhole/quorate-recovery", 204, "");
    let outcome = recover(&driver, RecoveryOperation::Verify, "n1").await;
    assert!(matches!(outcome, Applied::Accepted(_)), "{outcome:?}");
}
