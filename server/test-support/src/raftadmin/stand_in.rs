//! Stand-in nodes that serve gRPC over HTTP/2 with recorded responses or with those that a test
//! sets.

use std::{
    collections::BTreeMap,
    fs,
    sync::{Arc, Mutex},
    time::Duration,
};

use bytes::Bytes;
use h2::server::SendResponse;
use prost::Message;
use quorate_test_base::tools;
use reqwest::header::{HeaderMap, HeaderName, HeaderValue};
use serde_json::Value;
use tokio::net::{TcpListener, TcpStream};

pub const FOLDER: &str = "raftadmin-1.2.1";

/// The response to one method.
#[derive(Clone, Debug)]
pub enum Answer {
    Message(Vec<u8>),
    /// A gRPC status other than 0.
    Failed(u16, String),
    /// Half of a message, then the stream ends.
    Truncated(Vec<u8>),
    /// Only the head of a message, with this length.
    HeadOnly(u32),
    /// An HTML page with this HTTP status.
    Page(u16),
    Never,
}

type Table = BTreeMap<String, Answer>;

/// A stand-in node.
pub struct StandIn {
    pub address: String,
    table: Arc<Mutex<Table>>,
    received_calls: Arc<Mutex<Vec<(String, Bytes)>>>,
    running: tokio::task::JoinHandle<()>,
}

impl Drop for StandIn {
    fn drop(&mut self) {
        self.running.abort();
    }
}

impl StandIn {
    /// Starts a node where every method is unimplemented.
    pub async fn start() -> Self {
        Self::start_at("127.0.0.1").await
    }

    pub async fn start_at(address: &str) -> Self {
        let listener = TcpListener::bind((address, 0)).await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let table = Arc::<Mutex<Table>>::default();
        let received_calls = Arc::default();
        let answers = Arc::clone(&table);
        let calls = Arc::clone(&received_calls);
        let running = tokio::spawn(async move {
            loop {
                let (socket, _) = listener.accept().await.unwrap();
                tokio::spawn(serve(socket, Arc::clone(&answers), Arc::clone(&calls)));
            }
        });
        Self {
            address,
            table,
            received_calls,
            running,
        }
    }

    pub fn seed(&self) -> String {
        format!("http://{}", self.address)
    }

    /// Sets the response to `method`.
    pub fn answer(&self, method: &str, answer: Answer) {
        self.table.lock().unwrap().insert(method.to_owned(), answer);
    }

    /// The received calls with their messages, in order.
    pub fn received_calls(&self) -> Vec<(String, Bytes)> {
        self.received_calls.lock().unwrap().clone()
    }

    pub fn called(&self, method: &str) -> usize {
        self.received_calls()
            .iter()
            .filter(|(name, _)| name == method)
            .count()
    }
}

async fn serve(
    socket: TcpStream,
    table: Arc<Mutex<Table>>,
    received_calls: Arc<Mutex<Vec<(String, Bytes)>>>,
) {
    let Ok(mut connection) = h2::server::handshake(socket).await else {
        return;
    };
    while let Some(Ok((request, respond))) = connection.accept().await {
        let table = Arc::clone(&table);
        let received_calls = Arc::clone(&received_calls);
        tokio::spawn(async move {
            let method = request
                .uri()
                .path()
                .trim_start_matches("/RaftAdmin/")
                .to_owned();
            let mut body = request.into_body();
            let mut received = Vec::new();
            while let Some(Ok(piece)) = body.data().await {
                let _ = body.flow_control().release_capacity(piece.len());
                received.extend_from_slice(&piece);
            }
            let message = Bytes::from(received).slice(5..);
            received_calls
                .lock()
                .unwrap()
                .push((method.clone(), message.clone()));
            let current = table.lock().unwrap().clone();
            let answer = current.get(&method).cloned();
            // The token names the method that created it. Tests can set a response per token.
            let answer = match method.as_str() {
                "Await" => {
                    let token = Token::decode(message).unwrap().token;
                    current.get(&format!("Await {token}")).cloned().or(answer)
                }
                _ => answer,
            };
            let unknown = || Answer::Failed(12, format!("unknown method {method}"));
            reply(respond, answer.unwrap_or_else(unknown)).await;
        });
    }
}

async fn reply(mut respond: SendResponse<Bytes>, answer: Answer) {
    let head = |status: u16, kind: &str| {
        let mut response = http_response(status);
        let kind = HeaderValue::from_str(kind).unwrap();
        response.headers_mut().insert("content-type", kind);
        response
    };
    let grpc = head(200, "application/grpc");
    let (message, ends_well) = match answer {
        Answer::Message(message) => (framed(&message), true),
        Answer::Truncated(message) => {
            let framed = framed(&message);
            (framed.slice(..framed.len() / 2), false)
        }
        Answer::HeadOnly(length) => {
            let head = [&[0][..], &length.to_be_bytes()].concat();
            (Bytes::from(head), false)
        }
        Answer::Failed(status, text) => {
            let mut only = grpc;
            only.headers_mut().extend(trailers(status, &text));
            let _ = respond.send_response(only, true);
            return;
        }
        Answer::Page(status) => {
            let page = head(status, "text/html");
            if let Ok(mut body) = respond.send_response(page, false) {
                let _ = body.send_data(Bytes::from_static(b"<html>Welcome</html>"), true);
            }
            return;
        }
        Answer::Never => {
            tokio::time::sleep(Duration::from_secs(600)).await;
            return;
        }
    };
    let Ok(mut body) = respond.send_response(grpc, false) else {
        return;
    };
    let _ = body.send_data(message, false);
    if ends_well {
        let _ = body.send_trailers(trailers(0, ""));
    } else {
        body.send_reset(h2::Reason::CANCEL);
    }
}

