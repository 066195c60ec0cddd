//! What a hostile member cannot make the driver do.

use std::{
    path::Path,
    sync::Arc,
    time::{Duration, Instant},
};

use futures::future::join_all;
use prost::Message;
use quorate_driver_api::{Applied, Driver, SnapshotTarget};
use quorate_drivers::{ConnectionSettings, Login, Lookups, connect};
use quorate_model::{Action, Answer, Kind, Observation, Secret, Step};
use quorate_test_support::{
    dns::Dns,
    own_network::{MEMBER, METADATA, OTHER, in_own_network},
    raftadmin::stand_in::{
        Answer as StandInResponse, Configuration, Named, Server, StandIn, message,
    },
};

use super::{
    member::{Behavior, HostileMember},
    network::{Listener, peak_memory},
};

const HTTP: [Kind; 4] = [Kind::Openbao, Kind::Etcd, Kind::Agent, Kind::Openziti];

/// The deadline of a normal poll.
const DEADLINE: Duration = Duration::from_millis(1_200);

/// A port where services often trust local connections.
const PORT: u16 = 6379;

/// Much longer than the deadline, for busy machines.
const LATE: Duration = Duration::from_secs(15);

fn connection(kind: Kind, seed: String) -> ConnectionSettings {
    ConnectionSettings {
        token: Some(Secret::new("s.never-to-be-seen")),
        login: (kind == Kind::Openziti).then(|| Login {
            username: "quorate".to_owned(),
            password: Secret::new("never-to-be-seen"),
        }),
        change_timeout: Duration::from_secs(5),
        ..ConnectionSettings::new("hostile", kind, vec![seed])
    }
}

fn connection_to(hostile: &HostileMember) -> ConnectionSettings {
    ConnectionSettings {
        ca_pem: hostile.authority.clone().map(Into::into),
        ..connection(hostile.kind, hostile.seed())
    }
}

async fn poll(driver: &Arc<dyn Driver>) -> Observation {
    let start = Instant::now();
    let observation = driver.observe(DEADLINE).await;
    assert!(start.elapsed() < LATE, "{:?}", start.elapsed());
    observation
}

/// A raftadmin leader that reports these members.
async fn raftadmin(others: impl Iterator<Item = String>) -> StandIn {
    let leader = StandIn::start_at(MEMBER).await;
    let own = std::iter::once(leader.address.clone());
    let server = |(at, address)| Server {
        suffrage: 0,
        id: format!("n{}", at + 1),
        address,
    };
    let servers = own.chain(others).enumerate().map(server).collect();
    let named = Named {
        address: leader.address.clone(),
    };
    leader.answer("Stats", StandInResponse::Message(message("stats-a")));
    leader.answer("Leader", StandInResponse::Message(named.encode_to_vec()));
    let configuration = Configuration { servers }.encode_to_vec();
    leader.answer("GetConfiguration", StandInResponse::Message(configuration));
    leader
}

/// Hosts that resolve to this machine or to a metadata service, and one that does not.
fn hosts() -> Vec<String> {
    let mut hosts: Vec<String> = [
        "localhost.",
        "127.1",
        "0.0.0.0",
        "[::1]",
        "[::ffff:127.0.0.1]",
        "loopback.test",
        "rebinding.test",
        OTHER,
    ]
    .map(str::to_owned)
    .into();
    hosts.extend(METADATA.map(|host| {
        if host.contains(':') {
            format!("[{host}]")
        } else {
            host.to_owned()
        }
    }));
    hosts
}

