//! Scheduled reports and copies of the audit log.

use super::*;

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
    wrong.map_or_else(String::new, |error| error.messages.join("\n"))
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
    let errors = errors(&other).join("\n");
    assert!(
        errors.contains("\"keeper\" is not the name of an [[audit.copies]]"),
        "{errors}"
    );
}
