//! A node with TLS and client certificates.

use std::fs;

use quorate_driver_api::PollContext;
use quorate_drivers::{ConnectionSettings, connect};
use quorate_model::{Note, Secret};
use quorate_test_support::{
    contract::{
        checks::{self, claims},
        raftadmin::{assert_cause, assert_one_of, connection_for_busy_machine},
    },
    raftadmin::Nodes,
    relay::tls_file,
};

fn pem(name: &str) -> Vec<u8> {
    fs::read(tls_file(name)).unwrap()
}

fn path(name: &str) -> String {
    tls_file(name).to_str().unwrap().to_owned()
}

#[tokio::test]
async fn real_tls_node_needs_right_certificates() {
    let certificate = path("here.pem");
    let key = path("here.key");
    let clients = path("ca.pem");
    let nodes = Nodes::start(&[
        "-admin",
        "127.0.0.1:0",
        "-certificate",
        &certificate,
        "-key",
        &key,
        "-clients",
        &clients,
    ]);
    let admin = &nodes.running["a"].admin;
    let good = || ConnectionSettings {
        ca_pem: Some(pem("ca.pem").into()),
        client_pem: Some(Secret::new(
            String::from_utf8(pem("console-identity.pem")).unwrap(),
        )),
        // raftadmin has its own port in this test.
        api_address_pattern: Some(format!(
            "https://{{host}}:{}",
            admin.rsplit(':').next().unwrap()
        )),
        ..connection_for_busy_machine(vec![format!("https://{admin}")])
    };
    let driver = connect(good()).unwrap();
    let observation = checks::observe_until(&driver, "a leads", 60, |observation| {
        claims(observation) == ["a"]
    })
    .await;
    let lines = driver.diagnose(&PollContext::default()).await;
    assert!(lines.iter().all(|line| line.ok), "{lines:#?}");
    assert!(observation.notes.contains(&Note::NoAuthentication));
    let table = [
        (
            ConnectionSettings {
                ca_pem: None,
                ..good()
            },
            "certificate-not-trusted",
        ),
        (
            ConnectionSettings {
                seeds: vec![format!("http://{admin}")],
                api_address_pattern: None,
                ..good()
            },
            "needs-tls",
        ),
    ];
    for (connection, code) in table {
        assert_cause(connection, code).await;
    }
    let at_raft_itself = ConnectionSettings {
        seeds: vec![format!("https://{}", nodes.running["a"].address)],
        ..good()
    };
    let cut_off = ["tls-failed", "unreachable", "connection-broken"];
    assert_one_of(at_raft_itself, &cut_off).await;
    // The client reads either the TLS alert or the end of the connection first.
    let without = ConnectionSettings {
        client_pem: None,
        ..good()
    };
    assert_one_of(without, &["tls-failed", "connection-broken"]).await;
}
