//! OpenBao and Vault, by the method of the recovery. Most cases on OpenBao include a mistake.

mod login;
mod rebuild;
mod rejoin;
mod restore;
mod survivor;

use std::time::Duration;

use quorate_test_base::wait;
use quorate_test_support::openbao::{Cluster, Seal};
use serde_json::{Value, json};

use super::{
    cases,
    follow::{Administrator, Backups},
};
use crate::plans::machines::Openbao;

/// Long enough for autopilot to change a role, with the timings of these clusters.
const AUTOPILOT_ROUNDS: Duration = Duration::from_secs(5);

pub async fn start(seal: Seal, backups: Backups) -> Administrator<Openbao> {
    Administrator::start(Openbao::for_recovery("bao", seal).await, backups).await
}

impl Administrator<Openbao> {
    pub fn cluster(&mut self) -> &mut Cluster {
        &mut self.machines().cluster
    }

    /// The nodes that have begun to apply a snapshot from the API, once for each request.
    pub fn restores(&self) -> Vec<String> {
        let mut found = Vec::new();
        for node in &self.site.hooks.machines.cluster.nodes {
            let log = node.log();
            let lines = log
                .lines()
                .filter(|line| line.ends_with(": applying snapshot"));
            found.extend(lines.map(|_| node.id.clone()));
        }
        found
    }
}

/// Makes another node than this one lead.
async fn step_down(cluster: &Cluster, node: &str) {
    wait::for_some("another node leads", 90, async || {
        if cluster.leader().await? != node {
            return Some(());
        }
        cluster.put(node, "sys/step-down", json!({})).await;
        None
    })
    .await;
}

/// Fails unless the texts in `value` contain these words in lower case.
#[track_caller]
fn assert_mentions(value: &Value, words: &str) {
    let text = value.to_string().to_lowercase();
    assert!(text.contains(words), "no \"{words}\" in {value:#}");
}

/// What a preview warns of.
fn warnings(preview: &Value) -> Value {
    Value::from(vec![preview["checks"].clone(), preview["notes"].clone()])
}

async fn vault() -> Openbao {
    Openbao::for_recovery("vault", Seal::Shamir).await
}

#[tokio::test(flavor = "multi_thread")]
async fn vault_recovers_from_a_voter_and_grows() {
    cases::majority_is_lost(vault().await).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn vault_is_rebuilt_from_a_snapshot() {
    cases::all_machines_are_lost(vault().await).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn healthy_vault_goes_back_to_a_snapshot() {
    cases::healthy_cluster_goes_back(vault().await, Backups::Plain).await;
}
