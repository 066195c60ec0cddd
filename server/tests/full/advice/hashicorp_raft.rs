//! Issues that any backend can have, on a hashicorp/raft program with the embedded agent.

use std::collections::BTreeMap;

use quorate_model::Kind;
use quorate_test_base::wait;
use quorate_test_console::console::watching::{Console, act, driver, member};
use quorate_test_support::hashicorp_raft::{Nodes, TOKEN};
use serde_json::{Value, json};

use super::{next_steps, offered, wait_until_resolved};

struct Cluster {
    console: Console,
    nodes: Nodes,
    /// Raft ports of all members, including stopped ones.
    ports: BTreeMap<String, u16>,
}

impl Cluster {
    /// One voter: a.
    async fn of_one() -> Self {
        let nodes = Nodes::with_timeout("1s");
        let driver = driver(Kind::Agent, nodes.origins(), TOKEN);
        Self {
            console: Console::start(Kind::Agent, driver).await,
            ports: nodes.ports(),
            nodes,
        }
    }

    /// Voters a, b and c, and the learner d.
    async fn of_four() -> Self {
        let mut cluster = Self::of_one().await;
        for member in ["b", "c", "d"] {
            cluster.add(member).await;
        }
        for member in ["b", "c"] {
            cluster.promote(member).await;
        }
        cluster
    }

    fn new_member(&mut self, id: &str) -> String {
        let address = self.nodes.new_member(id);
        self.ports.extend(self.nodes.ports());
        address
    }

    async fn add(&mut self, id: &str) {
        let address = self.new_member(id);
        let add = json!({ "action": "add_learner", "address": address });
        self.console.done(&add).await;
    }

    async fn promote(&self, id: &str) {
        let in_sync = |view: &Value| member(view, id)["state"] == "in_step";
        self.console
            .wait_for_view("it is in sync", 60, in_sync)
            .await;
        self.console.done(&act("promote", id)).await;
    }

    fn kill(&mut self, id: &str) {
        self.nodes.kill(id);
    }

    fn start(&mut self, id: &str) {
        self.nodes.restart(id, self.ports[id]);
    }

    async fn leader(&self) -> String {
        let agreed = |view: &Value| view["leader"]["status"] == "agreed";
        let view = self.console.wait_for_view("a leader", 60, agreed).await;
        view["leader"]["member"].as_str().unwrap().to_owned()
    }

    /// A voter that is not the leader.
    async fn follower(&self) -> String {
        let leader = self.leader().await;
        ["b", "c", "a"]
            .into_iter()
            .find(|id| *id != leader)
            .unwrap()
            .to_owned()
    }
}

/// Grows one voter to a cluster that tolerates a failure, using only the changes that the page offers.
#[tokio::test(flavor = "multi_thread")]
async fn offered_changes_reach_three_voters() {
    let mut cluster = Cluster::of_one().await;
    let mut new_members = ["b", "c"].into_iter();
    loop {
        let view = cluster.console.view().await;
        if view["quorum"]["tolerates"] == 1 {
            break;
        }
        let Some(found) = super::issue(&view, "tolerance-none", None) else {
            continue;
        };
        let step = found["next_steps"][0].clone();
        let add = || {
            let id = new_members.next().expect("three voters are enough");
            cluster.new_member(id)
        };
        // Waits for members that are not in sync yet.
        if let Some(action) = offered(&step, add) {
            cluster.console.done(&action).await;
        }
    }
    let view = wait_until_resolved(&cluster.console, "even-voters", None).await;
    assert_eq!(view["quorum"]["voters"], 3, "{view}");
    cluster.console.running.stop().await;
}

/// Faults of the cluster.
enum Fault {
    Stopped(Vec<String>),
    /// Raft has stopped but the process runs.
    CoreStopped(String),
    /// These members cannot reach any other member.
    CutOff(Vec<String>),
    /// This member applies entries more slowly than the leader writes them.
    Slow(String),
    /// Another program listens at the member's address.
    Replaced(String),
    /// The member expects another token than Quorate uses.
    OtherToken(String),
}

impl Cluster {
    async fn cut_off(&self, apart: &[String]) {
        for id in self.nodes.running.keys() {
            let others = self.nodes.running.keys().filter(|other| *other != id);
            let cut = others.filter(|other| apart.contains(id) || apart.contains(other));
            let faults = json!({ "cut": cut.collect::<Vec<_>>() });
            self.nodes.fault(id, faults).await;
        }
    }

