//! The fabric API: members, snapshots, integrity checks and inspections.

use std::time::{Duration, Instant};

use axum::{
    Router,
    body::{Body, Bytes},
    extract::State,
    http::HeaderMap,
    response::{IntoResponse, Response},
    routing::{get, post},
};
use serde_json::{Value, json};

use super::{
    controller::{Controller, answer, broken, empty, problem, problem_body, unauthorized},
    edge::{ADMINISTRATOR, caller},
    simulation::{Node, OneTimeFault, State as Cluster},
};

pub fn routes() -> Router<Controller> {
    Router::new()
        .route("/cluster/list-members", get(list))
        .route("/cluster/add-member", post(add))
        .route("/cluster/remove-member", post(remove))
        .route("/cluster/transfer-leadership", post(transfer))
        .route("/database/snapshot", post(snapshot))
        .route("/database", post(older_snapshot))
        .route("/database/check-data-integrity", post(check_integrity))
        .route("/database/data-integrity-results", get(integrity))
        .route("/inspections", post(inspect))
}

fn is_administrator(controller: &Controller, headers: &HeaderMap) -> bool {
    caller(controller, headers).as_deref() == Some(ADMINISTRATOR.username)
}

fn rows(state: &Cluster, id: &str) -> Vec<Value> {
    let node = state.node(id);
    let read_only = state.read_only(id);
    let row = |other: &str, address: &str, voter: bool, connected: bool| {
        let peer = state.nodes.get(other);
        let version = match peer {
            Some(peer) if connected => peer.version.as_str(),
            _ => "<not connected>",
        };
        let mut row = json!({
            "id": other, "address": address, "voter": voter, "leader": node.reported_leader() == Some(other),
            "version": version, "connected": connected, "readOnly": read_only,
        });
        if connected && peer.is_some_and(|peer| peer.preferred) {
            row["preferredLeader"] = json!(true);
        }
        row
    };
    let listed = node.config.iter().map(|server| {
        let is_connected = state.is_connected(id, &server.id);
        row(&server.id, &server.address, server.voter, is_connected)
    });
    let connected_nonmembers = state.connected_nonmembers(id).into_iter();
    listed
        .chain(connected_nonmembers.map(|other| row(&other.id, &other.address, false, true)))
        .collect()
}

async fn list(State(controller): State<Controller>, headers: HeaderMap) -> Response {
    if !is_administrator(&controller, &headers) {
        return unauthorized();
    }
    let mut state = controller.simulation.state();
    let body = json!({ "data": rows(&state, &controller.id) });
    if state
        .node_mut(&controller.id)
        .take_fault(OneTimeFault::AnswersTwice)
    {
        let error = problem_body("UNHANDLED", "failed to get raft configuration", None);
        return (
            axum::http::StatusCode::INTERNAL_SERVER_ERROR,
            Body::from(format!("{error}{body}")),
        )
            .into_response();
    }
    answer(200, body)
}

/// Parses a body that must have these fields.
fn fields(body: &Bytes, parse_names: &[&str]) -> Result<Value, Box<Response>> {
    let value: Value = serde_json::from_slice(body).unwrap_or(Value::Null);
    let missing = parse_names.iter().find(|name| value.get(**name).is_none());
    match missing {
        None => Ok(value),
        Some(name) => {
            let mut body = problem_body(
                "COULD_NOT_VALIDATE",
                "The supplied request contains an invalid document",
                None,
            );
            body["error"]["cause"] = json!({
                "field": name, "reason": format!("{name} is required"), "value": ""
            });
            Err(Box::new(answer(400, body)))
        }
    }
}

/// A change that the leader applies.
#[derive(Clone)]
enum Change {
    Add(String, bool),
    Remove(String),
    Transfer(Option<String>),
}

impl Change {
    async fn at(self, controller: &Controller, leader: &str) -> Result<(), String> {
        let simulation = &controller.simulation;
        match self {
            Self::Add(address, voter) => simulation.add_peer(leader, &address, voter).await,
            Self::Remove(id) => simulation.remove_peer(leader, &id).await,
            Self::Transfer(target) => simulation.transfer(leader, target.as_deref()).await,
        }
    }

    fn failure(&self, why: &str) -> Response {
        let invalid = |field: &str, value: &str, what: &str| {
            let cause = format!("the value '{value}' for '{field}' is invalid: {what}: [{why}]");
            problem(
                400,
                "INVALID_FIELD",
                "The field contains an invalid value",
                Some(&cause),
            )
        };
        match self {
            Self::Add(address, _) => invalid(
                "address",
                address,
                "unable to add cluster member for supplied address",
            ),
            Self::Remove(id) => invalid("id", id, "unable to remove cluster member"),
            Self::Transfer(_) => problem(
                500,
                "TRANSFER_LEADERSHIP_ERROR",
                "The leadership could not be transferred",
                Some(why),
            ),
        }
    }
}

