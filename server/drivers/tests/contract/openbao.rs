//! Polls a healthy cluster and carries out every verb.

use quorate_driver_api::PollContext;
use quorate_drivers::connect;
use quorate_model::{Kind, Secret};
use quorate_test_support::{
    contract::{
        checks::{self, ExpectedCluster, claims},
        replay::connection,
    },
    openbao::{Cluster, Shape},
};

#[tokio::test]
async fn real_openbao_keeps_contract_by_default() {
    check_real_cluster(Shape::default()).await;
}

async fn check_real_cluster(shape: Shape) {
    let mut cluster = Cluster::start(shape).await;
    let dir = tempfile::tempdir().unwrap();
    let leader = cluster.leader().await.unwrap();
    let seeded = |seed: &str| {
        let mut connection = connection(Kind::Openbao, vec![cluster.node(seed).api.clone()]);
        connection.token = Some(Secret::new(cluster.operator.clone()));
        connect(connection).unwrap()
    };
    for seed in [leader.as_str(), "n4"] {
        let nodes = seeded(seed).observe(checks::DEADLINE).await.nodes;
        let reached = nodes.iter().filter(|node| node.answered());
        assert_eq!(reached.count(), 4, "from {seed}: {nodes:#?}");
    }
    let driver = seeded("n2");
    checks::assert_reports_healthy_cluster(&driver, &ExpectedCluster::of_four(&leader)).await;
    checks::rejects_unknown_member(&driver, dir.path()).await;
    let follower = if leader == "n3" { "n1" } else { "n3" };
    cluster.node(follower).freeze();
    checks::assert_only_failed_member_is_silent(&driver, follower).await;
    cluster.node(follower).thaw();
    checks::observe_until(&driver, "all answer again", 60, |observation| {
        observation.nodes.iter().all(|node| node.answered()) && claims(observation).len() == 1
    })
    .await;
    let new_member = cluster.fresh_without_retry_join("n5").await;
    checks::runs_all_verbs(&driver, &new_member, dir.path()).await;
    let lines = driver.diagnose(&PollContext::default()).await;
    assert!(
        lines
            .iter()
            .any(|line| line.ok && line.code == "permissions"),
        "{lines:#?}"
    );
}

mod full {
    use super::*;

    #[tokio::test]
    async fn real_openbao_with_node_id_header_keeps_contract() {
        let shape = Shape {
            node_id_header: true,
            ..Shape::default()
        };
        check_real_cluster(shape).await;
    }
}
