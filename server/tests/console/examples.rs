//! One valid request for every route, for tests that iterate over route tables.

use std::collections::BTreeMap;

use quorate_model::{
    AccessRole, Expect, Goal, MaintenanceEnd, MaintenanceRequest, MaintenanceTarget, PlanRequest,
};
use quorate_test_base::wait;
use quorate_test_console::console::{CLUSTER, Running};
use serde_json::{Value, json};

/// The parts of a request.
#[derive(Clone, Debug, Default)]
pub struct Example {
    pub path: String,
    pub json: Option<Value>,
    pub form: Option<String>,
}

impl Example {
    /// The content type of its form.
    pub fn form_type(&self) -> &'static str {
        match &self.form {
            Some(form) if form.starts_with("--part") => "multipart/form-data; boundary=part",
            _ => "application/x-www-form-urlencoded",
        }
    }
}

/// Ids that exist on this server.
pub struct ExistingIds {
    pub change: String,
    pub snapshot: String,
    /// It is cancelled, so it blocks no other example.
    pub plan: String,
}

impl ExistingIds {
    /// Takes a snapshot, so that a change and a snapshot exist, and makes a plan.
    pub async fn make(console: &Running) -> Self {
        use quorate_model::Action;

        let actor = console.control.access.command_line_operator();
        let preview = console
            .control
            .changes
            .preview(&actor, CLUSTER, &Action::Snapshot)
            .await
            .unwrap();
        let request = quorate_control::ChangeParameters {
            fingerprint: Some(preview.fingerprint),
            reason: "an example".to_owned(),
            ..Default::default()
        };
        let change = console
            .control
            .changes
            .submit(&actor, CLUSTER, &Action::Snapshot, &request)
            .await;
        let id = change.unwrap().id.0;
        wait::until("the snapshot", wait::DEFAULT, async || {
            console
                .control
                .changes
                .get(&actor, &id)
                .await
                .unwrap()
                .state
                .is_final()
        })
        .await;
        let change = console.control.changes.get(&actor, &id).await.unwrap();
        let snapshot = change.snapshot.clone();
        Self {
            snapshot: snapshot.unwrap_or_else(|| panic!("{change:?}")),
            change: id,
            plan: cancelled_plan(console).await,
        }
    }
}

async fn cancelled_plan(console: &Running) -> String {
    let actor = console.control.access.command_line_operator();
    let plans = &console.control.plans;
    // Nobody starts this node, so the plan changes nothing.
    let goal = Goal::Replace {
        member: "n3".to_owned(),
        with: vec!["10.0.0.9:7000".to_owned()],
    };
    let preview = plans.preview(&actor, CLUSTER, None, &goal).await.unwrap();
    let request = PlanRequest {
        goal,
        group: None,
        revision: None,
        digest: Some(preview.digest),
        reason: "an example".to_owned(),
        ticket: None,
    };
    let id = plans.submit(&actor, CLUSTER, &request).await.unwrap().id;
    let decision = quorate_control::Decision::default();
    plans.cancel(&actor, &id, &decision).await.unwrap();
    id
}

/// Ends what earlier examples have started.
async fn end_all_maintenance(console: &Running) {
    let actor = console.control.access.command_line_operator();
    let maintenance = &console.control.maintenance;
    for open in maintenance.open(&actor) {
        let end = maintenance.end(&actor, &open.id, MaintenanceEnd::FORCE);
        end.await.unwrap();
    }
}

/// A maintenance of the learner. It never ends by itself, so it writes no entry during a later example.
async fn active_maintenance(console: &Running) -> String {
    end_all_maintenance(console).await;
    let actor = console.control.access.command_line_operator();
    let request = MaintenanceRequest {
        target: MaintenanceTarget::Members {
            cluster: CLUSTER.into(),
            members: vec!["n4".to_owned()],
        },
        duration_ms: 3_600_000,
        reason: "an example".to_owned(),
        ticket: None,
        holder: None,
        wait_ms: None,
        force: true,
        expect: Expect::Restart,
        boot_id: None,
    };
    let started = console.control.maintenance.start(&actor, &request).await;
    started.unwrap().id
}

