//! The whole data directory is put back without `quorate restore`, with access that was removed since.

use std::{path::Path, process::Command, sync::Arc, time::Duration};

use quorate::console::ConsoleSettings;
use quorate_control::{CopyKind, FileSink, SinkSettings, everywhere};
use quorate_domain::approval::Rule;
use quorate_model::{AccessRole, Verb};
use quorate_test_base::wait;
use quorate_test_console::console::{ConsoleParts, Form as _, Running, cookie, json};
use serde_json::{Value, json as body};

use crate::{
    audit_log_replaced::{acknowledge_on_server, assert_suspended, change},
    program::Site,
};

const KINDS: [CopyKind; 2] = [CopyKind::Entries, CopyKind::Checkpoints];
const PASSWORD: &str = "kelp violin tundra";
const REVIEW: usize = 0;
const CONFIRM: usize = 1;

/// Runs a block of commands from the documentation on the console in `folder`.
fn run_documented(block: usize, folder: &Path) -> String {
    let page = include_str!("../../../../docs/guides/confirm-restore.md");
    let commands = page.split("```sh\n").nth(block + 1).unwrap();
    run(commands.split_once("```").unwrap().0, folder)
}

fn run(commands: &str, folder: &Path) -> String {
    let data = folder.join("data");
    let script = format!(
        "sudo() {{ \"$@\"; }}\n\
         quorate() {{ \"$PROGRAM\" \"$@\" --data \"$DATA\"; }}\n{commands}"
    );
    let mut shell = Command::new("sh");
    shell.args(["-ec", &script]).current_dir(folder);
    shell.env("PROGRAM", env!("CARGO_BIN_EXE_quorate"));
    let output = shell.env("DATA", &data).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap()
}

/// With a copy in `file`, and one approval for each promotion.
fn copying(file: &Path, kind: CopyKind) -> impl Fn(&mut ConsoleSettings) + Copy {
    move |settings: &mut ConsoleSettings| {
        let mut sink = SinkSettings::new("share");
        sink.kind = kind;
        settings.copies = vec![Arc::new(FileSink::with(file.to_owned(), sink))];
        settings.approvals.rules = vec![Rule {
            selector: quorate_model::ClusterSelector::all(),
            actions: vec![Verb::Promote],
            approvals: 1,
            expires_after_ms: 3_600_000,
            execute_within_ms: 3_600_000,
        }];
    }
}

/// Stops the console, and waits for its connections: they close a moment later, which changes its files.
async fn closed(console: Running) -> ConsoleParts {
    let stopped = console.stopped().await;
    wait::until("all files are closed", wait::DEFAULT, async || {
        let open = std::fs::read_dir("/proc/self/fd").unwrap().flatten();
        let mut files = open.filter_map(|entry| std::fs::read_link(entry.path()).ok());
        // A connection that was cancelled while it opened has a thread before it has a file.
        let threads = std::fs::read_dir("/proc/self/task").unwrap().flatten();
        let mut names =
            threads.flat_map(|thread| std::fs::read_to_string(thread.path().join("comm")));
        !names.any(|name| name.starts_with("sqlx-sqlite"))
            && !files.any(|file| file.starts_with(stopped.data.path()))
    })
    .await;
    stopped
}

/// Backs up, lets the console run with `meanwhile`, and restores the backup after `before_start`.
async fn restored(
    console: Running,
    configure: impl Fn(&mut ConsoleSettings) + Copy,
    meanwhile: impl AsyncFnOnce(&Running),
    before_start: impl FnOnce(&Path),
) -> Running {
    let stopped = closed(console).await;
    run("cp -a data earlier", stopped.data.path());
    let console = Running::on(stopped, configure).await;
    meanwhile(&console).await;
    let stopped = closed(console).await;
    run("mv data later; mv earlier data", stopped.data.path());
    before_start(&stopped.data.path().join("data"));
    Running::on(stopped, configure).await
}

