//! Nodes of the Go program, each in its own process, combined to a cluster through raftadmin.

pub mod driving;
pub mod stand_in;

use std::{
    collections::BTreeMap,
    io::{BufRead, BufReader},
    path::{Path, PathBuf},
    process::{Child, ChildStdin, Stdio},
    time::Duration,
};

use quorate_test_base::{ports, process, tools, wait};
use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value, json};
use tempfile::TempDir;

pub struct Node {
    child: Child,
    /// The node stops when this closes.
    stdin: Option<ChildStdin>,
    /// The Raft address.
    pub address: String,
    /// The raftadmin address.
    pub admin: String,
    /// The address of the test hooks.
    pub control: String,
}

impl Node {
    pub fn process_id(&self) -> u32 {
        self.child.id()
    }

    pub fn signal(&self, signal: Signal) {
        kill_process(Pid::from_child(&self.child), signal).unwrap();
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
    /// Heartbeat and election timeout of all nodes.
    timeout: &'static str,
    http: reqwest::Client,
    /// A folder with a folder for the data of each node, instead of `dir`. Tests mount file systems there.
    disks: Option<PathBuf>,
}

impl Nodes {
    /// Starts a cluster of one node with these additional arguments.
    pub fn start(extra: &[&str]) -> Self {
        Self::with_options("1s", None, extra)
    }

    /// Like `start`, with timeouts that keep the leader on a busy machine.
    pub fn with_stable_leader() -> Self {
        Self::with_options("3s", None, &[])
    }

    pub fn with_disks(disks: &Path) -> Self {
        Self::with_options("1s", Some(disks.to_owned()), &[])
    }

    fn with_options(timeout: &'static str, disks: Option<PathBuf>, extra: &[&str]) -> Self {
        let http = crate::http_client();
        let mut nodes = Self {
            dir: TempDir::new().unwrap(),
            running: BTreeMap::new(),
            timeout,
            disks,
            http: http.timeout(Duration::from_secs(20)).build().unwrap(),
        };
        let mut arguments = vec!["-bootstrap"];
        arguments.extend(extra);
        nodes.run_on_free_port("a", &arguments);
        nodes
    }

    /// Starts a node that belongs to no cluster and returns its Raft address.
    pub fn new_member(&mut self, id: &str) -> String {
        self.run_on_free_port(id, &[]);
        self.running[id].address.clone()
    }

    /// Returns the address of the killed node.
    pub fn kill(&mut self, id: &str) -> String {
        self.running.remove(id).expect("it runs").address.clone()
    }

    pub fn restart(&mut self, id: &str, address: &str) {
        self.run(id, address, &[]);
    }

    /// The data folder of a node.
    pub fn data(&self, id: &str) -> PathBuf {
        match &self.disks {
            Some(disks) => disks.join(id).join("data"),
            None => self.dir.path().join(id),
        }
    }

    fn run_on_free_port(&mut self, id: &str, extra: &[&str]) {
        self.run(id, &format!("127.0.0.1:{}", ports::reserve()), extra);
    }

    fn run(&mut self, id: &str, listen: &str, extra: &[&str]) {
        let mut command = process::command(tools::path("raftadmin-node"));
        command
            .args(["-id", id, "-listen", listen, "-timeout", self.timeout])
            .arg("-dir")
            .arg(self.data(id))
            .args(extra)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped());
        let mut child = process::spawn(command);
        let mut line = String::new();
        let out = child.stdout.take().unwrap();
        BufReader::new(out).read_line(&mut line).unwrap();
        let fields: Vec<&str> = line.split_whitespace().collect();
        let [_, "raft", address, "admin", admin, "control", control] = fields[..] else {
            panic!("{id} did not start: {line}");
        };
        let node = Node {
            stdin: child.stdin.take(),
            child,
            address: address.to_owned(),
            admin: admin.to_owned(),
            control: control.to_owned(),
        };
        self.running.insert(id.to_owned(), node);
    }

    pub fn seeds(&self) -> Vec<String> {
        let admins = self.running.values().map(|node| &node.admin);
        admins.map(|admin| format!("http://{admin}")).collect()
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

    /// The state that Raft itself reports, without raftadmin.
    pub async fn raft_status(&self, id: &str) -> Value {
        let url = format!("http://{}/words", self.running[id].control);
        let response = self.http.get(url).send().await.unwrap();
        response.json().await.unwrap()
    }

    /// Sets the faults and the load of a node. Disables everything that is not named.
    pub async fn switch(&self, id: &str, switches: Value) {
        let url = format!("http://{}/switches", self.running[id].control);
        let request = self.http.post(url).json(&switches);
        assert!(request.send().await.unwrap().status().is_success());
    }

    /// Makes the leader write this many entries per second.
    pub async fn load(&self, per_second: u32) {
        for id in self.running.keys() {
            self.switch(id, json!({ "per_second": per_second })).await;
        }
    }
}
