//! Error messages for invalid configurations, and the validity of the printed one.

use std::{path::Path, time::Duration};

use quorate::configuration::{Configuration, Listen, printed};
use quorate_control::PollIntervals;

fn problems(text: &str) -> Vec<String> {
    Configuration::parse(text, [])
        .expect_err("an error")
        .problems
}

fn from_environment(text: &str, pairs: &[(&str, &str)]) -> Result<Configuration, Vec<String>> {
    let pairs = pairs
        .iter()
        .map(|(name, value)| ((*name).to_owned(), (*value).to_owned()));
    Configuration::parse(text, pairs).map_err(|error| error.problems)
}

#[test]
fn every_error_names_key_and_expected_value() {
    let cluster =
        |line: &str| format!("[[clusters]]\nname = \"a\"\nkind = \"simulated\"\n{line}\n");
    for (text, expected) in [
        (
            "read_onyl = true",
            "read_onyl: unknown key; did you mean \"read_only\"?",
        ),
        (
            "read_only = \"yes\"",
            "read_only: expected true or false, found a string",
        ),
        (
            "[server]\nlisten = 7878",
            "server.listen: expected a string in quotes, found 7878",
        ),
        (
            "[server]\nlisten = \"7878\"",
            "server.listen: expected an address and port",
        ),
        (
            "[server]\nlisten = \"unix:quorate.sock\"",
            "server.listen: expected",
        ),
        (
            "[server]\nlissten = \"\"",
            "server.lissten: unknown key; did you mean \"listen\"?",
        ),
        (
            "[server]\nexternal_url = \"ftp://a\"",
            "server.external_url: expected a URL",
        ),
        (
            "[server]\nexternal_url = \"http://u:p@a/\"",
            "server.external_url: expected a URL",
        ),
        ("[servr]", "servr: unknown key; did you mean \"server\"?"),
        ("server = 3", "server: expected a table, found 3"),
        (
            "[identity]\nmode = \"oidc\"",
            "identity.issuer: missing; required by the mode \"oidc\"",
        ),
        (
            "[identity]\nmode = \"ldap\"",
            "identity.mode: expected \"local\", \"trusted-header\", \"jwt-header\" or \"oidc\"; found \"ldap\"",
        ),
        (
            "[identity]\nmode = \"jwt-header\"\nclient_id = \"x\"",
            "identity.client_id: cannot be used with the mode \"jwt-header\"",
        ),
        (
            "[server]\ndatabase = \"postgres://x\"",
            "server.database: not available in this version",
        ),
        (
            "[[clusters]]\nkind = \"simulated\"",
            "clusters[0].name: missing",
        ),
        (
            "[[clusters]]\nname = \"a b\"\nkind = \"simulated\"",
            "clusters[0].name: expected letters",
        ),
        (
            "[[clusters]]\nname = \"a\"\nkind = \"etcd\"\nseeds = [\"x\"]\nusername = \"ada\"",
            "clusters[0]: username and password_file must be set together",
        ),
        (
            "[[clusters]]\nname = \"a\"\nkind = \"bao\"\nseeds = [\"x\"]",
            "clusters[0].kind: expected openbao",
        ),
        (
            "[[clusters]]\nname = \"a\"\nkind = \"hashicorp-raft\"\nseeds = [\"x\"]",
            "clusters[0].kind: expected openbao, vault, etcd, openziti, agent, raftadmin or simulated; found \"hashicorp-raft\"; for programs with an embedded agent, use agent",
        ),
        (
            &cluster("join_allowed = [\"10.20.0.0/16\"]"),
            "clusters[0].join_allowed: expected a network with port",
        ),
        (
            "[[clusters]]\nname = \"a\"\nkind = \"openbao\"",
            "clusters[0].seeds: missing",
        ),
        (
            "[[clusters]]\nname = \"a\"\nkind = \"openbao\"\nseeds = [\"srv:_raft\"]",
            "clusters[0].seeds: seed `srv:_raft`: the name needs a domain",
        ),
        (
            "[[clusters]]\nname = \"a\"\nkind = \"openbao\"\nseeds = [\"consul:https://host:8501\"]",
            "clusters[0].seeds: seed `consul:https://host:8501`: expected an address and a service",
        ),
        (
            "[server]\nresolver = \"dns.example\"",
            "server.resolver: expected an IP address with or without a port",
        ),
        (
            &cluster("tags = \"a\""),
            "clusters[0].tags: expected a list of strings",
        ),
        (
            &cluster("zones = { a = 1 }"),
            "clusters[0].zones: expected a table of strings",
        ),
        (
            &cluster("token = \"s.secret\""),
            "clusters[0].token: unknown key; did you mean",
        ),
        (
            &cluster("cert_file = \"x\""),
            "clusters[0]: cert_file and key_file must be set together",
        ),
        (
            &cluster("[clusters.thresholds]\nlag_warn = -1"),
            "clusters[0].thresholds.lag_warn: expected a whole number, 0 or more, found -1",
        ),
        (
            &cluster("[clusters.thresholds]\nlag_warm = 1"),
            "clusters[0].thresholds.lag_warm: unknown key; did you mean \"lag_warn\"?",
        ),
        (
            "[polling]\ninterval = \"10ms\"",
            "polling.interval: expected 1s to 10m, found 10ms",
        ),
        (
            "[polling]\ninterval = 15000",
            "polling.interval: expected a duration with a unit, like \"500ms\", \"30s\", \"8h\" or \"30d\", found 15000",
        ),
        (
            "[polling]\ninterval = \"15\"",
            "polling.interval: expected a duration with a unit",
        ),
        (
            "[polling]\ninterval_ms = 15000",
            "polling.interval_ms: unknown key; did you mean \"interval\"?",
        ),
        (
            "[audit.retention]\nkeep_days = 400",
            "audit.retention.keep_days: unknown key; did you mean \"keep\"?",
        ),
        (
            "[audit.retention]\nkeep = \"30d\"",
            "audit.retention.keep: expected 365d or more",
        ),
        (
            &cluster("active_interval = \"1m\""),
            "clusters[0].active_interval: expected 200ms to 1s, found 1m",
        ),
        (
            &format!("{0}{0}", cluster("")),
            "clusters[1].name: \"a\" is listed twice",
        ),
        (
            "[[approvals]]",
            "approvals[0].actions: missing; use \"*\" for all actions",
        ),
        (
            "[[approvals]]\nactions = [\"destroy\"]",
            "approvals[0].actions: expected \"*\" or add_learner",
        ),
        (
            "[[approvals]]\nactions = [\"*\"]\nclusters = [\"vualt\"]",
            "approvals[0].clusters: there is no cluster \"vualt\"",
        ),
        (
            "[[approvals]]\nactions = [\"*\"]\ntags = [\"prod\"]",
            "approvals[0].tags: no cluster has the tag \"prod\"",
        ),
        (
            "[[approvals]]\nactions = [\"*\"]\napprovals = 0",
            "approvals[0].approvals: expected 1 to 10, found 0",
        ),
        (
            "[[approvals]]\nactions = [\"*\"]\nexpires_after = \"1ms\"",
            "approvals[0].expires_after: expected 1s to 30d, found 1ms",
        ),
        (
            "[[notify]]\nname = \"a b\"",
            "notify[0].name: expected letters",
        ),
        (
            "[[notify]]\nto = \"email\"",
            "notify[0].to: expected \"webhook\", \"slack\" or \"alertmanager\"",
        ),
        (
            "[[notify]]\nseverity = \"bad\"",
            "notify[0].severity: expected \"info\", \"warning\" or \"critical\"",
        ),
        (
            "[[notify]]\nclusters = [\"vualt\"]",
            "notify[0].clusters: there is no cluster \"vualt\"",
        ),
        (
            "[[notify]]\nname = \"a\"\nto = \"slack\"",
            "notify[0].url: expected an https URL",
        ),
        (
            "[[notify]]\nname = \"a\"\nto = \"slack\"\nurl = \"http://hooks.example/x\"",
            "notify[0].url: expected an https URL",
        ),
        (
            "[[notify]]\nname = \"a\"\nto = \"alertmanager\"\nurl = \"http://am.example:9093\"\ntoken_file = \"x\"",
            "notify[0].url: expected a URL like",
        ),
        (
            "[[notify]]\nname = \"a\"\n[[notify]]\nname = \"a\"",
            "notify[1].name: \"a\" is listed twice",
        ),
        (
            "[[approvals]]\nactons = [\"*\"]",
            "approvals[0].actons: unknown key; did you mean \"actions\"?",
        ),
        ("read_only = ", "line 1: not valid TOML"),
    ] {
        let problems = problems(text);
        assert!(
            problems.iter().any(|line| line.starts_with(expected)),
            "{text}\n{problems:#?}"
        );
    }
}

