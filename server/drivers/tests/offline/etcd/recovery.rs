//! Probes and the operations of a recovery. The recordings of two versions are the cluster before and after it.

use std::{sync::Arc, time::Duration};

use quorate_domain::health::Lineage;
use quorate_driver_api::{Applied, Depth, Driver, MemberAddresses, PollContext};
use quorate_drivers::{ConnectionSettings, connect};
use quorate_model::{ForcedRecovery, Member, NodeState, Note, Observation, RecoveryOperation};
use quorate_test_support::contract::{
    checks::{DEADLINE, claims},
    recovery::{recover, refusal_code},
    replay::Replay,
};
use serde_json::json;

use super::{NEW, OLD, STATUS, at, driver, four_members, id, open, poll, signing_in};

const SIGN_IN: &str = "POST /v3/auth/authenticate";

fn former_voter(observation: &Observation, wanted: &str) -> Option<Option<bool>> {
    observation.notes.iter().find_map(|note| match note {
        Note::FormerVoter { address, has_data } if address == wanted => Some(*has_data),
        _ => None,
    })
}

async fn adopt(driver: &Arc<dyn Driver>, addresses: Vec<String>) -> Applied {
    let operation = RecoveryOperation::Adopt {
        addresses,
        emptied: Vec::new(),
        retired: Vec::new(),
    };
    recover(driver, operation, "").await
}

#[tokio::test]
async fn adopted_cluster_lasts_although_old_seeds_respond() {
    let old = four_members(OLD).await;
    let new = four_members(NEW).await;
    let first = driver(&old, "n1");
    let former_voters: Vec<Member> = poll(&first).await.membership.unwrap().members;
    let old_id = first.cluster_id();
    let mixed = adopt(&first, vec![new.address("n1"), old.address("n1")]).await;
    assert_eq!(refusal_code(&mixed), "two-clusters");
    assert_eq!(first.cluster_id(), old_id);
    let adopted = adopt(&first, vec![new.address("n1")]).await;
    assert!(matches!(adopted, Applied::Accepted(_)), "{adopted:?}");
    let observation = poll(&first).await;
    assert_eq!(claims(&observation), [id(NEW, "n1")]);

    let mut addresses = MemberAddresses::default();
    addresses.learn(&observation);
    let lineage = Lineage {
        cluster_id: first.cluster_id(),
        recovery: Some(ForcedRecovery {
            at: quorate_clock::now(),
            former_voters,
            cluster_id: old_id,
            is_reversed: false,
            groups: None,
        }),
        ..Lineage::default()
    };
    old.mute("n3");
    let restarted = driver(&old, "n1");
    let context = PollContext {
        lineage,
        addresses,
        ..PollContext::default()
    };
    let observation = restarted.poll(Depth::Complete, &context, DEADLINE).await;
    assert_eq!(claims(&observation), [id(NEW, "n1")]);
    assert_eq!(
        former_voter(&observation, &old.address("n2")),
        Some(Some(true))
    );
    assert_eq!(former_voter(&observation, &old.address("n3")), Some(None));
}

#[tokio::test]
async fn probe_never_sends_the_token_of_polls() {
    let replay = four_members(NEW).await;
    replay.change("n1", SIGN_IN, at(NEW, "authenticate"));
    replay.change("n1", STATUS, at(NEW, "status-no-token"));
    let driver = connect(signing_in(vec![replay.address("n1")])).unwrap();
    poll(&driver).await;
    let tokens = |skipped: usize| -> Vec<String> {
        let requests = replay.requests().into_iter().skip(skipped);
        requests.filter_map(|request| request.token).collect()
    };
    assert!(tokens(0).contains(&"REDACTED".to_owned()));
    replay.set_body("n1", SIGN_IN, r#"{"token":"fresh"}"#);
    let skipped = replay.requests().len();
    let node = driver.probe(&replay.address("n1"), DEADLINE).await;
    assert_eq!(node.state, NodeState::Denied);
    assert_eq!(node.leader, Some(id(NEW, "n1").into()));
    let mut sent = tokens(skipped);
    sent.dedup();
    assert_eq!(sent, ["fresh"]);
}

async fn why_not_verified(replay: &Replay) -> Option<String> {
    let driver = connect(ConnectionSettings {
        change_timeout: Duration::from_secs(1),
        ..open(vec![replay.address("n1")])
    });
    match recover(&driver.unwrap(), RecoveryOperation::Verify, "").await {
        Applied::Accepted(_) => None,
        Applied::Refused { text, .. } => Some(text),
        other => panic!("{other:?}"),
    }
}

#[tokio::test]
async fn verify_requires_equal_hashes_and_revisions() {
    let replay = four_members(NEW).await;
    let set_hash = |name: &str, hash: u32| {
        let body = json!({ "header": { "revision": "11" }, "hash": hash });
        replay.set_body(name, "POST /v3/maintenance/hashkv", &body.to_string());
    };
    for name in ["n1", "n2", "n3"] {
        set_hash(name, 7);
    }
    let why = why_not_verified(&replay).await.unwrap();
    assert!(why.contains("does not take a write"), "{why}");
    replay.set_body("n1", "POST /v3/lease/grant", r#"{"ID":"5"}"#);
    replay.set_body("n1", "POST /v3/lease/revoke", "{}");
    assert_eq!(why_not_verified(&replay).await, None);
    set_hash("n3", 8);
    let why = why_not_verified(&replay).await.unwrap();
    assert!(why.contains("n3 has other data"), "{why}");
    let mut status = replay.response("n3", STATUS);
    status["body"]["header"]["revision"] = json!("12");
    replay.set_response("n3", STATUS, status);
    let why = why_not_verified(&replay).await.unwrap();
    assert!(why.contains("n3 has revision 12"), "{why}");
}
