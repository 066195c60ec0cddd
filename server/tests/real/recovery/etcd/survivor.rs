//! Mistakes and complications in a recovery from a surviving member.

use quorate_test_base::wait;
use quorate_test_support::etcd::{Cluster, Shape};
use serde_json::{Value, json};

use super::start;
use crate::{
    plans::machines::{Etcd, Machines as _},
    recovery::follow::{Administrator, name_of, recovery},
};

const VOTERS: [&str; 3] = ["n1", "n2", "n3"];

fn others(name: &str) -> Vec<&'static str> {
    VOTERS.into_iter().filter(|voter| *voter != name).collect()
}

fn source<'a>(options: &'a Value, name: &str) -> &'a Value {
    options["sources"]
        .as_array()
        .unwrap()
        .iter()
        .find(|source| source["name"] == name)
        .expect(name)
}

/// Starts retired members with the data that the plan has moved aside.
async fn bring_back(admin: &mut Administrator<Etcd>, names: &[&str]) {
    for name in names {
        let data = admin.etcd().dir().join(name).display().to_string();
        // A plan moves it only once.
        let script = format!(
            "[ -d {data}/member ] || mv {data}/.quorate/*/former/member {data} && machine start {name}"
        );
        admin.site.hooks.run(&script).await;
    }
    let have_leader = async |cluster: &Cluster| {
        let status = cluster.status(names[0]).await;
        status.is_some_and(|status| status["leader"].is_string())
    };
    let cluster = admin.etcd();
    cluster.until("they elect a leader", 60, have_leader).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn restarted_survivor_is_used_only_by_name() {
    let mut admin = start(Etcd::shape()).await;
    let survivor = admin.lose_majority().await;
    admin.machines().stop(&survivor).await;
    admin.machines().start(&survivor).await;
    let options = || admin.site.get("/clusters/real/recovery");
    let is_silent = |options: &Value| source(options, &survivor)["is_available"] == false;
    wait::for_value("it does not respond", 60, options, is_silent).await;
    assert_eq!(admin.etcd().status(&survivor).await, None);

    let problem = admin.refusal(recovery(json!({}))).await;
    assert!(problem.to_string().contains("--from"), "{problem:#}");
    admin.recover(json!({ "from": survivor })).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn r02_returning_voters_block_success_and_are_critical_afterwards() {
    let mut admin = start(Etcd::shape()).await;
    let lost = others(&admin.lose_majority().await);
    admin.submit(recovery(json!({}))).await;
    let (_, script) = admin.take_over_rewrite().await;
    bring_back(&mut admin, &lost).await;
    admin.site.hooks.run(&script).await;

    admin.follow_to("retire").await;
    let (status, response) = admin.site.confirm(&admin.plan).await;
    assert_eq!(status, 409, "{response:#}");
    admin.assert_stays().await;
    admin.follow_to_end("succeeded").await;
    admin.check_recovered().await;

    bring_back(&mut admin, &lost).await;
    let reports_them = |view: &Value| {
        view["issues"].as_array().unwrap().iter().any(|issue| {
            issue["severity"] == "critical"
                && (issue["code"] == "former-voter-running" || issue["code"] == "cluster-split")
        })
    };
    let view = || admin.site.get("/clusters/real");
    wait::for_value("a critical issue", 90, view, reports_them).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn r03_learner_in_sync_ranks_above_voter_with_lag() {
    let shape = Shape {
        learner: true,
        ..Shape::default()
    };
    let mut admin = start(shape).await;
    let stale = admin.etcd().follower().await;
    admin.etcd().partition(&stale);
    admin.kept = admin.write().await;
    admin.write().await;
    for name in others(&stale) {
        admin.machines().kill(name);
    }
    admin.wait_for_loss().await;

    let read = || admin.site.get("/clusters/real/recovery");
    let has_noticed = |options: &Value| {
        let is_gone = |name: &&str| source(options, name)["is_available"] == false;
        others(&stale).iter().all(is_gone) && source(options, &stale)["is_available"] == true
    };
    let options = wait::for_value("only two respond", 60, read, has_noticed).await;
    assert_eq!(options["sources"][0]["name"], "n4", "{options:#}");
    let lost_entries = source(&options, &stale)["loses_entries"].as_u64();
    assert!(lost_entries >= Some(6), "{options:#}");
    let preview = admin.preview(recovery(json!({ "from": stale }))).await;
    let warnings = preview["checks"].to_string();
    assert!(warnings.contains("another one has: n4"), "{warnings}");

    admin.recover(json!({})).await;
    assert_eq!(admin.site.state().await.voters, ["n4"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn r17_force_new_cluster_stops_the_plan() {
    let mut admin = start(Etcd::shape()).await;
    admin.lose_majority().await;
    admin.submit(recovery(json!({}))).await;
    let (survivor, _) = admin.take_over_rewrite().await;
    assert!(!admin.plan.to_string().contains("force-new-cluster"));

    let cluster = admin.etcd();
    cluster.shape.options = vec!["--force-new-cluster".to_owned()];
    cluster.restart(&survivor);
    cluster.shape.options.clear();
    admin.stop_and_repeat("former cluster ID").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn r18_restored_alarm_is_disarmed() {
    let mut admin = start(Etcd::shape()).await;
    admin.kept = admin.site.client.count();
    let cluster = admin.etcd();
    let survivor = cluster.follower().await;
    // The member that raises it has applied it when it responds.
    cluster.raise_space_alarm(&survivor).await;
    assert_ne!(cluster.put(&survivor, "refused", 1).await.0, 200);
    for name in others(&survivor) {
        admin.machines().kill(name);
    }
    admin.wait_for_loss().await;

    admin.recover(json!({})).await;
    let disarm = admin.plan["steps"]
        .as_array()
        .unwrap()
        .iter()
        .find(|step| name_of(step) == "disarm")
        .unwrap();
    assert!(disarm["change"].is_string(), "{disarm:#}");
}

#[tokio::test(flavor = "multi_thread")]
async fn moved_survivor_is_recovered_only_at_its_new_address() {
    let mut admin = start(Etcd::shape()).await;
    let survivor = admin.etcd().follower().await;
    admin.etcd().move_peer(&survivor);
    admin.etcd().wait_until_applied(&survivor).await;
    admin.lose_all_but(&survivor).await;
    admin.submit(recovery(json!({ "from": survivor }))).await;
    admin
        .assert_script_fails("check", "its new address (--with)")
        .await;
    assert_eq!(admin.site.confirm(&admin.plan).await.0, 200);
    admin
        .assert_script_fails("reach", "its new address (--with)")
        .await;
    admin.assert_stays().await;

    admin.cancel().await;
    let address = admin.etcd().listening_peer_url(&survivor).to_owned();
    admin
        .recover(json!({ "from": survivor, "with": [address] }))
        .await;
    let (_, list) = admin
        .etcd()
        .call(&survivor, "cluster/member/list", json!({}))
        .await;
    assert_eq!(list["members"][0]["peerURLs"], json!([address]));
    // Only a working address lets another member join.
    let with = [admin.site.spare(), admin.site.spare()];
    admin
        .carry_out(json!({ "goal": "resize", "voters": 3, "with": with }))
        .await;
    admin.check_data().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn renamed_members_reach_no_other_directory_and_no_shell() {
    let mut admin = start(Etcd::shape()).await;
    admin
        .configure("machine join {options}", "eval true {options}")
        .await;
    admin.configure("machine stop {name}", "true").await;
    let folder = admin.etcd().dir().to_owned();
    let script = format!(
        "mkdir -p {0}/other && touch {0}/other/file",
        folder.display()
    );
    admin.site.hooks.run(&script).await;
    for name in ["n1/../other", "other", "x;touch marker;"] {
        let cluster = admin.etcd();
        cluster.node_mut("n2").process.kill();
        cluster.shape.options = vec![format!("--name={name}")];
        cluster.restart("n2");
        let has_name = |view: &Value| {
            view["verdict"] == "ok"
                && view["members"]
                    .as_array()
                    .unwrap()
                    .iter()
                    .any(|member| member["name"] == name)
        };
        admin
            .site
            .program
            .wait_for_view("real", "the new name", has_name)
            .await;
        let with = [admin.etcd().node("n4").peer.clone()];
        let replace = json!({ "goal": "replace", "member": "n3", "with": with });
        for (goal, task) in [
            (recovery(json!({ "from": "n1" })), "retire"),
            (replace, "start_member"),
        ] {
            let preview = admin.preview(goal).await;
            let step =
                preview["steps"].as_array().unwrap().iter().find(|step| {
                    name_of(step) == task && (task != "retire" || step["member"] == name)
                });
            let result = admin
                .site
                .hooks
                .try_run(step.unwrap()["command"].as_str().unwrap())
                .await;
            assert!(folder.join("other/file").exists(), "{name}: {result:?}");
            admin.site.hooks.run("[ ! -e marker ]").await;
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn retiring_fails_in_a_directory_without_the_data() {
    let mut admin = start(Etcd::shape()).await;
    admin.lose_all_but("n1").await;
    admin.submit(recovery(json!({ "from": "n1" }))).await;
    admin.follow_to("retire").await;
    let step = admin.step().clone();
    let script = step["command"].as_str().unwrap();
    let folder = admin.etcd().dir().to_owned();
    let data = folder.join(step["member"].as_str().unwrap());
    std::fs::create_dir(folder.join("empty")).unwrap();
    for wrong in ["missing", "empty"] {
        let wrong = script.replace(data.to_str().unwrap(), folder.join(wrong).to_str().unwrap());
        let result = admin.site.hooks.try_run(&wrong).await;
        assert!(result.is_err(), "{wrong}: {result:?}");
    }
    // It can be repeated.
    for _ in 0..2 {
        admin.site.hooks.run(script).await;
        assert!(!data.join("member").exists());
    }
}
