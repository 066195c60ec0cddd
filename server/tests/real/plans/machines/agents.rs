//! The example programs of the agents. Elections take 1 to 2 s.

use std::collections::{BTreeMap, BTreeSet};

use quorate_test_base::{ports, tools, wait};
use quorate_test_console::console;
use quorate_test_support::{
    hashicorp_raft::{Nodes, TOKEN},
    openraft::processes::Processes,
};
use serde_json::Value;

use super::{Machine, Machines, Setup, State, Writer, count_missing};
use crate::truth::{dragonboat, hashicorp_raft, subject::succeeds};

/// All examples have the same token.
fn agent_setup(backend: &'static str) -> Setup {
    Setup {
        backend,
        kind: "agent",
        token: Some(TOKEN.to_owned()),
        join: Some("machine join"),
        ..Setup::default()
    }
}

fn key_writer() -> Writer {
    let http = console::client();
    Box::new(move |origin: &str, number: usize| {
        http.put(format!("{origin}/kv/key-{number}")).body("x")
    })
}

async fn lost_keys(origin: &str, count: usize) -> usize {
    let http = console::client();
    count_missing(count, async |number| {
        succeeds(http.get(format!("{origin}/kv/key-{number}"))).await
    })
    .await
}

pub struct HashicorpRaft {
    pub nodes: Nodes,
    /// The Raft ports. An agent listens on the next one.
    ports: BTreeMap<String, u16>,
}

impl HashicorpRaft {
    pub async fn new() -> Self {
        Self::with_spares(&["d", "e"]).await
    }

    /// The names must sort after those of the voters a, b and c.
    pub async fn with_spares(names: &[&str]) -> Self {
        let nodes = hashicorp_raft::three_voters(None).await;
        let mut ports = nodes.ports();
        for name in names {
            ports.insert((*name).to_owned(), ports::reserve_consecutive(2));
        }
        Self { nodes, ports }
    }

    fn origin(&self, name: &str) -> String {
        format!("http://127.0.0.1:{}", self.ports[name] + 1)
    }
}

impl Machines for HashicorpRaft {
    fn setup(&self) -> Setup {
        let names = self.ports.keys();
        // These nodes share a host, so each has its own port.
        let ports: String = self
            .ports
            .iter()
            .map(|(name, port)| format!("{name}={port}; "))
            .collect();
        let program = tools::path("hashicorp-raft-node");
        let data = self.nodes.data("{name}");
        Setup {
            recover: Some(format!(
                "{ports}{program:?} recover -id {{name}} -dir {data:?} -raft {{host}}:$(({{name}}))"
            )),
            data_dir: data,
            machines: names
                .map(|name| Machine::at(name, self.origin(name)))
                .collect(),
            ..agent_setup("hashicorp/raft")
        }
    }

    fn writer(&self) -> Writer {
        key_writer()
    }

    async fn state(&self) -> Option<State> {
        for name in self.nodes.running.keys() {
            let status = self.nodes.raft_status(name).await;
            if status["stats"]["state"] == "Leader" {
                let leader = name.clone();
                let voters = hashicorp_raft::voters(&status);
                return Some(State { leader, voters });
            }
        }
        None
    }

    async fn lost_writes(&self, leader: &str, count: usize) -> usize {
        lost_keys(&self.origin(leader), count).await
    }

    fn kill(&mut self, name: &str) {
        self.nodes.running.remove(name);
    }

    async fn start(&mut self, name: &str) {
        if !self.nodes.running.contains_key(name) {
            self.nodes.restart(name, self.ports[name]);
        }
    }
}

pub struct Openraft(Processes);

impl Openraft {
    pub async fn new() -> Self {
        let mut processes = Processes::start(3).await;
        // A node gets its address at its first start.
        for spare in [4, 5] {
            processes.first_start(spare).await;
            processes.kill(spare);
        }
        Self(processes)
    }
}

fn node_name(id: u64) -> String {
    format!("node-{id}")
}

fn node_id(name: &str) -> u64 {
    name.strip_prefix("node-").expect(name).parse().unwrap()
}

impl Machines for Openraft {
    fn setup(&self) -> Setup {
        let machines = (1..=5).map(|id| Machine::at(&node_name(id), self.0.url(id)));
        Setup {
            data_dir: self.0.dir.path().join("{name}"),
            machines: machines.collect(),
            ..agent_setup("openraft")
        }
    }

