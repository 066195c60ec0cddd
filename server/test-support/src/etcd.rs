//! Real etcd clusters on free loopback ports. Independent of the driver.

pub mod driving;
mod faults;
mod grpc;
mod partition;
mod queries;
pub mod received;
mod restore;

use std::{
    net::TcpListener,
    path::{Path, PathBuf},
    time::Duration,
};

pub use grpc::with_grpc;
pub use partition::NetworkPartition;
use partition::PeerProxy;
pub use queries::{ListedEtcdMember, Load, Root, hex};
pub use quorate_test_base::process::Process;
use quorate_test_base::{ports, tools, wait};
pub use restore::Restore;
pub(crate) use restore::run;
use serde_json::json;

pub use crate::link::Cut;

/// Cluster and member IDs follow from this token and the peer addresses.
const CLUSTER_TOKEN: &str = "quorate";

/// The options of a test cluster.
#[derive(Clone, Debug)]
pub struct Shape {
    pub version: Version,
    pub voters: usize,
    /// Adds one learner.
    pub learner: bool,
    /// Puts a proxy in front of every peer address, so that tests can partition members.
    pub has_peer_proxies: bool,
    /// More command-line options for every member. `{name}` stands for the member's name.
    pub options: Vec<String>,
    /// `http` or `https` for clients. `options` contains the certificates.
    pub scheme: &'static str,
    /// The same for peers. `https` works only without peer proxies.
    pub peer_scheme: &'static str,
    /// The client certificate and key of the test.
    pub identity: Option<String>,
    /// Starts members without `--name` and with the default ports, each on its own loopback
    /// address.
    pub by_default: bool,
    /// The loopback addresses of the first members, so that clusters can share hosts. All other members are on
    /// 127.0.0.1.
    pub hosts: Vec<String>,
    /// A folder with a folder for the data of each member, instead of the cluster's own. Tests mount file
    /// systems there.
    pub disks: Option<PathBuf>,
}

impl Default for Shape {
    fn default() -> Self {
        Self {
            version: Version::V3_6,
            voters: 3,
            learner: false,
            has_peer_proxies: true,
            options: Vec::new(),
            scheme: "http",
            peer_scheme: "http",
            identity: None,
            by_default: false,
            hosts: Vec::new(),
            disks: None,
        }
    }
}

pub struct Node {
    pub name: String,
    /// The client address.
    pub client: String,
    /// The peer address, or that of its proxy.
    pub peer: String,
    /// Hexadecimal; empty until it runs.
    pub id: String,
    pub process: Process,
    listens: String,
    /// The peer address before it moved.
    previous_address: Option<String>,
    peer_proxy: Option<PeerProxy>,
    data: PathBuf,
}

/// A running cluster. Its processes stop when it is dropped.
pub struct Cluster {
    pub nodes: Vec<Node>,
    pub shape: Shape,
    pub network: NetworkPartition,
    /// The user of all calls while authentication is enabled.
    pub root: Option<Root>,
    program: PathBuf,
    dir: tempfile::TempDir,
    http: reqwest::Client,
}

/// Starts a cluster and waits until it accepts changes.
pub async fn start(shape: Shape) -> Cluster {
    Cluster::form(shape.version.program(), shape).await
}

impl Cluster {
    async fn form(program: PathBuf, shape: Shape) -> Self {
        let mut http = crate::http_client()
            .tls_danger_accept_invalid_certs(true)
            .timeout(Duration::from_secs(10));
        if let Some(identity) = &shape.identity {
            http = http.identity(reqwest::Identity::from_pem(identity.as_bytes()).unwrap());
        }
        let http = http.build().unwrap();
        let mut cluster = Self {
            nodes: Vec::new(),
            shape,
            network: NetworkPartition::default(),
            root: None,
            program,
            dir: tempfile::tempdir().unwrap(),
            http,
        };
        for number in 1..=cluster.shape.voters {
            let node = cluster.new_node(&format!("n{number}")).await;
            cluster.nodes.push(node);
        }
        let all = cluster.peers();
        for at in 0..cluster.nodes.len() {
            let arguments = cluster.arguments(&cluster.nodes[at], &all, "new");
            cluster.nodes[at].process.start(&arguments);
        }
        cluster
            .until("all voters name a leader", 30, async |cluster| {
                cluster.leader().await.is_some()
            })
            .await;
        for at in 0..cluster.nodes.len() {
            // A majority can elect a leader before the last member listens.
            let responds =
                async |cluster: &Self| cluster.status(&cluster.nodes[at].name).await.is_some();
            cluster.until("the member responds", 30, responds).await;
            cluster.read_id(at).await;
        }
        cluster.accepts_changes().await;
        if cluster.shape.learner {
            let name = format!("n{}", cluster.nodes.len() + 1);
            cluster.add_learner(&name).await;
        }
        cluster
    }

