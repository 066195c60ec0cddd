//! Serves the recorded responses of each node; those of etcd's JSON gateway also by gRPC.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::Path,
    sync::{Arc, Mutex},
    time::Duration,
};

use axum::{
    Router,
    body::Body,
    extract::{Request, State},
    response::Response,
};
use quorate_drivers::ConnectionSettings;
use quorate_model::{Kind, Secret};
use serde_json::Value;

use crate::etcd::with_grpc;

pub const TOKEN: &str = "s.recorded-token";

/// The responses of one stand-in node: `GET /v1/sys/health` → file name without `.json`.
pub type RecordedResponses = BTreeMap<String, &'static str>;

/// A received request: its node, request line and token.
#[derive(Clone, Debug)]
pub struct ReceivedRequest {
    pub node: String,
    pub line: String,
    pub token: Option<String>,
}

/// Stand-ins for the nodes of one recorded cluster.
pub struct Replay {
    /// API addresses by id.
    pub addresses: BTreeMap<String, String>,
    nodes: Arc<Mutex<BTreeMap<String, RecordedResponses>>>,
    requests: Arc<Mutex<Vec<ReceivedRequest>>>,
    faults: Arc<Mutex<Faults>>,
}

/// Faults in addition to the recorded responses.
#[derive(Default)]
struct Faults {
    delay: Duration,
    /// Nodes that accept requests and never respond.
    mute: BTreeSet<String>,
    /// Request lines to which no node responds.
    stalled: BTreeSet<String>,
    /// Request line → bytes after which the response ends.
    cut: BTreeMap<String, usize>,
    /// (node, request line) → another response, in the form of a recording.
    responses: BTreeMap<(String, String), Value>,
}

#[derive(Clone)]
struct NodeState {
    id: String,
    nodes: Arc<Mutex<BTreeMap<String, RecordedResponses>>>,
    requests: Arc<Mutex<Vec<ReceivedRequest>>>,
    faults: Arc<Mutex<Faults>>,
    /// Recorded address → address of the stand-in.
    address_map: Arc<Mutex<Vec<(String, String)>>>,
}

impl Replay {
    /// `nodes`: id, recorded port, responses.
    pub async fn start(nodes: Vec<(&str, u16, RecordedResponses)>) -> Self {
        let table = nodes
            .iter()
            .map(|(id, _, lines)| ((*id).to_owned(), lines.clone()))
            .collect();
        let table = Arc::new(Mutex::new(table));
        let requests = Arc::default();
        let address_map = Arc::new(Mutex::new(Vec::new()));
        let faults = Arc::default();
        let mut addresses = BTreeMap::new();
        for (id, port, _) in nodes {
            // An ephemeral port could be one that a recording names for something else.
            let listener =
                tokio::net::TcpListener::bind(("127.0.0.1", quorate_test_base::ports::reserve()))
                    .await
                    .unwrap();
            let address = listener.local_addr().unwrap().to_string();
            address_map
                .lock()
                .unwrap()
                .push((format!("127.0.0.1:{port}\""), format!("{address}\"")));
            address_map
                .lock()
                .unwrap()
                .push((format!("127.0.0.1:{port}/"), format!("{address}/")));
            addresses.insert(id.to_owned(), format!("http://{address}"));
            let state = NodeState {
                id: id.to_owned(),
                nodes: Arc::clone(&table),
                requests: Arc::clone(&requests),
                faults: Arc::clone(&faults),
                address_map: Arc::clone(&address_map),
            };
            let router = with_grpc(Router::new().fallback(answer).with_state(state));
            tokio::spawn(async move { axum::serve(listener, router).await });
        }
        Self {
            addresses,
            nodes: table,
            requests,
            faults,
        }
    }

    /// From now on `id` responds to `line` with another recording.
    pub fn change(&self, id: &str, line: &str, recording: &'static str) {
        let mut nodes = self.nodes.lock().unwrap();
        nodes
            .get_mut(id)
            .unwrap()
            .insert(line.to_owned(), recording);
    }

    /// From now on `id` accepts requests and never responds.
    pub fn mute(&self, id: &str) {
        self.faults.lock().unwrap().mute.insert(id.to_owned());
    }

    /// From now on every node responds this much later.
    pub fn delay(&self, delay: Duration) {
        self.faults.lock().unwrap().delay = delay;
    }

    /// No node responds to `line`, until [`Replay::resume`].
    pub fn stall(&self, line: &str) {
        self.faults.lock().unwrap().stalled.insert(line.to_owned());
    }

    pub fn resume(&self, line: &str) {
        self.faults.lock().unwrap().stalled.remove(line);
    }

