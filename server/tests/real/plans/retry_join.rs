//! OpenBao and Vault as their guides install them: an empty node joins by itself, and autopilot promotes it.

use quorate_test_base::tools;
use quorate_test_support::openbao::{NodeIds, Seal, Shape};
use serde_json::{Value, json};

use super::{
    machines::{Machines, Openbao},
    site::{Site, current},
};

pub(super) async fn start(command: &'static str, seal: Seal, node_ids: NodeIds) -> Site<Openbao> {
    let shape = Shape {
        seal,
        node_ids,
        ..Shape::default()
    };
    Site::start(Openbao::with_shape(command, tools::path(command), shape).await).await
}

impl<M: Machines> Site<M> {
    pub(super) async fn assert_voters(&self, expected: &[&str]) {
        let mut voters = self.state().await.voters;
        voters.sort();
        assert_eq!(voters, expected);
    }

    pub(super) async fn follow_to_success(&mut self, plan: Value) {
        let plan = self.follow(plan).await;
        assert_eq!(plan["state"], "succeeded", "{plan:#}");
    }

    pub(super) async fn observed_steps(&self) -> usize {
        let entries = self.get("/audit?limit=200").await;
        let entries = entries["items"].as_array().unwrap().iter();
        entries
            .filter(|entry| entry.to_string().contains("was observed as done"))
            .count()
    }
}

impl Site<Openbao> {
    /// Starts the machines without a plan, and waits until they vote.
    pub(super) async fn scale_up(&mut self, names: &[&str]) {
        for name in names {
            self.hooks.machines.start(name).await;
            let cluster = &self.hooks.machines.cluster;
            if cluster.shape.seal == Seal::Shamir {
                cluster.unseal(name).await;
            }
        }
        let all_vote = |view: &Value| {
            let members = view["members"].as_array().unwrap();
            names.iter().all(|name| {
                members.iter().any(|member| {
                    member["id"] == *name
                        && member["role"] == "voter"
                        && member["state"] == "in_step"
                        && member["version"].is_string()
                })
            })
        };
        self.program
            .wait_for_view("real", "they vote", all_vote)
            .await;
    }

    /// Replaces n3 on its own machine, until the plan finds that it may have data.
    pub(super) async fn replace_until_data_is_found(&mut self) -> Value {
        let with = &self.hooks.machines.cluster.node("n3").api;
        let mut plan = self
            .submit(json!({ "goal": "replace", "member": "n3", "with": [with] }))
            .await;
        loop {
            if plan["state"] != "waiting" {
                assert_eq!(plan["state"], "running", "{plan:#}");
            } else if current(&plan).unwrap().1["needs_confirmation"] == true {
                return plan;
            } else {
                self.act(&plan).await.unwrap();
            }
            plan = self.next(&plan).await;
        }
    }

    pub(super) async fn empty_and_go_on(&mut self, plan: &Value) {
        self.hooks.machines.stop("n3").await;
        self.hooks.machines.cluster.node("n3").lose_disk();
        self.hooks.joining.push_back("n3".to_owned());
        let plan = self.next(plan).await;
        self.follow_to_success(plan).await;
        self.assert_voters(&["n1", "n2", "n3"]).await;
    }

    /// n3 loses its disk, and is replaced on its own machine.
    async fn replace_emptied_node(&mut self) {
        let member = self.hooks.machines.member_on("n3");
        self.kill("n3").await;
        let cluster = &mut self.hooks.machines.cluster;
        cluster.node("n3").delete_data();
        let with = format!("n3={}", cluster.node("n3").api);
        // With auto-unseal, a node that returns needs no plan.
        if cluster.shape.seal == Seal::Shamir {
            cluster.start_spare("n3").await;
        } else {
            self.hooks.joining.push_back("n3".to_owned());
        }
        let goal = json!({ "goal": "replace", "member": member, "with": [with] });
        self.carry_out("replace an emptied node", goal).await;
        self.assert_voters(&["n1", "n2", "n3"]).await;
    }
}

