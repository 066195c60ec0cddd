//! What polling costs clusters of every backend: requests, and lines in the logs of OpenBao. The limits are
//! those of the table in docs/reference/server.md.

use std::{collections::BTreeMap, path::PathBuf, time::Duration};

use quorate_control::{ClusterSetup, PollIntervals};
use quorate_demo::supervisor::{Demo, Options};
use quorate_drivers::{ConnectionSettings, connect};
use quorate_model::{
    AccessRole, ClusterHosts, ClusterName, Kind, Registration, Secret, Thresholds,
};
use quorate_test_base::wait;
use quorate_test_console::console::{Events, Running};
use quorate_test_support::{etcd, openbao, openziti, raftadmin::Nodes};

const DOCUMENTATION: &str = include_str!("../../../docs/reference/server.md");
const MINUTE: Duration = Duration::from_secs(60);
const AUDIT: &str =
    "audit \"file\" \"all\" {\n  options {\n    file_path = \"audit.log\"\n  }\n}\n";

/// Requests and log lines of one minute.
#[derive(Clone, Copy, Debug, Default)]
struct Cost {
    requests: u64,
    lines: u64,
}

/// The documented costs: idle, and with the cluster's page open.
fn documented(row: &str) -> [Cost; 2] {
    let row = format!("| {row}");
    let line = DOCUMENTATION.lines().find(|line| line.starts_with(&row));
    let cells = line.unwrap().trim_end_matches('|').split('|').skip(2);
    let figures = cells.map(|cell| cell.trim().replace(',', "").parse().unwrap());
    let figures: Vec<u64> = figures.collect();
    [0, 2].map(|at| Cost {
        requests: figures[at],
        lines: figures[at + 1],
    })
}

fn setup(connection: ConnectionSettings) -> ClusterSetup {
    ClusterSetup {
        registration: Registration {
            name: ClusterName::from(connection.name.as_str()),
            kind: connection.kind,
            tags: Vec::new(),
            zones: BTreeMap::new(),
            thresholds: Thresholds::default(),
            read_only: false,
            ca_file: None,
            tls_server_name: None,
            config_file: None,
            cluster_file: None,
            policy: None,
            hosts: ClusterHosts::default(),
        },
        driver: connect(connection).unwrap(),
        polling: PollIntervals::default(),
        seeds: Vec::new(),
        join_allowed: Vec::new(),
    }
}

struct Watched {
    console: Running,
    token: String,
    openbao: openbao::Cluster,
}

impl Watched {
    /// The requests to each cluster so far.
    async fn requests(&self) -> BTreeMap<String, u64> {
        let request = self.console.get("/metrics").bearer_auth(&self.token);
        let text = request.send().await.unwrap().text().await.unwrap();
        let mut requests = BTreeMap::new();
        for line in text.lines() {
            let Some(labels) = line.strip_prefix("quorate_backend_requests_total{cluster=\"")
            else {
                continue;
            };
            let (cluster, _) = labels.split_once('"').unwrap();
            let (_, count) = labels.rsplit_once(' ').unwrap();
            *requests.entry(cluster.to_owned()).or_default() += count.parse::<u64>().unwrap();
        }
        requests
    }

    fn lines(&self) -> u64 {
        let nodes = self.openbao.nodes.iter();
        let lines: usize = nodes.map(openbao::Node::audit_lines).sum();
        lines.try_into().unwrap()
    }

