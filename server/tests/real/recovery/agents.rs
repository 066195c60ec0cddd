//! The example programs of the Go agents, with the recovery command that they publish. On Dragonboat, one
//! plan recovers all three groups.

use super::{cases, follow::Backups};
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
