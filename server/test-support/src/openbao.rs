//! Real OpenBao clusters on free loopback ports. Also runs other programs with the same
//! configuration format. Independent of the driver.

mod calls;
pub mod driving;
mod node;
mod partition;

use std::{
    fs,
    path::{Path, PathBuf},
    time::Duration,
};

use bytes::Bytes;
pub use calls::Load;
pub use node::{Node, Seal};
pub use partition::NetworkPartition;
use quorate_test_base::{tools, wait};
use serde_json::json;

pub use crate::link::Cut;

/// The minimal policy for Quorate, with the optional permission to restore.
pub const POLICY: &str = r#"
path "sys/storage/raft/configuration"           { capabilities = ["read"] }
path "sys/storage/raft/autopilot/state"         { capabilities = ["read"] }
path "sys/storage/raft/autopilot/configuration" { capabilities = ["read"] }
path "sys/storage/raft/snapshot"                { capabilities = ["read", "update"] }
path "sys/ha-status"                            { capabilities = ["read"] }
path "sys/metrics"                              { capabilities = ["read"] }
path "sys/storage/raft/promote"                 { capabilities = ["update"] }
path "sys/storage/raft/demote"                  { capabilities = ["update"] }
path "sys/storage/raft/remove-peer"             { capabilities = ["update"] }
path "sys/step-down"                            { capabilities = ["update", "sudo"] }
path "identity/entity/name/quorate-lock"        { capabilities = ["create", "read", "update", "delete"] }
"#;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NodeIds {
    Fixed,
    /// No `node_id` is set, so a node generates a UUID whenever it starts without data.
    Random,
}

/// The options of a test cluster.
#[derive(Clone, Debug)]
pub struct Shape {
    /// Another program instead of OpenBao.
    pub program: Option<PathBuf>,
    pub voters: usize,
    pub learners: usize,
    pub seal: Seal,
    /// How many keys unseal a node with a Shamir seal.
    pub threshold: usize,
    /// Each node lists the voters under `retry_join`, as the deployment guides do. If false, an empty
    /// node waits for a request to join.
    pub retry_join: bool,
    pub node_ids: NodeIds,
    /// If false, elections and autopilot are several times faster than by default.
    pub default_timing: bool,
    /// Members send their id in every response. OpenBao disables this by default.
    pub node_id_header: bool,
    /// More lines of the configuration file.
    pub options: String,
    /// For an API with TLS.
    pub certificate: Option<Certificate>,
    /// A folder with a folder for the data of each node, instead of the cluster's own. Tests mount file
    /// systems there.
    pub disks: Option<PathBuf>,
}

/// PEM files: the server certificate, its key, and the authority that signed it. In their paths, `{id}`
/// stands for the node's id.
#[derive(Clone, Debug)]
pub struct Certificate {
    pub certificate: PathBuf,
    pub key: PathBuf,
    pub authority: PathBuf,
}

impl Default for Shape {
    fn default() -> Self {
        Self {
            program: None,
            voters: 3,
            learners: 1,
            seal: Seal::Static,
            threshold: 1,
            retry_join: true,
            node_ids: NodeIds::Fixed,
            default_timing: false,
            node_id_header: false,
            options: String::new(),
            certificate: None,
            disks: None,
        }
    }
}

/// A running cluster. Its processes stop when it is dropped.
pub struct Cluster {
    pub nodes: Vec<Node>,
    pub root: String,
    /// A token with [`POLICY`] and the default policy.
    pub operator: String,
    pub shape: Shape,
    /// Present if the cluster was started with `start_partitionable`.
    pub network: Option<NetworkPartition>,
    /// For clusters with a Shamir seal.
    pub unseal_key: Option<String>,
    /// The other keys that a threshold above 1 needs.
    more_keys: Vec<String>,
    dir: PathBuf,
    http: reqwest::Client,
    _own_dir: Option<tempfile::TempDir>,
}

impl Cluster {
    /// Starts a cluster in a temporary directory.
    pub async fn start(shape: Shape) -> Self {
        Self::start_within(shape, None).await
    }

