//! Changes while a node is partitioned, frozen or killed.

use std::{collections::BTreeMap, path::Path, sync::Arc};

use quorate_driver_api::Driver;
use quorate_model::Action;
use quorate_test_base::wait;
use quorate_test_support::{
    contract::checks::{claims, observe_until, report},
    raftadmin::{
        Nodes,
        driving::{
            TIMEOUT_SECONDS, assert_report_matches, id, leader, number, settled, start_three_voters,
        },
    },
};
use rustix::process::Signal;
use serde_json::{Value, json};

use crate::{
    failure,
    test_cluster::{Fault, RaftStatus, TestCluster},
};

struct FaultyCluster {
    nodes: Nodes,
    driver: Arc<dyn Driver>,
    cut: Option<String>,
    frozen: Option<String>,
    /// The addresses of dead nodes.
    dead: BTreeMap<String, String>,
}

impl FaultyCluster {
    /// Configures the partition on both sides, because each node drops only the messages that it sends.
    async fn switch(&self, per_second: u64) {
        let all: Vec<&String> = self.nodes.running.keys().collect();
        for member in all.iter().filter(|id| self.frozen.as_ref() != Some(**id)) {
            let dropped: Vec<&String> = match &self.cut {
                Some(cut) if cut == *member => {
                    all.iter().copied().filter(|id| *id != cut).collect()
                }
                Some(cut) => vec![cut],
                None => Vec::new(),
            };
            let switches = json!({ "cut": dropped, "per_second": per_second });
            self.nodes.switch(member, switches).await;
        }
    }
}

impl TestCluster for FaultyCluster {
    const TRANSIENT_REFUSALS: &'static [&'static str] = &[
        "no-leader",
        "not-leader",
        "leader-not-heard",
        "membership-changed",
        "busy",
        "transfer-in-progress",
        "snapshot-not-now",
    ];

    fn driver(&self) -> &Arc<dyn Driver> {
        &self.driver
    }

    fn dir(&self) -> &Path {
        self.nodes.dir.path()
    }

    async fn fail(&mut self, member: &str, fault: Fault) {
        match fault {
            Fault::CutOff => {
                self.cut = Some(member.to_owned());
                self.switch(0).await;
            }
            Fault::Frozen => {
                self.nodes.running[member].signal(Signal::STOP);
                self.frozen = Some(member.to_owned());
            }
            Fault::Killed => {
                self.frozen = None;
                let address = self.nodes.kill(member);
                self.dead.insert(member.to_owned(), address);
            }
        }
    }

    async fn repair(&mut self) {
        if let Some(frozen) = self.frozen.take() {
            self.nodes.running[&frozen].signal(Signal::CONT);
        }
        for (member, address) in std::mem::take(&mut self.dead) {
            self.nodes.restart(&member, &address);
        }
        self.cut = None;
        self.switch(0).await;
    }

    async fn raft_status(&self, member: &str) -> Option<RaftStatus> {
        if self.frozen.as_deref() == Some(member) || self.dead.contains_key(member) {
            return None;
        }
        let status = self.nodes.raft_status(member).await;
        let servers = status["servers"].as_array().cloned().unwrap_or_default();
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        let mut members: Vec<(String, bool)> = servers
            .iter()
            .map(|server| (text(&server["ID"]), server["Suffrage"] == 0))
            .collect();
        members.sort();
        Some(RaftStatus {
            members,
            leader: Some(text(&status["leader"])).filter(|leader| !leader.is_empty()),
            last_index: number(&status, "last_log_index"),
            applied_index: number(&status, "applied_index"),
        })
    }

    async fn write(&self, leader: &str, entries: u64) {
        let last_index =
            async |cluster: &Self| cluster.raft_status(leader).await.unwrap().last_index;
        let until = last_index(self).await + entries;
        self.switch(1000).await;
        let is_written = async || last_index(self).await >= until;
        let limit = wait::seconds(120).every_ms(20);
        wait::until("the entries are written", limit, is_written).await;
        self.switch(0).await;
    }

    async fn new_member(&mut self) -> Action {
        let address = self.nodes.new_member("d");
        Action::AddLearner {
            address,
            member: Some(id("d")),
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn raftadmin_verbs_survive_partitioned_member() {
    run_verbs_with_fault(Fault::CutOff).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn raftadmin_verbs_survive_frozen_member() {
    run_verbs_with_fault(Fault::Frozen).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn raftadmin_verbs_survive_dead_member() {
    run_verbs_with_fault(Fault::Killed).await;
}

async fn run_verbs_with_fault(fault: Fault) {
    failure::run_verbs_with_failing_member(fault, async || {
        let (nodes, driver) = start_three_voters().await;
        FaultyCluster {
            nodes,
            driver,
            cut: None,
            frozen: None,
            dead: BTreeMap::new(),
        }
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn finds_new_leader_after_leader_dies() {
    let (mut nodes, driver) = start_three_voters().await;
    let first = leader(&settled(&driver).await);
    let address = nodes.kill(&first);
    let observation = observe_until(
        &driver,
        "another leads",
        TIMEOUT_SECONDS,
        |observation| matches!(claims(observation)[..], [leader] if leader != first),
    )
    .await;
    assert!(!report(&observation, &first).answered());
    assert_eq!(observation.membership.unwrap().members.len(), 3);
    nodes.restart(&first, &address);
    settled(&driver).await;
    assert_report_matches(&driver, &nodes).await;
}
