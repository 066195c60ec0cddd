//! Recorded responses of OpenBao and Vault with one change each: the verdict is never `ok` without its
//! evidence, and no error is dropped.

use std::sync::Arc;

use quorate_driver_api::{Depth, Driver, PollContext};
use quorate_drivers::connect;
use quorate_model::{
    ClusterView, IssueCode, Kind, Note, Observation, Unseal, UnsealProgress, Verdict,
};
use quorate_test_support::contract::{
    checks::{DEADLINE, report},
    console_view::first_view_of,
    replay::{Replay, connection, recording},
};
use rand::{Rng as _, SeedableRng as _, rngs::StdRng};
use serde_json::{Value, json};

use super::four_nodes;
use crate::vault::{stop_forwarding, three_nodes};

const HEALTH: &str = "GET /v1/sys/health";
const LEADER: &str = "GET /v1/sys/leader";
const CONFIGURATION: &str = "GET /v1/sys/storage/raft/configuration";
const AUTOPILOT: &str = "GET /v1/sys/storage/raft/autopilot/state";
const HA_STATUS: &str = "GET /v1/sys/ha-status";
const CAPABILITIES: &str = "POST /v1/sys/capabilities-self";
const HELP: &str = "GET /v1/sys/storage/raft/promote?help=1";

/// The requests of a poll to the leader and to a standby.
const POLLED: [(&str, &str); 8] = [
    ("n1", HEALTH),
    ("n1", LEADER),
    ("n1", CONFIGURATION),
    ("n1", AUTOPILOT),
    ("n1", HA_STATUS),
    ("n2", HEALTH),
    ("n2", LEADER),
    ("n2", CONFIGURATION),
];

struct Recorded {
    kind: Kind,
    replay: Replay,
}

impl Recorded {
    async fn start(kind: Kind) -> Self {
        let replay = match kind {
            Kind::Vault => three_nodes().await,
            _ => four_nodes().await,
        };
        if kind == Kind::Vault {
            stop_forwarding(&replay);
        }
        let recorded = Self { kind, replay };
        let view = first_view_of(&recorded.driver().observe(DEADLINE).await);
        assert_eq!(view.verdict, Verdict::Ok, "{:#?}", view.issues);
        recorded
    }

    fn driver(&self) -> Arc<dyn Driver> {
        connect(connection(self.kind, vec![self.replay.address("n1")])).unwrap()
    }

    /// The view of a new driver while one response is changed.
    async fn view_with(&self, node: &str, line: &str, response: Value) -> ClusterView {
        let driver = self.driver();
        // Only the first poll reads the permissions.
        if POLLED.contains(&(node, line)) {
            driver.observe(DEADLINE).await;
        }
        self.replay.set_response(node, line, response);
        let view = first_view_of(&driver.observe(DEADLINE).await);
        let original = self.replay.response(node, line);
        self.replay.set_response(node, line, original);
        view
    }

    /// The fields without which nothing proves that all voters follow one leader.
    fn evidence(&self, node: &str, line: &str) -> &'static [&'static str] {
        match (node, line) {
            (_, HEALTH) => &["/initialized", "/sealed"],
            ("n1", LEADER) => &["/ha_enabled", "/is_self"],
            (_, LEADER) => &["/ha_enabled"],
            (_, CONFIGURATION) => &[
                "/data/config/servers/0/leader",
                "/data/config/servers/0/voter",
                "/data/config/servers/2/node_id",
                "/data/config/servers/2/address",
                "/data/config/servers/2/voter",
            ],
            // Standbys of Vault have no configuration of their own to show.
            (_, AUTOPILOT) if self.kind == Kind::Vault => &[
                "/data/leader",
                "/data/servers/n2/last_contact",
                "/data/servers/n3/last_contact",
            ],
            _ => &[],
        }
    }
}