    /// Like `start`, with proxies between the nodes, so that tests can partition them.
    pub async fn start_partitionable(shape: Shape) -> Self {
        Self::start_within(shape, Some(NetworkPartition::default())).await
    }

    async fn start_within(shape: Shape, network: Option<NetworkPartition>) -> Self {
        let own = tempfile::tempdir().unwrap();
        let mut cluster = Self::create(own.path(), shape, network).await;
        cluster._own_dir = Some(own);
        cluster
    }

    /// Starts a cluster with its data in `dir`.
    pub async fn start_in(dir: &Path, shape: Shape) -> Self {
        Self::create(dir, shape, None).await
    }

    async fn create(dir: &Path, shape: Shape, network: Option<NetworkPartition>) -> Self {
        let program = shape.program.clone().unwrap_or_else(|| tools::path("bao"));
        let mut cluster = Self {
            nodes: Vec::new(),
            root: String::new(),
            operator: String::new(),
            shape,
            network,
            unseal_key: None,
            more_keys: Vec::new(),
            dir: dir.to_owned(),
            // Initialization cannot be repeated and may take long on a busy machine. All later
            // calls use a short timeout, because tests repeat them or expect them to fail.
            http: client(Duration::from_secs(120)),
            _own_dir: None,
        };
        cluster.form(&program).await;
        cluster.http = client(Duration::from_secs(10));
        cluster
    }

    async fn form(&mut self, program: &Path) {
        let voters = self.shape.voters;
        for number in 1..=voters + self.shape.learners {
            let mut node = Node::new(program, &self.dir, &format!("n{number}"), &self.shape);
            node.joins_as_learner = number > voters;
            let node = self.with_partition_proxy(node).await;
            self.nodes.push(node);
        }
        let mut addresses = self.join_addresses();
        addresses.truncate(voters);
        for node in &mut self.nodes {
            node.retry_join.clone_from(&addresses);
        }
        self.initialize().await;
    }

    fn join_addresses(&self) -> Vec<String> {
        let nodes = self.nodes.iter().filter(|_| self.shape.retry_join);
        nodes.map(|node| node.api.clone()).collect()
    }

    /// Replaces the cluster by a new one at the same addresses.
    pub async fn rebuild(&mut self) {
        for node in &mut self.nodes {
            node.stop().await;
            node.delete_data();
        }
        self.initialize().await;
    }

    /// Restarts the members one by one, so that all of them announce `address` as their API address.
    pub async fn advertise(&mut self, address: &str) {
        let ids: Vec<String> = self.nodes.iter().map(|node| node.id.clone()).collect();
        for id in &ids {
            let node = self.node_mut(id);
            node.stop().await;
            node.advertise(address);
            node.start();
            self.until("it answers and a leader is known", 60, async |cluster| {
                matches!(cluster.health(id).await, Some(200 | 429))
                    && cluster.leader().await.is_some()
            })
            .await;
        }
    }

    async fn initialize(&mut self) {
        let Shape {
            voters,
            learners,
            seal,
            threshold,
            default_timing,
            ..
        } = self.shape;
        for node in &mut self.nodes {
            node.start();
        }
        let shares = match seal {
            Seal::Static => json!({ "recovery_shares": 1, "recovery_threshold": 1 }),
            Seal::Shamir => json!({ "secret_shares": threshold, "secret_threshold": threshold }),
        };
        self.until("the first node answers", 60, async |cluster| {
            cluster.health("n1").await == Some(501)
        })
        .await;
        let (status, response) = self.put("n1", "sys/init", shares).await;
        assert_eq!(status, 200, "init: {response}");
        self.root = response["root_token"].as_str().unwrap().to_owned();
        if seal == Seal::Shamir {
            self.more_keys = serde_json::from_value(response["keys"].clone()).unwrap();
            self.unseal_key = self.more_keys.pop();
            self.unseal("n1").await;
        }
        self.until("n1 leads", 90, async |cluster| {
            cluster.health("n1").await == Some(200)
        })
        .await;
        self.join_others().await;
        if !default_timing {
            let quick = json!({ "server_stabilization_time": "1s" });
            let (status, text) = self
                .put("n1", "sys/storage/raft/autopilot/configuration", quick)
                .await;
            assert_eq!(status, 204, "{text}");
        }
        self.until("all voters vote", 60, async |cluster| {
            let members = cluster.members("n1").await;
            members.len() == voters + learners
                && members.iter().filter(|(_, voter)| *voter).count() == voters
        })
        .await;
        self.make_operator().await;
        self.until("autopilot is content", 90, async |cluster| {
            cluster
                .get("n1", "sys/storage/raft/autopilot/state")
                .await
                .1["data"]["healthy"]
                == true
        })
        .await;
    }

