//! Seed discovery with openraft nodes in this process: names in a DNS server of the test, and services
//! in a stand-in for the Consul catalogue.

mod advice;
mod catalogue;

use std::net::IpAddr;

use catalogue::{Behavior, Consul};
use quorate_driver_api::{Depth, MemberAddresses, PollContext};
use quorate_drivers::{Lookups, connect, discovery::DnsServer};
use quorate_model::{Note, Observation};
use quorate_test_support::{
    consul::calls::{self, CALLS, TokenKind, UNKNOWN, shape},
    contract::discovery::{
        DEADLINE, answering, codes, connection, driver, failing, observe_until, port, recorded,
        with_token,
    },
    dns::Dns,
    openraft::{Cluster, TOKEN},
    relay::{Relay, tls_file},
};
use url::Url;

const NAME: &str = "_raft._tcp.cluster.test.";

/// The members report that they are at 127.0.0.1. The driver accepts that only from a seed on this
/// machine.
const SRV: &str = "srv:_raft._tcp.cluster.test?scheme=http&targets=localhost";

fn with_resolver(dns: &Dns) -> Lookups {
    Lookups {
        resolver: Some(dns.address),
        ..Lookups::default()
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn srv_record_finds_all_members() {
    let mut cluster = Cluster::start(3, 0).await;
    let dns = Dns::start().await;
    dns.service(NAME, &[(port(&cluster, 1), "localhost.")]);
    let driver = driver(&[SRV], with_resolver(&dns));
    let all = ["node-1", "node-2", "node-3"];
    let observation = observe_until(&driver, "all answer", |observation| {
        answering(observation) == all
    })
    .await;
    assert_eq!(failing(&observation), None);

    dns.forget(NAME);
    let has_failed_source = |observation: &Observation| failing(observation).is_some();
    let observation = observe_until(&driver, "the name is gone", has_failed_source).await;
    let (why, kept) = failing(&observation).unwrap();
    assert!(why.contains("NXDOMAIN") && kept == 1, "{why} {kept}");

    cluster.stop(1).await;
    let rest = ["node-2", "node-3"];
    let observation = observe_until(&driver, "the others are read", |observation| {
        answering(observation) == rest
            && observation.nodes.iter().any(|node| {
                let says = node.says.as_ref();
                says.is_some_and(|says| says.claims_leadership)
            })
    })
    .await;
    assert!(!observation.membership_remembered);
}

#[tokio::test(flavor = "multi_thread")]
async fn finds_moved_member_by_dns_name() {
    let cluster = Cluster::start(1, 0).await;
    let node = cluster.nodes[&1].address;
    let dns = Dns::start().await;
    dns.host("node-1.cluster.test.");
    let point_to = |port| dns.service(NAME, &[(port, "node-1.cluster.test.")]);
    let reached_at = |port| {
        move |observation: &Observation| {
            let address = format!("http://node-1.cluster.test:{port}");
            observation
                .nodes
                .iter()
                .any(|node| node.answered() && node.asked.as_ref() == Some(&address))
        }
    };
    let before = Relay::to(node).await;
    point_to(before.port);
    let driver = driver(
        &["srv:_raft._tcp.cluster.test?scheme=http"],
        with_resolver(&dns),
    );
    observe_until(&driver, "it is found by its name", reached_at(before.port)).await;

    let after = Relay::to(node).await;
    drop(before);
    point_to(after.port);
    observe_until(&driver, "it is found again", reached_at(after.port)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn failed_source_keeps_other_seeds() {
    let cluster = Cluster::start(1, 0).await;
    let dns = Dns::start().await;
    let address = format!("http://{}", cluster.nodes[&1].address);
    let driver = driver(&[SRV, &address], with_resolver(&dns));
    let observation = observe_until(&driver, "the member answers", |observation| {
        answering(observation) == ["node-1"] && failing(observation).is_some()
    })
    .await;
    assert_eq!(failing(&observation).unwrap().1, 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn consul_gets_no_member_credentials() {
    let cluster = Cluster::start(3, 0).await;
    let consul = Consul::start("raft").await;
    consul.register("127.0.0.1", "", port(&cluster, 2), "api");
    consul.register("192.0.2.1", "127.0.0.1", port(&cluster, 3), "api");
    consul.register("127.0.0.1", "", 1, "another");
    let seed = format!("consul:http://{}/raft?tag=api&scheme=http", consul.address);
    let driver = driver(&[&seed], with_token(catalogue::TOKEN));
    let all = ["node-1", "node-2", "node-3"];
    let observation = observe_until(&driver, "all answer", |observation| {
        answering(observation) == all
    })
    .await;
    let notes = observation.notes.as_slice();
    let lists_both = matches!(notes, [Note::Discovered { nodes }] if nodes.len() == 2);
    assert!(lists_both, "{notes:?}");
    let received_headers = consul.received_headers();
    let token = received_headers[0].get("x-consul-token").unwrap();
    assert_eq!(token, catalogue::TOKEN);
    let text = format!("{received_headers:?}");
    assert!(!text.contains(TOKEN), "a member token was sent to Consul");
    let lines = driver.diagnose(&PollContext::default()).await;
    let expected = format!("{seed} returns http://127.0.0.1:");
    assert!(
        lines[0].ok && lines[0].text.starts_with(&expected),
        "{lines:?}"
    );
    consul.set_behavior(Behavior::Fails);
    let lines = driver.diagnose(&PollContext::default()).await;
    assert_eq!(lines[0].code, "unexpected-status");
    assert!(
        lines.iter().skip(1).any(|line| line.code == "reached"),
        "{lines:?}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn blocking_query_finds_new_consul_instance() {
    let cluster = Cluster::start(1, 0).await;
    let consul = Consul::start("raft").await;
    consul.register("127.0.0.1", "", 1, "api");
    let seed = format!("consul:http://{}/raft?scheme=http", consul.address);
    let driver = driver(&[&seed], with_token(catalogue::TOKEN));
    let waits = |query: &String| query.contains("index=2&wait=30s");
    observe_until(&driver, "a call waits for a change", |_| {
        consul.queries().iter().any(waits)
    })
    .await;
    consul.register("127.0.0.1", "", port(&cluster, 1), "api");
    observe_until(&driver, "the member answers", |observation| {
        answering(observation) == ["node-1"]
    })
    .await;
    let calls = consul.queries().len();
    assert!(calls < 30, "asked {calls} times instead of waiting");
}

#[tokio::test(flavor = "multi_thread")]
async fn check_names_cause_per_source() {
    let dns = Dns::start().await;
    dns.host("cluster.test.");
    dns.service("_none._tcp.cluster.test.", &[]);
    dns.service("_off._tcp.cluster.test.", &[(0, ".")]);
    dns.service("_out._tcp.cluster.test.", &[(443, "elsewhere.test.")]);
    let seeds =
        ["_gone", "_none", "_off", "_out"].map(|name| format!("srv:{name}._tcp.cluster.test"));
    let seeds: Vec<&str> = seeds.iter().map(String::as_str).collect();
    let lines = driver(&seeds, with_resolver(&dns))
        .diagnose(&PollContext::default())
        .await;
    let expected = [
        "srv-name-unknown",
        "srv-record-missing",
        "srv-not-offered",
        "srv-outside-domain",
    ];
    assert_eq!(codes(&lines), expected, "{lines:?}");

    let consul = Consul::start("raft").await;
    let one = async |seed: String, token: &str| {
        let lines = driver(&[&seed], with_token(token))
            .diagnose(&PollContext::default())
            .await;
        assert_eq!(lines.len(), 1, "{lines:?}");
        assert!(!format!("{lines:?}").contains(token), "{lines:?}");
        lines[0].code.clone()
    };
    let seed =
        |scheme: &str, service: &str| format!("consul:{scheme}://{}/{service}", consul.address);
    assert_eq!(
        one(seed("http", "raft"), "a-wrong-token").await,
        "consul-denied"
    );
    assert_eq!(
        one(seed("http", "raft"), catalogue::TOKEN).await,
        "consul-no-instance"
    );
    assert_eq!(
        one(seed("https", "raft"), catalogue::TOKEN).await,
        "not-tls"
    );
    consul.set_behavior(Behavior::Hides);
    assert_eq!(
        one(seed("http", "raft"), catalogue::TOKEN).await,
        "consul-hides"
    );
    let address = consul.address;
    drop(consul);
    let dead = driver(
        &[&format!("consul:http://{address}/raft")],
        Lookups::default(),
    );
    let lines = dead.diagnose(&PollContext::default()).await;
    assert_eq!(lines.len(), 1);
    assert!(!lines[0].ok && lines[0].hint.is_some(), "{lines:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn trusts_consul_by_cluster_authorities() {
    let consul = Consul::start("raft").await;
    consul.register("127.0.0.1", "", 1, "api");
    let relay = Relay::by_tls(consul.address).await;
    let seed = format!("consul:https://127.0.0.1:{}/raft", relay.port);
    let mut reached = connection(std::slice::from_ref(&seed), with_token(catalogue::TOKEN));
    let lines = connect(reached.clone())
        .unwrap()
        .diagnose(&PollContext::default())
        .await;
    assert_eq!(codes(&lines), ["certificate-not-trusted"], "{lines:?}");
    assert!(
        consul.received_headers().is_empty(),
        "the token was sent to an unknown server"
    );
    reached.ca_pem = Some(std::fs::read(tls_file("ca.pem")).unwrap().into());
    let lines = connect(reached)
        .unwrap()
        .diagnose(&PollContext::default())
        .await;
    assert_eq!(lines[0].code, "source-answers", "{lines:?}");
    assert!(lines[0].text.contains("https://127.0.0.1:1 "), "{lines:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn falls_back_to_last_known_addresses() {
    let cluster = Cluster::start(3, 0).await;
    let seed = format!("http://{}", cluster.nodes[&1].address);
    let healthy = driver(&[&seed], Lookups::default());
    let all = ["node-1", "node-2", "node-3"];
    let observation = observe_until(&healthy, "all answer", |observation| {
        answering(observation) == all
    })
    .await;
    let mut member_addresses = MemberAddresses::default();
    assert!(member_addresses.learn(&observation));
    assert_eq!(member_addresses.urls().len(), 3);

    // Nothing accepts connections on this port.
    let dead = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let seed = format!("http://{}", dead.local_addr().unwrap());
    let other = driver(&[&seed], Lookups::default());
    let observation = other.observe(DEADLINE).await;
    assert!(observation.membership.is_none());
    assert!(
        !member_addresses.learn(&observation),
        "no new address without a membership"
    );
    let kept: Vec<Url> = member_addresses.urls();
    let context = PollContext {
        fallback: Some(kept),
        ..PollContext::default()
    };
    other.poll(Depth::Complete, &context, DEADLINE).await;
    observe_until(&other, "they are found where they were", |observation| {
        answering(observation) == all
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn consul_stand_in_matches_recording() {
    let consul = Consul::start("raft").await;
    consul.register("127.0.0.1", "", 8200, "api");
    consul.register("127.0.0.1", "10.0.0.2", 8201, "other");
    let address = consul.address.to_string();
    for call in &CALLS {
        consul.set_behavior(if call.token == TokenKind::Stranger {
            Behavior::Hides
        } else {
            Behavior::Answers
        });
        let token = match call.token {
            TokenKind::Unknown => UNKNOWN,
            TokenKind::Reader | TokenKind::Stranger => catalogue::TOKEN,
        };
        let reported = calls::ask(&address, call, token).await;
        assert_eq!(
            shape(&reported),
            shape(&recorded(call.name)),
            "{}",
            call.name
        );
    }
}

#[tokio::test]
async fn configured_dns_server_resolves_hosts() {
    let dns = Dns::start().await;
    dns.host_at("db.lab.test.", [10, 0, 0, 2].into());
    let resolver = DnsServer::resolver(dns.address);
    assert_eq!(
        resolver.addresses_of("db.lab.test").await,
        [IpAddr::from([10, 0, 0, 2])]
    );
    assert!(resolver.addresses_of("other.lab.test").await.is_empty());
}
