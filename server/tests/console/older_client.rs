//! `quorate ctl` against a newer server, which is the real one behind a proxy that rewrites its responses.

use axum::{
    Json, Router,
    body::{Body, Bytes},
    http::{
        HeaderMap, Method, Uri,
        header::{CONTENT_TYPE, HOST},
    },
    response::{IntoResponse as _, Response},
};
use futures::TryStreamExt as _;
use quorate_model::{AccessRole, KeepRule, PolicyMode};
use quorate_test_console::console::{Running, client};
use serde_json::{Map, Value, json};
use tokio::io::{AsyncBufReadExt as _, BufReader};

use crate::{
    ctl::Ctl,
    plans::{newest, until_state, with_admin},
    policies::with_policy,
};

type Object = Map<String, Value>;

const NEW_FIELD: &str = "added_later";
/// The keys of these objects are data, and not the names of fields.
const MAPS: [&str; 2] = ["votes", "classes"];

/// A client for which each struct has a new field, and has passed through `edit`.
async fn older_client(console: &Running, current: &Ctl, edit: fn(&mut Object)) -> Ctl {
    let address = console.address.clone();
    let http = client();
    let forward = move |method: Method, uri: Uri, mut headers: HeaderMap, body: Bytes| {
        headers.remove(HOST);
        let request = http
            .request(method, format!("{address}{uri}"))
            .headers(headers)
            .body(body);
        async move { rewrite_response(request.send().await.unwrap(), edit).await }
    };
    let mut ctl = Ctl::of_stand_in(Router::new().fallback(forward)).await;
    ctl.token = current.token.clone();
    ctl
}

async fn rewrite_response(response: reqwest::Response, edit: fn(&mut Object)) -> Response {
    if response.headers()[CONTENT_TYPE] != "text/event-stream" {
        let status = response.status();
        let mut body = response.json().await.unwrap();
        rewrite(&mut body, edit);
        return (status, Json(body)).into_response();
    }
    let mut pending = Vec::new();
    let events = response.bytes_stream().map_ok(move |chunk| {
        pending.extend(chunk);
        let mut lines = Vec::new();
        while let Some(end) = pending.iter().position(|byte| *byte == b'\n') {
            let line: Vec<u8> = pending.drain(..=end).collect();
            if let Some(Ok(mut data)) = line.strip_prefix(b"data:").map(serde_json::from_slice) {
                rewrite(&mut data, edit);
                lines.extend(format!("data: {data}\n").bytes());
            } else {
                lines.extend(line);
            }
        }
        lines
    });
    Body::from_stream(events).into_response()
}

fn rewrite(value: &mut Value, edit: fn(&mut Object)) {
    match value {
        Value::Array(items) => items.iter_mut().for_each(|item| rewrite(item, edit)),
        Value::Object(fields) => {
            for (name, field) in fields.iter_mut() {
                if !MAPS.contains(&name.as_str()) {
                    rewrite(field, edit);
                }
            }
            edit(fields);
            fields.insert(NEW_FIELD.to_owned(), json!(true));
        }
        _ => {}
    }
}

