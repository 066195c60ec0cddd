//! A voter is killed, and a learner takes its place. Then the old voter returns.

use std::time::{Duration, Instant};

use quorate_test_base::tools;
use quorate_test_support::openbao::Seal;
use serde_json::json;

use super::{REPLACE_AFTER, contains, etcd_with_learner, site_with_learner};
use crate::plans::{
    machines::{Dragonboat, Etcd, HashicorpRaft, Machines, Openbao, Openraft},
    site::Site,
};

#[derive(Clone, Copy, Debug)]
enum Victim {
    Leader,
    Follower,
}

/// The fourth machine is the learner. `allowed_seconds` after `replace_after` are printed, not asserted.
async fn replace_voter(mut site: Site<impl Machines>, victim: Victim, allowed_seconds: u64) {
    site.enable_policy(json!({})).await;
    site.wait_for_policy("satisfied").await;
    let learner = site.machine_at(3).name;
    let dead = match victim {
        Victim::Leader => site.state().await.leader,
        Victim::Follower => site.last_follower().await,
    };

    site.hooks.machines.kill(&dead);
    let killed = Instant::now();
    site.wait_for_roles("three live voters", |_, voters| {
        voters.len() == 3 && !contains(voters, &dead)
    })
    .await;
    let repaired = killed.elapsed();
    assert_eq!(site.policy_purposes().await, ["replace"]);
    let (writes, gap) = site.client.writes_since(killed);
    eprintln!(
        "{}, {victim:?} killed: three live voters after {:.1} s (allowed: {} s), plan done after {:.1} s, \
         {writes} writes, longest gap {:.2} s",
        site.backend,
        repaired.as_secs_f64(),
        REPLACE_AFTER.as_secs() + allowed_seconds,
        killed.elapsed().as_secs_f64(),
        gap.as_secs_f64()
    );

    let (leader, voters) = site.leader_and_voters().await;
    assert!(contains(&voters, &learner), "{voters:?}");
    site.hooks.machines.start_former_member(&dead).await;
    let returned = Instant::now();
    // A former leader may claim its old term until it hears from the others.
    site.wait_for_roles("the same leader and voters", |leads, vote| {
        leads == leader && vote == voters.as_slice()
    })
    .await;
    site.assert_roles_stay(Duration::from_secs(20)).await;
    let (writes, gap) = site.client.writes_since(returned);
    eprintln!(
        "{}, old voter returned: {writes} writes, longest gap {:.2} s",
        site.backend,
        gap.as_secs_f64()
    );
    assert_eq!(site.policy_purposes().await, ["replace"]);

    // From here on, each write needs the new voter.
    let second = voters
        .iter()
        .find(|voter| **voter != leader && **voter != learner);
    site.hooks.machines.kill(second.unwrap());
    site.wait_for_more_writes().await;
    site.check_writes().await;
}

async fn etcd() -> Site<Etcd> {
    Site::start(etcd_with_learner().await).await
}

/// With the default timings.
async fn openbao() -> Site<Openbao> {
    site_with_learner(Openbao::new("bao", tools::path("bao"), Seal::Static).await).await
}

async fn hashicorp_raft() -> Site<HashicorpRaft> {
    site_with_learner(HashicorpRaft::new().await).await
}

async fn openraft() -> Site<Openraft> {
    site_with_learner(Openraft::new().await).await
}

/// The fourth host is a learner in each group. There are more groups than the policy watches.
async fn dragonboat() -> Site<Dragonboat> {
    let mut site = Site::start(Dragonboat::with_groups(12).await).await;
    let spare = site.machine_at(3);
    site.hooks.machines.start(&spare.name).await;
    let groups = site.get("/clusters/real/groups").await;
    for row in groups["items"].as_array().unwrap() {
        let address = &spare.address;
        let group = &row["group"];
        let add = json!({ "action": "add_learner", "address": address, "group": group });
        site.change_manually(&add).await;
    }
    site
}

macro_rules! repairs {
    ($($name:ident: $site:ident, $victim:ident, $allowed_seconds:literal;)*) => {$(
        #[tokio::test(flavor = "multi_thread")]
        async fn $name() {
            replace_voter($site().await, Victim::$victim, $allowed_seconds).await;
        }
    )*};
}

mod defaults {
    use super::{Victim, etcd, replace_voter};

    repairs! {
        dead_etcd_follower_is_replaced: etcd, Follower, 30;
    }
}

repairs! {
    dead_etcd_leader_is_replaced: etcd, Leader, 30;
    dead_openbao_follower_is_replaced: openbao, Follower, 120;
    dead_openbao_leader_is_replaced: openbao, Leader, 120;
    dead_hashicorp_raft_follower_is_replaced: hashicorp_raft, Follower, 30;
    dead_hashicorp_raft_leader_is_replaced: hashicorp_raft, Leader, 30;
    dead_dragonboat_follower_is_replaced: dragonboat, Follower, 30;
    dead_dragonboat_leader_is_replaced: dragonboat, Leader, 30;
    dead_openraft_follower_is_replaced: openraft, Follower, 30;
    dead_openraft_leader_is_replaced: openraft, Leader, 30;
}
