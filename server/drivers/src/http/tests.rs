#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

use super::*;
use crate::Kind;

/// Settings for a cluster at `http://127.0.0.1:8200`.
pub(super) fn connection() -> ConnectionSettings {
    ConnectionSettings {
        change_timeout: Duration::from_secs(5),
        ..ConnectionSettings::new(
            "bao",
            Kind::Openbao,
            vec!["http://127.0.0.1:8200".to_owned()],
        )
    }
}

fn url(text: &str) -> Url {
    Url::parse(text).unwrap()
}

#[test]
fn origin_has_only_scheme_host_and_port() {
    for good in [
        "http://127.0.0.1:8200",
        "https://bao.example:8200/",
        "https://[::1]:8200",
    ] {
        assert!(origin(good).is_ok(), "{good}");
    }
    let bad = [
        "",
        "bao:8200",
        "ftp://bao",
        "file:///etc/passwd",
        "http://bao/v1",
        "http://bao/?x",
        "http://bao/#x",
        "http://name:secret@bao:8200",
        "http://",
        "gopher://bao:70",
    ];
    for bad in bad {
        assert!(origin(bad).is_err(), "{bad}");
    }
}

#[test]
fn seed_error_hides_the_password() {
    let error = origin("https://ops:hunter2@bao:8200")
        .unwrap_err()
        .to_string();
    assert!(
        !error.contains("hunter2") && !error.contains("ops"),
        "{error}"
    );
    assert!(error.contains("bao:8200"), "{error}");
}

#[test]
fn reports_plain_http_only_beyond_loopback() {
    for home in [
        "http://127.0.0.1:1",
        "http://localhost:1",
        "http://[::1]:1",
        "https://far:1",
    ] {
        assert_eq!(plain_http(&url(home)), None, "{home}");
    }
    for far in [
        "http://10.0.0.1:8200",
        "http://bao.example",
        "http://127.0.0.1.example:1",
    ] {
        assert!(
            matches!(plain_http(&url(far)), Some(Note::PlainHttp { .. })),
            "{far}"
        );
    }
}

#[test]
fn distinguishes_errors_before_and_after_sending() {
    let wait = Duration::from_secs(1);
    for never in [
        RequestError::Refused,
        RequestError::ConnectTimedOut(wait),
        RequestError::NameNotFound,
        RequestError::Untrusted(String::new()),
        RequestError::NotTls,
    ] {
        assert!(!never.was_sent(), "{never}");
    }
    for perhaps in [
        RequestError::TimedOut(wait),
        RequestError::Broken,
        RequestError::TooLarge(1),
        RequestError::NotHttp,
    ] {
        assert!(perhaps.was_sent(), "{perhaps}");
    }
}

#[test]
fn follows_reported_address_only_if_as_safe() {
    let table = [
        ("https://a:1", "https://10.0.0.2:1", true),
        ("https://a:1", "https://b.example:1", true),
        ("https://a:1", "http://b.example:1", false),
        ("http://a:1", "http://10.0.0.2:1", true),
        ("http://a:1", "https://10.0.0.2:1", true),
        ("https://10.0.0.1:1", "https://127.0.0.1:1", false),
        ("https://10.0.0.1:1", "https://localhost:1", false),
        ("https://10.0.0.1:1", "https://[::ffff:127.0.0.1]:1", false),
        ("http://10.0.0.1:1", "http://169.254.169.254", false),
        ("http://10.0.0.1:1", "http://[fe80::1]:1", false),
        ("http://10.0.0.1:1", "http://0.0.0.0:1", false),
        ("http://10.0.0.1:1", "http://[::]:1", false),
        ("http://127.0.0.1:1", "http://127.0.0.1:2", true),
        ("https://127.0.0.1:1", "http://127.0.0.1:2", false),
    ];
    for (source, reported, followed) in table {
        assert_eq!(
            may_follow(&url(source), &url(reported)),
            followed,
            "{source} {reported}"
        );
    }
}

#[tokio::test]
async fn every_form_of_address_finds_the_listener() {
    let client = Client::new(&connection()).unwrap();
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let at = listener.local_addr().unwrap();
    let connections = client.connections();
    let wait = Duration::from_secs(5);
    for address in [
        format!("{at}"),
        format!("tls:{at}"),
        format!("https://{at},https://other.example:2380"),
    ] {
        assert!(connections.is_listening(&address, wait).await, "{address}");
    }
    drop(listener);
    assert!(!connections.is_listening(&at.to_string(), wait).await);
}
