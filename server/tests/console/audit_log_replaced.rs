//! The audit log is replaced by an older copy, while Quorate runs or is stopped. From then on Quorate signs
//! nothing and starts no change until an administrator acknowledges it.

use std::{
    path::{Path, PathBuf},
    process::Command,
    sync::Arc,
};

use quorate_control::{AuditSink, FileSink};
use quorate_model::AccessRole;
use quorate_test_base::wait;
use quorate_test_console::console::{ConsoleParts, Form as _, Running, json};
use serde_json::{Value, json as body};

use crate::audit_coverage::fresh;

const CHANGES: &str = "/api/v1/clusters/sim/changes";
const ACKNOWLEDGE: &str = "/api/v1/audit/acknowledge";

/// How an attacker changes the log file at `log`; `older` is an earlier copy.
type Attack = fn(log: &Path, older: &Path);

fn log(console: &Running) -> PathBuf {
    console.data.path().join("data/quorate-audit.db")
}

fn with_suffix(log: &Path, ending: &str) -> PathBuf {
    PathBuf::from(format!("{}{ending}", log.display()))
}

async fn post(console: &Running, token: &str, path: &str, body: &Value) -> (u16, Value) {
    let request = console.call("POST", path).bearer_auth(token).json(body);
    let response = request.send().await.unwrap();
    (response.status().as_u16(), json(response).await)
}

/// Requests a leadership transfer.
pub async fn change(console: &Running, token: &str) -> (u16, Value) {
    let change_body = fresh(console, CHANGES, "any").await;
    let (status, answer) = post(console, token, CHANGES, &change_body).await;
    let actor = console.control.access.command_line_operator();
    wait::until("the change has ended", wait::DEFAULT, async || {
        console.control.changes.running(&actor) == 0
    })
    .await;
    (status, answer)
}

async fn log_status(console: &Running, token: &str) -> Value {
    let request = console
        .get("/api/v1/audit/standing")
        .bearer_auth(token)
        .send();
    json(request.await.unwrap()).await
}

async fn signed(console: &Running, token: &str) -> u64 {
    wait::until("everything is signed", wait::DEFAULT, async || {
        let now = log_status(console, token).await;
        now["signed"] == now["entries"]
    })
    .await;
    log_status(console, token).await["signed"].as_u64().unwrap()
}

fn copies(file: &Path) -> Vec<Arc<dyn AuditSink>> {
    vec![Arc::new(FileSink::new(file.to_owned()))]
}

fn verify(data: &Path) -> (Option<i32>, String) {
    let mut command = Command::new(env!("CARGO_BIN_EXE_quorate"));
    let output = command.args(["audit", "verify"]).arg(data).output();
    let output = output.unwrap();
    let text = String::from_utf8_lossy(&output.stdout).into_owned();
    (output.status.code(), text)
}

/// Checks that nothing is signed, copied or changed, and that users can still sign in and read.
async fn assert_changes_blocked(console: &Running, token: &str, copy: Option<(&Path, &str)>) {
    let sent = console.cluster.sent().len();
    for _ in 0..2 {
        let (status, problem) = change(console, token).await;
        assert_eq!(
            (status, &problem["code"]),
            (503, &body!("audit-unavailable"))
        );
        let hint = problem["hint"].as_str().unwrap();
        assert!(hint.contains("quorate audit acknowledge"), "{hint}");
    }
    assert_eq!(console.cluster.sent().len(), sent);
    // Signing in and reading are audited.
    let before = log_status(console, token).await;
    let name = format!("reader-{}", before["entries"]);
    let link = console.account(&name, AccessRole::Auditor).await;
    let entered = console.enter(&link).await;
    assert_eq!(entered.status(), 303);
    let cookie = quorate_test_console::console::cookie(&entered);
    let page = console.get("/audit").header("cookie", &cookie);
    let html = page.send().await.unwrap().text().await.unwrap();
    assert!(html.contains("/audit/acknowledge"), "{html}");
    let machine = console.control.access.command_line_operator();
    assert!(console.control.audit_log.sign(&machine).await.is_err());
    let after = log_status(console, token).await;
    assert!(after["entries"].as_u64() > before["entries"].as_u64());
    assert_eq!(after["signed"], before["signed"]);
    assert_eq!(after["to_acknowledge"], true);
    if let Some((file, copied)) = copy {
        assert_eq!(std::fs::read_to_string(file).unwrap(), copied);
    }
}

