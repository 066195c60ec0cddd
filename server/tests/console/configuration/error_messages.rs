//! Each error names its key and the expected value, and repeats no secret.

use super::*;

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
        ("[database]", "database.url_file: missing"),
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
            "[polling]\ninterval = \"5M\"",
            "polling.interval: the unit \"M\" is ambiguous; write \"m\" for minutes",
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
            "[audit.retention]\nkeep = \"18m\"\nallow_short = true",
            "audit.retention.keep: expected 1d or more; m means minutes",
        ),
        (
            &cluster("active_interval = \"1m\""),
            "clusters[0].active_interval: expected 200ms to 1s, found 1m",
        ),
        (
            &cluster("thresholds = { lost_after = \"1s\" }"),
            "clusters[0].thresholds.lost_after: expected 5s to 30d, found 1s",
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
        let errors = errors(text);
        assert!(
            errors.iter().any(|line| line.starts_with(expected)),
            "{text}\n{errors:#?}"
        );
    }
}

#[test]
fn all_errors_are_reported_at_once() {
    assert_eq!(
        errors("read_onyl = true\n[server]\nlisten = 1\n[identity]\nmdoe = \"local\"").len(),
        3
    );
}

#[test]
fn errors_do_not_repeat_misplaced_secrets() {
    let text = "[[clusters]]\nname = \"a\"\nkind = \"simulated\"\ntoken = \"hvs.hunter2\"\nseeds = \"hvs.hunter2\"";
    assert!(!errors(text).join("\n").contains("hunter2"));
    assert!(
        !errors("token = 'hvs.hunter2\n")
            .join("\n")
            .contains("hunter2")
    );
}
