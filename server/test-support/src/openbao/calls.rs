//! API calls to the nodes of a test cluster, without the driver.

use std::time::Duration;

use quorate_test_base::wait;
use serde_json::{Value, json};

use super::Cluster;

impl Cluster {
    /// Creates a token with these policies and the default one.
    pub async fn token(&self, policies: &[&str]) -> String {
        self.create_token(json!({ "policies": policies })).await
    }

    /// Creates a token with these policies only. It cannot write to its cubbyhole.
    pub async fn token_without_default_policy(&self, policies: &[&str]) -> String {
        let body = json!({ "policies": policies, "no_default_policy": true });
        self.create_token(body).await
    }

    pub async fn create_token(&self, body: Value) -> String {
        let leader = self.leader().await.unwrap();
        let (status, response) = self.put(&leader, "auth/token/create", body).await;
        assert_eq!(status, 200, "{response}");
        // A standby that serves reads rejects a token that it has not applied yet.
        self.wait_until_applied(&leader).await;
        response["auth"]["client_token"]
            .as_str()
            .unwrap()
            .to_owned()
    }

    /// Waits until every running member has applied what the leader has. They must be unsealed and reach it.
    pub async fn wait_until_applied(&self, leader: &str) {
        let (index, members) = wait::for_some("the leader's index", 60, async || {
            let index = self.applied_index(leader).await?;
            let members = self.members(leader).await;
            (!members.is_empty()).then_some((index, members))
        })
        .await;
        for node in &self.nodes {
            if node.runs() && members.iter().any(|(id, _)| *id == node.id) {
                let what = format!("{} applies entry {index}", node.id);
                let has_applied = async || self.applied_index(&node.id).await >= Some(index);
                wait::until(&what, 90, has_applied).await;
            }
        }
    }

    /// A standby does not forward this call.
    async fn applied_index(&self, id: &str) -> Option<u64> {
        let (_, status) = self.get(id, "sys/leader").await;
        status["raft_applied_index"].as_u64()
    }

    /// The node that claims leadership and is in its own member list.
    pub async fn leader(&self) -> Option<String> {
        for node in self.nodes.iter().filter(|node| node.runs()) {
            let claim = self.get_at(&node.api, "sys/leader").await;
            if claim.is_some_and(|(_, status)| status["is_self"] == true)
                && self
                    .members(&node.id)
                    .await
                    .iter()
                    .any(|(id, _)| *id == node.id)
            {
                return Some(node.id.clone());
            }
        }
        None
    }

    /// (id, votes) as the node reports them. The name in the test stands for a node's present UUID.
    pub async fn members(&self, id: &str) -> Vec<(String, bool)> {
        let (_, body) = self.get(id, "sys/storage/raft/configuration").await;
        let servers = body["data"]["config"]["servers"]
            .as_array()
            .cloned()
            .unwrap_or_default();
        servers
            .iter()
            .map(|server| {
                let id = server["node_id"].as_str().unwrap();
                let node = self.nodes.iter().find(|node| node.raft_id() == id);
                (
                    node.map_or(id, |node| &node.id).to_owned(),
                    server["voter"] == true,
                )
            })
            .collect()
    }

    /// The status code of `sys/health`; `None` without a response.
    pub async fn health(&self, id: &str) -> Option<u16> {
        self.get_at(&self.node(id).api, "sys/health")
            .await
            .map(|(status, _)| status)
    }

    /// Reads with the root token. Returns status 0 without a response.
    pub async fn get(&self, id: &str, path: &str) -> (u16, Value) {
        self.get_at(&self.node(id).api, path)
            .await
            .unwrap_or((0, Value::Null))
    }

    /// Writes with the root token. Returns status 0 without a response.
    pub async fn put(&self, id: &str, path: &str, body: Value) -> (u16, Value) {
        let url = format!("{}/v1/{path}", self.node(id).api);
        let request = self
            .http
            .put(url)
            .header("X-Vault-Token", &self.root)
            .json(&body);
        read(request).await.unwrap_or((0, Value::Null))
    }

    async fn get_at(&self, api: &str, path: &str) -> Option<(u16, Value)> {
        let request = self.http.get(format!("{api}/v1/{path}"));
        let request = request.timeout(Duration::from_secs(2));
        read(request.header("X-Vault-Token", &self.root)).await
    }

    /// Stores `count` values of `size` bytes each. OpenBao encrypts them, so they do not compress.
    pub async fn fill(&self, count: usize, size: usize) {
        let leader = self.leader().await.expect("a leader to write to");
        let _ = self
            .put(&leader, "sys/mounts/filled", json!({ "type": "kv" }))
            .await;
        for number in 0..count {
            let value = "x".repeat(size);
            let path = format!("filled/value-{number}");
            let (status, text) = self.put(&leader, &path, json!({ "value": value })).await;
            assert_eq!(status, 204, "{text}");
        }
    }

    /// Writes continuously, some hundred entries per second, until the handle is dropped.
    pub async fn load(&self, writers: usize) -> Load {
        let leader = self.leader().await.expect("a leader to write to");
        let _ = self
            .put(&leader, "sys/mounts/load", json!({ "type": "kv" }))
            .await;
        let tasks = (0..writers)
            .map(|writer| {
                let url = format!("{}/v1/load/key-{writer}", self.node(&leader).api);
                let http = self.http.clone();
                let root = self.root.clone();
                tokio::spawn(async move {
                    for count in 0_u64.. {
                        let body = json!({ "value": count });
                        let request = http.put(&url).header("X-Vault-Token", &root).json(&body);
                        let _ = request.send().await;
                    }
                })
            })
            .collect();
        Load { tasks }
    }
}

/// Stops its writers when dropped.
pub struct Load {
    tasks: Vec<tokio::task::JoinHandle<()>>,
}

impl Drop for Load {
    fn drop(&mut self) {
        self.tasks.iter().for_each(tokio::task::JoinHandle::abort);
    }
}

async fn read(request: reqwest::RequestBuilder) -> Option<(u16, Value)> {
    let answer = request.send().await.ok()?;
    let status = answer.status().as_u16();
    let body = answer.bytes().await.ok()?;
    Some((status, serde_json::from_slice(&body).unwrap_or(Value::Null)))
}
