//! The contract on the simulated cluster.

use quorate_simulated::SimulatedCluster;
use quorate_test_support::contract::{
    checks::{self, ExpectedCluster},
    replay,
};

#[tokio::test]
async fn simulated_cluster_keeps_contract() {
    let cluster = SimulatedCluster::healthy(3, 1);
    let driver = cluster.driver();
    let dir = tempfile::tempdir().unwrap();
    checks::assert_reports_healthy_cluster(&driver, &ExpectedCluster::of_four("n1")).await;
    checks::rejects_unknown_member(&driver, dir.path()).await;
    cluster.freeze("n3");
    checks::assert_only_failed_member_is_silent(&driver, "n3").await;
    cluster.revive("n3");
    cluster.kill("n3");
    checks::assert_only_failed_member_is_silent(&driver, "n3").await;
    cluster.revive("n3");
    let new_member = cluster.spare("n5");
    checks::runs_all_verbs(&driver, &new_member, dir.path()).await;
}

#[tokio::test]
async fn simulated_cluster_starts_healthy() {
    let connection = replay::connection(quorate_model::Kind::Simulated, Vec::new());
    let driver = quorate_simulated::connect(&connection.seeds, connection.status_timeout);
    checks::assert_reports_healthy_cluster(&driver, &ExpectedCluster::of_four("n1")).await;
}
