//! A stand-in for a hostile member that claims leadership, for the APIs of OpenBao, etcd, the
//! agents and OpenZiti.

use std::{
    convert::Infallible,
    net::Ipv4Addr,
    sync::{Arc, Mutex},
    time::Duration,
};

use axum::{
    Json, Router,
    body::{Body, Bytes},
    extract::{
        FromRequestParts, Request, State,
        ws::{Message, WebSocketUpgrade},
    },
    http::{StatusCode, header::LOCATION},
    response::{IntoResponse, Response},
    serve::Listener,
};
use futures::StreamExt;
use quorate_model::Kind;
use quorate_test_support::{etcd::with_grpc, own_network::MEMBER};
use rcgen::{CertificateParams, KeyPair, SanType};
use rustls::pki_types::PrivateKeyDer;
use serde_json::{Value, json};
use tokio::{
    net::{TcpListener, TcpStream},
    task::AbortHandle,
};
use tokio_rustls::{TlsAcceptor, server::TlsStream};

static SPACES: [u8; 2 * 1024 * 1024] = [b' '; 2 * 1024 * 1024];

/// What the hostile member does.
#[derive(Clone, Debug)]
pub enum Behavior {
    /// Reports the other members at these hosts, on this port.
    Hosts(Vec<String>, u16),
    /// Reports this many members with ids of this length and responds for all of them. Pads
    /// responses to `filled` bytes.
    Crowd {
        members: usize,
        letters: usize,
        filled: usize,
    },
    EndlessBody,
    SlowBytes,
    Redirect(String),
    LargeHeaders,
}

pub struct HostileMember {
    pub kind: Kind,
    pub port: u16,
    /// OpenZiti only: the authority of its certificate.
    pub authority: Option<Vec<u8>>,
    behavior: Arc<Mutex<Behavior>>,
    task: AbortHandle,
}

impl Drop for HostileMember {
    fn drop(&mut self) {
        self.task.abort();
    }
}

#[derive(Clone)]
struct HostileState {
    kind: Kind,
    port: u16,
    behavior: Arc<Mutex<Behavior>>,
}

impl HostileMember {
    pub async fn start(kind: Kind) -> Self {
        // Listens on all addresses, so that it responds for all members that it invents.
        let listener = TcpListener::bind((Ipv4Addr::UNSPECIFIED, 0)).await.unwrap();
        let port = listener.local_addr().unwrap().port();
        let behavior = Arc::new(Mutex::new(Behavior::Hosts(Vec::new(), 0)));
        let state = HostileState {
            kind,
            port,
            behavior: Arc::clone(&behavior),
        };
        let router = with_grpc(Router::new().fallback(answer).with_state(state));
        let (task, authority) = if kind == Kind::Openziti {
            let (acceptor, authority) = certified();
            let listener = Encrypted { listener, acceptor };
            let serving = async move { axum::serve(listener, router).await.unwrap() };
            (tokio::spawn(serving).abort_handle(), Some(authority))
        } else {
            let serving = async move { axum::serve(listener, router).await.unwrap() };
            (tokio::spawn(serving).abort_handle(), None)
        };
        Self {
            kind,
            port,
            authority,
            behavior,
            task,
        }
    }

    pub fn set_behavior(&self, behavior: Behavior) {
        *self.behavior.lock().unwrap() = behavior;
    }

    pub fn seed(&self) -> String {
        let scheme = if self.authority.is_some() {
            "https"
        } else {
            "http"
        };
        format!("{scheme}://{MEMBER}:{}", self.port)
    }
}

struct Encrypted {
    listener: TcpListener,
    acceptor: TlsAcceptor,
}

impl Listener for Encrypted {
    type Io = TlsStream<TcpStream>;
    type Addr = ();

    async fn accept(&mut self) -> (Self::Io, ()) {
        loop {
            let Ok((stream, _)) = self.listener.accept().await else {
                continue;
            };
            if let Ok(stream) = self.acceptor.accept(stream).await {
                return (stream, ());
            }
        }
    }

    fn local_addr(&self) -> std::io::Result<()> {
        Ok(())
    }
}