/// The example of a route. `unique` makes names unique that may exist only once.
pub async fn of(
    console: &Running,
    existing: &ExistingIds,
    method: &str,
    route: &str,
    unique: &str,
) -> Option<Example> {
    let grants = json!([{ "role": "viewer", "clusters": ["*"], "tags": [] }]);
    let id = match route {
        _ if route.starts_with("/api/v1/maintenance/") => active_maintenance(console).await,
        _ if route.starts_with("/api/v1/plans/") => existing.plan.clone(),
        _ if route.contains("snapshots") => existing.snapshot.clone(),
        _ => existing.change.clone(),
    };
    let path = route
        .replace("{secret}", "no-such-secret")
        .replace("{group}", "1")
        .replace(
            "{name}",
            if route.contains("assets") {
                "none.css"
            } else {
                CLUSTER
            },
        )
        .replace("{seq}", "1")
        .replace("{id}", &id);
    let promote = json!({ "action": "promote", "member": "n4" });
    let stale = "q1.stale";
    let learner = json!({ "kind": "members", "cluster": CLUSTER, "members": ["n4"] });
    let body = match (method, route) {
        ("GET", "/events") => {
            return Some(Example {
                path: "/events?page=fleet".to_owned(),
                ..Example::default()
            });
        }
        // No plan waits for an upload.
        ("GET", _) | ("PUT", "/api/v1/snapshots/{id}/content") => None,
        // A separate name: failed sign-ins delay the next one for the same name.
        ("POST", "/sign-in") => {
            return form(
                path,
                format!("name=nobody-{unique}&password=wrong-password"),
            );
        }
        ("POST", "/back-channel-logout") => return form(path, "logout_token=x"),
        ("POST", "/sign-out" | "/sign-in/link/{secret}" | "/sign-in/break-glass/{secret}") => {
            return form(path, "");
        }
        ("POST", "/device") => return form(path, "code=AAAA-AAAA"),
        ("POST", "/api/v1/login/token") => Some(json!({ "device_code": "none" })),
        ("POST", "/password") => return form(path, "new=correct-horse-battery-staple"),
        ("POST", "/api/v1/clusters/{name}/preview") => Some(promote),
        ("POST", "/api/v1/clusters/{name}/changes") => Some(
            json!({ "action": "promote", "member": "n4", "revision": "stale", "reason": "test" }),
        ),
        ("POST", "/api/v1/clusters/{name}/plans") => Some(json!({
            "goal": "replace", "member": "n3", "with": ["10.0.0.9:7000"], "revision": "stale",
            "reason": "test",
        })),
        ("POST", "/api/v1/plans/{id}/report") => Some(json!({ "step": 2, "result": "failed" })),
        ("POST", route) if route.starts_with("/api/v1/plans/") => Some(json!({ "reason": "test" })),
        ("POST", "/api/v1/maintenance") => {
            end_all_maintenance(console).await;
            Some(json!({ "cluster": CLUSTER, "members": ["n4"], "reason": "an example" }))
        }
        ("POST", "/api/v1/kubernetes/eviction") => Some(crate::eviction::review("web-0")),
        ("POST", "/api/v1/clusters/{name}/installations") => Some(json!({ "installations": [] })),
        ("POST", "/api/v1/clusters/{name}/snapshots/release") => {
            Some(json!({ "history": "none", "reason": "a test" }))
        }
        ("POST", "/api/v1/clusters/{name}/restore-tests") => Some(json!({
            "snapshot": existing.snapshot, "passed": true, "level": "loads", "text": "It loads.",
        })),
        ("POST", "/step-up/{id}") => return form(path, "method=password&password=x"),
        // Only previews the erasure.
        ("POST", "/access/erase") => {
            return form(path, "by=name&whom=admin&reason=an+example");
        }
        // There is nothing to acknowledge.
        ("POST", "/audit/acknowledge") => return form(path, "reason=an+example"),
        ("POST", "/access/passkeys") => return form(path, "name=laptop"),
        ("POST", "/access/passkeys/new/{id}") => {
            return form(path, "client_data=x&authenticator_data=x");
        }
        ("POST", "/access/passkeys/remove") => return form(path, "id=none"),
        ("POST", "/snapshots/schedules/{name}") => return form(path, "action=pause"),
        ("POST", "/changes/{id}/decision") => return form(path, "decision=approve&digest=ab"),
        // Without a decision: the routes of REST cover the pause itself.
        ("POST", "/clusters/{name}/policy") => return form(path, "decision=none"),
        ("POST", "/maintenance/{id}/end") => return form(path, "how=end&cluster=sim"),
        ("POST", "/plans/{id}/decision") => return form(path, "decision=pause&digest=ab&step=0"),
        ("POST", "/plans/{id}/snapshot") => return form(path, "--part--\r\n"),
        // The name is not that of the cluster.
        ("POST", "/clusters/{name}/recovery") => {
            return form(path, "digest=ab&reason=an+example&confirmation=other");
        }
        ("POST", "/audit/exports") => return form(path, "format=csv&range=week"),
        ("POST", route) if route.starts_with("/api/v1/") => Some(json!({})),
        ("POST", "/api/ui/preview") => Some(json!({ "cluster": CLUSTER, "action": promote })),
        ("POST", "/api/ui/submit") => Some(json!({ "change": {
            "cluster": CLUSTER, "action": promote, "fingerprint": stale, "reason": "test",
            "ticket": null, "key": format!("key-{unique}"),
        } })),
        ("POST", "/api/ui/maintenance-preview") => {
            Some(json!({ "target": learner, "expect": "nothing", "is_dry_run": false }))
        }
        ("POST", "/api/ui/maintenance-start") => {
            end_all_maintenance(console).await;
            Some(json!({ "request": {
                "target": learner, "duration_ms": 600_000, "reason": "an example",
                "force": false, "expect": "nothing",
            } }))
        }
        ("POST", "/api/ui/plan-preview") => {
            Some(json!({ "cluster": CLUSTER, "group": null, "goal": { "goal": "restart" } }))
        }
        ("POST", "/api/ui/plan-submit") => {
            end_all_maintenance(console).await;
            Some(json!({ "cluster": CLUSTER, "request": {
                "goal": { "goal": "restart" }, "digest": "stale", "reason": "an example",
            } }))
        }
        ("POST", "/api/ui/page") => Some(json!({ "topic": { "page": "fleet" } })),
        ("POST", "/api/ui/group-rows") => Some(json!({ "query": {
            "cluster": CLUSTER, "class": null, "q": null, "after": null,
        } })),
        ("POST", "/api/ui/readiness") => Some(json!({ "cluster": CLUSTER })),
        ("POST", "/api/ui/search") => Some(json!({ "text": "snapshot", "cluster": null })),
        ("POST", "/api/ui/change") => Some(json!({ "id": existing.change })),
        ("POST", "/api/ui/member") => Some(json!({ "place": "sim", "id": "n1" })),
        ("POST", "/api/ui/activity") => Some(json!({ "filter": { "range": "day" } })),
        ("POST", "/api/ui/audit-entry") => Some(json!({ "seq": 1 })),
        ("POST", "/api/ui/audit-rows") => Some(json!({ "query": {
            "range": "all", "from": null, "to": null, "cluster": null, "actor": null,
            "sort": null, "outcome": null, "before": null,
        } })),
        ("POST", "/api/ui/access" | "/api/ui/snapshots") => Some(json!({})),
        ("POST", "/api/ui/account-create") => {
            Some(json!({ "name": format!("made-{unique}"), "grants": grants }))
        }
        ("POST", "/api/ui/account-grants") => {
            let name = victim(console, "granted", unique).await;
            Some(json!({ "name": name, "grants": grants }))
        }
        ("POST", "/api/ui/account-disable") => {
            let name = victim(console, "disabled", unique).await;
            Some(json!({ "name": name, "disabled": true }))
        }
        ("POST", "/api/ui/account-link") => {
            Some(json!({ "name": victim(console, "linked", unique).await }))
        }
        ("POST", "/api/ui/token-create") => {
            Some(json!({ "name": format!("made-{unique}"), "grants": grants, "days": 1 }))
        }
        ("POST", "/api/ui/token-revoke") => {
            Some(json!({ "id": token_to_revoke(console, unique).await }))
        }
        ("POST", "/api/ui/session-end") => {
            Some(json!({ "hash": session_to_end(console, unique).await }))
        }
        _ => return None,
    };
    Some(Example {
        path,
        json: body,
        form: None,
    })
}