    async fn new_node(&self, name: &str) -> Node {
        let (client, listens) = if self.shape.by_default {
            let host = free_host();
            (format!("{host}:2379"), format!("{host}:2380"))
        } else {
            // The command that Quorate prints for a new member keeps the distance between these ports.

            let port = ports::reserve_consecutive(2);
            let host = self.shape.hosts.get(self.nodes.len());
            let host = host.map_or("127.0.0.1", String::as_str);
            (format!("{host}:{port}"), format!("{host}:{}", port + 1))
        };
        let peer_proxy = if self.shape.has_peer_proxies {
            Some(self.network.peer_proxy(listens.clone()).await)
        } else {
            None
        };
        let open = format!("{}://{listens}", self.shape.peer_scheme);
        Node {
            name: name.to_owned(),
            client: format!("{}://{client}", self.shape.scheme),
            peer: peer_proxy
                .as_ref()
                .map_or(open.clone(), |peer_proxy| peer_proxy.address.clone()),
            id: String::new(),
            process: Process::new(&self.program, self.dir.path().join(format!("{name}.log"))),
            listens: open,
            previous_address: None,
            peer_proxy,
            data: match &self.shape.disks {
                Some(disks) => disks.join(name).join("data"),
                None => self.dir.path().join(name),
            },
        }
    }

    fn peers(&self) -> String {
        let rows = self
            .nodes
            .iter()
            .map(|node| format!("{}={}", node.name, node.peer));
        rows.collect::<Vec<_>>().join(",")
    }

    fn arguments(&self, node: &Node, all: &str, state: &str) -> Vec<String> {
        let pairs = [
            ("--name", node.name.as_str()),
            ("--data-dir", node.data.to_str().unwrap()),
            ("--listen-client-urls", &node.client),
            ("--advertise-client-urls", &node.client),
            ("--listen-peer-urls", &node.listens),
            ("--initial-advertise-peer-urls", &node.peer),
            ("--initial-cluster", all),
            ("--initial-cluster-state", state),
            ("--initial-cluster-token", CLUSTER_TOKEN),
            ("--logger", "zap"),
        ];
        let named = format!("{}={}", node.name, node.peer);
        let unnamed = all.replace(&named, &format!("default={}", node.peer));
        let own = pairs
            .into_iter()
            .filter(|(name, _)| !(self.shape.by_default && *name == "--name"))
            .map(|(name, value)| match name {
                "--initial-cluster" if self.shape.by_default => (name, unnamed.as_str()),
                _ => (name, value),
            })
            .flat_map(|(name, value)| [name.to_owned(), value.to_owned()]);
        let options = self.shape.options.iter();
        own.chain(options.map(|option| option.replace("{name}", &node.name)))
            .collect()
    }

    async fn read_id(&mut self, at: usize) {
        let node = &self.nodes[at];
        let (status, response) = self.call(&node.name, "maintenance/status", json!({})).await;
        assert_eq!(status, 200, "{response}");
        let id = hex(&response["header"]["member_id"]);
        if let Some(peer_proxy) = &self.nodes[at].peer_proxy {
            peer_proxy.set_owner(&id);
        }
        self.nodes[at].id = id;
    }

    /// Waits until etcd accepts changes, which takes some seconds after a start. Adding an existing
    /// address changes nothing and shows when it is ready.
    pub async fn accepts_changes(&self) {
        let taken = json!({ "peerURLs": [self.nodes[0].peer] });
        self.until("etcd takes changes", 30, async |cluster| {
            let Some(leader) = cluster.leader().await else {
                return false;
            };
            let (_, response) = cluster
                .call(&leader, "cluster/member/add", taken.clone())
                .await;
            response["message"]
                .as_str()
                .is_some_and(|text| text.contains("already exists"))
        })
        .await;
    }

    /// Adds a learner, starts it and returns its id when it responds.
    pub async fn add_learner(&mut self, name: &str) -> String {
        let node = self.new_member(name).await;
        let leader = self.settled_leader().await;
        let body = json!({ "peerURLs": [node], "isLearner": true });
        let (status, response) = self.call(&leader, "cluster/member/add", body).await;
        assert_eq!(status, 200, "{response}");
        let id = self.start_new_member(name).await;
        // The others learn its name and client address from the log.
        self.wait_until_applied(name).await;
        id
    }

    /// Creates a node that is neither a member nor running. Returns its peer address.
    pub async fn new_member(&mut self, name: &str) -> String {
        let node = self.new_node(name).await;
        let peer = node.peer.clone();
        self.nodes.push(node);
        peer
    }

    /// Gives a stopped node the name that a printed command has chosen for it.
    pub fn rename(&mut self, name: &str, new_name: &str) {
        let data = self.dir.path().join(new_name);
        let mut others = self.nodes.iter().filter(|node| node.name != name);
        let is_taken = others.any(|node| node.name == new_name);
        assert!(!is_taken, "{new_name} was a member before");
        let node = self.node_mut(name);
        (node.name, node.data) = (new_name.to_owned(), data);
    }

