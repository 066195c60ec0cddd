//! Emptied nodes start again at once, like pods, and join the recovered leader by `retry_join`.

use quorate_database::query_scalar;
use quorate_model::{Plan, PlanStep, RecoveryStep, Task};
use quorate_test_base::{stored::Part, tools, wait};
use quorate_test_support::openbao::{NodeIds, Seal, Shape};
use serde_json::{Value, json};

use crate::{
    plans::machines::{Machines as _, Openbao},
    recovery::follow::{Administrator, Backups, recovery},
};

async fn start(program: &'static str, seal: Seal, node_ids: NodeIds) -> Administrator<Openbao> {
    let shape = Shape {
        seal,
        node_ids,
        ..Shape::default()
    };
    Administrator::start(
        Openbao::with_shape(program, tools::path(program), shape).await,
        Backups::Plain,
    )
    .await
}

impl Administrator<Openbao> {
    /// Carries out the steps that retire two members, and starts each again before it confirms.
    async fn retire_and_restart(&mut self) {
        for _ in 0..2 {
            self.follow_to("retire").await;
            self.skip();
            let step = self.step().clone();
            let machine = self
                .machines()
                .machine_of(step["member_id"].as_str().unwrap());
            self.site.run_step(&step).await.unwrap();
            self.machines().start(&machine).await;
            self.assert_stays().await;
            let (status, response) = self.site.confirm(&self.plan).await;
            assert_eq!(status, 200, "{response:#}");
        }
    }

    async fn wait_for_three_voters(&self) {
        wait::for_value(
            "three voters",
            90,
            || self.site.state(),
            |state| state.voters.len() == 3,
        )
        .await;
    }

    /// The plan with the attempts of its steps, which REST does not show.
    async fn stored_plan(&self) -> Plan {
        let mut connection = Part::Store
            .connect(self.site.program.path("data").as_ref())
            .await;
        let document = query_scalar::<String>("SELECT document FROM plans WHERE id = ?")
            .bind(self.plan["id"].as_str().unwrap())
            .fetch_one(&mut connection)
            .await
            .unwrap();
        connection.close().await.unwrap();
        let mut document: Value = serde_json::from_str(&document).unwrap();
        serde_json::from_value(document["data"].take()).unwrap()
    }

    async fn finish_at_full_size(&mut self) {
        self.follow_to_end("succeeded").await;
        let is_retirement = |step: &PlanStep| {
            matches!(
                step.task,
                Task::Recover {
                    step: RecoveryStep::Retire,
                    ..
                }
            )
        };
        let plan = self.stored_plan().await;
        if plan
            .steps
            .iter()
            .any(|step| is_retirement(step) && step.attempt != 0)
        {
            self.fail("a node that has joined was emptied again");
        }
        self.check_recovered().await;
        if matches!(self.cluster().shape.seal, Seal::Shamir) {
            let goal = self.offered_plan();
            self.carry_out(goal).await;
        }
        self.wait_for_three_voters().await;
        self.site.wait_until_healthy().await;
        self.check_data().await;
        self.write().await;
    }
}

async fn recover_to_full_size(program: &'static str, seal: Seal, node_ids: NodeIds) {
    let mut admin = start(program, seal, node_ids).await;
    admin.lose_majority().await;
    admin.submit(recovery(json!({}))).await;
    admin.retire_and_restart().await;
    if matches!(seal, Seal::Static) {
        // All three vote before Quorate sees the new leader.
        let (_, script) = admin.take_over_rewrite().await;
        admin.site.program.kill();
        admin.site.hooks.run(&script).await;
        admin.wait_for_three_voters().await;
        admin.kill_console().await;
    }
    admin.finish_at_full_size().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn shamir_with_fixed_ids_recovers_to_full_size() {
    recover_to_full_size("bao", Seal::Shamir, NodeIds::Fixed).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn shamir_with_random_ids_recovers_to_full_size() {
    recover_to_full_size("bao", Seal::Shamir, NodeIds::Random).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn auto_unseal_with_fixed_ids_recovers_to_full_size() {
    recover_to_full_size("bao", Seal::Static, NodeIds::Fixed).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn auto_unseal_with_random_ids_recovers_to_full_size() {
    recover_to_full_size("bao", Seal::Static, NodeIds::Random).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn vault_recovers_to_full_size() {
    recover_to_full_size("vault", Seal::Shamir, NodeIds::Fixed).await;
}

/// Once `retry_join` has reached a leader, they look like sealed former voters to every poll.
#[tokio::test(flavor = "multi_thread")]
async fn nodes_seen_empty_only_by_the_plan_raise_no_issue() {
    let mut admin = start("bao", Seal::Shamir, NodeIds::Fixed).await;
    admin.lose_majority().await;
    admin.submit(recovery(json!({}))).await;
    admin.retire_and_restart().await;
    admin.follow_to("unseal").await;
    admin.skip();
    let step = admin.step().clone();
    admin.site.program.kill();
    admin.site.run_step(&step).await.unwrap();
    let cluster = admin.cluster();
    for node in ["n1", "n2", "n3"] {
        let is_initialized = async || matches!(cluster.health(node).await, Some(200 | 503));
        wait::until("retry_join reaches the leader", 60, is_initialized).await;
    }
    admin.kill_console().await;
    admin.finish_at_full_size().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn nodes_join_a_rebuilt_node_after_its_restart() {
    let mut admin = start("bao", Seal::Static, NodeIds::Fixed).await;
    admin.write_past_snapshot().await;
    admin.lose_all_machines().await;
    admin
        .submit(recovery(json!({ "from_snapshot": "latest" })))
        .await;
    admin.follow_to("start").await;
    admin.act().await;
    for machine in ["n1", "n2", "n3"] {
        admin.machines().start(machine).await;
    }
    admin.finish_at_full_size().await;
}

/// Rebuilds the cluster on `n1`. The `early` nodes vote in its temporary cluster before the snapshot is loaded.
async fn rebuild_with_early_voters(early: &[&str]) {
    let mut admin = start("bao", Seal::Static, NodeIds::Fixed).await;
    admin.write_past_snapshot().await;
    admin.lose_all_machines().await;
    admin
        .submit(recovery(json!({ "from_snapshot": "latest" })))
        .await;
    admin.follow_to("load").await;
    for machine in early {
        admin.machines().start(machine).await;
    }
    let restore = r#"as_owner "$PROGRAM" operator raft snapshot restore"#;
    let voters = early.len() + 1;
    let delayed = format!(
        "all_vote() {{ [ $(bao operator raft list-peers | grep -c true) = {voters} ]; }}\nwait_until all_vote\n{restore}"
    );
    let script = admin.step()["command"].as_str().unwrap().to_owned();
    assert!(script.contains(restore), "{script}");
    admin.skip();
    admin
        .site
        .hooks
        .run(&script.replace(restore, &delayed))
        .await;
    let (status, response) = admin.site.confirm(&admin.plan).await;
    assert_eq!(status, 200, "{response:#}");

    admin
        .follow_until(|plan| plan["waiting_for"].to_string().contains("restart n2"))
        .await;
    admin.assert_stays().await;
    for machine in early {
        admin.machines().stop(machine).await;
        admin.machines().start(machine).await;
    }
    admin.machines().start("n3").await;
    admin.finish_at_full_size().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn restart_repairs_one_voter_that_joins_before_the_load() {
    rebuild_with_early_voters(&["n2"]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn restart_repairs_two_voters_that_join_before_the_load() {
    rebuild_with_early_voters(&["n2", "n3"]).await;
}
