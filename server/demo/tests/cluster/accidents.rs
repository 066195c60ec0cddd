//! Known failure modes of openraft. The agent prevents or correctly reports each of them.

use std::time::Duration;

use openraft::{ServerState, async_runtime::watch::WatchReceiver};
use quorate_agent_openraft::wire::{ChangeRequest, Role, State, Verb};
use quorate_demo::node::{Node, NodeError};
use quorate_test_base::wait;
use quorate_test_support::openraft::{Cluster, code};
use serde_json::json;

#[tokio::test(flavor = "multi_thread")]
async fn accident_30_agent_rejects_promotion_of_dead_learner() {
    let mut cluster = Cluster::start(3, 1).await;
    cluster.stop(4).await;
    let before = cluster.revision().await;
    assert_eq!(
        code(&cluster.change(Verb::Promote, "node-4").await),
        "not-heard"
    );
    assert_eq!(cluster.revision().await, before);
}

#[tokio::test(flavor = "multi_thread")]
async fn accident_31_dead_nodes_never_become_voters() {
    let mut cluster = Cluster::start(3, 2).await;
    let nobody = {
        let free = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        format!("http://{}", free.local_addr().unwrap())
    };
    let added = cluster
        .ask(Verb::AddLearner, Some("node-9"), Some(nobody))
        .await;
    assert_eq!(code(&added), "newcomer-silent");

    cluster.stop(4).await;
    cluster.stop(5).await;
    for member in ["node-4", "node-5"] {
        assert_eq!(
            code(&cluster.change(Verb::Promote, member).await),
            "not-heard"
        );
    }
    let leader = cluster.leader().await;
    let view = cluster.view(leader).await;
    assert_eq!(view.membership.configs.len(), 1);
    cluster.write("still", "writable").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn accident_32_rejects_transfer_to_unsuitable_targets() {
    let cluster = Cluster::start(3, 1).await;
    let leader = cluster.leader().await;
    let slow_member = cluster.follower().await;
    let term = cluster.view(leader).await.term;
    let own = format!("node-{leader}");
    assert_eq!(
        code(&cluster.change(Verb::Transfer, &own).await),
        "already-leader"
    );
    assert_eq!(
        code(&cluster.change(Verb::Transfer, "node-4").await),
        "not-a-voter"
    );
    assert_eq!(
        code(&cluster.change(Verb::Transfer, "node-77").await),
        "member-unknown"
    );

    // The disk stalls for the rest of the test. A member that is only slow catches up whenever the
    // others are slower, and then the agent is right to accept it.
    cluster
        .fault(slow_member, json!({ "slow_appends_ms": 60_000 }))
        .await;
    for number in 0..10 {
        cluster.write("entry", &number.to_string()).await;
    }
    let member = format!("node-{slow_member}");
    let refused = code(&cluster.change(Verb::Transfer, &member).await);
    // openraft answers a heartbeat only after it has stored the entries before it.
    assert_eq!(refused, "not-heard");
    let after = cluster.view(leader).await;
    assert_eq!(
        (after.state, after.term),
        (State::Leader, term),
        "leadership never moved"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn accident_33_agent_reports_leader_stopped_by_wiped_voter() {
    let mut cluster = Cluster::start(3, 0).await;
    cluster.write("before", "the accident").await;
    let (leader, wiped) = (cluster.leader().await, cluster.follower().await);
    cluster.stop(wiped).await;
    std::fs::remove_dir_all(cluster.node_dir(wiped)).unwrap();

    // The program itself refuses to restart without data.
    let mut restart = cluster.first_start_options(wiped);
    restart.first_start = false;
    let refused = Node::start(&restart).await;
    assert!(matches!(refused, Err(NodeError::Empty(_))));

    // Forced at its old address, as an uninformed operator would do.
    let address = cluster.view(leader).await.membership.members;
    let address = &address
        .iter()
        .find(|m| m.id == format!("node-{wiped}"))
        .unwrap()
        .address;
    let mut options = cluster.first_start_options(wiped);
    options.listen = address.parse().unwrap();
    let empty = wait::for_some("its old address is free", wait::DEFAULT, async || {
        Node::start(&options).await.ok()
    })
    .await;
    cluster.nodes.insert(wiped, empty);

    let dead_core = wait::for_some(
        "the agent reports the dead core",
        wait::DEFAULT,
        async || {
            let view = cluster.view(leader).await;
            view.fault.is_some().then_some(view)
        },
    )
    .await;
    assert_eq!(dead_core.state, State::Stopped);
    assert!(!dead_core.claims_leadership);
    let metrics = cluster.nodes[&leader]
        .raft
        .metrics()
        .borrow_watched()
        .clone();
    assert_eq!(
        metrics.state,
        ServerState::Leader,
        "its metrics still say that it leads"
    );
    assert!(metrics.running_state.is_ok(), "and that all is well");
    assert!(cluster.nodes[&leader].fatal().await.contains("panicked"));

    let request = ChangeRequest {
        action: Verb::Remove,
        member: Some(format!("node-{wiped}")),
        address: None,
        expected_revision: Some(dead_core.membership.revision),
    };
    let refusal = cluster.nodes[&leader]
        .agent
        .change(request)
        .await
        .unwrap_err();
    assert_eq!((refusal.status, refusal.code), (500, "core-stopped"));
}

/// Three times `health_timeout`.
const BRIEFLY: Duration = Duration::from_millis(1_500);

async fn keep_core_busy(node: &Node, busy: Duration) {
    let keep_busy = move || tokio::task::block_in_place(|| std::thread::sleep(busy));
    node.raft
        .external_request(move |_| keep_busy())
        .await
        .unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn snapshot_waits_for_a_busy_core() {
    let cluster = Cluster::start(3, 0).await;
    let node = &cluster.nodes[&cluster.follower().await];
    keep_core_busy(node, BRIEFLY).await;
    let request = ChangeRequest {
        action: Verb::Snapshot,
        member: None,
        address: None,
        expected_revision: None,
    };
    let receipt = node.agent.change(request).await.unwrap();
    assert!(receipt.snapshot.is_some());
}

async fn removal_of_learner(node: &Node) -> ChangeRequest {
    let membership = node.agent.view().await.membership;
    let learner = membership.members.iter().find(|m| m.role == Role::Learner);
    ChangeRequest {
        action: Verb::Remove,
        member: Some(learner.unwrap().id.clone()),
        address: None,
        expected_revision: Some(membership.revision),
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn change_waits_for_a_busy_core() {
    let cluster = Cluster::start(1, 1).await;
    let node = &cluster.nodes[&cluster.leader().await];
    let request = removal_of_learner(node).await;
    let before = request.expected_revision.clone().unwrap();
    keep_core_busy(node, BRIEFLY).await;
    let receipt = node.agent.change(request).await.unwrap();
    assert_ne!(receipt.revision, before);
}

#[tokio::test(flavor = "multi_thread")]
async fn checks_of_a_change_share_one_deadline() {
    let cluster = Cluster::start(1, 1).await;
    let node = &cluster.nodes[&cluster.leader().await];
    let request = removal_of_learner(node).await;
    let before = request.expected_revision.clone().unwrap();
    // Each pause delays one check by less than `change_timeout`.
    let pause = Duration::from_secs(4);
    keep_core_busy(node, pause).await;
    let pause_again = async {
        tokio::time::sleep(Duration::from_millis(200)).await;
        keep_core_busy(node, pause).await;
    };
    let (result, ()) = tokio::join!(node.agent.change(request), pause_again);
    assert_eq!(code(&result), "core-stopped");
    node.raft.is_initialized().await.unwrap();
    assert_eq!(cluster.revision().await, before);
}

#[tokio::test(flavor = "multi_thread")]
async fn accident_34_rejects_no_ops_and_keeps_revision() {
    let mut cluster = Cluster::start(3, 1).await;
    let before = cluster.revision().await;
    assert_eq!(
        code(&cluster.change(Verb::Demote, "node-4").await),
        "not-a-voter"
    );
    assert_eq!(
        code(&cluster.change(Verb::Promote, "node-1").await),
        "already-voter"
    );
    assert_eq!(
        code(&cluster.change(Verb::Remove, "node-77").await),
        "member-unknown"
    );

    // An empty node that claims to be node-4, at another address.
    let mut options = cluster.first_start_options(4);
    options.dir = cluster.dir.path().join("another-4");
    let double = Node::start(&options).await.unwrap();
    let address = format!("http://{}", double.address);
    let added = cluster.ask(Verb::AddLearner, None, Some(address)).await;
    assert_eq!(code(&added), "already-member");
    double.stop().await;

    // A node with existing data, and a node of another cluster.
    let member = format!("http://{}", cluster.nodes[&2].address);
    let added = cluster.ask(Verb::AddLearner, None, Some(member)).await;
    assert_eq!(code(&added), "newcomer-not-empty");
    let mut options = cluster.first_start_options(8);
    options.cluster_id = "c2".to_owned();
    let stranger = Node::start(&options).await.unwrap();
    let address = format!("http://{}", stranger.address);
    let added = cluster
        .ask(Verb::AddLearner, None, Some(address.clone()))
        .await;
    assert_eq!(code(&added), "newcomer-other-cluster");
    stranger.stop().await;

    cluster.first_start(5).await.unwrap();
    let address = format!("http://{}", cluster.nodes[&5].address);
    let added = cluster
        .ask(Verb::AddLearner, Some("node-6"), Some(address))
        .await;
    assert_eq!(code(&added), "newcomer-other-id");
    assert_eq!(cluster.revision().await, before);
}

#[tokio::test(flavor = "multi_thread")]
async fn accident_40_rejects_one_of_two_concurrent_changes() {
    let cluster = Cluster::start(3, 2).await;
    let leader = cluster.leader().await;
    let agent = &cluster.nodes[&leader].agent;
    let revision = cluster.revision().await;
    let promote = |member: &str| {
        agent.change(ChangeRequest {
            action: Verb::Promote,
            member: Some(member.to_owned()),
            address: None,
            expected_revision: Some(revision.clone()),
        })
    };
    let (one, other) = tokio::join!(promote("node-4"), promote("node-5"));
    let (done, refused) = if one.is_ok() {
        (one, other)
    } else {
        (other, one)
    };
    assert!(done.is_ok(), "{done:?}");
    assert!(["change-in-progress", "revision-moved"].contains(&code(&refused)));

    // A change based on an outdated revision.
    let late = promote("node-5").await.unwrap_err();
    assert_eq!((late.status, late.code), (409, "revision-moved"));
    assert_eq!(late.revision, Some(cluster.revision().await));
}

#[tokio::test(flavor = "multi_thread")]
async fn isolated_leader_is_replaced_and_not_confirmed() {
    let cluster = Cluster::start(3, 0).await;
    let leader = cluster.leader().await;
    let others: Vec<String> = (1..=3)
        .filter(|id| *id != leader)
        .map(|id| format!("node-{id}"))
        .collect();
    cluster.fault(leader, json!({ "cut": others })).await;
    let next = wait::for_some("another leader", wait::DEFAULT, async || {
        let next = cluster.leader().await;
        (next != leader).then_some(next)
    })
    .await;
    assert!(cluster.view(next).await.term > 1);
    let old = cluster.view(leader).await;
    let fresh = old
        .quorum_evidence_ms
        .is_some_and(|age| age <= old.election_timeout_ms);
    assert!(!(old.claims_leadership && fresh), "{old:?}");
    cluster.fault(leader, json!({})).await;
    wait::for_some("it follows again", wait::DEFAULT, async || {
        let view = cluster.view(leader).await;
        (view.state == State::Follower).then_some(())
    })
    .await;
    tokio::time::timeout(Duration::from_secs(10), cluster.write("after", "all"))
        .await
        .unwrap();
}
