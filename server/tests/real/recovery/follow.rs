//! An administrator who follows a plan step by step, and knows nothing about the backend. A test can take
//! over at any step to make a mistake.

use std::{
    fs,
    time::{Duration, Instant},
};

use quorate_test_base::wait;
use quorate_test_console::object_storage::new_identity;
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::{
    plans::{
        machines::Machines,
        site::{STEP_SECONDS, Site, current, progress},
    },
    truth::subject::tail,
};

pub const PLANS: &str = "/clusters/real/plans";
/// The number of keys of one `write`.
pub const KEYS: usize = 6;
const SOME_POLLS: Duration = Duration::from_secs(3);

/// How the schedule `nightly` stores its snapshots in the folder storage `backups`.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Backups {
    Plain,
    Encrypted,
}

pub struct Administrator<M> {
    pub site: Site<M>,
    /// The plan that was submitted last, as it was last read.
    pub plan: Value,
    /// The keys below this number must survive the recovery.
    pub kept: usize,
    /// There were writes after the snapshot, which must be gone afterwards.
    pub goes_back: bool,
    /// The step that was carried out last, so that none runs twice.
    carried_out: Value,
    /// The commands so far, with their output.
    transcript: String,
    /// Holds the storage and the age identity.
    folder: TempDir,
}

/// What a step does: the `step` of a recovery such as `rewrite`, or else the task such as `snapshot`.
pub fn name_of(step: &Value) -> &str {
    let task = &step["task"];
    task["step"].as_str().or(task["task"].as_str()).unwrap()
}

/// Whether the plan waits for a person at a step with this name.
pub fn waits_at(plan: &Value, name: &str) -> bool {
    plan["state"] == "waiting" && current(plan).is_some_and(|(_, step)| name_of(step) == name)
}

pub fn is_open(plan: &Value) -> bool {
    plan["state"] == "running" || plan["state"] == "waiting"
}

/// The request for a recovery. `options` has `from`, `from_snapshot` or `with`, or is empty.
pub fn recovery(mut options: Value) -> Value {
    options["goal"] = json!("recover");
    options
}

