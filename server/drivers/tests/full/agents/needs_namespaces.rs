//! Agents with TLS and host names. Each node has its own hosts file, in a mount namespace.

use std::time::Duration;

use quorate_driver_api::PollContext;
use quorate_drivers::{ConnectionSettings, connect};
use quorate_model::{ClusterView, IssueCode};

use super::{
    add_voter,
    named_nodes::{NAMES, NamedNodes},
};
use crate::watched_cluster::{WatchedCluster, soak_tests};

const DAY: Duration = Duration::from_secs(24 * 3_600);

/// hashicorp/raft with agents that use TLS and host names, with the voters a, b and c.
async fn named_nodes(certificate_lifetime: Duration) -> NamedNodes {
    let nodes = NamedNodes::start(certificate_lifetime).await;
    let driver = connect(nodes.connection()).unwrap();
    for id in &NAMES[1..] {
        add_voter(&driver, id, NamedNodes::origin(id), nodes.dir.path()).await;
    }
    nodes
}

#[tokio::test(flavor = "multi_thread")]
async fn setting_agents_with_tls_at_changing_addresses() {
    let mut nodes = named_nodes(365 * DAY).await;
    let driver = connect(nodes.connection()).unwrap();
    let lines = driver.diagnose(&PollContext::default()).await;
    assert!(lines.iter().all(|line| line.ok), "{lines:#?}");
    let mut watched = WatchedCluster::new(driver);
    watched.assert_no_issues().await;
    for id in NAMES {
        nodes.move_to_new_address(id);
        watched.assert_no_issues().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn cause_certificates_of_agents_expire() {
    let nodes = named_nodes(Duration::from_secs(60)).await;
    let mut watched = WatchedCluster::new(connect(nodes.connection()).unwrap());
    let code = IssueCode::CertificateExpires;
    let first = watched.until_first_issue(code, 20).await;
    assert!(first.text.contains("a, b and c expire in"), "{first:#?}");
    // Polls keep their connections, while new ones fail.
    let expired = |view: &ClusterView| {
        let first = view.issues.first();
        first.is_some_and(|first| first.code == code && first.text.contains("have expired"))
    };
    let view = watched
        .until("the certificates have expired", 90, expired)
        .await;
    assert_eq!(view.quorum.participating, 3);

    // Without earlier connections, only the certificates are known.
    let client = connect(nodes.connection()).unwrap();
    let view = WatchedCluster::new(client).poll().await;
    let codes: Vec<IssueCode> = view.issues.iter().map(|issue| issue.code).collect();
    assert_eq!(codes, [code], "{:#?}", view.issues);

    assert!(
        first.next_steps[0]
            .text
            .starts_with("Install a new certificate")
    );
    nodes.install_certificate(365 * DAY);
    watched.assert_no_issues().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn cause_client_certificate_ends_soon() {
    let nodes = named_nodes(365 * DAY).await;
    let with_lifetime = |lifetime| {
        connect(ConnectionSettings {
            client_pem: Some(nodes.client_certificate(lifetime)),
            ..nodes.connection()
        })
        .unwrap()
    };
    let mut watched = WatchedCluster::new(with_lifetime(2 * DAY + DAY / 2));
    let code = IssueCode::CertificateExpires;
    let first = watched.until_first_issue(code, 20).await;
    assert_eq!(
        first.text,
        "Quorate's client certificate expires in 2 days."
    );
    let step = first.next_steps[0].text.as_str();
    assert!(
        step.starts_with("Write a new certificate and key"),
        "{step}"
    );
    let mut watched = WatchedCluster::new(with_lifetime(365 * DAY));
    watched.assert_no_issues().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn cause_only_quorate_cannot_reach_one_agent() {
    let nodes = named_nodes(365 * DAY).await;
    nodes.make_unreachable("c");
    let mut watched = WatchedCluster::new(connect(nodes.connection()).unwrap());
    let has_contact = |view: &ClusterView| {
        let first = view.issues.first();
        first.is_some_and(|first| first.text.contains("The leader can still reach it"))
    };
    let view = watched
        .until("only Quorate misses it", 30, has_contact)
        .await;
    let step = view.issues[0].next_steps[0].text.as_str();
    assert!(step.contains("https://c.quorate.test:27001"), "{step}");
    nodes.make_reachable("c");
    watched.assert_no_issues().await;
}

soak_tests! {
    soak_setting_agents_with_tls_at_changing_addresses: setting_agents_with_tls_at_changing_addresses,
}
