//! A simulated Consul catalogue with the only API call that Quorate uses. A test compares its responses
//! with recorded responses of a real Consul.

use std::{
    net::{Ipv4Addr, SocketAddr},
    sync::{Arc, Mutex},
    time::Duration,
};

use axum::{
    Json, Router,
    extract::{Path, RawQuery, State},
    http::{HeaderMap, StatusCode},
    response::{IntoResponse, Response},
    routing::get,
};
use serde_json::{Value, json};
use tokio::{net::TcpListener, sync::watch, task::AbortHandle, time::timeout};

pub const TOKEN: &str = "consul-token-for-tests";

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Behavior {
    Answers,
    /// The token may not read the service, so the list is empty and a header reports that it was
    /// filtered.
    Hides,
    Fails,
}

struct CatalogueState {
    service: String,
    instances: Vec<Value>,
    behavior: Behavior,
    /// The headers of every request.
    received_headers: Vec<HeaderMap>,
    /// The query string of every request.
    queries: Vec<String>,
    /// Increases with every change.
    index: watch::Sender<u64>,
}

pub struct Consul {
    pub address: SocketAddr,
    state: Arc<Mutex<CatalogueState>>,
    task: AbortHandle,
}

impl Consul {
    pub async fn start(service: &str) -> Self {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
        let address = listener.local_addr().unwrap();
        let state = Arc::new(Mutex::new(CatalogueState {
            service: service.to_owned(),
            instances: Vec::new(),
            behavior: Behavior::Answers,
            received_headers: Vec::new(),
            queries: Vec::new(),
            index: watch::Sender::new(1),
        }));
        let router = Router::new()
            .route("/v1/catalog/service/{service}", get(catalogue))
            .with_state(Arc::clone(&state));
        let serving = async move { axum::serve(listener, router).await.unwrap() };
        let task = tokio::spawn(serving).abort_handle();
        Self {
            address,
            state,
            task,
        }
    }

    /// Registers an instance. `machine` is the address of the machine and `own` that of the service, which
    /// may be empty.
    pub fn register(&self, machine: &str, own: &str, port: u16, tag: &str) {
        let mut state = self.state.lock().unwrap();
        state.instances.push(json!({
            "ID": "40e4a748-2192-161a-0510-9bf59fe950b5", "Node": "n", "Address": machine,
            "Datacenter": "dc1", "ServiceID": format!("raft-{port}"), "ServiceName": "raft",
            "ServiceAddress": own, "ServicePort": port, "ServiceTags": [tag],
        }));
        state.index.send_modify(|index| *index += 1);
    }

    pub fn set_behavior(&self, behavior: Behavior) {
        let mut state = self.state.lock().unwrap();
        state.behavior = behavior;
        state.index.send_modify(|index| *index += 1);
    }

    pub fn queries(&self) -> Vec<String> {
        self.state.lock().unwrap().queries.clone()
    }

    pub fn received_headers(&self) -> Vec<HeaderMap> {
        self.state.lock().unwrap().received_headers.clone()
    }
}

impl Drop for Consul {
    fn drop(&mut self) {
        self.task.abort();
    }
}

async fn catalogue(
    State(state): State<Arc<Mutex<CatalogueState>>>,
    Path(service): Path<String>,
    RawQuery(query): RawQuery,
    headers: HeaderMap,
) -> Response {
    let query = query.unwrap_or_default();
    let mut index_changes = {
        let mut state = state.lock().unwrap();
        state.received_headers.push(headers.clone());
        state.queries.push(query.clone());
        state.index.subscribe()
    };
    let since = query
        .split('&')
        .find_map(|pair| pair.strip_prefix("index="));
    if let Some(since) = since.and_then(|since| since.parse::<u64>().ok()) {
        let max_wait = Duration::from_secs(30);
        let _ = timeout(max_wait, index_changes.wait_for(|index| *index != since)).await;
    }
    let index = [("x-consul-index", index_changes.borrow().to_string())];
    (
        index,
        respond(&state.lock().unwrap(), &service, &query, &headers),
    )
        .into_response()
}

fn respond(state: &CatalogueState, service: &str, query: &str, headers: &HeaderMap) -> Response {
    if state.behavior == Behavior::Fails {
        let text = "rpc error: no path to datacenter";
        return (StatusCode::INTERNAL_SERVER_ERROR, text).into_response();
    }
    let token = headers.get("x-consul-token").map(|token| token.as_bytes());
    if token.is_some_and(|token| token != TOKEN.as_bytes()) {
        return (StatusCode::FORBIDDEN, "ACL not found").into_response();
    }
    if state.behavior == Behavior::Hides {
        let filtered = [("x-consul-results-filtered-by-acls", "true")];
        return (filtered, Json(json!([]))).into_response();
    }
    let tags: Vec<&str> = query
        .split('&')
        .filter_map(|pair| pair.strip_prefix("tag="))
        .collect();
    let fits = |instance: &&Value| {
        let all = instance["ServiceTags"].as_array().unwrap();
        tags.iter().all(|tag| all.iter().any(|has| has == tag))
    };
    let found: Vec<Value> = if service == state.service {
        state.instances.iter().filter(fits).cloned().collect()
    } else {
        Vec::new()
    };
    Json(found).into_response()
}
