//! The ways back that an ended recovery offers.

use quorate_test_support::openbao::Seal;
use serde_json::{Value, json};

use super::{
    follow::{Administrator, Backups, name_of, recovery},
    openbao,
};
use crate::plans::{
    machines::{Etcd, Machines},
    site::current,
};

impl<M: Machines> Administrator<M> {
    /// Carries out the next step with this name, and cancels the plan.
    async fn cancel_after(&mut self, name: &str) {
        self.follow_to(name).await;
        self.act().await;
        self.cancel().await;
        self.follow_to_end("cancelled").await;
    }

    /// The last offered plan that has this field.
    fn offer_with(&self, field: &str) -> Value {
        let mut steps = self.plan["next_steps"].as_array().unwrap().iter();
        match steps.rfind(|step| step["plan"][field].is_string()) {
            Some(step) => step["plan"].clone(),
            None => self.fail(&format!("no plan with {field} is offered")),
        }
    }

    /// Begins to restore a snapshot. The way back must keep the writes after it.
    async fn begin_restore(&mut self) {
        let snapshot = self.write_past_snapshot().await;
        (self.kept, self.goes_back) = (self.site.client.count(), false);
        self.submit(recovery(json!({ "from_snapshot": snapshot })))
            .await;
    }

    async fn go_back(&mut self, goal: Value) {
        self.recover(goal).await;
        self.kill_console().await;
        self.site.wait_until_healthy().await;
        assert_eq!(self.site.state().await.voters.len(), 3);
    }
}

async fn restoring_etcd() -> Administrator<Etcd> {
    let mut admin = Administrator::start(Etcd::secured(Etcd::shape()).await, Backups::Plain).await;
    admin.begin_restore().await;
    admin
}

#[tokio::test(flavor = "multi_thread")]
async fn etcd_returns_after_two_attempts_and_a_cancelled_undo() {
    let mut admin = restoring_etcd().await;
    admin.cancel_after("rewrite").await;
    admin.submit(admin.offered_plan()).await;
    admin.follow_to("rewrite").await;
    admin.act().await;
    admin.cancel_after("rewrite").await;
    admin.submit(admin.offer_with("undo")).await;
    admin.cancel_after("start").await;
    admin.go_back(admin.offer_with("undo")).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn adopted_etcd_returns_and_loses_the_later_writes() {
    let mut admin = restoring_etcd().await;
    admin.follow_to_end("succeeded").await;
    // This also signs the client in again.
    let (leader, kept) = (admin.site.state().await.leader, admin.kept);
    assert!(admin.machines().lost_writes(&leader, kept).await > 0);
    admin.write().await;
    admin.goes_back = true;
    let undo = recovery(json!({ "undo": admin.plan["id"] }));
    admin.go_back(undo.clone()).await;
    assert!(admin.refusal(undo).await.to_string().contains("already"));
}

#[tokio::test(flavor = "multi_thread")]
async fn etcd_member_that_was_only_stopped_starts_again() {
    let mut admin = restoring_etcd().await;
    admin.cancel_after("stop").await;
    admin.go_back(admin.offer_with("undo")).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn etcd_returns_to_the_snapshot_before_the_restore() {
    let mut admin = restoring_etcd().await;
    admin.cancel_after("rewrite").await;
    admin.go_back(admin.offer_with("from_snapshot")).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn openbao_returns_with_its_retired_members() {
    let mut admin = openbao::start(Seal::Shamir, Backups::Plain).await;
    admin.lose_majority().await;
    admin.submit(recovery(json!({}))).await;
    admin.cancel_after("rewrite").await;
    let alone = admin
        .refusal(recovery(json!({ "undo": admin.plan["id"] })))
        .await;
    assert!(alone.to_string().contains("no quorum"), "{alone:#}");
    admin.go_back(admin.offer_with("undo")).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn adopted_openbao_returns_and_loses_the_later_writes() {
    let mut admin = openbao::start(Seal::Static, Backups::Plain).await;
    admin.lose_majority().await;
    admin.recover(json!({})).await;
    admin.goes_back = true;
    let retired = &admin.plan["recovery"]["retired"];
    let undo =
        json!({ "undo": admin.plan["id"], "with": [retired[0]["name"], retired[1]["name"]] });
    admin.go_back(undo).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn openbao_returns_to_the_snapshot_before_an_api_restore() {
    let mut admin = openbao::start(Seal::Static, Backups::Plain).await;
    admin.begin_restore().await;
    admin
        .follow_until(|plan| current(plan).is_some_and(|(_, step)| name_of(step) == "keep_role"))
        .await;
    admin.cancel().await;
    admin.follow_to_end("cancelled").await;
    assert!(!admin.plan["next_steps"].to_string().contains("--undo"));
    admin.site.wait_until_healthy().await;
    admin.go_back(admin.offer_with("from_snapshot")).await;
}
