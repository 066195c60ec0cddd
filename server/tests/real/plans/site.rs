//! A cluster with its machines, Quorate, a client and a receiver of notifications, and the administrator who
//! carries out plans there.

use std::{
    collections::VecDeque,
    sync::{Arc, Mutex},
    time::{Duration, Instant},
};

use axum::{Json, Router};
use quorate_test_base::wait;
use quorate_test_console::{console, program::Program};
use serde_json::{Value, json};
use tokio::net::TcpListener;

use super::{
    client::Client,
    machines::{Hooks, Machine, Machines, Setup, State},
};

const LONGEST_GAP: Duration = Duration::from_secs(3);
/// As in docs/reference/notifications.md.
pub const NOTIFICATION_DELAY: Duration = Duration::from_secs(5);
pub const STEP_SECONDS: u64 = 120;
/// The zone of the first machine. The others have none in common with it.
pub const FIRST_ZONE: &str = "zone-0";

/// Who restarts the members.
#[derive(Clone, Copy)]
pub enum Restart {
    /// The administrator, with the commands of the steps.
    Commands,
    /// `quorate ctl restart --exec`.
    Exec,
}

/// The issues of all notifications.
type Notified = Arc<Mutex<Vec<Value>>>;

pub struct Site<M> {
    pub hooks: Hooks<M>,
    /// The commands of manual steps that have run.
    pub commands: Vec<String>,
    pub backend: &'static str,
    pub program: Program,
    pub client: Client,
    http: reqwest::Client,
    spares: VecDeque<Machine>,
    pub notified: Notified,
    /// The ID of the member that was killed.
    dead: Option<String>,
    /// When the first plan was created. Times have a fixed length, so their texts can be compared.
    first_plan: Option<String>,
}

/// Starts a webhook receiver and returns its URL.
async fn receiver(notified: Notified) -> String {
    let router = Router::new().fallback(move |Json(body): Json<Value>| {
        let issues = body["issues"].as_array().unwrap().iter().cloned();
        notified.lock().unwrap().extend(issues);
        async {}
    });
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    tokio::spawn(async move { axum::serve(listener, router).await });
    url
}

fn configuration(setup: &Setup, receiver: &str) -> String {
    let voters = &setup.machines[..3];
    let seeds: Vec<&str> = voters.iter().map(|voter| voter.origin.as_str()).collect();
    let zone = |(at, machine): (usize, &Machine)| format!("{:?} = \"zone-{at}\"", machine.name);
    let zones: Vec<String> = voters.iter().enumerate().map(zone).collect();
    let kind = setup.kind;
    let zones = zones.join(", ");
    let data_dir = &setup.data_dir;
    let token = setup.token.as_ref().map(|_| "token_file = \"DIR/token\"");
    let join = setup.join.map(|join| format!("join = {join:?}"));
    let recover = setup
        .recover
        .as_ref()
        .map(|command| format!("recover = {command:?}"))
        .unwrap_or_default();
    let options = &setup.options;
    let token = token.unwrap_or_default();
    let join = join.unwrap_or_default();
    format!(
        r#"
[[notify]]
name = "on-call"
to = "webhook"
url = "{receiver}"
severity = "warning"

[[clusters]]
name = "real"
kind = "{kind}"
seeds = {seeds:?}
zones = {{ {zones} }}
join_allowed = ["http://127.0.0.0/8:*"]
{token}
{options}

[clusters.hosts]
data_dir = {data_dir:?}
stop = "machine stop {{name}}"
start = "machine start {{name}}"
{join}
{recover}
"#
    )
}

/// The first step that is not done, and its position.
pub fn current(plan: &Value) -> Option<(usize, &Value)> {
    let mut steps = plan["steps"].as_array().unwrap().iter().enumerate();
    steps.find(|(_, step)| step["state"] != "done")
}

