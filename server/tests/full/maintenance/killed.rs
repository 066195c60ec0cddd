//! Kills Quorate at random moments of plans that replace and restart the members of a real etcd cluster.

use std::time::{Duration, Instant};

use quorate_model::audit::{Entry, EntryKind};
use quorate_test_base::{process, process::succeed, wait};
use quorate_test_console::program::Program;
use quorate_test_support::{
    etcd,
    etcd::{
        Cluster, ListedEtcdMember, Shape,
        received::{ACTIONS, Counts, Received},
    },
    seed,
};
use rand::{Rng, SeedableRng, rngs::StdRng, seq::IndexedRandom};
use serde_json::{Value, json};

use super::{Caller, QUORATE, sleep_ms};

const LONGEST_STEP: Duration = Duration::from_secs(150);

#[derive(Debug, Default)]
struct Figures {
    plans: usize,
    kills: usize,
    /// Granted before a kill, and still there after it.
    maintenance_kept: usize,
    resumes: usize,
    requests: usize,
}

/// What the test knows about the current plan.
struct Run {
    path: String,
    /// The step of each kill that is still to come, the next one last.
    kills: Vec<usize>,
    /// The last manual step that the test has carried out.
    carried_out: Option<usize>,
    restarted: Vec<String>,
    /// The totals before the plan.
    received: Counts,
    /// The totals that must not be exceeded.
    allowed: Counts,
    /// The number of audit entries before the plan.
    entries: usize,
}

pub struct KillTest {
    cluster: Cluster,
    configuration: String,
    pub program: Program,
    admin: Caller,
    received: Received,
    random: StdRng,
    figures: Figures,
}

impl KillTest {
    pub async fn start() -> Self {
        let shape = Shape {
            has_peer_proxies: false,
            ..Shape::default()
        };
        let cluster = etcd::start(shape).await;
        // Only the third member is replaced, so the seeds stay valid.
        let configuration = format!(
            "[[clusters]]\nname = \"real\"\nkind = \"etcd\"\nseeds = {:?}\n\
             join_allowed = [\"http://127.0.0.0/8:*\"]\n",
            [&cluster.nodes[0].client, &cluster.nodes[1].client],
        );
        let program = Program::start(&configuration, &[]).await;
        Self {
            admin: Caller::admin(&program),
            cluster,
            configuration,
            program,
            received: Received::default(),
            random: StdRng::seed_from_u64(seed()),
            figures: Figures::default(),
        }
    }

    /// How many have finished.
    pub fn plans(&self) -> usize {
        self.figures.plans
    }

    /// Replaces and restarts in turn.
    pub async fn next_plan(&mut self, kills: usize) {
        match self.figures.plans % 2 {
            0 => self.replace_member(kills).await,
            _ => self.restart_members(kills).await,
        }
    }

    /// Returns its ID.
    pub async fn open_plan(&mut self, goal: Value) -> String {
        self.submit(goal, 0).await.path.replace("/plans/", "")
    }

    async fn replace_member(&mut self, kills: usize) {
        let old = self.cluster.nodes[2].name.clone();
        let new = format!("n{}", self.figures.plans + 4);
        let address = self.cluster.new_member(&new).await;
        let goal = json!({ "goal": "replace", "member": old, "with": [address] });
        self.run_plan(goal, kills).await;
        self.cluster.nodes.remove(2);
        let mut listed = self.cluster.members("n1").await;
        let mut expected: Vec<ListedEtcdMember> = Vec::new();
        for node in &self.cluster.nodes {
            expected.push(ListedEtcdMember {
                id: node.id.clone(),
                name: node.name.clone(),
                is_learner: false,
            });
        }
        listed.sort();
        expected.sort();
        assert_eq!(listed, expected);
    }

    async fn restart_members(&mut self, kills: usize) {
        let mut restarted = self.run_plan(json!({ "goal": "restart" }), kills).await;
        restarted.sort();
        restarted.dedup();
        assert_eq!(restarted.len(), 3, "{restarted:?}");
    }