/// Applies the change if this controller leads. Otherwise forwards it to the leader and waits a
/// short time.
async fn apply_change(controller: Controller, change: Change) -> Response {
    let (leader, itself, forward) = {
        let state = controller.simulation.state();
        let believed = state.node(&controller.id).followed_leader.clone();
        let itself = state.leader.as_deref() == Some(controller.id.as_str());
        (believed, itself, state.timings.forward)
    };
    let Some(leader) = leader else {
        return problem(503, "CLUSTER_NO_LEADER", "The cluster has no leader", None);
    };
    let doing = change.clone();
    let at = leader.clone();
    let on = controller.clone();
    // The change continues after the request is cancelled.
    let running = tokio::spawn(async move { doing.at(&on, &at).await });
    let outcome = if itself {
        running.await.unwrap()
    } else {
        match tokio::time::timeout(forward, running).await {
            Ok(outcome) => outcome.unwrap(),
            Err(_) => Err("timeout waiting for message reply: context deadline exceeded".into()),
        }
    };
    if let Err(why) = outcome {
        return change.failure(&why);
    }
    let (times_out, breaks) = {
        let mut state = controller.simulation.state();
        let node = state.node_mut(&controller.id);
        (
            node.take_fault(OneTimeFault::TimesOutAfterwards),
            node.take_fault(OneTimeFault::BreaksAfterwards),
        )
    };
    if times_out {
        return problem(503, "TIMEOUT", "the request timed out", None);
    }
    if breaks {
        return Response::new(broken());
    }
    empty(200)
}

async fn add(State(controller): State<Controller>, headers: HeaderMap, body: Bytes) -> Response {
    if !is_administrator(&controller, &headers) {
        return unauthorized();
    }
    match fields(&body, &["address", "isVoter"]) {
        Err(refusal) => *refusal,
        Ok(body) => {
            let address = body["address"].as_str().unwrap_or_default().to_owned();
            let voter = body["isVoter"].as_bool().unwrap_or_default();
            apply_change(controller, Change::Add(address, voter)).await
        }
    }
}

async fn remove(State(controller): State<Controller>, headers: HeaderMap, body: Bytes) -> Response {
    if !is_administrator(&controller, &headers) {
        return unauthorized();
    }
    match fields(&body, &["id"]) {
        Err(refusal) => *refusal,
        Ok(body) => {
            let id = body["id"].as_str().unwrap_or_default().to_owned();
            apply_change(controller, Change::Remove(id)).await
        }
    }
}

async fn transfer(
    State(controller): State<Controller>,
    headers: HeaderMap,
    body: Bytes,
) -> Response {
    if !is_administrator(&controller, &headers) {
        return unauthorized();
    }
    match fields(&body, &[]) {
        Err(refusal) => *refusal,
        Ok(body) => {
            let target = body["newLeaderId"].as_str().map(str::to_owned);
            apply_change(controller, Change::Transfer(target)).await
        }
    }
}

async fn snapshot(
    State(controller): State<Controller>,
    headers: HeaderMap,
    body: Bytes,
) -> Response {
    if !is_administrator(&controller, &headers) {
        return unauthorized();
    }
    let body = fields(&body, &[]).unwrap_or(Value::Null);
    let mut state = controller.simulation.state();
    if state.node(&controller.id).older_snapshots {
        return axum::http::StatusCode::NOT_FOUND.into_response();
    }
    let pause = state.timings.snapshots;
    let node = state.node_mut(&controller.id);
    if node.snapshot_at.is_some_and(|at| at.elapsed() < pause) {
        return busy();
    }
    node.snapshot_at = Some(Instant::now());
    let path = body["path"]
        .as_str()
        .unwrap_or("__DB_DIR__/__DB_FILE__-__DATE__-__TIME__")
        .replace("__DB_DIR__", "/var/lib/ziti")
        .replace("__DB_FILE__", "ctrl.db")
        .replace("__DATE__", "20260820")
        .replace("__TIME__", "100000")
        .replace("__RAFT_INDEX__", &node.applied.to_string());
    answer(200, json!({ "data": { "path": path }, "meta": {} }))
}

/// The older call has no path parameter and does not report the path.
async fn older_snapshot(State(controller): State<Controller>, headers: HeaderMap) -> Response {
    if !is_administrator(&controller, &headers) {
        return unauthorized();
    }
    empty(200)
}