/// Tries all mutations that remove evidence, and this share of the others.
async fn assert_needs_evidence(kind: Kind, share: f64) {
    let mut random = StdRng::seed_from_u64(quorate_test_support::seed());
    let recorded = Recorded::start(kind).await;
    let mut needed = 0;
    for (node, line) in POLLED {
        let response = recorded.replay.response(node, line);
        for (field, body) in crate::evidence::mutations(&response["body"]) {
            let is_within = |path: &&str| format!("{path}/").starts_with(&format!("{field}/"));
            let is_evidence = recorded.evidence(node, line).iter().any(is_within);
            needed += usize::from(is_evidence);
            if !is_evidence && !random.random_bool(share) {
                continue;
            }
            let mut changed = response.clone();
            changed["body"] = body;
            let view = recorded.view_with(node, line, changed).await;
            if view.verdict == Verdict::Ok {
                assert!(!is_evidence, "ok without {field} of {node} {line}");
                assert_eq!(
                    view.leader.member,
                    Some("n1".into()),
                    "{node} {line} {field}"
                );
                assert_eq!(view.quorum.participating, 3, "{node} {line} {field}");
            }
        }
    }
    assert!(needed >= 40, "only {needed} mutations removed evidence");
}

#[tokio::test]
async fn openbao_is_never_ok_without_evidence() {
    assert_needs_evidence(Kind::Openbao, 0.1).await;
}

mod full {
    use super::{Kind, assert_needs_evidence};

    #[tokio::test]
    async fn vault_is_never_ok_without_evidence() {
        assert_needs_evidence(Kind::Vault, 1.0).await;
    }

    #[tokio::test]
    async fn openbao_is_never_wrongly_ok_after_any_mutation() {
        assert_needs_evidence(Kind::Openbao, 1.0).await;
    }
}

#[tokio::test]
async fn unknown_errors_and_statuses_are_quoted_once() {
    const ERROR: &str = "the keyring has moved";
    for kind in [Kind::Openbao, Kind::Vault] {
        let recorded = Recorded::start(kind).await;
        for (node, line) in POLLED
            .into_iter()
            .chain([("n1", CAPABILITIES), ("n1", HELP)])
        {
            let error = |status: u16| json!({ "status": status, "body": { "errors": [ERROR] } });
            let mut other_status = recorded.replay.response(node, line);
            other_status["status"] = json!(599);
            for (response, quote) in [
                (error(500), ERROR),
                (error(400), ERROR),
                (error(200), ERROR),
                (other_status, "status 599"),
            ] {
                let at = format!("{kind:?} {node} {line} {}", response["status"]);
                let view = recorded.view_with(node, line, response).await;
                let quoting = view
                    .issues
                    .iter()
                    .filter(|issue| issue.text.contains(quote));
                assert_eq!(quoting.count(), 1, "{at}: {:#?}", view.issues);
                assert_ne!(view.verdict, Verdict::Ok, "{at}");
            }
        }
    }
}

#[tokio::test]
async fn redacted_facts_come_from_other_responses() {
    let Recorded { replay, .. } = &Recorded::start(Kind::Vault).await;
    for node in ["n1", "n2", "n3"] {
        for (line, field) in [(HEALTH, "version"), (LEADER, "leader_address")] {
            let mut response = replay.response(node, line);
            response["body"][field] = json!("");
            if line == LEADER {
                response["body"]["leader_cluster_address"] = json!("");
            }
            replay.set_response(node, line, response);
        }
    }
    let driver = connect(connection(Kind::Vault, vec![replay.address("n1")])).unwrap();
    driver.observe(DEADLINE).await;
    for depth in [Depth::Complete, Depth::Pulse] {
        let observation = driver.poll(depth, &PollContext::default(), DEADLINE).await;
        let view = first_view_of(&observation);
        assert_eq!(view.verdict, Verdict::Ok, "{:#?}", view.issues);
        let says = report(&observation, "n2").says.as_ref().unwrap();
        assert_eq!(says.names_leader, Some("n1".into()));
        assert_eq!(says.version.as_deref(), Some("1.13.0"));
    }
}

