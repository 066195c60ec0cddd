//! Test group C6: seeds with the wrong port or scheme, on members with plain HTTP and with TLS.

use quorate_driver_api::PollContext;
use quorate_drivers::{ConnectionSettings, connect};
use quorate_test_base::{process::Process, wait};
use quorate_test_support::{
    contract::{checks::DEADLINE, console_view::view_of},
    etcd::{Version, driving::connection, free_host},
};

use super::access::{Signed, assert_only, signed};

/// One member with the default ports on its own loopback address.
struct Member {
    host: String,
    _process: Process,
    _dir: tempfile::TempDir,
}

fn member(version: Version, host: String, tls: Option<&Signed>) -> Member {
    let program = version.program();
    let dir = tempfile::tempdir().unwrap();
    let path = |name: &str| dir.path().join(name).to_str().unwrap().to_owned();
    let scheme = if tls.is_some() { "https" } else { "http" };
    let client = format!("{scheme}://{host}:2379");
    let peer = format!("{scheme}://{host}:2380");
    let mut arguments = vec![
        format!("--data-dir={}", path("data")),
        format!("--listen-client-urls={client}"),
        format!("--advertise-client-urls={client}"),
        format!("--listen-peer-urls={peer}"),
        format!("--initial-advertise-peer-urls={peer}"),
        format!("--initial-cluster=default={peer}"),
    ];
    if let Some(signed) = tls {
        for (name, text) in [
            ("cert", &signed.certificate),
            ("key", &signed.key),
            ("ca", &signed.authority),
        ] {
            std::fs::write(path(name), text).unwrap();
        }
        for side in ["", "peer-"] {
            arguments.push(format!("--{side}cert-file={}", path("cert")));
            arguments.push(format!("--{side}key-file={}", path("key")));
        }
        arguments.push(format!("--peer-trusted-ca-file={}", path("ca")));
    }
    let mut process = Process::new(&program, dir.path().join("log"));
    process.start(&arguments);
    Member {
        host,
        _process: process,
        _dir: dir,
    }
}

/// `quorate check` and the first issue name the same cause.
async fn assert_cause(connection: ConnectionSettings, code: &str, cause: &str) {
    let driver = connect(connection.clone()).unwrap();
    let lines = driver.diagnose(&PollContext::default()).await;
    assert_only(&lines, code);
    assert!(lines[0].text.contains(cause), "{lines:#?}");
    let shown = view_of(&driver.observe(DEADLINE).await);
    let first = &shown.issues[0];
    let hint = first.hint.as_deref().unwrap_or_default();
    assert!(hint.contains(cause), "{first:#?}");
}

async fn until_ready(connection: &ConnectionSettings) {
    wait::until("the member responds", 60, async || {
        let driver = connect(connection.clone()).unwrap();
        let observation = driver.observe(DEADLINE).await;
        observation.nodes.iter().any(|node| node.answered())
    })
    .await;
}

async fn assert_causes_on_http_member(version: Version) {
    let member = member(version, free_host(), None);
    let seed =
        |scheme: &str, port: u16| connection(vec![format!("{scheme}://{}:{port}", member.host)]);
    until_ready(&seed("http", 2379)).await;
    let peer = "2380 is the peer port; use the client port, usually 2379";
    assert_cause(seed("http", 2380), "peer-port", peer).await;
    assert_cause(seed("https", 2380), "peer-port", peer).await;
    assert_cause(seed("https", 2379), "not-tls", "this port does not use TLS").await;
}

async fn assert_causes_on_tls_member(version: Version) {
    use rcgen::ExtendedKeyUsagePurpose::{ClientAuth, ServerAuth};
    let host = free_host();
    let tls = signed(&[ServerAuth, ClientAuth], &host);
    let member = member(version, host, Some(&tls));
    let seed = |scheme: &str, port: u16| ConnectionSettings {
        ca_pem: Some(tls.authority.clone().into_bytes().into()),
        ..connection(vec![format!("{scheme}://{}:{port}", member.host)])
    };
    until_ready(&seed("https", 2379)).await;
    let peer = "2380 is the peer port; use the client port, usually 2379";
    assert_cause(seed("http", 2379), "needs-tls", "use https://").await;
    assert_cause(seed("http", 2380), "peer-port", peer).await;
    assert_cause(seed("https", 2380), "peer-port", peer).await;
    // The causes are the same without the authority, because detecting TLS needs no valid
    // certificate.
    let without_authority = |port: u16| ConnectionSettings {
        ca_pem: None,
        ..seed("http", port)
    };
    assert_cause(without_authority(2379), "needs-tls", "use https://").await;
    assert_cause(without_authority(2380), "peer-port", peer).await;
}

#[tokio::test]
async fn c6_names_cause_of_wrong_seed_on_http_member() {
    assert_causes_on_http_member(Version::V3_6).await;
}

#[tokio::test]
async fn c6_names_cause_of_wrong_seed_on_tls_member() {
    assert_causes_on_tls_member(Version::V3_6).await;
}

#[tokio::test]
async fn c6_names_cause_of_wrong_seed_on_etcd_3_4() {
    assert_causes_on_http_member(Version::V3_4).await;
    assert_causes_on_tls_member(Version::V3_4).await;
}

#[tokio::test]
async fn c6_names_cause_of_wrong_seed_on_etcd_3_5() {
    assert_causes_on_http_member(Version::V3_5).await;
    assert_causes_on_tls_member(Version::V3_5).await;
}

#[tokio::test]
async fn c6_names_cause_of_wrong_seed_on_newer_members() {
    assert_causes_on_http_member(Version::V3_7).await;
    assert_causes_on_tls_member(Version::V3_7).await;
}