    /// The average costs of the next `minutes`.
    async fn measure(&self, minutes: u32) -> BTreeMap<String, Cost> {
        let before = self.requests().await;
        let lines_before = self.lines();
        tokio::time::sleep(MINUTE * minutes).await;
        let per_minute = |count: u64| count.div_ceil(minutes.into());
        let after = self.requests().await;
        let lines = per_minute(self.lines() - lines_before);
        let costs = after.into_iter().map(|(name, count)| {
            let requests = per_minute(count - before[&name]);
            let lines = if name == "openbao" { lines } else { 0 };
            (name, Cost { requests, lines })
        });
        costs.collect()
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "soak"]
async fn soak_polls_cost_what_the_documentation_says() {
    let shape = openbao::Shape {
        options: AUDIT.to_owned(),
        ..openbao::Shape::default()
    };
    let openbao = openbao::Cluster::start(shape).await;
    let etcd = etcd::start(etcd::Shape::default()).await;
    let openziti = openziti::StandIn::start(openziti::Shape {
        learners: 0,
        spares: 0,
        ..openziti::Shape::default()
    })
    .await;
    let raftadmin = Nodes::with_stable_leader();
    let dir = tempfile::tempdir().unwrap();
    let demo = Demo::start(Options {
        data: dir.path().join("nodes"),
        voters: 3,
        learners: 0,
        spares: 0,
        restart_after: Duration::ZERO,
        node_program: PathBuf::from(env!("CARGO_BIN_EXE_quorate")),
    })
    .await
    .unwrap();
    let with_token = |name, kind, seeds, token: &str| ConnectionSettings {
        token: Some(Secret::new(token)),
        ..ConnectionSettings::new(name, kind, seeds)
    };
    let api = openbao.nodes.iter().map(|node| node.api.clone()).collect();
    let clients = etcd.nodes.iter().map(|node| node.client.clone()).collect();
    let clusters = [
        with_token("openbao", Kind::Openbao, api, &openbao.operator),
        ConnectionSettings::new("etcd", Kind::Etcd, clients),
        ConnectionSettings {
            name: "openziti".to_owned(),
            ..openziti.connection(&["n1", "n2", "n3"])
        },
        with_token("agent", Kind::Agent, demo.seeds(), demo.token()),
        ConnectionSettings::new("raftadmin", Kind::Raftadmin, raftadmin.seeds()),
    ];
    let console = Running::with(|settings| settings.clusters.extend(clusters.map(setup))).await;
    let token = console.token(AccessRole::Viewer).await;
    let watched = Watched {
        console,
        token,
        openbao,
    };
    // After the start, polls are frequent until each cluster has been judged.
    wait::until("polls are rare", wait::DEFAULT, async || {
        let before = watched.requests().await;
        tokio::time::sleep(Duration::from_secs(5)).await;
        let after = watched.requests().await;
        after.len() == 5 && after.iter().all(|(name, count)| count - before[name] < 20)
    })
    .await;
    // A single minute has four idle polls or five, which is a quarter more.
    let idle = watched.measure(3).await;
    for name in idle.keys() {
        let request = watched
            .console
            .get(&format!("/api/v1/clusters/{name}/events"));
        let request = request.bearer_auth(&watched.token).send();
        let mut events = Events::of(request.await.unwrap());
        tokio::spawn(async move { while events.next().await.is_some() {} });
    }
    let viewed = watched.measure(1).await;
    eprintln!("idle: {idle:#?}\npage open: {viewed:#?}");
    // The table is about three members.
    for (name, row, members) in [
        ("openbao", "OpenBao", 1),
        ("etcd", "etcd", 1),
        ("openziti", "OpenZiti", 1),
        ("agent", "programs with an agent", 1),
        ("raftadmin", "raftadmin", 3),
    ] {
        for (measured, documented) in [idle[name], viewed[name]].into_iter().zip(documented(row)) {
            let (requests, most) = (measured.requests * members, documented.requests);
            // A busy machine polls less often.
            let is_true = requests <= most * 12 / 10 && requests >= most / 2;
            assert!(is_true, "{name}: {measured:?} {documented:?}");
            assert!(
                measured.lines <= documented.lines,
                "{name}: {measured:?} {documented:?}"
            );
        }
    }
    assert!(idle["openbao"].lines <= 10 && viewed["openbao"].lines <= 40);
    watched.console.stop().await;
}
