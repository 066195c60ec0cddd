//! A node's HTTP API: Raft messages from peers, keys and values, and the demo's switches.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use axum::{
    Json, Router,
    body::Bytes,
    extract::{DefaultBodyLimit, Path, Query, Request, State},
    http::{HeaderMap, StatusCode, header},
    middleware::{self, Next},
    response::{IntoResponse, Response},
    routing::{get, post},
};
use openraft::{
    BasicNode, ReadPolicy,
    async_runtime::watch::WatchReceiver,
    errors::{ClientWriteError, Fatal, ForwardToLeader, LinearizableReadError, RaftError},
    raft::{AppendEntriesRequest, TransferLeaderRequest, VoteRequest},
};
use quorate_agent_openraft::RequestCounter;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::{
    faults::{Faults, Switches},
    host::Hello,
    identity::NodeIdentity,
    machine::{Machine, Raft},
    network::FROM,
    types::{Command, MachineSnapshot, TypeConfig, member_of},
};

/// Time limit of a client's read or write.
const CLIENT_LIMIT: Duration = Duration::from_secs(5);

#[derive(Clone)]
pub struct RouteState {
    pub identity: Arc<NodeIdentity>,
    pub raft: Raft,
    pub machine: Machine,
    pub faults: Arc<Faults>,
    pub token: Arc<str>,
    pub requests: RequestCounter,
}

pub fn router(node: RouteState) -> Router {
    let peers = Router::new()
        .route("/raft/append", post(append))
        .route("/raft/vote", post(vote))
        .route("/raft/pre-vote", post(pre_vote))
        .route("/raft/snapshot", post(snapshot))
        .route("/raft/transfer", post(transfer))
        .layer(DefaultBodyLimit::max(256 * 1024 * 1024));
    let guarded = Router::new()
        .merge(peers)
        .route("/demo/init", post(init))
        .route("/demo/load", get(load).post(set_load))
        .route("/demo/fault", get(fault).post(set_fault))
        .route("/demo/metrics", get(metrics))
        .route_layer(middleware::from_fn_with_state(node.clone(), guard));
    Router::new()
        .merge(guarded)
        .route("/demo/hello", get(hello))
        .route("/kv", get(list))
        .route("/kv/{key}", get(read).put(write))
        .with_state(node)
}

async fn guard(State(node): State<RouteState>, request: Request, next: Next) -> Response {
    let headers = request.headers();
    if !has_token(headers, &node.token) {
        return (
            StatusCode::UNAUTHORIZED,
            "the token of the cluster is required\n",
        )
            .into_response();
    }
    let from = headers
        .get(FROM)
        .and_then(|from| from.to_str().ok())
        .unwrap_or_default();
    if node.faults.cuts(from) || node.faults.ignores(from) {
        return (StatusCode::SERVICE_UNAVAILABLE, "cut by a fault switch\n").into_response();
    }
    next.run(request).await
}

fn has_token(headers: &HeaderMap, token: &str) -> bool {
    let presented = headers
        .get(header::AUTHORIZATION)
        .and_then(|value| value.to_str().ok());
    let presented = presented
        .and_then(|value| value.strip_prefix("Bearer "))
        .unwrap_or_default();
    // Compares in constant time, so that the duration does not reveal the token.
    let differing = presented
        .bytes()
        .zip(token.bytes())
        .fold(0, |all, (a, b)| all | (a ^ b));
    presented.len() == token.len() && differing == 0 && !token.is_empty()
}

/// A stopped Raft core returns an error.
fn to_response<T: Serialize, E: std::error::Error>(result: Result<T, E>) -> Response {
    match result {
        Ok(value) => Json(value).into_response(),
        Err(error) => (StatusCode::INTERNAL_SERVER_ERROR, error.to_string()).into_response(),
    }
}

async fn append(
    State(node): State<RouteState>,
    Json(rpc): Json<AppendEntriesRequest<TypeConfig>>,
) -> Response {
    to_response(node.raft.append_entries(rpc).await)
}

async fn vote(
    State(node): State<RouteState>,
    Json(rpc): Json<VoteRequest<TypeConfig>>,
) -> Response {
    to_response(node.raft.vote(rpc).await)
}

async fn pre_vote(
    State(node): State<RouteState>,
    Json(rpc): Json<VoteRequest<TypeConfig>>,
) -> Response {
    to_response(node.raft.pre_vote(rpc).await)
}

async fn snapshot(State(node): State<RouteState>, body: Bytes) -> Response {
    let end = body
        .iter()
        .position(|byte| *byte == b'\n')
        .unwrap_or(body.len());
    let Ok((vote, meta)) = serde_json::from_slice(body.get(..end).unwrap_or_default()) else {
        return (StatusCode::BAD_REQUEST, "not a snapshot\n").into_response();
    };
    let data = body
        .get(end.saturating_add(1)..)
        .unwrap_or_default()
        .to_vec();
    let snapshot = MachineSnapshot {
        meta,
        snapshot: data,
    };
    to_response::<_, Fatal<TypeConfig>>(node.raft.install_full_snapshot(vote, snapshot).await)
}

