//! Policies on real clusters, while a client writes. No person takes part in a repair.

mod repair;
mod shape;
mod traffic;
mod unreachable;

use std::{
    fs,
    time::{Duration, Instant},
};

use quorate_test_base::{tools, wait};
use quorate_test_support::{etcd::Shape as EtcdShape, openbao::Shape as OpenbaoShape};
use serde_json::{Value, json};
use tokio::time::sleep;

use crate::plans::{
    machines::{Etcd, Machine, Machines, Openbao},
    site::Site,
};

const REPLACE_AFTER: Duration = Duration::from_secs(10);
/// Far longer than a policy needs, so that a busy machine fails no test.
const TIMEOUT_SECONDS: u64 = 240;
/// The fixture's own requests must not look like read load.
const POLL_PAUSE: Duration = Duration::from_millis(250);

/// Three voters, and the learner n4.
async fn etcd_with_learner() -> Etcd {
    let shape = EtcdShape {
        learner: true,
        ..Etcd::shape()
    };
    Etcd::with_shape(shape).await
}

/// Three voters with fast elections, which unseal themselves.
async fn fast_openbao() -> Openbao {
    Openbao::with_shape("bao", tools::path("bao"), OpenbaoShape::default()).await
}

/// Three voters, and the fourth machine as a learner.
async fn site_with_learner<M: Machines>(machines: M) -> Site<M> {
    let mut site = Site::start(machines).await;
    site.add_spare_as_learner(3).await;
    site
}

fn member_named<'a>(view: &'a Value, name: &str) -> &'a Value {
    let found = view["members"]
        .as_array()
        .unwrap()
        .iter()
        .find(|member| member["name"] == name);
    found.unwrap_or_else(|| panic!("no member {name}: {view:#}"))
}

fn contains(names: &[String], name: &str) -> bool {
    names.iter().any(|other| other == name)
}

impl<M: Machines> Site<M> {
    fn machine_at(&self, at: usize) -> Machine {
        self.hooks.machines.setup().machines.remove(at)
    }

    fn origin_of(&self, name: &str) -> String {
        self.hooks
            .machines
            .setup()
            .machines
            .into_iter()
            .find(|machine| machine.name == name)
            .unwrap()
            .origin
    }

    /// The leader and the sorted voters, as the cluster itself reports them.
    async fn leader_and_voters(&self) -> (String, Vec<String>) {
        let mut state = self.state().await;
        state.voters.sort();
        (state.leader, state.voters)
    }

    /// Never the first machine, which the client writes to.
    async fn last_follower(&self) -> String {
        let (leader, voters) = self.leader_and_voters().await;
        voters.into_iter().rfind(|voter| *voter != leader).unwrap()
    }

    /// Carries out a change as an administrator. It may be refused at first, while a new member catches up.
    async fn change_manually(&self, action: &Value) {
        let view = match action["group"].as_str() {
            Some(group) => format!("/clusters/real/groups/{group}"),
            None => "/clusters/real".to_owned(),
        };
        let submit = async || {
            let mut body = action.clone();
            body["reason"] = json!("the initial shape");
            body["revision"] = self.get(&view).await["revision"].clone();
            self.try_post("/clusters/real/changes", &body).await
        };
        let is_accepted = |response: &(u16, Value)| response.0 == 202;
        let (_, change) = wait::for_value("the change starts", 60, submit, is_accepted).await;
        let path = format!("/changes/{}", change["id"].as_str().unwrap());
        let has_succeeded = |change: &Value| change["state"] == "succeeded";
        wait::for_value("the change succeeds", 90, || self.get(&path), has_succeeded).await;
    }

    async fn add_spare_as_learner(&mut self, at: usize) {
        let spare = self.machine_at(at);
        let joins_by_itself = self.hooks.machines.configure_as_learner(&spare.name);
        self.hooks.machines.start(&spare.name).await;
        if joins_by_itself {
            return self.wait_until_in_sync(&spare.name).await;
        }
        let add = json!({ "action": "add_learner", "address": spare.address });
        self.change_manually(&add).await;
    }

    /// Restarts Quorate with a changed configuration. Afterwards nobody views the cluster.
    async fn edit_configuration(&mut self, edit: impl FnOnce(&mut Value)) {
        let path = self.program.path("quorate.toml");
        let mut configuration: Value = toml::from_str(&fs::read_to_string(&path).unwrap()).unwrap();
        edit(&mut configuration);
        fs::write(&path, toml::to_string(&configuration).unwrap()).unwrap();
        self.program.restart().await;
    }