    async fn with_partition_proxy(&self, node: Node) -> Node {
        match &self.network {
            Some(network) => node.behind_proxy(network).await,
            None => node,
        }
    }

    async fn join_others(&self) {
        let leader = &self.node("n1").api;
        for node in self.nodes.iter().skip(1) {
            self.wait_for_response(&node.id).await;
            if node.retry_join.is_empty() {
                self.join(&node.id, leader, node.joins_as_learner).await;
            } else if self.shape.seal == Seal::Shamir {
                self.unseal(&node.id).await;
            }
        }
    }

    /// Joins a node without `retry_join` to the cluster, and unseals it.
    pub async fn join(&self, id: &str, leader: &str, learner: bool) {
        let mut join = json!({ "leader_api_addr": leader, "retry": true, "non_voter": learner });
        if let Some(files) = &self.shape.certificate {
            join["leader_ca_cert"] = json!(std::fs::read_to_string(&files.authority).unwrap());
        }
        let (status, text) = self.put(id, "sys/storage/raft/join", join).await;
        assert_eq!(status, 200, "{text}");
        if self.shape.seal == Seal::Shamir {
            self.unseal(id).await;
        }
    }

    async fn make_operator(&mut self) {
        let (status, text) = self
            .put(
                "n1",
                "sys/policies/acl/quorate",
                json!({ "policy": POLICY }),
            )
            .await;
        assert_eq!(status, 204, "{text}");
        self.operator = self.token(&["quorate"]).await;
    }

    /// The keys that unseal a node; none with a static seal.
    #[must_use]
    pub fn unseal_keys(&self) -> Vec<String> {
        let keys = self.more_keys.iter().chain(&self.unseal_key);
        keys.cloned().collect()
    }

    /// Sends the keys, and waits until the node reports that it is unsealed.
    pub async fn unseal(&self, id: &str) {
        assert!(self.unseal_key.is_some(), "only a Shamir seal has keys");
        for key in self.unseal_keys() {
            // A joining node that gets its key twice ignores `sys/step-down` until it restarts.
            self.until("sending the unseal key", 60, async |cluster| {
                cluster.put(id, "sys/unseal", json!({ "key": key })).await.0 == 200
            })
            .await;
        }
        self.until("unsealing", 60, async |cluster| {
            matches!(cluster.health(id).await, Some(200 | 429))
        })
        .await;
    }

    /// Installs an empty node like the others, and does not start it.
    pub async fn spare(&mut self, id: &str) -> &mut Node {
        let node = Node::new(&self.nodes[0].program, &self.dir, id, &self.shape);
        self.install(node).await
    }

    /// Starts an empty node and returns its API address. With `retry_join`, it joins once it is unsealed.
    pub async fn fresh(&mut self, id: &str) -> String {
        self.spare(id).await;
        self.start_spare(id).await
    }

    /// Like `fresh`, but the node waits for a request to join.
    pub async fn fresh_without_retry_join(&mut self, id: &str) -> String {
        self.spare(id).await.retry_join.clear();
        self.start_spare(id).await
    }

