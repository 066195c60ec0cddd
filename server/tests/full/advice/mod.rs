//! Follows the next steps of issues in the state that produces them. Each test does exactly what the
//! issue says, in order, and nothing else. Then the issue must be gone.

use quorate_test_console::console::watching::Console;
use serde_json::{Value, json};

use crate::moved_voter::ctl;

mod configuration;
mod dragonboat;
mod etcd;
mod hashicorp_raft;
pub mod openbao;
mod openraft;
mod openziti;
mod raftadmin;
mod rebuilt;

/// The issue with this code, optionally about one member.
pub fn issue<'a>(view: &'a Value, code: &str, member: Option<&str>) -> Option<&'a Value> {
    view["issues"].as_array().unwrap().iter().find(|issue| {
        issue["code"] == code && member.is_none_or(|member| issue["member"] == member)
    })
}

/// Waits for the issue until one of its next steps contains `words`; returns the steps.
pub async fn next_steps(
    console: &Console,
    code: &str,
    member: Option<&str>,
    words: &str,
) -> Vec<Value> {
    let of = |view: &Value| {
        let steps = issue(view, code, member)?["next_steps"].as_array()?.clone();
        let mut texts = steps.iter().filter_map(|step| step["text"].as_str());
        texts.any(|text| text.contains(words)).then_some(steps)
    };
    let what = format!("{code} with the step \"{words}\"");
    let view = console.wait_for_view(&what, 60, |view| of(view).is_some());
    of(&view.await).unwrap()
}

/// Waits until the issue is gone.
pub async fn wait_until_resolved(console: &Console, code: &str, member: Option<&str>) -> Value {
    let what = format!("{code} is settled");
    let is_gone = |view: &Value| issue(view, code, member).is_none();
    console.wait_for_view(&what, 60, is_gone).await
}

/// Makes a change by the command that its preview prints.
pub async fn run_printed_command(console: &Console, change: &Value) {
    let preview = console.preview(change).await;
    let command = preview["command"].as_str().unwrap();
    let arguments = command.strip_prefix("quorate ctl ").unwrap();
    let arguments = arguments.replace("'…'", "x") + " --yes --wait";
    let arguments: Vec<&str> = arguments.split(' ').collect();
    let (code, output) = ctl(console, &arguments).await;
    assert_eq!(code, 0, "{output}");
}

/// The change that a step offers. The operator fills in a new member's address.
pub fn offered(step: &Value, address: impl FnOnce() -> String) -> Option<Value> {
    let mut action = step["action"].as_object()?.clone();
    if action["action"] == "add_learner" && action["address"] == "" {
        action.insert("address".to_owned(), json!(address()));
        action.remove("member");
    }
    Some(Value::Object(action))
}