    fn writer(&self) -> Writer {
        key_writer()
    }

    async fn state(&self) -> Option<State> {
        for id in self.0.ids() {
            let metrics = self.0.metrics(id).await?;
            let voters = metrics.membership_config.voter_ids();
            let voters: Vec<String> = voters.map(node_name).collect();
            let leader = node_name(id);
            if metrics.current_leader == Some(id) && voters.contains(&leader) {
                return Some(State { leader, voters });
            }
        }
        None
    }

    async fn lost_writes(&self, leader: &str, count: usize) -> usize {
        lost_keys(&self.0.url(node_id(leader)), count).await
    }

    fn kill(&mut self, name: &str) {
        let runs = self.0.ids().any(|id| id == node_id(name));
        if runs {
            self.0.kill(node_id(name));
        }
    }

    async fn start(&mut self, name: &str) {
        self.0.restart(node_id(name)).await;
    }
}

/// The client writes to them in turn, and the leader of the first counts as the leader.
pub struct Dragonboat(dragonboat::Dragonboat, usize);

const HOSTS: [&str; 5] = ["host-1", "host-2", "host-3", "host-4", "host-5"];

impl Dragonboat {
    pub async fn new() -> Self {
        Self::with_groups(3).await
    }

    pub async fn with_groups(groups: usize) -> Self {
        Self(dragonboat::with_spares(&HOSTS, groups).await, groups)
    }

    /// What Dragonboat reports about a group, if a linearizable read succeeds on this host.
    async fn group(&self, host: &str, shard: usize) -> Option<Value> {
        let state = self.0.switch(host, &format!("truth?shard={shard}")).await?;
        state["Membership"].is_object().then_some(state)
    }

    /// The hosts of the voters of a group, by their replica IDs.
    fn voters(&self, group: &Value) -> BTreeMap<String, String> {
        let replicas = group["Membership"]["Nodes"].as_object().unwrap().iter();
        let host = |raft: &Value| self.0.host_at(raft.as_str().unwrap()).to_owned();
        replicas
            .map(|(id, address)| (id.clone(), host(address)))
            .collect()
    }

    /// A host counts as a voter if it votes in any group.
    async fn state_at(&self, host: &str) -> Option<State> {
        let first = self.group(host, 1).await?;
        let leader = self.voters(&first).remove(&first["Leader"].to_string())?;
        let mut voters = BTreeSet::new();
        for shard in 1..=self.1 {
            voters.extend(self.voters(&self.group(host, shard).await?).into_values());
        }
        let voters = voters.into_iter().collect();
        Some(State { leader, voters })
    }
}

impl Machines for Dragonboat {
    fn setup(&self) -> Setup {
        let program = tools::path("dragonboat-node");
        let data = self.0.data("{name}");
        let groups = self.1;
        Setup {
            recover: Some(format!(
                "{program:?} recover --name {{name}} --dir {data:?} --raft {{host}}:2380 --groups {groups}"
            )),
            data_dir: data,
            machines: HOSTS
                .map(|host| Machine::at(host, self.0.origin(host)))
                .into(),
            ..agent_setup("Dragonboat")
        }
    }

    fn writer(&self) -> Writer {
        let http = console::client();
        let groups = self.1;
        Box::new(move |origin: &str, number: usize| {
            let shard = number % groups + 1;
            http.get(format!("{origin}/switches/write?shard={shard}"))
        })
    }

    async fn state(&self) -> Option<State> {
        for host in HOSTS {
            if let Some(state) = self.state_at(host).await {
                return Some(state);
            }
        }
        None
    }

    /// The state of a group is only the number of its writes.
    async fn lost_writes(&self, leader: &str, count: usize) -> usize {
        let mut lost = 0;
        for shard in 1..=self.1 {
            let read = async || self.group(leader, shard).await?["Count"].as_u64();
            let stored = wait::for_some("a read", 30, read).await;
            let written = (shard - 1..count).step_by(self.1).count();
            lost += written.saturating_sub(usize::try_from(stored).unwrap());
        }
        lost
    }

    fn kill(&mut self, name: &str) {
        self.0.process(name).kill();
    }

    async fn stop(&mut self, name: &str) {
        self.0.process(name).stop().await;
    }

    async fn start(&mut self, name: &str) {
        if !self.0.process(name).runs() {
            self.0.restart(name);
        }
        self.0.wait_until_it_responds(name).await;
    }
}
