//! Causes of trouble in tokens, audit devices, addresses and autopilot.

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use quorate_driver_api::{Depth, Driver, PollContext};
use quorate_drivers::{ConnectionSettings, connect};
use quorate_model::{ClusterView, IssueCode, ResponseStatus, Secret};
use quorate_test_support::openbao::{Cluster, Node, Shape};
use serde_json::json;

use super::{AUDIT, connection, driver, is_led, member, responses, three_voters, with_options};
use crate::watched_cluster::WatchedCluster;

fn driver_with_token(cluster: &Cluster, token: &str) -> Arc<dyn Driver> {
    let connection = ConnectionSettings {
        token: Some(Secret::new(token)),
        ..connection(cluster)
    };
    connect(connection).unwrap()
}

/// The leader accepts calls of the moved member from any address, and forwards its requests.
#[tokio::test]
async fn cause_openbao_moved_member_that_forwards_requests() {
    let mut cluster = Cluster::start(with_options("disable_standby_reads = true\n")).await;
    let mut watched = WatchedCluster::new(driver(&cluster));
    watched.assert_no_issues().await;
    let leader = cluster.leader().await.unwrap();
    let moved = if leader == "n3" { "n2" } else { "n3" };
    cluster.node_mut(moved).stop().await;
    cluster.node_mut(moved).relocate().await;
    cluster.node_mut(moved).start();
    let view = watched
        .until("it does not count", 60, |view| {
            let codes = view.issues.iter().map(|issue| issue.code);
            codes
                .into_iter()
                .any(|code| code == IssueCode::MemberNotReplicating)
        })
        .await;
    assert_eq!(view.members.len(), 3);
    assert!(!member(&view, moved).participation.counts);
    assert_eq!(view.quorum.tolerates, Some(0));
    cluster.node_mut(moved).stop().await;
    cluster.node_mut(moved).move_back();
    cluster.node_mut(moved).start();
    watched.assert_no_issues().await;
}

#[tokio::test]
async fn b2_cause_openbao_token_is_used_up() {
    let cluster = Cluster::start(three_voters()).await;
    let token = cluster
        .create_token(json!({ "policies": ["quorate"], "num_uses": 60 }))
        .await;
    let driver = driver_with_token(&cluster, &token);
    let mut watched = WatchedCluster::new(driver);
    watched
        .until("all take part", 30, |view| is_led(view, 3))
        .await;
    let ended = |view: &ClusterView| {
        assert_eq!(view.quorum.participating, 3, "{}", view.sentence);
        responses(view) == [Some(ResponseStatus::CredentialEnded); 3]
    };
    let view = watched.until("the token is used up", 60, ended).await;
    let found: Vec<IssueCode> = view.issues.iter().map(|issue| issue.code).collect();
    assert_eq!(found, [IssueCode::CredentialEnded], "{:?}", view.issues);
    assert!(view.issues[0].text.contains("limited number of uses"));
    assert!(is_led(&view, 3), "{}", view.leader_sentence);
    watched.connect(driver_with_token(&cluster, &cluster.operator));
    watched.assert_no_issues().await;
}

#[tokio::test]
async fn cause_openbao_token_is_revoked_or_expired() {
    let cluster = Cluster::start(with_options("disable_standby_reads = true\n")).await;
    let leader = cluster.leader().await.unwrap();
    for expires in [false, true] {
        let ttl = if expires { "20s" } else { "1h" };
        let token = json!({ "policies": ["quorate"], "ttl": ttl, "renewable": false });
        let token = cluster.create_token(token).await;
        let mut watched = WatchedCluster::new(driver_with_token(&cluster, &token));
        watched
            .until("all take part", 30, |view| is_led(view, 3))
            .await;
        if !expires {
            let revoke = json!({ "token": token });
            let (status, _) = cluster.put(&leader, "auth/token/revoke", revoke).await;
            assert_eq!(status, 204);
        }
        watched
            .until_first_issue(IssueCode::CredentialEnded, 60)
            .await;
        let view = watched.poll().await;
        assert_eq!(view.issues.len(), 1, "{:?}", view.issues);
        assert!(is_led(&view, 3), "{}", view.leader_sentence);
        assert_eq!(
            member(&view, &leader).response,
            Some(ResponseStatus::CredentialEnded)
        );
        watched.connect(driver(&cluster));
        watched.assert_no_issues().await;
    }
}

#[tokio::test]
async fn cause_openbao_token_never_worked() {
    let cluster = Cluster::start(three_voters()).await;
    let mut watched = WatchedCluster::new(driver_with_token(&cluster, "s.wrong"));
    let view = watched.poll().await;
    let found: Vec<IssueCode> = view.issues.iter().map(|issue| issue.code).collect();
    assert_eq!(found, [IssueCode::MemberDenied], "{:?}", view.issues);
    watched.connect(driver(&cluster));
    watched.assert_no_issues().await;
}

