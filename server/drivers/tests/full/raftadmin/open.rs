//! raftadmin lets anyone stop a node. The driver never uses that call.

use prost::Message;
use quorate_model::{IssueCode, Note, Observation, Verb, capability};
use quorate_test_support::{
    contract::{
        checks::{claims, observe_until, report},
        console_view::view_of,
    },
    raftadmin::{Nodes, driving::driver, stand_in::Token},
};

/// Calls a method without a name, password or certificate.
async fn call_without_credentials(address: &str, method: &str) {
    let socket = tokio::net::TcpStream::connect(address).await.unwrap();
    let (client, connection) = h2::client::handshake(socket).await.unwrap();
    tokio::spawn(connection);
    let mut client = client.ready().await.unwrap();
    let request =
        tonic::codegen::http::Request::post(format!("http://{address}/RaftAdmin/{method}"))
            .header("content-type", "application/grpc")
            .header("te", "trailers");
    let (answer, mut body) = client
        .send_request(request.body(()).unwrap(), false)
        .unwrap();
    body.send_data(bytes::Bytes::from_static(&[0; 5]), true)
        .unwrap();
    let mut response = answer.await.unwrap().into_body();
    let message = response.data().await.unwrap().unwrap();
    // The operation started: the response has its token.
    assert!(!Token::decode(message.slice(5..)).unwrap().token.is_empty());
}

#[tokio::test(flavor = "multi_thread")]
async fn accident_38_warns_that_anyone_can_stop_node() {
    let nodes = Nodes::start(&[]);
    let driver = driver(nodes.seeds());
    let observation = observe_until(&driver, "a leads", 60, |observation| {
        claims(observation) == ["a"]
    })
    .await;
    let has_warning =
        |observation: &Observation| observation.notes.contains(&Note::NoAuthentication);
    assert!(has_warning(&observation));
    call_without_credentials(&nodes.running["a"].admin, "Shutdown").await;
    // The process still responds. The driver reports that its Raft has stopped.
    let observation = observe_until(&driver, "its Raft is gone", 60, |observation| {
        let status = report(observation, "a").says.as_ref();
        status.is_some_and(|status| status.fault.is_some())
    })
    .await;
    assert!(claims(&observation).is_empty() && has_warning(&observation));
    let view = view_of(&observation);
    assert!(view.issue(IssueCode::MemberFault).is_some(), "{view:#?}");
    // No verb of Quorate uses this call.
    let raft_status = nodes.raft_status("a").await;
    assert_eq!(
        raft_status["called"]["/RaftAdmin/Shutdown"], 1,
        "once, and not by the driver"
    );
    for verb in Verb::ALL {
        let offered = capability::of(&observation.capabilities, verb)
            .is_some_and(|capability| capability.supported);
        assert_eq!(offered, Verb::USUAL.contains(&verb), "{verb:?}");
    }
}
