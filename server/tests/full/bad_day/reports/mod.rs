//! Faults from public issue trackers. Each test stages one, proves it on the backend, prints what
//! Quorate reports, and compares that with what an administrator needs.

mod etcd;
mod hashicorp_raft;
mod installations;
mod new_members;
mod openbao;
mod partial_responses;
mod stops;

use std::time::Duration;

use quorate_test_base::{process, tools, wait};
use quorate_test_console::console::watching::Console;
use serde_json::{Value, json};

/// Longer than every detection time in docs/explanations/detection.md while somebody views the cluster.
const DETECTION_TIMEOUT: Duration = Duration::from_secs(30);

/// The issue that explains a fault. In each value, `|` separates alternatives.
#[derive(Clone, Copy, Debug)]
struct Expected<'a> {
    verdict: &'a str,
    code: &'a str,
    /// The issue or its next steps contain each of these.
    words: &'a [&'a str],
    /// No issue contains any of these: wrong causes, and steps that cannot work.
    wrong_words: &'a [&'a str],
}

impl Expected<'_> {
    /// The issue that explains the fault, or what is wrong with the view.
    fn find<'v>(&self, view: &'v Value) -> Result<&'v Value, String> {
        if !is_one_of(&view["verdict"], self.verdict) {
            return Err(format!("the verdict is not {}", self.verdict));
        }
        let issues = list(&view["issues"]);
        let everything: String = issues.iter().map(describe).collect();
        if let Some(wrong) = self
            .wrong_words
            .iter()
            .find(|words| mentions(&everything, words))
        {
            return Err(format!("an issue contains \"{wrong}\""));
        }
        let explains = |issue: &&Value| {
            let text = describe(issue);
            is_one_of(&issue["code"], self.code)
                && self.words.iter().all(|words| mentions(&text, words))
        };
        let found = issues.iter().find(explains);
        found.ok_or_else(|| format!("no issue {} contains {:?}", self.code, self.words))
    }
}

/// Waits for the expected issue and returns it. Prints the last view in any case.
async fn explanation(console: &Console, expected: Expected<'_>) -> Value {
    let limit = wait::within(DETECTION_TIMEOUT).every_ms(250);
    let result = wait::try_for_ok("the issue", limit, async || {
        let view = console.view().await;
        if expected.find(&view).is_ok() {
            Ok(view)
        } else {
            Err(view)
        }
    })
    .await;
    let (Ok(view) | Err(view)) = result;
    eprintln!("{}: {}", view["verdict"], view["sentence"]);
    for issue in list(&view["issues"]) {
        let severity = &issue["severity"];
        let code = &issue["code"];
        eprint!("{severity} {code}: {}", describe(issue));
    }
    match expected.find(&view) {
        Ok(issue) => issue.clone(),
        Err(why) => panic!("{why}"),
    }
}

async fn wait_until_ok(console: &Console) {
    let is_ok = |view: &Value| view["verdict"] == "ok";
    console.wait_for_view("the verdict ok", 60, is_ok).await;
}

/// The text of an issue, and each next step with its command.
fn describe(issue: &Value) -> String {
    let steps = list(&issue["next_steps"]).iter();
    let lines = steps.flat_map(|step| [&step["text"], &step["command"]]);
    let lines = [&issue["text"]].into_iter().chain(lines);
    let lines: Vec<&str> = lines.filter_map(Value::as_str).collect();
    lines.join("\n    ") + "\n"
}

/// The changes that an issue offers, in order.
fn offered_changes(issue: &Value) -> Vec<&Value> {
    let steps = list(&issue["next_steps"]).iter();
    let actions = steps.map(|step| &step["action"]);
    actions.filter(|action| action.is_object()).collect()
}

fn mentions(text: &str, alternatives: &str) -> bool {
    let text = text.to_lowercase();
    let alternatives = alternatives.to_lowercase();
    alternatives.split('|').any(|words| text.contains(words))
}

fn is_one_of(value: &Value, alternatives: &str) -> bool {
    alternatives
        .split('|')
        .any(|alternative| *value == alternative)
}

fn list(value: &Value) -> &[Value] {
    value.as_array().unwrap()
}

async fn post_plan(console: &Console, goal: &Value) -> Value {
    let request = console
        .running
        .call("POST", "/api/v1/clusters/real/plans")
        .bearer_auth(&console.admin);
    request
        .json(goal)
        .send()
        .await
        .unwrap()
        .json()
        .await
        .unwrap()
}

/// Returns the path of the plan.
async fn start_plan(console: &Console, mut goal: Value) -> String {
    goal["dry_run"] = json!(true);
    let preview = wait::for_value(
        "the preview",
        30,
        || post_plan(console, &goal),
        |plan| plan["digest"].is_string(),
    )
    .await;
    goal["digest"] = preview["digest"].clone();
    goal["dry_run"] = json!(false);
    goal["reason"] = json!("a report is staged");
    let plan = post_plan(console, &goal).await;
    assert!(plan["id"].is_string(), "{plan}");
    format!("/plans/{}", super::text(&plan["id"]))
}

/// Runs a printed command with the backends' own programs. Returns whether it succeeded, and its output.
async fn shell(line: &str) -> (bool, String) {
    let mut shell = process::command("/bin/sh");
    let tools = tools::path(".");
    shell
        .args(["-c", &format!("PATH={tools:?}:$PATH; {line}")])
        .env("HOME", "/nonexistent");
    process::run(shell).await
}
