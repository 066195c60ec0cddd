//! Tests of the dependencies between the crates, which `docs/architecture.md` describes.
#![allow(clippy::unwrap_used)]

use crate::{toolchain, workspace::Workspace};

/// Edges of `cargo tree`: what a crate needs to compile, and what its tests need.
const LIBRARY: &str = "normal,build";
const WITH_TESTS: &str = "normal,build,dev";

/// Fails if `package` depends on a crate whose name begins with one of `forbidden`, also indirectly.
#[track_caller]
fn assert_independent(package: &str, edges: &str, forbidden: &[&str]) {
    let output = toolchain::cargo()
        .current_dir(Workspace::find().unwrap().root())
        .args(["tree", "--locked", "--all-features", "--prefix=none"])
        .args(["--package", package, "--edges", edges])
        .output()
        .unwrap();
    assert!(
        output.status.success(),
        "{}",
        String::from_utf8_lossy(&output.stderr)
    );
    let tree = String::from_utf8(output.stdout).unwrap();
    assert!(tree.starts_with(package), "{tree}");
    for dependency in tree.lines() {
        assert!(
            !forbidden.iter().any(|name| dependency.starts_with(name)),
            "{package} must not depend on {dependency}. See `cargo tree --package {package}`."
        );
    }
}

#[test]
fn client_contains_no_server_code() {
    let server = [
        "axum",
        "leptos",
        "quorate v",
        "quorate-app",
        "quorate-audit-log",
        "quorate-control",
        "quorate-database",
        "quorate-demo",
        "quorate-driver",
        "quorate-object-storage",
        "sqlx",
    ];
    assert_independent("quorate-client", WITH_TESTS, &server);
}

#[test]
fn changed_sentence_rebuilds_no_audit_or_storage_crate() {
    let with_sentences = ["quorate-domain", "quorate-drivers"];
    for package in [
        "quorate-audit-log",
        "quorate-audit-report",
        "quorate-audit-verify",
        "quorate-database",
        "quorate-object-storage",
        "quorate-schedule",
    ] {
        assert_independent(package, WITH_TESTS, &with_sentences);
    }
    // Its syslog test starts the services.
    assert_independent("quorate-audit-sinks", LIBRARY, &with_sentences);
}

#[test]
fn control_does_not_wait_for_the_drivers() {
    assert_independent("quorate-control", LIBRARY, &["quorate-drivers"]);
}
