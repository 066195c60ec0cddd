//! All machines are lost, and one node is built from a snapshot.

use std::fs;

use quorate_test_base::wait;
use quorate_test_support::openbao::Seal;
use serde_json::{Value, json};

use super::{assert_mentions, start, warnings};
use crate::recovery::follow::{Backups, recovery};

#[tokio::test(flavor = "multi_thread")]
async fn r08_r09_rebuilt_node_needs_a_restart_and_the_original_keys() {
    let mut admin = start(Seal::Shamir, Backups::Plain).await;
    admin.write_past_snapshot().await;
    admin.lose_all_machines().await;
    let goal = recovery(json!({ "from_snapshot": "latest" }));
    let preview = admin.preview(goal.clone()).await;
    assert_mentions(&warnings(&preview), "shamir");
    assert_mentions(&warnings(&preview), " 2 ");
    admin.submit(goal).await;
    admin.follow_to("load").await;
    assert_mentions(&admin.step()["detail"], "temporary");
    admin.act().await;

    // The administrator omits the restart, and tries the original keys at once.
    admin.follow_to("stop").await;
    let node = admin.step()["member"].as_str().unwrap().to_owned();
    let cluster = admin.cluster();
    let is_sealed = async || (cluster.health(&node).await == Some(503)).then_some(());
    wait::for_some("the node seals itself", 60, is_sealed).await;
    for key in cluster.unseal_keys() {
        cluster
            .put(&node, "sys/unseal", json!({ "key": key }))
            .await;
    }
    assert_eq!(admin.site.confirm(&admin.plan).await.0, 409);
    admin.assert_stays().await;

    admin.follow_to("unseal").await;
    assert_mentions(admin.step(), "original");
    let mut statuses = Vec::new();
    for other_key in ["11", "22"] {
        let key = json!({ "key": other_key.repeat(33) });
        statuses.push(admin.cluster().put(&node, "sys/unseal", key).await.0);
    }
    assert!(statuses[0] == 200 && statuses[1] >= 400, "{statuses:?}");
    admin.assert_stays().await;

    admin.follow_to_end("succeeded").await;
    admin.check_recovered().await;
}

/// Without the restart of the first node, the others could not join.
#[tokio::test(flavor = "multi_thread")]
async fn r09_r19_cluster_is_rebuilt_at_a_new_address_and_keeps_its_history() {
    let mut admin = start(Seal::Static, Backups::Plain).await;
    let snapshot = admin.write_past_snapshot().await;
    // The recovered node then has a lower index than Quorate has seen.
    admin.cluster().fill(200, 1).await;
    admin.lose_all_machines().await;
    let with = format!("n4={}", admin.site.spare());
    let options = json!({ "from_snapshot": snapshot, "with": [with] });
    admin.recover(options).await;
    assert_eq!(admin.site.state().await.voters, ["n4"]);

    let activity = admin.site.get("/activity?cluster=real&limit=1000").await;
    let events = activity["items"].as_array().unwrap();
    let is_earlier = |item: &Value| {
        item["cluster"] == "real" && item["at"].as_str() < admin.plan["created_at"].as_str()
    };
    assert!(events.iter().any(is_earlier), "{activity:#}");
    let is_alarm = |item: &Value| {
        let title = item["title"].as_str().unwrap();
        (title.contains("A different cluster responds") || title.contains("The data went back"))
            && item["tone"] == "critical"
    };
    assert!(!events.iter().any(is_alarm), "{activity:#}");
    admin.site.get(&format!("/snapshots/{snapshot}")).await;
    admin.grow().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn cluster_is_rebuilt_without_the_server_and_its_data() {
    let mut admin = start(Seal::Shamir, Backups::Plain).await;
    admin.write_past_snapshot().await;
    admin.site.program.kill();
    admin.destroy_machines();
    let [data, config, file, keys] =
        ["data", "quorate.toml", "plan.json", "keys.txt"].map(|name| admin.site.program.path(name));
    let save_keys = format!("quorate audit key list --config {config} > {keys}");
    admin.site.hooks.run(&save_keys).await;
    fs::remove_dir_all(&data).unwrap();

    let print = format!(
        "quorate recover real --config {config} --key {keys} --from-snapshot latest --json > {file}"
    );
    admin.site.hooks.run(&print).await;
    let printout = fs::read_to_string(file).unwrap();
    admin.follow_printout(&printout).await;
    admin.check_data().await;
    admin.write().await;
    assert!(!fs::exists(data).unwrap());
}
