//! The client without a server. Cargo builds the program for these tests, and those with a server use it too:
//! `server/tests/console/laptop.rs`.
#![allow(clippy::unwrap_used)]

use std::process::Command;

/// Asserts the exit code, and returns stdout followed by stderr.
fn run(code: i32, line: &str) -> String {
    let output = Command::new(env!("CARGO_BIN_EXE_quorate-client"))
        .args(line.split(' '))
        .env_remove("CLICOLOR_FORCE")
        .output()
        .unwrap();
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    assert_eq!(output.status.code(), Some(code), "{line}: {text}");
    text
}

#[test]
fn client_calls_itself_quorate() {
    let version = format!("quorate {}\n", env!("CARGO_PKG_VERSION"));
    assert_eq!(run(0, "--version"), version);
    let help = run(0, "audit verify --help");
    assert!(help.contains("Usage: quorate audit verify"), "{help}");
    assert!(!help.contains("data directory"), "{help}");
}

#[test]
fn server_work_is_referred_to_the_server() {
    for line in [
        "serve --config quorate.toml",
        "help backup",
        "audit export --out log.tar",
        "audit --data /var/lib/quorate checkpoint",
        "audit verify .",
    ] {
        let printed = run(2, line);
        assert!(printed.contains("on the server"), "{line}: {printed}");
    }
}

#[test]
fn typing_error_gets_a_suggestion() {
    assert!(run(2, "logn").contains("'login'"));
    let printed = run(2, "ctl clustres");
    assert!(printed.contains("'clusters'"), "{printed}");
    assert!(!printed.contains("on the server"), "{printed}");
}

#[test]
fn completions_offer_only_client_commands() {
    let script = run(0, "completions zsh");
    assert!(script.starts_with("#compdef quorate\n"), "{script}");
    assert!(script.contains("'promote:") && !script.contains("'serve:"));
}
