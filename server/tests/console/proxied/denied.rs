//! A deny list of users or groups also applies to their tokens, pending changes and approvals.

use quorate_domain::approval::Rule;
use quorate_model::{AccessRole, ClusterSelector, Verb};
use quorate_test_base::wait;
use quorate_test_console::console::{Running, json as body_of};
use serde_json::{Value, json};

use super::{Said as _, TRUST_LOCALHOST, headers_mode, identity};

const MORE: &str = r#"
    [[identity.grants]]
    group = "admins"
    role = "admin"
    clusters = ["*"]
    [[identity.grants]]
    group = "approvers"
    role = "approver"
    clusters = ["*"]
"#;

/// A server with its data in this folder, on which a promotion needs two approvals.
pub(super) async fn start(folder: &std::path::Path, denied: &str) -> Running {
    let (_secret, text) = headers_mode(&format!("{TRUST_LOCALHOST}\n{denied}\n{MORE}"));
    let identity = identity(&text);
    Running::with(move |settings| {
        settings.data_dir = folder.join("data");
        settings.identity = identity;
        settings.approvals.rules = vec![Rule {
            selector: ClusterSelector::all(),
            actions: vec![Verb::Promote],
            approvals: 2,
            expires_after_ms: 3_600_000,
            execute_within_ms: 3_600_000,
        }];
    })
    .await
}

/// A user as the proxy names them.
#[derive(Clone, Copy)]
pub(super) struct Person {
    name: &'static str,
    groups: &'static str,
}

pub(super) const fn person(name: &'static str, groups: &'static str) -> Person {
    Person { name, groups }
}

/// Calls a server function of the page as this user.
pub(super) async fn call(console: &Running, person: Person, name: &str, body: Value) -> Value {
    let call = console.post(&format!("/api/ui/{name}")).json(&body);
    let answer = call
        .by_proxy(person.name, person.groups)
        .send()
        .await
        .unwrap();
    assert_eq!(answer.status(), 200, "{name}");
    body_of(answer).await
}

pub(super) async fn token_of(console: &Running, person: Person) -> String {
    let grants = json!([{ "role": "admin", "clusters": ["*"] }]);
    let body = json!({ "name": person.name, "grants": grants, "days": 30 });
    let made = call(console, person, "token-create", body).await;
    made.as_str().unwrap().to_owned()
}

pub(super) async fn sees_cluster(console: &Running, token: &str) -> u16 {
    let view = console.get("/api/v1/clusters/sim").bearer_auth(token);
    view.send().await.unwrap().status().as_u16()
}

#[tokio::test(flavor = "multi_thread")]
async fn tokens_follow_groups_of_their_creator() {
    let folder = tempfile::tempdir().unwrap();
    let console = start(folder.path(), "denied_groups = [\"left\"]").await;
    let token = token_of(&console, person("anna", "admins")).await;
    for (groups, status) in [
        ("admins", 200),
        ("admins,left", 401),
        ("admins,others", 200),
        // A token without its creator's role has no access.
        ("watchers", 404),
        ("admins", 200),
    ] {
        let page = console.get("/").by_proxy("anna", groups);
        page.send().await.unwrap();
        assert_eq!(sees_cluster(&console, &token).await, status, "{groups}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn denied_users_lose_tokens_changes_and_approvals() {
    let folder = tempfile::tempdir().unwrap();
    let console = start(folder.path(), "").await;
    let anna = person("anna", "admins");
    let eve = person("eve", "approvers");
    let carl = person("carl", "approvers");
    let token = token_of(&console, anna).await;
    assert_eq!(sees_cluster(&console, &token).await, 200);
    let promote = json!({ "action": "promote", "member": "n4" });
    let request_change = async |console: &Running, person: Person| {
        let body = json!({ "cluster": "sim", "action": promote });
        let preview = call(console, person, "preview", body).await;
        let change_body = json!({ "change": {
            "cluster": "sim", "action": promote, "fingerprint": preview["fingerprint"],
            "reason": "capacity", "ticket": null, "key": person.name,
        } });
        let change = call(console, person, "submit", change_body).await;
        assert_eq!(change["state"], "awaiting_approval");
        change
    };
    let approve = async |console: &Running, person: Person, change: &Value| {
        let digest = change["approvals"]["digest"].as_str().unwrap();
        let form = [
            ("decision", "approve"),
            ("reason", "looked at it"),
            ("digest", digest),
        ];
        let page = format!("/changes/{}", change["id"].as_str().unwrap());
        let word = console.post(&format!("{page}/decision"));
        let word = quorate_test_console::console::Form::form(word, &form);
        let answer = word
            .by_proxy(person.name, person.groups)
            .send()
            .await
            .unwrap();
        assert_eq!(answer.headers()["location"], page);
    };
    let annas = request_change(&console, anna).await;
    let others = request_change(&console, person("root", "")).await;
    approve(&console, eve, &annas).await;
    approve(&console, eve, &others).await;
    console.stop().await;

    // An administrator denies both by name and restarts Quorate.
    let console = start(folder.path(), "denied_users = [\"anna\", \"eve\"]").await;
    assert_eq!(sees_cluster(&console, &token).await, 401);
    let reader = console.token(AccessRole::Viewer).await;
    let read = async |change: &Value| {
        let id = change["id"].as_str().unwrap();
        let change = console.get(&format!("/api/v1/changes/{id}"));
        let change = change.bearer_auth(&reader).send().await.unwrap();
        body_of(change).await
    };
    approve(&console, carl, &others).await;
    let approvals = read(&others).await["approvals"]["given"].clone();
    let approvals: Vec<&str> = approvals
        .as_array()
        .unwrap()
        .iter()
        .map(|approvals| approvals["by"]["subject"].as_str().unwrap())
        .collect();
    assert_eq!(approvals, ["carl"], "eve's counts no more");
    for person in [carl, person("dana", "approvers")] {
        approve(&console, person, &annas).await;
    }
    wait::until("the change's end", wait::DEFAULT, async || {
        read(&annas).await["ended_at"].is_string()
    })
    .await;
    let change = read(&annas).await;
    let outcome = change["outcome"].as_str().unwrap();
    assert!(
        outcome.contains("The requester no longer has permission"),
        "{outcome}"
    );
    assert!(console.cluster.sent().is_empty());
}