fn busy() -> Response {
    problem(
        429,
        "RATE_LIMITED",
        "The resource is rate limited and the rate limit has been exceeded. Please try again later",
        None,
    )
}

/// The number of requests for which an integrity check reports that it is in progress.
const INTEGRITY_POLLS: u32 = 2;

fn idle() -> Value {
    json!({
        "inProgress": false, "fixingErrors": false, "tooManyErrors": false, "startTime": null,
        "endTime": null, "error": "", "results": []
    })
}

async fn check_integrity(State(controller): State<Controller>, headers: HeaderMap) -> Response {
    if !is_administrator(&controller, &headers) {
        return unauthorized();
    }
    let mut state = controller.simulation.state();
    let node = state.node_mut(&controller.id);
    if node.integrity_runs > 0 {
        return busy();
    }
    let found = |flaw: &String| json!({ "description": flaw, "fixed": false });
    node.integrity_checks += 1;
    node.integrity_runs = INTEGRITY_POLLS;
    let mut results = idle();
    results["results"] = node.flaws.iter().map(found).collect();
    results["startTime"] = json!(format!(
        "2026-08-20T10:{:02}:00.000Z",
        node.integrity_checks
    ));
    results["endTime"] = json!(format!(
        "2026-08-20T10:{:02}:01.000Z",
        node.integrity_checks
    ));
    node.integrity = Some(results);
    if node.take_fault(OneTimeFault::TimesOutAfterwards) {
        return problem(503, "TIMEOUT", "the request timed out", None);
    }
    empty(202)
}

async fn integrity(State(controller): State<Controller>, headers: HeaderMap) -> Response {
    if !is_administrator(&controller, &headers) {
        return unauthorized();
    }
    let mut state = controller.simulation.state();
    let node = state.node_mut(&controller.id);
    let mut results = node.integrity.clone().unwrap_or_else(idle);
    if node.integrity_runs > 0 {
        node.integrity_runs -= 1;
        results["inProgress"] = json!(true);
        results["endTime"] = json!(null);
        results["results"] = json!([]);
    }
    answer(200, json!({ "data": results, "meta": {} }))
}

/// From the second preview of 2.1 on the applied index, before that the index of the last write for
/// routers.
fn index(state: &Cluster, node: &Node) -> u64 {
    if node.version.as_str() >= "v2.1" {
        node.applied
    } else {
        state.model.min(node.applied)
    }
}

/// Parses `^(a|b)$`, the format of the driver.
fn parse_names(pattern: &str) -> Vec<String> {
    let inner = pattern.trim_start_matches("^(").trim_end_matches(")$");
    inner
        .split('|')
        .map(|name| name.replace('\\', ""))
        .collect()
}

async fn inspect(
    State(controller): State<Controller>,
    headers: HeaderMap,
    body: Bytes,
) -> Response {
    if !is_administrator(&controller, &headers) {
        return unauthorized();
    }
    let body = match fields(&body, &["appRegex", "requestedValues"]) {
        Ok(body) => body,
        Err(refusal) => return *refusal,
    };
    let ids = parse_names(body["appRegex"].as_str().unwrap_or_default());
    let requested: Vec<String> = serde_json::from_value(body["requestedValues"].clone()).unwrap();
    let mut values = Vec::new();
    for id in ids {
        let is_connected = {
            let state = controller.simulation.state();
            state.nodes.contains_key(&id) && state.is_connected(&controller.id, &id)
        };
        // Controllers that are not connected are missing in the response, without an error.
        if !is_connected {
            continue;
        }
        if id != controller.id {
            let slow = controller.simulation.state().node(&id).slow;
            tokio::time::sleep(slow.min(Duration::from_secs(10))).await;
        }
        let state = controller.simulation.state();
        let node = state.node(&id);
        for name in &requested {
            let value = match name.as_str() {
                "data-model-index" => {
                    json!({ "index": index(&state, node), "timeline": state.timeline })
                }
                "connected-peers" => json!(peers(&state, &id)),
                _ => continue,
            };
            values.push(json!({ "appId": id, "name": name, "value": value }));
        }
    }
    answer(
        200,
        json!({ "success": true, "errors": null, "values": values }),
    )
}

fn peers(state: &Cluster, id: &str) -> Vec<Value> {
    let peer = |row: Value| {
        json!({
            "id": row["id"], "addr": row["address"], "isVoter": row["voter"],
            "isLeader": row["leader"], "version": row["version"], "isConnected": row["connected"],
            "isPreferredLeader": row.get("preferredLeader").is_some(),
        })
    };
    rows(state, id).into_iter().map(peer).collect()
}
