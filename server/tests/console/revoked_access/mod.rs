//! Permissions that end during a wait or a transfer. Each attack runs over HTTP, and nothing is sent, created
//! or returned afterwards.

mod accounts;
mod changes;
mod downloads;

use quorate_control::Control;
use quorate_model::audit::{Entry, Filter};
use quorate_test_console::console::Running;
use reqwest::Response;
use serde_json::{Value, json};

/// Calls a server function of the page with this session.
async fn call(console: &Running, cookie: &str, function: &str, body: &Value) -> Response {
    let call = console.post(&format!("/api/ui/{function}")).json(body);
    call.header("cookie", cookie).send().await.unwrap()
}

/// Creates a token with this role everywhere, through the page.
async fn make_token(console: &Running, cookie: &str, name: &str, role: &str) -> String {
    let grants = json!([{ "role": role, "clusters": ["*"] }]);
    let body = json!({ "name": name, "grants": grants, "days": 1 });
    let made = call(console, cookie, "token-create", &body).await;
    assert_eq!(made.status(), 200);
    made.json().await.unwrap()
}

async fn entries(control: &Control, action: &str) -> Vec<Entry> {
    let actor = control.access.command_line_operator();
    let page = control
        .audit_log
        .entries(&actor, &Filter::default(), 0, 1_000)
        .await;
    let mut entries = page.unwrap().items;
    entries.retain(|entry| entry.action == action);
    entries
}
