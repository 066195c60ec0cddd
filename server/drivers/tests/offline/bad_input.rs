//! Unexpected servers at a seed address: each poll ends in time and rejects the response, and
//! `quorate check` names the cause and the next step.

mod servers;

use std::{
    fs,
    path::Path,
    time::{Duration, Instant},
};

use quorate_driver_api::{Diagnosis, PollContext};
use quorate_drivers::{ConnectionSettings, connect};
use quorate_model::{Answer, Kind, Observation, Secret};
use quorate_test_base::ports;
use servers::{HttpServer, TlsServer};

const TOKEN: &str = "s.never-to-be-seen";

fn connection(seed: &str) -> ConnectionSettings {
    ConnectionSettings {
        token: Some(Secret::new(TOKEN)),
        status_timeout: Duration::from_millis(700),
        change_timeout: Duration::from_secs(2),
        ..ConnectionSettings::new("bad", Kind::Openbao, vec![seed.to_owned()])
    }
}

fn pem(name: &str) -> Vec<u8> {
    fs::read(
        Path::new(env!("CARGO_MANIFEST_DIR"))
            .join("tests/tls")
            .join(name),
    )
    .unwrap()
}

/// Polls and runs the check. Both end in time and never show the token.
async fn poll_and_check(connection: ConnectionSettings) -> (Observation, Vec<Diagnosis>) {
    let driver = connect(connection).unwrap();
    let start = Instant::now();
    let observation = driver.observe(Duration::from_secs(1)).await;
    // Much longer than the deadline, for busy machines, and much shorter than these servers need.
    assert!(
        start.elapsed() < Duration::from_secs(15),
        "{:?}",
        start.elapsed()
    );
    let lines = driver.diagnose(&PollContext::default()).await;
    let text = format!("{observation:?}{lines:?}");
    assert!(!text.contains(TOKEN), "{text}");
    assert_eq!(observation.nodes.len(), 1);
    assert!(observation.membership.is_none());
    (observation, lines)
}

/// The result for the seed is a problem with this code and a hint.
fn assert_problem(lines: &[Diagnosis], code: &str) {
    let line = lines.iter().find(|line| line.code == code);
    let line = line.unwrap_or_else(|| panic!("no {code} in {lines:#?}"));
    assert!(
        !line.ok && line.hint.as_ref().is_some_and(|hint| !hint.is_empty()),
        "{line:?}"
    );
}

async fn assert_invalid_response(seed: &str, code: &str) {
    let (observation, lines) = poll_and_check(connection(seed)).await;
    assert!(
        matches!(observation.nodes[0].answer, Answer::InvalidResponse(_)),
        "{:?}",
        observation.nodes[0].answer
    );
    assert_problem(&lines, code);
}

async fn assert_silent(seed: &str, code: &str) {
    let (observation, lines) = poll_and_check(connection(seed)).await;
    assert!(
        matches!(observation.nodes[0].answer, Answer::Silent(_)),
        "{:?}",
        observation.nodes[0].answer
    );
    assert_problem(&lines, code);
}

#[tokio::test]
async fn rejects_html_page() {
    assert_invalid_response(
        &HttpServer::page("<html>Welcome</html>").address,
        "not-json",
    )
    .await;
}

#[tokio::test]
async fn rejects_json_of_another_shape() {
    assert_invalid_response(
        &HttpServer::page(r#"{"initialized":"yes","type":7}"#).address,
        "unexpected-shape",
    )
    .await;
}

#[tokio::test]
async fn rejects_response_of_another_program() {
    assert_invalid_response(
        &HttpServer::status(404, "404 page not found").address,
        "not-openbao",
    )
    .await;
}

/// The identity and the group view of an agent in one document, for a token that can read but not
/// change.
const READ_ONLY_AGENT: &str = r#"{"protocol":1,"implementation":"openraft","member":"n1",
    "rights":["read"],"capabilities":[],"state":"follower",
    "membership":{"revision":"1","members":[]}}"#;

#[tokio::test]
async fn agent_check_names_cause() {
    for (server, code) in [
        (HttpServer::status(401, "{}"), "denied"),
        (HttpServer::page(READ_ONLY_AGENT), "missing-right"),
        (
            HttpServer::status(404, "404 page not found"),
            "not-an-agent",
        ),
    ] {
        let agent = ConnectionSettings {
            kind: Kind::Agent,
            ..connection(&server.address)
        };
        assert_problem(
            &connect(agent)
                .unwrap()
                .diagnose(&PollContext::default())
                .await,
            code,
        );
    }
}