fn form(path: String, form: impl Into<String>) -> Option<Example> {
    Some(Example {
        path,
        json: None,
        form: Some(form.into()),
    })
}

/// An account for the request to act on.
async fn victim(console: &Running, what: &str, unique: &str) -> String {
    let name = format!("{what}-{unique}");
    console.account(&name, AccessRole::Viewer).await;
    name
}

async fn token_to_revoke(console: &Running, unique: &str) -> String {
    let actor = console.control.access.command_line_operator();
    let life = std::time::Duration::from_secs(60);
    let name = format!("revoked-{unique}");
    let grants = quorate_control::everywhere(&[AccessRole::Viewer]);
    console
        .control
        .accounts
        .create_token(&actor, &name, grants, life)
        .await
        .unwrap()
        .0
        .id
}

async fn session_to_end(console: &Running, unique: &str) -> String {
    let name = format!("session-{unique}");
    let secret = console.account(&name, AccessRole::Viewer).await;
    console.enter(&secret).await;
    let actor = console.control.access.command_line_operator();
    let sessions = console.control.access.sessions(&actor).await.unwrap();
    sessions
        .into_iter()
        .find(|session| session.account == name)
        .unwrap()
        .hash
}

/// A table next to the tests: `METHOD path  word word …`; `#` starts a comment.
pub fn table(text: &str) -> BTreeMap<(String, String), Vec<String>> {
    let lines = text
        .lines()
        .map(str::trim)
        .filter(|line| !line.is_empty() && !line.starts_with('#'));
    lines
        .map(|line| {
            let mut words = line.split_whitespace().map(str::to_owned);
            let key = (words.next().unwrap(), words.next().unwrap());
            (key, words.collect())
        })
        .collect()
}

/// Fails unless `table` contains exactly the server's routes.
pub fn must_cover_every_route(table: &BTreeMap<(String, String), Vec<String>>) {
    let routes: std::collections::BTreeSet<(String, String)> = quorate::http::router::listed()
        .into_iter()
        .map(|(method, path)| (method.to_owned(), path))
        .collect();
    let missing: Vec<_> = routes
        .iter()
        .filter(|route| !table.contains_key(*route))
        .collect();
    let unrouted: Vec<_> = table
        .keys()
        .filter(|route| !routes.contains(*route))
        .collect();
    assert!(
        missing.is_empty(),
        "routes without a line in the table: {missing:#?}"
    );
    assert!(
        unrouted.is_empty(),
        "lines in the table without a route: {unrouted:#?}"
    );
}
