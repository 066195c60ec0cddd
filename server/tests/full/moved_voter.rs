//! One of three voters returns at another address with its old data: what Quorate reports, and which changes
//! it rejects.

use std::process::Command;

use quorate_model::AccessRole;
use quorate_test_console::console::watching::{Console, act, member};
use serde_json::{Value, json};

/// Whether Quorate can find the moved voter.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum NewAddress {
    Known,
    Unknown,
}

/// Waits until Quorate no longer counts `moved`, and checks the resulting view.
pub async fn wait_until_excluded(console: &Console, moved: &str, address: NewAddress) -> Value {
    let (state, code, answering) = match address {
        NewAddress::Known => ("not_replicating", "member-not-replicating", 3),
        NewAddress::Unknown => ("unreachable", "member-unreachable", 2),
    };
    let view = console
        .wait_for_view("the moved voter does not count", 60, |view| {
            member(view, moved)["state"] == state
        })
        .await;
    let quorum = &view["quorum"];
    let figures = ["voters", "answering", "participating", "tolerates"];
    assert_eq!(
        figures.map(|name| quorum[name].as_i64().unwrap()),
        [3, answering, 2, 0],
        "{view}"
    );
    let members = view["members"].as_array().unwrap();
    assert_eq!(members.len(), 3, "{view}");
    let participation = &member(&view, moved)["participation"];
    assert_eq!(participation["counts"], false, "{view}");
    // A single issue explains it.
    let issues = view["issues"].as_array().unwrap();
    let about = issues.iter().filter(|issue| issue["member"] == moved);
    let codes: Vec<&Value> = about.map(|issue| &issue["code"]).collect();
    assert_eq!(codes, [code], "{view}");
    let outside = |issue: &Value| issue["code"] == "removed-still-running";
    assert!(!issues.iter().any(outside), "{view}");
    view
}

/// Checks that REST and the command line reject taking out `healthy`.
pub async fn assert_removal_rejected(console: &Console, healthy: &str) {
    for verb in ["remove", "demote"] {
        let rules = console.refused(&act(verb, healthy)).await;
        let lost = |rule: &String| {
            rule == "quorum-would-be-lost" || (verb == "demote" && rule == "not-supported")
        };
        assert!(rules.iter().any(lost), "{verb}: {rules:?}");
        let (code, output) = ctl(console, &[verb, "real", healthy, "--reason", "x", "--yes"]).await;
        assert_eq!(code, 3, "{verb}: {output}");
    }
}

/// Checks that the page rejects it too. Call it once per server: it signs in an administrator.
pub async fn assert_page_rejects_removal(console: &Console, healthy: &str) {
    let cookie = console.running.session(AccessRole::Admin).await;
    let preview = console.preview(&act("remove", healthy)).await;
    let request = json!({ "change": {
        "cluster": "real", "action": act("remove", healthy), "reason": "x", "ticket": null,
        "fingerprint": preview["fingerprint"], "key": "page-1",
    }});
    let request = console.running.post("/api/ui/submit").json(&request);
    let response = request.header("cookie", &cookie).send().await.unwrap();
    let status = response.status();
    let answer = response.text().await.unwrap();
    assert!(!status.is_success(), "{answer}");
    assert!(
        answer.contains("quorum-would-be-lost"),
        "{status}: {answer}"
    );
}

/// Follows the issue about `moved` step by step until three voters replicate. `start_empty` starts its
/// process without data, and returns its id and address unless it joins by itself.
pub async fn repair_by_next_steps(
    console: &Console,
    moved: &str,
    view: &Value,
    start_empty: impl AsyncFnOnce(&str) -> Option<(String, String)>,
) {
    let issues = view["issues"].as_array().unwrap();
    let issue = issues
        .iter()
        .find(|issue| issue["member"] == moved)
        .unwrap();
    let steps = &issue["next_steps"];
    assert_eq!(steps[0]["action"], act("remove", moved), "{steps}");
    console.done(&steps[0]["action"]).await;
    let text = steps[1]["text"].as_str().unwrap();
    assert!(text.contains("delete its data"), "{text}");
    if let Some((id, address)) = start_empty(text).await {
        let add = json!({ "action": "add_learner", "address": address });
        console.done(&add).await;
        // A promotion needs a smaller lag than this state does.
        let in_sync = |view: &Value| {
            let learner = member(view, &id);
            learner["state"] == "in_step" && learner["lag"].as_u64() <= Some(10)
        };
        console.wait_for_view("it is in sync", 60, in_sync).await;
        console.done(&act("promote", &id)).await;
    }
    console
        .wait_for_view("three voters replicate", 60, |view| {
            view["quorum"]["participating"] == 3 && view["quorum"]["tolerates"] == 1
        })
        .await;
}

/// Runs `quorate ctl`: exit code and output.
pub async fn ctl(console: &Console, arguments: &[&str]) -> (i32, String) {
    let mut command = Command::new(env!("CARGO_BIN_EXE_quorate"));
    command.arg("ctl").args(arguments);
    command
        .env("QUORATE_URL", &console.running.address)
        .env("QUORATE_TOKEN", &console.admin)
        .stdin(std::process::Stdio::null());
    let run = tokio::task::spawn_blocking(move || command.output().unwrap());
    let output = run.await.unwrap();
    let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    (output.status.code().unwrap(), text)
}
