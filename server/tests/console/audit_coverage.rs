//! Every route that changes something writes an audit entry; the table gives a reason for all others.

use quorate_model::{AccessRole, PolicyMode, audit::Filter};
use quorate_test_base::wait;
use quorate_test_console::console::{CLUSTER, Running};

use crate::{
    examples::{self, ExistingIds},
    policies::with_policy,
};

/// `METHOD path  action` as recorded, or `nothing` for routes that change nothing.
const TABLE: &str = include_str!("audit.txt");

async fn actions(console: &Running) -> Vec<String> {
    let actor = console.control.access.command_line_operator();
    let log = console
        .control
        .audit_log
        .entries(&actor, &Filter::default(), 0, 1_000)
        .await
        .unwrap();
    log.items.into_iter().map(|entry| entry.action).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn every_changing_route_writes_an_audit_entry() {
    let table = examples::table(TABLE);
    examples::must_cover_every_route(&table);
    let console = Running::with(with_policy(PolicyMode::Propose)).await;
    let existing = ExistingIds::make(&console).await;
    let token = console.token(AccessRole::Admin).await;
    let mut cookie = console.session(AccessRole::Admin).await;
    let mut wrong = Vec::new();
    for (number, ((method, path), expected)) in table.iter().enumerate() {
        let unique = format!("a{number}");
        let mut example = examples::of(&console, &existing, method, path, &unique)
            .await
            .expect("an example");
        if path == "/sign-in/link/{secret}" && method == "POST" {
            let secret = console.account(&unique, AccessRole::Viewer).await;
            example.path = format!("/sign-in/link/{secret}");
        }
        if path.ends_with("/submit") || path.ends_with("/changes") && method == "POST" {
            example.json = Some(fresh(&console, path, &unique).await);
        }
        let before = actions(&console).await.len();
        let mut request = console.call(method, &example.path);
        request = request.header("sec-fetch-site", "same-origin");
        request = match (&example.json, &example.form) {
            (Some(body), _) => request.json(body),
            (_, Some(form)) => request
                .header("content-type", example.form_type())
                .body(form.clone()),
            _ => request,
        };
        request = if path.starts_with("/api/v1/") {
            request.bearer_auth(&token)
        } else if path.starts_with("/sign-in") {
            // Signing in as another user would end the session that the other requests need.
            request
        } else {
            request.header("cookie", &cookie)
        };
        drop(request.send().await.unwrap());
        settled(&console).await;
        let new: Vec<String> = actions(&console).await.split_off(before);
        let expected = expected.first().map_or("nothing", String::as_str);
        let right = match expected {
            "nothing" => new.is_empty(),
            action => match action.strip_suffix('?') {
                Some(action) => new.iter().all(|only| only == action),
                None => new.first().is_some_and(|first| first == action),
            },
        };
        if !right {
            wrong.push(format!("{method} {path}: {new:?}, not {expected}"));
        }
        if path == "/sign-out" {
            let actor = console.control.access.command_line_operator();
            let link = console
                .control
                .accounts
                .create_link(&actor, "admin", None)
                .await;
            cookie =
                quorate_test_console::console::cookie(&console.enter(link.unwrap().reveal()).await);
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

/// Waits until no change runs: its outcome belongs to the previous request.
async fn settled(console: &Running) {
    let actor = console.control.access.command_line_operator();
    wait::until("the change's end", wait::DEFAULT, async || {
        console.control.changes.running(&actor) == 0
    })
    .await;
}

/// A change that can be carried out now: leadership moves back and forth.
pub async fn fresh(console: &Running, path: &str, unique: &str) -> serde_json::Value {
    use quorate_model::Action;

    let actor = console.control.access.command_line_operator();
    let view = console.control.monitor.view(&actor, CLUSTER).await.unwrap();
    let to = if view.leader.member.unwrap().as_str() == "n1" {
        "n2"
    } else {
        "n1"
    };
    let action = Action::Transfer {
        member: Some(to.into()),
    };
    let preview = console
        .control
        .changes
        .preview(&actor, CLUSTER, &action)
        .await
        .unwrap();
    if path.starts_with("/api/v1/") {
        return serde_json::json!({
            "action": "transfer", "member": to, "fingerprint": preview.fingerprint,
            "reason": "test",
        });
    }
    serde_json::json!({ "change": {
        "cluster": CLUSTER, "action": { "action": "transfer", "member": to },
        "fingerprint": preview.fingerprint, "reason": "test", "ticket": null,
        "key": format!("key-{unique}"),
    } })
}
