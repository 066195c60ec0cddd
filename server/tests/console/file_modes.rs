//! Modes of the created files, whatever umask the program inherits.

use std::path::Path;

use quorate_model::AccessRole;
use quorate_test_base::wait;
use quorate_test_console::console::{client, json as body_of};
use serde_json::json;

use crate::program::{ADMIN, Site};

#[tokio::test(flavor = "multi_thread")]
async fn created_files_are_private_with_open_umask() {
    let copies = tempfile::tempdir().unwrap();
    let copy = copies.path().join("checkpoints");
    let site = Site::new(&format!(
        "[[audit.copies]]\nname = \"file\"\nto = \"file\"\npath = {:?}",
        copy.display().to_string()
    ));
    // The first start creates the data directory.
    drop(site.start("umask 000").await);
    let token = site.account(ADMIN, AccessRole::Admin).await;
    let program = site.start("umask 000").await;
    let http = client();
    program.sign_in(&http, ADMIN).await.unwrap();
    let answer = program
        .change(&http, &token, &json!({ "action": "snapshot" }))
        .await;
    let change = body_of(answer).await;
    let change = format!(
        "{}/api/v1/changes/{}",
        program.address,
        change["id"].as_str().unwrap()
    );
    wait::until(
        "the snapshot and a copy of the checkpoint",
        wait::DEFAULT,
        async || {
            let change = http.get(&change).bearer_auth(&token).send().await.unwrap();
            body_of(change).await["state"] == "succeeded" && copy.exists()
        },
    )
    .await;
    let modes = site.modes();
    for (path, mode) in &modes {
        assert_eq!(mode & 0o077, 0, "{} has {mode:o}", path.display());
    }
    for name in [
        "address",
        "quorate.db-wal",
        "quorate-audit.db",
        "audit.key",
        "snapshots",
    ] {
        let has = |path: &Path| path.ends_with(name);
        assert!(
            modes.iter().any(|(path, _)| has(path)),
            "{name} in {modes:?}"
        );
    }
    assert!(modes.iter().any(|(path, _)| {
        path.extension()
            .is_some_and(|extension| extension == "snap")
    }));
    // Log collectors of the same group read it.
    use std::os::unix::fs::PermissionsExt as _;
    let mode = std::fs::metadata(&copy).unwrap().permissions().mode();
    assert_eq!(mode & 0o777, 0o640);
}
