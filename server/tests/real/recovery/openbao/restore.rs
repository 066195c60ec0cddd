//! The running cluster goes back to a snapshot through its API.

use std::fs;

use quorate_test_support::{
    load_balancer::LoadBalancer,
    openbao::{Cluster, Seal, Shape},
};
use serde_json::{Value, json};

use super::{AUTOPILOT_ROUNDS, assert_mentions, start, step_down, warnings};
use crate::{
    plans::machines::Openbao,
    recovery::follow::{Administrator, Backups, recovery},
};

fn from_snapshot(id: &str) -> Value {
    recovery(json!({ "from_snapshot": id }))
}

#[tokio::test(flavor = "multi_thread")]
async fn r05_restore_reaches_only_the_leader_despite_a_load_balancer() {
    let mut machines = Openbao::for_recovery("bao", Seal::Static).await;
    let cluster = &mut machines.cluster;
    let spares = cluster.nodes.split_off(3);
    let balancer = LoadBalancer::start(cluster.nodes.iter().map(|node| node.api.clone())).await;
    cluster.advertise(&balancer.address).await;
    cluster.nodes.extend(spares);
    // The first seed is a standby.
    step_down(cluster, "n1").await;
    let mut admin = Administrator::start(machines, Backups::Plain).await;
    let snapshot = admin.write_past_snapshot().await;
    let leader = admin.site.state().await.leader;
    admin.recover(json!({ "from_snapshot": snapshot })).await;
    assert_eq!(admin.restores(), [leader]);
    admin.site.wait_until_healthy().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn r06_restore_that_is_accepted_but_not_applied_pauses_the_plan() {
    let mut admin = start(Seal::Static, Backups::Plain).await;
    let snapshot = admin.write_past_snapshot().await;
    // The leader responds with 204, and then cannot store the snapshot.
    let leader = admin.site.state().await.leader;
    let node = admin.cluster().node(&leader);
    let folder = node.data_dir().join("raft/snapshots");
    fs::remove_dir_all(&folder).unwrap();
    fs::write(folder, "").unwrap();

    admin.submit(from_snapshot(&snapshot)).await;
    admin.follow_to_end("paused").await;
    assert_mentions(&admin.plan["waiting_for"], "nothing proves a restore");
    assert_eq!(admin.restores(), [leader]);
    (admin.kept, admin.goes_back) = (admin.site.client.count(), false);
    admin.check_data().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn preview_of_a_large_snapshot_names_the_timeout_of_the_listener() {
    let mut admin = start(Seal::Static, Backups::Plain).await;
    let leader = admin.site.state().await.leader;
    // The store is encrypted, so this does not compress.
    let value = json!({ "value": "x".repeat(400_000) });
    for number in 0..100 {
        let path = format!("cubbyhole/large-{number}");
        let (status, _) = admin.cluster().put(&leader, &path, value.clone()).await;
        assert_eq!(status, 204);
    }
    let snapshot = admin.write_past_snapshot().await;
    let warned = warnings(&admin.preview(from_snapshot(&snapshot)).await);
    assert_mentions(&warned, "http_read_timeout");
}

/// A cluster with the same static key, whose snapshots the program accepts without force.
async fn other_cluster() -> Cluster {
    let shape = Shape {
        voters: 1,
        learners: 0,
        ..Shape::default()
    };
    Cluster::start(shape).await
}

#[tokio::test(flavor = "multi_thread")]
async fn r07_snapshot_of_another_cluster_is_refused() {
    let (mut admin, other) = tokio::join!(start(Seal::Static, Backups::Plain), other_cluster());
    let snapshot = admin.write_past_snapshot().await;
    let leader = admin.site.state().await.leader;
    let (_, health) = admin.cluster().get(&leader, "sys/health").await;
    // Another cluster takes the place of this one, so the stored snapshot is not its own.
    let content = other.save_snapshot().await;
    admin.cluster().restore_snapshot(content).await;
    let program = &admin.site.program;
    program
        .replace_credential("real", "token", &other.operator)
        .await;
    let asks = |view: &Value| view["issues"][0]["code"] == "cluster-replaced";
    program.wait_for_view("real", "it is replaced", asks).await;
    admin.ctl(&["accept-cluster", "real", "--yes"]).await;
    admin.site.wait_until_healthy().await;

    let problem = admin.refusal(from_snapshot(&snapshot)).await;
    assert_mentions(&problem["checks"], health["cluster_id"].as_str().unwrap());
    assert_eq!(admin.restores().len(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn r07_r12_encrypted_snapshot_is_uploaded_and_a_later_learner_keeps_its_role() {
    let (mut admin, other) = tokio::join!(start(Seal::Static, Backups::Encrypted), other_cluster());
    let snapshot = admin.write_past_snapshot().await;
    let learner = admin.add_learner().await;
    admin.submit(from_snapshot(&snapshot)).await;
    admin.follow_to("upload").await;
    let file = admin.site.program.path("other.snap");
    fs::write(&file, other.save_snapshot().await).unwrap();
    let upload = ["upload-snapshot", snapshot.as_str(), file.as_str()];
    let (code, output) = admin.site.program.ctl(&upload).await;
    assert_ne!(code, 0, "{output}");
    admin.assert_stays().await;

    admin.follow_to_end("succeeded").await;
    admin.check_recovered().await;
    // The snapshot does not know the learner, so autopilot would promote it.
    tokio::time::sleep(AUTOPILOT_ROUNDS).await;
    let leader = admin.site.state().await.leader;
    let members = admin.cluster().members(&leader).await;
    assert!(members.contains(&(learner, false)), "{members:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn r10_r11_restore_warns_of_tokens_and_accepts_another_one() {
    let mut admin = start(Seal::Shamir, Backups::Plain).await;
    let leader = admin.site.state().await.leader;
    let old = admin.cluster().operator.clone();
    let snapshot = admin.write_past_snapshot().await;
    let warned_before = warnings(&admin.preview(from_snapshot(&snapshot)).await);
    assert_mentions(&warned_before, "revoked");

    // Tokens have their time in whole seconds.
    tokio::time::sleep(std::time::Duration::from_secs(1)).await;
    let new = admin.cluster().token(&["quorate"]).await;
    admin
        .site
        .program
        .replace_credential("real", "token", &new)
        .await;
    let revoke = json!({ "token": old });
    assert_eq!(
        admin
            .cluster()
            .put(&leader, "auth/token/revoke", revoke)
            .await
            .0,
        204
    );
    let warned = warnings(&admin.preview(from_snapshot(&snapshot)).await);
    let tokens = |warnings: &Value| warnings.to_string().matches("token").count();
    assert!(tokens(&warned) > tokens(&warned_before), "{warned:#}");

    admin.submit(from_snapshot(&snapshot)).await;
    admin.follow_to("await_leader").await;
    admin.skip();
    admin.assert_stays().await;
    // The revoked token is valid again, as the warning has announced.
    fs::write(admin.site.program.path("token"), old).unwrap();
    admin.follow_to_end("succeeded").await;
    admin.check_recovered().await;
}
