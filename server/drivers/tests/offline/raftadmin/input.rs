//! Unexpected servers and responses: each poll ends in time and rejects the response, and `quorate
//! check` names the cause in one line, with a hint.

use std::{
    io::{Read, Write},
    net::{Shutdown, TcpListener},
    thread,
};

use prost::Message;
use quorate_driver_api::{Depth, PollContext};
use quorate_drivers::{ConnectionSettings, connect};
use quorate_model::{Answer as NodeAnswer, Note, Secret};
use quorate_test_base::ports;
use quorate_test_support::{
    contract::{
        checks::{claims, report, role},
        raftadmin::{POLL_TIMEOUT, assert_cause, connection, connection_for_busy_machine},
    },
    raftadmin::stand_in::{
        Answer, Configuration, Named, RecordedCluster, Server, StandIn, Stats, message,
    },
};

use super::{driver, id};

/// Starts a server that reads a request, writes these bytes and closes the connection.
fn raw_server(answer: &'static [u8]) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let seed = format!("http://{}", listener.local_addr().unwrap());
    thread::spawn(move || {
        for stream in listener.incoming() {
            let mut stream = stream.unwrap();
            let _ = stream.read(&mut [0; 64]);
            let _ = stream.write_all(answer);
            let _ = stream.shutdown(Shutdown::Write);
            let _ = stream.read_to_end(&mut Vec::new());
        }
    });
    seed
}

/// Starts a server that accepts connections and never responds.
fn silent_server() -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let seed = format!("http://{}", listener.local_addr().unwrap());
    thread::spawn(move || {
        let mut connections = Vec::new();
        for stream in listener.incoming() {
            connections.push(stream);
        }
    });
    seed
}

#[tokio::test]
async fn check_names_cause_of_wrong_port() {
    let http1 = b"HTTP/1.1 400 Bad Request\r\nContent-Length: 0\r\nConnection: close\r\n\r\n";
    let closed_port = format!("http://127.0.0.1:{}", ports::reserve());
    let other = StandIn::start().await;
    let page = StandIn::start().await;
    for method in ["Stats", "Leader", "GetConfiguration"] {
        page.answer(method, Answer::Page(200));
    }
    for (seed, code) in [
        (closed_port, "connection-refused"),
        (silent_server(), "timed-out"),
        (raw_server(http1), "not-grpc"),
        (raw_server(b"SSH-2.0-OpenSSH_9.2\r\n\r\n"), "not-grpc"),
        (raw_server(b""), "connection-broken"),
        (other.seed(), "not-raftadmin"),
        (page.seed(), "not-grpc"),
        (
            "https://no-such-host.invalid:7000".to_owned(),
            "name-not-found",
        ),
    ] {
        let connection = match code {
            "timed-out" => connection(vec![seed]),
            _ => connection_for_busy_machine(vec![seed]),
        };
        assert_cause(connection, code).await;
    }
}

#[test]
fn rejects_invalid_certificates_at_once() {
    let connection = ConnectionSettings {
        client_pem: Some(Secret::new("not a certificate")),
        ..connection(vec!["https://127.0.0.1:1".to_owned()])
    };
    let error = connect(connection).err().unwrap().to_string();
    assert!(error.contains("certificates"), "{error}");
}

#[tokio::test]
async fn rejects_truncated_oversized_and_absurd_responses() {
    let recorded = RecordedCluster::start().await;
    let seeds = || recorded.seeds(&["a"]);
    let b = &recorded.nodes["b"];
    let usual = Stats::decode(&message("stats-b")[..]).unwrap();
    let with = |key: &str, value: &str| {
        let mut stats = usual.clone();
        stats.stats.insert(key.to_owned(), value.to_owned());
        Answer::Message(stats.encode_to_vec())
    };
    let servers = |servers: Vec<Server>| Answer::Message(Configuration { servers }.encode_to_vec());
    let server = |id: &str, suffrage: i32| Server {
        suffrage,
        id: id.to_owned(),
        address: "127.0.0.1:1".to_owned(),
    };
    let long = "x".repeat(4096);
    for (method, answer) in [
        ("Stats", Answer::Truncated(message("stats-b"))),
        ("Stats", Answer::HeadOnly(u32::MAX)),
        ("Stats", Answer::Message(vec![0xff; 40])),
        ("Stats", Answer::Message(Vec::new())),
        ("Stats", Answer::Page(404)),
        ("Stats", with("last_log_index", "-8")),
        ("Stats", with("last_log_index", "18446744073709551616")),
        ("Stats", with("term", "many")),
        ("Stats", with("state", "King")),
        ("Stats", with("last_contact", "1e300h")),
        (
            "Leader",
            Answer::Message(
                Named {
                    address: long.clone(),
                }
                .encode_to_vec(),
            ),
        ),
        ("GetConfiguration", servers(vec![server("b\n", 0)])),
        ("GetConfiguration", servers(vec![server(&long, 0)])),
        ("GetConfiguration", servers(vec![server("b", 9)])),
        (
            "GetConfiguration",
            servers(vec![server("b", 0), server("b", 1)]),
        ),
    ] {
        let at = format!("{method} {answer:?}");
        b.answer(method, answer);
        let driver = driver(seeds());
        let observation = driver.observe(POLL_TIMEOUT).await;
        let reported = report(&observation, "b");
        assert!(
            matches!(
                reported.answer,
                NodeAnswer::InvalidResponse(_) | NodeAnswer::Silent(_)
            ) && reported.says.is_none(),
            "{at}: {reported:?}"
        );
        assert_eq!(claims(&observation), ["a"], "{at}");
        assert_eq!(
            observation.membership.as_ref().unwrap().members.len(),
            4,
            "{at}"
        );
        b.answer("Stats", Answer::Message(message("stats-b")));
        b.answer("Leader", recorded.leader("leader-b"));
        b.answer(
            "GetConfiguration",
            recorded.configuration("configuration-b"),
        );
    }
}

