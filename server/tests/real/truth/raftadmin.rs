//! A hashicorp/raft program with raftadmin.

use std::{collections::BTreeMap, sync::Arc};

use quorate_driver_api::Driver;
use quorate_model::Kind;
use quorate_test_console::console::{
    self,
    watching::{self, Console, act},
};
use quorate_test_support::raftadmin::Nodes;
use rustix::process::Signal;
use serde_json::json;

use super::{
    accidents::{AccidentSubject, Writer},
    disks::Disks,
    hashicorp_raft::{self, VOTERS},
    options::Options,
    subject::{Effect, Fault, Subject, key_writer, write_to_any},
};

pub struct Raftadmin {
    nodes: Nodes,
    /// The Raft addresses in the membership.
    addresses: BTreeMap<String, String>,
    disks: Disks,
}

/// Voters a, b and c, joined through Quorate.
pub async fn start(options: &Options) -> Raftadmin {
    let disks = Disks::new(&VOTERS, options.faults);
    let mut nodes = Nodes::with_disks(disks.path());
    let driver = watching::driver(Kind::Raftadmin, nodes.seeds(), "");
    let console = Console::start(Kind::Raftadmin, driver).await;
    for member in ["b", "c"] {
        let address = nodes.new_member(member);
        let add = json!({ "action": "add_learner", "address": address, "member": member });
        console.done(&add).await;
        console.done(&act("promote", member)).await;
    }
    nodes.wait_for_same_members().await;
    console.running.stop().await;
    let running = nodes.running.iter();
    Raftadmin {
        addresses: running
            .map(|(id, node)| (id.clone(), node.address.clone()))
            .collect(),
        nodes,
        disks,
    }
}

impl Raftadmin {
    fn kill(&mut self, member: &str) {
        self.nodes.running.remove(member);
    }

    fn restart(&mut self, member: &str) {
        self.kill(member);
        self.nodes.restart(member, &self.addresses[member]);
    }

    async fn cut(&self, member: &str, cut: Option<Fault>) {
        for id in VOTERS {
            self.nodes
                .switch(id, hashicorp_raft::cuts(id, member, cut))
                .await;
        }
    }
}

impl Subject for Raftadmin {
    const NAME: &'static str = "raftadmin";
    const KIND: Kind = Kind::Raftadmin;

    fn seeds(&self) -> Vec<String> {
        self.nodes.seeds()
    }

    fn driver(&self, seeds: Vec<String>) -> Arc<dyn Driver> {
        watching::driver(Kind::Raftadmin, seeds, "")
    }

    fn voters(&self) -> Vec<String> {
        VOTERS.map(str::to_owned).to_vec()
    }

    fn effect(&self, fault: Fault, is_leader: bool) -> Option<Effect> {
        hashicorp_raft::effect(fault, is_leader)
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
                self.restart(member);
            }
            Fault::FullDisk => self.disks.fill(member),
            // The program writes its log without fsync.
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
            Fault::Kill | Fault::Move => self.restart(member),
            Fault::Freeze => self.nodes.running[member].signal(Signal::CONT),
            Fault::CutOff | Fault::CannotSend | Fault::CannotReceive => {
                self.cut(member, None).await;
            }
            Fault::FullDisk => {
                self.disks.free(member);
                self.restart(member);
            }
            Fault::SlowDisk => self.disks.speed_up(),
            Fault::LoseDisk | Fault::Restart | Fault::FullAuditDisk | Fault::CertificateEnds => {}
        }
    }

    async fn write(&mut self, size: usize) -> bool {
        let nodes = self.nodes.running.values();
        let origins = nodes.map(|node| format!("http://{}", node.control));
        write_to_any(&console::client(), origins.collect(), size).await
    }

    async fn last_index(&self, member: &str) -> Option<u64> {
        hashicorp_raft::last_index(&self.nodes.raft_status(member).await)
    }

    /// The nodes write to the test's own output.
    fn logs(&self) -> String {
        String::new()
    }

    async fn configured(&self, working: &str) -> Vec<String> {
        hashicorp_raft::voters(&self.nodes.raft_status(working).await)
    }
}

impl AccidentSubject for Raftadmin {
    fn writer(&self, member: usize) -> Option<Writer> {
        let node = self.nodes.running.get(VOTERS[member])?;
        let origin = format!("http://{}", node.control);
        Some(key_writer(console::client(), origin))
    }

    async fn has_write(&self, member: usize, _key: &str, acknowledged: u64) -> bool {
        if !self.nodes.running.contains_key(VOTERS[member]) {
            return false;
        }
        let status = self.nodes.raft_status(VOTERS[member]).await;
        status["applied_by_machine"].as_u64() >= Some(acknowledged)
    }
}