async fn transfer(
    State(node): State<RouteState>,
    Json(rpc): Json<TransferLeaderRequest<TypeConfig>>,
) -> Response {
    to_response(node.raft.handle_transfer_leader(rpc).await)
}

async fn init(
    State(node): State<RouteState>,
    Json(voters): Json<BTreeMap<u64, String>>,
) -> Response {
    let voters: BTreeMap<u64, BasicNode> = voters
        .into_iter()
        .map(|(id, address)| (id, BasicNode::new(address)))
        .collect();
    to_response(node.raft.initialize(voters).await)
}

/// openraft's own metrics, for comparison with the agent's status.
async fn metrics(State(node): State<RouteState>) -> Response {
    Json(node.raft.metrics().borrow_watched().clone()).into_response()
}

async fn hello(State(node): State<RouteState>) -> Response {
    let NodeIdentity { id, cluster_id, .. } = node.identity.as_ref().clone();
    let initialized = node.raft.is_initialized().await;
    to_response(initialized.map(|initialized| Hello {
        id,
        cluster_id,
        empty: !initialized,
    }))
}

#[derive(Deserialize)]
struct Reading {
    /// Reads this node's local state, however old.
    #[serde(default)]
    stale: bool,
    #[serde(default)]
    prefix: String,
}

async fn list(State(node): State<RouteState>, Query(reading): Query<Reading>) -> Response {
    if let Err(response) = linearize(&node, &reading).await {
        return response;
    }
    node.requests.count_read();
    to_response(node.machine.all(&reading.prefix))
}

async fn read(
    State(node): State<RouteState>,
    Path(key): Path<String>,
    Query(reading): Query<Reading>,
) -> Response {
    if let Err(response) = linearize(&node, &reading).await {
        return response;
    }
    node.requests.count_read();
    match node.machine.get(&key) {
        Ok(Some(value)) => value.into_response(),
        Ok(None) => StatusCode::NOT_FOUND.into_response(),
        Err(error) => (StatusCode::INTERNAL_SERVER_ERROR, error.to_string()).into_response(),
    }
}

/// Ensures that the next read is not older than this request.
async fn linearize(node: &RouteState, reading: &Reading) -> Result<(), Response> {
    if reading.stale {
        return Ok(());
    }
    let confirmed = node.raft.ensure_linearizable(ReadPolicy::ReadIndex);
    match tokio::time::timeout(CLIENT_LIMIT, confirmed).await {
        Ok(Ok(_)) => Ok(()),
        Ok(Err(RaftError::APIError(LinearizableReadError::ForwardToLeader(forward)))) => {
            Err(redirect_to_leader(&forward))
        }
        Ok(Err(error)) => Err((StatusCode::SERVICE_UNAVAILABLE, error.to_string()).into_response()),
        Err(_) => Err((StatusCode::SERVICE_UNAVAILABLE, "no response in time").into_response()),
    }
}

async fn write(State(node): State<RouteState>, Path(key): Path<String>, value: String) -> Response {
    let response = submit(&node, Command::Set { key, value }).await;
    if response.status().is_success() {
        node.requests.count_write();
    }
    response
}

/// 200 after a majority has it on disk; 421 with the leader's address; 503 or 504 otherwise.
async fn submit(node: &RouteState, command: Command) -> Response {
    match tokio::time::timeout(CLIENT_LIMIT, node.raft.client_write(command)).await {
        Ok(Ok(written)) => Json(json!({ "index": written.log_id.index() })).into_response(),
        Ok(Err(RaftError::APIError(ClientWriteError::ForwardToLeader(forward)))) => {
            redirect_to_leader(&forward)
        }
        Ok(Err(error)) => (StatusCode::SERVICE_UNAVAILABLE, error.to_string()).into_response(),
        Err(_) => (
            StatusCode::GATEWAY_TIMEOUT,
            "it is unknown if the value was written",
        )
            .into_response(),
    }
}

fn redirect_to_leader(forward: &ForwardToLeader<TypeConfig>) -> Response {
    let address = forward
        .leader_node
        .as_ref()
        .map(|node| format!("http://{}", node.addr));
    let body = json!({ "leader": forward.leader_id.map(member_of), "address": address });
    let is_known = forward.leader_id.is_some();
    let status = if is_known {
        StatusCode::MISDIRECTED_REQUEST
    } else {
        StatusCode::SERVICE_UNAVAILABLE
    };
    (status, Json(body)).into_response()
}

async fn load(State(node): State<RouteState>) -> Json<Value> {
    Json(json!({ "per_second": node.machine.load() }))
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Load {
    per_second: u32,
}

/// The load is part of the replicated state, so it survives a leader change. A node that is not the leader
/// responds with the leader's address.
async fn set_load(
    State(node): State<RouteState>,
    Json(Load { per_second }): Json<Load>,
) -> Response {
    submit(&node, Command::Load { per_second }).await
}

async fn fault(State(node): State<RouteState>) -> Json<Switches> {
    Json(node.faults.get())
}

async fn set_fault(
    State(node): State<RouteState>,
    Json(switches): Json<Switches>,
) -> Json<Switches> {
    node.faults.set(switches);
    Json(node.faults.get())
}