    /// From now on every response to `line` ends after this many bytes.
    pub fn cut(&self, line: &str, bytes: usize) {
        let mut faults = self.faults.lock().unwrap();
        faults.cut.insert(line.to_owned(), bytes);
    }

    /// From now on `id` responds to `line` with this body.
    pub fn set_body(&self, id: &str, line: &str, body: &str) {
        self.set_reply(id, line, 200, body);
    }

    /// From now on `id` responds to `line` with this status and body.
    pub fn set_reply(&self, id: &str, line: &str, status: u16, body: &str) {
        let response = serde_json::json!({ "status": status, "body_text": body });
        self.set_response(id, line, response);
    }

    /// The recorded response of `id` to `line`: `status`, `headers` and `body`.
    pub fn response(&self, id: &str, line: &str) -> Value {
        let name = self.nodes.lock().unwrap()[id][line];
        recording(name)["response"].clone()
    }

    /// From now on `id` responds to `line` with this, in the form of [`Replay::response`].
    pub fn set_response(&self, id: &str, line: &str, response: Value) {
        let mut faults = self.faults.lock().unwrap();
        let at = (id.to_owned(), line.to_owned());
        faults.responses.insert(at, response);
    }

    pub fn requests(&self) -> Vec<ReceivedRequest> {
        self.requests.lock().unwrap().clone()
    }

    pub fn address(&self, id: &str) -> String {
        self.addresses[id].clone()
    }
}

/// A connection with short timeouts.
pub fn connection(kind: Kind, seeds: Vec<String>) -> ConnectionSettings {
    ConnectionSettings {
        token: Some(Secret::new(TOKEN)),
        change_timeout: Duration::from_secs(5),
        ..ConnectionSettings::new("recorded", kind, seeds)
    }
}

/// One recorded response. A name without a folder is one of OpenBao.
pub fn recording(name: &str) -> Value {
    let (folder, name) = name.split_once('/').unwrap_or(("openbao-2.7.2", name));
    let path = Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("../drivers/tests/recorded")
        .join(folder)
        .join(format!("{name}.json"));
    serde_json::from_str(&fs::read_to_string(path).unwrap()).unwrap()
}

async fn answer(State(state): State<NodeState>, request: Request) -> Response {
    let path = request.uri().path_and_query().unwrap().to_string();
    let line = format!("{} {path}", request.method());
    let headers = request.headers();
    let token = headers
        .get("x-vault-token")
        .or_else(|| headers.get("authorization"));
    let token = token.map(|token| token.to_str().unwrap().to_owned());
    let received = ReceivedRequest {
        node: state.id.clone(),
        line: line.clone(),
        token,
    };
    state.requests.lock().unwrap().push(received);
    let is_mute = state.faults.lock().unwrap().mute.contains(&state.id);
    if is_mute || state.faults.lock().unwrap().stalled.contains(&line) {
        std::future::pending::<()>().await;
    }
    let delay = state.faults.lock().unwrap().delay;
    if !delay.is_zero() {
        tokio::time::sleep(delay).await;
    }
    let at = (state.id.clone(), line.clone());
    let name = state.nodes.lock().unwrap()[&state.id].get(&line).copied();
    let changed = state.faults.lock().unwrap().responses.get(&at).cloned();
    let recorded = || Some(recording(name?)["response"].clone());
    let Some(answer) = changed.or_else(recorded) else {
        return Response::builder()
            .status(404)
            .body(Body::from(
                r#"{"errors":["1 error occurred:\n\t* unsupported path\n\n"]}"#,
            ))
            .unwrap();
    };
    let mut text = match &answer["body"] {
        Value::Null => answer["body_text"].as_str().unwrap_or_default().to_owned(),
        body => body.to_string(),
    };
    // The id of this node, unless the recording shows that another node responded.
    let by = answer["headers"]["x-vault-raft-node-id"].as_str();
    let mut response = Response::builder()
        .status(u16::try_from(answer["status"].as_u64().unwrap()).unwrap())
        .header("x-vault-raft-node-id", by.unwrap_or(&state.id));
    let address_map = state.address_map.lock().unwrap().clone();
    for (recorded, actual) in &address_map {
        text = text.replace(recorded, actual);
    }
    if let Some(location) = answer["headers"]["location"].as_str() {
        let mut location = location.to_owned();
        for (recorded, actual) in &address_map {
            location = location.replace(recorded, actual);
        }
        response = response.header("location", location);
    }
    for header in ["content-type", "retry-after"] {
        if let Some(value) = answer["headers"][header].as_str() {
            response = response.header(header, value);
        }
    }
    if let Some(bytes) = state.faults.lock().unwrap().cut.get(&line) {
        text.truncate(*bytes);
    }
    response.body(Body::from(text)).unwrap()
}
