//! Nodes of the Go example, each in its own process, combined to a cluster through their agents.

pub mod driving;

use std::{
    collections::BTreeMap,
    io::{BufRead, BufReader},
    path::PathBuf,
    process::{Child, ChildStdin, Stdio},
};

use quorate_test_base::{ports, process, tools, wait};
use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value, json};
use tempfile::TempDir;

pub const TOKEN: &str = "a-token-for-tests";
pub const READ_TOKEN: &str = "a-token-to-look";

pub struct Node {
    child: Child,
    /// The node stops when this closes.
    stdin: Option<ChildStdin>,
    port: u16,
}

impl Node {
    pub fn origin(&self) -> String {
        format!("http://127.0.0.1:{}", self.port + 1)
    }

    pub fn process_id(&self) -> u32 {
        self.child.id()
    }

    pub fn signal(&self, signal: Signal) {
        let pid = Pid::from_child(&self.child);
        kill_process(pid, signal).unwrap();
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        drop(self.stdin.take());
        let _ = self.child.kill();
        let _ = kill_process(Pid::from_child(&self.child), Signal::CONT);
        let _ = self.child.wait();
    }
}

pub struct Nodes {
    pub dir: TempDir,
    pub running: BTreeMap<String, Node>,
    pub http: reqwest::Client,
    /// Heartbeat and election timeout of all nodes.
    timeout: &'static str,
    /// A folder with a folder for the data of each node, instead of `dir`. Tests mount file systems there.
    disks: Option<PathBuf>,
}

impl Nodes {
    /// Starts a cluster of one node.
    pub fn start() -> Self {
        Self::with_timeout("500ms")
    }

    pub fn with_timeout(timeout: &'static str) -> Self {
        Self::with_disks(timeout, None)
    }

    pub fn with_disks(timeout: &'static str, disks: Option<PathBuf>) -> Self {
        let dir = TempDir::new().unwrap();
        std::fs::write(dir.path().join("token"), TOKEN).unwrap();
        std::fs::write(dir.path().join("read-token"), READ_TOKEN).unwrap();
        let mut nodes = Self {
            dir,
            running: BTreeMap::new(),
            http: crate::http_client().build().unwrap(),
            timeout,
            disks,
        };
        nodes.run_on_free_port("a", &["-bootstrap"]);
        nodes
    }

    /// Starts a node that belongs to no cluster and returns its origin.
    pub fn new_member(&mut self, id: &str) -> String {
        self.run_on_free_port(id, &[]);
        self.running[id].origin()
    }

    pub fn kill(&mut self, id: &str) -> u16 {
        self.running.remove(id).expect("it runs").port
    }

    pub fn restart(&mut self, id: &str, port: u16) {
        // A killed process may hold its port and files a moment longer.
        let what = format!("{id} starts again");
        wait::blocking_until(&what, wait::seconds(60).every_ms(200), || {
            self.run(id, port, &[])
        });
    }

    /// The data folder of a node.
    pub fn data(&self, id: &str) -> PathBuf {
        match &self.disks {
            Some(disks) => disks.join(id).join("data"),
            None => self.dir.path().join(id),
        }
    }

    fn run_on_free_port(&mut self, id: &str, options: &[&str]) {
        // The agent listens on the port after that of Raft.
        let started = self.run(id, ports::reserve_consecutive(2), options);
        assert!(started, "{id} did not start");
    }

    /// Returns whether the node started.
    fn run(&mut self, id: &str, port: u16, options: &[&str]) -> bool {
        let mut command = process::command(tools::path("hashicorp-raft-node"));
        command
            .args(["serve", "-with-parent", "-timeout", self.timeout, "-id", id])
            .args(["-raft", &format!("127.0.0.1:{port}")])
            .arg("-dir")
            .arg(self.data(id))
            .arg("-token-file")
            .arg(self.dir.path().join("token"))
            .arg("-read-token-file")
            .arg(self.dir.path().join("read-token"))
            .args(options)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped());
        let mut child = process::spawn(command);
        let mut line = String::new();
        BufReader::new(child.stdout.take().unwrap())
            .read_line(&mut line)
            .unwrap();
        let stdin = child.stdin.take();
        let node = Node { child, stdin, port };
        let started = line.contains("http://");
        if started {
            self.running.insert(id.to_owned(), node);
        }
        started
    }

    /// The Raft port of each node.
    pub fn ports(&self) -> BTreeMap<String, u16> {
        let ports = self.running.iter();
        ports.map(|(id, node)| (id.clone(), node.port)).collect()
    }

    pub fn origins(&self) -> Vec<String> {
        self.running.values().map(Node::origin).collect()
    }

    /// Waits until every running node has the same member list. A change commits with only a majority.
    pub async fn wait_for_same_members(&self) {
        let read = || async {
            let mut lists = Vec::new();
            for id in self.running.keys() {
                lists.push(self.raft_status(id).await["servers"].clone());
            }
            lists.dedup();
            lists
        };
        wait::for_value("one member list", 60, read, |lists| lists.len() == 1).await;
    }

    /// The state that Raft itself reports, without the agent.
    pub async fn raft_status(&self, id: &str) -> Value {
        let url = format!("{}/raft", self.running[id].origin());
        let response = self.http.get(url).send().await.unwrap();
        response.json().await.unwrap()
    }

    /// Enables these faults of a node and disables all others.
    pub async fn fault(&self, id: &str, faults: Value) {
        self.post(id, "faults", faults).await;
    }

    /// Makes the leader write this many entries per second.
    pub async fn load(&self, per_second: u32) {
        for id in self.running.keys() {
            self.post(id, "load", json!({ "per_second": per_second }))
                .await;
        }
    }

    async fn post(&self, id: &str, path: &str, body: Value) {
        let url = format!("{}/{path}", self.running[id].origin());
        let request = self.http.post(url).bearer_auth(TOKEN).json(&body);
        let status = request.send().await.unwrap().status();
        assert!(status.is_success(), "{path} at {id}: {status}");
    }
}
