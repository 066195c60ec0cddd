//! Polls a healthy cluster and carries out every verb.

use std::sync::Arc;

use quorate_driver_api::{Applied, Driver, PollContext};
use quorate_drivers::connect;
use quorate_model::Action;
use quorate_test_support::{
    contract::checks::{self, ExpectedCluster, apply, claims},
    etcd::{self, Cluster, Shape, Version, driving::connection},
};

/// Member lists are sorted by id.
fn sorted(names: &[&str], cluster: &Cluster) -> Vec<&'static str> {
    let mut ids: Vec<&'static str> = names.iter().map(|name| &*cluster.id(name).leak()).collect();
    ids.sort_unstable();
    ids
}

async fn check_real_cluster(version: Version) {
    let shape = Shape {
        version,
        learner: true,
        ..Shape::default()
    };
    let mut cluster = etcd::start(shape).await;
    let dir = tempfile::tempdir().unwrap();
    // Two seeds, because one may be the voter that the last step removes.
    let seeds = ["n2", "n3"].map(|name| cluster.node(name).client.clone());
    let driver: Arc<dyn Driver> = connect(connection(seeds.to_vec())).unwrap();
    let leader = cluster.settled_leader().await;
    let expected = ExpectedCluster {
        voters: sorted(&["n1", "n2", "n3"], &cluster),
        learners: sorted(&["n4"], &cluster),
        leader: cluster.id(&leader),
    };
    checks::assert_reports_healthy_cluster(&driver, &expected).await;
    checks::rejects_unknown_member(&driver, dir.path()).await;
    let follower = cluster.follower().await;
    let follower_id = cluster.id(&follower).into();
    let instance = driver.instance(&follower_id, checks::DEADLINE).await;
    assert!(instance.is_some());
    cluster.node(&follower).process.freeze();
    checks::assert_only_failed_member_is_silent(&driver, &cluster.id(&follower)).await;
    cluster.node(&follower).process.thaw();
    checks::observe_until(&driver, "all answer again", 60, |observation| {
        observation.nodes.iter().all(|node| node.answered()) && claims(observation).len() == 1
    })
    .await;
    assert_eq!(
        driver.instance(&follower_id, checks::DEADLINE).await,
        instance
    );
    // etcd allows one learner at a time.
    let member = cluster.id("n4").into();
    let removed = apply(&driver, Action::Remove { member }, dir.path()).await;
    assert!(matches!(removed, Applied::Accepted(_)), "{removed:?}");
    let new_member = cluster.new_member("n5").await;
    cluster.nodes.retain(|node| node.name != "n4");
    checks::runs_supported_verbs(&driver, &new_member, dir.path(), async |id| {
        assert_eq!(cluster.start_new_member("n5").await, id.0);
    })
    .await;
    let lines = driver.diagnose(&PollContext::default()).await;
    let open = lines.iter().find(|line| line.code == "authentication-off");
    assert!(open.is_some_and(|line| line.ok), "{lines:#?}");
}

#[tokio::test]
async fn real_etcd_3_6_keeps_contract() {
    check_real_cluster(Version::V3_6).await;
}

mod full {
    use super::*;

    #[tokio::test]
    async fn real_etcd_3_4_keeps_contract() {
        check_real_cluster(Version::V3_4).await;
    }

    #[tokio::test]
    async fn real_etcd_3_5_keeps_contract() {
        check_real_cluster(Version::V3_5).await;
    }

    #[tokio::test]
    async fn real_etcd_3_7_keeps_contract() {
        check_real_cluster(Version::V3_7).await;
    }
}
