//! Gives a cluster another history: a forced recovery, or a restore.

use std::fs;

use bytes::Bytes;
use serde_json::json;

use super::{Cluster, Seal};

impl Cluster {
    /// Restarts a node with a `peers.json` that makes it the only voter, and waits until it leads. The
    /// other nodes keep their data.
    pub async fn recover_alone(&mut self, id: &str) {
        let node = self.node_mut(id);
        node.stop().await;
        let peers = json!([{ "id": node.raft_id(), "address": node.cluster, "non_voter": false }]);
        fs::write(node.data_dir().join("raft/peers.json"), peers.to_string()).unwrap();
        self.start_unsealed(id).await;
        let leads = async |it: &Self| it.health(id).await == Some(200);
        self.until("the recovered node leads", 90, leads).await;
    }

    /// Starts a stopped node with its data, and waits until it is unsealed.
    pub async fn start_unsealed(&mut self, id: &str) {
        self.node_mut(id).start();
        if self.shape.seal == Seal::Shamir {
            self.unseal(id).await;
        }
        let is_unsealed = async |it: &Self| matches!(it.health(id).await, Some(200 | 429));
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
