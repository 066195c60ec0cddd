//! An older `quorate.db` is restored next to the current audit log.

use std::time::Duration;

use quorate_control::everywhere;
use quorate_model::AccessRole;
use quorate_test_console::console::{Form as _, Running, cookie};

use crate::audit_log_replaced::{acknowledge_on_server, assert_suspended, change};

const PASSWORD: &str = "kelp violin tundra";

async fn account_with_password(console: &Running, name: &str) -> String {
    let link = console.account(name, AccessRole::Admin).await;
    let session = cookie(&console.enter(&link).await);
    let set = console.post("/password").header("cookie", &session);
    let set = set.form(&[("new", PASSWORD)]).send().await.unwrap();
    assert_eq!(set.headers()["location"], "/access?password=set");
    session
}

async fn can_sign_in(console: &Running, name: &str) -> bool {
    let form = [("name", name), ("password", PASSWORD)];
    let answer = console.post("/sign-in").form(&form).send().await.unwrap();
    let to = answer.headers()["location"].to_str().unwrap();
    !to.contains("problem")
}

#[tokio::test(flavor = "multi_thread")]
async fn restored_database_revives_no_access_and_blocks_changes() {
    let console = Running::start().await;
    let machine = console.control.access.command_line_operator();
    let token = console.token(AccessRole::Admin).await;
    let life = Duration::from_secs(3_600);
    let made = console.control.accounts.create_token(
        &machine,
        "leaked",
        everywhere(&[AccessRole::Admin]),
        life,
    );
    let leaked = made.await.unwrap().1.reveal().to_owned();
    account_with_password(&console, "admin-1").await;
    let stale = account_with_password(&console, "admin-2").await;
    account_with_password(&console, "admin-3").await;
    let stopped = console.stopped().await;
    let (data, backup) = (
        stopped.data.path().join("data"),
        stopped.data.path().join("backup.db"),
    );
    std::fs::copy(data.join("quorate.db"), &backup).unwrap();

    let console = Running::on(stopped, |_| {}).await;
    let control = &console.control;
    control
        .accounts
        .revoke_token(&machine, "leaked")
        .await
        .unwrap();
    let disabled = control.accounts.disable(&machine, "admin-2");
    disabled.await.unwrap();
    let grants =
        control
            .accounts
            .set_grants(&machine, "admin-3", everywhere(&[AccessRole::Viewer]));
    grants.await.unwrap();
    let stopped = console.stopped().await;
    std::fs::copy(&backup, data.join("quorate.db")).unwrap();

    let console = Running::on(stopped, |_| {}).await;
    let get = |token: &str| console.get("/api/v1/clusters").bearer_auth(token).send();
    assert_suspended(&console, &token).await;
    let output = acknowledge_on_server(&console, &["--reason", "the disk was replaced"]);
    assert!(
        output.contains("quorate.db is older than the log"),
        "{output}"
    );
    assert_eq!(get(&leaked).await.unwrap().status(), 401);
    assert_eq!(get(&token).await.unwrap().status(), 200);
    assert!(can_sign_in(&console, "admin-1").await);
    assert!(!can_sign_in(&console, "admin-2").await);
    let accounts = console.control.accounts.list(&machine).await.unwrap();
    let third = accounts
        .iter()
        .find(|account| account.name == "admin-3")
        .unwrap();
    assert_eq!(third.grants, everywhere(&[AccessRole::Viewer]));
    let page = console.get("/").header("cookie", &stale).send();
    assert_eq!(page.await.unwrap().status(), 303, "its session has ended");

    assert_eq!(change(&console, &token).await.0, 202);
    // The log itself is intact, so the next start reports nothing.
    let console = Running::on(console.stopped().await, |_| {}).await;
    assert_eq!(change(&console, &token).await.0, 202);
    assert_eq!(get_status(&console, &leaked).await, 401);
}

async fn get_status(console: &Running, token: &str) -> u16 {
    let request = console.get("/api/v1/clusters").bearer_auth(token).send();
    request.await.unwrap().status().as_u16()
}
