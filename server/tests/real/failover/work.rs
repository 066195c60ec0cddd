//! What people and programs do with a real etcd cluster while an instance or the database fails.

use quorate_model::audit::{Entry, EntryKind};
use quorate_test_base::wait;
use quorate_test_support::{
    etcd,
    etcd::{
        Cluster, ListedEtcdMember, Shape,
        received::{ACTIONS, Counts, Received},
    },
    seed,
};
use rand::{Rng as _, SeedableRng as _, rngs::StdRng, seq::IndexedRandom as _};
use serde_json::{Value, json};
use tokio::sync::oneshot;

use super::{
    TIMEOUT,
    api::{Api, Reply},
    sleep_ms,
};

const OPEN_MAINTENANCE: &str = "/maintenance?open=true";

#[derive(Clone, Copy, Debug)]
pub enum Work {
    /// A transfer of leadership.
    Change,
    /// Two callers want to stop different voters of three.
    Maintenance,
    /// The replacement of a member.
    Plan,
}

/// Starts the fault after this many milliseconds.
pub type Trigger = oneshot::Sender<u64>;

pub struct Workload {
    pub cluster: Cluster,
    received: Received,
    random: StdRng,
    round: usize,
    /// The totals before the round.
    before: Counts,
    /// The maintenance that was granted in the round.
    granted: Option<Value>,
}

impl Workload {
    pub async fn start() -> Self {
        let shape = Shape {
            has_peer_proxies: false,
            ..Shape::default()
        };
        Self {
            cluster: etcd::start(shape).await,
            received: Received::default(),
            random: StdRng::seed_from_u64(seed()),
            round: 0,
            before: Counts::new(),
            granted: None,
        }
    }

    /// Only the third member is replaced, so the seeds stay valid.
    pub fn configuration(&self) -> String {
        format!(
            "[[clusters]]\nname = \"real\"\nkind = \"etcd\"\nseeds = {:?}\n\
             join_allowed = [\"http://127.0.0.0/8:*\"]\n",
            [&self.cluster.nodes[0].client, &self.cluster.nodes[1].client],
        )
    }

    /// The changes that the cluster has received since its start.
    pub async fn count(&mut self) -> Counts {
        self.received.count(&self.cluster).await
    }

    fn reason(&self) -> String {
        format!("round-{}", self.round)
    }

    pub async fn run(&mut self, api: &Api, work: Work, trigger: Trigger) {
        self.round += 1;
        api.wait_until_healthy().await;
        self.before = self.count().await;
        match work {
            Work::Change => self.transfer(api, trigger).await,
            Work::Maintenance => self.request_two_stops(api, trigger).await,
            Work::Plan => self.replace_member(api, trigger).await,
        }
    }

    async fn transfer(&mut self, api: &Api, trigger: Trigger) {
        trigger.send(self.random.random_range(0..400)).unwrap();
        let cluster = &self.cluster;
        let reason = self.reason();
        let id = wait::for_some("the transfer is accepted", TIMEOUT, async || {
            let member = cluster.id(&cluster.follower().await);
            let change = json!({ "action": "transfer", "member": member });
            api.submit(&reason, change).await
        })
        .await;
        let path = format!("/changes/{id}");
        let has_ended = |change: &Value| change["ended_at"].is_string();
        let change = wait::for_value("its end", TIMEOUT, || api.get(&path), has_ended).await;
        let sent = self.count().await["transfer"] - self.before["transfer"];
        assert!(sent <= 1, "sent {sent} times: {change:#}");
        assert!(sent == 1 || change["state"] != "succeeded", "{change:#}");
    }

    /// One of them is the leader, so its grant includes a transfer.
    async fn request_two_stops(&mut self, api: &Api, trigger: Trigger) {
        let leader = self.cluster.settled_leader().await;
        let mut names = self.cluster.nodes.iter().map(|node| node.name.clone());
        let follower = names.find(|name| *name != leader).unwrap();
        trigger.send(self.random.random_range(0..1_500)).unwrap();
        tokio::join!(request_stop(api, &leader), request_stop(api, &follower));
        let granted = wait::for_some("one stop is granted", TIMEOUT, async || {
            let open = api.items(OPEN_MAINTENANCE).await;
            open.into_iter().find(is_granted)
        });
        self.granted = Some(granted.await);
    }

    /// Call it after the fault: checks that the same stop is still the only granted one, and ends both.
    pub async fn end_maintenance(&mut self, api: &Api) {
        let Some(granted) = self.granted.take() else {
            return;
        };
        // An instance that did not know of the first stop would grant the second one in this time.
        let is_led = |view: &Value| view["leader"]["status"] == "agreed";
        wait::for_value("a poll", TIMEOUT, || api.get("/clusters/real"), is_led).await;
        sleep_ms(3_000).await;
        let mut open = api.items(OPEN_MAINTENANCE).await;
        open.sort_by_key(is_granted);
        let (last, waiting) = open.split_last().unwrap();
        assert_eq!(last["id"], granted["id"], "{open:#?}");
        assert_eq!(last["granted_at"], granted["granted_at"], "{open:#?}");
        assert!(!waiting.is_empty(), "the other request is lost");
        assert!(!waiting.iter().any(is_granted), "two stops: {open:#?}");
        for maintenance in &open {
            let path = format!("/maintenance/{}/end", maintenance["id"].as_str().unwrap());
            let (status, ended) = api.post(&path, &json!({ "force": true })).await;
            assert_eq!(status, 200, "{ended}");
        }
    }

