//! The cluster of the Go example: three hosts with many groups and one spare host, each a process.

pub mod driving;
pub mod fake_hosts;

use std::{
    collections::BTreeMap,
    fs::{self, File},
    io::{BufRead, BufReader},
    process::{Child, ChildStdin, Stdio},
};

use quorate_test_base::{ports, process, tools};
use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;
use tempfile::TempDir;

pub const TOKEN: &str = "a-token-for-tests";

struct Host {
    origin: String,
    pid: Pid,
}

pub struct Hosts {
    pub dir: TempDir,
    /// The number of groups.
    pub groups: u32,
    hosts: BTreeMap<String, Host>,
    pub http: reqwest::Client,
    child: Child,
    stdin: Option<ChildStdin>,
}

impl Hosts {
    /// `host-1` to `host-3` run all groups, `host-4` none.
    pub fn start(groups: u32) -> Self {
        let dir = TempDir::new().unwrap();
        let log = dir.path().join("hosts.log");
        let mut command = process::command(tools::path("dragonboat-node"));
        command
            .args(["cluster", "--rtt", "40", "--registry"])
            .args(["--port", &ports::reserve_consecutive(8).to_string()])
            .args(["--groups", &groups.to_string(), "--dir"])
            .arg(dir.path())
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(File::create(&log).unwrap());
        let mut child = process::spawn(command);
        let lines = BufReader::new(child.stdout.take().unwrap()).lines();
        let hosts: BTreeMap<String, Host> =
            lines.take(4).map(|line| host(&line.unwrap())).collect();
        let errors = || fs::read_to_string(&log).unwrap();
        assert_eq!(hosts.len(), 4, "the hosts did not start: {}", errors());
        Self {
            dir,
            groups,
            hosts,
            http: crate::http_client().build().unwrap(),
            stdin: child.stdin.take(),
            child,
        }
    }

    pub fn origin(&self, name: &str) -> String {
        self.hosts[name].origin.clone()
    }

    pub fn signal(&self, name: &str, signal: Signal) {
        kill_process(self.hosts[name].pid, signal).unwrap();
    }

    /// Calls a test hook of one host, which controls Dragonboat directly and bypasses the agent.
    pub async fn switch(&self, name: &str, switch: &str) -> Value {
        let url = format!("{}/switches/{switch}", self.hosts[name].origin);
        let response = self.http.get(url).send().await.unwrap();
        let status = response.status();
        let text = response.text().await.unwrap();
        assert!(status.is_success(), "{switch} at {name}: {text}");
        serde_json::from_str(&text).unwrap()
    }

    /// The state of the first group as Dragonboat reports it.
    pub async fn raft_status(&self, name: &str) -> Value {
        self.switch(name, "truth?shard=1").await
    }
}

/// `host-1  http://127.0.0.1:43117  raft 127.0.0.1:38561  pid 4711`
fn host(line: &str) -> (String, Host) {
    let fields: Vec<&str> = line.split_whitespace().collect();
    let pid = Pid::from_raw(fields[5].parse().unwrap()).unwrap();
    let origin = fields[1].to_owned();
    (fields[0].to_owned(), Host { origin, pid })
}

impl Drop for Hosts {
    fn drop(&mut self) {
        for host in self.hosts.values() {
            let _ = kill_process(host.pid, Signal::CONT);
        }
        // The hosts stop with their parent process, which stops when its input closes.
        drop(self.stdin.take());
        let _ = self.child.wait();
    }
}
