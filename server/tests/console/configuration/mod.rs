//! Error messages for invalid configurations, and the validity of the printed one.

mod audit;
mod environment;
mod error_messages;
mod example_files;
mod hosts;
mod login;
mod policy;

use std::{path::Path, time::Duration};

use quorate::configuration::{Configuration, Listen, printed};
use quorate_control::PollIntervals;

fn errors(text: &str) -> Vec<String> {
    Configuration::parse(text, [])
        .expect_err("an error")
        .messages
}

fn from_environment(text: &str, pairs: &[(&str, &str)]) -> Result<Configuration, Vec<String>> {
    let pairs = pairs
        .iter()
        .map(|(name, value)| ((*name).to_owned(), (*value).to_owned()));
    Configuration::parse(text, pairs).map_err(|error| error.messages)
}

#[test]
fn cluster_overrides_polling_intervals() {
    let text = "[polling]\ninterval = \"20s\"\nfleet_interval = \"7s\"\n\
        [[clusters]]\nname = \"a\"\nkind = \"simulated\"\n\
        [[clusters]]\nname = \"b\"\nkind = \"simulated\"\ninterval = \"1m\"\n";
    let configuration = Configuration::parse(text, []).unwrap();
    let [a, b] = [0, 1].map(|at| configuration.clusters[at].polling);
    let common = PollIntervals {
        idle: Duration::from_secs(20),
        fleet: Duration::from_secs(7),
        ..PollIntervals::default()
    };
    assert_eq!(a, common);
    let idle = Duration::from_secs(60);
    assert_eq!(b, PollIntervals { idle, ..common });
}

#[test]
fn treats_empty_secret_as_missing() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("token");
    std::fs::write(&file, "\n").unwrap();
    let text = format!(
        "[[clusters]]\nname = \"a\"\nkind = \"openbao\"\nseeds = [\"http://127.0.0.1:1\"]\ntoken_file = {:?}",
        file.display().to_string()
    );
    let configuration = Configuration::parse(&text, []).unwrap();
    assert!(configuration.connections().unwrap_err().messages[0].ends_with("is empty"));
    std::fs::write(&file, " hvs.secret \n").unwrap();
    let connections = configuration.connections().unwrap();
    assert_eq!(
        connections[0].token.as_ref().unwrap().reveal(),
        "hvs.secret"
    );
    assert!(!format!("{connections:?}").contains("hvs.secret"));
}

#[test]
fn rejects_invalid_network_and_address_pattern() {
    let cluster =
        "[[clusters]]\nname = \"a\"\nkind = \"openbao\"\nseeds = [\"http://127.0.0.1:1\"]\n";
    for (line, expected) in [
        (
            "join_allowed = [\"http://127.0.0.1:1\", \"10.0.0.0/99\"]",
            "clusters[0].join_allowed: expected a network",
        ),
        (
            "api_address_pattern = \"https://bao.example:8200\"",
            "clusters[0].api_address_pattern: expected a URL with {host}",
        ),
    ] {
        let error = Configuration::parse(&format!("{cluster}{line}"), []).unwrap_err();
        assert!(error.messages[0].starts_with(expected), "{error}");
    }
}

#[test]
fn rejects_ca_file_without_certificate() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("ca.pem");
    std::fs::write(&file, "").unwrap();
    let text = format!(
        "[[clusters]]\nname = \"a\"\nkind = \"openbao\"\nseeds = [\"https://127.0.0.1:1\"]\nca_file = {:?}",
        file.display().to_string()
    );
    let configuration = Configuration::parse(&text, []).unwrap();
    let error = configuration.connections().unwrap_err();
    assert!(error.messages[0].contains("no certificate"), "{error}");
}

#[test]
fn snapshot_retention_by_count_and_size_is_validated() {
    let usual = Configuration::parse("", []).unwrap().snapshots;
    assert_eq!((usual.count, usual.bytes), (10, 10_240 * 1_024 * 1_024));
    let text = "[snapshots]\nkeep = 3\nkeep_mb = 1";
    let retention = Configuration::parse(text, []).unwrap().snapshots;
    assert_eq!((retention.count, retention.bytes), (3, 1_024 * 1_024));
    let errors = errors("[snapshots]\nkeep = 0");
    assert!(errors[0].starts_with("snapshots.keep: "), "{errors:?}");
}

#[test]
fn approval_rule_names_actions_and_has_defaults() {
    let cluster = "[[clusters]]\nname = \"a\"\nkind = \"simulated\"\ntags = [\"prod\"]\n";
    let text = format!(
        "{cluster}[[approvals]]\nactions = [\"remove\"]\n\n[[approvals]]\nactions = [\"*\"]\n\
         clusters = [\"a\"]\ntags = [\"prod\"]\napprovals = 2\nexpires_after = \"1m\"\n\
         execute_within = \"1s\"\n"
    );
    let rules = Configuration::parse(&text, []).unwrap().approvals.rules;
    let [usual, strict] = rules.as_slice() else {
        panic!("{rules:?}")
    };
    assert_eq!(usual.selector.clusters, ["*"]);
    assert_eq!(usual.actions, [quorate_model::Verb::Remove]);
    let figures = |rule: &quorate_domain::approval::Rule| {
        (
            rule.approvals,
            rule.expires_after_ms,
            rule.execute_within_ms,
        )
    };
    assert_eq!(figures(usual), (1, 3_600_000, 300_000));
    assert_eq!(figures(strict), (2, 60_000, 1_000));
    assert_eq!(strict.actions, quorate_model::Verb::ALL);
}

/// The configuration version in the start entry is the same for the same keys and values.
#[test]
fn configuration_version_ignores_formatting() {
    let version =
        |text: &str, pairs: &[(&str, &str)]| from_environment(text, pairs).unwrap().version;
    let one = version(
        "read_only = true\n[server]\nlisten = \"127.0.0.1:7878\"",
        &[],
    );
    assert_eq!(one.len(), 16);
    assert!(version("[server]\nlisten = \"127.0.0.1:7878\"", &[]) != one);
    let moved = "[server]\n\nlisten = \"127.0.0.1:7878\"\n";
    assert_eq!(version(moved, &[("QUORATE_READ_ONLY", "true")]), one);
    assert_eq!(
        version("read_only = true\n[server]\nlisten = '127.0.0.1:7878'", &[]),
        one
    );
}