#[test]
fn all_errors_are_reported_at_once() {
    assert_eq!(
        problems("read_onyl = true\n[server]\nlisten = 1\n[identity]\nmdoe = \"local\"").len(),
        3
    );
}

#[test]
fn errors_do_not_repeat_misplaced_secrets() {
    let text = "[[clusters]]\nname = \"a\"\nkind = \"simulated\"\ntoken = \"hvs.hunter2\"\nseeds = \"hvs.hunter2\"";
    assert!(!problems(text).join("\n").contains("hunter2"));
    assert!(
        !problems("token = 'hvs.hunter2\n")
            .join("\n")
            .contains("hunter2")
    );
}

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
            "QUORATE_SERVER__DATABASE: not available in this version",
        ),
    ] {
        let problems = from_environment("", &[(name, value)]).unwrap_err();
        assert!(problems[0].starts_with(expected), "{problems:?}");
    }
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
fn printed_configuration_is_valid_as_is() {
    let configuration = Configuration::parse(&printed(), []).unwrap();
    let empty = Configuration::parse("", []).unwrap();
    assert_eq!(configuration.listen, empty.listen);
    assert_eq!(configuration.data_dir, empty.data_dir);
    assert!(configuration.clusters.is_empty());
}

/// Sets all keys that are commented out.
fn uncommented(text: &str) -> String {
    let keys = text.lines().filter(|line| !line.starts_with("# "));
    let keys = keys.map(|line| line.trim_start_matches('#'));
    keys.collect::<Vec<_>>().join("\n")
}