#[tokio::test(flavor = "multi_thread")]
async fn sends_no_credentials_to_reported_loopback_address() {
    let test = async {
        let traps = ["127.0.0.1", "::1"].into_iter().chain(METADATA);
        let traps: Vec<Listener> = traps
            .map(|address| Listener::start(address, PORT))
            .collect();
        let other = Listener::start(OTHER, PORT);
        let dns = Dns::start().await;
        dns.host("loopback.test.");
        let by_dns = || {
            dns.rebind("rebinding.test.", MEMBER.parse().unwrap());
            Lookups {
                resolver: Some(dns.address),
                ..Lookups::default()
            }
        };
        let mut hostile_members = Vec::new();
        for kind in HTTP {
            let hostile = HostileMember::start(kind).await;
            hostile.set_behavior(Behavior::Hosts(hosts(), PORT));
            hostile_members.push(hostile);
        }
        let addresses = hosts().into_iter().map(|host| format!("{host}:{PORT}"));
        let raftadmin = raftadmin(addresses).await;
        let mut connections: Vec<ConnectionSettings> =
            hostile_members.iter().map(connection_to).collect();
        connections.push(connection(Kind::Raftadmin, raftadmin.seed()));
        // With addresses as the members report them, resolved by the system and by DNS, and built from
        // a pattern.
        let mut drivers = Vec::new();
        for connection in connections {
            let scheme = if connection.ca_pem.is_some() {
                "https"
            } else {
                "http"
            };
            let pattern = format!("{scheme}://{{host}}:{PORT}");
            for (lookups, pattern) in [
                (Lookups::default(), None),
                (by_dns(), None),
                (by_dns(), Some(pattern)),
            ] {
                let called = connection.kind;
                let connection = ConnectionSettings {
                    lookups,
                    api_address_pattern: pattern.clone(),
                    ..connection.clone()
                };
                drivers.push((called, pattern, connect(connection).unwrap()));
            }
        }
        for _ in 0..4 {
            let polls = drivers
                .iter()
                .map(|(kind, pattern, driver)| async move { (kind, pattern, poll(driver).await) });
            for (kind, pattern, observation) in join_all(polls).await {
                let members = observation
                    .membership
                    .map_or(0, |membership| membership.members.len());
                assert_eq!(members, hosts().len() + 1, "{kind:?} {pattern:?}");
            }
            // The driver caches DNS responses for one second.
            tokio::time::sleep(Duration::from_millis(700)).await;
        }
        for trap in &traps {
            assert_eq!(trap.connections(), 0, "{}", trap.address);
        }
        assert!(
            other.connections() >= drivers.len(),
            "members elsewhere are asked"
        );
    };
    in_own_network(
        module_path!(),
        "sends_no_credentials_to_reported_loopback_address",
        test,
    )
    .await;
}

/// The driver rejects the response and reports this reason.
fn assert_unreadable(kind: Kind, behavior: &str, observation: &Observation, expected: &str) {
    assert!(
        observation.membership.is_none(),
        "{kind:?} {behavior}: {observation:#?}"
    );
    let node = observation.nodes.first().unwrap();
    let (Answer::InvalidResponse(why) | Answer::Silent(why)) = &node.answer else {
        panic!("{kind:?} {behavior}: {node:?}")
    };
    assert!(why.contains(expected), "{kind:?} {behavior}: {why}");
}

