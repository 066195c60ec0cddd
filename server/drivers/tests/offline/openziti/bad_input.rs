//! Responses that no controller should send. They lead to issues, never to a crash or to merged
//! clusters.

use std::{
    io::{Read, Write},
    net::TcpListener,
    sync::Arc,
    thread,
};

use quorate_driver_api::PollContext;
use quorate_drivers::{ConnectionSettings, connect};
use quorate_model::{Answer, Kind, Note};
use quorate_test_support::{
    contract::checks::report,
    openziti::{self, ADMINISTRATOR, Shape, StandIn, login},
};
use serde_json::json;

use super::fixture::{DEADLINE, view_of};

/// Starts a plain HTTP server on loopback that sends this response to every request.
pub fn page(status: u16, body: &str) -> String {
    pages(move |_| (status, String::new()), body.to_owned())
}

fn pages(
    answer: impl Fn(&str) -> (u16, String) + Send + Sync + 'static,
    otherwise: String,
) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = format!("http://{}", listener.local_addr().unwrap());
    let answer = Arc::new(answer);
    thread::spawn(move || {
        for stream in listener.incoming() {
            let answer = Arc::clone(&answer);
            let otherwise = otherwise.clone();
            thread::spawn(move || {
                let mut stream = stream.unwrap();
                let mut head = [0_u8; 4096];
                let length = stream.read(&mut head).unwrap_or(0);
                let line = String::from_utf8_lossy(&head[..length]).into_owned();
                let (status, body) = answer(line.lines().next().unwrap_or_default());
                let body = if body.is_empty() { otherwise } else { body };
                let _ = write!(
                    stream,
                    "HTTP/1.1 {status} X\r\nContent-Length: {}\r\nConnection: close\r\n\r\n{body}",
                    body.len()
                );
            });
        }
    });
    address
}

fn connection(seeds: Vec<String>) -> ConnectionSettings {
    ConnectionSettings {
        login: Some(login(ADMINISTRATOR)),
        change_timeout: std::time::Duration::from_secs(1),
        ..ConnectionSettings::new("ziti", Kind::Openziti, seeds)
    }
}

#[tokio::test]
async fn unexpected_response_does_not_crash() {
    let cases = [
        "",
        "null",
        "[]",
        "{\"data\":",
        "{\"data\":[1,2]}",
        "<html>",
        "{\"data\":{\"version\":7}}",
    ];
    for body in cases {
        let driver = connect(connection(vec![page(200, body)])).unwrap();
        let observation = driver.observe(DEADLINE).await;
        assert!(observation.membership.is_none(), "{body}");
        assert!(!observation.nodes[0].answered(), "{body}: {observation:#?}");
        assert!(
            driver
                .diagnose(&PollContext::default())
                .await
                .iter()
                .any(|line| !line.ok),
            "{body}"
        );
    }
}

#[tokio::test]
async fn never_sends_password_over_http() {
    let version = json!({ "data": { "version": "v2.0.3", "capabilities": [] } }).to_string();
    let sent = Arc::new(std::sync::Mutex::new(Vec::new()));
    let received = Arc::clone(&sent);
    let address = pages(
        move |line| {
            received.lock().unwrap().push(line.to_owned());
            (200, String::new())
        },
        version,
    );
    let driver = connect(connection(vec![address])).unwrap();
    driver.observe(DEADLINE).await;
    let lines = sent.lock().unwrap().clone();
    assert!(!lines.is_empty());
    assert!(
        lines.iter().all(|line| line.starts_with("GET ")),
        "{lines:?}"
    );
}

#[tokio::test]
async fn reports_two_networks_behind_seeds() {
    let ours = StandIn::start(Shape::default()).await;
    let theirs = StandIn::start(Shape {
        domain: "another".to_owned(),
        ..Shape::default()
    })
    .await;
    let mut both = ours.connection(&["n1", "n2"]);
    both.seeds.push(theirs.url("n3"));
    let authorities = [ours.authority.pem(), theirs.authority.pem()].concat();
    both.ca_pem = Some(authorities.into_bytes().into());
    let driver = connect(both).unwrap();
    driver.observe(DEADLINE).await;
    let observation = driver.observe(DEADLINE).await;
    let reported = |note: &Note| matches!(note, Note::TwoClusters { .. });
    assert!(
        observation.notes.iter().any(reported),
        "{:?}",
        observation.notes
    );
    let members = observation.membership.as_ref().unwrap();
    assert_eq!(members.members.len(), 4);
    // Most seeds decide, and no member of the other network is reported.
    let all_of = |network: &StandIn| {
        let is_of = |id: &str| members.member(&id.into()).unwrap().address == network.address(id);
        ["n1", "n2", "n3", "n4"].into_iter().all(is_of)
    };
    assert!(all_of(&ours) && !all_of(&theirs), "{members:?}");
    assert!(view_of(observation).leader.member.is_some());
}

#[tokio::test]
async fn reports_separate_cluster_in_same_network() {
    let cluster = StandIn::start(Shape::default()).await;
    {
        let mut state = cluster.simulation.state();
        let n5 = state.node_mut("n5");
        n5.config = vec![openziti::RaftServer {
            id: "n5".to_owned(),
            address: n5.address.clone(),
            voter: true,
        }];
        n5.claimed_leader = Some("n5".to_owned());
        n5.network_partition = 1;
    }
    let driver = connect(cluster.connection(&["n1", "n5"])).unwrap();
    driver.observe(DEADLINE).await;
    let observation = driver.observe(DEADLINE).await;
    let reported = |note: &Note| matches!(note, Note::TwoClusters { addresses } if *addresses == [cluster.url("n5")]);
    assert!(
        observation.notes.iter().any(reported),
        "{:?}",
        observation.notes
    );
    assert_eq!(observation.membership.as_ref().unwrap().members.len(), 4);
    assert_eq!(view_of(observation).leader.member, Some("n1".into()));
}

#[tokio::test]
async fn rejects_other_controller_at_member_address() {
    let cluster = StandIn::start(Shape::of_2_1()).await;
    let driver = connect(cluster.connection(&["n1"])).unwrap();
    // The address of n3 is that of n2.
    let other = cluster.url("n2");
    cluster.simulation.state().node_mut("n3").url = other;
    driver.observe(DEADLINE).await;
    let observation = driver.observe(DEADLINE).await;
    let n3 = report(&observation, "n3");
    assert!(
        matches!(&n3.answer, Answer::InvalidResponse(why) if why.contains("n2")),
        "{n3:?}"
    );
    assert!(report(&observation, "n2").answered());
}

#[tokio::test]
async fn rejects_response_with_unsafe_id() {
    let cluster = StandIn::start(Shape::default()).await;
    {
        let mut state = cluster.simulation.state();
        state.config.push(openziti::RaftServer {
            id: "n\u{202e}6".to_owned(),
            address: "tls:127.0.0.1:1".to_owned(),
            voter: false,
        });
        state.replicate();
    }
    let driver = connect(cluster.connection(&["n1"])).unwrap();
    let observation = driver.observe(DEADLINE).await;
    assert!(
        matches!(observation.nodes[0].answer, Answer::InvalidResponse(_)),
        "{observation:#?}"
    );
}
