//! Other processes write to, damage, delete or replace the files in the data directory.

use std::{fs, os::unix::fs::FileExt as _, path::Path, process::Command};

use quorate_model::AccessRole;
use quorate_test_base::wait;
use quorate_test_console::console::{Running, client, json as body_of};
use serde_json::{Value, json};
use sqlx::{AssertSqlSafe, Connection as _, SqliteConnection};

use crate::{
    audit_log_replaced::assert_suspended,
    program::{ADMIN, Program, Site},
};

const PAGE_BYTES: u16 = 4_096;

/// Runs a script in the data directory, and returns its output.
fn shell(site: &Site, script: &str) -> String {
    let function = r#"quorate() { "$PROGRAM" "$@" --config "$CONFIGURATION"; }"#;
    let output = Command::new("sh")
        .args(["-ec", &format!("{function}\n{script}")])
        .env("PROGRAM", env!("CARGO_BIN_EXE_quorate"))
        .env("CONFIGURATION", site.configuration())
        .current_dir(site.data())
        .output()
        .unwrap();
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{script}: {errors}");
    String::from_utf8(output.stdout).unwrap()
}

fn create_token(site: &Site, name: &str) -> String {
    let output = shell(site, &format!("quorate token create {name} --role admin"));
    output.lines().last().unwrap().to_owned()
}

async fn store(site: &Site) -> SqliteConnection {
    let url = format!("sqlite://{}", site.data().join("quorate.db").display());
    SqliteConnection::connect(&url).await.unwrap()
}

async fn issue(program: &Program, token: &str, code: &str) -> Option<Value> {
    let request = client().get(format!("{}/api/v1/issues", program.address));
    let response = request.bearer_auth(token).send().await.unwrap();
    assert_eq!(response.status(), 200);
    let issues = body_of(response).await;
    issues["items"]
        .as_array()
        .unwrap()
        .iter()
        .find(|issue| issue["code"] == code)
        .cloned()
}

async fn until_not_ready(program: &Program) {
    wait::until("the server is not ready", wait::DEFAULT, async || {
        let response = client().get(format!("{}/readyz", program.address)).send();
        response.await.unwrap().status() == 503
    })
    .await;
}

/// Runs the two commands of the advice for a lost database without a backup, and then changes the cluster.
async fn follow_advice(site: &Site, advice: &str) {
    let (_, advice) = advice.split_once("Without a backup").unwrap();
    let commands: Vec<&str> = advice.split('`').skip(1).step_by(2).collect();
    assert_eq!(commands.len(), 2, "{advice}");
    shell(site, commands[0]);
    // The server is not ready before the acknowledgement.
    let address = site.data().join("address");
    let acknowledge = async {
        wait::until("the server has started", wait::DEFAULT, async || {
            address.exists()
        })
        .await;
        shell(site, commands[1]);
    };
    let (program, ()) = tokio::join!(biased; site.start(""), acknowledge);
    let token = create_token(site, "new");
    for code in ["data-damaged", "data-file-replaced"] {
        assert_eq!(issue(&program, &token, code).await, None);
    }
    assert_change_starts(&program, &token).await;
}

async fn assert_change_starts(program: &Program, token: &str) {
    let http = client();
    let action = json!({ "action": "snapshot" });
    assert_eq!(program.change(&http, token, &action).await.status(), 202);
}

