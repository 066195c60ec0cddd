//! Failure modes of openraft, and of two concurrent users, on the demo cluster with one process per node.
//! Assertions read the state from the agents in the nodes.

use std::{fs, path::PathBuf, process::Command, time::Duration};

use quorate_demo::supervisor::{Demo, NodeLine, Options};
use quorate_model::{AccessRole, Kind};
use quorate_test_base::wait;
use quorate_test_console::console::{
    self,
    watching::{Console, act, driver, member, rules},
};
use reqwest::Client;
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::{moved_voter, moved_voter::NewAddress};

struct DemoSetup {
    console: Console,
    demo: Demo,
    http: Client,
    dir: TempDir,
}

/// The new address of a moved node: the same port at another loopback address.
fn moved_address(url: &str) -> String {
    url.replace("127.0.0.1", "127.0.0.2")
}

impl DemoSetup {
    /// Voters node-1 to node-3, the learner node-4, and the spare node-5. Killed nodes are not restarted.
    async fn start() -> Self {
        Self::with(1, 1, Duration::ZERO).await
    }

    async fn with(learners: u32, spares: u32, restart_after: Duration) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let options = Options {
            data: dir.path().join("nodes"),
            voters: 3,
            learners,
            spares,
            restart_after,
            node_program: PathBuf::from(env!("CARGO_BIN_EXE_quorate")),
        };
        let demo = Demo::start(options).await.unwrap();
        let seeds = demo.seeds().into_iter();
        let seeds = seeds
            .flat_map(|seed| [moved_address(&seed), seed])
            .collect();
        let driver = driver(Kind::Agent, seeds, demo.token());
        Self {
            console: Console::start(Kind::Agent, driver).await,
            demo,
            http: console::client(),
            dir,
        }
    }

    /// Kills a node and restarts it with its data at another address.
    async fn move_node(&self, id: &str) {
        let address = moved_address(&self.line(id).url);
        self.signal("-KILL", id);
        let record = self.dir.path().join("nodes").join(id).join("node.json");
        let mut identity: Value = serde_json::from_slice(&fs::read(&record).unwrap()).unwrap();
        identity["address"] = json!(address.strip_prefix("http://"));
        fs::write(record, identity.to_string()).unwrap();
        wait::for_some("it answers elsewhere", 60, async || {
            (self.line(id).url == address).then_some(())
        })
        .await;
    }

    fn line(&self, id: &str) -> NodeLine {
        self.demo
            .lines()
            .into_iter()
            .find(|line| line.id == id)
            .unwrap()
    }

    fn signal(&self, signal: &str, id: &str) {
        let pid = self.line(id).pid.to_string();
        let sent = Command::new("kill").args([signal, &pid]).status().unwrap();
        assert!(sent.success());
    }

    /// The status that a node's agent reports.
    async fn agent_status(&self, line: &NodeLine) -> Option<Value> {
        let url = format!("{}/quorate/agent/v1/groups/default", line.url);
        let request = self.http.get(url).bearer_auth(self.demo.token());
        let sent = request.timeout(Duration::from_secs(1)).send().await.ok()?;
        sent.json().await.ok()
    }

    /// The status reported by the leader that has a quorum.
    async fn leader_status(&self) -> Value {
        wait::for_some("an agent that leads", 60, async || {
            for line in self.demo.lines() {
                let agent_status = self.agent_status(&line).await;
                let leads = |agent_status: &Value| {
                    agent_status["claims_leadership"] == true
                        && agent_status["membership"]["committed"] == true
                };
                if let Some(agent_status) = agent_status.filter(leads) {
                    return Some(agent_status);
                }
            }
            None
        })
        .await
    }

    async fn leader(&self) -> String {
        self.leader_status().await["member"]
            .as_str()
            .unwrap()
            .to_owned()
    }

    /// Voters that are not the leader.
    async fn followers(&self) -> Vec<String> {
        let leader_status = self.leader_status().await;
        let voters = leader_status["membership"]["configs"][0]
            .as_array()
            .unwrap();
        let others = voters
            .iter()
            .filter(|voter| **voter != leader_status["member"]);
        others
            .map(|voter| voter.as_str().unwrap().to_owned())
            .collect()
    }

    /// Changes the cluster directly, without Quorate.
    async fn change_directly(&self, change: Value) {
        wait::for_some("the direct change is accepted", 60, async || {
            let leader_status = self.leader_status().await;
            let leader = self.line(leader_status["member"].as_str().unwrap());
            let mut change = change.clone();
            change["expected_revision"] = leader_status["membership"]["revision"].clone();
            let url = format!("{}/quorate/agent/v1/groups/default/changes", leader.url);
            let request = self.http.post(url).bearer_auth(self.demo.token());
            let answer = request.json(&change).send().await.unwrap();
            // On a busy machine the leader may lose its quorum for a moment.
            answer.status().is_success().then_some(())
        })
        .await;
    }

    async fn end(self) {
        self.console.running.stop().await;
        self.demo.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn accident_30_rejects_promotion_of_dead_learner() {
    let setup = DemoSetup::start().await;
    let before = setup.leader_status().await["membership"].clone();
    setup.signal("-KILL", "node-4");
    setup
        .console
        .wait_for_view("node-4 is gone", 60, |view| {
            member(view, "node-4")["answering"] == false
        })
        .await;
    let rules = setup.console.refused(&act("promote", "node-4")).await;
    assert!(rules.contains(&"member-not-seen".to_owned()), "{rules:?}");
    assert_eq!(setup.leader_status().await["membership"], before);
    setup.end().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn accident_32_rejects_transfer_to_ineligible_member() {
    let setup = DemoSetup::start().await;
    let before = setup.leader_status().await;
    let leader = setup.leader().await;
    let frozen = setup.followers().await.remove(0);
    setup.signal("-STOP", &frozen);
    setup
        .console
        .wait_for_view("a voter is frozen", 60, |view| {
            member(view, &frozen)["answering"] == false
        })
        .await;
    for (target, rule) in [
        ("node-4", "target-not-voter"),
        (leader.as_str(), "target-is-leader"),
        (frozen.as_str(), "target-not-seen"),
    ] {
        let rules = setup.console.refused(&act("transfer", target)).await;
        assert!(rules.contains(&rule.to_owned()), "{target}: {rules:?}");
    }
    let (status, problem) = setup.console.submit(&act("transfer", "node-9")).await;
    assert_eq!(
        (status, problem["code"].as_str()),
        (404, Some("not-found")),
        "{problem}"
    );
    let after = setup.leader_status().await;
    assert_eq!(
        (&after["member"], &after["term"]),
        (&before["member"], &before["term"])
    );
    setup.signal("-CONT", &frozen);
    setup.end().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn accident_34_rejects_no_op_changes_without_new_revision() {
    let setup = DemoSetup::start().await;
    let before = setup.leader_status().await["membership"].clone();
    let follower = setup.followers().await.remove(0);
    let add = |address: String, id: Option<&str>| {
        let mut action = json!({ "action": "add_learner", "address": address });
        if let Some(id) = id {
            action["member"] = json!(id);
        }
        action
    };
    for (action, rule) in [
        (act("promote", &follower), "already-voter"),
        (act("demote", "node-4"), "already-learner"),
        (add(setup.line(&follower).url, None), "already-member"),
        (
            add(setup.line("node-5").url, Some("node-4")),
            "already-member",
        ),
    ] {
        let rules = setup.console.refused(&action).await;
        assert!(rules.contains(&rule.to_owned()), "{action}: {rules:?}");
    }
    assert_eq!(setup.leader_status().await["membership"], before);
    setup.end().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn accident_40_concurrent_changes_allow_one_and_report_differences() {
    let setup = DemoSetup::start().await;
    let console = &setup.console;
    // The dialog is open while another operator adds a member directly.
    let promote = act("promote", "node-4");
    let fingerprint = console.preview(&promote).await["fingerprint"].clone();
    let address = setup.line("node-5").url;
    setup
        .change_directly(json!({ "action": "add_learner", "address": address }))
        .await;
    let moved_to = setup.leader_status().await["membership"].clone();
    let (status, problem) = console
        .submit_on(&promote, "fingerprint", &fingerprint)
        .await;
    assert_eq!(
        (status, problem["code"].as_str()),
        (409, Some("cluster-moved"))
    );
    let moved = problem["moved"].to_string();
    assert!(moved.contains("membership has changed"), "{moved}");
    assert_eq!(setup.leader_status().await["membership"], moved_to);

    // Two users see the same cluster and promote one learner each at the same time.
    let view = console
        .wait_for_view("both learners are level", 60, |view| {
            let led = view["leader"]["status"] == "agreed";
            led && ["node-4", "node-5"].iter().all(|id| {
                let learner = member(view, id);
                learner["state"] == "in_step" && learner["lag"].is_u64()
            })
        })
        .await;
    let operator = console.running.token(AccessRole::Operator).await;
    let revision = &view["revision"];
    let other = act("promote", "node-5");
    let (one, two) = tokio::join!(
        console.submit_on(&promote, "revision", revision),
        console.submit_as(&operator, &other, "revision", revision),
    );
    let ((202, won), (status, problem), winner) = (match one.0 {
        202 => (one, two, "node-4"),
        _ => (two, one, "node-5"),
    }) else {
        panic!("neither change was accepted")
    };
    match status {
        409 => assert!(
            !problem["moved"].as_array().unwrap().is_empty(),
            "{problem}"
        ),
        422 => {
            let rules = rules(&problem["checks"], "refuse");
            assert!(rules.contains(&"change-running".to_owned()), "{problem}");
        }
        _ => panic!("both were taken, or the second failed otherwise: {status} {problem}"),
    }
    let change = console.end(won["id"].as_str().unwrap()).await;
    assert_eq!(change["state"], "succeeded", "{change}");
    let voters = setup.leader_status().await["membership"]["configs"].clone();
    let expected = ["node-1", "node-2", "node-3", winner];
    assert_eq!(voters, json!([expected]));
    setup.end().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn report_a1_moved_voter_of_openraft_does_not_count() {
    let setup = DemoSetup::with(0, 0, Duration::from_secs(1)).await;
    let before = setup.leader_status().await["membership"].clone();
    let followers = setup.followers().await;
    setup.move_node(&followers[1]).await;
    let view =
        moved_voter::wait_until_excluded(&setup.console, &followers[1], NewAddress::Known).await;
    let issues = member(&view, &followers[1])["issues"].to_string();
    assert!(issues.contains("it runs at 127.0.0.2:"), "{issues}");
    moved_voter::assert_removal_rejected(&setup.console, &followers[0]).await;
    assert_eq!(setup.leader_status().await["membership"], before);

    // The demo restarts a removed node without data and under a new id.
    let start_empty = async |_: &str| {
        let spare = wait::for_some("a spare node", 60, async || {
            setup.demo.lines().into_iter().find(|line| line.spare)
        });
        let spare = spare.await;
        Some((spare.id, spare.url))
    };
    moved_voter::repair_by_next_steps(&setup.console, &followers[1], &view, start_empty).await;
    setup.end().await;
}