/// What distinguishes the states of a plan in which the administrator may have to act.
pub fn progress(plan: &Value) -> Value {
    let step = current(plan).map(|(at, step)| json!([at, step["command"]]));
    json!([plan["state"], step])
}

impl<M: Machines> Site<M> {
    pub async fn start(machines: M) -> Self {
        Self::start_with(machines, "").await
    }

    /// `tables` are added to the configuration.
    pub async fn start_with(machines: M, tables: &str) -> Self {
        let mut setup = machines.setup();
        let notified = Notified::default();
        let configuration = configuration(&setup, &receiver(Arc::clone(&notified)).await) + tables;
        let token = setup.token.as_deref().unwrap_or_default();
        let program = Program::start(&configuration, &[("token", token)]).await;
        let origins = setup
            .machines
            .iter()
            .map(|machine| machine.origin.clone())
            .collect();
        let site = Self {
            client: Client::start(origins, machines.writer()),
            hooks: Hooks::start(machines).await,
            commands: Vec::new(),
            backend: setup.backend,
            program,
            http: console::client(),
            spares: setup.machines.split_off(3).into(),
            notified,
            dead: None,
            first_plan: None,
        };
        let has_written = async || (site.client.count() > 0).then_some(());
        wait::for_some("the first write", 60, has_written).await;
        site.wait_until_healthy().await;
        site
    }

    pub async fn state(&self) -> State {
        self.hooks.state().await
    }

    pub async fn wait_until_healthy(&self) -> Value {
        let is_ok = |view: &Value| view["verdict"] == "ok";
        let what = "the cluster is healthy";
        self.program.wait_for_view("real", what, is_ok).await
    }

    pub async fn wait_until_in_sync(&self, name: &str) {
        let is_in_sync = |view: &Value| {
            view["members"]
                .as_array()
                .unwrap()
                .iter()
                .any(|member| member["name"] == name && member["state"] == "in_step")
        };
        self.program
            .wait_for_view("real", "it is in sync", is_in_sync)
            .await;
    }

    /// The address of an unused machine. The next `machine join` starts it.
    pub fn spare(&mut self) -> String {
        let spare = self.spares.pop_front().unwrap();
        self.hooks.joining.push_back(spare.name);
        spare.address
    }

    /// Kills a member, and waits until the receiver is notified of it and the groups that it led have new leaders.
    pub async fn kill(&mut self, name: &str) {
        let view = self.get("/clusters/real").await;
        let mut members = view["members"].as_array().into_iter().flatten();
        // The hosts of a program with many groups are not among the members, and their ID is their name.
        let own = self.hooks.machines.member_on(name);
        let found = members.find(|member| member["name"] == own || member["id"] == own);
        let id = found.map_or(name, |member| member["id"].as_str().unwrap());
        self.hooks.machines.kill(name);
        self.dead = Some(id.to_owned());
        wait::for_some("the notification of the dead member", 90, async || {
            // Without a reader, the next poll could be 15 s away.
            self.get("/clusters/real").await;
            let notified = self.notified.lock().unwrap();
            notified
                .iter()
                .any(|issue| issue["member"] == id)
                .then_some(())
        })
        .await;
        if view["classes"].is_object() {
            let all_have_leaders = |view: &Value| {
                ["no_quorum", "leader_disputed", "no_leader", "unknown"]
                    .iter()
                    .all(|class| view["classes"][class] == 0)
            };
            self.program
                .wait_for_view("real", "each group has a leader", all_have_leaders)
                .await;
        }
    }

    pub async fn get(&self, path: &str) -> Value {
        let url = format!("{}/api/v1{path}", self.program.address);
        let request = self.http.get(url).bearer_auth(&self.program.token);
        let response = request.send().await.unwrap();
        assert_eq!(response.status(), 200, "{path}");
        console::json(response).await
    }

