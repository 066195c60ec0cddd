//! Recognizing a backend without credentials, on recorded responses and stand-ins.

use axum::{Router, http::StatusCode};
use quorate_drivers::{
    http::RequestError,
    recognition::{NodeObstacle, RecognitionFailure, RecognizedBackend, Transport, recognize},
};
use quorate_model::Kind;
use quorate_test_base::ports;
use quorate_test_support::{
    contract::replay::{Replay, recording},
    openraft, openziti,
    raftadmin::stand_in::RecordedCluster,
};
use tokio::net::TcpListener;

const HEALTH: &str = "GET /v1/sys/health";
const SEAL: &str = "GET /v1/sys/seal-status";
const STATUS: &str = "POST /v3/maintenance/status";
const RANGE: &str = "POST /v3/kv/range";

async fn at(address: &str) -> Result<RecognizedBackend, RecognitionFailure> {
    recognize(&address.parse().unwrap(), &Transport::default()).await
}

async fn recorded(responses: &[(&str, &'static str)]) -> RecognizedBackend {
    let responses = responses.iter();
    let responses = responses.map(|&(line, name)| (line.to_owned(), name));
    let replay = Replay::start(vec![("n1", 1, responses.collect())]).await;
    at(&replay.address("n1")).await.unwrap()
}

/// Responds to every request in the same way.
async fn serve(port: u16, status: StatusCode, body: String) -> String {
    let listener = TcpListener::bind(("127.0.0.1", port)).await.unwrap();
    let address = format!("http://{}", listener.local_addr().unwrap());
    let router = Router::new().fallback(move || std::future::ready((status, body.clone())));
    tokio::spawn(async move { axum::serve(listener, router).await });
    address
}

#[tokio::test]
async fn distinguishes_openbao_from_vault() {
    for (health, kind, version) in [
        ("health-leader", Kind::Openbao, "2.7.2"),
        ("health-standby", Kind::Openbao, "2.7.2"),
        ("vault-1.13.0/health-leader", Kind::Vault, "1.13.0"),
        ("vault-1.13.0/health-standby", Kind::Vault, "1.13.0"),
    ] {
        let expected = RecognizedBackend {
            kind,
            version: Some(version.to_owned()),
            cluster_name: None,
            needs_credential: true,
            obstacle: None,
        };
        assert_eq!(recorded(&[(HEALTH, health)]).await, expected, "{health}");
    }
}

#[tokio::test]
async fn reports_sealed_and_new_nodes() {
    let sealed = recorded(&[(HEALTH, "health-sealed"), (SEAL, "seal-status-sealed")]).await;
    let expected = NodeObstacle::Sealed {
        has_keys: true,
        migrates: false,
    };
    assert_eq!(sealed.obstacle, Some(expected));
    let new = recorded(&[(HEALTH, "health-uninitialized")]).await;
    assert_eq!(new.obstacle, Some(NodeObstacle::NotInitialized));
}

#[tokio::test]
async fn development_server_has_no_raft() {
    let body = r#"{"type":"shamir","initialized":true,"sealed":false,"storage_type":"inmem"}"#;
    let backend = at(&serve(0, StatusCode::OK, body.to_owned()).await).await;
    let expected = NodeObstacle::OtherStorage("inmem".to_owned());
    assert_eq!(backend.unwrap().obstacle, Some(expected));
}

#[tokio::test]
async fn recognizes_etcd_with_and_without_authentication() {
    for (status, range, needs_credential) in [
        ("etcd-3.6.14/status-n1", "etcd-3.6.14/range-open", false),
        (
            "etcd-3.6.14/status-no-token",
            "etcd-3.6.14/range-no-token",
            true,
        ),
        ("etcd-3.5.21/status-n1", "etcd-3.5.21/range-no-token", true),
        ("etcd-3.4.23/status-n1", "etcd-3.4.23/range-no-token", true),
    ] {
        let backend = recorded(&[(STATUS, status), (RANGE, range)]).await;
        let found = (backend.kind, backend.needs_credential);
        assert_eq!(found, (Kind::Etcd, needs_credential), "{status}");
    }
}

#[tokio::test]
async fn recognizes_raftadmin() {
    let cluster = RecordedCluster::start().await;
    let backend = at(&cluster.nodes["a"].seed()).await.unwrap();
    assert_eq!(backend.kind, Kind::Raftadmin);
    assert!(!backend.needs_credential);
}

#[tokio::test(flavor = "multi_thread")]
async fn recognizes_agent_but_not_any_refusal() {
    let cluster = openraft::Cluster::start(1, 0).await;
    let backend = at(&format!("http://{}", cluster.nodes[&1].address)).await;
    let backend = backend.unwrap();
    assert_eq!(backend.kind, Kind::Agent);
    assert!(backend.needs_credential);

    let proxy = serve(0, StatusCode::UNAUTHORIZED, "Sign in".to_owned()).await;
    let failure = at(&proxy).await.unwrap_err();
    assert!(
        matches!(failure, RecognitionFailure::UnknownProgram),
        "{failure:?}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn recognizes_openziti_only_with_trusted_certificate() {
    let controllers = openziti::StandIn::start(openziti::Shape::default()).await;
    let address = controllers.url("n1");
    let failure = at(&address).await.unwrap_err();
    assert!(
        matches!(failure, RecognitionFailure::UnknownAuthority(_)),
        "{failure:?}"
    );

    let transport = Transport {
        ca_pem: Some(controllers.authority.pem().into_bytes()),
        ..Transport::default()
    };
    let trusting = async |address: &str| recognize(&address.parse().unwrap(), &transport).await;
    assert_eq!(trusting(&address).await.unwrap().kind, Kind::Openziti);
    match trusting(&address.replace("127.0.0.1", "localhost")).await {
        Err(RecognitionFailure::WrongHostName(shown)) => {
            assert_eq!(shown.host_names, ["127.0.0.1"])
        }
        other => panic!("{other:?}"),
    }
    match trusting(&address.replace("https:", "http:")).await {
        Err(RecognitionFailure::WrongScheme(other)) => assert_eq!(other.scheme(), "https"),
        other => panic!("{other:?}"),
    }
    assert_eq!(controllers.sign_ins(), 0);
}

#[tokio::test]
async fn explains_wrong_scheme_and_port() {
    let port = ports::reserve_consecutive(2);
    let health = recording("health-leader")["response"]["body"].to_string();
    let api = serve(port, StatusCode::OK, health).await;
    match at(&api.replace("http:", "https:")).await {
        Err(RecognitionFailure::WrongScheme(other)) => assert_eq!(other.scheme(), "http"),
        other => panic!("{other:?}"),
    }

    let cluster_port = format!("https://127.0.0.1:{}", port + 1);
    match at(&cluster_port).await {
        Err(RecognitionFailure::Http(why)) => assert_eq!(why, RequestError::Refused),
        other => panic!("{other:?}"),
    }
    let closing = TcpListener::bind(("127.0.0.1", port + 1)).await.unwrap();
    tokio::spawn(async move { while closing.accept().await.is_ok() {} });
    match at(&cluster_port).await {
        Err(RecognitionFailure::PeerPort { kind, api: found }) => {
            assert_eq!((kind, found), (Kind::Openbao, api.parse().ok()));
        }
        other => panic!("{other:?}"),
    }
}