fn rename(fields: &mut Object, name: &str, old: &str, new: &str) {
    if let Some(value) = fields.get_mut(name)
        && *value == old
    {
        *value = json!(new);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn new_fields_and_actions_change_no_output() {
    let (console, current) =
        with_admin(Running::with(with_policy(PolicyMode::Propose)).await).await;
    let older = older_client(&console, &current, |fields| {
        rename(fields, "action", "demote", "added_later")
    })
    .await;
    older
        .expect(0, "snapshot sim --reason x --yes --wait")
        .await;
    older.expect(0, "policy pause sim").await;
    older.expect(0, "maintenance start sim n4 --dry-run").await;
    older.expect(0, "maintenance start sim n4 --reason x").await;
    older.expect(0, "maintenance end sim n4 --force").await;
    older
        .expect(0, "replace sim n3 --with n5=10.0.0.5:7000 --reason x --yes")
        .await;
    let id = until_state(&older, "waiting").await;
    older.expect(0, &format!("plan cancel {id}")).await;

    for line in [
        "changes",
        "plans",
        &format!("plan show {id}"),
        "maintenance list --all",
        "snapshots",
        "schedules",
    ] {
        assert_eq!(older.expect(0, line).await, current.expect(0, line).await);
        assert_eq!(older.json(line).await[NEW_FIELD], true, "{line}");
    }
    // Their output changes with time.
    for line in [
        "clusters",
        "hosts",
        "activity",
        "audit",
        "policy show --all",
    ] {
        older.expect(0, line).await;
        assert_eq!(
            older.json(line).await["items"][0][NEW_FIELD],
            true,
            "{line}"
        );
    }
    for line in ["show sim", "policy show sim", "unblock sim --dry-run"] {
        older.expect(0, line).await;
    }
    let mut watch = older.spawn("watch sim");
    let mut lines = BufReader::new(watch.stdout.take().unwrap()).lines();
    assert!(lines.next_line().await.unwrap().unwrap().contains("  n1  "));
    console.cluster.elect("n2");
    while !lines.next_line().await.unwrap().unwrap().contains("  n2  ") {}
}

/// The configuration refuses unknown keys of the same rule.
#[test]
fn retention_of_a_schedule_accepts_new_fields() {
    let rule: KeepRule = serde_json::from_value(json!({ "last": 3, NEW_FIELD: 1 })).unwrap();
    assert_eq!(rule.last, 3);
}

#[tokio::test(flavor = "multi_thread")]
async fn new_issues_and_checks_keep_their_text() {
    let console = Running::start().await;
    let current = Ctl::new(&console, AccessRole::Admin).await;
    let older = older_client(&console, &current, |fields| {
        rename(fields, "code", "member-unreachable", "member-asleep");
        rename(fields, "hazard", "unavailable", "asleep");
        if fields.contains_key("axis") {
            fields["code"] = json!("new-check");
        }
        if fields.contains_key("guide") {
            fields["action"] = json!({ "action": "wake" });
            fields.insert("plan".to_owned(), json!({ "goal": "wake" }));
        }
    })
    .await;
    console.cluster.kill("n2");
    older.advised_commands("member-asleep").await;
    let issue = older.issue("member-asleep").await.unwrap();
    let advice = issue["next_steps"][0]["text"].as_str().unwrap();
    let shown = older.expect(0, "show sim").await;
    assert!(shown.contains(advice), "{shown}");
    older.expect(3, "remove sim n1 --reason x --yes").await;
    assert!(console.cluster.sent().is_empty());
}

#[tokio::test(flavor = "multi_thread")]
async fn unknown_task_is_shown_but_never_run() {
    const UNKNOWN: &str =
        "does not know the task `reimage`. To run or confirm it, you need a newer client";
    let (console, current) = with_admin(Running::start().await).await;
    let older = older_client(&console, &current, |fields| {
        rename(fields, "task", "restart", "reimage")
    })
    .await;
    let trace = console.data.path().join("executed");
    let exec = format!("--expect restart --exec 'touch {}'", trace.display());
    let printed = older
        .expect(1, &format!("restart sim --reason x --yes {exec}"))
        .await;
    assert!(printed.contains(UNKNOWN), "{printed}");
    assert_eq!(newest(&current).await, Value::Null);

    current.expect(0, "restart sim --reason x --yes").await;
    let id = until_state(&older, "waiting").await;
    let steps = newest(&current).await["steps"].take();
    for (code, line) in [
        (0, format!("plan show {id}")),
        (1, format!("plan show {id} --wait --timeout 1s")),
        (1, format!("plan resume {id} {exec}")),
        (1, format!("plan confirm {id}")),
    ] {
        let printed = older.expect(code, &line).await;
        assert_eq!(printed.matches(UNKNOWN).count(), 1, "{printed}");
    }

    let older = older_client(&console, &current, |fields| {
        rename(fields, "goal", "restart", "migrate")
    })
    .await;
    assert!(older.expect(0, "plans").await.contains(&id));
    for (code, line) in [
        (0, format!("plan show {id}")),
        (1, format!("plan resume {id} {exec}")),
    ] {
        let printed = older.expect(code, &line).await;
        assert!(
            printed.contains("does not know the goal `migrate`"),
            "{printed}"
        );
    }
    assert!(!trace.exists());
    assert_eq!(newest(&current).await["steps"], steps);
    older.expect(0, &format!("plan cancel {id}")).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn unreadable_response_invites_no_second_request() {
    let (console, current) = with_admin(Running::start().await).await;
    let older = older_client(&console, &current, |fields| {
        rename(fields, "state", "queued", "scheduled");
        rename(fields, "state", "running", "scheduled");
    })
    .await;
    console
        .cluster
        .apply_after(std::time::Duration::from_secs(3_600));
    let printed = older
        .expect(5, "promote sim n4 --reason x --yes --wait")
        .await;
    assert!(printed.contains("do not repeat it"), "{printed}");
    assert_eq!(
        current.json("changes").await["items"]
            .as_array()
            .unwrap()
            .len(),
        1
    );
    let printed = older.expect(1, "changes").await;
    assert!(printed.contains("`scheduled`"), "{printed}");
}

#[tokio::test(flavor = "multi_thread")]
async fn server_text_cannot_control_the_terminal() {
    let console = Running::start().await;
    let current = Ctl::new(&console, AccessRole::Admin).await;
    let ctl = older_client(&console, &current, |fields| {
        for name in ["name", "title", "text", "sentence", "hint", "address"] {
            if let Some(Value::String(text)) = fields.get_mut(name) {
                text.push_str("\u{1b}[2J\u{202e}\nforged");
            }
        }
    })
    .await;
    for (code, line) in [
        (0, "clusters"),
        (0, "hosts"),
        (0, "show sim"),
        (0, "show sim --json"),
        (1, "show nowhere"),
        (0, "promote sim n4 --dry-run"),
        (0, "restart sim --dry-run"),
        (0, "maintenance start sim n2 --reason x"),
        (0, "audit"),
    ] {
        let printed = ctl.expect(code, line).await;
        assert!(printed.contains("forged"), "{printed}");
        assert!(
            !printed.contains(['\u{1b}', '\u{202e}']) && !printed.contains("\nforged"),
            "{printed:?}"
        );
    }
}
