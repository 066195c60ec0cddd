//! Changes that wait for their cluster, for followers or for approval.

use std::time::Duration;

use quorate_model::{
    AccessRole, ClusterSelector, Verdict,
    audit::{EntryKind, Outcome},
};
use quorate_test_base::wait;
use quorate_test_console::console::{Running, cookie, json as body_of};
use serde_json::{Value, json};

use super::{call, entries, make_token};

/// A server whose cluster takes this long for every poll.
async fn slow(poll: Duration) -> Running {
    let console = Running::start().await;
    console.cluster.status_timeout(poll);
    console.cluster.freeze("n4");
    // A status that gets worse between a preview and its change refuses the change.
    let actor = console.control.access.command_line_operator();
    wait::until("n4 has its issue", wait::DEFAULT, async || {
        let view = console.control.monitor.view(&actor, "sim").await.unwrap();
        view.verdict == Verdict::AtRisk
    })
    .await;
    console
}

async fn post(console: &Running, token: &str, path: &str, body: &Value) -> (u16, Value) {
    let call = console.call("POST", &format!("/api/v1{path}")).json(body);
    let response = call.bearer_auth(token).send().await.unwrap();
    (response.status().as_u16(), body_of(response).await)
}

#[tokio::test(flavor = "multi_thread")]
async fn queued_changes_stop_when_the_account_is_disabled() {
    let console = slow(Duration::from_millis(300)).await;
    let admin = console.session(AccessRole::Admin).await;
    let secret = console.account("operator-1", AccessRole::Operator).await;
    let operator = cookie(&console.enter(&secret).await);
    let snapshot = json!({ "cluster": "sim", "action": { "action": "snapshot" } });
    let preview = call(&console, &operator, "preview", &snapshot).await;
    let preview = body_of(preview).await;

    let asking = (0..80).map(|number| {
        let change_body = json!({ "change": {
            "cluster": "sim", "action": { "action": "snapshot" },
            "fingerprint": preview["fingerprint"], "reason": "backup", "ticket": null,
            "key": format!("key-{number}"),
        } });
        let console = &console;
        let operator = &operator;
        async move {
            call(console, operator, "submit", &change_body)
                .await
                .status()
        }
    });
    let disabling = async {
        wait::until("two of them were sent", wait::DEFAULT, async || {
            console.cluster.sent().len() >= 2
        })
        .await;
        let body = json!({ "name": "operator-1", "disabled": true });
        let disabled = call(&console, &admin, "account-disable", &body).await;
        assert_eq!(disabled.status(), 200);
        console.cluster.sent().len()
    };
    let (answers, sent) = tokio::join!(futures::future::join_all(asking), disabling);
    assert_eq!(console.cluster.sent().len(), sent, "none starts afterwards");
    let refused = answers.iter().filter(|status| status.as_u16() == 401);
    assert!(refused.count() > 40, "{answers:?}");
    let refusals = entries(&console.control, "snapshot").await;
    let refusals = refusals.iter().filter(|entry| {
        entry.kind == EntryKind::Refusal && entry.text.contains("no longer signed in")
    });
    assert!(refusals.count() > 40);
}