    async fn cause(&mut self, fault: &Fault) -> Option<OtherProgram> {
        match fault {
            Fault::Stopped(members) => members.iter().for_each(|id| self.kill(id)),
            Fault::CoreStopped(id) => self.nodes.fault(id, json!({ "stop_core": true })).await,
            Fault::CutOff(members) => self.cut_off(members).await,
            Fault::Slow(id) => {
                self.nodes.fault(id, json!({ "apply_delay_ms": 50 })).await;
                self.nodes.load(500).await;
            }
            Fault::Replaced(id) => {
                let address = self.nodes.running[id].origin();
                self.kill(id);
                return Some(OtherProgram::at(&address).await);
            }
            Fault::OtherToken(id) => {
                self.kill(id);
                let file = self.nodes.dir.path().join("token");
                std::fs::write(&file, "another-token").unwrap();
                self.start(id);
                std::fs::write(&file, TOKEN).unwrap();
            }
        }
        None
    }

    /// Carries out the next step of the issue.
    async fn remedy(&mut self, fault: &Fault) {
        match fault {
            Fault::Stopped(members) => members.iter().for_each(|id| self.start(id)),
            Fault::CutOff(_) => self.cut_off(&[]).await,
            Fault::Slow(id) => {
                self.nodes.load(0).await;
                self.nodes.fault(id, json!({})).await;
            }
            Fault::Replaced(id) => self.start(id),
            Fault::CoreStopped(id) | Fault::OtherToken(id) => {
                self.kill(id);
                self.start(id);
            }
        }
    }

    async fn is_whole(&self) {
        let whole = |view: &Value| {
            view["quorum"]["tolerates"] == 1
                && view["members"]
                    .as_array()
                    .unwrap()
                    .iter()
                    .all(|member| member["state"] == "in_step")
        };
        self.console.wait_for_view("all take part", 90, whole).await;
    }
}

/// Answers every request with an unrelated page.
struct OtherProgram(tokio::task::JoinHandle<()>);

impl OtherProgram {
    async fn at(address: &str) -> Self {
        let address = address.trim_start_matches("http://");
        let listener = wait::for_some("the port is free", 10, async || {
            tokio::net::TcpListener::bind(address).await.ok()
        })
        .await;
        let pages = axum::Router::new().fallback(async || "<html>Welcome</html>");
        Self(tokio::spawn(async move {
            axum::serve(listener, pages).await.unwrap();
        }))
    }
}

