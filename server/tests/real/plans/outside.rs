//! What others have done to a cluster before or during a plan.

use quorate_test_base::wait;
use quorate_test_support::{
    etcd::Version,
    openbao::{NodeIds, Seal},
};
use serde_json::json;

use super::{
    etcd::{learners, offered, wait_for_new_member},
    machines::Etcd,
    retry_join::start,
    site::{Site, current},
};

const INITIALIZE: &str = r#"
initialize "auth" {
  request "userpass" {
    operation = "update"
    path = "sys/auth/userpass"
    data = { type = "userpass" }
  }
}
"#;

async fn etcd_and_follower() -> (Site<Etcd>, String) {
    let site = Site::start(Etcd::new(Version::V3_6).await).await;
    let state = site.state().await;
    let follower = state.voters.into_iter().rfind(|name| *name != state.leader);
    (site, follower.unwrap())
}

/// As k3s does.
#[tokio::test(flavor = "multi_thread")]
async fn named_etcd_learner_is_promoted_by_another_program() {
    let (mut site, follower) = etcd_and_follower().await;
    let with = format!("control-4={}", site.spare());
    let plan = wait_for_new_member(&site, &follower, &with).await;
    let learner = json!({ "ID": learners(&site).await.remove(0) });
    site.act(&plan).await.unwrap();
    let leader = site.state().await.leader;
    let cluster = &site.hooks.machines.cluster;
    let promote = async || {
        cluster
            .call(&leader, "cluster/member/promote", learner.clone())
            .await
            .0
            == 200
    };
    wait::until("etcd promotes it", 30, promote).await;
    let plan = site.next(&plan).await;
    site.follow_to_success(plan).await;
    assert_eq!(site.observed_steps().await, 1);
    let members = site.hooks.machines.cluster.members(&leader).await;
    assert_eq!(members.len(), 3, "{members:?}");
    assert!(
        members
            .iter()
            .any(|member| member.name == "control-4" && !member.is_learner),
        "{members:?}"
    );
    site.check_writes().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn etcd_learner_of_a_failed_join_gives_way() {
    let (mut site, follower) = etcd_and_follower().await;
    site.kill(&follower).await;
    let broken = site.spare();
    let working = site.spare();
    let plan = wait_for_new_member(&site, &follower, &broken).await;
    let cancel = format!("/plans/{}/cancel", plan["id"].as_str().unwrap());
    let mut again = offered(&site.post(&cancel, &json!({}), 200).await, "plan");
    again["dry_run"] = json!(true);
    let preview = site.post("/clusters/real/plans", &again, 200).await;
    assert_eq!(preview["steps"][0]["task"]["task"], "start_member");

    let mut goal = json!({ "goal": "resize", "voters": 3, "with": [working], "dry_run": true });
    let (_, refusal) = site.try_post("/clusters/real/plans", &goal).await;
    assert_eq!(refusal["checks"][0]["code"], "learner-limit", "{refusal:#}");
    goal["remove"] = again["with"].clone();
    site.hooks.joining.pop_front();
    let plan = site.submit(goal).await;
    site.follow_to_success(plan).await;
    assert_eq!(site.state().await.voters.len(), 3);
    assert!(learners(&site).await.is_empty());
}

#[tokio::test(flavor = "multi_thread")]
async fn dead_vault_voter_needs_no_second_replacement() {
    let mut site = start("vault", Seal::Shamir, NodeIds::Fixed).await;
    site.kill("n3").await;
    site.scale_up(&["n4"]).await;
    let view = site.get("/clusters/real").await;
    let issue = view["issues"]
        .as_array()
        .unwrap()
        .iter()
        .find(|issue| issue["member"] == "n3")
        .unwrap();
    let steps = issue["next_steps"].to_string();
    assert!(!steps.contains("raft join"), "{steps}");
    let plan = site.submit(offered(issue, "plan")).await;
    site.follow_to_success(plan).await;
    site.assert_voters(&["n1", "n2", "n4"]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn openbao_node_that_initializes_itself_is_named() {
    let mut site = start("bao", Seal::Static, NodeIds::Fixed).await;
    site.kill("n3").await;
    let node = site.hooks.machines.cluster.node_mut("n3");
    node.delete_data();
    node.options += INITIALIZE;
    // Its join loses the race.
    let members = std::mem::take(&mut node.retry_join);
    site.hooks.joining.push_back("n3".to_owned());
    let plan = site.replace_until_data_is_found().await;
    let detail = current(&plan).unwrap().1["detail"].to_string();
    assert!(detail.contains("initialize"), "{plan:#}");

    let node = site.hooks.machines.cluster.node_mut("n3");
    (node.options, node.retry_join) = (node.options.replace(INITIALIZE, ""), members);
    site.empty_and_go_on(&plan).await;
}
