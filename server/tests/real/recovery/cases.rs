//! The accidents that all backends have in common, and what must be true after a recovery.

use std::fs;

use serde_json::{Value, json};

use super::follow::{Administrator, Backups, recovery};
use crate::plans::machines::Machines;

impl<M: Machines> Administrator<M> {
    /// Kills all voters except a follower, which has all writes. Returns that follower.
    pub async fn lose_majority(&mut self) -> String {
        let state = self.site.state().await;
        let survivor = state.voters.iter().rfind(|voter| **voter != state.leader);
        let survivor = survivor.unwrap().clone();
        self.lose_all_but(&survivor).await;
        survivor
    }

    /// Kills all other machines, and waits until Quorate has noticed it. Their data stays.
    pub async fn lose_all_but(&mut self, survivor: &str) {
        // The survivor may not have the last writes yet, so only those before count.
        self.kept = self.site.client.count();
        self.write().await;
        for machine in self.machines().setup().machines {
            if machine.name != survivor {
                self.machines().kill(&machine.name);
            }
        }
        self.wait_for_loss().await;
        // Otherwise the steps could change between the preview and the start.
        let survivor = self.machines().member_on(survivor);
        let is_alone = |options: &Value| {
            let sources = options["sources"].as_array().unwrap().iter();
            let mut others = sources.filter(|source| {
                source["at"].is_null() && source["name"] != survivor && source["id"] != survivor
            });
            others.all(|source| source["is_available"] == false)
        };
        let options = || self.site.get("/clusters/real/recovery");
        quorate_test_base::wait::for_value("only one responds", 60, options, is_alone).await;
    }

    /// Stores a snapshot, and writes more keys. Returns the ID of the snapshot.
    pub async fn write_past_snapshot(&mut self) -> String {
        (self.kept, self.goes_back) = (self.site.client.count(), true);
        let snapshot = self.store_snapshot().await;
        self.write().await;
        snapshot["id"].as_str().unwrap().to_owned()
    }

    /// Kills all machines, deletes their data, and waits until Quorate has noticed it.
    pub async fn lose_all_machines(&mut self) {
        self.destroy_machines();
        let is_silent = |view: &Value| view["verdict"] == "unknown";
        let program = &self.site.program;
        program.wait_for_view("real", "silence", is_silent).await;
    }

    pub fn destroy_machines(&mut self) {
        let setup = self.machines().setup();
        for machine in setup.machines {
            self.machines().kill(&machine.name);
            let data = setup.data_dir.to_str().unwrap();
            // A spare has no directory.
            let _ = fs::remove_dir_all(data.replace("{name}", &machine.name));
        }
    }

    /// Waits until Quorate reports that the cluster has no quorum, or that no voter responds.
    pub async fn wait_for_loss(&self) -> Value {
        let is_lost = |view: &Value| view["verdict"] == "no_quorum" || view["verdict"] == "unknown";
        let program = &self.site.program;
        program.wait_for_view("real", "the loss", is_lost).await
    }

    /// Recovers with these options, and checks the result.
    pub async fn recover(&mut self, options: Value) {
        self.carry_out(recovery(options)).await;
        self.check_recovered().await;
    }

    /// Follows the plan to its next step that rewrites a member, and leaves that step to the test. Returns
    /// the member and the script.
    pub async fn take_over_rewrite(&mut self) -> (String, String) {
        self.follow_to("rewrite").await;
        self.skip();
        let text = |field: &str| self.step()[field].as_str().unwrap().to_owned();
        (text("member"), text("command"))
    }

    /// The plan stops with these words, and the plan that it offers then repairs the mistake.
    pub async fn stop_and_repeat(&mut self, words: &str) {
        self.follow_to_end("stopped").await;
        if !self.plan["outcome"].to_string().contains(words) {
            self.fail(&format!("the outcome should mention {words:?}"));
        }
        let again = self.offered_plan();
        self.carry_out(again).await;
        self.check_recovered().await;
    }

    /// The cluster has the data and accepts writes; Quorate has a new snapshot and no critical issue.
    pub async fn check_recovered(&mut self) {
        self.check_data().await;
        let last = self.plan["steps"].as_array().unwrap().last().unwrap();
        let snapshots = self.site.get("/snapshots").await;
        assert!(last["change"].is_string(), "{last:#}");
        assert_eq!(snapshots["items"][0]["change"], last["change"]);
        let is_calm = |view: &Value| {
            view["issues"]
                .as_array()
                .unwrap()
                .iter()
                .all(|issue| issue["severity"] != "critical")
        };
        let view = || self.site.get("/clusters/real");
        quorate_test_base::wait::for_value("no critical issue", 30, view, is_calm).await;
        self.write().await;
    }