async fn replace_grow_and_shrink(seal: Seal, node_ids: NodeIds) {
    let mut site = start("bao", seal, node_ids).await;
    site.replace_emptied_node().await;

    let goal = json!({ "goal": "resize", "voters": 5, "with": [site.spare(), site.spare()] });
    site.carry_out("grow", goal).await;
    site.assert_voters(&["n1", "n2", "n3", "n4", "n5"]).await;

    let remove = ["n1", "n4"].map(|name| site.hooks.machines.member_on(name));
    site.carry_out(
        "shrink",
        json!({ "goal": "resize", "voters": 3, "remove": remove }),
    )
    .await;
    site.assert_voters(&["n2", "n3", "n5"]).await;

    let unseals = site
        .commands
        .iter()
        .filter(|command| command.contains("unseal"));
    let expected = if seal == Seal::Shamir { 3 } else { 0 };
    assert_eq!(unseals.count(), expected, "{:?}", site.commands);
    site.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn plans_succeed_with_shamir_and_fixed_ids() {
    replace_grow_and_shrink(Seal::Shamir, NodeIds::Fixed).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn plans_succeed_with_shamir_and_random_ids() {
    replace_grow_and_shrink(Seal::Shamir, NodeIds::Random).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn plans_succeed_with_auto_unseal_and_fixed_ids() {
    replace_grow_and_shrink(Seal::Static, NodeIds::Fixed).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn plans_succeed_with_auto_unseal_and_random_ids() {
    replace_grow_and_shrink(Seal::Static, NodeIds::Random).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn emptied_vault_node_is_replaced() {
    let mut site = start("vault", Seal::Shamir, NodeIds::Random).await;
    site.replace_emptied_node().await;
    site.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn member_is_replaced_without_retry_join() {
    let shape = Shape {
        seal: Seal::Shamir,
        retry_join: false,
        ..Shape::default()
    };
    let mut site = Site::start(Openbao::with_shape("bao", tools::path("bao"), shape).await).await;
    site.replace_dead_follower().await;
    assert_eq!(site.observed_steps().await, 0);
    site.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn planned_members_may_join_at_once() {
    let mut site = start("bao", Seal::Static, NodeIds::Fixed).await;
    let goal = json!({ "goal": "resize", "voters": 5, "with": [site.spare(), site.spare()] });
    let plan = site.submit(goal).await;
    site.scale_up(&["n5", "n4"]).await;
    let plan = site
        .get(&format!("/plans/{}", plan["id"].as_str().unwrap()))
        .await;
    site.follow_to_success(plan).await;
    site.assert_voters(&["n1", "n2", "n3", "n4", "n5"]).await;
    assert_eq!(site.commands, [""; 0]);
    assert_eq!(site.observed_steps().await, 4);
    site.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn old_machines_leave_after_newer_ones_have_joined() {
    let mut machines = Openbao::with_shape("bao", tools::path("bao-2.6"), Shape::default()).await;
    machines.cluster.spare("n6").await;
    machines.installed = tools::path("bao");
    let mut site = Site::start(machines).await;
    site.scale_up(&["n4", "n5", "n6"]).await;
    for goal in [
        json!({ "goal": "replace", "member": "n2", "with": ["n4"] }),
        json!({ "goal": "resize", "voters": 3 }),
    ] {
        let plan = site.submit(goal).await;
        site.follow_to_success(plan).await;
    }
    site.assert_voters(&["n4", "n5", "n6"]).await;
    site.check_writes().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn addition_distinguishes_empty_node_from_old_data() {
    let mut site = start("bao", Seal::Shamir, NodeIds::Fixed).await;
    site.kill("n3").await;
    let options = ["--reason", "new disk", "--yes", "--wait"];
    let (code, output) = site
        .program
        .ctl(&[&["remove", "real", "n3"][..], &options].concat())
        .await;
    assert_eq!(code, 0, "{output}");
    let cluster = &mut site.hooks.machines.cluster;
    let address = cluster.start_spare("n3").await;
    let add = [&["add-learner", "real", &address][..], &options].concat();
    let (code, output) = site.program.ctl(&add).await;
    assert!(
        code != 0 && output.contains("move its data aside"),
        "{output}"
    );

    cluster.node_mut("n3").stop().await;
    cluster.node("n3").lose_disk();
    cluster.start_spare("n3").await;
    let unseal = async {
        let read = || site.get("/changes");
        let asks = |changes: &Value| changes.to_string().contains("Unseal it now");
        quorate_test_base::wait::for_value("it asks for the keys", 60, read, asks).await;
        site.hooks.machines.cluster.unseal("n3").await;
    };
    let ((code, output), ()) = tokio::join!(site.program.ctl(&add), unseal);
    assert_eq!(code, 0, "{output}");
    site.wait_until_healthy().await;
    site.assert_voters(&["n1", "n2", "n3"]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn sealed_member_with_data_is_replaced_on_its_machine() {
    for command in ["bao", "vault"] {
        let mut site = start(command, Seal::Shamir, NodeIds::Fixed).await;
        site.kill("n3").await;
        site.hooks.machines.cluster.start_spare("n3").await;
        let plan = site.replace_until_data_is_found().await;
        assert_eq!(site.commands, [""; 0], "{command}");
        site.empty_and_go_on(&plan).await;
    }
}