    /// Starts a node that was added to the cluster and returns its id when it responds.
    pub async fn start_new_member(&mut self, name: &str) -> String {
        self.wait_until_listed(&self.node(name).peer).await;
        let all = self.peers();
        let at = self.at(name);
        let arguments = self.arguments(&self.nodes[at], &all, "existing");
        self.nodes[at].process.start(&arguments);
        self.until("the new member responds", 30, async |cluster| {
            cluster.status(name).await.is_some()
        })
        .await;
        self.read_id(at).await;
        self.nodes[at].id.clone()
    }

    /// A new member gets the member list from any peer, and exits if it is not in that list yet.
    async fn wait_until_listed(&self, peer: &str) {
        for node in self.nodes.iter().filter(|node| node.process.can_respond()) {
            let is_ready = async |cluster: &Self| {
                let status = cluster.status(&node.name).await.unwrap_or_default();
                // A member that is removed or cut off never gets the change.
                if !status["leader"].is_string() {
                    return true;
                }
                let (_, list) = cluster
                    .call(&node.name, "cluster/member/list", json!({}))
                    .await;
                // Learners do not serve the list.
                let rows = list["members"].as_array();
                rows.is_none_or(|rows| rows.iter().any(|row| row["peerURLs"][0] == peer))
            };
            self.until("all list the new member", 60, is_ready).await;
        }
    }

    /// Starts a new member with a shell command, as an operator would. Adds the options that the command
    /// leaves to the operator.
    pub fn start_manually(&mut self, name: &str, command: &str) {
        let rest = command.strip_prefix("etcd ").expect("a command for etcd");
        let node = self.node(name);
        let mut arguments = vec![
            "-c".to_owned(),
            format!("exec \"$0\" {rest} \"$@\""),
            self.program.display().to_string(),
            format!("--data-dir={}", node.data.display()),
            format!("--listen-client-urls={}", node.client),
        ];
        let options = self.shape.options.iter();
        arguments.extend(options.map(|option| option.replace("{name}", name)));
        let log = self.dir.path().join(format!("{name}.log"));
        let mut shell = Process::new(Path::new("/bin/sh"), log);
        shell.start(&arguments);
        self.node_mut(name).process = shell;
    }

    /// Restarts a killed member with its data.
    pub fn restart(&mut self, name: &str) {
        let all = self.peers();
        let at = self.at(name);
        let arguments = self.arguments(&self.nodes[at], &all, "existing");
        self.nodes[at].process.start(&arguments);
    }

    pub fn at(&self, name: &str) -> usize {
        let found = self.nodes.iter().position(|node| node.name == name);
        found.unwrap_or_else(|| panic!("no node {name}"))
    }

    pub fn node(&self, name: &str) -> &Node {
        &self.nodes[self.at(name)]
    }

    pub fn node_mut(&mut self, name: &str) -> &mut Node {
        let at = self.at(name);
        &mut self.nodes[at]
    }

    pub fn id(&self, name: &str) -> String {
        self.node(name).id.clone()
    }

    /// Partitions a member from the others; clients still reach it.
    pub fn partition(&self, name: &str) {
        self.network.cut(&self.node(name).id);
    }

    /// Polls a condition every 50 ms and fails the test after `seconds`.
    pub async fn until(&self, what: &str, seconds: u64, holds: impl AsyncFn(&Self) -> bool) {
        let poll = async || holds(self).await.then_some(()).ok_or(());
        if wait::try_for_ok(what, seconds, poll).await.is_err() {
            let logs = self.nodes.iter().map(|node| tail(&node.process.log()));
            let logs: Vec<String> = logs.collect();
            panic!("timed out: {what}\n{}", logs.join("\n---\n"));
        }
    }

    pub fn dir(&self) -> &Path {
        self.dir.path()
    }
}

fn tail(text: &str) -> String {
    let lines: Vec<&str> = text.lines().collect();
    lines[lines.len().saturating_sub(12)..].join("\n")
}

/// A loopback address that no other test uses, for members with the default ports.
pub fn free_host() -> String {
    // Only the number matters: it is unique among the running tests.
    let [high, low] = ports::reserve().to_be_bytes();
    let host = format!("127.100.{high}.{low}");
    for port in [2379, 2380] {
        let is_free = TcpListener::bind((host.as_str(), port)).is_ok();
        assert!(is_free, "{host}:{port} is in use: stop the local etcd");
    }
    host
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Version {
    V3_4,
    V3_5,
    V3_6,
    V3_7,
}

impl Version {
    /// The path of the server.
    #[must_use]
    pub fn program(self) -> PathBuf {
        tools::path(match self {
            Self::V3_4 => "etcd-3.4",
            Self::V3_5 => "etcd-3.5",
            Self::V3_6 => "etcd-3.6",
            Self::V3_7 => "etcd-3.7",
        })
    }

    /// The path of an `etcdctl` that works with this version.
    #[must_use]
    pub fn etcdctl(self) -> PathBuf {
        tools::path(match self {
            Self::V3_4 => "etcdctl-3.4",
            Self::V3_5 | Self::V3_6 | Self::V3_7 => "etcdctl",
        })
    }
}
