//! The contract on recorded responses, and the outcome of each recorded response to a change.

use std::collections::BTreeMap;

use quorate_driver_api::{Applied, Depth, PollContext};
use quorate_model::{Action, Answer, Kind, Note, Role, Verb, capability};
use quorate_test_support::contract::{
    checks::{self, DEADLINE, ExpectedCluster, apply, claims, report, role},
    replay::{Replay, TOKEN},
};

use super::{driver, four_nodes};

#[tokio::test]
async fn openbao_recordings_keep_contract_from_any_seed() {
    let replay = four_nodes().await;
    for seed in ["n1", "n2", "n4"] {
        let driver = driver(&replay, seed);
        checks::assert_reports_healthy_cluster(&driver, &ExpectedCluster::of_four("n1")).await;
        let observation = driver.observe(DEADLINE).await;
        assert_eq!(observation.kind, Kind::Openbao);
        assert_eq!(observation.version.as_deref(), Some("2.7.2"));
        let n4 = observation
            .membership
            .as_ref()
            .unwrap()
            .member(&"n4".into())
            .unwrap();
        assert_eq!(n4.api_address, Some(replay.address("n4")));
        assert_eq!(
            report(&observation, "n1")
                .says
                .as_ref()
                .unwrap()
                .term
                .unwrap()
                .0,
            3
        );
        // The recording says 1265 ms; reading it takes some more.
        let contact = observation.progress[&"n2".into()].last_contact_ms;
        assert!((1_265..60_000).contains(&contact.unwrap()), "{contact:?}");
        let transfer = capability::of(&observation.capabilities, Verb::Transfer).unwrap();
        assert!(transfer.supported && !transfer.target);
    }
}

#[tokio::test]
async fn sends_token_to_members_only_when_needed() {
    let replay = four_nodes().await;
    driver(&replay, "n1").observe(DEADLINE).await;
    for request in replay.requests() {
        let open = ["sys/health", "sys/leader"]
            .iter()
            .any(|path| request.line.contains(path));
        let expected = (!open).then(|| TOKEN.to_owned());
        assert_eq!(
            request.token, expected,
            "{} to {}",
            request.line, request.node
        );
    }
}

/// The received requests since the first `skipped`, without those that OpenBao does not log.
fn logged_requests(replay: &Replay, skipped: usize) -> Vec<String> {
    let requests = replay.requests().into_iter().skip(skipped);
    let logged = requests.filter(|request| request.token.is_some());
    logged
        .map(|request| format!("{} {}", request.node, request.line))
        .collect()
}

#[tokio::test]
async fn pulse_sends_two_unlogged_requests_per_node() {
    let replay = four_nodes().await;
    let driver = driver(&replay, "n1");
    driver.observe(DEADLINE).await;
    let complete = driver.observe(DEADLINE).await;
    // The details are recent, so evidence needs no request either.
    for depth in [Depth::Pulse, Depth::Evidence] {
        let skipped = replay.requests().len();
        let pulse = driver.poll(depth, &PollContext::default(), DEADLINE).await;
        assert_eq!(replay.requests().len(), skipped + 8);
        assert_eq!(logged_requests(&replay, skipped), [""; 0]);
        assert_eq!(pulse.membership, complete.membership);
        assert_eq!(pulse.notes, complete.notes);
        assert_eq!(pulse.capabilities, complete.capabilities);
        for id in ["n1", "n2", "n3", "n4"] {
            let renewed = report(&pulse, id);
            let last = report(&complete, id);
            assert_eq!(renewed.says, last.says);
            assert_eq!(renewed.answer, last.answer);
            assert!(renewed.at > last.at, "{id}");
        }
    }
}

#[tokio::test]
async fn pulse_with_a_change_becomes_complete() {
    let replay = four_nodes().await;
    let driver = driver(&replay, "n1");
    driver.observe(DEADLINE).await;
    driver.observe(DEADLINE).await;
    replay.change("n2", "GET /v1/sys/health", "health-sealed");
    let skipped = replay.requests().len();
    let observation = driver
        .poll(Depth::Pulse, &PollContext::default(), DEADLINE)
        .await;
    assert_eq!(report(&observation, "n2").answer, Answer::Sealed);
    let configuration = "n1 GET /v1/sys/storage/raft/configuration".to_owned();
    assert!(logged_requests(&replay, skipped).contains(&configuration));
}

#[tokio::test]
async fn reports_pending_promotion_and_demotion() {
    let replay = four_nodes().await;
    let driver = driver(&replay, "n1");
    let line = "GET /v1/sys/storage/raft/autopilot/state";
    let pending_role = |observation: &quorate_model::Observation, id: &str| {
        observation
            .membership
            .as_ref()
            .unwrap()
            .member(&id.into())
            .unwrap()
            .wanted_role
    };
    replay.change("n1", line, "autopilot-state-promotion-pending");
    assert_eq!(
        pending_role(&driver.observe(DEADLINE).await, "n4"),
        Some(Role::Voter)
    );
    replay.change("n1", line, "autopilot-state-demotion-pending");
    let observation = driver.observe(DEADLINE).await;
    assert_eq!(pending_role(&observation, "n1"), Some(Role::Learner));
    assert_eq!(role(&observation, "n1"), Some(Role::Voter));
}

