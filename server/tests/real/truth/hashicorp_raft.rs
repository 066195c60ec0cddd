//! A hashicorp/raft program with the embedded agent.

use std::{collections::BTreeMap, path::PathBuf, sync::Arc};

use quorate_driver_api::Driver;
use quorate_model::Kind;
use quorate_test_console::console::watching::{self, Console, act};
use quorate_test_support::hashicorp_raft::{Nodes, TOKEN};
use rustix::process::Signal;
use serde_json::{Value, json};

use super::{
    accidents::{AccidentSubject, Writer},
    disks::Disks,
    options::Options,
    subject::{Effect, Fault, Subject, key_writer, succeeds, write_to_any},
};

pub const VOTERS: [&str; 3] = ["a", "b", "c"];

pub struct HashicorpRaft {
    nodes: Nodes,
    /// Configured Raft ports of members that were stopped at least once.
    ports: BTreeMap<String, u16>,
    disks: Disks,
}

pub async fn start(options: &Options) -> HashicorpRaft {
    let disks = Disks::new(&VOTERS, options.faults);
    HashicorpRaft {
        nodes: three_voters(Some(disks.path().to_owned())).await,
        ports: BTreeMap::new(),
        disks,
    }
}

/// Voters a, b and c, joined through Quorate.
pub async fn three_voters(disks: Option<PathBuf>) -> Nodes {
    // The library's defaults.
    let mut nodes = Nodes::with_disks("1s", disks);
    let driver = watching::driver(Kind::Agent, nodes.origins(), TOKEN);
    let console = Console::start(Kind::Agent, driver).await;
    for member in ["b", "c"] {
        let address = nodes.new_member(member);
        let add = json!({ "action": "add_learner", "address": address });
        console.done(&add).await;
        console.done(&act("promote", member)).await;
    }
    nodes.wait_for_same_members().await;
    console.running.stop().await;
    nodes
}

impl HashicorpRaft {
    fn kill(&mut self, member: &str) {
        if self.nodes.running.contains_key(member) {
            let port = self.nodes.kill(member);
            self.ports.entry(member.to_owned()).or_insert(port);
        }
    }

    fn restart(&mut self, member: &str) {
        self.kill(member);
        self.nodes.restart(member, self.ports[member]);
    }

    async fn cut(&self, member: &str, cut: Option<Fault>) {
        for id in VOTERS {
            self.nodes.fault(id, cuts(id, member, cut)).await;
        }
    }
}

/// The switches of node `id` while `member` has this fault. Each node drops only the requests that it sends;
/// responses pass.
pub fn cuts(id: &str, member: &str, fault: Option<Fault>) -> Value {
    let is_cut = |other: &&str| match fault {
        _ if *other == id => false,
        Some(Fault::CutOff) => *other == member || id == member,
        Some(Fault::CannotSend) => id == member,
        Some(Fault::CannotReceive) => *other == member,
        _ => false,
    };
    json!({ "cut": VOTERS.into_iter().filter(is_cut).collect::<Vec<_>>() })
}

/// The effect of a fault on any program with this library.
pub fn effect(fault: Fault, is_leader: bool) -> Option<Effect> {
    match fault {
        Fault::Kill | Fault::Freeze | Fault::CutOff | Fault::Move => Some(Effect::Absent),
        // It responds to the others' requests, as a follower.
        Fault::CannotSend => Some(Effect::Returns),
        // The others respond to the leader's requests.
        Fault::CannotReceive if is_leader => Some(Effect::Returns),
        Fault::CannotReceive => Some(Effect::Absent),
        // The leader sends it the log again.
        Fault::LoseDisk => Some(Effect::Uncertain),
        Fault::Restart => Some(Effect::Returns),
        Fault::FullDisk => Some(Effect::Absent),
        Fault::SlowDisk => Some(Effect::Uncertain),
        Fault::FullAuditDisk | Fault::CertificateEnds => None,
    }
}