#[tokio::test(flavor = "multi_thread")]
async fn rejects_hostile_responses_within_200_mb() {
    let test = async {
        let trap = Listener::start("127.0.0.1", PORT);
        let crowd = |members| Behavior::Crowd {
            members,
            letters: 6,
            filled: 0,
        };
        let redirect = Behavior::Redirect(format!("http://127.0.0.1:{PORT}"));
        let behaviors = [
            ("reports 12000 members", crowd(12_000), "12000 members"),
            ("never ends", Behavior::EndlessBody, "larger than"),
            ("sends slowly", Behavior::SlowBytes, "timed out"),
            ("redirects", redirect, "redirect"),
            ("sends large headers", Behavior::LargeHeaders, "larger than"),
        ];
        for kind in HTTP {
            let hostile = HostileMember::start(kind).await;
            for (name, behavior, expected) in &behaviors {
                hostile.set_behavior(behavior.clone());
                // A stand-in may need seconds to write a crowd.
                let is_slow = matches!(behavior, Behavior::Crowd { .. });
                let mut connection = connection_to(&hostile);
                connection.status_timeout = if is_slow {
                    LATE
                } else {
                    connection.status_timeout
                };
                let driver = connect(connection).unwrap();
                let observation = if is_slow {
                    driver.observe(LATE).await
                } else {
                    poll(&driver).await
                };
                // The library for HTTP/2 refuses large headers itself, and reports no size.
                let expected = match (kind, behavior) {
                    (Kind::Etcd, Behavior::LargeHeaders) => "",
                    _ => *expected,
                };
                assert_unreadable(kind, name, &observation, expected);
            }
            // The largest membership that the driver reads, all members hostile, with the largest
            // responses.
            hostile.set_behavior(Behavior::Crowd {
                members: 100,
                letters: 500,
                filled: 2 * 1024 * 1024,
            });
            let driver = connect(connection_to(&hostile)).unwrap();
            for _ in 0..3 {
                poll(&driver).await;
            }
            let peak = peak_memory();
            assert!(peak < 200, "{kind:?}: {peak} MB");
        }
        let many = (2..=12_000).map(|at| format!("10.99.{}.{}:7000", at / 250, at % 250 + 1));
        let leader = raftadmin(many).await;
        let driver = connect(connection(Kind::Raftadmin, leader.seed())).unwrap();
        let name = "reports 12000 members";
        assert_unreadable(Kind::Raftadmin, name, &poll(&driver).await, "12000 members");
        leader.answer("GetConfiguration", StandInResponse::HeadOnly(u32::MAX));
        let driver = connect(connection(Kind::Raftadmin, leader.seed())).unwrap();
        assert_unreadable(Kind::Raftadmin, "never ends", &poll(&driver).await, "");
        assert_eq!(trap.connections(), 0);
        let peak = peak_memory();
        assert!(peak < 200, "{peak} MB");
    };
    in_own_network(
        module_path!(),
        "rejects_hostile_responses_within_200_mb",
        test,
    )
    .await;
}

/// A driver connected to the hostile leader, and the step that takes a snapshot.
async fn snapshot(hostile: &HostileMember) -> (Arc<dyn Driver>, Step) {
    hostile.set_behavior(Behavior::Hosts(Vec::new(), 0));
    let driver = connect(connection_to(hostile)).unwrap();
    let membership = poll(&driver).await.membership.unwrap();
    let step = Step {
        action: Action::Snapshot,
        revision: membership.revision,
        leader: membership.members.first().map(|leader| leader.id.clone()),
        address: None,
    };
    (driver, step)
}

fn files(folder: &Path) -> usize {
    std::fs::read_dir(folder).unwrap().count()
}

#[tokio::test(flavor = "multi_thread")]
async fn endless_snapshot_stops_at_limit_without_file() {
    let test = async {
        for kind in [Kind::Openbao, Kind::Etcd] {
            let hostile = HostileMember::start(kind).await;
            let folder = tempfile::tempdir().unwrap();
            let place = SnapshotTarget {
                most_bytes: 4 * 1024 * 1024,
                ..SnapshotTarget::new(folder.path().join("a.snap"))
            };
            let (driver, step) = snapshot(&hostile).await;
            let Applied::Refused { code, text, .. } = driver.apply(&step, &place).await else {
                panic!("{kind:?}: it was taken")
            };
            assert_eq!(code, "snapshot-too-large", "{kind:?}: {text}");
            assert_eq!(files(folder.path()), 0, "{kind:?}");

            // The caller cancels the snapshot.
            let endless = SnapshotTarget::new(folder.path().join("b.snap"));
            let taking = driver.apply(&step, &endless);
            let ended = tokio::time::timeout(Duration::from_millis(300), taking).await;
            assert!(ended.is_err(), "{kind:?}: {ended:?}");
            assert_eq!(files(folder.path()), 0, "{kind:?}");
        }
    };
    in_own_network(
        module_path!(),
        "endless_snapshot_stops_at_limit_without_file",
        test,
    )
    .await;
}