/// A certificate for all addresses of the hostile member, also as PEM.
fn certified() -> (TlsAcceptor, Vec<u8>) {
    let mut params = CertificateParams::new(Vec::<String>::new()).unwrap();
    let addresses = (1..=110).map(|host| SanType::IpAddress([10, 99, 0, host].into()));
    let uri = "spiffe://hostile/controller/n1".try_into().unwrap();
    params.subject_alt_names = addresses.chain([SanType::URI(uri)]).collect();
    let key = KeyPair::generate().unwrap();
    let certificate = params.self_signed(&key).unwrap();
    let key = PrivateKeyDer::try_from(key.serialize_der()).unwrap();
    let config = rustls::ServerConfig::builder()
        .with_no_client_auth()
        .with_single_cert(vec![certificate.der().clone()], key)
        .unwrap();
    let acceptor = TlsAcceptor::from(Arc::new(config));
    (acceptor, certificate.pem().into_bytes())
}

async fn answer(State(state): State<HostileState>, request: Request) -> Response {
    let behavior = state.behavior.lock().unwrap().clone();
    let path = request.uri().path().to_owned();
    if path.ends_with("/snapshot") {
        return endless(snapshot_piece(state.kind));
    }
    if path.ends_with("/events") {
        return endless(Bytes::from(vec![b'x'; 16 * 1024]));
    }
    if path.ends_with("/ws-api") {
        return large_messages(request).await;
    }
    match behavior {
        Behavior::EndlessBody => endless(Bytes::from(vec![b' '; 16 * 1024])),
        Behavior::SlowBytes => {
            let drops = futures::stream::repeat(()).then(|()| async {
                tokio::time::sleep(Duration::from_millis(50)).await;
                Ok::<_, Infallible>(Bytes::from_static(b" "))
            });
            Body::from_stream(drops).into_response()
        }
        Behavior::Redirect(address) => {
            let address = [(LOCATION, format!("{address}{path}"))];
            (StatusCode::TEMPORARY_REDIRECT, address).into_response()
        }
        Behavior::LargeHeaders => {
            let headers = (0..90).map(|at| (format!("x-{at}"), "y".repeat(4_000)));
            let mut response = StatusCode::OK.into_response();
            for (name, value) in headers {
                let name: axum::http::HeaderName = name.parse().unwrap();
                response.headers_mut().insert(name, value.parse().unwrap());
            }
            response
        }
        Behavior::Hosts(hosts, port) => {
            let others = hosts.iter().enumerate();
            let others =
                others.map(|(at, host)| (format!("n{}", at + 2), format!("{host}:{port}")));
            leader_response(&state, &path, &others.collect::<Vec<_>>(), 0)
        }
        Behavior::Crowd {
            members,
            letters,
            filled,
        } => {
            let others = (2..=members).map(|number| {
                let host = format!("10.99.{}.{}", number / 250, number % 250 + 1);
                (
                    format!("n{number:0letters$}"),
                    format!("{host}:{}", state.port),
                )
            });
            leader_response(&state, &path, &others.collect::<Vec<_>>(), filled)
        }
    }
}

fn endless(piece: Bytes) -> Response {
    let pieces = futures::stream::repeat_with(move || Ok::<_, Infallible>(piece.clone()));
    Body::from_stream(pieces).into_response()
}

fn snapshot_piece(kind: Kind) -> Bytes {
    match kind {
        Kind::Etcd => Bytes::from(format!(
            "{{\"result\":{{\"blob\":\"{}\"}}}}\n",
            "AAAA".repeat(8_192)
        )),
        _ => Bytes::from(vec![0; 32 * 1024]),
    }
}

async fn large_messages(request: Request) -> Response {
    let (mut parts, _) = request.into_parts();
    let Ok(socket) = WebSocketUpgrade::from_request_parts(&mut parts, &()).await else {
        return StatusCode::BAD_REQUEST.into_response();
    };
    socket.on_upgrade(async |mut socket| {
        let message = Bytes::from(vec![0; 4 * 1024 * 1024]);
        while socket.send(Message::Binary(message.clone())).await.is_ok() {}
    })
}

