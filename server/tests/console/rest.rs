//! REST: formats of lists and errors, and a change from preview to outcome.

use quorate_model::AccessRole;
use quorate_test_base::wait;
use quorate_test_console::console::{Running, json};
use serde_json::{Value, json as body};

struct Caller<'a> {
    console: &'a Running,
    token: String,
}

impl<'a> Caller<'a> {
    async fn new(console: &'a Running, duty: AccessRole) -> Self {
        Self {
            console,
            token: console.token(duty).await,
        }
    }

    async fn get(&self, path: &str) -> (u16, Value) {
        let request = self
            .console
            .get(&format!("/api/v1{path}"))
            .bearer_auth(&self.token);
        let response = request.send().await.unwrap();
        (response.status().as_u16(), json(response).await)
    }

    async fn post(&self, path: &str, body: &Value, key: Option<&str>) -> (u16, Value) {
        let mut request = self.console.call("POST", &format!("/api/v1{path}"));
        if let Some(key) = key {
            request = request.header("idempotency-key", key);
        }
        let response = request
            .bearer_auth(&self.token)
            .json(body)
            .send()
            .await
            .unwrap();
        (response.status().as_u16(), json(response).await)
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn every_error_has_code_hint_and_request_id() {
    let console = Running::start().await;
    let token = console.token(AccessRole::Admin).await;
    let call = |method: &str, path: &str| console.call(method, path).bearer_auth(&token);
    let long = "x".repeat(70_000);
    let changes = "/api/v1/clusters/sim/changes";
    let json_type = ("content-type", "application/json");
    let cases = [
        (
            console.call("GET", "/api/v1/clusters"),
            401,
            "not-signed-in",
        ),
        (
            console
                .call("GET", "/api/v1/clusters")
                .bearer_auth("qt_wrong"),
            401,
            "not-signed-in",
        ),
        (
            console.call("GET", "/api/v1/clusters").bearer_auth("other"),
            401,
            "not-signed-in",
        ),
        (call("GET", "/api/v1/nothing"), 404, "not-found"),
        (call("GET", "/api/nothing"), 303, ""),
        (call("GET", "/api/v1/clusters/nowhere"), 404, "not-found"),
        (call("GET", "/api/v1/changes/nothing"), 404, "not-found"),
        (call("GET", "/api/v1/clusters/sim/groups"), 404, "not-found"),
        (
            call("DELETE", "/api/v1/clusters"),
            405,
            "method-not-allowed",
        ),
        (call("POST", "/api/v1/clusters"), 405, "method-not-allowed"),
        (call("GET", "/api/v1/clusters?limit=0"), 400, "malformed"),
        (call("GET", "/api/v1/clusters?limit=1001"), 400, "malformed"),
        (
            call("GET", "/api/v1/clusters?limit=1&limit=2"),
            400,
            "malformed",
        ),
        (call("GET", "/api/v1/audit?form=x"), 400, "malformed"),
        (
            call("GET", "/api/v1/audit?from=yesterday"),
            400,
            "malformed",
        ),
        (call("POST", changes), 415, "unsupported-media-type"),
        (
            call("POST", changes).body("{}"),
            415,
            "unsupported-media-type",
        ),
        (
            call("POST", changes)
                .header(json_type.0, json_type.1)
                .body("{"),
            400,
            "malformed",
        ),
        (
            call("POST", changes)
                .header(json_type.0, json_type.1)
                .body("[]"),
            400,
            "malformed",
        ),
        (
            call("POST", changes)
                .header(json_type.0, json_type.1)
                .body(long.clone()),
            413,
            "body-too-large",
        ),
        (
            call("POST", "/api/ui/page")
                .header(json_type.0, json_type.1)
                .body(long.clone()),
            413,
            "body-too-large",
        ),
        (
            call("POST", changes).json(&body!({"action": "explode"})),
            400,
            "malformed",
        ),
        (
            call("POST", changes).json(&body!({"action": "promote"})),
            400,
            "malformed",
        ),
        (
            call("POST", changes).json(&body!({"action": 1})),
            400,
            "malformed",
        ),
        (
            call("POST", changes)
                .json(&body!({"action": "snapshot", "member": "n1", "reason": "x"})),
            400,
            "malformed",
        ),
        (
            call("POST", changes)
                .json(&body!({"action": "promote", "member": "n4", "resaon": "x"})),
            400,
            "malformed",
        ),
        (
            call("POST", changes)
                .header(json_type.0, json_type.1)
                .body(r#"{"action":"promote","action":"remove","member":"n4","reason":"x"}"#),
            400,
            "malformed",
        ),
    ];
    for (request, status, code) in cases {
        let response = request.send().await.unwrap();
        let url = response.url().clone();
        assert_eq!(response.status(), status, "{url} {code}");
        if code.is_empty() {
            continue;
        }
        assert_eq!(
            response.headers()["content-type"],
            "application/problem+json",
            "{url}"
        );
        let id = response.headers()["x-request-id"]
            .to_str()
            .unwrap()
            .to_owned();
        let problem = json(response).await;
        assert_eq!(problem["code"], code, "{url} {problem}");
        assert_eq!(problem["status"], status);
        assert_eq!(problem["request_id"], id.as_str());
        for field in ["title", "hint", "type"] {
            assert!(
                !problem[field].as_str().unwrap().is_empty(),
                "{url} {problem}"
            );
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn oversized_request_gets_a_readable_error() {
    let console = Running::start().await;
    let token = console.token(AccessRole::Admin).await;
    // Larger than the buffers of both ends, so the client still writes when the response is sent.
    let request = console
        .call("POST", "/api/v1/clusters/sim/changes")
        .bearer_auth(&token)
        .header("content-type", "application/json")
        .body(vec![b'x'; 3 * 1024 * 1024]);
    let response = request.send().await.unwrap();
    assert_eq!(response.status(), 413);
    assert_eq!(json(response).await["code"], "body-too-large");
}

#[tokio::test(flavor = "multi_thread")]
async fn checks_permission_before_request_body() {
    let console = Running::start().await;
    let viewer = Caller::new(&console, AccessRole::Viewer).await;
    let (status, problem) = viewer
        .post("/clusters/sim/changes", &body!({"nonsense": 1}), None)
        .await;
    assert_eq!(
        (status, problem["code"].as_str()),
        (403, Some("not-allowed"))
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn change_runs_from_preview_to_audit_entry() {
    let console = Running::start().await;
    let admin = Caller::new(&console, AccessRole::Admin).await;
    let action = body!({"action": "promote", "member": "n4"});
    let (status, preview) = admin.post("/clusters/sim/preview", &action, None).await;
    assert_eq!(status, 200, "{preview}");
    for field in [
        "before",
        "after",
        "checks",
        "steps",
        "notes",
        "revision",
        "fingerprint",
    ] {
        assert!(preview.get(field).is_some(), "{field}");
    }
    let change_body = body!({"action": "promote", "member": "n4", "reason": "more voters",
        "ticket": "OPS-1", "fingerprint": preview["fingerprint"]});
    let (status, accepted) = admin
        .post("/clusters/sim/changes", &change_body, Some("key-1"))
        .await;
    assert_eq!(status, 202, "{accepted}");
    let (status, repeated) = admin
        .post("/clusters/sim/changes", &change_body, Some("key-1"))
        .await;
    assert_eq!((status, &repeated["id"]), (202, &accepted["id"]));
    let path = format!("/changes/{}", accepted["id"].as_str().unwrap());
    wait::until("the change's end", wait::DEFAULT, async || {
        admin.get(&path).await.1["state"] == "succeeded"
    })
    .await;
    let (_, view) = admin.get("/clusters/sim").await;
    let n4 = view["members"]
        .as_array()
        .unwrap()
        .iter()
        .find(|member| member["id"] == "n4");
    assert_eq!(n4.unwrap()["role"], "voter");
    assert_eq!(console.cluster.sent().len(), 1);
    let (_, log) = admin
        .get(&format!(
            "/audit?change={}",
            accepted["id"].as_str().unwrap()
        ))
        .await;
    let kinds: Vec<_> = log["items"]
        .as_array()
        .unwrap()
        .iter()
        .map(|entry| entry["kind"].clone())
        .collect();
    assert_eq!(kinds, ["intent", "outcome"]);
    let intent = &log["items"][0];
    assert_eq!(intent["reason"], "more voters");
    assert_eq!(intent["ticket"], "OPS-1");
    assert_eq!(intent["actor"]["name"], "admin-token");
}

#[tokio::test(flavor = "multi_thread")]
async fn rejects_stale_change_and_lists_differences() {
    let console = Running::start().await;
    let admin = Caller::new(&console, AccessRole::Admin).await;
    let action = body!({"action": "promote", "member": "n4"});
    let (_, preview) = admin.post("/clusters/sim/preview", &action, None).await;
    console.cluster.elect("n2");
    wait::until("the new leader", wait::DEFAULT, async || {
        admin.get("/clusters/sim").await.1["leader"]["member"] == "n2"
    })
    .await;
    let change_body = body!({"action": "promote", "member": "n4", "reason": "x", "fingerprint": preview["fingerprint"]});
    let (status, problem) = admin
        .post("/clusters/sim/changes", &change_body, None)
        .await;
    assert_eq!(
        (status, problem["code"].as_str()),
        (409, Some("cluster-moved"))
    );
    assert!(!problem["moved"].as_array().unwrap().is_empty());
    assert!(console.cluster.sent().is_empty());
}

#[tokio::test(flavor = "multi_thread")]
async fn rejection_names_the_violated_rule() {
    let console = Running::start().await;
    let admin = Caller::new(&console, AccessRole::Admin).await;
    let (_, view) = admin.get("/clusters/sim").await;
    let change_body =
        body!({"action": "remove", "member": "n1", "reason": "x", "revision": view["revision"]});
    let (status, problem) = admin
        .post("/clusters/sim/changes", &change_body, None)
        .await;
    assert_eq!((status, problem["code"].as_str()), (422, Some("refused")));
    let checks = problem["checks"].as_array().unwrap();
    assert!(
        checks.iter().any(|check| check["code"] == "is-leader"),
        "{checks:?}"
    );
    assert!(console.cluster.sent().is_empty());
}

#[tokio::test(flavor = "multi_thread")]
async fn activity_is_sorted_paged_and_filtered() {
    let console = Running::start().await;
    let viewer = Caller::new(&console, AccessRole::Viewer).await;
    let activity = async |query: &str| {
        let (status, list) = viewer.get(&format!("/activity?cluster=sim{query}")).await;
        assert_eq!(status, 200, "{list}");
        list
    };
    wait::until("the first leader is reported", wait::DEFAULT, async || {
        activity("").await.to_string().contains("Quorate found n1")
    })
    .await;
    console.cluster.elect("n2");
    let mut first_page = Value::Null;
    wait::until("the election is reported", wait::DEFAULT, async || {
        first_page = activity("").await;
        first_page["items"]
            .as_array()
            .unwrap()
            .iter()
            .any(|event| event["title"] == "n2 became leader of sim")
    })
    .await;
    let events = first_page["items"].as_array().unwrap();
    let number = |event: &Value| event["id"].as_u64().unwrap();
    assert!(events.iter().rev().is_sorted_by_key(number), "{first_page}");
    assert_eq!(first_page["next"], Value::Null);
    let newest = &events[0];
    let oldest = events.last().unwrap();
    assert_eq!(oldest["title"], "Quorate started");

    // The same result page by page; more events may have arrived since.
    let mut paged = Vec::new();
    let mut after = Some((number(newest) + 1).to_string());
    while let Some(cursor) = after {
        let page = activity(&format!("&limit=1&after={cursor}")).await;
        paged.extend(page["items"].as_array().unwrap().iter().cloned());
        after = page["next"].as_str().map(str::to_owned);
    }
    assert_eq!(&paged, events);

    let at = |event: &Value| event["at"].as_str().unwrap().to_owned();
    let early = activity(&format!("&to={}", at(oldest))).await;
    let early = early["items"].as_array().unwrap();
    assert!(early.contains(oldest) && early.iter().all(|event| at(event) <= at(oldest)));
    let later = activity(&format!("&from={}", at(newest))).await;
    let later = later["items"].as_array().unwrap();
    assert!(later.contains(newest) && later.iter().all(|event| at(event) >= at(newest)));
    let none = activity("&from=2999-01-01T00:00:00Z").await;
    assert_eq!(none["items"], body!([]));
    let own = activity("&kind=quorate,snapshot").await;
    assert_eq!(own["items"], Value::Array(vec![oldest.clone()]));
    for (path, status) in [
        ("/activity?from=yesterday", 400),
        ("/activity?since=2026-01-01T00:00:00Z", 400),
        ("/activity?kind=leader,weather", 400),
        ("/activity?cluster=sim/default", 404),
        ("/activity?cluster=nowhere", 404),
    ] {
        assert_eq!(viewer.get(path).await.0, status, "{path}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn all_lists_share_format_and_paging() {
    let console = Running::start().await;
    let admin = Caller::new(&console, AccessRole::Admin).await;
    for path in ["/clusters", "/changes", "/snapshots", "/audit"] {
        let (status, list) = admin.get(path).await;
        assert_eq!(status, 200, "{path}");
        assert!(
            list["items"].is_array() && list.get("next").is_some(),
            "{path} {list}"
        );
    }
    let mut sequence = Vec::new();
    let mut after = String::new();
    loop {
        let (_, page) = admin.get(&format!("/audit?limit=1{after}")).await;
        sequence.extend(
            page["items"]
                .as_array()
                .unwrap()
                .iter()
                .map(|entry| entry["seq"].as_u64().unwrap()),
        );
        match page["next"].as_str() {
            Some(next) => after = format!("&after={next}"),
            None => break,
        }
    }
    let expected: Vec<u64> = (1..=u64::try_from(sequence.len()).unwrap()).collect();
    assert_eq!(sequence, expected);
    assert!(sequence.len() > 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn unknown_numbers_are_null_in_json() {
    let console = Running::start().await;
    console.cluster.kill("n3");
    let admin = Caller::new(&console, AccessRole::Viewer).await;
    wait::until("the silence", wait::DEFAULT, async || {
        let (_, view) = admin.get("/clusters/sim").await;
        view["members"][2]["state"] == "unreachable"
    })
    .await;
    let (_, view) = admin.get("/clusters/sim").await;
    let object = view.as_object().unwrap();
    for field in [
        "name",
        "kind",
        "version",
        "revision",
        "observed_at",
        "age_ms",
        "sentence",
        "verdict",
        "leader",
        "quorum",
        "members",
        "issues",
        "capabilities",
    ] {
        assert!(object.contains_key(field), "{field}");
    }
    let member = view["members"][2].as_object().unwrap();
    for field in [
        "id",
        "name",
        "address",
        "api_address",
        "zone",
        "role",
        "wanted_role",
        "state",
        "maintenance",
        "term",
        "last_index",
        "applied_index",
        "lag",
        "lag_source",
        "last_contact_ms",
        "age_ms",
        "readiness",
        "names_leader",
        "issues",
        "actions",
    ] {
        assert!(member.contains_key(field), "{field}");
    }
    assert_eq!(member["zone"], Value::Null);
    assert_eq!(member["wanted_role"], Value::Null);
}
