//! Demo nodes that fail: partitioned by their own fault switches, stopped or killed.

use std::{path::Path, sync::Arc};

use quorate_driver_api::Driver;
use quorate_drivers::connect;
use quorate_model::Action;
use quorate_test_support::openraft::{driving::connection, processes::Processes};
use serde_json::json;

use crate::{
    failure,
    test_cluster::{Fault, RaftStatus, TestCluster},
};

struct FaultyCluster {
    nodes: Processes,
    driver: Arc<dyn Driver>,
    cut: Option<u64>,
}

fn name(id: u64) -> String {
    format!("node-{id}")
}

fn number(member: &str) -> u64 {
    member.strip_prefix("node-").unwrap().parse().unwrap()
}

impl TestCluster for FaultyCluster {
    const TRANSIENT_REFUSALS: &'static [&'static str] = &[
        "not-heard",
        "not-level",
        "majority-at-risk",
        "change-in-progress",
        "revision-moved",
        "not-leader",
        "no-leader",
        "no-quorum",
    ];

    fn driver(&self) -> &Arc<dyn Driver> {
        &self.driver
    }

    fn dir(&self) -> &Path {
        self.nodes.dir.path()
    }

    async fn fail(&mut self, member: &str, fault: Fault) {
        let id = number(member);
        match fault {
            // A node drops traffic in both directions with the members in this list.
            Fault::CutOff => {
                let others: Vec<String> = self
                    .nodes
                    .ids()
                    .filter(|other| *other != id)
                    .map(name)
                    .collect();
                self.nodes
                    .post(id, "demo/fault", json!({ "cut": others }))
                    .await;
                self.cut = Some(id);
            }
            Fault::Frozen => self.nodes.freeze(id),
            Fault::Killed => self.nodes.kill(id),
        }
    }

    async fn repair(&mut self) {
        self.nodes.revive().await;
        if let Some(cut) = self.cut.take() {
            self.nodes.post(cut, "demo/fault", json!({})).await;
        }
    }

    async fn raft_status(&self, member: &str) -> Option<RaftStatus> {
        let metrics = self.nodes.metrics(number(member)).await?;
        let membership = metrics.membership_config.membership();
        let votes = |id: u64| membership.voter_ids().any(|voter| voter == id);
        let ids = membership.nodes().map(|(id, _)| *id);
        Some(RaftStatus {
            members: ids.map(|id| (name(id), votes(id))).collect(),
            leader: metrics.current_leader.map(name),
            last_index: metrics.last_log_index.unwrap_or(0),
            applied_index: metrics.last_applied.map_or(0, |at| at.index),
        })
    }

    async fn write(&self, leader: &str, entries: u64) {
        self.nodes.write(number(leader), entries).await;
    }

    async fn new_member(&mut self) -> Action {
        self.nodes.first_start(4).await;
        Action::AddLearner {
            address: self.nodes.url(4),
            member: None,
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn openraft_verbs_survive_partitioned_member() {
    run_verbs_with_fault(Fault::CutOff).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn openraft_verbs_survive_frozen_member() {
    run_verbs_with_fault(Fault::Frozen).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn openraft_verbs_survive_dead_member() {
    run_verbs_with_fault(Fault::Killed).await;
}

async fn run_verbs_with_fault(fault: Fault) {
    failure::run_verbs_with_failing_member(fault, async || {
        let nodes = Processes::start(3).await;
        let driver = connect(connection(vec![nodes.url(1), nodes.url(2)])).unwrap();
        FaultyCluster {
            nodes,
            driver,
            cut: None,
        }
    })
    .await;
}
