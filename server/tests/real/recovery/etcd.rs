//! etcd: the cases with TLS and passwords, on the oldest version, and under a Kubernetes API server.

mod approval;
mod documented;
mod rebuild;
mod survivor;
mod v2_store;

use quorate_test_base::wait;
use quorate_test_support::etcd::{Cluster, Shape, Version};
use serde_json::json;

use super::{
    cases,
    follow::{Administrator, Backups},
};
use crate::plans::machines::{Etcd, Kubeadm};

async fn start(shape: Shape) -> Administrator<Etcd> {
    Administrator::start(Etcd::with_shape(shape).await, Backups::Plain).await
}

async fn secured() -> Etcd {
    Etcd::secured(Etcd::shape()).await
}

impl Administrator<Etcd> {
    fn etcd(&mut self) -> &mut Cluster {
        &mut self.machines().cluster
    }
}

mod defaults {
    use super::{Administrator, Backups, json, secured};

    #[tokio::test(flavor = "multi_thread")]
    async fn etcd_is_recovered_from_its_last_voter() {
        let mut admin = Administrator::start(secured().await, Backups::Plain).await;
        let survivor = admin.lose_majority().await;
        admin.recover(json!({})).await;
        assert_eq!(admin.site.state().await.voters, [survivor]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn recovered_etcd_grows_back_to_full_size() {
    cases::majority_is_lost(secured().await).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn recovery_clears_the_grant_of_another_quorate() {
    let mut admin = start(Etcd::shape()).await;
    let (key, grant) = ("/quorate/lock", r#"{"host": "elsewhere"}"#);
    admin.etcd().etcdctl(&["put", key, grant]).await;
    assert_eq!(admin.etcd().etcdctl(&["get", key]).await["count"], 1);
    admin.lose_majority().await;
    admin.recover(json!({})).await;
    wait::until("the lock is gone", 20, async || {
        let cluster = &admin.site.hooks.machines.cluster;
        let found = cluster.etcdctl(&["get", key]).await;
        found["header"].is_object() && found["count"].is_null()
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn etcd_is_recovered_from_a_learner() {
    let shape = Shape {
        learner: true,
        ..Etcd::shape()
    };
    let mut admin = Administrator::start(Etcd::secured(shape).await, Backups::Plain).await;
    admin.lose_all_but("n4").await;
    admin.recover(json!({})).await;
    assert_eq!(admin.site.state().await.voters, ["n4"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn etcd_is_rebuilt_at_its_former_addresses() {
    cases::all_machines_are_lost(secured().await).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn etcd_is_rebuilt_on_new_machines_from_encrypted_snapshot() {
    let mut admin = Administrator::start(secured().await, Backups::Encrypted).await;
    admin.write_past_snapshot().await;
    admin.lose_all_machines().await;
    let with = [admin.site.spare(), admin.site.spare(), admin.site.spare()];
    let options = json!({ "from_snapshot": "latest", "with": with });
    admin.recover(options).await;

    let mut voters = admin.site.state().await.voters;
    let spares = admin.etcd().nodes[3..].iter();
    let mut spares: Vec<String> = spares.map(|node| node.name.clone()).collect();
    voters.sort();
    spares.sort();
    assert_eq!(voters, spares);
    admin.site.wait_until_healthy().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn etcd_3_4_is_recovered_and_goes_back() {
    let mut admin = Administrator::start(Etcd::new(Version::V3_4).await, Backups::Plain).await;
    admin.lose_majority().await;
    admin.recover(json!({})).await;
    let snapshot = admin.write_past_snapshot().await;
    admin.recover(json!({ "from_snapshot": snapshot })).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn running_api_server_lists_exactly_what_was_restored() {
    let mut admin = Administrator::start(Kubeadm::new().await, Backups::Plain).await;
    let snapshot = admin.write_past_snapshot().await;
    let before = assert_lists_what_is_stored(&admin).await;

    let goal = json!({ "goal": "recover", "from_snapshot": snapshot });
    admin.carry_out(goal).await;
    assert!(assert_lists_what_is_stored(&admin).await < before);
    // It also follows the writes after the restore.
    admin.check_recovered().await;
    assert_lists_what_is_stored(&admin).await;
}

/// Returns the number of objects.
async fn assert_lists_what_is_stored(admin: &Administrator<Kubeadm>) -> usize {
    let plane = &admin.site.hooks.machines.plane;
    let read = || async move { (plane.listed_objects().await, plane.stored_objects()) };
    let (_, stored) = wait::for_value("the lists are equal", 60, read, |(listed, stored)| {
        listed.as_ref() == Some(stored)
    })
    .await;
    stored.len()
}