    /// Returns the response, which must have this status.
    pub async fn post(&self, path: &str, body: &Value, status: u16) -> Value {
        let (found, response) = self.try_post(path, body).await;
        assert_eq!(found, status, "{path} {body}: {response:#}");
        response
    }

    pub async fn try_post(&self, path: &str, body: &Value) -> (u16, Value) {
        let url = format!("{}/api/v1{path}", self.program.address);
        let request = self.http.post(url).bearer_auth(&self.program.token);
        let response = request.json(body).send().await.unwrap();
        (response.status().as_u16(), console::json(response).await)
    }

    /// Previews a plan and submits it.
    pub async fn submit(&self, mut goal: Value) -> Value {
        goal["dry_run"] = json!(true);
        let preview = self.post("/clusters/real/plans", &goal, 200).await;
        goal["dry_run"] = json!(false);
        goal["digest"] = preview["digest"].clone();
        goal["reason"] = json!("patch night");
        self.post("/clusters/real/plans", &goal, 202).await
    }

    /// Waits for the next step, state or command of a plan.
    pub async fn next(&self, plan: &Value) -> Value {
        let path = format!("/plans/{}", plan["id"].as_str().unwrap());
        let has_moved = |now: &Value| progress(now) != progress(plan);
        let read = || self.get(&path);
        quorate_test_base::wait::for_value("the next step", STEP_SECONDS, read, has_moved).await
    }

    /// Carries out the manual steps until the plan no longer runs.
    pub async fn follow(&mut self, mut plan: Value) -> Value {
        while plan["state"] == "running" || plan["state"] == "waiting" {
            if plan["state"] == "waiting" {
                let (_, step) = current(&plan).unwrap();
                assert!(
                    step["command"].is_string() || step["needs_confirmation"] == true,
                    "no command: {step:#}"
                );
                self.act(&plan).await.unwrap();
            }
            plan = self.next(&plan).await;
        }
        plan
    }

    /// Runs the commands of a step. Returns them with their output, also as the error.
    pub async fn run_step(&mut self, step: &Value) -> Result<String, String> {
        // The text of a join has a second command, which a person would run too.
        let second = step["detail"].as_str().unwrap().split('`').nth(1);
        let second = second.filter(|_| step["task"]["task"] == "join");
        let data = self.hooks.machines.setup().data_dir.display().to_string();
        let data = data.replace("{name}", step["member"].as_str().unwrap_or_default());
        // Its script fails then, and says to go on.
        let retires_lost_data =
            step["task"]["step"] == "retire" && !std::path::Path::new(&data).exists();
        let mut transcript = String::new();
        for command in step["command"].as_str().into_iter().chain(second) {
            self.commands.push(command.to_owned());
            let command = if step["task"]["step"] == "retire" {
                command.replace("REPLACE_WITH_DATA_DIRECTORY", &data)
            } else {
                command.to_owned()
            };
            match self.hooks.try_run(&command).await {
                Ok(output) => transcript += &format!("$ {command}\n{output}\n"),
                Err(output) if retires_lost_data => transcript += &output,
                Err(output) => return Err(format!("$ {command}\n{output}\n")),
            }
        }
        Ok(transcript)
    }

    /// Carries out the current step, and confirms it if it needs that.
    pub async fn act(&mut self, plan: &Value) -> Result<String, String> {
        let (_, step) = current(plan).unwrap();
        let transcript = self.run_step(step).await?;
        // Quorate must find the proof of a restart itself.
        if step["needs_confirmation"] == true && step["task"]["task"] != "restart" {
            let (status, response) = self.confirm(plan).await;
            if status != 200 {
                return Err(format!("{transcript}not confirmed: {response:#}"));
            }
        }
        Ok(transcript)
    }

    pub async fn confirm(&self, plan: &Value) -> (u16, Value) {
        let path = format!("/plans/{}/confirm", plan["id"].as_str().unwrap());
        self.try_post(&path, &json!({})).await
    }

