//! A machine that was declared gone returns, after the cluster was refilled and Quorate has restarted.

use quorate_test_support::openbao::Seal;
use serde_json::{Value, json};

use super::follow::{Administrator, Backups, recovery};
use crate::plans::machines::{Etcd, Machines, Openbao};

async fn is_reported_and_kept_off(machines: impl Machines) {
    let mut admin = Administrator::start(machines, Backups::Plain).await;
    admin.lose_majority().await;
    admin.submit(recovery(json!({}))).await;
    for _ in 0..2 {
        admin.follow_to("retire").await;
        admin.skip();
        assert_eq!(admin.site.confirm(&admin.plan).await.0, 200);
    }
    let gone = admin.step()["member"].as_str().unwrap().to_owned();
    admin.follow_to_end("succeeded").await;
    let with = [admin.site.spare(), admin.site.spare()];
    admin
        .carry_out(json!({ "goal": "resize", "voters": 3, "with": with }))
        .await;
    admin.kill_console().await;
    admin.site.wait_until_healthy().await;

    admin.machines().start(&gone).await;
    let is_reported = |view: &Value| view["issues"][0]["code"] == "former-voter-running";
    let view = admin
        .site
        .program
        .wait_for_view("real", "its return", is_reported)
        .await;
    let issue = &view["issues"][0];
    assert_eq!(issue["severity"], "critical");
    assert!(!view.to_string().contains("[[clusters]]"), "{view:#}");
    admin
        .site
        .hooks
        .run(issue["next_steps"][0]["command"].as_str().unwrap())
        .await;
    admin
        .site
        .program
        .wait_for_view("real", "its stop", |view: &Value| !is_reported(view))
        .await;
    admin.site.wait_until_healthy().await;
    admin.check_data().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn mute_etcd_member_is_kept_off() {
    is_reported_and_kept_off(Etcd::secured(Etcd::shape()).await).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn sealed_openbao_node_is_kept_off() {
    is_reported_and_kept_off(Openbao::for_recovery("bao", Seal::Shamir).await).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn auto_unsealed_openbao_node_is_kept_off() {
    is_reported_and_kept_off(Openbao::for_recovery("bao", Seal::Static).await).await;
}
