//! Plans on real clusters, carried out as a user would: through REST and the command line, and with the
//! commands of the manual steps as they are printed. A client writes all the time.

mod benchmark;
pub mod client;
mod etcd;
pub mod machines;
mod outside;
mod retry_join;
pub mod site;
mod upgrades;

use machines::{Dragonboat, Etcd, HashicorpRaft, Machines, Openbao, Openraft};
use quorate_test_base::tools;
use quorate_test_support::{etcd::Version, openbao::Seal};
use serde_json::json;
use site::{Restart, Site};

impl<M: Machines> Site<M> {
    async fn replace_dead_follower(&mut self) {
        let state = self.state().await;
        let dead = state
            .voters
            .into_iter()
            .rfind(|name| *name != state.leader)
            .unwrap();
        self.kill(&dead).await;
        self.replace("replace a dead member", &dead).await;
    }

    async fn replace(&mut self, title: &str, member: &str) {
        let goal = json!({ "goal": "replace", "member": self.hooks.machines.member_on(member), "with": [self.spare()] });
        self.carry_out(title, goal).await;
        let voters = self.state().await.voters;
        assert_eq!(voters.len(), 3, "{voters:?}");
        assert!(voters.iter().all(|name| name != member), "{voters:?}");
    }
}

async fn replace_and_restart(machines: impl Machines, restart: Restart) {
    let mut site = Site::start(machines).await;
    site.replace_dead_follower().await;
    let leader = site.state().await.leader;
    site.replace("replace the leader", &leader).await;
    site.restart(restart, None).await;
    site.finish().await;
}

mod defaults {
    use serde_json::json;

    use super::{Etcd, Site, Version};

    #[tokio::test(flavor = "multi_thread")]
    async fn etcd_member_that_was_not_restarted_can_only_be_skipped() {
        let site = Site::start(Etcd::new(Version::V3_6).await).await;
        let mut plan = site.submit(json!({ "goal": "restart" })).await;
        while plan["state"] == "running" {
            plan = site.next(&plan).await;
        }
        let (status, response) = site.confirm(&plan).await;
        assert_eq!(status, 409, "{response:#}");
        let path = format!("/plans/{}/skip", plan["id"].as_str().unwrap());
        let plan = site.post(&path, &json!({ "step": 2 }), 200).await;
        assert_eq!(plan["steps"][1]["skipped"], true, "{plan:#}");
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn dead_etcd_member_is_replaced_with_one_command() {
        let mut machines = Etcd::new(Version::V3_6).await;
        machines.has_join_command = false;
        let mut site = Site::start(machines).await;
        site.replace_dead_follower().await;
        let starts = site
            .commands
            .iter()
            .filter(|command| command.contains("etcd --name"));
        assert_eq!(starts.count(), 1, "{:?}", site.commands);
        site.finish().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn etcd_members_are_replaced_and_restarted() {
    replace_and_restart(Etcd::new(Version::V3_6).await, Restart::Commands).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn openbao_members_are_replaced_and_restarted() {
    let machines = Openbao::new("bao", tools::path("bao"), Seal::Shamir).await;
    replace_and_restart(machines, Restart::Commands).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn vault_members_are_replaced_and_restarted() {
    let machines = Openbao::new("vault", tools::path("vault"), Seal::Shamir).await;
    replace_and_restart(machines, Restart::Commands).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn hashicorp_raft_members_are_replaced_and_restarted() {
    replace_and_restart(HashicorpRaft::new().await, Restart::Exec).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn dragonboat_hosts_are_replaced_and_restarted() {
    replace_and_restart(Dragonboat::new().await, Restart::Exec).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn openraft_members_are_replaced_and_restarted() {
    replace_and_restart(Openraft::new().await, Restart::Exec).await;
}
