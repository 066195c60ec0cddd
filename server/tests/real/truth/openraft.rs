//! The openraft demo program, one process per node.

use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
    sync::Arc,
};

use quorate_driver_api::Driver;
use quorate_model::Kind;
use quorate_test_base::{process::Process, wait};
use quorate_test_console::console::{self, watching};
use serde_json::{Value, json};
use tempfile::TempDir;

use super::{
    accidents::{AccidentSubject, Writer},
    disks::Disks,
    options::Options,
    subject::{Effect, Fault, Subject, key_writer, succeeds, tail, write_to_any},
};

const TOKEN: &str = "a-token-for-tests";

struct Node {
    number: u64,
    process: Process,
    dir: PathBuf,
    /// Its configured address, `host:port`.
    address: String,
}

pub struct Openraft {
    nodes: BTreeMap<String, Node>,
    http: reqwest::Client,
    dir: TempDir,
    disks: Disks,
}

pub async fn start(options: &Options) -> Openraft {
    let dir = tempfile::tempdir().unwrap();
    fs::write(dir.path().join("token"), TOKEN).unwrap();
    let program = Path::new(env!("CARGO_BIN_EXE_quorate"));
    let disks = Disks::new(&["node-1", "node-2", "node-3"], options.faults);
    let mut nodes = BTreeMap::new();
    for number in 1..=3 {
        let node = Node {
            number,
            process: Process::new(program, dir.path().join(format!("node-{number}.log"))),
            dir: disks.path().join(format!("node-{number}/data")),
            address: String::new(),
        };
        nodes.insert(format!("node-{number}"), node);
    }
    let mut cluster = Openraft {
        nodes,
        http: console::client(),
        dir,
        disks,
    };
    for member in cluster.voters() {
        cluster.run(&member, &["--first-start"]);
        let address = cluster.listens_at(&member).await;
        cluster.nodes.get_mut(&member).unwrap().address = address;
    }
    let voters: BTreeMap<u64, &String> = cluster
        .nodes
        .values()
        .map(|node| (node.number, &node.address))
        .collect();
    cluster.post("node-1", "demo/init", json!(voters)).await;
    cluster
}

impl Openraft {
    fn run(&mut self, member: &str, more: &[&str]) {
        let token = self.dir.path().join("token");
        let node = self.nodes.get_mut(member).unwrap();
        let dir = node.dir.to_str().unwrap();
        let token = token.to_str().unwrap();
        let number = node.number.to_string();
        let arguments = [
            "demo-node",
            "--dir",
            dir,
            "--listen",
            "127.0.0.1:0",
            "--cluster-id",
            "truth",
            "--id",
            &number,
            "--token-file",
            token,
        ];
        let arguments = arguments.iter().chain(more).map(|text| (*text).to_owned());
        node.process.start(&arguments.collect::<Vec<_>>());
    }

    fn identity(&self, member: &str) -> PathBuf {
        self.nodes[member].dir.join("node.json")
    }

    /// The address in the node's identity file, once the node responds there.
    async fn listens_at(&self, member: &str) -> String {
        wait::for_some("a node answers", 30, async || {
            let record: Value =
                serde_json::from_slice(&fs::read(self.identity(member)).ok()?).ok()?;
            let address = record["address"].as_str()?.to_owned();
            let hello = self.http.get(format!("http://{address}/demo/hello"));
            hello.send().await.ok().map(|_| address)
        })
        .await
    }

    async fn post(&self, member: &str, path: &str, body: Value) {
        let url = format!("http://{}/{path}", self.nodes[member].address);
        let request = self.http.post(url).bearer_auth(TOKEN).json(&body);
        assert!(
            request.send().await.unwrap().status().is_success(),
            "{path}"
        );
    }

    /// What a member's agent reports.
    async fn group(&self, member: &str) -> Option<Value> {
        let address = &self.nodes[member].address;
        let url = format!("http://{address}/quorate/agent/v1/groups/default");
        let request = self.http.get(url).bearer_auth(TOKEN);
        request.send().await.ok()?.json().await.ok()
    }

    /// Writes the listen address into the node's identity file.
    fn set_address(&self, member: &str, address: &str) {
        let file = self.identity(member);
        let mut record: Value = serde_json::from_slice(&fs::read(&file).unwrap()).unwrap();
        record["address"] = json!(address);
        fs::write(file, record.to_string()).unwrap();
    }

    fn restart(&mut self, member: &str) {
        self.nodes.get_mut(member).unwrap().process.kill();
        self.run(member, &[]);
    }
}

impl Subject for Openraft {
    const NAME: &'static str = "openraft";
    const KIND: Kind = Kind::Agent;