async fn post(console: &Running, token: &str, path: &str, body: &Value) -> Value {
    let request = console.call("POST", &format!("/api/v1{path}")).json(body);
    let response = request.bearer_auth(token).send().await.unwrap();
    assert!(response.status().is_success(), "{}", json(response).await);
    json(response).await
}

async fn read_status(console: &Running, token: &str) -> u16 {
    let request = console.get("/api/v1/clusters").bearer_auth(token);
    request.send().await.unwrap().status().as_u16()
}

#[tokio::test(flavor = "multi_thread")]
async fn restore_suspends_access_until_confirmed_on_server() {
    for kind in KINDS {
        let share = tempfile::tempdir().unwrap();
        let file = share.path().join("copy");
        let configure = copying(&file, kind);
        let console = Running::with(configure).await;
        let machine = console.control.access.command_line_operator();
        let token = console.token(AccessRole::Admin).await;
        let grants = everywhere(&[AccessRole::Admin]);
        let life = Duration::from_secs(3_600);
        let accounts = &console.control.accounts;
        let made = accounts.create_token(&machine, "old-deploy", grants, life);
        let leaked = made.await.unwrap().1.reveal().to_owned();
        let unused_link = console.account("admin-1", AccessRole::Admin).await;
        let link = console.account("former-admin", AccessRole::Admin).await;
        let session = cookie(&console.enter(&link).await);
        let set = console.post("/password").header("cookie", &session);
        set.form(&[("new", PASSWORD)]).send().await.unwrap();
        let viewer = console.session(AccessRole::Viewer).await;
        let login = crate::login::log_in(&console.address, &viewer).await;
        let remove_access = async |console: &Running| {
            let accounts = &console.control.accounts;
            accounts.revoke_token(&machine, "old-deploy").await.unwrap();
            let disabled = accounts.disable(&machine, "former-admin");
            disabled.await.unwrap();
        };
        let console = restored(console, configure, remove_access, |_| {}).await;

        let copied = std::fs::read_to_string(&file).unwrap();
        assert_suspended(&console, &leaked).await;
        let console = Running::on(console.stopped().await, configure).await;
        assert_suspended(&console, &leaked).await;
        let password = [("name", "former-admin"), ("password", PASSWORD)];
        let reason = [("reason", "trust me")];
        for request in [
            console.get("/"),
            console.post("/audit/acknowledge").form(&reason),
            console.post("/sign-in").form(&password),
            console
                .post(&format!("/sign-in/link/{unused_link}"))
                .form(&[]),
        ] {
            let request = request.header("cookie", &session);
            let page = request.header("accept", "text/html").send().await.unwrap();
            assert_eq!(page.status(), 503);
            let html = page.text().await.unwrap();
            assert!(
                html.contains(">quorate audit acknowledge --dry-run<"),
                "{html}"
            );
        }

        let listed = run_documented(REVIEW, console.data.path());
        for name in ["old-deploy", "former-admin", "admin-token"] {
            assert!(listed.contains(name), "{listed}");
        }
        assert_suspended(&console, &token).await;
        assert_suspended(&console, &login).await;
        assert_eq!(std::fs::read_to_string(&file).unwrap(), copied);
        run_documented(CONFIRM, console.data.path());
        assert_eq!(read_status(&console, &login).await, 401);
        assert_eq!(read_status(&console, &leaked).await, 401);
        assert_eq!(change(&console, &token).await.0, 202);
        for request in [
            console.get("/").header("cookie", &viewer),
            console.post("/sign-in").form(&password),
            console
                .post(&format!("/sign-in/link/{unused_link}"))
                .form(&[]),
        ] {
            let response = request.send().await.unwrap();
            let to = response.headers()["location"].to_str().unwrap();
            assert!(to.starts_with("/sign-in"), "{to}");
        }
        let status = console.control.audit_log.status(&machine).await.unwrap();
        assert!(status.incomplete_before.is_some(), "the gap is on record");

        let console = Running::on(console.stopped().await, configure).await;
        assert_eq!(read_status(&console, &token).await, 200);
        assert_ne!(std::fs::read_to_string(&file).unwrap(), copied);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn restore_is_noticed_when_copy_returns() {
    for kind in KINDS {
        let machine = tempfile::tempdir().unwrap();
        let share = machine.path().join("share");
        let away = machine.path().join("away");
        std::fs::create_dir(&share).unwrap();
        let file = share.join("copy");
        let configure = copying(&file, kind);
        let console = Running::with(configure).await;
        let token = console.token(AccessRole::Admin).await;
        let unmount = |_: &Path| std::fs::rename(&share, &away).unwrap();
        let console = restored(console, configure, async |_| {}, unmount).await;
        // The restored log grows past the end of its copy.
        for number in 0..5 {
            let name = format!("user-{number}");
            console.account(&name, AccessRole::Viewer).await;
        }
        assert_eq!(read_status(&console, &token).await, 200);
        let copied = std::fs::read_to_string(away.join("copy")).unwrap();
        std::fs::rename(&away, &share).unwrap();
        wait::until("the restore is noticed", wait::DEFAULT, async || {
            read_status(&console, &token).await != 200
        })
        .await;
        assert_suspended(&console, &token).await;
        assert_eq!(std::fs::read_to_string(&file).unwrap(), copied);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn restored_request_for_approval_never_starts() {
    let change = body!({ "action": "promote", "member": "n4" });
    let plan = body!({ "goal": "replace", "member": "n3", "with": ["n4"] });
    for (kind, request) in [("changes", change), ("plans", plan)] {
        let share = tempfile::tempdir().unwrap();
        let file = share.path().join("copy");
        let configure = copying(&file, CopyKind::Entries);
        let console = Running::with(configure).await;
        let admin = console.token(AccessRole::Admin).await;
        let approver = console.token(AccessRole::Approver).await;
        let path = request_approval(&console, &admin, kind, request).await;
        let deny = async |console: &Running| {
            let reason = body!({ "reason": "wrong member" });
            post(console, &approver, &format!("{path}/deny"), &reason).await;
        };
        let console = restored(console, configure, deny, |_| {}).await;
        acknowledge_on_server(&console, &["--reason", "a test"]);
        let ended = post(&console, &approver, &format!("{path}/approve"), &body!({})).await;
        let outcome = ended["outcome"].as_str().unwrap_or_default();
        assert!(outcome.contains("restored"), "{ended}");
        assert!(console.cluster.sent().is_empty());
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn restored_plan_resumes_only_with_new_approval() {
    let share = tempfile::tempdir().unwrap();
    let file = share.path().join("copy");
    let configure = copying(&file, CopyKind::Entries);
    let console = Running::with(configure).await;
    let admin = console.token(AccessRole::Admin).await;
    let approver = console.token(AccessRole::Approver).await;
    let plan = body!({ "goal": "replace", "member": "n3", "with": ["n5=10.0.0.5:7000"] });
    let path = request_approval(&console, &admin, "plans", plan).await;
    let decide = async |console: &Running, token: &str, verb: &str| {
        post(console, token, &format!("{path}/{verb}"), &body!({})).await["state"].clone()
    };
    decide(&console, &approver, "approve").await;
    decide(&console, &admin, "pause").await;
    let cancel = async |console: &Running| {
        decide(console, &admin, "cancel").await;
    };
    let console = restored(console, configure, cancel, |_| {}).await;
    acknowledge_on_server(&console, &["--reason", "a test"]);
    assert_eq!(
        decide(&console, &admin, "resume").await,
        "awaiting_approval"
    );
    assert_eq!(decide(&console, &approver, "approve").await, "running");
}

/// Returns the path of the new change or plan.
async fn request_approval(
    console: &Running,
    token: &str,
    kind: &str,
    mut request: Value,
) -> String {
    let view = console
        .get("/api/v1/clusters/sim")
        .bearer_auth(token)
        .send();
    request["revision"] = json(view.await.unwrap()).await["revision"].clone();
    request["reason"] = body!("capacity");
    let waiting = post(console, token, &format!("/clusters/sim/{kind}"), &request).await;
    assert_eq!(waiting["state"], "awaiting_approval");
    format!("/{kind}/{}", waiting["id"].as_str().unwrap())
}

#[tokio::test(flavor = "multi_thread")]
async fn key_without_its_log_blocks_changes() {
    let stopped = Running::start().await.stopped().await;
    for name in ["quorate.db", "quorate-audit.db"] {
        let file = stopped.data.path().join("data").join(name);
        std::fs::remove_file(&file).unwrap();
        for ending in ["db-wal", "db-shm"] {
            let _may_be_missing = std::fs::remove_file(file.with_extension(ending));
        }
    }
    let console = Running::on(stopped, |_| {}).await;
    let token = console.token(AccessRole::Admin).await;
    let console = Running::on(console.stopped().await, |_| {}).await;
    let (status, problem) = change(&console, &token).await;
    let hint = problem["hint"].as_str().unwrap_or_default();
    assert_eq!(status, 503, "{problem}");
    assert!(hint.contains("quorate-audit.db is missing"), "{hint}");
    assert!(console.cluster.sent().is_empty());
    acknowledge_on_server(&console, &["--reason", "the disk was lost"]);
    assert_eq!(change(&console, &token).await.0, 202);
}

#[tokio::test(flavor = "multi_thread")]
async fn malformed_line_neither_causes_nor_hides_suspension() {
    let share = tempfile::tempdir().unwrap();
    let file = share.path().join("copy");
    let configure = copying(&file, CopyKind::Entries);
    let append_line = |_: &Path| {
        let copied = std::fs::read_to_string(&file).unwrap();
        std::fs::write(&file, format!("{copied}{{\"seq\":1}}\n")).unwrap();
    };
    let console = Running::with(configure).await;
    let token = console.token(AccessRole::Admin).await;
    let stopped = console.stopped().await;
    append_line(stopped.data.path());
    let console = Running::on(stopped, configure).await;
    assert_eq!(read_status(&console, &token).await, 200);
    let console = restored(console, configure, async |_| {}, append_line).await;
    assert_suspended(&console, &token).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn copy_of_earlier_installation_blocks_only_changes() {
    let share = tempfile::tempdir().unwrap();
    let file = share.path().join("copy");
    let configure = copying(&file, CopyKind::Entries);
    drop(Running::with(configure).await.stopped().await);
    let console = Running::with(configure).await;
    let token = console.token(AccessRole::Admin).await;
    assert_eq!(read_status(&console, &token).await, 200);
    assert_eq!(change(&console, &token).await.0, 503);
}

#[test]
fn check_names_copies_that_cannot_reveal_restore() {
    let share = tempfile::tempdir().unwrap();
    let site = Site::new("");
    let mut text = std::fs::read_to_string(site.configuration()).unwrap();
    for (name, folder) in [("inside", site.data()), ("share", share.path().to_owned())] {
        let path = folder.join("copy");
        text += &format!("[[audit.copies]]\nname = {name:?}\nto = \"file\"\npath = {path:?}\n");
    }
    text += "[[audit.copies]]\nname = \"hook\"\nto = \"webhook\"\nurl = \"http://127.0.0.1:1/\"\n";
    std::fs::write(site.configuration(), text).unwrap();
    let mut check = Command::new(env!("CARGO_BIN_EXE_quorate"));
    check.args(["check", "--config"]).arg(site.configuration());
    let output = check.output().unwrap();
    let printed = String::from_utf8_lossy(&output.stdout);
    for (name, is_blind) in [("inside", true), ("hook", true), ("share", false)] {
        let warning = format!("{name} cannot reveal a restore");
        assert_eq!(printed.contains(&warning), is_blind, "{output:?}");
    }
}
