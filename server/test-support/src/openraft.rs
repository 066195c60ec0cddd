//! Several nodes in one process, over real HTTP on loopback.

pub mod driving;
pub mod processes;

use std::{collections::BTreeMap, future::Future, path::PathBuf, time::Duration};

use openraft::BasicNode;
use quorate_agent_openraft::{
    Refusal,
    wire::{ChangeRequest, GroupView, Receipt, Verb},
};
use quorate_demo::node::{Node, NodeError, NodeOptions};
use quorate_test_base::{ports, wait};
use serde_json::Value;
use tempfile::TempDir;

pub const TOKEN: &str = "a-token-for-tests";
const TIMEOUT: Duration = Duration::from_secs(60);

pub struct Cluster {
    pub dir: TempDir,
    pub cluster_id: String,
    pub nodes: BTreeMap<u64, Node>,
    pub http: reqwest::Client,
}

impl Cluster {
    /// `voters` voters from id 1 on, followed by `learners` learners.
    pub async fn start(voters: u64, learners: u64) -> Self {
        Self::start_as("c1", voters, learners).await
    }

    pub async fn start_as(cluster_id: &str, voters: u64, learners: u64) -> Self {
        let dir = TempDir::new().unwrap();
        std::fs::write(dir.path().join("token"), TOKEN).unwrap();
        let mut cluster = Self {
            dir,
            cluster_id: cluster_id.to_owned(),
            nodes: BTreeMap::new(),
            http: reqwest_client(),
        };
        for id in 1..=voters {
            cluster.first_start(id).await.unwrap();
        }
        let members: BTreeMap<u64, BasicNode> = cluster
            .nodes
            .iter()
            .map(|(id, node)| (*id, BasicNode::new(node.address.to_string())))
            .collect();
        cluster.nodes[&1].raft.initialize(members).await.unwrap();
        cluster.leader().await;
        for id in voters + 1..=voters + learners {
            cluster.first_start(id).await.unwrap();
            cluster.join(id).await;
        }
        // A majority can commit the membership before the other nodes have it.
        for id in cluster.nodes.keys() {
            wait::until("one membership", wait::DEFAULT, async || {
                cluster.view(*id).await.membership.revision == cluster.revision().await
            })
            .await;
        }
        cluster
    }

    pub fn first_start_options(&self, id: u64) -> NodeOptions {
        NodeOptions {
            dir: self.node_dir(id),
            listen: ([127, 0, 0, 1], ports::reserve()).into(),
            id,
            cluster_id: self.cluster_id.clone(),
            first_start: true,
            token_file: self.dir.path().join("token"),
            parent: None,
            agent: true,
        }
    }

    pub fn node_dir(&self, id: u64) -> PathBuf {
        self.dir.path().join(format!("node-{id}"))
    }

    pub async fn first_start(&mut self, id: u64) -> Result<(), NodeError> {
        let node = Node::start(&self.first_start_options(id)).await?;
        self.nodes.insert(id, node);
        Ok(())
    }

    /// Restarts a node with its data. Its files are released a moment after it stopped.
    pub async fn restart(&mut self, id: u64) {
        let options = NodeOptions {
            first_start: false,
            ..self.first_start_options(id)
        };
        let node = wait::for_some("the node starts again", wait::DEFAULT, async || {
            Node::start(&options).await.ok()
        })
        .await;
        self.nodes.insert(id, node);
    }

    pub async fn stop(&mut self, id: u64) {
        self.nodes.remove(&id).expect("it runs").stop().await;
    }

    pub async fn view(&self, id: u64) -> GroupView {
        self.nodes[&id].agent.view().await
    }

    /// The node with recent quorum evidence that a majority reports as leader.
    pub async fn leader(&self) -> u64 {
        wait::for_some("a leader", wait::DEFAULT, async || {
            for id in self.nodes.keys() {
                let view = self.view(*id).await;
                let fresh = view.quorum_evidence_ms.is_some_and(|age| age < 500);
                if view.claims_leadership && fresh && view.membership.committed {
                    return Some(*id);
                }
            }
            None
        })
        .await
    }