    /// Carries out a plan that must succeed, and returns it.
    pub async fn carry_out(&mut self, title: &str, goal: Value) -> Value {
        let start = Instant::now();
        let plan = self.submit(goal).await;
        let plan = self.follow(plan).await;
        self.check(title, &plan, start).await;
        plan
    }

    /// Restarts all members, or upgrades them to `version`. Returns the plan.
    pub async fn restart(&mut self, restart: Restart, version: Option<&str>) -> Value {
        let mut voters = self.state().await.voters;
        self.hooks.stopped.clear();
        let title = version.map_or("restart".to_owned(), |version| {
            format!("upgrade to {version}")
        });
        let plan = match restart {
            Restart::Commands => {
                let goal = json!({ "goal": "restart", "version": version });
                self.carry_out(&title, goal).await
            }
            Restart::Exec => self.restart_with_exec(&title, version).await,
        };
        let mut stopped = self.hooks.stopped.clone();
        stopped.sort();
        voters.sort();
        assert_eq!(stopped, voters, "each member restarts once");
        plan
    }

    async fn restart_with_exec(&mut self, title: &str, version: Option<&str>) -> Value {
        let start = Instant::now();
        let command = self.hooks.restart_command();
        let mut arguments = vec![
            "restart",
            "real",
            "--expect",
            "restart",
            "--exec",
            command.as_str(),
        ];
        arguments.extend(["--reason", "patch night", "--yes", "--wait"]);
        arguments.extend(
            version
                .into_iter()
                .flat_map(|version| ["--version", version]),
        );
        let (code, output) = self.hooks.serve(self.program.ctl(&arguments)).await;
        assert_eq!(code, 0, "{output}");
        let plan = self.get("/plans").await["items"][0].clone();
        self.check(title, &plan, start).await;
        plan
    }

    /// Prints the figures of a plan that has just ended, and checks that it has disturbed nobody.
    async fn check(&mut self, title: &str, plan: &Value, start: Instant) {
        let (writes, gap) = self.client.writes_since(start);
        assert_eq!(plan["state"], "succeeded", "{title}: {plan:#}");
        eprintln!(
            "{}, {title}: {} steps in {:.1} s, {writes} writes, longest gap {:.2} s",
            self.backend,
            plan["steps"].as_array().unwrap().len(),
            start.elapsed().as_secs_f64(),
            gap.as_secs_f64()
        );
        assert!(gap <= LONGEST_GAP, "{title}: no write for {gap:?}");
        let leaders = &self.hooks.stopped_leaders;
        assert!(leaders.is_empty(), "{title}: {leaders:?} stopped as leader");
        let created = plan["created_at"].as_str().unwrap();
        self.first_plan.get_or_insert_with(|| created.to_owned());
        self.check_notifications();
        self.wait_until_healthy().await;
    }

    fn check_notifications(&self) {
        let notified = self.notified.lock().unwrap();
        let is_of_dead = |issue: &Value| {
            self.dead
                .as_ref()
                .is_some_and(|dead| issue["member"] == *dead)
        };
        let is_new = |issue: &Value| issue["since"].as_str() >= self.first_plan.as_deref();
        let caused = notified
            .iter()
            .filter(|issue| is_new(issue) && !is_of_dead(issue));
        let caused: Vec<&Value> = caused.collect();
        assert!(caused.is_empty(), "a plan has notified: {caused:#?}");
    }

    pub async fn check_writes(&self) {
        let count = self.client.count();
        let leader = self.state().await.leader;
        let lost = self.hooks.machines.lost_writes(&leader, count).await;
        eprintln!("{}: {lost} of {count} writes lost", self.backend);
        assert_eq!(lost, 0);
    }

    /// Checks that no write is lost, and that the last plan has caused no late notification.
    pub async fn finish(self) {
        tokio::join!(self.check_writes(), tokio::time::sleep(NOTIFICATION_DELAY));
        self.check_notifications();
    }
}