impl<M: Machines> Administrator<M> {
    /// Starts Quorate and writes some keys. From then on, the client writes only in [`Self::write`].
    pub async fn start(machines: M, backups: Backups) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let storage = folder.path().join("backups");
        let identity = folder.path().join("age");
        fs::create_dir(&storage).unwrap();
        let recipient = (backups == Backups::Encrypted).then(|| new_identity(&identity));
        let recipients: Vec<String> = recipient.into_iter().collect();
        let tables = format!(
            "[[storage]]\nname = \"backups\"\nurl = \"file://{}\"\n\
             [[snapshots.schedules]]\nname = \"nightly\"\nclusters = [\"real\"]\n\
             cron = \"0 0 1 1 *\"\nstorage = [\"backups\"]\nencrypt_to = {recipients:?}\n\
             allow_unencrypted = {}\n",
            storage.display(),
            recipients.is_empty()
        );
        let mut site = Site::start_with(machines, &tables).await;
        site.hooks.expects_leader = false;
        let environment = &mut site.hooks.environment;
        let identity = identity.display();
        environment.insert("AGE_IDENTITY_FILE", identity.to_string());
        environment.insert("QUORATE_URL", site.program.address.clone());
        environment.insert("QUORATE_TOKEN", site.program.token.clone());
        site.client.write(KEYS).await;
        Self {
            site,
            plan: Value::Null,
            kept: 0,
            goes_back: false,
            carried_out: Value::Null,
            transcript: String::new(),
            folder,
        }
    }

    pub fn machines(&mut self) -> &mut M {
        &mut self.site.hooks.machines
    }

    /// Sends SIGKILL to Quorate, and starts it again.
    pub async fn kill_console(&mut self) {
        self.site.program.restart().await;
        let address = self.site.program.address.clone();
        self.site.hooks.environment.insert("QUORATE_URL", address);
    }

    /// Changes the configuration, and starts Quorate again.
    pub async fn configure(&mut self, old: &str, new: &str) {
        let file = self.site.program.path("quorate.toml");
        let text = fs::read_to_string(&file).unwrap();
        assert!(text.contains(old), "{old}");
        fs::write(file, text.replace(old, new)).unwrap();
        self.kill_console().await;
    }

    /// The script of the next step with this name must fail with these words. Leaves the step to the test.
    pub async fn assert_script_fails(&mut self, name: &str, words: &str) {
        self.follow_to(name).await;
        self.skip();
        let step = self.step().clone();
        let result = self.site.run_step(&step).await;
        assert!(
            result.as_ref().is_err_and(|output| output
                .rsplit("exit status")
                .next()
                .unwrap()
                .contains(words)),
            "{result:?}"
        );
    }

    pub async fn cancel(&self) {
        let path = format!("/plans/{}/cancel", self.plan["id"].as_str().unwrap());
        self.site.post(&path, &json!({}), 200).await;
    }

    /// Writes [`KEYS`] keys, and returns the number of all keys so far.
    pub async fn write(&self) -> usize {
        self.site.client.write(KEYS).await
    }

    /// Makes a change with `quorate ctl`, and waits until it has succeeded.
    pub async fn ctl(&self, arguments: &[&str]) {
        let arguments = [arguments, &["--reason", "a test", "--wait"]].concat();
        let (code, output) = self.site.program.ctl(&arguments).await;
        assert_eq!(code, 0, "{output}");
    }

    /// Runs the schedule, and returns the snapshot when it is in the storage.
    pub async fn store_snapshot(&self) -> Value {
        self.ctl(&["schedule", "run", "nightly"]).await;
        wait::for_some("the snapshot is stored", 60, async || {
            let newest = self.site.get("/snapshots").await["items"][0].clone();
            (newest["copies"][0]["state"] == "stored").then_some(newest)
        })
        .await
    }

    pub async fn preview(&self, mut goal: Value) -> Value {
        goal["dry_run"] = json!(true);
        self.site.post(PLANS, &goal, 200).await
    }

    /// Previews a plan and submits it with the digest of the preview.
    pub async fn submit(&mut self, goal: Value) {
        self.plan = self.site.submit(goal).await;
        self.carried_out = Value::Null;
    }

    /// Submits a plan that must be refused, at the preview or afterwards. Returns the problem.
    pub async fn refusal(&self, mut goal: Value) -> Value {
        goal["dry_run"] = json!(true);
        let (mut status, mut response) = self.site.try_post(PLANS, &goal).await;
        if status == 200 {
            goal["dry_run"] = json!(false);
            goal["digest"] = response["digest"].clone();
            goal["reason"] = json!("a mistake");
            (status, response) = self.site.try_post(PLANS, &goal).await;
        }
        assert_eq!(status, 422, "{response:#}");
        response
    }

    /// Reads the plan again.
    pub async fn read(&mut self) {
        let path = format!("/plans/{}", self.plan["id"].as_str().unwrap());
        self.plan = self.site.get(&path).await;
    }

    /// The current step.
    pub fn step(&self) -> &Value {
        current(&self.plan).unwrap().1
    }

    /// Runs the command of the current step, and confirms the step if it needs that.
    pub async fn act(&mut self) {
        self.skip();
        // `machine join` has no name: it starts the machine on which the step runs.
        let address = self.step()["task"]["address"].clone();
        let machine = self
            .machines()
            .setup()
            .machines
            .into_iter()
            .find(|machine| address == machine.address || address == machine.origin);
        self.site.hooks.joining = machine.into_iter().map(|machine| machine.name).collect();
        match self.site.act(&self.plan).await {
            Ok(output) => self.transcript += &output,
            Err(output) => self.fail(&format!("the step failed:\n{output}")),
        }
    }

    /// Leaves the current step to the test, which does something else instead.
    pub fn skip(&mut self) {
        self.carried_out = progress(&self.plan);
    }

    /// Carries out the steps until the plan ends or `stops` holds for it. It has not acted on that state yet.
    pub async fn follow_until(&mut self, stops: impl Fn(&Value) -> bool) {
        let mut seen = Value::Null;
        let mut since = Instant::now();
        loop {
            self.read().await;
            if !is_open(&self.plan) || stops(&self.plan) {
                return;
            }
            let now = progress(&self.plan);
            if now[1] != seen {
                (seen, since) = (now[1].clone(), Instant::now());
            }
            if self.plan["state"] == "waiting" && now != self.carried_out {
                self.act().await;
                since = Instant::now();
            }
            if since.elapsed().as_secs() > STEP_SECONDS {
                self.fail("the plan does not continue");
            }
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    }

    /// Carries out the steps until the plan waits at a step with this name that was not carried out yet.
    pub async fn follow_to(&mut self, name: &str) {
        let carried_out = self.carried_out.clone();
        let is_there = |plan: &Value| waits_at(plan, name) && progress(plan) != carried_out;
        self.follow_until(is_there).await;
        if !is_open(&self.plan) {
            self.fail(&format!("the plan has ended before the step {name}"));
        }
    }

    /// Shows that the plan stays at its present step.
    pub async fn assert_stays(&mut self) {
        let position = |plan: &Value| current(plan).map(|(at, _)| at);
        let before = position(&self.plan);
        tokio::time::sleep(SOME_POLLS).await;
        self.read().await;
        if !is_open(&self.plan) || position(&self.plan) != before {
            self.fail("the plan should have stayed at its step");
        }
    }

    /// Carries out the remaining steps. The plan must end in this state, such as `stopped`.
    pub async fn follow_to_end(&mut self, state: &str) {
        self.follow_until(|_| false).await;
        if self.plan["state"] != state {
            self.fail(&format!("the plan should have ended as {state}"));
        }
    }

    /// Submits a plan and carries it out. It must succeed.
    pub async fn carry_out(&mut self, goal: Value) {
        let start = Instant::now();
        self.submit(goal).await;
        self.follow_to_end("succeeded").await;
        let backend = self.site.backend;
        let title = &self.plan["title"];
        eprintln!("{backend}, {title}: {} s", start.elapsed().as_secs());
    }

    /// Runs the steps that `quorate recover --json` has printed.
    pub async fn follow_printout(&mut self, printout: &str) {
        let plan: Value = serde_json::from_str(printout).unwrap();
        let (check, steps) = plan["steps"].as_array().unwrap().split_last().unwrap();
        for step in steps {
            if let Err(output) = self.site.run_step(step).await {
                self.fail(&output);
            }
        }
        self.site.state().await;
        let (Ok(output) | Err(output)) = self.site.run_step(check).await;
        let mut failures = output.lines().filter(|line| line.starts_with("FAIL"));
        if !output.contains("member-reached") || failures.any(|line| !line.contains("refused")) {
            self.fail(&output);
        }
    }

    /// The plan that the ended one offers as a next step.
    pub fn offered_plan(&self) -> Value {
        match self.plan["next_steps"]
            .as_array()
            .unwrap()
            .iter()
            .find(|step| step["plan"].is_object())
        {
            Some(step) => step["plan"].clone(),
            None => self.fail("no plan is offered"),
        }
    }

    /// Fails the test with everything that explains why.
    pub fn fail(&self, what: &str) -> ! {
        let plan = &self.plan;
        let log = tail(&self.site.program.log());
        let mut report = format!("{plan}\n\n{}\n{log}{what}", self.transcript);
        let tokens = [
            self.site.hooks.machines.setup().token,
            Some(self.site.program.token.clone()),
            fs::read_to_string(self.folder.path().join("age")).ok(),
        ];
        for secret in tokens
            .into_iter()
            .flatten()
            .filter(|token| !token.is_empty())
        {
            report = report.replace(&secret, "(secret)");
        }
        panic!("{report}");
    }
}