/// The session or token that requested the change ends during the replication check.
#[tokio::test(flavor = "multi_thread")]
async fn change_is_not_sent_after_credential_ends() {
    let console = slow(Duration::from_millis(1_500)).await;
    let admin = console.session(AccessRole::Admin).await;
    for (number, ended) in ["token", "maker", "roles", "session"].iter().enumerate() {
        let name = format!("operator-{number}");
        let secret = console.account(&name, AccessRole::Admin).await;
        let session = cookie(&console.enter(&secret).await);
        let demote = json!({ "action": "demote", "member": "n3" });
        let id = if *ended == "session" {
            let body = json!({ "cluster": "sim", "action": demote });
            let preview = body_of(call(&console, &session, "preview", &body).await).await;
            let change_body = json!({ "change": {
                "cluster": "sim", "action": demote, "fingerprint": preview["fingerprint"],
                "reason": "test", "ticket": null, "key": "once",
            } });
            let change = body_of(call(&console, &session, "submit", &change_body).await).await;
            change["id"].as_str().unwrap().to_owned()
        } else {
            let token = make_token(&console, &session, &name, "admin").await;
            let (_, preview) = post(&console, &token, "/clusters/sim/preview", &demote).await;
            let mut body = demote.clone();
            body["fingerprint"] = preview["fingerprint"].clone();
            body["reason"] = json!("test");
            let (status, change) = post(&console, &token, "/clusters/sim/changes", &body).await;
            assert_eq!(status, 202, "{change}");
            change["id"].as_str().unwrap().to_owned()
        };
        let viewer = json!([{ "role": "viewer", "clusters": ["*"] }]);
        let (function, body) = match *ended {
            "token" => ("token-revoke", json!({ "id": name })),
            "maker" => ("account-disable", json!({ "name": name, "disabled": true })),
            "roles" => ("account-grants", json!({ "name": name, "grants": viewer })),
            _ => {
                let actor = console.control.access.command_line_operator();
                let sessions = console.control.access.sessions(&actor).await.unwrap();
                let own = sessions.iter().find(|session| session.account == name);
                ("session-end", json!({ "hash": own.unwrap().hash }))
            }
        };
        let done = call(&console, &admin, function, &body).await;
        assert_eq!(done.status(), 200, "{ended}");
        wait::until("the change's end", wait::DEFAULT, async || {
            let change = call(&console, &admin, "change", &json!({ "id": id })).await;
            body_of(change).await["ended_at"].is_string()
        })
        .await;
        let change = call(&console, &admin, "change", &json!({ "id": id })).await;
        let change = body_of(change).await;
        let outcome = change["outcome"].as_str().unwrap();
        assert!(
            outcome.starts_with("Nothing was sent: the requester no longer has permission"),
            "{ended}: {outcome}"
        );
        assert!(console.cluster.sent().is_empty(), "{ended}");
        let last = entries(&console.control, "demote").await.pop().unwrap();
        assert_eq!(
            (last.kind, last.outcome),
            (EntryKind::Outcome, Some(Outcome::Failed))
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn one_person_cannot_take_every_approval_slot() {
    let console = Running::with(|settings| {
        settings.approvals.rules = vec![quorate_domain::approval::Rule {
            selector: ClusterSelector::all(),
            actions: vec![quorate_model::Verb::Promote],
            approvals: 1,
            expires_after_ms: 3_600_000,
            execute_within_ms: 3_600_000,
        }];
    })
    .await;
    let admin = console.session(AccessRole::Admin).await;
    let secret = console.account("operator-1", AccessRole::Admin).await;
    let operator = cookie(&console.enter(&secret).await);
    let tokens = [
        make_token(&console, &operator, "first", "operator").await,
        make_token(&console, &operator, "second", "operator").await,
    ];
    let request_change = async |token: &str| {
        let mut body = json!({ "action": "promote", "member": "n4" });
        let (_, preview) = post(&console, token, "/clusters/sim/preview", &body).await;
        body["fingerprint"] = preview["fingerprint"].clone();
        body["reason"] = json!("capacity");
        post(&console, token, "/clusters/sim/changes", &body).await
    };
    let share = quorate_limits::WAITING_APPROVALS.share.unwrap().most;
    for number in 0..share {
        let token = &tokens[usize::from(number % 2 == 0)];
        assert_eq!(request_change(token).await.0, 202, "{number}");
    }
    for token in &tokens {
        let (status, problem) = request_change(token).await;
        assert_eq!(status, 400);
        let title = problem["title"].as_str().unwrap();
        assert!(title.contains("of your changes"), "{title}");
    }
    let other = make_token(&console, &admin, "other", "operator").await;
    assert_eq!(
        request_change(&other).await.0,
        202,
        "an administrator's still waits"
    );
}