    /// A voter that is not the leader.
    pub async fn follower(&self) -> u64 {
        let leader = self.leader().await;
        let view = self.view(leader).await;
        let voters = &view.membership.configs[0];
        *self
            .nodes
            .keys()
            .find(|id| **id != leader && voters.contains(&format!("node-{id}")))
            .unwrap()
    }

    pub async fn revision(&self) -> String {
        let leader = self.leader().await;
        self.view(leader).await.membership.revision
    }

    pub async fn change(&self, action: Verb, member: &str) -> Result<Receipt, Refusal> {
        self.ask(action, Some(member), None).await
    }

    pub async fn add_learner(&self, id: u64) -> Result<Receipt, Refusal> {
        let address = format!("http://{}", self.nodes[&id].address);
        self.ask(Verb::AddLearner, None, Some(address)).await
    }

    /// Adds a learner. Retries while the reason for a rejection is temporary.
    pub async fn join(&self, id: u64) -> Receipt {
        carried_out(|| self.add_learner(id)).await
    }

    /// Carries out a valid change. Retries while the reason for a rejection is temporary.
    pub async fn carry_out(&self, action: Verb, member: &str) -> Receipt {
        carried_out(|| self.change(action, member)).await
    }

    pub async fn ask(
        &self,
        action: Verb,
        member: Option<&str>,
        address: Option<String>,
    ) -> Result<Receipt, Refusal> {
        let leader = self.leader().await;
        let request = ChangeRequest {
            action,
            member: member.map(str::to_owned),
            address,
            expected_revision: Some(self.view(leader).await.membership.revision),
        };
        self.nodes[&leader].agent.change(request).await
    }

    /// Sets the fault switches of one node.
    pub async fn fault(&self, id: u64, switches: Value) {
        self.post(id, "/demo/fault", switches).await;
    }

    async fn post(&self, id: u64, path: &str, body: Value) {
        let url = format!("http://{}{path}", self.nodes[&id].address);
        let sent = self
            .http
            .post(url)
            .bearer_auth(TOKEN)
            .json(&body)
            .send()
            .await;
        assert!(sent.unwrap().status().is_success(), "{path}");
    }

    pub async fn write(&self, key: &str, value: &str) {
        let leader = self.leader().await;
        let url = format!("http://{}/kv/{key}", self.nodes[&leader].address);
        let sent = self
            .http
            .put(url)
            .body(value.to_owned())
            .send()
            .await
            .unwrap();
        assert!(sent.status().is_success(), "{:?}", sent.text().await);
    }
}

/// Retries until all members of a busy machine have responded. A rejected change had no effect.
async fn carried_out<F: Future<Output = Result<Receipt, Refusal>>>(
    mut ask: impl FnMut() -> F,
) -> Receipt {
    const TEMPORARY: [&str; 7] = [
        "not-heard",
        "not-level",
        "majority-at-risk",
        "change-in-progress",
        "revision-moved",
        "not-leader",
        "no-quorum",
    ];
    let limit = wait::within(TIMEOUT);
    wait::for_ok("the change is accepted", limit, async || {
        match ask().await {
            Ok(receipt) => Ok(receipt),
            Err(refusal) if TEMPORARY.contains(&refusal.code) => Err(format!("{refusal:?}")),
            Err(refusal) => panic!("refused: {refusal:?}"),
        }
    })
    .await
}

fn reqwest_client() -> reqwest::Client {
    // Any client needs a TLS back end, even one that never uses it.
    crate::http_client().build().unwrap()
}

/// The error code of a rejection.
pub fn code(result: &Result<Receipt, Refusal>) -> &'static str {
    match result {
        Ok(receipt) => panic!("accepted: {receipt:?}"),
        Err(refusal) => refusal.code,
    }
}
