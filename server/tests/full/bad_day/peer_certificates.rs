//! The certificates that etcd members show to each other, and never to their clients.

use std::time::Duration;

use quorate_model::Kind;
use quorate_test_console::console::watching::{Console, driver, issue, member};
use quorate_test_support::{
    certificates::Certificates,
    etcd::{self, Shape},
};
use serde_json::Value;

#[tokio::test(flavor = "multi_thread")]
async fn expiring_peer_certificate_is_reported_until_replaced() {
    let certificates = Certificates::new(&["n1", "n2", "n3"]);
    certificates.issue("n2", Some(Duration::from_secs(2 * 24 * 3_600 + 600)));
    let folder = certificates.path().display();
    // Quorate knows neither this authority, nor has it a certificate for these ports.
    let mut cluster = etcd::start(Shape {
        has_peer_proxies: false,
        peer_scheme: "https",
        options: vec![
            format!("--peer-cert-file={folder}/{{name}}.pem"),
            format!("--peer-key-file={folder}/{{name}}.key"),
            format!("--peer-trusted-ca-file={folder}/authority.pem"),
            "--peer-client-cert-auth".to_owned(),
        ],
        ..Shape::default()
    })
    .await;
    let seeds = cluster.nodes.iter().map(|node| node.client.clone());
    let console = Console::start(Kind::Etcd, driver(Kind::Etcd, seeds.collect(), "")).await;
    let id = cluster.id("n2");
    let is_reported = |view: &Value| issue(view, "certificate-expires", &id).is_some();
    let view = console
        .wait_for_view("the end is reported", 30, is_reported)
        .await;
    assert_eq!(
        issue(&view, "certificate-expires", &id).unwrap()["text"],
        "The TLS certificate on the peer port of n2 expires in 2 days."
    );

    // "Install a new certificate before then, and reload or restart the process."
    certificates.issue("n2", None);
    cluster.node_mut("n2").process.kill();
    let is_down = |view: &Value| member(view, &id)["answering"] == false;
    console.wait_for_view("n2 is down", 30, is_down).await;
    cluster.restart("n2");
    let has_ended = |view: &Value| view["verdict"] == "ok" && !is_reported(view);
    console.wait_for_view("the issue ends", 60, has_ended).await;

    // One handshake for all those polls, and another if the member missed a poll during the election.
    let log = cluster.node("n1").process.log();
    let handshakes = log.matches("remote error: tls").count();
    assert!((1..=2).contains(&handshakes), "{log}");
    console.running.stop().await;
}
