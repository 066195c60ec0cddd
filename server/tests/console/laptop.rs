//! The program `quorate-client` with a server, and next to the server's own program.

use std::{fs, path::Path};

use quorate_model::AccessRole;
use quorate_test_base::tools;
use quorate_test_console::console::{CLUSTER, Running};
use serde_json::json;

use crate::{ctl::exits_with, login::Terminal};

fn laptop() -> Terminal {
    let program = Path::new(env!("CARGO_BIN_EXE_quorate")).with_file_name("quorate-client");
    assert!(
        program.is_file(),
        "{} is not built: run `cargo build --package quorate-client`",
        program.display()
    );
    Terminal::with_program(program)
}

/// The arguments of the command in the guide that begins with `start`.
fn documented(start: &str) -> String {
    let guide = fs::read_to_string(tools::root().join("docs/guides/laptop.md")).unwrap();
    let found = guide
        .lines()
        .filter_map(|line| line.strip_prefix("quorate "))
        .find(|line| line.starts_with(start));
    found.expect(start).to_owned()
}

#[tokio::test(flavor = "multi_thread")]
async fn client_logs_in_reads_and_changes() {
    let console = Running::start().await;
    let session = console.session(AccessRole::Operator).await;
    let laptop = laptop();
    let list = documented("ctl clusters");
    laptop.expect(2, &list).await;

    let login = documented("login").replace("https://raft.example/", &console.address);
    exits_with(
        0,
        laptop.answer(&login, &console, &session, "approve").await,
    )
    .await;
    let listed = laptop.expect(0, &list).await;
    assert!(listed.contains(CLUSTER), "{listed}");
    let promote = "ctl promote sim n4 --reason capacity --yes --wait";
    laptop.expect(0, promote).await;
    let changes = laptop.expect(0, "ctl changes --json").await;
    assert!(changes.contains("\"succeeded\""), "{changes}");

    laptop.expect(0, "logout").await;
    laptop.expect(2, &list).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn both_programs_verify_downloads_alike() {
    let console = Running::start().await;
    let token = console.token(AccessRole::Auditor).await;
    let download = async |request: reqwest::RequestBuilder| {
        let response = request.bearer_auth(&token).send().await.unwrap();
        assert_eq!(response.status(), 200);
        response.bytes().await.unwrap().to_vec()
    };
    let export = |format: &str| {
        let request = console.call("POST", "/api/v1/audit/exports");
        request.json(&json!({ "format": format }))
    };
    let report = download(export("zip")).await;
    let bundle = download(export("bundle")).await;
    let keys = download(console.get("/api/v1/audit/keys")).await;
    let mut changed = bundle.clone();
    changed[4_000] ^= 4;

    let (laptop, server) = (laptop(), Terminal::new());
    for terminal in [&laptop, &server] {
        for (name, content) in [
            ("report.zip", &report),
            ("log.tar", &bundle),
            ("changed.tar", &changed),
            ("keys.txt", &keys),
        ] {
            fs::write(terminal.home.path().join(name), content).unwrap();
        }
    }
    for (file, code, expected) in [
        ("report.zip", 0, "is the file that Quorate exported"),
        ("log.tar", 0, "proved     entries 1 to "),
        ("changed.tar", 1, "NOT PROVED"),
        ("missing.tar", 1, "cannot open missing.tar"),
    ] {
        let line = documented("audit verify").replace("report.zip", file);
        let printed = laptop.expect(code, &line).await;
        assert!(printed.contains(expected), "{printed}");
        assert_eq!(printed, server.expect(code, &line).await);
    }
}

#[tokio::test]
async fn both_programs_print_the_same_help() {
    let (laptop, server) = (laptop(), Terminal::new());
    for command in ["login", "logout", "ctl", "ctl promote", "completions"] {
        let line = format!("{command} --help");
        assert_eq!(laptop.expect(0, &line).await, server.expect(0, &line).await);
    }
}
