//! The example programs of the Go agents, with their own recovery commands. On Dragonboat, one
//! plan recovers all three groups.

use quorate_test_base::wait;
use serde_json::{Value, json};

use super::{
    cases,
    follow::{Administrator, Backups, recovery},
};
use crate::plans::machines::{Dragonboat, HashicorpRaft, Machines};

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

#[tokio::test(flavor = "multi_thread")]
async fn dragonboat_reports_former_voter_of_all_groups() {
    let mut admin = Administrator::start(Dragonboat::new().await, Backups::Plain).await;
    let group = last_group(&admin).await;
    admin.lose_majority().await;
    admin.recover(json!({})).await;
    former_voter_is_reported_while_it_runs(admin, &group).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn dragonboat_reports_former_voter_of_one_group() {
    let mut admin = Administrator::start(Dragonboat::new().await, Backups::Plain).await;
    let group = last_group(&admin).await;
    admin.lose_majority().await;
    admin.carry_out(recovery(json!({ "group": group }))).await;
    former_voter_is_reported_while_it_runs(admin, &group).await;
}

async fn last_group(admin: &Administrator<Dragonboat>) -> String {
    let page = admin.site.get("/clusters/real/groups").await;
    let row = page["items"].as_array().unwrap().last().unwrap();
    row["group"].as_str().unwrap().to_owned()
}

/// Restarts Quorate first, so only the saved lineage knows the former voter, and no group is monitored.
async fn former_voter_is_reported_while_it_runs(mut admin: Administrator<Dragonboat>, group: &str) {
    admin.kill_console().await;
    let name = admin.plan["recovery"]["retired"][0]["name"]
        .as_str()
        .unwrap()
        .to_owned();
    let data = admin
        .machines()
        .setup()
        .data_dir
        .display()
        .to_string()
        .replace("{name}", &name);
    admin
        .site
        .hooks
        .run(&format!("mv {data}/.quorate/*/former/* {data}"))
        .await;
    // Its agent starts no replica that another host reports as removed. So it starts first, as after a power cut.
    let survivor = admin.plan["recovery"]["members"][0]["name"]
        .as_str()
        .unwrap()
        .to_owned();
    admin.machines().kill(&survivor);
    admin.machines().start(&name).await;
    wait::for_value(
        "it runs its old replicas",
        60,
        || admin.site.get("/clusters/real"),
        |view| {
            view["hosts"]
                .as_array()
                .into_iter()
                .flatten()
                .any(|host| host["id"] == *name && host["votes"] == 3)
        },
    )
    .await;
    admin.machines().start(&survivor).await;

    let is_reported = |view: &Value| {
        view["issues"].as_array().unwrap().iter().any(|issue| {
            issue["code"] == "former-voter-running"
                && issue["severity"] == "critical"
                && issue["text"].as_str().unwrap().contains(&name)
        })
    };
    let paths = [
        "/clusters/real".to_owned(),
        format!("/clusters/real/groups/{group}"),
    ];
    for path in &paths {
        wait::for_value(
            &format!("{path} has the issue"),
            60,
            || admin.site.get(path),
            is_reported,
        )
        .await;
    }

    admin.machines().kill(&name);
    let is_gone = |view: &Value| !is_reported(view);
    for path in &paths {
        wait::for_value(
            &format!("the issue of {path} ends"),
            60,
            || admin.site.get(path),
            is_gone,
        )
        .await;
    }
}
