//! Schemathesis generates requests from the OpenAPI description that the server publishes, and compares the
//! responses with it. A client that is generated from the description must work too.

use std::{path::PathBuf, process::Stdio, time::Duration};

use quorate_demo::supervisor::{Demo, Options};
use quorate_test_base::{process, tools, wait};
use quorate_test_console::{console, program::Program};
use serde_json::Value;

const AGENT_TOKEN: &str = "a-token-for-tests";

/// Runs Schemathesis, and fails with its report if it finds anything.
async fn run_schemathesis(program: &Program, seed: u64) {
    let installed = tools::path("schemathesis");
    let files = tools::root().join("server/tests/full/api_fuzzing");
    let api = format!("{}/api/v1", program.address);
    let mut command = process::command("python3");
    command
        .arg(installed.join("bin/schemathesis"))
        .arg("--config-file")
        .arg(files.join("schemathesis.toml"))
        .args(["run", &format!("{api}/openapi.json"), "--url", &api])
        .arg(format!("--seed={seed}"))
        .current_dir(program.dir.path())
        .env("PYTHONPATH", &installed)
        .env("PYTHONDONTWRITEBYTECODE", "1")
        .env("NO_PROXY", "127.0.0.1")
        .env("SCHEMATHESIS_HOOKS", files.join("hooks.py"))
        .env("QUORATE_URL", &program.address)
        .env("QUORATE_TOKEN", &program.token)
        .stdout(Stdio::piped());
    let child = process::spawn(command);
    let output = tokio::task::spawn_blocking(move || child.wait_with_output().unwrap());
    let output = output.await.unwrap();
    let report = String::from_utf8_lossy(&output.stdout);
    let report = report.replace(&program.token, "***");
    assert!(output.status.success(), "{report}");
}

/// The changes that `hooks.py` has completed with real names, once none of them is running.
async fn generated_changes(program: &Program) -> Vec<Value> {
    let url = format!("{}/api/v1/changes?limit=1000", program.address);
    wait::for_some("no change is running", 90, async || {
        let request = console::client().get(&url).bearer_auth(&program.token);
        let list = console::json(request.send().await.unwrap()).await;
        let mut changes = list["items"].as_array().unwrap().clone();
        changes.retain(|change| change["reason"] == "generated");
        let is_running =
            |change: &Value| change["state"] == "queued" || change["state"] == "running";
        (!changes.iter().any(is_running)).then_some(changes)
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn schemathesis_finds_no_failures() {
    fuzz(1).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "soak"]
async fn soak_schemathesis_finds_no_failures() {
    fuzz(quorate_test_support::seed()).await;
}

/// A real cluster with its data in `dir`, and a server for it.
async fn start(dir: &tempfile::TempDir) -> (Demo, Program) {
    std::fs::write(dir.path().join("token"), AGENT_TOKEN).unwrap();
    let options = Options {
        data: dir.path().to_owned(),
        voters: 3,
        learners: 1,
        spares: 0,
        restart_after: Duration::ZERO,
        node_program: PathBuf::from(env!("CARGO_BIN_EXE_quorate")),
    };
    let cluster = Demo::start(options).await.unwrap();
    // The rule for approvals keeps the cluster whole, and leaves changes that can be cancelled.
    let configuration = format!(
        "[[clusters]]\nname = \"real\"\nkind = \"agent\"\nseeds = {:?}\ntoken_file = \"DIR/token\"\n\
         [[snapshots.schedules]]\nname = \"yearly\"\nclusters = [\"real\"]\ncron = \"0 0 1 1 *\"\n\
         [[approvals]]\nactions = [\"remove\", \"demote\"]\n",
        cluster.seeds(),
    );
    let program = Program::start(&configuration, &[("token", AGENT_TOKEN)]).await;
    let is_whole = |view: &Value| view["quorum"]["tolerates"] == 1;
    program.wait_for_view("real", "all voters", is_whole).await;

    (cluster, program)
}

async fn fuzz(seed: u64) {
    let dir = tempfile::tempdir().unwrap();
    let (_cluster, program) = start(&dir).await;
    run_schemathesis(&program, seed).await;

    let changes = generated_changes(&program).await;
    let succeeded = changes
        .iter()
        .filter(|change| change["state"] == "succeeded");
    let actions: Vec<&Value> = succeeded
        .map(|change| &change["action"]["action"])
        .collect();
    assert!(actions.len() >= 5, "{actions:?}");
    for action in ["snapshot", "transfer"] {
        assert!(
            actions.iter().any(|succeeded| **succeeded == action),
            "{actions:?}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn generated_python_client_completes_a_change() {
    let dir = tempfile::tempdir().unwrap();
    let (_cluster, program) = start(&dir).await;
    let mut command = process::command("python3");
    command
        .arg(tools::root().join("server/tests/full/api_fuzzing/generated_client.py"))
        .current_dir(program.dir.path())
        .env("PYTHONPATH", tools::path("openapi-python-client"))
        .env("PYTHONDONTWRITEBYTECODE", "1")
        .env("NO_PROXY", "127.0.0.1")
        .env("QUORATE_URL", &program.address)
        .env("QUORATE_TOKEN", &program.token)
        .stdout(Stdio::inherit())
        .stderr(Stdio::inherit());
    let mut child = process::spawn(command);
    let status = tokio::task::spawn_blocking(move || child.wait().unwrap());
    assert!(status.await.unwrap().success());
    let has_four_voters = |view: &Value| view["quorum"]["voters"] == 4;
    program
        .wait_for_view("real", "the promoted learner", has_four_voters)
        .await;
}
