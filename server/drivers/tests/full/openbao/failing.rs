//! OpenBao nodes that fail: partitioned by proxies, stopped or killed.

use std::{path::Path, sync::Arc};

use quorate_driver_api::Driver;
use quorate_drivers::{ConnectionSettings, connect};
use quorate_model::Action;
use quorate_test_support::openbao::{Cluster, Shape, driving::connection};
use serde_json::json;
use tempfile::TempDir;

use crate::{
    failure,
    test_cluster::{Fault, RaftStatus, TestCluster},
};

struct FaultyCluster {
    cluster: Cluster,
    driver: Arc<dyn Driver>,
    dir: TempDir,
}

impl TestCluster for FaultyCluster {
    const TRANSIENT_REFUSALS: &'static [&'static str] =
        &["leader-unknown", "no-leader", "refused-by-backend"];

    fn driver(&self) -> &Arc<dyn Driver> {
        &self.driver
    }

    fn dir(&self) -> &Path {
        self.dir.path()
    }

    async fn fail(&mut self, member: &str, fault: Fault) {
        match fault {
            Fault::CutOff => self.cluster.network.as_ref().unwrap().cut(member),
            Fault::Frozen => self.cluster.node(member).freeze(),
            Fault::Killed => self.cluster.node_mut(member).kill(),
        }
    }

    async fn repair(&mut self) {
        self.cluster.network.as_ref().unwrap().repair();
        for node in &mut self.cluster.nodes {
            if node.runs() {
                node.thaw()
            } else {
                node.start()
            }
        }
    }

    async fn raft_status(&self, member: &str) -> Option<RaftStatus> {
        let (status, leader_status) = self.cluster.get(member, "sys/leader").await;
        if status != 200 {
            return None;
        }
        let mut members = self.cluster.members(member).await;
        members.sort();
        let path = "sys/storage/raft/configuration";
        let (_, configuration) = self.cluster.get(member, path).await;
        let servers = &configuration["data"]["config"]["servers"];
        let mut servers = servers.as_array()?.iter();
        // `sys/leader` still names a leader after Raft lost it.
        let leader = servers.find(|server| server["leader"] == true);
        let leader = leader.and_then(|server| Some(server["node_id"].as_str()?.to_owned()));
        Some(RaftStatus {
            members,
            leader,
            last_index: leader_status["raft_committed_index"].as_u64().unwrap_or(0),
            applied_index: leader_status["raft_applied_index"].as_u64().unwrap_or(0),
        })
    }

    async fn write(&self, leader: &str, entries: u64) {
        let mount = json!({ "type": "kv" });
        let _ = self.cluster.put(leader, "sys/mounts/written", mount).await;
        for number in 0..entries {
            let path = format!("written/value-{}", number % 10);
            let value = json!({ "value": number });
            // A standby forwards writes, but only while there is a leader.
            self.cluster
                .until("it is written", 60, async |cluster| {
                    let written = cluster.put(leader, &path, value.clone()).await;
                    matches!(written.0, 200..300)
                })
                .await;
        }
    }

    async fn new_member(&mut self) -> Action {
        Action::AddLearner {
            address: self.cluster.fresh_without_retry_join("n4").await,
            member: None,
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn openbao_verbs_survive_partitioned_member() {
    run_verbs_with_fault(Fault::CutOff).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn openbao_verbs_survive_frozen_member() {
    run_verbs_with_fault(Fault::Frozen).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn openbao_verbs_survive_dead_member() {
    run_verbs_with_fault(Fault::Killed).await;
}

async fn run_verbs_with_fault(fault: Fault) {
    failure::run_verbs_with_failing_member(fault, start_cluster).await;
}

async fn start_cluster() -> FaultyCluster {
    let shape = Shape {
        learners: 0,
        ..Shape::default()
    };
    let cluster = Cluster::start_partitionable(shape).await;
    let seeds = cluster.nodes.iter().map(|node| node.api.clone()).collect();
    let connection = ConnectionSettings {
        seeds,
        ..connection(&cluster)
    };
    FaultyCluster {
        driver: connect(connection).unwrap(),
        dir: tempfile::tempdir().unwrap(),
        cluster,
    }
}