    /// The keys before the accident are there. After a recovery from a snapshot, the later ones are gone.
    pub async fn check_data(&self) {
        let leader = self.site.state().await.leader;
        let machines = &self.site.hooks.machines;
        assert!(self.kept > 0);
        assert_eq!(machines.lost_writes(&leader, self.kept).await, 0);
        if self.goes_back {
            let lost = machines.lost_writes(&leader, self.site.client.count());
            assert!(lost.await > 0, "the writes after the snapshot are there");
        }
    }

    /// Follows the offered plan back to three voters, in each group. It uses spares if the plan names no
    /// machines.
    pub async fn grow(&mut self) {
        let steps = self.plan["next_steps"].to_string();
        assert!(steps.contains("--voters 3"), "{steps}");
        let mut goal = if steps.contains("--with ADDRESS") {
            json!({ "goal": "resize", "voters": 3, "with": [] })
        } else {
            self.offered_plan()
        };
        let mut with = goal["with"].as_array().unwrap().clone();
        // These have only two spares, and the recovery may have used one.
        if with.is_empty() && matches!(self.site.backend, "openbao" | "vault") {
            with.push(self.plan["recovery"]["retired"][0]["api_address"].clone());
        }
        while with.len() < 2 {
            with.push(json!(self.site.spare()));
        }
        goal["with"] = json!(with);
        for group in self.groups().await {
            goal["group"] = json!(group);
            self.carry_out(goal.clone()).await;
        }
        self.site.wait_until_healthy().await;
        let state = self.site.state().await;
        assert_eq!(state.voters.len(), 3, "{state:?}");
        let machines = &self.site.hooks.machines;
        assert_eq!(machines.lost_writes(&state.leader, self.kept).await, 0);
        self.write().await;
    }

    /// Starts the first spare, and adds it to each group as a learner. Returns its name. The backend must
    /// add running nodes, and need no keys for it.
    pub async fn add_learner(&mut self) -> String {
        let address = self.site.spare();
        let name = self.site.hooks.joining.pop_back().unwrap();
        let joins_by_itself = self.machines().configure_as_learner(&name);
        self.machines().start(&name).await;
        if joins_by_itself {
            self.site.wait_until_in_sync(&name).await;
            return name;
        }
        for group in self.groups().await {
            let mut arguments = vec!["add-learner", "real", address.as_str(), "--yes"];
            arguments.extend(group.iter().flat_map(|group| ["--group", group.as_str()]));
            self.ctl(&arguments).await;
        }
        self.site.wait_until_healthy().await;
        name
    }

    /// The names of the groups; only `None` if the cluster has no groups.
    async fn groups(&self) -> Vec<Option<String>> {
        if self.site.get("/clusters/real").await["groups"].is_null() {
            return vec![None];
        }
        let page = self.site.get("/clusters/real/groups").await;
        let rows = page["items"].as_array().unwrap().iter();
        rows.map(|row| row["group"].as_str().map(str::to_owned))
            .collect()
    }
}

/// A majority is lost, and the cluster grows again from the remaining voter.
pub async fn majority_is_lost(machines: impl Machines) {
    let mut admin = Administrator::start(machines, Backups::Plain).await;
    let survivor = admin.lose_majority().await;
    admin.recover(json!({})).await;
    assert_eq!(admin.site.state().await.voters, [survivor]);
    admin.grow().await;
}

pub async fn only_a_learner_survives<M: Machines>(machines: M) -> Administrator<M> {
    let mut admin = Administrator::start(machines, Backups::Plain).await;
    let learner = admin.add_learner().await;
    admin.lose_all_but(&learner).await;
    admin.recover(json!({})).await;
    assert_eq!(admin.site.state().await.voters, [learner]);
    admin
}

pub async fn all_machines_are_lost(machines: impl Machines) {
    let mut admin = Administrator::start(machines, Backups::Plain).await;
    admin.write_past_snapshot().await;
    admin.lose_all_machines().await;
    admin.recover(json!({ "from_snapshot": "latest" })).await;
}

pub async fn healthy_cluster_goes_back(machines: impl Machines, backups: Backups) {
    let mut admin = Administrator::start(machines, backups).await;
    let snapshot = admin.write_past_snapshot().await;
    admin.recover(json!({ "from_snapshot": snapshot })).await;
}