/// The last index in the status of a node.
pub fn last_index(status: &Value) -> Option<u64> {
    status["stats"]["last_log_index"].as_str()?.parse().ok()
}

/// The voters in the status of a node.
pub fn voters(status: &Value) -> Vec<String> {
    let servers = status["servers"].as_array().into_iter().flatten();
    let voters = servers.filter(|server| server["Suffrage"] == 0);
    voters
        .filter_map(|server| Some(server["ID"].as_str()?.to_owned()))
        .collect()
}

impl Subject for HashicorpRaft {
    const NAME: &'static str = "hashicorp-raft";
    const KIND: Kind = Kind::Agent;

    fn seeds(&self) -> Vec<String> {
        self.nodes.origins()
    }

    fn driver(&self, seeds: Vec<String>) -> Arc<dyn Driver> {
        watching::driver(Kind::Agent, seeds, TOKEN)
    }

    fn voters(&self) -> Vec<String> {
        VOTERS.map(str::to_owned).to_vec()
    }

    fn effect(&self, fault: Fault, is_leader: bool) -> Option<Effect> {
        effect(fault, is_leader)
    }

    async fn inject(&mut self, member: &str, fault: Fault) {
        match fault {
            Fault::Kill => self.kill(member),
            Fault::Freeze => self.nodes.running[member].signal(Signal::STOP),
            Fault::CutOff | Fault::CannotSend | Fault::CannotReceive => {
                self.cut(member, Some(fault)).await;
            }
            Fault::Move => {
                self.kill(member);
                self.nodes.new_member(member);
            }
            Fault::LoseDisk => {
                self.kill(member);
                std::fs::remove_dir_all(self.nodes.data(member)).unwrap();
                self.nodes.restart(member, self.ports[member]);
            }
            Fault::FullDisk => self.disks.fill(member),
            // The example writes its log without fsync.
            Fault::SlowDisk => {
                let process = self.nodes.running[member].process_id();
                self.disks.slow_down(process, "pwrite64");
            }
            Fault::Restart => self.restart(member),
            Fault::FullAuditDisk | Fault::CertificateEnds => unreachable!(),
        }
    }

    async fn recover(&mut self, member: &str, fault: Fault) {
        match fault {
            Fault::Kill => self.nodes.restart(member, self.ports[member]),
            Fault::Freeze => self.nodes.running[member].signal(Signal::CONT),
            Fault::CutOff | Fault::CannotSend | Fault::CannotReceive => {
                self.cut(member, None).await;
            }
            Fault::Move => self.restart(member),
            Fault::FullDisk => {
                self.disks.free(member);
                self.restart(member);
            }
            Fault::SlowDisk => self.disks.speed_up(),
            Fault::LoseDisk | Fault::Restart | Fault::FullAuditDisk | Fault::CertificateEnds => {}
        }
    }

    async fn write(&mut self, size: usize) -> bool {
        write_to_any(&self.nodes.http, self.nodes.origins(), size).await
    }

    async fn last_index(&self, member: &str) -> Option<u64> {
        last_index(&self.nodes.raft_status(member).await)
    }

    /// The nodes write to the test's own output.
    fn logs(&self) -> String {
        String::new()
    }

    async fn configured(&self, working: &str) -> Vec<String> {
        voters(&self.nodes.raft_status(working).await)
    }
}

impl AccidentSubject for HashicorpRaft {
    fn writer(&self, member: usize) -> Option<Writer> {
        let node = self.nodes.running.get(VOTERS[member])?;
        Some(key_writer(self.nodes.http.clone(), node.origin()))
    }

    async fn has_write(&self, member: usize, key: &str, _acknowledged: u64) -> bool {
        let Some(node) = self.nodes.running.get(VOTERS[member]) else {
            return false;
        };
        let url = format!("{}/kv/{key}?level=stale", node.origin());
        succeeds(self.nodes.http.get(url)).await
    }
}