/// Checks that the token can neither read, nor change, nor end the suspension.
pub async fn assert_suspended(console: &Running, token: &str) {
    let sent = console.cluster.sent().len();
    let read = console.get("/api/v1/clusters").bearer_auth(token).send();
    let read = read.await.unwrap();
    for (status, problem) in [
        (read.status().as_u16(), json(read).await),
        post(
            console,
            token,
            ACKNOWLEDGE,
            &body!({ "reason": "trust me" }),
        )
        .await,
        change(console, token).await,
    ] {
        assert_eq!(
            (status, &problem["code"]),
            (401, &body!("access-suspended"))
        );
        let hint = problem["hint"].as_str().unwrap();
        assert!(hint.contains("quorate audit acknowledge"), "{hint}");
    }
    assert_eq!(console.cluster.sent().len(), sent);
}

/// Runs `quorate audit acknowledge`, and returns what it prints.
pub fn acknowledge_on_server(console: &Running, options: &[&str]) -> String {
    let mut command = Command::new(env!("CARGO_BIN_EXE_quorate"));
    command.args(["audit", "acknowledge"]).args(options);
    command.arg("--data").arg(console.data.path().join("data"));
    let output = command.output().unwrap();
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap()
}

async fn acknowledge(console: &Running, token: &str) {
    let viewer = console.token(AccessRole::Viewer).await;
    let acknowledgement = body!({ "reason": "restored from the backup of monday" });
    assert_eq!(
        post(console, &viewer, ACKNOWLEDGE, &acknowledgement)
            .await
            .0,
        403
    );
    assert_eq!(post(console, token, ACKNOWLEDGE, &body!({})).await.0, 400);
    let (status, entry) = post(console, token, ACKNOWLEDGE, &acknowledgement).await;
    assert_eq!(status, 200, "{entry}");
    assert_eq!(entry["action"], "audit_acknowledged");
    assert_eq!(entry["reason"], acknowledgement["reason"]);
    assert_eq!(
        post(console, token, ACKNOWLEDGE, &acknowledgement).await.0,
        400
    );
    assert_eq!(change(console, token).await.0, 202);
    let now = log_status(console, token).await;
    assert_eq!(
        (&now["trouble"], &now["to_acknowledge"]),
        (&Value::Null, &body!(false))
    );
}

/// A server with a history, an older copy of its log, and the number of signed entries.
async fn with_history(copy: Option<&Path>) -> (Running, String, PathBuf, u64) {
    let copy_destinations = || copy.map(copies).unwrap_or_default();
    let console = Running::with(|settings| settings.copies = copy_destinations()).await;
    let stopped = console.stopped().await;
    let older = stopped.data.path().join("older.db");
    std::fs::copy(stopped.data.path().join("data/quorate-audit.db"), &older).unwrap();
    let console = Running::on(stopped, |settings| settings.copies = copy_destinations()).await;
    let token = console.token(AccessRole::Admin).await;
    for _ in 0..3 {
        assert_eq!(change(&console, &token).await.0, 202);
    }
    let signed = signed(&console, &token).await;
    if let Some(copy) = copy {
        wait::until("the copy has it", wait::DEFAULT, async || {
            let copied = std::fs::read_to_string(copy).unwrap_or_default();
            copied.contains(&format!("\n{signed}\n"))
        })
        .await;
    }
    (console, token, older, signed)
}

