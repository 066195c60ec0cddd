//! Keys that are set by environment variables.

use super::*;

#[test]
fn environment_variable_overrides_the_file() {
    let file =
        "[server]\nlisten = \"127.0.0.1:1\"\n[[clusters]]\nname = \"a\"\nkind = \"simulated\"";
    let configuration = from_environment(
        file,
        &[
            ("QUORATE_SERVER__LISTEN", "unix:/run/q.sock"),
            ("QUORATE_READ_ONLY", "true"),
            ("QUORATE_CLUSTERS__0__TAGS", "prod, eu"),
            ("QUORATE_CLUSTERS__0__THRESHOLDS__LAG_WARN", "7"),
            ("QUORATE_CLUSTERS__0__THRESHOLDS__LOST_AFTER", "2m"),
            ("QUORATE_CLUSTERS__1__NAME", "b"),
            ("QUORATE_CLUSTERS__1__KIND", "simulated"),
        ],
    )
    .unwrap();
    assert_eq!(configuration.listen, Listen::Unix("/run/q.sock".into()));
    assert!(configuration.read_only);
    let first = &configuration.clusters[0].registration;
    assert_eq!(first.tags, ["prod", "eu"]);
    assert_eq!(first.thresholds.lag_warn, 7);
    assert_eq!(first.thresholds.lost_after_ms, 120_000);
    assert_eq!(configuration.clusters[1].name(), "b");
}

#[test]
fn ignores_variables_that_name_no_key() {
    let others = [
        ("QUORATE_URL", "https://raft.example/"),
        ("QUORATE_LOG", "debug"),
        // Kubernetes sets these for the services `quorate` and `quorate-server`.
        ("QUORATE_PORT", "tcp://10.0.0.1:7878"),
        ("QUORATE_SERVICE_HOST", "10.0.0.1"),
        ("QUORATE_SERVER_PORT_7878_TCP", "tcp://10.0.0.2:7878"),
        ("OTHER__READ_ONLY", "true"),
    ];
    let version = |pairs: &[(&str, &str)]| from_environment("", pairs).unwrap().version;
    assert_eq!(version(&others), version(&[]));
}

#[test]
fn error_names_the_invalid_environment_variable() {
    for (name, value, expected) in [
        (
            "QUORATE_SERVER__LISTEM",
            "x",
            "QUORATE_SERVER__LISTEM: unknown key \"listem\"; did you mean \"listen\"?",
        ),
        (
            "QUORATE_READ_ONLY",
            "maybe",
            "QUORATE_READ_ONLY: expected true or false",
        ),
        (
            "QUORATE_POLLING__INTERVAL",
            "15000",
            "QUORATE_POLLING__INTERVAL: expected a duration with a unit",
        ),
        (
            "QUORATE_POLLING__INTERVAL",
            "5M",
            "QUORATE_POLLING__INTERVAL: the unit \"M\" is ambiguous",
        ),
        ("QUORATE_SERVER", "x", "QUORATE_SERVER: is a table"),
        (
            "QUORATE_CLUSTERS__X__NAME",
            "x",
            "QUORATE_CLUSTERS__X__NAME: expected a number after this key",
        ),
        (
            "QUORATE_CLUSTERS__3__NAME",
            "x",
            "QUORATE_CLUSTERS__3__NAME: there is no block 3",
        ),
        (
            "QUORATE_SERVER__DATABASE",
            "x",
            "QUORATE_SERVER__DATABASE: unknown key",
        ),
    ] {
        let errors = from_environment("", &[(name, value)]).unwrap_err();
        assert!(errors[0].starts_with(expected), "{errors:?}");
    }
}