#[tokio::test]
async fn absent_autopilot_is_named_as_missing_evidence() {
    let recorded = Recorded::start(Kind::Openbao).await;
    recorded.replay.change("n1", AUTOPILOT, "help-unknown");
    let observation = recorded.driver().observe(DEADLINE).await;
    let is_named = |note: &Note| matches!(note, Note::EvidenceMissing { what, .. } if what.contains("contact"));
    assert!(observation.notes.iter().any(is_named), "{observation:#?}");
    assert_eq!(first_view_of(&observation).verdict, Verdict::Ok);
}

#[tokio::test]
async fn rate_limited_path_is_not_read_again() {
    let limited = json!({
        "status": 429,
        "headers": { "retry-after": "3000" },
        "body": { "errors": ["rate limit quota exceeded"] },
    });
    for (node, line) in POLLED {
        let recorded = Recorded::start(Kind::Openbao).await;
        let replay = &recorded.replay;
        let driver = recorded.driver();
        driver.observe(DEADLINE).await;
        replay.set_response(node, line, limited.clone());
        driver.observe(DEADLINE).await;
        let skipped = replay.requests().len();
        let view = first_view_of(&driver.observe(DEADLINE).await);
        let mut sent = replay.requests().into_iter().skip(skipped);
        assert!(
            !sent.any(|request| request.node == node && request.line == line),
            "{line}"
        );
        // The recorded policy lacks a permission.
        let codes = view.issues.iter().map(|issue| issue.code);
        let codes = codes.filter(|code| *code != IssueCode::MissingPermission);
        let codes: Vec<IssueCode> = codes.collect();
        assert_eq!(codes, [IssueCode::RateLimited], "{node} {line}");
        assert_ne!(view.verdict, Verdict::Ok, "{node} {line}");
    }
}

#[tokio::test]
async fn pulse_shows_progress_of_unsealing() {
    let recorded = Recorded::start(Kind::Openbao).await;
    let replay = &recorded.replay;
    let driver = recorded.driver();
    replay.change("n2", HEALTH, "health-sealed");
    replay.change("n2", LEADER, "sys-leader-sealed");
    driver.observe(DEADLINE).await;
    let progress = |observation: &Observation| report(observation, "n2").response.unseal;
    for (seal, entered, is_shown) in [
        ("shamir", 0, true),
        ("shamir", 1, true),
        ("transit", 1, false),
    ] {
        let mut response = recording("seal-status-sealed")["response"].clone();
        response["body"]["type"] = json!(seal);
        response["body"]["t"] = json!(3);
        response["body"]["progress"] = json!(entered);
        replay.set_response("n2", "GET /v1/sys/seal-status", response);
        let expected = Some(if is_shown {
            Unseal::Keys(UnsealProgress { entered, needed: 3 })
        } else {
            Unseal::Automatic
        });
        let observation = driver
            .poll(Depth::Pulse, &PollContext::default(), DEADLINE)
            .await;
        assert_eq!(progress(&observation), expected, "{seal}");
    }
}

#[tokio::test]
async fn pulse_does_not_repeat_membership_that_was_still_replicating() {
    let recorded = Recorded::start(Kind::Openbao).await;
    let replay = &recorded.replay;
    let driver = recorded.driver();
    driver.observe(DEADLINE).await;
    let differs = |note: &Note| matches!(note, Note::ViewsDiffer { .. });
    let current = replay.response("n2", CONFIGURATION);
    let mut before_promotion = current.clone();
    before_promotion["body"]["data"]["config"]["servers"][2]["voter"] = json!(false);
    replay.set_response("n2", CONFIGURATION, before_promotion);
    assert!(driver.observe(DEADLINE).await.notes.iter().any(differs));

    replay.set_response("n2", CONFIGURATION, current);
    let context = PollContext::default();
    let notes = driver.poll(Depth::Pulse, &context, DEADLINE).await.notes;
    assert!(!notes.iter().any(differs), "{notes:?}");

    let skipped = replay.requests().len();
    driver.poll(Depth::Pulse, &context, DEADLINE).await;
    let mut sent = replay.requests().into_iter().skip(skipped);
    assert!(!sent.any(|request| request.line == CONFIGURATION));
}
