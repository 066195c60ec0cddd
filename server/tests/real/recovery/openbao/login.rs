//! A restore removes the token of a login, and the plan goes on without a person.

use std::fs;

use quorate_test_support::openbao::Seal;
use serde_json::json;

use super::vault;
use crate::{
    plans::machines::Openbao,
    recovery::follow::{Administrator, Backups},
};

async fn restore_with_login(machines: Openbao) {
    let mut admin = Administrator::start(machines, Backups::Plain).await;
    let leader = admin.site.state().await.leader;
    for (path, body) in [
        ("sys/auth/approle", json!({ "type": "approle" })),
        (
            "auth/approle/role/quorate",
            json!({ "token_policies": "quorate", "role_id": "the-role" }),
        ),
        (
            "auth/approle/role/quorate/custom-secret-id",
            json!({ "secret_id": "the-secret" }),
        ),
    ] {
        let (status, text) = admin.cluster().put(&leader, path, body).await;
        assert!(matches!(status, 200 | 204), "{path}: {text}");
    }
    let snapshot = admin.write_past_snapshot().await;

    // The first login comes after the snapshot.
    let path = |name: &str| admin.site.program.path(name);
    fs::write(path("role"), "the-role").unwrap();
    fs::write(path("secret"), "the-secret").unwrap();
    let login = format!(
        "login = {{ method = \"approle\", role_id_file = {:?}, secret_id_file = {:?} }}",
        path("role"),
        path("secret")
    );
    let text = fs::read_to_string(path("quorate.toml")).unwrap();
    let token_file = text.lines().find(|line| line.starts_with("token_file"));
    let text = text.replace(token_file.unwrap(), &login);
    fs::write(path("quorate.toml"), text).unwrap();
    admin.kill_console().await;
    admin.site.wait_until_healthy().await;

    admin.recover(json!({ "from_snapshot": snapshot })).await;
    assert_eq!(admin.restores(), [leader]);
    assert_eq!(admin.site.program.logins(), 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn openbao_restore_continues_with_a_new_login() {
    restore_with_login(Openbao::for_recovery("bao", Seal::Static).await).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn vault_restore_continues_with_a_new_login() {
    restore_with_login(vault().await).await;
}