#[tokio::test(flavor = "multi_thread")]
async fn idle_server_copies_entries_of_commands() {
    let elsewhere = tempfile::tempdir().unwrap();
    let copy = elsewhere.path().join("checkpoints");
    let site = Site::new(&format!(
        "[[audit.copies]]\nname = \"file\"\nto = \"file\"\npath = {copy:?}"
    ));
    let _program = site.start("").await;
    // In the first round, the server may still be signing its own start.
    for name in ["first", "second", "third"] {
        create_token(&site, name);
        let checkpoint = shell(&site, "quorate audit checkpoint");
        wait::until("the copy has the entry", wait::DEFAULT, async || {
            let copied = fs::read_to_string(&copy).unwrap_or_default();
            copied.contains(checkpoint.trim_end())
        })
        .await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn partial_line_in_copy_swallows_no_entry() {
    const PARTIAL: &str = r#"{"seq":99,"te"#;
    let elsewhere = tempfile::tempdir().unwrap();
    let copy = elsewhere.path().join("entries");
    fs::write(&copy, PARTIAL).unwrap();
    let site = Site::new(&format!(
        "[[audit.copies]]\nname = \"file\"\nto = \"file\"\nwhat = \"entries\"\npath = {copy:?}"
    ));
    let _program = site.start("").await;
    let read = || fs::read_to_string(&copy).unwrap();
    wait::until("the copy has entries", wait::DEFAULT, async || {
        read().ends_with("}\n")
    })
    .await;
    let copied = read();
    let mut lines = copied.lines();
    assert_eq!(lines.next(), Some(PARTIAL));
    let first: Value = serde_json::from_str(lines.next().unwrap()).unwrap();
    assert!(first["seq"].is_u64(), "{first}");
}

#[tokio::test(flavor = "multi_thread")]
async fn damaged_page_is_reported_with_a_working_step() {
    let site = Site::new("");
    let program = site.start("").await;
    let token = create_token(&site, "old");
    let mut connection = store(&site).await;
    let select = "SELECT rootpage FROM sqlite_master WHERE name = 'sessions'";
    let page = sqlx::query_scalar::<_, u32>(select).fetch_one(&mut connection);
    let offset = u64::from(page.await.unwrap() - 1) * u64::from(PAGE_BYTES);
    let checkpoint = sqlx::query_scalar::<_, i64>("PRAGMA wal_checkpoint(TRUNCATE)");
    assert_eq!(checkpoint.fetch_one(&mut connection).await.unwrap(), 0);
    connection.close().await.unwrap();
    let file = site.data().join("quorate.db");
    let file = fs::File::options().write(true).open(file).unwrap();
    let garbage = vec![0xff; usize::from(PAGE_BYTES)];
    file.write_all_at(&garbage, offset).unwrap();

    until_not_ready(&program).await;
    assert!(issue(&program, &token, "data-damaged").await.is_some());
    drop(program);
    let checked = shell(&site, "quorate check || echo status $?");
    let failure = "FAIL  server.data_dir  quorate.db is damaged";
    assert!(checked.contains(failure), "{checked}");
    assert!(checked.ends_with("status 1\n"), "{checked}");
    let serve = r#"timeout 30 "$PROGRAM" serve --config "$CONFIGURATION" 2>&1 || test $? = 1"#;
    let output = shell(&site, serve);
    let (_, advice) = output.rsplit_once("quorate.db is damaged").unwrap();
    follow_advice(&site, advice).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn unreadable_rows_are_skipped_and_reported() {
    let site = Site::new("");
    let token = site.account(ADMIN, AccessRole::Admin).await;
    let skipped = site.data().join("unreadable-rows.jsonl");
    // Invalid JSON, a wrong type, and invalid UTF-8. A command is first in the last round.
    for (value, first) in [
        ("'{'", "true"),
        ("'7'", "true"),
        ("CAST(x'22ff22' AS TEXT)", "quorate token list"),
    ] {
        let rows = format!(
            "INSERT OR REPLACE INTO clusters (cluster, membership, summary, addresses)
                 VALUES ('sim', {value}, {value}, {value});
             INSERT INTO events (cluster, kind, document) VALUES ('sim', 'issue', {value});
             INSERT INTO changes (id, cluster, final, slot, document)
                 VALUES ('open', 'sim', 0, 0, {value}), ('ended', 'sim', 1, 0, {value});
             INSERT INTO maintenance (id, cluster, open, document, requester)
                 VALUES ('open', 'sim', 1, {value}, {value});
             INSERT INTO schedules (name, state) VALUES ('hourly', {value});
             INSERT INTO notification_receivers (name, state) VALUES ('chat', {value});"
        );
        let mut connection = store(&site).await;
        let insert = sqlx::raw_sql(AssertSqlSafe(rows)).execute(&mut connection);
        insert.await.unwrap();
        connection.close().await.unwrap();
        shell(&site, first);

        let program = site.start("").await;
        let found = issue(&program, &token, "data-damaged").await.unwrap();
        assert!(found.to_string().contains("unreadable-rows.jsonl"));
        assert_eq!(fs::read_to_string(&skipped).unwrap().lines().count(), 10);
        fs::remove_file(&skipped).unwrap();
        assert_eq!(issue(&program, &token, "data-damaged").await, None);
    }
    assert_change_starts(&site.start("").await, &token).await;
}

fn delete(file: &Path) {
    fs::remove_file(file).unwrap();
}

fn replace(file: &Path) {
    let copy = file.with_file_name("copy");
    fs::copy(file, &copy).unwrap();
    fs::rename(copy, file).unwrap();
}

const ATTACKS: [fn(&Path); 2] = [delete, replace];

#[tokio::test(flavor = "multi_thread")]
async fn replaced_database_is_an_issue() {
    for attack in ATTACKS {
        let site = Site::new("");
        let program = site.start("").await;
        let token = create_token(&site, "old");
        assert_eq!(issue(&program, &token, "data-file-replaced").await, None);
        attack(&site.data().join("quorate.db"));
        let found = issue(&program, &token, "data-file-replaced").await.unwrap();
        until_not_ready(&program).await;
        drop(program);
        follow_advice(&site, found["hint"].as_str().unwrap()).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn replaced_lock_file_is_an_issue() {
    let site = Site::new("");
    let token = site.account(ADMIN, AccessRole::Admin).await;
    for attack in ATTACKS {
        let program = site.start("").await;
        assert_eq!(issue(&program, &token, "data-file-replaced").await, None);
        attack(&site.data().join("quorate.lock"));
        let found = issue(&program, &token, "data-file-replaced").await.unwrap();
        assert!(found.to_string().contains("restart Quorate"), "{found}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn idle_server_notices_replaced_audit_log() {
    for attack in ATTACKS {
        let site = Site::new("");
        let program = site.start("").await;
        let token = create_token(&site, "old");
        attack(&site.data().join("quorate-audit.db"));
        wait::until("the issue appears", wait::DEFAULT, async || {
            issue(&program, &token, "audit-refuses").await.is_some()
        })
        .await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn uncounted_stop_does_not_hide_lost_database() {
    let console = Running::start().await;
    let token = console.token(AccessRole::Admin).await;
    let file = console.data.path().join("data/quorate.db");
    // Counting the stop fails, as it does after the file was deleted.
    let url = format!("sqlite://{}", file.display());
    let mut connection = SqliteConnection::connect(&url).await.unwrap();
    let refuse = sqlx::query(
        "CREATE TRIGGER uncounted BEFORE UPDATE OF generation ON log_anchor
         BEGIN SELECT RAISE(ABORT, 'the file is gone'); END",
    );
    refuse.execute(&mut connection).await.unwrap();
    connection.close().await.unwrap();
    let stopped = console.stopped().await;
    delete(&file);
    for ending in ["db-wal", "db-shm"] {
        let _may_be_missing = fs::remove_file(file.with_extension(ending));
    }
    assert_suspended(&Running::on(stopped, |_| {}).await, &token).await;
}