    /// `keys` replace those of `[[clusters]]`. The policy is automatic, and has `REPLACE_AFTER`.
    async fn enable_policy(&mut self, keys: Value) {
        self.edit_configuration(|configuration| {
            let cluster = &mut configuration["clusters"][0];
            for (key, value) in keys.as_object().unwrap() {
                cluster[key] = value.clone();
            }
            cluster["policy"]["mode"] = json!("automatic");
            cluster["policy"]["replace_after"] = json!(format!("{}s", REPLACE_AFTER.as_secs()));
        })
        .await;
    }

    async fn wait_for_policy(&self, state: &str) {
        let read = || self.get("/clusters/real/policy");
        wait::for_value(state, TIMEOUT_SECONDS, read, |plan| plan["state"] == state).await;
    }

    /// Waits for a leader and voters that meet the condition. Asks Quorate only to explain a timeout.
    async fn wait_for_roles(&self, what: &str, holds: impl Fn(&str, &[String]) -> bool) {
        let limit = wait::seconds(TIMEOUT_SECONDS).every(POLL_PAUSE);
        let result = wait::try_for_ok(what, limit, async || {
            let (leader, voters) = self.leader_and_voters().await;
            if holds(&leader, &voters) {
                return Ok(());
            }
            Err(format!("{leader} leads {voters:?}"))
        })
        .await;
        if let Err(roles) = result {
            let policy = self.get("/clusters/real/policy").await;
            let plans = self.get("/plans").await;
            panic!("timed out: {what}\n{roles}\n{policy:#}\n{plans:#}");
        }
    }

    /// Checks that the leader and the voters stay the same, and that writes go on.
    async fn assert_roles_stay(&self, duration: Duration) {
        let start = Instant::now();
        let roles = self.leader_and_voters().await;
        while start.elapsed() < duration {
            sleep(POLL_PAUSE).await;
            assert_eq!(self.leader_and_voters().await, roles);
        }
        self.wait_for_more_writes().await;
    }

    async fn wait_for_more_writes(&self) {
        let wanted = self.client.count() + 10;
        let has_written = async || (self.client.count() >= wanted).then_some(());
        wait::for_some("the cluster accepts writes", 90, has_written).await;
    }

    /// Keeps the cluster on a screen, and checks each view.
    async fn keep_viewing(&self, duration: Duration, check: impl Fn(&Value)) {
        let start = Instant::now();
        while start.elapsed() < duration {
            check(&self.get("/clusters/real").await);
            sleep(POLL_PAUSE).await;
        }
    }

    /// Waits until all plans have succeeded. Returns their purposes, the newest first.
    async fn policy_purposes(&self) -> Vec<String> {
        let read = async || {
            self.get("/plans").await["items"]
                .as_array()
                .unwrap()
                .clone()
        };
        let have_succeeded =
            |plans: &Vec<Value>| plans.iter().all(|plan| plan["state"] == "succeeded");
        let plans = wait::for_value("all plans succeed", 120, read, have_succeeded).await;
        let purposes = plans.iter().map(|plan| {
            assert_eq!(plan["goal"], "reshape", "{plan:#}");
            assert_eq!(plan["requested_by"]["means"], "policy", "{plan:#}");
            plan["purpose"].as_str().unwrap().to_owned()
        });
        purposes.collect()
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn check_names_conflict_with_autopilot() {
    let mut site = site_with_learner(fast_openbao().await).await;
    let clean_up = json!({
        "cleanup_dead_servers": true,
        "dead_server_last_contact_threshold": "1m",
        "min_quorum": 3,
    });
    let cluster = &site.hooks.machines.cluster;
    let leader = site.state().await.leader;
    let path = "sys/storage/raft/autopilot/configuration";
    let (status, text) = cluster.put(&leader, path, clean_up).await;
    assert_eq!(status, 204, "{text}");
    site.enable_policy(json!({ "policy": { "remove_after": "1h" } }))
        .await;
    let (_, output) = site.program.check().await;
    let names_conflict =
        output.contains("policy-conflict") || output.contains("cleanup_dead_servers");
    assert!(names_conflict, "{output}");
}
