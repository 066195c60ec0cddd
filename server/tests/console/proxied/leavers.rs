//! A proxy does not report that a person has left: their groups expire, or an administrator disables them.

use std::path::Path;

use quorate_test_base::stored::Part;
use quorate_test_console::console::{Running, json as body_of};
use serde_json::json;

use super::{
    Said as _, TRUST_LOCALHOST,
    denied::{call, person, sees_cluster, start, token_of},
    headers_mode, recorded,
};

async fn visit(console: &Running, user: &str, name: &str) -> u16 {
    let page = console.get("/clusters/sim").by_proxy(user, "admins");
    let page = page.header("remote-name", name).send().await.unwrap();
    page.status().as_u16()
}

async fn erase(console: &Running, subject: &str) {
    let machine = console.control.access.command_line_operator();
    let administration = &console.control.audit_administration;
    let erased = administration.erase(&machine, Some(subject), None, "request 7");
    assert!(erased.await.unwrap().remaining_copies.is_empty());
}

/// Runs `quorate user …`. Returns its exit code and all output.
async fn user_command(folder: &Path, arguments: &[&str]) -> (i32, String) {
    let mut command = tokio::process::Command::new(env!("CARGO_BIN_EXE_quorate"));
    command.arg("user").args(arguments);
    command.arg("--data").arg(folder.join("data"));
    let output = command.output().await.unwrap();
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    (output.status.code().unwrap(), text)
}

#[tokio::test(flavor = "multi_thread")]
async fn groups_expire_without_a_visit() {
    let folder = tempfile::tempdir().unwrap();
    let console = start(folder.path(), "").await;
    let token = token_of(&console, person("anna", "admins")).await;
    let four_days_earlier = "UPDATE external_users SET seen_at = seen_at - 345600000";
    for status in [200, 401] {
        let data = folder.path().join("data");
        Part::Store.execute(&data, four_days_earlier).await;
        assert_eq!(sees_cluster(&console, &token).await, status);
    }
    let refused = console.get("/api/v1/clusters").bearer_auth(&token);
    let problem = body_of(refused.send().await.unwrap()).await.to_string();
    for advice in ["open Quorate in a browser", "quorate token create"] {
        assert!(problem.contains(advice), "{problem}");
    }
    assert_eq!(visit(&console, "anna", "Anna").await, 200);
    assert_eq!(sees_cluster(&console, &token).await, 200);
}

#[tokio::test(flavor = "multi_thread")]
async fn command_disables_external_person_by_name_at_once() {
    let folder = tempfile::tempdir().unwrap();
    let console = start(folder.path(), "").await;
    assert_eq!(visit(&console, "u-17", "anna@example.com").await, 200);
    let token = token_of(&console, person("u-17", "admins")).await;
    let (code, text) = user_command(folder.path(), &["disable", "Anna@example.com"]).await;
    assert_eq!(code, 0, "{text}");
    assert_eq!(sees_cluster(&console, &token).await, 401);
    assert_eq!(visit(&console, "u-17", "another name").await, 404);
    let entries = recorded(&console, "account_disabled").await;
    assert!(entries[0].text.contains("anna@example.com"), "{entries:?}");
    let (_, list) = user_command(folder.path(), &["list"]).await;
    assert!(list.contains("u-17") && list.contains("disabled"), "{list}");

    assert_eq!(user_command(folder.path(), &["enable", "u-17"]).await.0, 0);
    assert_eq!(sees_cluster(&console, &token).await, 200);
}

