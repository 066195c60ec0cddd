//! The contract on recorded responses of Vault, as far as the free edition supports it.

use quorate_drivers::connect;
use quorate_model::{Answer, Kind};
use quorate_test_support::contract::{
    checks::{DEADLINE, claims, report},
    replay::{RecordedResponses, Replay, connection},
    vault::{assert_is_vault, assert_members_and_leader, assert_rejects_unsupported_verbs},
};

const CONFIGURATION: &str = "GET /v1/sys/storage/raft/configuration";

fn lines(rows: &[(&str, &str)]) -> RecordedResponses {
    let at = |name: &str| -> &'static str { format!("vault-1.13.0/{name}").leak() };
    let rows = rows
        .iter()
        .map(|(line, name)| ((*line).to_owned(), at(name)));
    rows.collect()
}

pub(crate) async fn three_nodes() -> Replay {
    let leader = lines(&[
        ("GET /v1/sys/health", "health-leader"),
        ("GET /v1/sys/leader", "sys-leader-at-leader"),
        (CONFIGURATION, "configuration-leader"),
        (
            "GET /v1/sys/storage/raft/autopilot/state",
            "autopilot-state",
        ),
        ("GET /v1/sys/ha-status", "ha-status-leader"),
        ("GET /v1/sys/storage/raft/promote?help=1", "help-promote"),
        ("GET /v1/sys/storage/raft/demote?help=1", "help-promote"),
        (
            "GET /v1/sys/storage/raft/remove-peer?help=1",
            "help-remove-peer",
        ),
        (
            "POST /v1/sys/capabilities-self",
            "capabilities-self-operator",
        ),
        ("POST /v1/sys/storage/raft/promote", "promote"),
        ("POST /v1/sys/step-down", "step-down"),
    ]);
    // A standby forwards all other requests to the leader.
    let mut standby = leader.clone();
    standby.extend(lines(&[
        ("GET /v1/sys/health", "health-standby"),
        ("GET /v1/sys/leader", "sys-leader-at-standby"),
        (CONFIGURATION, "configuration-relayed"),
    ]));
    Replay::start(vec![
        ("n1", 9200, leader),
        ("n2", 9210, standby.clone()),
        ("n3", 9220, standby),
    ])
    .await
}

/// From now on standbys do not forward requests to the leader.
pub(crate) fn stop_forwarding(replay: &Replay) {
    for standby in ["n2", "n3"] {
        replay.change(standby, CONFIGURATION, "vault-1.13.0/configuration-alone");
    }
}

#[tokio::test]
async fn reports_recorded_vault_from_any_seed() {
    for (seed, kind) in [
        ("n1", Kind::Openbao),
        ("n2", Kind::Openbao),
        ("n3", Kind::Vault),
    ] {
        let replay = three_nodes().await;
        let driver = connect(connection(kind, vec![replay.address(seed)])).unwrap();
        driver.observe(DEADLINE).await;
        // A standby's copy of the leader's response does not count as its own status.
        assert_members_and_leader(&driver.observe(DEADLINE).await, &["n1", "n2", "n3"], "n1");
        stop_forwarding(&replay);
        let observation = driver.observe(DEADLINE).await;
        assert_members_and_leader(&observation, &["n1", "n2", "n3"], "n1");
        assert_is_vault(&observation, "1.13.0");
        let dir = tempfile::tempdir().unwrap();
        assert_rejects_unsupported_verbs(&driver, dir.path()).await;
    }
}

#[tokio::test]
async fn silent_vault_leader_silences_no_standby() {
    let replay = three_nodes().await;
    let driver = connect(connection(Kind::Vault, vec![replay.address("n2")])).unwrap();
    driver.observe(DEADLINE).await;
    stop_forwarding(&replay);
    replay.mute("n1");
    let observation = driver.observe(DEADLINE).await;
    assert!(matches!(
        report(&observation, "n1").answer,
        Answer::Silent(_)
    ));
    for standby in ["n2", "n3"] {
        let status = report(&observation, standby).says.as_ref();
        assert!(report(&observation, standby).answered(), "{observation:#?}");
        assert_eq!(status.unwrap().names_leader, Some("n1".into()));
    }
    assert_eq!(claims(&observation), [""; 0]);
    assert!(observation.membership_remembered);
}