#[tokio::test]
async fn accident_16_ignores_claim_of_removed_leader() {
    let replay = four_nodes().await;
    let driver = driver(&replay, "n1");
    driver.observe(DEADLINE).await;
    // n4 has a configuration without itself and claims leadership.
    replay.change("n4", "GET /v1/sys/leader", "removed-ex-leader-sys-leader");
    replay.change("n4", "GET /v1/sys/health", "health-leader");
    for node in ["n1", "n2", "n3", "n4"] {
        let line = "GET /v1/sys/storage/raft/configuration";
        replay.change(node, line, "removed-node-configuration");
    }
    let observation = driver.observe(DEADLINE).await;
    assert!(
        !claims(&observation).contains(&"n4"),
        "{:?}",
        claims(&observation)
    );
    assert_eq!(role(&observation, "n4"), None);
    let removed = |note: &Note| matches!(note, Note::RemovedStillRunning { member, .. } if member.as_str() == "n4");
    assert!(
        observation.notes.iter().any(removed),
        "{:?}",
        observation.notes
    );
}

#[tokio::test]
async fn accident_21_ignores_dead_leader_named_by_standbys() {
    let replay = four_nodes().await;
    let driver = driver(&replay, "n2");
    driver.observe(DEADLINE).await;
    for node in ["n2", "n3", "n4"] {
        replay.change(node, "GET /v1/sys/leader", "no-quorum-sys-leader-stale");
        replay.change(
            node,
            "GET /v1/sys/storage/raft/autopilot/state",
            "no-quorum-autopilot-redirect",
        );
    }
    replay.change("n1", "GET /v1/sys/health", "health-sealed");
    let observation = driver.observe(DEADLINE).await;
    assert_eq!(claims(&observation), [""; 0]);
    assert_eq!(report(&observation, "n1").answer, Answer::Sealed);
    assert_eq!(role(&observation, "n1"), Some(Role::Voter));
}

#[tokio::test]
async fn reports_denied_and_uninitialized_nodes() {
    let replay = four_nodes().await;
    let driver = driver(&replay, "n1");
    driver.observe(DEADLINE).await;
    replay.change(
        "n2",
        "GET /v1/sys/storage/raft/configuration",
        "denied-read",
    );
    replay.change("n3", "GET /v1/sys/health", "health-uninitialized");
    let observation = driver.observe(DEADLINE).await;
    assert!(matches!(
        report(&observation, "n2").answer,
        Answer::Denied(_)
    ));
    assert_eq!(report(&observation, "n3").answer, Answer::NotStarted);
}

#[tokio::test]
async fn maps_recorded_change_responses_to_outcomes() {
    let replay = four_nodes().await;
    let driver = driver(&replay, "n1");
    let dir = tempfile::tempdir().unwrap();
    let cases: BTreeMap<&'static str, Option<&str>> = BTreeMap::from([
        ("promote-nonvoter", None),
        ("promote-voter", Some("already-voter")),
        ("promote-unknown", Some("member-unknown")),
        ("promote-no-id", Some("refused-by-backend")),
        ("demote-nonvoter", Some("already-learner")),
        ("no-quorum-promote", Some("no-leader")),
        ("standby-redirect", Some("no-leader")),
        ("denied-read", Some("denied")),
        ("no-token", Some("denied")),
        ("configuration-sealed", Some("sealed")),
        ("help-unknown", Some("not-supported")),
    ]);
    for (name, code) in cases {
        replay.change("n1", "POST /v1/sys/storage/raft/promote", name);
        let outcome = apply(
            &driver,
            Action::Promote {
                member: "n4".into(),
            },
            dir.path(),
        )
        .await;
        match (outcome, code) {
            (Applied::Accepted(receipt), None) => assert!(receipt.deferred, "{name}"),
            (Applied::Refused { code: found, .. }, Some(code)) => assert_eq!(found, code, "{name}"),
            (other, _) => panic!("{name}: {other:?}"),
        }
    }
    // Raft shut down during the request. The entry may or may not be in the log.
    replay.change(
        "n1",
        "POST /v1/sys/storage/raft/promote",
        "removed-ex-leader-write",
    );
    let outcome = apply(
        &driver,
        Action::Promote {
            member: "n4".into(),
        },
        dir.path(),
    )
    .await;
    assert!(matches!(outcome, Applied::Unknown { .. }), "{outcome:?}");
}

#[tokio::test]
async fn rejects_snapshot_without_leader() {
    let replay = four_nodes().await;
    let driver = driver(&replay, "n1");
    let dir = tempfile::tempdir().unwrap();
    let line = "GET /v1/sys/storage/raft/snapshot";
    for (name, expected) in [
        ("no-quorum-promote", "no-leader"),
        ("configuration-sealed", "sealed"),
        ("denied-read", "denied"),
    ] {
        replay.change("n1", line, name);
        let outcome = apply(&driver, Action::Snapshot, dir.path()).await;
        let Applied::Refused { code, text, .. } = outcome else {
            panic!("{name}: {outcome:?}")
        };
        assert_eq!(code, expected, "{text}");
        assert_eq!(std::fs::read_dir(dir.path()).unwrap().count(), 0);
    }
}

#[tokio::test]
async fn change_receipt_contains_no_secret() {
    let replay = four_nodes().await;
    let driver = driver(&replay, "n1");
    let dir = tempfile::tempdir().unwrap();
    let outcome = apply(
        &driver,
        Action::Promote {
            member: "n4".into(),
        },
        dir.path(),
    )
    .await;
    let Applied::Accepted(receipt) = &outcome else {
        panic!("{outcome:?}")
    };
    assert_eq!(receipt.exchange.sent["body"]["server_id"], "n4");
    assert_eq!(receipt.exchange.received["status"], 204);
    assert!(!format!("{outcome:?}").contains(TOKEN));
}