#[tokio::test]
async fn stops_reading_huge_response() {
    let server = HttpServer::huge(64 * 1024 * 1024);
    assert_invalid_response(&server.address, "too-large").await;
    // The driver reads at most 2 MiB. The rest is in the kernel buffers of both sides.
    assert!(
        server.largest_sent() < 24 * 1024 * 1024,
        "{}",
        server.largest_sent()
    );
}

#[tokio::test]
async fn gives_up_on_slow_response() {
    assert_silent(&HttpServer::drip().address, "timed-out").await;
}

#[tokio::test]
async fn gives_up_on_silent_peer() {
    assert_silent(&HttpServer::mute().address, "timed-out").await;
}

#[tokio::test]
async fn reports_closed_port_as_refused() {
    let address = format!("http://127.0.0.1:{}", ports::reserve());
    assert_silent(&address, "connection-refused").await;
}

#[tokio::test]
async fn reports_unresolvable_host_name() {
    assert_silent("http://no-such-host.invalid:8200", "name-not-found").await;
}

#[tokio::test]
async fn rejects_response_that_is_not_http() {
    assert_invalid_response(
        &HttpServer::banner("SSH-2.0-OpenSSH_9.2\r\n\r\n").address,
        "not-http",
    )
    .await;
}

#[tokio::test]
async fn does_not_follow_redirect_to_other_host() {
    let elsewhere = HttpServer::page("{}");
    let server = HttpServer::redirect(&format!("{}/v1/sys/health?secret=1", elsewhere.address));
    let (observation, lines) = poll_and_check(connection(&server.address)).await;
    let Answer::InvalidResponse(why) = &observation.nodes[0].answer else {
        panic!("{observation:?}")
    };
    assert!(
        why.contains(&elsewhere.address) && !why.contains("secret=1"),
        "{why}"
    );
    assert_problem(&lines, "redirected-elsewhere");
    assert_eq!(elsewhere.connections(), 0);
}

#[tokio::test]
async fn rejects_certificate_of_unknown_authority() {
    let server = TlsServer::start(&pem("here.pem"), &pem("here.key"), None);
    assert_invalid_response(&server.address, "certificate-not-trusted").await;
}

#[tokio::test]
async fn rejects_certificate_for_another_name() {
    let server = TlsServer::start(&pem("elsewhere.pem"), &pem("elsewhere.key"), None);
    let mut connection = connection(&server.address);
    connection.ca_pem = Some(pem("ca.pem").into());
    let (observation, lines) = poll_and_check(connection).await;
    let Answer::InvalidResponse(why) = &observation.nodes[0].answer else {
        panic!("{observation:?}")
    };
    assert!(why.contains("another host name"), "{why}");
    assert_problem(&lines, "certificate-not-trusted");
}

#[tokio::test]
async fn uses_private_authority_and_client_certificate() {
    let server = TlsServer::start(&pem("here.pem"), &pem("here.key"), Some(&pem("ca.pem")));
    let mut with_certificate = connection(&server.address);
    with_certificate.ca_pem = Some(pem("ca.pem").into());
    let mut without_certificate = with_certificate.clone();
    with_certificate.client_pem = Some(Secret::new(
        String::from_utf8(pem("console-identity.pem")).unwrap(),
    ));
    let (accepted, _) = poll_and_check(with_certificate).await;
    assert_eq!(accepted.nodes[0].answer, Answer::NotStarted);
    without_certificate.client_pem = None;
    let (refused, lines) = poll_and_check(without_certificate).await;
    assert!(
        matches!(refused.nodes[0].answer, Answer::InvalidResponse(_)),
        "{refused:?}"
    );
    assert_problem(&lines, "tls-failed");
}

#[tokio::test]
async fn reports_https_seed_on_http_port() {
    let server = HttpServer::page("{}");
    assert_invalid_response(&server.address.replace("http://", "https://"), "not-tls").await;
}

#[tokio::test]
async fn reports_http_seed_on_tls_port() {
    // The response of Go servers.
    let server = HttpServer::status(400, "Client sent an HTTP request to an HTTPS server.\n");
    assert_invalid_response(&server.address, "needs-tls").await;
}

#[tokio::test]
async fn rejects_invalid_certificates_at_once() {
    let mut connection = connection("https://127.0.0.1:1");
    connection.client_pem = Some(Secret::new("not a certificate"));
    let error = connect(connection).err().unwrap().to_string();
    assert!(
        error.contains("certificates") && error.contains("bad"),
        "{error}"
    );
}