    async fn submit_plan(&self, api: &Api, mut request: Value) -> Value {
        let path = "/clusters/real/plans";
        request["dry_run"] = json!(true);
        let is_safe = |reply: &Reply| reply.0 == 200;
        let preview = wait::for_value("a safe plan", TIMEOUT, || api.post(path, &request), is_safe);
        let (_, preview) = preview.await;
        request["dry_run"] = json!(false);
        request["digest"] = preview["digest"].clone();
        request["reason"] = json!(self.reason());
        let (status, plan) = api.post(path, &request).await;
        assert_eq!(status, 202, "{plan}");
        plan
    }

    async fn replace_member(&mut self, api: &Api, trigger: Trigger) {
        let old = self.cluster.nodes[2].name.clone();
        let new = format!("n{}", self.round + 3);
        let address = self.cluster.new_member(&new).await;
        let goal = json!({ "goal": "replace", "member": old, "with": [address] });
        let plan = self.submit_plan(api, goal).await;
        let path = format!("/plans/{}", plan["id"].as_str().unwrap());

        // Faults by the clock would nearly all hit the long waits.
        let steps = plan["steps"].as_array().unwrap();
        let candidates: Vec<usize> = (0..steps.len() - 1).collect();
        let weight = |at: &usize| 1 + 2 * u32::from(steps[*at]["kind"] == "change");
        let fault_at = *candidates
            .choose_weighted(&mut self.random, weight)
            .unwrap();

        let mut allowed = self.before.clone();
        allowed.values_mut().for_each(|count| *count += 1);
        let mut trigger = Some(trigger);
        let mut carried_out = None;
        let mut is_resumed = false;
        let mut counted_at = None;
        wait::for_some("the plan succeeds", 3 * TIMEOUT, async || {
            let plan = api.get(&path).await;
            let steps = plan["steps"].as_array().unwrap();
            let at = steps.iter().position(|step| step["state"] != "done");
            let at = at.unwrap_or(steps.len() - 1);
            if let Some(trigger) = trigger.take_if(|_| at >= fault_at) {
                trigger.send(self.random.random_range(0..300)).unwrap();
            }
            if counted_at.replace(at) != Some(at) {
                // A removed member exits, and takes its counters along.
                self.count().await;
            }
            let task = steps[at]["task"]["task"].as_str().unwrap();
            match plan["state"].as_str().unwrap() {
                "succeeded" => return Some(()),
                "waiting" if carried_out != Some(at) => {
                    carried_out = Some(at);
                    self.carry_out(task, &new).await;
                }
                "running" | "waiting" => {}
                // Only a person who has found that the step was not carried out allows one more request.
                "paused" if !is_resumed => {
                    is_resumed = true;
                    let received = self.require_at_most(&allowed).await;
                    if let Some(count) = allowed.get_mut(task) {
                        *count = received[task] + 1;
                    }
                    let decision = json!({ "reason": "the change was not made" });
                    let (status, plan) = api.post(&format!("{path}/resume"), &decision).await;
                    assert_eq!(status, 200, "{plan}");
                }
                _ => panic!("the plan did not finish: {plan:#}"),
            }
            None
        })
        .await;

        let received = self.require_at_most(&allowed).await;
        for action in ["add_learner", "promote", "remove"] {
            let is_counted = received[action] > self.before[action];
            assert!(is_counted, "{action} was not counted");
        }
        self.cluster.nodes.remove(2);
        let listed = self.cluster.members("n1").await;
        let is_new_voter = |member: &ListedEtcdMember| member.name == new && !member.is_learner;
        assert!(
            listed.len() == 3 && listed.iter().any(is_new_voter),
            "{listed:?}"
        );
    }

    async fn carry_out(&mut self, task: &str, new: &str) {
        // The counters of a member end with its process.
        self.count().await;
        match task {
            "start_member" => {
                self.cluster.start_new_member(new).await;
            }
            "stop_node" => self.cluster.nodes[2].process.kill(),
            _ => panic!("not a manual step of a replacement: {task}"),
        }
    }

    /// Transfers have no fixed number in a plan: an election can require another one.
    async fn require_at_most(&mut self, allowed: &Counts) -> Counts {
        let received = self.count().await;
        for action in ["add_learner", "promote", "remove"] {
            let is_repeated = received[action] > allowed[action];
            assert!(!is_repeated, "{action} was sent twice: {received:?}");
        }
        received
    }

    /// Each request of the round has an intent of its own among `entries`.
    pub async fn require_intents(&mut self, entries: &[Entry]) {
        let received = self.count().await;
        for (action, _) in ACTIONS {
            let requests = received[action] - self.before[action];
            let is_intent =
                |entry: &&Entry| entry.kind == EntryKind::Intent && entry.action == action;
            let intents = entries.iter().filter(is_intent).count();
            assert!(
                requests <= intents,
                "{action}: {requests} requests, {intents} intents"
            );
        }
    }
}

fn is_granted(maintenance: &Value) -> bool {
    !maintenance["granted_at"].is_null()
}

/// Without a response, it reads whether the request has arrived, and repeats it otherwise.
async fn request_stop(api: &Api, member: &str) {
    let request = json!({
        "cluster": "real", "members": [member], "holder": member, "reason": "patch night", "wait": true,
    });
    wait::for_some("the stop is requested", TIMEOUT, async || {
        let (status, response) = api.post("/maintenance", &request).await;
        assert!(!(400..500).contains(&status), "{response}");
        let open = api.items(OPEN_MAINTENANCE).await;
        let is_open = open
            .iter()
            .any(|maintenance| maintenance["holder"] == member);
        assert!(is_open || status != 201, "lost: {response:#}");
        is_open.then_some(())
    })
    .await;
}
