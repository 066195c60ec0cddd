//! An OpenBao voter returns at another address with its old data, as a Kubernetes pod does.

use quorate_domain::approval::Rule;
use quorate_model::{AccessRole, ClusterSelector, Kind, Verb};
use quorate_test_console::console::{
    self,
    watching::{Console, act, driver, member, rules},
};
use quorate_test_support::openbao::{Cluster, Shape};
use serde_json::{Value, json};

use crate::{moved_voter, moved_voter::NewAddress};

const HOUR_MS: u64 = 3_600_000;

struct MovedVoterSetup {
    cluster: Cluster,
    console: Console,
    /// The follower that moves.
    moved: String,
    /// The other follower.
    healthy: String,
}

impl MovedVoterSetup {
    /// `moved` must not be the leader.
    async fn start(shape: Shape, moved: &str) -> Self {
        Self::with_approvals(shape, moved, Vec::new()).await
    }

    async fn with_approvals(shape: Shape, moved: &str, approvals: Vec<Rule>) -> Self {
        let shape = Shape {
            learners: 0,
            ..shape
        };
        let cluster = Cluster::start(shape).await;
        let seeds = cluster.nodes.iter().take(2).map(|node| node.api.clone());
        let driver = driver(Kind::Openbao, seeds.collect(), &cluster.operator);
        let console = Console::start_with(Kind::Openbao, driver, |settings| {
            settings.approvals.rules = approvals;
        })
        .await;
        if cluster.leader().await.as_deref() == Some(moved) {
            console.done(&json!({ "action": "transfer" })).await;
        }
        let leader = cluster.leader().await.unwrap();
        let healthy = ["n1", "n2", "n3"]
            .into_iter()
            .find(|id| *id != leader && *id != moved)
            .unwrap();
        Self {
            moved: moved.to_owned(),
            healthy: healthy.to_owned(),
            cluster,
            console,
        }
    }

    async fn move_voter(&mut self) {
        let node = self.cluster.node_mut(&self.moved);
        node.stop().await;
        node.relocate().await;
        node.start();
    }

    /// The voters in the leader's own configuration, sorted.
    async fn voters(&self) -> Vec<String> {
        let leader = self.cluster.leader().await.expect("a leader");
        let members = self.cluster.members(&leader).await.into_iter();
        let voters = members.filter(|(_, votes)| *votes).map(|(id, _)| id);
        let mut voters: Vec<String> = voters.collect();
        voters.sort();
        voters
    }

    /// Checks that the moved voter does not count and the other follower cannot be taken out.
    async fn assert_moved_voter_excluded(&self) -> Value {
        let running = &self.cluster.node(&self.moved).cluster;
        let view =
            moved_voter::wait_until_excluded(&self.console, &self.moved, NewAddress::Known).await;
        let participation = &member(&view, &self.moved)["participation"];
        assert_eq!(participation["reason"], "address-changed", "{view}");
        assert_eq!(participation["running_address"], json!(running));
        assert_ne!(participation["configured_address"], json!(running));
        moved_voter::assert_removal_rejected(&self.console, &self.healthy).await;
        assert_eq!(self.voters().await, ["n1", "n2", "n3"]);
        view
    }

    /// Checks that a removal of `healthy` is rejected, or ends without being sent.
    async fn assert_removal_not_sent(&self, status: u16, answer: Value) {
        let outcome = match status {
            200 | 202 => self.console.end(answer["id"].as_str().unwrap()).await,
            409 | 422 => answer,
            _ => panic!("{status}: {answer}"),
        };
        assert_ne!(outcome["state"], "succeeded", "{outcome}");
        assert_eq!(self.voters().await, ["n1", "n2", "n3"], "{outcome}");
        // The cluster still accepts writes.
        self.cluster.fill(1, 10).await;
    }