#[tokio::test(flavor = "multi_thread")]
async fn disabled_person_stays_disabled_in_another_letter_case() {
    let folder = tempfile::tempdir().unwrap();
    let console = start(folder.path(), "").await;
    assert_eq!(visit(&console, "Bob", "Robert").await, 200);
    assert_eq!(user_command(folder.path(), &["disable", "bob"]).await.0, 0);
    for (status, command) in [(404, "enable"), (200, "disable")] {
        for spelling in ["bob", "Bob", "BOB"] {
            assert_eq!(
                visit(&console, spelling, "Robert").await,
                status,
                "{spelling}"
            );
        }
        let access = call(&console, person("root", ""), "access", json!({})).await;
        let listed = access["administration"]["external_users"].as_array();
        let disabled = listed
            .unwrap()
            .iter()
            .filter(|user| user["is_disabled"] == true);
        assert_eq!(disabled.count(), if status == 404 { 3 } else { 0 });
        let (code, text) = user_command(folder.path(), &[command, "bob"]).await;
        assert_eq!(code, 0, "{text}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn stored_hash_of_one_spelling_disables_all_until_one_is_enabled() {
    // The SHA-256 of "Bob\ntrusted-header".
    const DISABLE: &str = "INSERT INTO disabled_users (hash) VALUES ('be6fced63512b15aec2294ac1870d182a6b698d80f7ec419828e72323c3b8c28')";
    let folder = tempfile::tempdir().unwrap();
    let console = start(folder.path(), "").await;
    assert_eq!(visit(&console, "Bob", "Robert").await, 200);
    Part::Store
        .execute(&folder.path().join("data"), DISABLE)
        .await;
    for spelling in ["Bob", "bob"] {
        assert_eq!(visit(&console, spelling, "Robert").await, 404, "{spelling}");
    }
    let enable = ["enable", "bob (trusted-header)"];
    assert_eq!(user_command(folder.path(), &enable).await.0, 0);
    assert_eq!(visit(&console, "Bob", "Robert").await, 200);
}

#[tokio::test(flavor = "multi_thread")]
async fn disabled_or_denied_person_reads_the_cause() {
    let folder = tempfile::tempdir().unwrap();
    let console = start(folder.path(), "denied_users = [\"eve\"]").await;
    assert_eq!(visit(&console, "bob", "Robert").await, 200);
    assert_eq!(user_command(folder.path(), &["disable", "bob"]).await.0, 0);
    for (user, cause) in [
        ("bob", "has disabled your access"),
        ("eve", "denies you access"),
    ] {
        let page = console.get("/").by_proxy(user, "admins");
        let html = page.send().await.unwrap().text().await.unwrap();
        assert!(html.contains(cause), "{user}");
        assert!(!html.contains("Your groups"), "{user}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn name_of_two_people_disables_neither_and_lists_both() {
    let folder = tempfile::tempdir().unwrap();
    let console = start(folder.path(), "").await;
    for user in ["u-17", "u-18"] {
        assert_eq!(visit(&console, user, "Anna").await, 200);
    }
    let (code, text) = user_command(folder.path(), &["disable", "anna"]).await;
    let id = "u-18 (trusted-header)";
    assert!(code != 0 && text.contains(id), "{text}");
    assert_eq!(user_command(folder.path(), &["disable", id]).await.0, 0);
    assert_eq!(visit(&console, "u-17", "Anna").await, 200);
    assert_eq!(visit(&console, "u-18", "Anna").await, 404);
}

#[tokio::test(flavor = "multi_thread")]
async fn administrator_disables_external_person_on_the_access_page() {
    let folder = tempfile::tempdir().unwrap();
    let console = start(folder.path(), "").await;
    let token = token_of(&console, person("anna", "admins")).await;
    let root = person("root", "");
    let access = call(&console, root, "access", json!({})).await;
    let listed = &access["administration"]["external_users"][0];
    assert_eq!(listed["name"], "anna");
    for (disabled, status) in [(true, 401), (false, 200)] {
        let body = json!({ "name": listed["id"], "disabled": disabled });
        call(&console, root, "account-disable", body).await;
        assert_eq!(sees_cluster(&console, &token).await, status);
    }
    let entries = recorded(&console, "account_disabled").await;
    assert_eq!(entries[0].actor.subject, "root");
}

#[tokio::test(flavor = "multi_thread")]
async fn erased_person_loses_their_names_and_stays_denied() {
    const EMAIL: &str = "anna@example.com";
    let folder = tempfile::tempdir().unwrap();
    let console = start(folder.path(), "").await;
    assert_eq!(visit(&console, "u-17", EMAIL).await, 200);
    let token = token_of(&console, person("u-17", "admins")).await;
    let other = token_of(&console, person("u-18", "admins")).await;
    assert_eq!(visit(&console, "u-18", "Bob").await, 200);
    console.stop().await;
    let console = start(folder.path(), "denied_users = [\"anna@example.com\"]").await;

    erase(&console, "u-17").await;
    let (_, list) = user_command(folder.path(), &["list"]).await;
    assert!(!list.contains(EMAIL) && list.contains("Bob"), "{list}");
    assert_eq!(sees_cluster(&console, &token).await, 401);
    assert_eq!(sees_cluster(&console, &other).await, 200);
    assert_eq!(visit(&console, "u-17", EMAIL).await, 404);
    assert_eq!(sees_cluster(&console, &token).await, 401);
}

/// Version 0.1.0 stored no names.
#[tokio::test(flavor = "multi_thread")]
async fn person_without_stored_names_is_denied_by_the_name_in_the_audit_log() {
    let folder = tempfile::tempdir().unwrap();
    let console = start(folder.path(), "").await;
    assert_eq!(visit(&console, "u-17", "anna@example.com").await, 200);
    let token = token_of(&console, person("u-17", "admins")).await;
    let forget = "UPDATE external_users SET known_as = ''";
    Part::Store
        .execute(&folder.path().join("data"), forget)
        .await;
    console.stop().await;
    let console = start(folder.path(), "denied_users = [\"anna@example.com\"]").await;
    assert_eq!(sees_cluster(&console, &token).await, 401);
}

mod sqlite {
    use quorate_database::query_scalar;

    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn check_names_the_token_of_a_person_who_does_not_visit() {
        let folder = tempfile::tempdir().unwrap();
        let console = start(folder.path(), "").await;
        token_of(&console, person("anna", "admins")).await;
        let data = folder.path().join("data");
        let (_secret, identity) = headers_mode(TRUST_LOCALHOST);
        let file = folder.path().join("quorate.toml");
        std::fs::write(&file, format!("[server]\ndata_dir = {data:?}\n{identity}")).unwrap();
        let check = async || {
            let mut command = tokio::process::Command::new(env!("CARGO_BIN_EXE_quorate"));
            let output = command.args(["check", "--config"]).arg(&file).output();
            let output = output.await.unwrap();
            assert!(output.status.success(), "{output:?}");
            String::from_utf8(output.stdout).unwrap()
        };
        assert!(!check().await.contains("anna"));
        let two_days_earlier = "UPDATE external_users SET seen_at = seen_at - 172800000";
        Part::Store.execute(&data, two_days_earlier).await;
        let printed = check().await;
        assert!(printed.contains("token anna works only until"), "{printed}");
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn erased_name_is_in_no_file_of_the_store() {
        const EMAIL: &str = "anna@example.com";
        let folder = tempfile::tempdir().unwrap();
        let console = start(folder.path(), "").await;
        assert_eq!(visit(&console, "u-17", EMAIL).await, 200);
        token_of(&console, person("u-17", "admins")).await;
        let data = folder.path().join("data");
        assert!(Part::Store.contains(&data, EMAIL).await);

        erase(&console, "u-17").await;
        assert!(!Part::Store.contains(&data, EMAIL).await);
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn erased_person_loses_their_names_in_a_copy_of_the_store() {
        let folder = tempfile::tempdir().unwrap();
        let console = start(folder.path(), "").await;
        assert_eq!(visit(&console, "u-17", "Anna").await, 200);
        assert_eq!(visit(&console, "u-18", "Bob").await, 200);
        token_of(&console, person("u-17", "admins")).await;
        let data = folder.path().join("data");
        let copy = data.join("before-restore-1");
        std::fs::create_dir(&copy).unwrap();
        let vacuum = format!("VACUUM INTO '{}'", copy.join("quorate.db").display());
        Part::Store.execute(&data, &vacuum).await;

        erase(&console, "u-17").await;
        let mut store = Part::Store.connect(&copy).await;
        let names = query_scalar::<String>("SELECT known_as FROM external_users ORDER BY person");
        assert_eq!(names.fetch_all(&mut store).await.unwrap(), ["", "Bob"]);
    }
}
