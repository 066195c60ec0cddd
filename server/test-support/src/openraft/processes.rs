//! Demo nodes, each in its own process.

use std::{
    collections::BTreeMap,
    fs,
    path::Path,
    process::{Child, Stdio},
    time::{Duration, Instant},
};

use futures::future::join_all;
use openraft::RaftMetrics;
use quorate_demo::types::TypeConfig;
use quorate_test_base::{ports, process, tools, wait};
use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value, json};
use tempfile::TempDir;

use super::TOKEN;

const TIMEOUT: Duration = Duration::from_secs(60);

struct Process {
    child: Child,
    /// `host:port`. Stays the same after a restart.
    address: String,
}

pub struct Processes {
    pub dir: TempDir,
    nodes: BTreeMap<u64, Process>,
    dead: BTreeMap<u64, String>,
    http: reqwest::Client,
    /// Environment variables of the processes that start from now on.
    pub environment: Vec<(&'static str, String)>,
}

impl Processes {
    /// Starts a cluster of voters with the ids 1, 2, …
    pub async fn start(voters: u64) -> Self {
        let http = crate::http_client();
        let mut all = Self {
            dir: TempDir::new().unwrap(),
            nodes: BTreeMap::new(),
            dead: BTreeMap::new(),
            environment: Vec::new(),
            http: http.timeout(Duration::from_secs(2)).build().unwrap(),
        };
        fs::write(all.dir.path().join("token"), TOKEN).unwrap();
        for id in 1..=voters {
            all.first_start(id).await;
        }
        let addresses: BTreeMap<u64, &String> = all
            .nodes
            .iter()
            .map(|(id, node)| (*id, &node.address))
            .collect();
        all.post(1, "demo/init", json!(addresses)).await;
        // Only the first node has the membership so far.
        for id in 1..=voters {
            wait::until("the node has joined", 60, async || {
                all.metrics(id).await.is_some_and(|metrics| {
                    let is_voter = metrics
                        .membership_config
                        .voter_ids()
                        .any(|voter| voter == id);
                    is_voter && metrics.current_leader.is_some()
                })
            })
            .await;
        }
        all
    }

    pub fn ids(&self) -> impl Iterator<Item = u64> {
        self.nodes.keys().copied()
    }

    pub fn url(&self, id: u64) -> String {
        let alive = self.nodes.get(&id).map(|node| &node.address);
        format!("http://{}", alive.or(self.dead.get(&id)).unwrap())
    }

    pub async fn first_start(&mut self, id: u64) {
        let address = format!("127.0.0.1:{}", ports::reserve());
        self.run(id, &address, &["--first-start"]).await;
    }

    async fn run(&mut self, id: u64, listen: &str, more: &[&str]) {
        let dir = self.dir.path().join(format!("node-{id}"));
        let mut command = process::command(tools::example("cluster"));
        command
            .arg("demo-node")
            .arg("--dir")
            .arg(&dir)
            .args(["--listen", listen, "--cluster-id", "c1"])
            .args(["--id", &id.to_string()])
            .arg("--token-file")
            .arg(self.dir.path().join("token"))
            .args(more)
            .envs(self.environment.iter().cloned())
            .stdin(Stdio::null());
        let child = process::spawn(command);
        let address = self.address(&dir).await;
        self.nodes.insert(id, Process { child, address });
    }

    /// The address in the node's own record, as soon as the node responds there.
    async fn address(&self, dir: &Path) -> String {
        wait::for_some("the node starts", wait::DEFAULT, async || {
            let record = fs::read(dir.join("node.json")).unwrap_or_default();
            let record: Value = serde_json::from_slice(&record).unwrap_or_default();
            let address = record["address"].as_str()?;
            let hello = self.http.get(format!("http://{address}/demo/hello"));
            hello.send().await.ok()?;
            Some(address.to_owned())
        })
        .await
    }

    pub fn freeze(&self, id: u64) {
        self.signal(id, Signal::STOP);
    }

    pub fn kill(&mut self, id: u64) {
        let mut node = self.nodes.remove(&id).expect("it runs");
        node.child.kill().unwrap();
        node.child.wait().unwrap();
        self.dead.insert(id, node.address);
    }

    /// Restarts a dead node with its data.
    pub async fn restart(&mut self, id: u64) {
        let address = self.dead.remove(&id).expect("it is dead");
        self.run(id, &address, &[]).await;
    }

    /// Resumes frozen nodes and restarts dead ones with their data.
    pub async fn revive(&mut self) {
        for id in self.nodes.keys() {
            self.signal(*id, Signal::CONT);
        }
        for (id, address) in std::mem::take(&mut self.dead) {
            self.run(id, &address, &[]).await;
        }
    }

    fn signal(&self, id: u64, signal: Signal) {
        kill_process(Pid::from_child(&self.nodes[&id].child), signal).unwrap();
    }

    /// The openraft metrics of a node; `None` if it does not respond.
    pub async fn metrics(&self, id: u64) -> Option<RaftMetrics<TypeConfig>> {
        let request = self.http.get(format!("{}/demo/metrics", self.url(id)));
        let answer = request.bearer_auth(TOKEN).send().await.ok()?;
        answer.json().await.ok()
    }

    pub async fn post(&self, id: u64, path: &str, body: Value) {
        let request = self.http.post(format!("{}/{path}", self.url(id)));
        let sent = request.bearer_auth(TOKEN).json(&body).send().await.unwrap();
        assert!(sent.status().is_success(), "{path}");
    }

    /// Writes until this many entries are acknowledged. Follows the leader if it changes.
    pub async fn write(&self, id: u64, entries: u64) {
        let start = Instant::now();
        let mut leader = self.url(id);
        let mut written = 0;
        while written < entries {
            assert!(start.elapsed() < TIMEOUT, "{written} entries were taken");
            let put = |key: u64| {
                let request = self.http.put(format!("{leader}/kv/key-{key}"));
                request
                    .timeout(Duration::from_secs(10))
                    .body("a value")
                    .send()
            };
            let mut redirect = None;
            for response in join_all((0..25).map(put)).await.into_iter().flatten() {
                if response.status().is_success() {
                    written += 1
                } else {
                    redirect = response.json::<Value>().await.ok()
                }
            }
            let named =
                redirect.and_then(|response| Some(response["address"].as_str()?.to_owned()));
            leader = named.unwrap_or(leader);
        }
    }
}

impl Drop for Processes {
    fn drop(&mut self) {
        for node in self.nodes.values_mut() {
            let _ = node.child.kill();
            let _ = node.child.wait();
        }
    }
}
