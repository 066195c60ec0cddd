//! A voter that only Quorate cannot reach has not failed.

use std::fs;

use quorate_test_support::{hashicorp_raft::TOKEN, relay::Relay};
use serde_json::{Value, json};

use super::{REPLACE_AFTER, etcd_with_learner, fast_openbao, member_named, site_with_learner};
use crate::plans::{
    machines::{HashicorpRaft, Machines},
    site::Site,
};

/// A relay to this origin, and its own origin.
async fn relay_to(origin: &str) -> (Relay, String) {
    let relay = Relay::to(origin.strip_prefix("http://").unwrap().parse().unwrap()).await;
    let origin = format!("http://127.0.0.1:{}", relay.port);
    (relay, origin)
}

/// `cut` makes the API of the voter unusable for Quorate, and leaves its Raft traffic alone.
async fn keeps_vote<M: Machines>(mut site: Site<M>, voter: &str, cut: impl AsyncFnOnce(&mut M)) {
    site.enable_policy(json!({})).await;
    site.wait_for_policy("satisfied").await;
    let (_, voters) = site.leader_and_voters().await;
    let view = site.wait_until_healthy().await;
    // A member that does not respond may have no name.
    let id = member_named(&view, voter)["id"].clone();
    let field = |view: &Value, key: &str| {
        view["members"]
            .as_array()
            .unwrap()
            .iter()
            .find(|member| member["id"] == id)
            .unwrap()[key]
            .clone()
    };

    cut(&mut site.hooks.machines).await;
    let is_cut =
        |view: &Value| field(view, "answering") == false && field(view, "is_lost") == false;
    site.program.wait_for_view("real", "the cut", is_cut).await;
    let check = |view: &Value| assert!(is_cut(view), "{view:#}");
    site.keep_viewing(REPLACE_AFTER * 3, check).await;
    assert_eq!(site.leader_and_voters().await.1, voters);
    assert_eq!(site.get("/plans").await["items"], json!([]));
    site.wait_for_more_writes().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn unreachable_etcd_voter_keeps_its_vote() {
    let mut machines = etcd_with_learner().await;
    let cluster = &mut machines.cluster;
    let voter = cluster.follower().await;
    let (relay, origin) = relay_to(&cluster.node(&voter).client).await;
    cluster.shape.options = vec![format!("--advertise-client-urls={origin}")];
    cluster.node_mut(&voter).process.kill();
    cluster.restart(&voter);
    cluster.node_mut(&voter).client.clone_from(&origin);
    cluster
        .until("it advertises the relay", 60, async |cluster| {
            let (_, members) = cluster.call(&voter, "cluster/member/list", json!({})).await;
            members.to_string().contains(&origin)
        })
        .await;
    let site = Site::start(machines).await;
    keeps_vote(site, &voter, async move |_| drop(relay)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn unreachable_openbao_voter_keeps_its_vote() {
    let mut machines = fast_openbao().await;
    let leader = machines.cluster.leader().await.unwrap();
    let voter = if leader == "n3" { "n2" } else { "n3" };
    let (relay, origin) = relay_to(&machines.cluster.node(voter).api).await;
    machines.stop(voter).await;
    machines.cluster.node_mut(voter).api.clone_from(&origin);
    machines.start(voter).await;
    let cluster = &machines.cluster;
    cluster
        .until("it advertises the relay", 60, async |cluster| {
            let (_, nodes) = cluster.get(&leader, "sys/ha-status").await;
            nodes.to_string().contains(&origin)
        })
        .await;
    let site = site_with_learner(machines).await;
    keeps_vote(site, voter, async move |_| drop(relay)).await;
}

/// The agent's port follows from that of Raft, so no relay fits in between. Instead, it gets another token.
#[tokio::test(flavor = "multi_thread")]
async fn hashicorp_raft_voter_with_other_token_keeps_vote() {
    let site = site_with_learner(HashicorpRaft::new().await).await;
    let voter = site.last_follower().await;
    keeps_vote(site, &voter, async |machines: &mut HashicorpRaft| {
        let file = machines.nodes.dir.path().join("token");
        fs::write(&file, TOKEN.repeat(2)).unwrap();
        machines.kill(&voter);
        machines.start(&voter).await;
    })
    .await;
}
