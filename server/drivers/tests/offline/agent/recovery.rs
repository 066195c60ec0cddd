//! Probes and the operations of a recovery.

use quorate_driver_api::Applied;
use quorate_model::{NodeState, RecoveryOperation};
use quorate_test_support::contract::{
    checks::DEADLINE,
    recovery::{recover, refusal_code},
};
use serde_json::json;

use super::stand_in::{FakeAgent, driver};

fn lead_alone(agent: &FakeAgent, commit_index: u64) {
    let member = json!({ "id": "n1", "agent_address": agent.address, "role": "voter" });
    let view = json!({
        "member": "n1", "state": "leader", "term": 3, "leader": "n1", "claims_leadership": true,
        "quorum_evidence_ms": 5, "election_timeout_ms": 1_000,
        "last_index": 8, "commit_index": commit_index,
        "membership": { "revision": "r1", "members": [member] },
    });
    agent.set_response("groups/default", view);
}

#[tokio::test]
async fn probe_of_a_group_finds_leader_or_no_replica() {
    let agent = FakeAgent::start("n1").await;
    lead_alone(&agent, 8);
    let driver = driver(&[&agent]);
    let node = driver.probe(&agent.address, DEADLINE).await;
    assert_eq!((node.state, node.index), (NodeState::Running, Some(8)));
    assert_eq!((node.leader, node.members.len()), (Some("n1".into()), 1));
    let other = driver.group("other").unwrap();
    let node = other.probe(&agent.address, DEADLINE).await;
    assert_eq!(node.state, NodeState::Empty);
}

#[tokio::test]
async fn verify_requires_that_the_leader_commits() {
    let agent = FakeAgent::start("n1").await;
    let driver = driver(&[&agent]);
    lead_alone(&agent, 7);
    let outcome = recover(&driver, RecoveryOperation::Verify, "n1").await;
    assert_eq!(refusal_code(&outcome), "not-verified");
    lead_alone(&agent, 8);
    let outcome = recover(&driver, RecoveryOperation::Verify, "n1").await;
    assert!(matches!(outcome, Applied::Accepted(_)), "{outcome:?}");
    assert_eq!(agent.change_count(), 0);
}