#[tokio::test]
async fn accepts_largest_numbers() {
    let recorded = RecordedCluster::start().await;
    let mut stats = Stats::decode(&message("stats-b")[..]).unwrap();
    for key in ["term", "last_log_index", "commit_index", "applied_index"] {
        let most = u64::MAX.to_string();
        stats.stats.insert(key.to_owned(), most);
    }
    recorded.nodes["b"].answer("Stats", Answer::Message(stats.encode_to_vec()));
    let observation = driver(recorded.seeds(&["a"])).observe(POLL_TIMEOUT).await;
    let status = report(&observation, "b").says.as_ref().unwrap();
    assert_eq!(status.last_index, Some(u64::MAX));
    assert_eq!(claims(&observation), ["a"]);
}

#[tokio::test]
async fn reports_false_leadership_claims() {
    let recorded = RecordedCluster::start().await;
    let driver = driver(recorded.seeds(&["a"]));
    driver.observe(POLL_TIMEOUT).await;
    let b = &recorded.nodes["b"];
    // It claims leadership but names another address, so the response is not from b.
    b.answer("Stats", Answer::Message(message("stats-a")));
    let observation = driver.observe(POLL_TIMEOUT).await;
    let NodeAnswer::InvalidResponse(why) = &report(&observation, "b").answer else {
        panic!("{observation:#?}")
    };
    assert!(why.contains(&recorded.nodes["a"].address), "{why}");
    // It claims leadership with an invented term and membership.
    let mut stats = Stats::decode(&message("stats-a")[..]).unwrap();
    stats.stats.insert("term".to_owned(), "900".to_owned());
    b.answer("Stats", Answer::Message(stats.encode_to_vec()));
    let own = Named {
        address: b.address.clone(),
    };
    b.answer("Leader", Answer::Message(own.encode_to_vec()));
    let server = |id: &str, address: &str| Server {
        suffrage: 0,
        id: id.to_owned(),
        address: address.to_owned(),
    };
    let servers = vec![server("b", &b.address), server("x", "127.0.0.1:1")];
    b.answer(
        "GetConfiguration",
        Answer::Message(Configuration { servers }.encode_to_vec()),
    );
    let observation = driver.observe(POLL_TIMEOUT).await;
    assert_eq!(
        claims(&observation),
        ["a", "b"],
        "both claims are reported; the leader is disputed"
    );
    assert_eq!(
        role(&observation, "x"),
        None,
        "the other members have more weight"
    );
    assert_eq!(observation.membership.unwrap().members.len(), 4);
}

#[tokio::test]
async fn reports_two_raftadmin_clusters_without_mixing() {
    let ours = RecordedCluster::start().await;
    let theirs = RecordedCluster::start().await;
    let driver = driver(ours.seeds(&["a"]));
    driver.observe(POLL_TIMEOUT).await;
    let c = &ours.nodes["c"];
    for method in ["Stats", "Leader", "GetConfiguration"] {
        let answer = match method {
            "Stats" => Answer::Message(message("stats-c")),
            "Leader" => theirs.leader("leader-c"),
            _ => theirs.configuration("configuration-c"),
        };
        c.answer(method, answer);
    }
    let observation = driver.observe(POLL_TIMEOUT).await;
    let NodeAnswer::InvalidResponse(why) = &report(&observation, "c").answer else {
        panic!("{observation:#?}")
    };
    assert!(why.contains("another cluster"), "{why}");
    let reported = |note: &Note| matches!(note, Note::TwoClusters { addresses } if addresses.contains(&c.seed()));
    assert!(
        observation.notes.iter().any(reported),
        "{:?}",
        observation.notes
    );
    assert_eq!(claims(&observation), ["a"]);
    let member = observation
        .membership
        .unwrap()
        .member(&id("c"))
        .cloned()
        .unwrap();
    assert_eq!(member.address, c.address);
}

#[tokio::test]
async fn ignores_response_of_shared_address() {
    let recorded = RecordedCluster::start().await;
    let port = recorded.nodes["a"].address.rsplit(':').next().unwrap();
    let connection = ConnectionSettings {
        api_address_pattern: Some(format!("http://{{host}}:{port}")),
        ..connection_for_busy_machine(recorded.seeds(&["a"]))
    };
    let observation = connect(connection).unwrap().observe(POLL_TIMEOUT).await;
    for member in ["b", "c", "d"] {
        let reported = report(&observation, member);
        assert!(
            matches!(reported.answer, NodeAnswer::InvalidResponse(_)),
            "{reported:?}"
        );
    }
    // Only the leader responds as itself.
    assert_eq!(claims(&observation), ["a"]);
}

#[tokio::test]
async fn other_cluster_at_retired_seed_is_not_followed() {
    let ours = RecordedCluster::start().await;
    let theirs = RecordedCluster::start().await;
    let first_poll = async |member: &str, address: String| {
        let context = PollContext {
            addresses: serde_json::from_value(serde_json::json!({ member: address })).unwrap(),
            fallback: Some(vec![address.parse().unwrap()]),
            ..PollContext::default()
        };
        let driver = driver(theirs.seeds(&["a"]));
        driver
            .poll(Depth::Complete, &context, POLL_TIMEOUT)
            .await
            .membership
    };
    let found = first_poll("b", ours.nodes["b"].seed()).await.unwrap();
    assert_eq!(
        found.member(&id("a")).unwrap().address,
        ours.nodes["a"].address
    );
    assert_eq!(
        first_poll("down", "http://127.0.0.1:1".to_owned()).await,
        None
    );
}