async fn wait_until_in_own_file(console: &Running, signed: u64) {
    wait::until(
        "what was written ahead is in the log's own file",
        wait::DEFAULT,
        async || {
            let bytes = std::fs::read(log(console)).unwrap();
            String::from_utf8_lossy(&bytes).contains(&format!("\n{signed}\n"))
        },
    )
    .await;
}

async fn check_attack(attack: Attack) {
    let elsewhere = tempfile::tempdir().unwrap();
    let file = elsewhere.path().join("checkpoints");
    for copy in [None, Some(file.as_path())] {
        let (console, token, older, lost) = with_history(copy).await;
        wait_until_in_own_file(&console, lost).await;
        attack(&log(&console), &older);
        let copied = copy.map(|file| std::fs::read_to_string(file).unwrap());
        let proof = copy.zip(copied.as_deref());
        assert_changes_blocked(&console, &token, proof).await;
        let stopped = console.stopped().await;
        let copy_destinations = copy.map(copies).unwrap_or_default();
        let console = Running::on(stopped, |settings| settings.copies = copy_destinations).await;
        assert_changes_blocked(&console, &token, proof).await;
        acknowledge(&console, &token).await;
        let signed = signed(&console, &token).await;
        if let Some(copy) = copy {
            wait::until("the copy goes on", wait::DEFAULT, async || {
                let copied = std::fs::read_to_string(copy).unwrap();
                copied.ends_with('\n') && copied.contains(&format!("\n{signed}\n"))
            })
            .await;
        }
        // The next start detects it too, and verification reports what is missing.
        let stopped = console.stopped().await;
        let copy_destinations = copy.map(copies).unwrap_or_default();
        let console = Running::on(stopped, |settings| settings.copies = copy_destinations).await;
        assert_eq!(change(&console, &token).await.0, 202);
        let ConsoleParts { data, .. } = console.stopped().await;
        let (code, output) = verify(&data.path().join("data"));
        assert_eq!(code, Some(1), "{output}");
        assert!(
            output.contains("NOT COMPLETE") && !output.contains("WRONG"),
            "{output}"
        );
        assert!(output.contains(&format!("{lost} were signed")), "{output}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn blocks_changes_when_log_is_overwritten_in_place() {
    check_attack(|log, older| {
        std::fs::copy(older, log).unwrap();
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn blocks_changes_when_log_is_replaced_by_older_file() {
    check_attack(|log, older| std::fs::rename(older, log).unwrap()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn blocks_changes_when_log_is_overwritten_without_wal() {
    check_attack(|log, older| {
        std::fs::copy(older, log).unwrap();
        std::fs::remove_file(with_suffix(log, "-wal")).unwrap();
        std::fs::remove_file(with_suffix(log, "-shm")).unwrap();
    })
    .await;
}

/// After its error the writer has no connection, so it does not miss the WAL. The readers still have it open.
#[tokio::test(flavor = "multi_thread")]
async fn log_stays_readable_when_wal_is_removed_after_an_error() {
    let (console, token, older, lost) = with_history(None).await;
    wait_until_in_own_file(&console, lost).await;
    let file = log(&console);
    // A shorter file would be set aside at once.
    let mut padded = std::fs::read(older).unwrap();
    padded.resize(std::fs::read(&file).unwrap().len(), 0);
    std::fs::write(&file, padded).unwrap();
    let machine = console.control.access.command_line_operator();
    assert!(console.control.audit_log.sign(&machine).await.is_err());
    std::fs::remove_file(with_suffix(&file, "-wal")).unwrap();
    std::fs::remove_file(with_suffix(&file, "-shm")).unwrap();
    assert_changes_blocked(&console, &token, None).await;
    acknowledge(&console, &token).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn blocks_changes_when_log_is_removed_or_unreadable() {
    check_attack(|log, _| std::fs::remove_file(log).unwrap()).await;
    check_attack(|log, _| std::fs::write(log, [7_u8; 40_000]).unwrap()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn blocks_changes_when_log_is_replaced_while_stopped() {
    let attacks: [Attack; 2] = [
        |log, older| std::fs::rename(older, log).unwrap(),
        |log, _| std::fs::write(log, [7_u8; 40_000]).unwrap(),
    ];
    for attack in attacks {
        let (console, token, older, _) = with_history(None).await;
        let stopped = console.stopped().await;
        attack(&stopped.data.path().join("data/quorate-audit.db"), &older);
        let console = Running::on(stopped, |_| {}).await;
        assert_changes_blocked(&console, &token, None).await;
        acknowledge(&console, &token).await;
    }
}

/// Both files are from the same earlier time, so only an external copy can reveal it.
#[tokio::test(flavor = "multi_thread")]
async fn external_copy_reveals_replaced_log_and_store() {
    let elsewhere = tempfile::tempdir().unwrap();
    let file = elsewhere.path().join("checkpoints");
    let console = Running::with(|settings| settings.copies = copies(&file)).await;
    let token = console.token(AccessRole::Admin).await;
    let stopped = console.stopped().await;
    let data = stopped.data.path().join("data");
    let names = ["quorate-audit.db", "quorate.db"];
    for name in names {
        std::fs::copy(data.join(name), stopped.data.path().join(name)).unwrap();
    }
    let console = Running::on(stopped, |settings| settings.copies = copies(&file)).await;
    assert_eq!(change(&console, &token).await.0, 202);
    let stopped = console.stopped().await;
    for name in names {
        std::fs::copy(stopped.data.path().join(name), data.join(name)).unwrap();
    }
    let copied = std::fs::read_to_string(&file).unwrap();
    let console = Running::on(stopped, |settings| settings.copies = copies(&file)).await;
    assert_suspended(&console, &token).await;
    // The next start detects it without reading the copy.
    let stopped = console.stopped().await;
    assert_eq!(std::fs::read_to_string(&file).unwrap(), copied);
    let console = Running::on(stopped, |_| {}).await;
    assert_suspended(&console, &token).await;
    acknowledge_on_server(&console, &["--reason", "a test"]);
    assert_eq!(change(&console, &token).await.0, 202);
}

#[tokio::test(flavor = "multi_thread")]
async fn page_and_command_line_can_acknowledge() {
    let (console, token, older, _) = with_history(None).await;
    std::fs::rename(&older, log(&console)).unwrap();
    assert_eq!(change(&console, &token).await.0, 503);
    let session = console.session(AccessRole::Admin).await;
    let page = console.get("/audit/acknowledge").header("cookie", &session);
    let html = page.send().await.unwrap().text().await.unwrap();
    assert!(html.contains("replaced or deleted"), "{html}");
    let post = console
        .post("/audit/acknowledge")
        .header("cookie", &session);
    let done = post.form(&[("reason", "a test")]).send().await.unwrap();
    assert_eq!(done.headers()["location"], "/audit");
    assert_eq!(change(&console, &token).await.0, 202);

    // The command line can acknowledge it while Quorate runs.
    let stopped = console.stopped().await;
    let (data, mut now) = (
        stopped.data.path().join("data"),
        stopped.data.path().join("now.db"),
    );
    std::fs::copy(data.join("quorate-audit.db"), &now).unwrap();
    let console = Running::on(stopped, |_| {}).await;
    assert_eq!(change(&console, &token).await.0, 202);
    signed(&console, &token).await;
    let stopped = console.stopped().await;
    now = stopped.data.path().join("now.db");
    std::fs::rename(now, data.join("quorate-audit.db")).unwrap();
    let console = Running::on(stopped, |_| {}).await;
    assert_eq!(change(&console, &token).await.0, 503);
    acknowledge_on_server(&console, &["--reason", "a test"]);
    assert_eq!(change(&console, &token).await.0, 202);
}