    /// Returns the members that it has restarted.
    async fn run_plan(&mut self, goal: Value, kills: usize) -> Vec<String> {
        let term = self.term().await;
        let mut run = self.submit(goal, kills).await;
        let mut counted_at = None;
        let mut progress = (0, Instant::now());
        loop {
            let plan = self.admin.get(&run.path).await;
            let steps = plan["steps"].as_array().unwrap();
            let at = steps.iter().position(|step| step["state"] != "done");
            let at = at.unwrap_or(steps.len() - 1);
            if progress.0 != at {
                progress = (at, Instant::now());
            }
            assert!(progress.1.elapsed() < LONGEST_STEP, "it is stuck: {plan:#}");
            match plan["state"].as_str().unwrap() {
                "succeeded" => break,
                "paused" => self.resume(&mut run, &steps[at]).await,
                // Either order occurs: a kill before the manual task, and one right after it.
                "waiting" if run.carried_out != Some(at) && self.random.random_bool(0.5) => {
                    self.carry_out(&mut run, &steps[at]).await;
                    run.carried_out = Some(at);
                }
                "running" | "waiting" if run.kills.last().is_some_and(|step| *step <= at) => {
                    run.kills.pop();
                    let is_short = is_short(&steps[at]);
                    sleep_ms(
                        self.random
                            .random_range(0..if is_short { 300 } else { 2_000 }),
                    )
                    .await;
                    self.kill(&run).await;
                }
                "running" | "waiting" if counted_at != Some(at) => {
                    self.check_limits(&run).await;
                    counted_at = Some(at);
                }
                "running" | "waiting" => sleep_ms(25).await,
                _ => panic!("the plan did not finish: {plan:#}"),
            }
        }
        self.check_finished(&run, term).await;
        self.figures.plans += 1;
        run.restarted
    }

    async fn submit(&mut self, goal: Value, kills: usize) -> Run {
        let received = self.received.count(&self.cluster).await;
        let entries = self.audit_entries().await.len();
        let path = "/clusters/real/plans";
        let mut request = goal;
        request["dry_run"] = json!(true);
        let preview = wait::for_value(
            "a safe plan",
            60,
            || self.admin.post(path, &request),
            |(status, _)| *status == 200,
        );
        let (_, preview) = preview.await;
        request["dry_run"] = json!(false);
        request["digest"] = preview["digest"].clone();
        request["reason"] = json!("somebody pulls the plug");
        let (status, plan) = self.admin.post(path, &request).await;
        assert_eq!(status, 202, "{plan}");

        let steps = plan["steps"].as_array().unwrap();
        let mut allowed = received.clone();
        for step in steps {
            if let Some(count) = allowed.get_mut(task(step)) {
                *count += 1;
            }
        }
        Run {
            path: format!("/plans/{}", plan["id"].as_str().unwrap()),
            kills: choose_steps(steps, kills, &mut self.random),
            carried_out: None,
            restarted: Vec::new(),
            received,
            allowed,
            entries,
        }
    }

    async fn carry_out(&mut self, run: &mut Run, step: &Value) {
        self.check_limits(run).await;
        match task(step) {
            "start_member" => {
                let name = self.cluster.nodes[3].name.clone();
                self.cluster.start_new_member(&name).await;
            }
            "stop_node" => self.cluster.nodes[2].process.kill(),
            "restart" => {
                let name = step["member"].as_str().unwrap();
                self.cluster.node_mut(name).process.kill();
                self.cluster.restart(name);
                run.restarted.push(name.to_owned());
            }
            _ => panic!("not a manual step of etcd: {step:#}"),
        }
    }

    async fn kill(&mut self, run: &Run) {
        let mut granted = self.admin.open_maintenance().await;
        granted.retain(|maintenance| !maintenance["granted_at"].is_null());
        self.program.configure(&self.configuration).await;
        self.admin.address.clone_from(&self.program.address);
        self.figures.kills += 1;
        for before in granted {
            let path = format!("/maintenance/{}", before["id"].as_str().unwrap());
            let after = self.admin.get(&path).await;
            assert_eq!(after["granted_at"], before["granted_at"], "{after:#}");
            let member = &before["members"][0]["name"];
            let may_end = run.restarted.iter().any(|name| member == name);
            assert!(may_end || after["state"] != "ended", "{after:#}");
            self.figures.maintenance_kept += 1;
        }
        self.check_limits(run).await;
    }

    /// Acts as the person who has found that the step was not carried out. Only that allows one more request.
    async fn resume(&mut self, run: &mut Run, step: &Value) {
        let received = self.check_limits(run).await;
        if let Some(allowed) = run.allowed.get_mut(task(step)) {
            *allowed = received[task(step)] + 1;
        }
        let decision = json!({ "reason": "the change was not made" });
        let path = format!("{}/resume", run.path);
        let (status, plan) = self.admin.post(&path, &decision).await;
        assert_eq!(status, 200, "{plan}");
        self.figures.resumes += 1;
        assert!(
            self.figures.resumes <= self.figures.kills,
            "paused without a kill: {plan:#}"
        );
    }

