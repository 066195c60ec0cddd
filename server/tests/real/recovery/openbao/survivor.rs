//! A surviving node becomes the only voter.

use std::fs;

use quorate_test_base::wait;
use quorate_test_support::openbao::Seal;
use serde_json::{Value, json};

use super::{AUTOPILOT_ROUNDS, assert_mentions, start, step_down};
use crate::{
    plans::machines::{Machines as _, Openbao},
    recovery::{
        cases,
        follow::{Backups, recovery, waits_at},
    },
};

const VOTERS: [&str; 3] = ["n1", "n2", "n3"];

fn others(survivor: &str) -> Vec<&'static str> {
    VOTERS
        .into_iter()
        .filter(|voter| *voter != survivor)
        .collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn openbao_recovers_from_a_voter_and_grows() {
    cases::majority_is_lost(Openbao::for_recovery("bao", Seal::Shamir).await).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn r01_cluster_that_can_heal_is_not_recovered() {
    let mut admin = start(Seal::Shamir, Backups::Plain).await;
    let goal = recovery(json!({}));
    let runbook = admin.preview(goal.clone()).await;
    assert_mentions(&runbook["steps"], "peers.json");
    assert_mentions(&admin.refusal(goal.clone()).await["checks"], "leader");

    let lost = others(&admin.lose_majority().await);
    for name in &lost {
        admin.machines().start(name).await;
    }
    let options = || admin.site.get("/clusters/real/recovery");
    let offers_unseal =
        |options: &Value| options["remedies"].to_string().contains("operator unseal");
    wait::for_value("unsealing is offered", 60, options, offers_unseal).await;
    assert_mentions(&admin.refusal(goal.clone()).await["checks"], "seal");

    // The machines come back after the plan has begun.
    for name in &lost {
        admin.machines().kill(name);
    }
    let are_down = |view: &Value| {
        let members = view["members"].as_array().unwrap().iter();
        members
            .filter(|member| member["state"] == "unreachable")
            .count()
            == 2
    };
    let program = &admin.site.program;
    program
        .wait_for_view("real", "two are down", are_down)
        .await;
    admin.submit(goal).await;
    admin.follow_to("retire").await;
    admin.skip();
    let checks = admin.site.commands.clone();
    for name in &lost {
        admin.cluster().start_unsealed(name).await;
    }
    admin.follow_to_end("stopped").await;
    assert_eq!(admin.site.commands, checks);
    assert_eq!(admin.site.state().await.voters.len(), 3);
    admin.check_data().await;
    admin.site.wait_until_healthy().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn emptied_node_that_looks_sealed_counts_only_until_it_restarts() {
    let mut admin = start(Seal::Shamir, Backups::Plain).await;
    admin.kept = admin.write().await;
    let leader = admin.site.state().await.leader;
    let emptied = others(&leader)[0];
    let is_in = |state: &'static str| {
        move |view: &Value| {
            let mut members = view["members"].as_array().unwrap().iter();
            members.any(|member| member["state"] == state)
        }
    };

    admin.machines().kill(emptied);
    admin.cluster().node(emptied).delete_data();
    admin.machines().start(emptied).await;
    let program = &admin.site.program;
    program
        .wait_for_view("real", "it looks sealed", is_in("sealed"))
        .await;
    admin.write().await;
    admin.machines().kill(&leader);
    admin.wait_for_loss().await;
    let refusal = admin.refusal(recovery(json!({}))).await;
    assert_mentions(&refusal["checks"], "restart them");

    admin.machines().kill(emptied);
    admin.machines().start(emptied).await;
    let program = &admin.site.program;
    program
        .wait_for_view("real", "it is empty", is_in("not_started"))
        .await;
    admin.recover(json!({})).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn r02_returning_voters_block_success_and_are_critical_afterwards() {
    let mut admin = start(Seal::Shamir, Backups::Plain).await;
    let lost = others(&admin.lose_majority().await);
    admin.submit(recovery(json!({}))).await;
    // The administrator confirms both steps without running their commands.
    for _ in &lost {
        admin.follow_to("retire").await;
        admin.skip();
        let (status, response) = admin.site.confirm(&admin.plan).await;
        assert_eq!(status, 200, "{response:#}");
    }
    admin.follow_to("unseal").await;
    admin.cluster().start_unsealed(lost[0]).await;
    admin.act().await;
    admin.site.state().await;
    let names_it = |plan: &Value| plan["waiting_for"].to_string().contains(lost[0]);
    admin.follow_until(names_it).await;
    admin.assert_stays().await;

    admin.machines().kill(lost[0]);
    admin.skip();
    assert_eq!(admin.site.confirm(&admin.plan).await.0, 200);
    admin.follow_to_end("succeeded").await;
    admin.check_recovered().await;

    // They are reported while they are still sealed, before they can depose the recovered node.
    for name in &lost {
        admin.machines().start(name).await;
    }
    let reports_both = |view: &Value| {
        let issues = view["issues"].as_array().unwrap().iter();
        let critical = issues.filter(|issue| issue["severity"] == "critical");
        let texts: String = critical.map(|issue| issue["text"].to_string()).collect();
        lost.iter().all(|name| texts.contains(*name))
    };
    let view = || admin.site.get("/clusters/real");
    wait::for_value("both are critical", 90, view, reports_both).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn r02_r03_newest_survivor_is_chosen_and_the_other_must_stop() {
    let mut admin = start(Seal::Static, Backups::Plain).await;
    admin.store_snapshot().await;
    let learner = admin.add_learner().await;
    let stale = others(&admin.site.state().await.leader)[0];
    admin.machines().kill(stale);
    admin.write().await;
    admin.lose_all_but(&learner).await;
    admin.cluster().start_unsealed(stale).await;

    let source = |options: &Value, name: &str| {
        options["sources"]
            .as_array()
            .unwrap()
            .iter()
            .find(|source| source["id"] == name)
            .unwrap()
            .clone()
    };
    let options = || admin.site.get("/clusters/real/recovery");
    let has_both = |options: &Value| source(options, stale)["is_available"] == true;
    let options = wait::for_value("the voter responds", 60, options, has_both).await;
    let sources = options["sources"].as_array().unwrap();
    assert_eq!(sources[0]["id"], learner, "{options:#}");
    let snapshot = sources
        .iter()
        .find(|source| source["kind"] == "snapshot")
        .unwrap();
    for older in [&source(&options, stale), snapshot] {
        assert!(older["loses_entries"].as_u64() >= Some(6), "{older:#}");
    }
    for dead in others(stale) {
        assert_eq!(source(&options, dead)["is_available"], false);
    }

    admin.submit(recovery(json!({}))).await;
    let retires_it = |plan: &Value| {
        waits_at(plan, "retire")
            && plan["steps"]
                .as_array()
                .unwrap()
                .iter()
                .any(|step| step["state"] == "current" && step["member"] == stale)
    };
    admin.follow_until(retires_it).await;
    let (status, response) = admin.site.confirm(&admin.plan).await;
    assert_eq!(status, 409, "{response:#}");
    assert_mentions(&response, stale);
    admin.follow_to_end("succeeded").await;
    admin.check_recovered().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn r04_survivor_is_saved_before_its_data_is_destroyed() {
    let mut admin = start(Seal::Static, Backups::Plain).await;
    let survivor = admin.lose_majority().await;
    admin.submit(recovery(json!({}))).await;
    admin.follow_to("rewrite").await;
    // The commands so far have only moved data.
    for name in others(&survivor) {
        let data = admin.cluster().node(name).data_dir().display().to_string();
        let find_copy = format!("test -s {data}/.quorate/*/former/raft/raft.db");
        admin.site.hooks.run(&find_copy).await;
    }

    admin.lose_all_machines().await;
    admin.cancel().await;
    admin.recover(json!({ "from_snapshot": "latest" })).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn r12_recovered_learner_keeps_its_vote_when_leadership_moves() {
    let machines = Openbao::for_recovery("bao", Seal::Static).await;
    let mut admin = cases::only_a_learner_survives(machines).await;
    let recovered = admin.site.state().await.leader;
    admin.grow().await;
    step_down(admin.cluster(), &recovered).await;
    // Autopilot would demote it within a few of its rounds.
    tokio::time::sleep(AUTOPILOT_ROUNDS).await;
    let voters = admin.site.state().await.voters;
    assert!(voters.contains(&recovered), "{voters:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn r13_peers_file_with_the_api_port_stops_the_plan() {
    let mut admin = start(Seal::Static, Backups::Plain).await;
    let survivor = admin.lose_majority().await;
    admin.submit(recovery(json!({}))).await;
    admin.follow_to("rewrite").await;
    admin.skip();
    let node = admin.cluster().node(&survivor);
    let address = node.api.trim_start_matches("http://").to_owned();
    let peers = json!([{ "id": survivor, "address": address, "non_voter": false }]);
    fs::write(node.data_dir().join("raft/peers.json"), peers.to_string()).unwrap();
    admin.machines().start(&survivor).await;

    admin.follow_to_end("stopped").await;
    assert_eq!(admin.site.state().await.leader, survivor);
    assert_mentions(&admin.plan["outcome"], &address);
    assert_eq!(admin.offered_plan()["goal"], "recover");
}
