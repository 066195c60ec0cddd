//! The other goals, and plans that do not reach theirs.

use quorate_test_base::wait;
use quorate_test_support::etcd::Version;
use serde_json::{Value, json};

use super::{
    machines::Etcd,
    site::{FIRST_ZONE, Site},
};

async fn status_number(site: &Site<Etcd>, name: &str, key: &str) -> u64 {
    let status = site.hooks.machines.cluster.status(name).await.unwrap();
    status[key].as_str().unwrap().parse().unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn zone_is_evacuated_and_cluster_is_resized() {
    let mut site = Site::start(Etcd::new(Version::V3_6).await).await;
    let goal = json!({ "goal": "evacuate", "zone": FIRST_ZONE, "with": [site.spare()] });
    site.carry_out("evacuate a zone", goal).await;
    let voters = site.state().await.voters;
    assert_eq!(voters.len(), 3, "{voters:?}");
    assert!(voters.iter().all(|name| name != "n1"), "{voters:?}");

    let spares = vec![site.spare(), site.spare()];
    for (voters, with) in [(5_usize, spares), (3, Vec::new())] {
        let goal = json!({ "goal": "resize", "voters": voters, "with": with });
        site.carry_out(&format!("resize to {voters}"), goal).await;
        assert_eq!(site.state().await.voters.len(), voters);
    }
    site.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn defragmentation_shrinks_every_store() {
    const FILLED: u64 = 3_000_000;
    let mut site = Site::start(Etcd::new(Version::V3_6).await).await;
    let cluster = &site.hooks.machines.cluster;
    let state = site.state().await;
    for _ in 0..8 {
        assert_eq!(cluster.put(&state.leader, "same", 500_000).await.0, 200);
    }
    let (_, written) = cluster.put(&state.leader, "same", 1).await;
    let compact = json!({ "revision": written["header"]["revision"], "physical": true });
    let compacted = cluster.call(&state.leader, "kv/compaction", compact).await;
    assert_eq!(compacted.0, 200);
    for name in &state.voters {
        wait::for_some("the store has unused space", 30, async || {
            let size = status_number(&site, name, "dbSize").await;
            let used = status_number(&site, name, "dbSizeInUse").await;
            (size > used + FILLED).then_some(())
        })
        .await;
    }
    let goal = json!({ "goal": "defragment" });
    site.carry_out("defragment", goal).await;
    for name in &state.voters {
        let size = status_number(&site, name, "dbSize").await;
        assert!(size < FILLED, "{name} has {size} bytes");
    }
    site.finish().await;
}

/// Starts to replace a follower, and returns the plan when it waits for the start of the new learner.
pub(super) async fn wait_for_new_member(site: &Site<Etcd>, follower: &str, spare: &str) -> Value {
    let goal = json!({ "goal": "replace", "member": follower, "with": [spare] });
    let mut plan = site.submit(goal).await;
    while plan["state"] == "running" {
        plan = site.next(&plan).await;
    }
    assert_eq!(plan["state"], "waiting", "{plan:#}");
    // etcd derives an ID from the address and the second, and refuses an ID that it has removed.
    tokio::time::sleep(std::time::Duration::from_secs(1)).await;
    plan
}

/// What the first next step with this field offers.
pub(super) fn offered(plan: &Value, field: &str) -> Value {
    let found = plan["next_steps"]
        .as_array()
        .unwrap()
        .iter()
        .find(|step| step[field].is_object());
    found.unwrap_or_else(|| panic!("no {field}: {plan:#}"))[field].clone()
}

/// The decimal IDs of the learners, as etcd's API takes them.
pub(super) async fn learners(site: &Site<Etcd>) -> Vec<String> {
    let leader = site.state().await.leader;
    let members = site.hooks.machines.cluster.members(&leader).await;
    let learners = members.iter().filter(|member| member.is_learner);
    let ids = learners.map(|member| u64::from_str_radix(&member.id, 16).unwrap());
    ids.map(|id| id.to_string()).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn next_steps_of_unfinished_plans_lead_back_and_on() {
    let mut site = Site::start(Etcd::new(Version::V3_6).await).await;
    let spare = site.spare();
    let state = site.state().await;
    let follower = state
        .voters
        .iter()
        .find(|voter| **voter != state.leader)
        .unwrap();

    // The new machine is not ready, so the administrator cancels the plan and goes back.
    let plan = wait_for_new_member(&site, follower, &spare).await;
    let cancel = format!("/plans/{}/cancel", plan["id"].as_str().unwrap());
    let plan = site.post(&cancel, &json!({}), 200).await;
    assert_eq!(learners(&site).await.len(), 1);
    let mut change = offered(&plan, "action");
    change["reason"] = json!("the machine is not ready");
    change["revision"] = site.get("/clusters/real").await["revision"].clone();
    let change = site.post("/clusters/real/changes", &change, 202).await;
    let path = format!("/changes/{}", change["id"].as_str().unwrap());
    let has_succeeded = async || (site.get(&path).await["state"] == "succeeded").then_some(());
    wait::for_some("the change succeeds", 60, has_succeeded).await;
    assert!(learners(&site).await.is_empty());
    site.wait_until_healthy().await;

    // Another person removes the learner. The plan stops, and the administrator goes on.
    let plan = wait_for_new_member(&site, follower, &spare).await;
    let learner = json!({ "ID": learners(&site).await.remove(0) });
    let cluster = &site.hooks.machines.cluster;
    let removed = cluster.call(&state.leader, "cluster/member/remove", learner);
    assert_eq!(removed.await.0, 200);
    let plan = site.next(&plan).await;
    assert_eq!(plan["state"], "stopped", "{plan:#}");
    let mut goal = offered(&plan, "plan");
    goal["with"] = json!([spare]);
    site.carry_out("go on after a stop", goal).await;
    let voters = site.state().await.voters;
    assert_eq!(voters.len(), 3, "{voters:?}");
    assert!(!voters.contains(follower), "{voters:?}");
    site.check_writes().await;
}
