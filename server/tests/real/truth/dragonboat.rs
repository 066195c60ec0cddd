//! The example of the Dragonboat agent with one process per host. Truth rounds have one group.

use std::{collections::BTreeMap, fs, path::PathBuf, sync::Arc, time::Duration};

use quorate_driver_api::Driver;
use quorate_model::Kind;
use quorate_test_base::{process::Process, tools, wait};
use quorate_test_console::console::{self, watching};
use quorate_test_support::etcd::free_host;
use serde_json::Value;
use tempfile::TempDir;

use super::{
    accidents::{AccidentSubject, Writer},
    disks::Disks,
    options::{Faults, Options},
    subject::{Effect, Fault, Subject, tail},
};

/// In the order of their replica IDs, which begin with 1.
const HOSTS: [&str; 3] = ["host-1", "host-2", "host-3"];
const TOKEN: &str = "a-token-for-tests";

struct Host {
    process: Process,
    /// Both are `host:port`.
    raft: String,
    agent: String,
}

pub struct Dragonboat {
    hosts: BTreeMap<&'static str, Host>,
    groups: usize,
    http: reqwest::Client,
    disks: Disks,
    _logs: TempDir,
}

pub async fn start(options: &Options) -> Dragonboat {
    start_hosts(&HOSTS, 1, options.faults).await
}

/// The first three hosts run all groups. The others are not started.
pub async fn with_spares(names: &[&'static str], groups: usize) -> Dragonboat {
    start_hosts(names, groups, Faults::Ordinary).await
}

async fn start_hosts(names: &[&'static str], groups: usize, faults: Faults) -> Dragonboat {
    let program = tools::path("dragonboat-node");
    let logs = tempfile::tempdir().unwrap();
    let host = |name: &'static str| {
        let address = free_host();
        let host = Host {
            process: Process::new(&program, logs.path().join(name)),
            raft: format!("{address}:2380"),
            agent: format!("{address}:2379"),
        };
        (name, host)
    };
    let mut cluster = Dragonboat {
        hosts: names.iter().copied().map(host).collect(),
        groups,
        http: console::client(),
        disks: Disks::new(names, faults),
        _logs: logs,
    };
    for name in HOSTS {
        cluster.restart(name);
    }
    for name in HOSTS {
        cluster.wait_until_it_responds(name).await;
    }
    cluster
}

impl Dragonboat {
    pub fn origin(&self, name: &str) -> String {
        format!("http://{}", self.hosts[name].agent)
    }

    /// The name of the host with this Raft address.
    pub fn host_at(&self, raft: &str) -> &'static str {
        let mut names = self.hosts.keys().copied();
        names.find(|name| self.hosts[name].raft == raft).unwrap()
    }

    pub fn process(&mut self, name: &str) -> &mut Process {
        &mut self.hosts.get_mut(name).unwrap().process
    }

    pub fn data(&self, name: &str) -> PathBuf {
        self.disks.path().join(name).join("data")
    }

    /// Only the initial hosts are configured. They discover the others.
    pub fn restart(&mut self, name: &str) {
        let known =
            HOSTS.map(|host| format!("{host}={}@{}", self.hosts[host].raft, self.origin(host)));
        let initial = HOSTS.map(|host| self.hosts[host].raft.clone());
        let arguments = [
            "host".to_owned(),
            "--switches".to_owned(),
            // Dragonboat has no default. Elections take 1 to 2 s, as with the other libraries.
            "--rtt=100".to_owned(),
            format!("--name={name}"),
            format!("--groups={}", self.groups),
            format!("--dir={}", self.data(name).display()),
            format!("--raft={}", self.hosts[name].raft),
            format!("--listen={}", self.hosts[name].agent),
            format!("--hosts={}", known.join(",")),
            format!("--initial={}", initial.join(",")),
        ];
        self.process(name).kill();
        self.process(name).start(&arguments);
    }

    pub async fn wait_until_it_responds(&self, member: &str) {
        let poll = async || self.last_index(member).await.ok_or_else(|| self.logs());
        wait::for_ok("the host responds", wait::seconds(30).every_ms(100), poll).await;
    }

    /// Waits until a host without data has got the log again, has crashed, or has refused to start the replica.
    async fn catches_up(&mut self, name: &str) -> bool {
        let limit = wait::seconds(30).every_ms(100);
        wait::for_ok("it catches up", limit, async || {
            if !self.process(name).runs() {
                return Ok(false);
            }
            let state = self.switch(name, "truth?shard=1").await.unwrap_or_default();
            if state["Readable"] == "" && !state["Membership"].is_null() {
                return Ok(true);
            }
            if state.is_object() && state["Info"].is_null() {
                return Ok(false);
            }
            Err(format!("{state}\n{}", self.logs()))
        })
        .await
    }

    /// Calls a test hook, which bypasses the agent. `None` if it fails.
    pub async fn switch(&self, name: &str, switch: &str) -> Option<Value> {
        let url = format!("http://{}/switches/{switch}", self.hosts[name].agent);
        let response = self.http.get(url).timeout(Duration::from_secs(2)).send();
        response.await.ok()?.json().await.ok()
    }
}