#[test]
fn installed_configuration_is_valid_with_and_without_examples() {
    let installed = include_str!("../../../packaging/quorate.toml");
    let configuration = Configuration::parse(installed, []).unwrap();
    assert_eq!(configuration.data_dir, Path::new("/var/lib/quorate"));
    assert!(configuration.clusters.is_empty());
    let configuration = Configuration::parse(&uncommented(installed), []).unwrap();
    assert_eq!(configuration.clusters[0].name(), "vault-eu");
}

#[test]
fn printed_examples_are_valid_when_uncommented() {
    let configuration = Configuration::parse(&uncommented(&printed()), []).unwrap();
    assert_eq!(configuration.clusters[0].name(), "vault-eu");
    assert_eq!(
        configuration.external_url.unwrap().as_str(),
        "http://127.0.0.1:7878/"
    );
}

/// A key that is set shows its default; in blocks that are commented out, `# default` marks it.
#[test]
fn printed_defaults_match_the_actual_defaults() {
    let printed = printed();
    let lines: Vec<&str> = printed.lines().collect();
    let without = |removed: usize| {
        let kept = lines.iter().enumerate();
        let kept = kept.filter(|(index, line)| *index != removed && !line.starts_with("# "));
        let text: Vec<&str> = kept.map(|(_, line)| line.trim_start_matches('#')).collect();
        let mut configuration = Configuration::parse(&text.join("\n"), []).unwrap();
        configuration.version.clear();
        format!("{configuration:?}")
    };
    let complete = without(0);
    let is_default = |line: &str| {
        let is_set = !line.starts_with('#') && line.contains(" = ");
        is_set || line.ends_with("# default")
    };
    let defaults = lines.iter().enumerate();
    let defaults: Vec<_> = defaults.filter(|(_, line)| is_default(line)).collect();
    assert!(defaults.len() > 30, "{} defaults", defaults.len());
    for (index, line) in defaults {
        assert_eq!(without(index), complete, "{line}");
    }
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
    assert!(configuration.connections().unwrap_err().problems[0].ends_with("is empty"));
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
        assert!(error.problems[0].starts_with(expected), "{error}");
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
    assert!(error.problems[0].contains("no certificate"), "{error}");
}