/// The lines that a member's audit device gets while `driver` polls like this for some seconds.
async fn audit_lines(cluster: &Cluster, driver: &Arc<dyn Driver>, depth: Depth) -> usize {
    let lines = || -> usize { cluster.nodes.iter().map(Node::audit_lines).sum() };
    let began = Instant::now();
    let before = lines();
    while began.elapsed() < Duration::from_secs(POLLED_SECONDS) {
        driver
            .poll(depth, &PollContext::default(), Duration::from_secs(2))
            .await;
        tokio::time::sleep(Duration::from_millis(450)).await;
    }
    lines() - before
}

const POLLED_SECONDS: u64 = 12;

/// The tests of the server measure whole minutes.
#[tokio::test]
async fn polls_write_few_audit_lines() {
    let cluster = Cluster::start(with_options(AUDIT)).await;
    let driver = driver(&cluster);
    WatchedCluster::new(Arc::clone(&driver))
        .assert_no_issues()
        .await;
    // At most three reads of autopilot's state and one of the addresses, each with its response.
    for (depth, most) in [(Depth::Pulse, 0), (Depth::Evidence, 8)] {
        // On a busy machine, a late response looks like a change, but not every time.
        let mut written = Vec::new();
        while written.iter().all(|lines| *lines > most) {
            assert!(written.len() < 5, "{depth:?}: {written:?}");
            written.push(audit_lines(&cluster, &driver, depth).await);
        }
    }
}

/// OpenBao executes no request that it cannot log.
#[tokio::test]
async fn cause_openbao_audit_disk_is_full() {
    let mut cluster = Cluster::start(with_options(AUDIT)).await;
    let mut watched = WatchedCluster::new(driver(&cluster));
    watched.assert_no_issues().await;
    let leader = cluster.leader().await.unwrap();
    cluster.node(&leader).fill_audit_disk();
    let found = watched
        .until_first_issue(IssueCode::MemberNotServing, 30)
        .await;
    assert!(found.text.contains("audit"), "{}", found.text);
    let view = watched.poll().await;
    assert_eq!(
        member(&view, &leader).response,
        Some(ResponseStatus::NotServing)
    );
    assert!(is_led(&view, 3), "{}", view.leader_sentence);
    // "Fix the cause at the leader"
    cluster.node(&leader).free_audit_disk();
    watched.assert_no_issues().await;
    // "or stop its process so that another member takes over"
    cluster.node(&leader).fill_audit_disk();
    watched
        .until_first_issue(IssueCode::MemberNotServing, 30)
        .await;
    cluster.node_mut(&leader).stop().await;
    watched
        .until("another member leads", 30, |view| is_led(view, 2))
        .await;
}

/// With a full pipe or a stuck log server, requests wait instead of failing.
#[tokio::test]
async fn cause_openbao_audit_device_blocks() {
    let mut cluster = Cluster::start(with_options(AUDIT)).await;
    let mut watched = WatchedCluster::new(driver(&cluster));
    watched.assert_no_issues().await;
    let leader = cluster.leader().await.unwrap();
    let _blocked = cluster.node(&leader).block_audit_device();
    let found = watched
        .until_first_issue(IssueCode::MemberNotServing, 60)
        .await;
    assert!(found.text.contains("audit device blocks"), "{}", found.text);
    assert!(is_led(&watched.poll().await, 3));
    // "stop its process so that another member takes over"
    cluster.node_mut(&leader).kill();
    watched
        .until("another member leads", 30, |view| is_led(view, 2))
        .await;
}

/// Autopilot removes a member by itself. It is announced, and afterwards it is known who did it.
#[tokio::test]
async fn d3_cause_openbao_autopilot_removes_silent_member() {
    let mut cluster = Cluster::start(Shape::default()).await;
    let leader = cluster.leader().await.unwrap();
    let clean_up = json!({
        "cleanup_dead_servers": true,
        "dead_server_last_contact_threshold": "1m",
        "min_quorum": 3,
    });
    let path = "sys/storage/raft/autopilot/configuration";
    assert_eq!(cluster.put(&leader, path, clean_up).await.0, 204);
    let mut watched = WatchedCluster::new(driver(&cluster));
    watched.assert_no_issues().await;
    assert_eq!(watched.poll().await.removes_after_ms, Some(60_000));
    let has = |view: &ClusterView, code| view.issues.iter().any(|issue| issue.code == code);

    // "Start n4 before that"
    cluster.node_mut("n4").stop().await;
    let scheduled = |view: &ClusterView| has(view, IssueCode::RemovalScheduled);
    let view = watched
        .until("the removal is announced", 40, scheduled)
        .await;
    let found = view.issues.iter();
    let found = found
        .into_iter()
        .find(|issue| issue.code == IssueCode::RemovalScheduled);
    assert!(found.unwrap().text.contains("n4 in "), "{found:?}");
    cluster.node_mut("n4").start();
    watched.assert_no_issues().await;

    // "empty its data directory and let it join again"
    cluster.node_mut("n4").stop().await;
    watched
        .until_first_issue(IssueCode::RemovedAutomatically, 120)
        .await;
    cluster.node_mut("n4").delete_data();
    cluster.node_mut("n4").start();
    watched.assert_no_issues().await;
    assert_eq!(watched.poll().await.members.len(), 4);
}