    async fn repair_by_next_steps(&mut self, view: &Value) {
        let cluster = &mut self.cluster;
        let moved = &self.moved;
        let start_empty = async |_: &str| {
            let node = cluster.node_mut(moved);
            node.stop().await;
            node.delete_data();
            node.start();
            let address = node.api.clone();
            let joins = joins_by_itself(cluster, moved).await;
            (!joins).then(|| (moved.clone(), address))
        };
        moved_voter::repair_by_next_steps(&self.console, moved, view, start_empty).await;
        assert_eq!(self.voters().await, ["n1", "n2", "n3"]);
    }
}

/// Whether a node without data joins by its own configuration; otherwise it waits to be added.
async fn joins_by_itself(cluster: &Cluster, id: &str) -> bool {
    let joins = !cluster.node(id).retry_join.is_empty();
    cluster
        .until("it has started without data", 60, async |cluster| {
            if joins {
                let leader = cluster.leader().await.unwrap_or_default();
                let members = cluster.members(&leader).await;
                members.iter().any(|(member, _)| member == id)
            } else {
                cluster.health(id).await == Some(501)
            }
        })
        .await;
    joins
}

#[tokio::test(flavor = "multi_thread")]
async fn report_a1_moved_voter_does_not_count() {
    let shape = Shape {
        node_id_header: true,
        default_timing: true,
        ..Shape::default()
    };
    let mut setup = MovedVoterSetup::start(shape, "n3").await;
    setup.move_voter().await;
    setup.cluster.fill(180, 10).await;
    let view = setup.assert_moved_voter_excluded().await;
    moved_voter::assert_page_rejects_removal(&setup.console, &setup.healthy).await;
    setup.repair_by_next_steps(&view).await;
    setup.console.running.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn report_a2_moved_voter_without_node_id_header() {
    let mut setup = MovedVoterSetup::start(
        Shape {
            retry_join: false,
            ..Shape::default()
        },
        "n1",
    )
    .await;
    setup.move_voter().await;
    // Nothing is written, so the moved voter's log is as long as the leader's.
    let view = setup.assert_moved_voter_excluded().await;
    setup.repair_by_next_steps(&view).await;
    setup.console.running.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn report_a1_voter_moves_between_preview_and_submit() {
    let mut setup = MovedVoterSetup::start(Shape::default(), "n3").await;
    let remove = act("remove", &setup.healthy);
    let preview = setup.console.preview(&remove).await;
    assert_eq!(rules(&preview["checks"], "refuse"), [""; 0]);
    setup.move_voter().await;
    let fingerprint = &preview["fingerprint"];
    let (status, answer) = setup
        .console
        .submit_on(&remove, "fingerprint", fingerprint)
        .await;
    setup.assert_removal_not_sent(status, answer).await;
    setup.console.running.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn report_a1_voter_moves_before_the_approval() {
    let rule = Rule {
        selector: ClusterSelector::all(),
        actions: vec![Verb::Remove],
        approvals: 1,
        expires_after_ms: HOUR_MS,
        execute_within_ms: HOUR_MS,
    };
    let mut setup = MovedVoterSetup::with_approvals(Shape::default(), "n3", vec![rule]).await;
    let console = &setup.console;
    let remove = act("remove", &setup.healthy);
    let (status, change) = console.submit(&remove).await;
    assert_eq!(
        (status, &change["state"]),
        (202, &json!("awaiting_approval")),
        "{change}"
    );
    let id = change["id"].as_str().unwrap().to_owned();
    let approver = console.running.token(AccessRole::Approver).await;
    setup.move_voter().await;
    let path = format!("/api/v1/changes/{id}/approve");
    let call = setup.console.running.call("POST", &path);
    let call = call.bearer_auth(approver).json(&json!({}));
    let response = call.send().await.unwrap();
    let status = response.status().as_u16();
    let answer = console::json(response).await;
    setup.assert_removal_not_sent(status, answer).await;
    setup.console.running.stop().await;
}