impl Drop for OtherProgram {
    fn drop(&mut self) {
        self.0.abort();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn next_steps_resolve_member_issues() {
    let mut cluster = Cluster::of_four().await;
    let voter = cluster.follower().await;
    let learner = "d".to_owned();
    let table = [
        (
            "member-unreachable",
            "Check the process of d",
            &learner,
            Fault::Stopped(vec![learner.clone()]),
        ),
        (
            "member-fault",
            "Restart the process. Keep its data.",
            &voter,
            Fault::CoreStopped(voter.clone()),
        ),
        (
            "member-not-replicating",
            "Check that the other members can reach",
            &voter,
            Fault::CutOff(vec![voter.clone()]),
        ),
        (
            "member-lagging",
            "reduce the write load",
            &voter,
            Fault::Slow(voter.clone()),
        ),
        (
            "member-lagging",
            "Wait until it is in sync before you promote it",
            &learner,
            Fault::Slow(learner.clone()),
        ),
        (
            "member-misread",
            "Check that the address belongs to this cluster",
            &voter,
            Fault::Replaced(voter.clone()),
        ),
        (
            "member-denied",
            "Give Quorate a credential that is valid for this member",
            &voter,
            Fault::OtherToken(voter.clone()),
        ),
    ];
    for (code, words, member, fault) in table {
        let other = cluster.cause(&fault).await;
        next_steps(&cluster.console, code, Some(member), words).await;
        drop(other);
        cluster.remedy(&fault).await;
        wait_until_resolved(&cluster.console, code, Some(member)).await;
        cluster.is_whole().await;
    }
    cluster.console.running.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn next_steps_resolve_quorum_issues() {
    let mut cluster = Cluster::of_four().await;
    let leader = cluster.leader().await;
    let voter = cluster.follower().await;
    let start = format!("Start {voter} again");
    let start_one = format!(
        "Start {} or {}.",
        (&leader).min(&voter),
        (&leader).max(&voter)
    );
    let all: Vec<String> = cluster.ports.keys().cloned().collect();
    let stopped =
        |members: &[&String]| Fault::Stopped(members.iter().map(|id| (*id).clone()).collect());
    let table = [
        (
            "no-quorum",
            None,
            start_one.as_str(),
            stopped(&[&leader, &voter]),
        ),
        (
            "member-unreachable",
            Some(&voter),
            &start,
            stopped(&[&leader, &voter]),
        ),
        (
            "nobody-answers",
            None,
            "Check that the members are running",
            Fault::Stopped(all.clone()),
        ),
        (
            "membership-remembered",
            None,
            "Start the members",
            Fault::Stopped(all.clone()),
        ),
        (
            "no-leader",
            None,
            "check that the voters can reach each other",
            Fault::CutOff(all),
        ),
    ];
    for (code, member, words, fault) in table {
        let member = member.map(String::as_str);
        cluster.cause(&fault).await;
        next_steps(&cluster.console, code, member, words).await;
        cluster.remedy(&fault).await;
        wait_until_resolved(&cluster.console, code, member).await;
        cluster.is_whole().await;
    }
    cluster.console.running.stop().await;
}

/// Replaces a permanently failed voter by following the steps in order.
#[tokio::test(flavor = "multi_thread")]
async fn next_steps_replace_a_dead_voter() {
    let mut cluster = Cluster::of_four().await;
    let dead = cluster.follower().await;
    cluster.kill(&dead);
    let steps = next_steps(
        &cluster.console,
        "member-unreachable",
        Some(&dead),
        "remove it",
    )
    .await;
    let start = steps[0]["text"].as_str().unwrap();
    assert!(start.starts_with(&format!("Start {dead} again")), "{start}");
    let remove = offered(&steps[1], String::new).unwrap();
    assert_eq!(remove, act("remove", &dead));
    cluster.console.done(&remove).await;
    assert_eq!(
        steps[2]["text"],
        "Then add a replacement as a learner and promote it."
    );
    cluster.add("e").await;
    cluster.promote("e").await;
    cluster.is_whole().await;
    cluster.console.running.stop().await;
}

/// Follows the notes of a removal. The issue stays until the process is stopped.
#[tokio::test(flavor = "multi_thread")]
async fn removed_member_is_cleaned_up_and_rejoins() {
    let mut cluster = Cluster::of_four().await;
    // Removed members are polled only if they are a seed.
    let removed = "a";
    if cluster.leader().await == removed {
        cluster.console.done(&act("transfer", "b")).await;
    }
    let remove = act("remove", removed);
    let notes = cluster.console.preview(&remove).await["notes"].clone();
    cluster.console.done(&remove).await;
    let stop = "Stop its process and delete its data";
    next_steps(
        &cluster.console,
        "removed-still-running",
        Some(removed),
        stop,
    )
    .await;
    assert_eq!(
        notes[0],
        "Afterwards, stop the process of a and delete its data."
    );
    cluster.kill(removed);
    std::fs::remove_dir_all(cluster.nodes.dir.path().join(removed)).unwrap();
    wait_until_resolved(&cluster.console, "removed-still-running", Some(removed)).await;

    let back = "To add it again later, empty its data directory first and give it a new ID, not a.";
    assert_eq!(notes[1], back);
    cluster.add("e").await;
    cluster.promote("e").await;
    cluster.console.running.stop().await;
}

/// The learner d receives heartbeats, but no entries. A voter in that state soon has another issue.
#[tokio::test(flavor = "multi_thread")]
async fn member_with_stale_membership_catches_up() {
    let mut cluster = Cluster::of_four().await;
    cluster.is_whole().await;
    for voter in ["a", "b", "c"] {
        let faults = json!({ "drop_entries": ["d"] });
        cluster.nodes.fault(voter, faults).await;
    }
    cluster.add("e").await;
    let words = "check that the leader can reach it";
    next_steps(&cluster.console, "views-differ", Some("d"), words).await;

    cluster.cut_off(&[]).await;
    wait_until_resolved(&cluster.console, "views-differ", Some("d")).await;
    cluster.is_whole().await;
    cluster.console.running.stop().await;
}