#[test]
fn scheduled_reports_are_parsed_and_validated() {
    let text = r#"
        [[storage]]
        name = "folder"
        url = "file:///mnt/reports"
        [[storage]]
        name = "siem"
        url = "file:///mnt/siem"
        [[audit.reports]]
        name = "board"
        cron = "30 6 1 * *"
        language = "zh"
        storage = ["folder"]
        kinds = ["intent", "outcome"]
        [[audit.reports]]
        name = "daily"
        cron = "0 0 * * *"
        format = "ocsf"
        storage = ["siem"]
    "#;
    let reports = Configuration::parse(text, []).unwrap().reports;
    let [board, daily] = reports.try_into().unwrap();
    assert_eq!(
        (board.timing.cron(), board.format.as_str()),
        ("30 6 1 * *", "pdf")
    );
    assert_eq!(board.filter.kinds.len(), 2);
    assert_eq!(
        (daily.timing.cron(), daily.format.as_str()),
        ("0 0 * * *", "ocsf")
    );
    for (was, is, errors) in [
        ("30 6 1", "0 24 1", "board: cron: expected five fields"),
        (
            "cron = \"30 6 1 * *\"",
            "",
            "board: cron: expected five fields",
        ),
        ("\"zh\"", "\"fr\"", "board: language: expected"),
        ("\"daily\"", "\"board\"", "\"board\" is listed twice"),
        ("\"daily\"", "\"a/b\"", "name: expected letters"),
        ("\"ocsf\"", "\"odt\"", "daily: format: expected"),
        ("[\"siem\"]", "[]", "daily: storage: expected"),
        ("\"outcome\"", "\"outcomes\"", "board: kinds: expected"),
    ] {
        let error = Configuration::parse(&text.replace(was, is), []).unwrap_err();
        assert!(error.to_string().contains(errors), "{error}");
    }
}

#[test]
fn snapshot_retention_by_count_and_size_is_validated() {
    let usual = Configuration::parse("", []).unwrap().snapshots;
    assert_eq!((usual.count, usual.bytes), (10, 10_240 * 1_024 * 1_024));
    let text = "[snapshots]\nkeep = 3\nkeep_mb = 1";
    let retention = Configuration::parse(text, []).unwrap().snapshots;
    assert_eq!((retention.count, retention.bytes), (3, 1_024 * 1_024));
    let problems = problems("[snapshots]\nkeep = 0");
    assert!(problems[0].starts_with("snapshots.keep: "), "{problems:?}");
}

#[test]
fn audit_copies_require_file_tls_or_localhost() {
    let file = "name = \"a\"\nto = \"file\"\npath = \"/mnt/keeper/checkpoints\"";
    assert_eq!(copy_error(file), "");
    let webhook =
        |url: &str| copy_error(&format!("name = \"a\"\nto = \"webhook\"\nurl = \"{url}\""));
    assert_eq!(webhook("https://keeper.example/q"), "");
    assert_eq!(webhook("http://127.0.0.1:9/q"), "");
    for wrong in [
        "http://keeper.example/",
        "https://u:p@keeper.example/",
        "keeper",
        "ftp://a/",
    ] {
        let error = webhook(wrong);
        assert!(
            error.starts_with("audit.copies: a: url: expected"),
            "{error}"
        );
        assert!(!error.contains("u:p"), "{error}");
    }
}