impl Subject for Dragonboat {
    const NAME: &'static str = "dragonboat";
    const KIND: Kind = Kind::Agent;

    fn seeds(&self) -> Vec<String> {
        HOSTS.map(|name| self.origin(name)).to_vec()
    }

    fn driver(&self, seeds: Vec<String>) -> Arc<dyn Driver> {
        watching::driver(Kind::Agent, seeds, TOKEN)
    }

    fn voters(&self) -> Vec<String> {
        HOSTS.map(str::to_owned).to_vec()
    }

    fn effect(&self, fault: Fault, _is_leader: bool) -> Option<Effect> {
        match fault {
            Fault::Kill | Fault::Freeze | Fault::CutOff => Some(Effect::Absent),
            // Its agent does not start the replica, unless no host that remembers it answers.
            Fault::LoseDisk => Some(Effect::Uncertain),
            Fault::Restart => Some(Effect::Returns),
            Fault::FullDisk => Some(Effect::Absent),
            Fault::SlowDisk => Some(Effect::Uncertain),
            // Dragonboat partitions only in both directions, and does not start at another address.
            Fault::CannotSend | Fault::CannotReceive | Fault::Move => None,
            Fault::FullAuditDisk | Fault::CertificateEnds => None,
        }
    }

    async fn inject(&mut self, member: &str, fault: Fault) {
        match fault {
            Fault::Kill => self.process(member).kill(),
            Fault::Freeze => self.process(member).freeze(),
            Fault::CutOff => assert!(self.switch(member, "partition?cut=1").await.is_some()),
            Fault::LoseDisk => {
                self.process(member).kill();
                let data = self.data(member);
                let _ = fs::remove_dir_all(data.with_extension("kept"));
                fs::rename(&data, data.with_extension("kept")).unwrap();
                self.restart(member);
            }
            Fault::FullDisk => self.disks.fill(member),
            Fault::SlowDisk => {
                let process = self.process(member).pid().unwrap();
                self.disks.slow_down(process, "fsync,fdatasync");
            }
            Fault::Restart => self.restart(member),
            _ => unreachable!(),
        }
    }

    async fn recover(&mut self, member: &str, fault: Fault) {
        match fault {
            Fault::Kill => self.restart(member),
            Fault::Freeze => self.process(member).thaw(),
            Fault::CutOff => assert!(self.switch(member, "partition?cut=0").await.is_some()),
            // Its former data would lack entries that it has acknowledged since.
            Fault::LoseDisk if self.catches_up(member).await => {}
            Fault::LoseDisk => {
                self.process(member).kill();
                let data = self.data(member);
                let _ = fs::remove_dir_all(&data);
                fs::rename(data.with_extension("kept"), data).unwrap();
                self.restart(member);
            }
            Fault::FullDisk => {
                self.disks.free(member);
                self.restart(member);
            }
            Fault::SlowDisk => self.disks.speed_up(),
            _ => {}
        }
        self.wait_until_it_responds(member).await;
    }

    async fn write(&mut self, size: usize) -> bool {
        let write = format!("write?shard=1&size={size}");
        for name in HOSTS {
            if self.switch(name, &write).await.is_some() {
                return true;
            }
        }
        false
    }

    async fn last_index(&self, member: &str) -> Option<u64> {
        self.switch(member, "truth?shard=1").await?["Last"].as_u64()
    }

    fn logs(&self) -> String {
        let hosts = self.hosts.values();
        hosts.map(|host| tail(&host.process.log())).collect()
    }

    async fn configured(&self, working: &str) -> Vec<String> {
        let state = self
            .switch(working, "truth?shard=1")
            .await
            .unwrap_or_default();
        let replicas = &state["Info"]["Replicas"];
        let hosts = (1..).zip(HOSTS);
        let voters = hosts.filter(|(id, _): &(u8, _)| replicas[id.to_string()].is_string());
        voters.map(|(_, name)| name.to_owned()).collect()
    }
}

impl AccidentSubject for Dragonboat {
    fn writer(&self, member: usize) -> Option<Writer> {
        let agent = &self.hosts[HOSTS[member]].agent;
        let url = format!("http://{agent}/switches/write?shard=1");
        let http = self.http.clone();
        Some(Box::new(move |_: &str| http.get(&url)))
    }

    async fn has_write(&self, member: usize, _key: &str, acknowledged: u64) -> bool {
        let state = self.switch(HOSTS[member], "truth?shard=1").await;
        state.and_then(|state| state["Count"].as_u64()) >= Some(acknowledged)
    }
}