fn http_response(status: u16) -> tonic::codegen::http::Response<()> {
    let response = tonic::codegen::http::Response::builder().status(status);
    response.body(()).unwrap()
}

fn framed(message: &[u8]) -> Bytes {
    let length = u32::try_from(message.len()).unwrap().to_be_bytes();
    Bytes::from([&[0][..], &length, message].concat())
}

fn trailers(status: u16, text: &str) -> HeaderMap {
    let mut trailers = HeaderMap::new();
    trailers.insert(
        HeaderName::from_static("grpc-status"),
        HeaderValue::from(status),
    );
    let text = HeaderValue::from_str(text).unwrap();
    trailers.insert(HeaderName::from_static("grpc-message"), text);
    trailers
}

#[derive(Clone, PartialEq, Message)]
pub struct Token {
    #[prost(string, tag = "1")]
    pub token: String,
}

#[derive(Clone, PartialEq, Message)]
pub struct Named {
    #[prost(string, tag = "1")]
    pub address: String,
}

#[derive(Clone, PartialEq, Message)]
pub struct Stats {
    #[prost(btree_map = "string, string", tag = "1")]
    pub stats: BTreeMap<String, String>,
}

#[derive(Clone, PartialEq, Message)]
pub struct Configuration {
    #[prost(message, repeated, tag = "1")]
    pub servers: Vec<Server>,
}

#[derive(Clone, PartialEq, Message)]
pub struct Server {
    #[prost(int32, tag = "1")]
    pub suffrage: i32,
    #[prost(string, tag = "2")]
    pub id: String,
    #[prost(string, tag = "3")]
    pub address: String,
}

pub fn recording(name: &str) -> Value {
    let path = tools::root()
        .join("server/drivers/tests/recorded")
        .join(FOLDER)
        .join(format!("{name}.json"));
    serde_json::from_str(&fs::read_to_string(path).unwrap()).unwrap()
}

/// The bytes of a recorded message.
pub fn message(name: &str) -> Vec<u8> {
    let recording = recording(name);
    let text = recording["message_hex"].as_str().unwrap().to_owned();
    let bytes = (0..text.len()).step_by(2);
    bytes
        .map(|at| u8::from_str_radix(&text[at..at + 2], 16).unwrap())
        .collect()
}

/// Stand-ins for a recorded cluster, with the recorded addresses replaced by theirs.
pub struct RecordedCluster {
    pub nodes: BTreeMap<String, StandIn>,
    /// Recorded address → address of the stand-in.
    address_map: BTreeMap<String, String>,
}

impl RecordedCluster {
    /// Starts the voters a, b and c with the leader a, and the learner d.
    pub async fn start() -> Self {
        let members = recording("members");
        let mut nodes = BTreeMap::new();
        let mut address_map = BTreeMap::new();
        for (id, address) in members.as_object().unwrap() {
            let node = StandIn::start().await;
            address_map.insert(address.as_str().unwrap().to_owned(), node.address.clone());
            nodes.insert(id.clone(), node);
        }
        let all = Self { nodes, address_map };
        for (id, node) in &all.nodes {
            node.answer("Stats", Answer::Message(message(&format!("stats-{id}"))));
            node.answer("Leader", all.leader(&format!("leader-{id}")));
            let name = format!("configuration-{id}");
            node.answer("GetConfiguration", all.configuration(&name));
            node.answer("Forget", Answer::Message(Vec::new()));
        }
        all
    }

    pub fn leader(&self, name: &str) -> Answer {
        let mut message_body = Named::decode(&message(name)[..]).unwrap();
        message_body.address = self.address_map[&message_body.address].clone();
        Answer::Message(message_body.encode_to_vec())
    }

    pub fn configuration(&self, name: &str) -> Answer {
        let mut message_body = Configuration::decode(&message(name)[..]).unwrap();
        for server in &mut message_body.servers {
            server.address = self.address_map[&server.address].clone();
        }
        Answer::Message(message_body.encode_to_vec())
    }

    /// From now on `method` of `id` returns a token, and `Await` for this token returns the
    /// recording.
    pub fn operation(&self, id: &str, method: &str, awaited: &str) {
        let token = Token {
            token: method.to_owned(),
        };
        let node = &self.nodes[id];
        node.answer(method, Answer::Message(token.encode_to_vec()));
        let awaited = Answer::Message(message(awaited));
        node.answer(&format!("Await {method}"), awaited);
    }

    pub fn seeds(&self, ids: &[&str]) -> Vec<String> {
        ids.iter().map(|id| self.nodes[*id].seed()).collect()
    }
}
