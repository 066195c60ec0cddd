//! Causes of trouble in tokens, processes and clocks.

use std::sync::Arc;

use quorate_drivers::connect;
use quorate_model::{IssueCode, Severity};
use quorate_test_support::{
    contract::checks::apply_until_accepted, fake_clock::FakeClock, openraft::processes::Processes,
};
use rustix::process::Signal;

use super::{add_voter, connection, driver, hashicorp_raft};
use crate::watched_cluster::WatchedCluster;

#[tokio::test(flavor = "multi_thread")]
async fn cause_agents_reject_the_token() {
    let nodes = hashicorp_raft().await;
    let wrong = connect(connection("another-token", nodes.origins())).unwrap();
    let mut watched = WatchedCluster::new(wrong);
    let first = watched.until_first_issue(IssueCode::MemberDenied, 20).await;
    assert_eq!(first.severity, Severity::Critical);
    let step = first.next_steps[0].text.as_str();
    assert!(
        step.starts_with("Give Quorate a credential that is valid"),
        "{step}"
    );
    WatchedCluster::new(driver(nodes.origins()))
        .assert_no_issues()
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn cause_token_was_replaced_at_the_agents() {
    let mut nodes = hashicorp_raft().await;
    let mut watched = WatchedCluster::new(driver(nodes.origins()));
    watched.assert_no_issues().await;
    std::fs::write(nodes.dir.path().join("token"), "a-new-token").unwrap();
    for id in ["a", "b", "c"] {
        let port = nodes.kill(id);
        nodes.restart(id, port);
    }
    let first = watched
        .until_first_issue(IssueCode::CredentialEnded, 30)
        .await;
    let step = first.next_steps[0].text.as_str();
    assert!(
        step.starts_with("Write a new credential to its file"),
        "{step}"
    );
    // Quorate connects again with the new content of the file.
    let renewed = connect(connection("a-new-token", nodes.origins())).unwrap();
    WatchedCluster::new(renewed).assert_no_issues().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn cause_agent_was_stopped() {
    let mut nodes = hashicorp_raft().await;
    let client = driver(nodes.origins());
    let mut watched = WatchedCluster::new(Arc::clone(&client));
    watched.assert_no_issues().await;
    nodes.kill("c");
    let first = watched
        .until_first_issue(IssueCode::MemberUnreachable, 30)
        .await;
    assert!(first.text.starts_with("c is unreachable"), "{first:#?}");
    assert_eq!(first.next_steps[0].text, "Start c again.");
    let remove = first.next_steps[1].action.clone().expect("a change");
    let dir = nodes.dir.path().to_owned();
    apply_until_accepted(&client, remove, &dir).await;
    let last = first.next_steps[2].text.as_str();
    assert_eq!(last, "Then add a replacement as a learner and promote it.");
    let origin = nodes.new_member("d");
    add_voter(&client, "d", origin, &dir).await;
    watched.assert_no_issues().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn cause_agent_is_frozen() {
    let nodes = hashicorp_raft().await;
    let mut watched = WatchedCluster::new(driver(nodes.origins()));
    watched.assert_no_issues().await;
    nodes.running["c"].signal(Signal::STOP);
    let first = watched
        .until_first_issue(IssueCode::MemberUnreachable, 30)
        .await;
    assert!(first.text.starts_with("c is unreachable"), "{first:#?}");
    nodes.running["c"].signal(Signal::CONT);
    watched.assert_no_issues().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn cause_clock_of_one_member_is_wrong() {
    let clock = FakeClock::ahead_by(90);
    let mut cluster = Processes::start(3).await;
    let seeds = cluster.ids().map(|id| cluster.url(id)).collect();
    let mut watched = WatchedCluster::new(driver(seeds));
    watched.assert_no_issues().await;
    cluster.kill(2);
    cluster.environment = clock.environment();
    cluster.revive().await;
    let first = watched.until_first_issue(IssueCode::ClockSkew, 60).await;
    assert!(
        first.text.starts_with("The clock of node-2 is 1 min"),
        "{first:#?}"
    );
    assert!(
        first.next_steps[0]
            .text
            .starts_with("Synchronize its clock")
    );
    cluster.kill(2);
    cluster.environment.clear();
    cluster.revive().await;
    watched.assert_no_issues().await;
}
