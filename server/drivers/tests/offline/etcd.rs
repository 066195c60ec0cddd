//! The etcd driver on recorded responses of etcd 3.4, 3.5 and 3.6. They were recorded at the JSON gateway,
//! and are served by gRPC; request lines are those of the gateway.

mod input;
mod mutated;
mod recorded;
mod recovery;

use std::{sync::Arc, time::Duration};

use quorate_driver_api::Driver;
use quorate_drivers::{ConnectionSettings, Login, connect};
use quorate_model::{Kind, Observation, Secret};
use quorate_test_support::contract::{
    checks::{DEADLINE, ExpectedCluster},
    replay::{RecordedResponses, Replay, connection, recording},
};

const OLD: &str = "etcd-3.4.23";
const MIDDLE: &str = "etcd-3.5.21";
const NEW: &str = "etcd-3.6.14";
const ALL: [&str; 3] = [OLD, MIDDLE, NEW];
const STATUS: &str = "POST /v3/maintenance/status";
const LIST: &str = "POST /v3/cluster/member/list";
const VARIABLES: &str = "GET /debug/vars";
const RANGE: &str = "POST /v3/kv/range";
const PASSWORD: &str = "a password nobody may see";

fn open(seeds: Vec<String>) -> ConnectionSettings {
    ConnectionSettings {
        token: None,
        change_timeout: Duration::from_secs(20),
        ..connection(Kind::Etcd, seeds)
    }
}

fn signing_in(seeds: Vec<String>) -> ConnectionSettings {
    ConnectionSettings {
        login: Some(Login {
            username: "root".to_owned(),
            password: Secret::new(PASSWORD),
        }),
        ..open(seeds)
    }
}

/// The name of a recording with the folder of its version.
fn at(folder: &str, name: &str) -> &'static str {
    format!("{folder}/{name}").leak()
}

fn id(folder: &str, name: &str) -> &'static str {
    let members = recording(at(folder, "members"));
    members[name]["id"].as_str().unwrap().to_owned().leak()
}

fn lines(folder: &str, name: &str) -> RecordedResponses {
    let mut lines = RecordedResponses::new();
    for (line, file) in [(STATUS, "status"), (LIST, "list"), (VARIABLES, "variables")] {
        lines.insert(line.to_owned(), at(folder, &format!("{file}-{name}")));
    }
    // The refusal of a watch has the same header.
    lines.insert(
        "POST /v3/watch".to_owned(),
        at(folder, &format!("status-{name}")),
    );
    lines.insert(RANGE.to_owned(), at(folder, "range-open"));
    lines.insert(
        "POST /v3/maintenance/snapshot".to_owned(),
        at(folder, "snapshot"),
    );
    lines
}

async fn four_members(folder: &str) -> Replay {
    let members = recording(at(folder, "members"));
    let node = |name: &'static str| {
        let port = u16::try_from(members[name]["port"].as_u64().unwrap()).unwrap();
        (name, port, lines(folder, name))
    };
    Replay::start(["n1", "n2", "n3", "n4"].map(node).to_vec()).await
}

fn expected(folder: &str) -> ExpectedCluster {
    let mut voters = ["n1", "n2", "n3"].map(|name| id(folder, name)).to_vec();
    voters.sort_unstable();
    ExpectedCluster {
        voters,
        learners: vec![id(folder, "n4")],
        leader: id(folder, "n1").to_owned(),
    }
}

fn driver(replay: &Replay, seed: &str) -> Arc<dyn Driver> {
    connect(open(vec![replay.address(seed)])).unwrap()
}

async fn poll(driver: &Arc<dyn Driver>) -> Observation {
    driver.observe(DEADLINE).await
}