/// The error for one block of `[[audit.copies]]`.
fn copy_error(block: &str) -> String {
    let text = format!("[[audit.copies]]\n{block}");
    let wrong = Configuration::parse(&text, []).err();
    wrong.map_or_else(String::new, |error| error.problems.join("\n"))
}

#[test]
fn external_receivers_require_tls_or_localhost() {
    let text = r#"
        [[audit.copies]]
        name = "siem"
        to = "syslog"
        what = "entries"
        address = "tls://logs.example"
        ca_file = "/etc/quorate/ca.pem"
        alarm_after = "30s"

        [[audit.copies]]
        name = "keeper"
        to = "webhook"
        url = "https://keeper.example/hidden?key=hidden"
        secret_file = "/run/secrets/hmac"

        [[audit.copies]]
        name = "archive"
        to = "objects"
        what = "reports"
        endpoint = "https://s3.example"
        bucket = "audit"
        access_key = "AKIA"
        secret_key_file = "/run/secrets/objects"
        lock_mode = "compliance"
        lock = "400d"

        [[audit.reports]]
        name = "board"
        cron = "0 0 1 * *"
        deliver_to = ["archive"]
    "#;
    let configuration = Configuration::parse(text, []).unwrap();
    let destinations = configuration.copies;
    let words: Vec<String> = destinations
        .iter()
        .map(|destination| destination.to.description())
        .collect();
    assert_eq!(
        words,
        [
            "syslog logs.example:6514",
            "webhook https://keeper.example",
            "bucket audit at https://s3.example"
        ]
    );
    assert_eq!(destinations[0].alarm_after.as_secs(), 30);
    assert_eq!(configuration.reports[0].deliver_to, ["archive"]);

    let syslog = "name = \"a\"\nto = \"syslog\"\naddress = ";
    assert_eq!(copy_error(&format!("{syslog}\"tcp://127.0.0.1:601\"")), "");
    for address in ["tcp://logs.example", "udp://127.0.0.1", "tls://u@h", "logs"] {
        let errors = copy_error(&format!("{syslog}\"{address}\""));
        assert!(
            errors.starts_with("audit.copies: a: address: expected"),
            "{errors}"
        );
    }
    let webhook = "name = \"a\"\nto = \"webhook\"\nurl = ";
    for (block, expected) in [
        ("to = \"file\"".to_owned(), "name: expected letters"),
        (
            "name = \"a\"\nto = \"mail\"".to_owned(),
            "a: to: expected file",
        ),
        (
            format!("{webhook}\"http://keeper.example/\""),
            "a: url: expected",
        ),
        // Quorate itself, by any of its names.
        (
            format!("{webhook}\"http://localhost:7878/x\""),
            "Quorate's own URL",
        ),
        (
            format!("{syslog}\"tls://h\"\nwhat = \"reports\""),
            "a: to: expected webhook",
        ),
        (
            format!("{syslog}\"tls://h\"\nwhat = \"all\""),
            "a: what: expected",
        ),
        (
            format!("{syslog}\"tls://h\"\nalarm_after = \"0s\""),
            "a: alarm_after: expected",
        ),
        (
            format!("{syslog}\"tls://h\"\ncert_file = \"/c\""),
            "both cert_file and key_file",
        ),
    ] {
        let errors = copy_error(&block);
        assert!(errors.contains(expected), "{block}: {errors}");
    }
    let other = text.replace("[\"archive\"]", "[\"keeper\"]");
    let errors = problems(&other).join("\n");
    assert!(
        errors.contains("\"keeper\" is not the name of an [[audit.copies]]"),
        "{errors}"
    );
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
    assert_eq!(usual.clusters, ["*"]);
    assert_eq!(usual.actions, [quorate_domain::action::Verb::Remove]);
    let figures = |rule: &quorate_domain::approval::Rule| {
        (
            rule.approvals,
            rule.expires_after_ms,
            rule.execute_within_ms,
        )
    };
    assert_eq!(figures(usual), (1, 3_600_000, 300_000));
    assert_eq!(figures(strict), (2, 60_000, 1_000));
    assert_eq!(strict.actions, quorate_domain::action::Verb::ALL);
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