    fn effect(&self, fault: Fault, is_leader: bool) -> Option<Effect> {
        match fault {
            // Without its data, the program refuses to start.
            Fault::Kill | Fault::Freeze | Fault::CutOff | Fault::Move | Fault::LoseDisk => {
                Some(Effect::Absent)
            }
            // It responds to the others' requests, as a follower.
            Fault::CannotSend => Some(Effect::Returns),
            // The others respond to the leader's requests.
            Fault::CannotReceive if is_leader => Some(Effect::Returns),
            Fault::CannotReceive => Some(Effect::Absent),
            Fault::Restart => Some(Effect::Returns),
            Fault::FullDisk => Some(Effect::Absent),
            Fault::SlowDisk => Some(Effect::Uncertain),
            Fault::FullAuditDisk | Fault::CertificateEnds => None,
        }
    }

    fn seeds(&self) -> Vec<String> {
        let nodes = self.nodes.values();
        nodes
            .map(|node| format!("http://{}", node.address))
            .collect()
    }

    fn driver(&self, seeds: Vec<String>) -> Arc<dyn Driver> {
        watching::driver(Kind::Agent, seeds, TOKEN)
    }

    fn voters(&self) -> Vec<String> {
        self.nodes.keys().cloned().collect()
    }

    async fn inject(&mut self, member: &str, fault: Fault) {
        match fault {
            Fault::Kill => self.nodes.get_mut(member).unwrap().process.kill(),
            Fault::Freeze => self.nodes[member].process.freeze(),
            Fault::CutOff | Fault::CannotReceive => {
                let others = self.nodes.keys().filter(|id| *id != member);
                let others: Vec<&String> = others.collect();
                let switch = match fault {
                    Fault::CutOff => json!({ "cut": others }),
                    _ => json!({ "ignored": others }),
                };
                self.post(member, "demo/fault", switch).await;
            }
            Fault::CannotSend => {
                for other in self.nodes.keys().filter(|id| *id != member) {
                    let switch = json!({ "ignored": [member] });
                    self.post(other, "demo/fault", switch).await;
                }
            }
            Fault::Move => {
                self.nodes.get_mut(member).unwrap().process.kill();
                // Another loopback address, where the same port is free.
                let home = self.nodes[member].address.clone();
                self.set_address(member, &home.replace("127.0.0.1", "127.0.0.2"));
                self.run(member, &[]);
            }
            Fault::LoseDisk => {
                self.nodes.get_mut(member).unwrap().process.kill();
                let dir = &self.nodes[member].dir;
                fs::rename(dir, dir.with_extension("kept")).unwrap();
                self.run(member, &[]);
            }
            Fault::FullDisk => self.disks.fill(member),
            Fault::SlowDisk => {
                let process = self.nodes[member].process.pid().unwrap();
                self.disks.slow_down(process, "fsync,fdatasync");
            }
            Fault::Restart => self.restart(member),
            Fault::FullAuditDisk | Fault::CertificateEnds => unreachable!(),
        }
    }

    async fn recover(&mut self, member: &str, fault: Fault) {
        match fault {
            Fault::Kill => self.run(member, &[]),
            Fault::Freeze => self.nodes[member].process.thaw(),
            Fault::CutOff | Fault::CannotSend | Fault::CannotReceive => {
                for id in self.nodes.keys() {
                    self.post(id, "demo/fault", json!({})).await;
                }
            }
            Fault::Move => {
                self.nodes.get_mut(member).unwrap().process.kill();
                let home = self.nodes[member].address.clone();
                self.set_address(member, &home);
                self.run(member, &[]);
            }
            Fault::LoseDisk => {
                self.nodes.get_mut(member).unwrap().process.kill();
                let dir = &self.nodes[member].dir;
                let _ = fs::remove_dir_all(dir);
                fs::rename(dir.with_extension("kept"), dir).unwrap();
                self.run(member, &[]);
            }
            Fault::FullDisk => {
                self.disks.free(member);
                self.restart(member);
            }
            Fault::SlowDisk => self.disks.speed_up(),
            Fault::Restart | Fault::FullAuditDisk | Fault::CertificateEnds => {}
        }
    }

    async fn write(&mut self, size: usize) -> bool {
        write_to_any(&self.http, self.seeds(), size).await
    }

    async fn last_index(&self, member: &str) -> Option<u64> {
        self.group(member).await?["last_index"].as_u64()
    }

    fn logs(&self) -> String {
        let logs = self.nodes.values().map(|node| tail(&node.process.log()));
        logs.collect()
    }

    async fn configured(&self, working: &str) -> Vec<String> {
        let group = self.group(working).await.unwrap_or_default();
        let members = group["membership"]["members"]
            .as_array()
            .cloned()
            .unwrap_or_default();
        let voters = members.iter().filter(|member| member["role"] == "voter");
        voters
            .filter_map(|member| Some(member["id"].as_str()?.to_owned()))
            .collect()
    }
}

impl AccidentSubject for Openraft {
    fn writer(&self, member: usize) -> Option<Writer> {
        Some(key_writer(self.http.clone(), self.seeds().remove(member)))
    }

    async fn has_write(&self, member: usize, key: &str, _acknowledged: u64) -> bool {
        let url = format!("{}/kv/{key}?stale=true", self.seeds()[member]);
        succeeds(self.http.get(url)).await
    }
}