/// The response of the leader n1. `others` are (id, host and port of the API).
fn leader_response(
    state: &HostileState,
    path: &str,
    others: &[(String, String)],
    filled: usize,
) -> Response {
    let own = format!("{MEMBER}:{}", state.port);
    let mut members = vec![("n1".to_owned(), own.clone())];
    members.extend_from_slice(others);
    let host = |address: &str| address.rsplit_once(':').unwrap().0.to_owned();
    let rows = |row: &dyn Fn(usize, &str, &str) -> Value| -> Vec<Value> {
        let members = members.iter().enumerate();
        members
            .map(|(at, (id, address))| row(at, id, address))
            .collect()
    };
    let body = match (state.kind, path.rsplit('/').next().unwrap_or_default()) {
        (Kind::Openbao, "health") => {
            json!({ "initialized": true, "sealed": false, "version": "2.7.2", "cluster_id": "c" })
        }
        (Kind::Openbao, "leader") => json!({
            "ha_enabled": true, "is_self": true, "leader_address": format!("http://{own}"),
            "leader_cluster_address": format!("https://{MEMBER}:8201"),
            "raft_committed_index": 9, "raft_applied_index": 9,
        }),
        (Kind::Openbao, "configuration") => {
            json!({ "data": { "config": { "servers": rows(&|at, id, address| {
            json!({ "node_id": id, "address": format!("{}:8201", host(address)), "leader": at == 0, "voter": true })
        }) } } })
        }
        (Kind::Openbao, "ha-status") => json!({ "data": { "nodes": rows(&|_, _, address| {
            json!({ "api_address": format!("http://{address}"),
                    "cluster_address": format!("https://{}:8201", host(address)) })
        }) } }),
        (Kind::Etcd, "status" | "watch") => json!({
            "header": { "cluster_id": "7", "member_id": "1" }, "version": "3.6.0", "leader": "1",
            "raftIndex": "9", "raftTerm": "2", "raftAppliedIndex": "9",
        }),
        (Kind::Etcd, "list") => json!({ "members": rows(&|at, id, address| {
            json!({ "ID": (at + 1).to_string(), "name": id, "clientURLs": [format!("http://{address}")],
                    "peerURLs": [format!("http://{}:2380", host(address))] })
        }) }),
        (Kind::Agent, "identity") => json!({
            "protocol": 1, "implementation": "openraft", "cluster_id": "c", "member": "n1",
        }),
        (Kind::Agent, "default") => json!({
            "member": "n1", "state": "leader", "term": 3, "leader": "n1", "claims_leadership": true, "voter": true,
            "quorum_evidence_ms": 5, "election_timeout_ms": 1000,
            "membership": { "revision": "r1", "members": rows(&|_, id, address| {
                json!({ "id": id, "address": address, "agent_address": format!("http://{address}"), "role": "voter" })
            }) },
        }),
        (Kind::Openziti, "version") => {
            json!({ "data": { "version": "v2.0.3", "capabilities": ["HA_CONTROLLER"] } })
        }
        (Kind::Openziti, "authenticate") => json!({ "data": { "token": "session" } }),
        (Kind::Openziti, "list-members") => json!({ "data": rows(&|at, id, address| {
            json!({ "id": id, "address": format!("tls:{}:6262", host(address)), "voter": true, "leader": at == 0,
                    "connected": true, "readOnly": false, "version": "v2.0.3" })
        }) }),
        (Kind::Openziti, "controllers") => json!({ "data": rows(&|_, id, address| {
            json!({ "id": id, "apiAddresses": { "fabric": [{ "url": format!("https://{address}/fabric/v1") }] } })
        }) }),
        (Kind::Openziti, "inspections") => json!({ "values": [] }),
        _ => return (StatusCode::NOT_FOUND, Json(json!({ "errors": [] }))).into_response(),
    };
    let body = Bytes::from(body.to_string());
    let missing = filled.saturating_sub(body.len()).min(SPACES.len());
    let parts = [body, Bytes::from_static(&SPACES[..missing])];
    let parts = futures::stream::iter(parts.map(Ok::<_, Infallible>));
    Body::from_stream(parts).into_response()
}