    /// No step has arrived twice. Transfers have no fixed number: an election can require another one.
    async fn check_limits(&mut self, run: &Run) -> Counts {
        let received = self.received.count(&self.cluster).await;
        for action in ["add_learner", "promote", "remove"] {
            let is_repeated = received[action] > run.allowed[action];
            assert!(!is_repeated, "{action} was sent twice: {received:?}");
        }
        received
    }

    async fn check_finished(&mut self, run: &Run, term_before: usize) {
        let received = self.check_limits(run).await;
        let entries = wait::for_some("every intent has an outcome", 90, async || {
            let entries = self.audit_entries().await;
            let has_outcome = |seq: u64| entries.iter().any(|entry| entry.intent_seq == Some(seq));
            let mut intents = entries
                .iter()
                .filter(|entry| entry.kind == EntryKind::Intent);
            let is_complete = intents.all(|intent| has_outcome(intent.seq));
            is_complete.then_some(entries)
        })
        .await;
        for (action, _) in ACTIONS {
            let requests = received[action] - run.received[action];
            let of_plan = entries[run.entries..].iter();
            let intents =
                of_plan.filter(|entry| entry.kind == EntryKind::Intent && entry.action == action);
            assert!(requests <= intents.count(), "{action} has no record");
            let is_planned = run.allowed[action] > run.received[action];
            assert!(requests > 0 || !is_planned, "{action} was not counted");
            self.figures.requests += requests;
        }
        // A repeated transfer finds its target in the lead, and starts no term.
        let transfers = received["transfer"] - run.received["transfer"];
        let terms = self.term().await - term_before;
        assert!(transfers <= terms, "{transfers} transfers in {terms} terms");

        let mut verify = process::command(QUORATE);
        verify.args(["audit", "verify", &self.program.path("data")]);
        let output = succeed(verify).await;
        assert!(output.contains("complete, in order, unchanged"), "{output}");
    }

    async fn term(&self) -> usize {
        let read = async || self.cluster.status("n1").await;
        let status = wait::for_some("n1 responds", 30, read).await;
        status["raftTerm"].as_str().unwrap().parse().unwrap()
    }

    pub async fn audit_entries(&self) -> Vec<Entry> {
        let mut entries: Vec<Entry> = Vec::new();
        loop {
            let after = entries.last().map_or(0, |entry| entry.seq);
            let page = self.admin.get(&format!("/audit?after={after}")).await;
            let items: Vec<Entry> = serde_json::from_value(page["items"].clone()).unwrap();
            entries.extend(items);
            if page["next"].is_null() {
                return entries;
            }
        }
    }
}

fn task(step: &Value) -> &str {
    step["task"]["task"].as_str().unwrap()
}

/// The step saves and sends something within a moment, so a kill must follow its start closely.
fn is_short(step: &Value) -> bool {
    step["kind"] == "change" || task(step) == "reserve"
}

/// Draws the step of each kill, short ones more often. Kills by the clock would nearly all hit the long waits.
fn choose_steps(steps: &[Value], kills: usize, random: &mut StdRng) -> Vec<usize> {
    // One kill always meets a granted maintenance.
    let mut chosen = Vec::from_iter(steps.iter().position(|step| task(step) == "restart"));
    chosen.truncate(kills);
    // The plan may end during a kill in its last step.
    let candidates: Vec<usize> = (0..steps.len() - 1).collect();
    let weight = |at: &usize| if is_short(&steps[*at]) { 3_u32 } else { 1 };
    while chosen.len() < kills {
        chosen.push(*candidates.choose_weighted(random, weight).unwrap());
    }
    chosen.sort_unstable();
    chosen.reverse();
    chosen
}

/// A plan can end before all its kills, so more plans may be needed.
async fn kill_during_plans(kills: usize, for_each_plan: usize) {
    let mut test = KillTest::start().await;
    while test.figures.kills < kills || test.figures.plans < 2 {
        test.next_plan(for_each_plan).await;
    }
    eprintln!("{:?}", test.figures);
    assert!(test.figures.maintenance_kept > 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn killed_server_finishes_plans_and_repeats_no_step() {
    kill_during_plans(8, 5).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "soak"]
async fn soak_killed_server_finishes_plans_and_repeats_no_step() {
    kill_during_plans(100, 18).await;
}