    /// Like `fresh`, with another seal.
    pub async fn fresh_with(&mut self, id: &str, seal: Seal) -> String {
        let shape = Shape {
            seal,
            ..self.shape.clone()
        };
        let node = Node::new(&self.nodes[0].program, &self.dir, id, &shape);
        self.install(node).await;
        self.start_spare(id).await
    }

    /// Like `fresh`, with the `node_id` of the node `original`, as on a cloned machine.
    pub async fn fresh_clone(&mut self, id: &str, original: &str) -> String {
        let node = Node::new(&self.nodes[0].program, &self.dir, id, &self.shape);
        self.install(node.with_node_id(original)).await;
        self.start_spare(id).await
    }

    async fn install(&mut self, mut node: Node) -> &mut Node {
        node.retry_join = self.join_addresses();
        let node = self.with_partition_proxy(node).await;
        self.nodes.push(node);
        self.nodes.last_mut().unwrap()
    }

    /// Returns its API address once it responds.
    pub async fn start_spare(&mut self, id: &str) -> String {
        self.node_mut(id).start();
        self.wait_for_response(id).await;
        self.node(id).api.clone()
    }

    pub async fn wait_for_response(&self, id: &str) {
        let responds = async |cluster: &Self| cluster.health(id).await.is_some();
        self.until("the node responds", 60, responds).await;
    }

    #[must_use]
    pub fn node(&self, id: &str) -> &Node {
        self.nodes
            .iter()
            .find(|node| node.id == id)
            .expect("no such node")
    }

    pub fn node_mut(&mut self, id: &str) -> &mut Node {
        self.nodes
            .iter_mut()
            .find(|node| node.id == id)
            .expect("no such node")
    }

    /// Polls a condition every 50 ms and fails the test after `seconds`.
    pub async fn until(&self, what: &str, seconds: u64, holds: impl AsyncFn(&Self) -> bool) {
        wait::until(what, seconds, async || holds(self).await).await;
    }
}

fn client(timeout: Duration) -> reqwest::Client {
    let client = crate::http_client()
        .tls_danger_accept_invalid_certs(true)
        .redirect(reqwest::redirect::Policy::none())
        .timeout(timeout);
    client.build().unwrap()
}

impl Cluster {
    /// Restarts a node with a `peers.json` that makes it the only voter, and waits until it leads. The
    /// other nodes keep their data.
    pub async fn recover_alone(&mut self, id: &str) {
        let node = self.node_mut(id);
        node.stop().await;
        let peers = json!([{ "id": node.raft_id(), "address": node.cluster, "non_voter": false }]);
        fs::write(node.data_dir().join("raft/peers.json"), peers.to_string()).unwrap();
        self.start_unsealed(id).await;
        let leads = async |cluster: &Self| cluster.health(id).await == Some(200);
        self.until("the recovered node leads", 90, leads).await;
    }

    /// Starts a stopped node with its data, and waits until it is unsealed.
    pub async fn start_unsealed(&mut self, id: &str) {
        self.node_mut(id).start();
        if self.shape.seal == Seal::Shamir {
            self.unseal(id).await;
        }
        let is_unsealed =
            async |cluster: &Self| matches!(cluster.health(id).await, Some(200 | 429));
        self.until("the node is unsealed", 60, is_unsealed).await;
    }

    /// A snapshot from the leader.
    pub async fn save_snapshot(&self) -> Bytes {
        let request = self.http.get(self.snapshot_url().await);
        let response = request.header("X-Vault-Token", &self.root).send().await;
        let response = response.unwrap().error_for_status().unwrap();
        response.bytes().await.unwrap()
    }

    /// Restores a snapshot into the running cluster. The data changes about 6 s after this returns.
    pub async fn restore_snapshot(&self, snapshot: Bytes) {
        let request = self.http.post(self.snapshot_url().await).body(snapshot);
        let response = request.header("X-Vault-Token", &self.root).send().await;
        assert_eq!(response.unwrap().status(), 204);
    }

    async fn snapshot_url(&self) -> String {
        let leader = self.leader().await.expect("a leader");
        format!("{}/v1/sys/storage/raft/snapshot", self.node(&leader).api)
    }
}
