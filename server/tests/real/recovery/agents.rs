//! The example programs of the Go agents, with their own recovery commands. On Dragonboat, one
//! plan recovers all three groups.

use serde_json::json;

use super::{
    cases,
    follow::{Administrator, Backups, recovery},
};
use crate::plans::machines::{Dragonboat, HashicorpRaft};

#[tokio::test(flavor = "multi_thread")]
async fn hashicorp_raft_recovers_from_a_voter_and_grows() {
    cases::majority_is_lost(HashicorpRaft::new().await).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn hashicorp_raft_recovers_from_a_learner() {
    cases::only_a_learner_survives(HashicorpRaft::new().await).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn hashicorp_raft_is_rebuilt_from_a_scheduled_snapshot() {
    cases::all_machines_are_lost(HashicorpRaft::new().await).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn healthy_hashicorp_raft_goes_back_to_an_encrypted_snapshot() {
    cases::healthy_cluster_goes_back(HashicorpRaft::new().await, Backups::Encrypted).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn dragonboat_recovers_from_a_voter_and_grows() {
    cases::majority_is_lost(Dragonboat::new().await).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn dragonboat_recovers_from_a_learner() {
    cases::only_a_learner_survives(Dragonboat::new().await).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn dragonboat_is_rebuilt_from_a_scheduled_snapshot() {
    cases::all_machines_are_lost(Dragonboat::new().await).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn healthy_dragonboat_goes_back_to_a_snapshot() {
    cases::healthy_cluster_goes_back(Dragonboat::new().await, Backups::Plain).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn agent_that_kept_its_own_data_stops_the_restore() {
    let mut admin = Administrator::start(HashicorpRaft::new().await, Backups::Plain).await;
    let snapshot = admin.write_past_snapshot().await;
    admin
        .submit(recovery(json!({ "from_snapshot": snapshot })))
        .await;
    let (_, script) = admin.take_over_rewrite().await;
    admin
        .site
        .hooks
        .run(&script.replace(" --snapshot ", " # "))
        .await;
    admin.stop_and_repeat("no record of this recovery").await;
}
