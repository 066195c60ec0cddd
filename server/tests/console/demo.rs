//! `quorate demo` from start to exit, and its plans with the commands that they show.

use std::{
    io::{BufRead as _, BufReader},
    path::Path,
    process::{Child, Command, Stdio},
    sync::mpsc,
    time::{Duration, Instant},
};

use quorate_model::AccessRole;
use quorate_test_base::wait;
use quorate_test_console::console::{self, Form as _};
use serde_json::{Value, json};

struct Demo {
    child: Child,
    lines: mpsc::Receiver<String>,
    /// What it prints at its start.
    welcome: String,
}

impl Demo {
    fn start(data: &Path) -> Self {
        Self::restarting_after("0", data)
    }

    fn restarting_after(delay: &str, data: &Path) -> Self {
        let mut command = Command::new(env!("CARGO_BIN_EXE_quorate"));
        command
            .args(["demo", "--port", "0", "--restart-after", delay, "--data"])
            .arg(data);
        command
            .stdout(Stdio::piped())
            .stderr(Stdio::null())
            .stdin(Stdio::null());
        let mut child = command.spawn().unwrap();
        let out = BufReader::new(child.stdout.take().unwrap());
        let (printed, lines) = mpsc::channel();
        std::thread::spawn(move || {
            for line in out.lines().map_while(Result::ok) {
                let _ = printed.send(line);
            }
        });
        let mut demo = Self {
            child,
            lines,
            welcome: String::new(),
        };
        while !demo.welcome.contains("Ctrl+C") {
            let line = demo.line();
            demo.welcome += &format!("{}\n", line.trim());
        }
        demo
    }

    fn line(&self) -> String {
        self.lines.recv_timeout(Duration::from_secs(60)).unwrap()
    }

    /// The first line of the welcome that contains `text`.
    fn printed(&self, text: &str) -> &str {
        let found = self.welcome.lines().find(|line| line.contains(text));
        found.unwrap_or_else(|| panic!("not printed: {text}"))
    }

    fn link(&self) -> String {
        self.printed("/sign-in/link/").to_owned()
    }

    fn address(&self) -> String {
        self.link().split_once("sign-in/").unwrap().0.to_owned()
    }

    /// The words of each node's line: name, zone, address, `pid`, process ID, and perhaps `spare`.
    fn nodes(&self) -> Vec<Vec<String>> {
        let lines = self
            .welcome
            .lines()
            .filter(|line| line.starts_with("node-"));
        lines
            .map(|line| line.split_whitespace().map(str::to_owned).collect())
            .collect()
    }

    fn interrupt(&mut self) -> Duration {
        let began = Instant::now();
        signal("-INT", &self.child.id().to_string());
        assert!(self.child.wait().unwrap().success());
        began.elapsed()
    }
}

impl Drop for Demo {
    fn drop(&mut self) {
        // Nodes exit with their parent.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// An administrator of the demo, with a token and a shell.
struct Administrator {
    address: String,
    token: String,
    http: reqwest::Client,
}

impl Administrator {
    fn of(address: String, data: &Path) -> Self {
        let mut command = Command::new(env!("CARGO_BIN_EXE_quorate"));
        command.args(["token", "create", "test", "--role", "admin", "--data"]);
        let created = command.arg(data).output().unwrap();
        assert!(created.status.success(), "{created:?}");
        let printed = String::from_utf8(created.stdout).unwrap();
        Self {
            address,
            token: printed.lines().last().unwrap().to_owned(),
            http: console::client(),
        }
    }

    async fn send(&self, request: reqwest::RequestBuilder) -> Value {
        console::json(request.bearer_auth(&self.token).send().await.unwrap()).await
    }

    async fn get(&self, path: &str) -> Value {
        let url = format!("{}api/v1/{path}", self.address);
        self.send(self.http.get(url)).await
    }

    /// Runs a plan to its end. Returns the tasks whose commands it had to paste.
    async fn run_plan(&self, mut request: Value) -> Vec<Value> {
        let plans = format!("{}api/v1/clusters/demo/plans", self.address);
        request["dry_run"] = json!(true);
        let preview = wait::for_value(
            "a preview",
            30,
            || self.send(self.http.post(&plans).json(&request)),
            |preview| preview["state"] == "proposed",
        )
        .await;
        request["dry_run"] = json!(false);
        request["digest"] = preview["digest"].clone();
        request["reason"] = json!("trying the demo");
        let started = self.send(self.http.post(&plans).json(&request)).await;
        let id = started["id"]
            .as_str()
            .unwrap_or_else(|| panic!("{started}"));
        let url = format!("{}api/v1/plans/{id}", self.address);
        let mut pasted = Vec::new();
        let mut last = None;
        loop {
            let plan = wait::for_value(
                "the next command or the end",
                60,
                || self.send(self.http.get(&url)),
                |plan| plan["ended_at"].is_string() || manual_step(plan) > last,
            )
            .await;
            last = manual_step(&plan);
            let Some(position) = last else {
                assert_eq!(plan["state"], "succeeded", "{plan:#}");
                return pasted;
            };
            let step = &plan["steps"][position];
            paste(step["command"].as_str().unwrap());
            pasted.push(step["task"]["task"].clone());
        }
    }
}

/// The position of the step for which the plan waits for a person.
fn manual_step(plan: &Value) -> Option<usize> {
    plan["steps"]
        .as_array()?
        .iter()
        .position(|step| plan["state"] == "waiting" && step["state"] == "current")
}

fn paste(command: &str) {
    let output = Command::new("sh").args(["-ec", command]).output().unwrap();
    assert!(output.status.success(), "{command}\n{output:?}");
}

fn signal(signal: &str, pid: &str) {
    assert!(
        Command::new("kill")
            .args([signal, pid])
            .status()
            .unwrap()
            .success()
    );
}

fn runs(pid: &str) -> bool {
    std::fs::read_to_string(format!("/proc/{pid}/stat")).is_ok_and(|stat| {
        !stat
            .rsplit(')')
            .next()
            .unwrap_or_default()
            .starts_with(" Z")
    })
}

#[tokio::test(flavor = "multi_thread")]
async fn demo_prints_link_and_stops_all_nodes() {
    let folder = tempfile::tempdir().unwrap();
    let data = folder.path().join("demo");
    let mut demo = Demo::start(&data);
    let address = demo.address();
    let link = demo.link();
    let nodes = demo.nodes();
    assert!(address.starts_with("http://127.0.0.1:"), "{address}");
    assert_eq!(demo.welcome.matches(&address).count(), 1);
    assert_eq!(nodes.len(), 5);
    for (number, node) in nodes.iter().enumerate() {
        assert_eq!(node[0], format!("node-{}", number + 1), "{node:?}");
        assert!(node[2].starts_with("http://127.0.0.1:"), "{node:?}");
        assert_eq!(node[3], "pid", "{node:?}");
        assert_eq!(
            node.get(5).map(String::as_str),
            (number == 4).then_some("spare"),
            "{node:?}"
        );
    }
    let http = console::client();
    let button = http.post(&link).header("sec-fetch-site", "same-origin");
    let signed_in = button.form(&[]).send().await.unwrap();
    let cookie = console::cookie(&signed_in);
    let page = http
        .get(format!("{address}clusters/demo"))
        .header("cookie", cookie);
    let html = page.send().await.unwrap().text().await.unwrap();
    assert!(html.contains("node-4"));
    signal("-STOP", &nodes[0][4]);
    let took = demo.interrupt();
    assert!(took < Duration::from_secs(10), "{took:?}");
    for node in &nodes {
        assert!(!runs(&node[4]), "{node:?} still runs");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn restarted_demo_keeps_cluster_with_new_link() {
    let folder = tempfile::tempdir().unwrap();
    let data = folder.path().join("demo");
    let links: Vec<String> = (0..2)
        .map(|_| {
            let mut demo = Demo::start(&data);
            let link = demo.link();
            demo.interrupt();
            link
        })
        .collect();
    assert_ne!(links[0], links[1]);
    let control = quorate_control::Control::offline(data).await.unwrap();
    let accounts = control
        .accounts
        .list(&control.access.command_line_operator())
        .await
        .unwrap();
    assert_eq!(accounts.len(), 1);
    assert_eq!(accounts[0].grants[0].role, AccessRole::Admin);
}

#[tokio::test(flavor = "multi_thread")]
async fn demo_replaces_member_with_shown_commands() {
    let folder = tempfile::tempdir().unwrap();
    let data = folder.path().join("it's a demo");
    let demo = Demo::start(&data);
    let address = demo.address();
    let nodes = demo.nodes();
    let spare = demo.printed("the spare node ").rsplit(' ').next().unwrap();
    assert_eq!(spare, nodes[4][2]);
    // A spare that runs would need no command.
    let (folder_of_requests, _) = demo.printed(".stop").rsplit_once('/').unwrap();
    paste(&format!("{folder_of_requests}/node-5.stop"));
    wait::until("the spare has stopped", wait::DEFAULT, async || {
        !runs(&nodes[4][4])
    })
    .await;

    let goal = json!({ "goal": "replace", "member": "node-2", "with": [spare] });
    let pasted = Administrator::of(address, &data).run_plan(goal).await;

    assert_eq!(pasted[0], "start_node", "{pasted:?}");
    wait::until("node-2 has stopped", wait::DEFAULT, async || {
        !runs(&nodes[1][4])
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn demo_has_zones_policy_and_stored_snapshot() {
    let folder = tempfile::tempdir().unwrap();
    let data = folder.path().join("demo");
    let demo = Demo::start(&data);
    let administrator = Administrator::of(demo.address(), &data);

    let view = wait::for_value(
        "the policy is satisfied",
        30,
        || administrator.get("clusters/demo"),
        |view| view["policy"]["state"] == "satisfied",
    )
    .await;

    let zones: Vec<String> = demo
        .nodes()
        .into_iter()
        .map(|node| node[1].clone())
        .collect();
    assert_eq!(zones, ["zone-a", "zone-b", "zone-c", "zone-a", "zone-b"]);
    let members = view["members"].as_array().unwrap();
    for node in &demo.nodes()[..4] {
        let member = members
            .iter()
            .find(|member| member["id"] == node[0])
            .unwrap();
        assert_eq!(member["zone"], node[1]);
    }
    let snapshots = administrator.get("snapshots").await;
    assert_eq!(snapshots["items"].as_array().unwrap().len(), 1);
    let is_stored = || data.join("backups").read_dir().unwrap().next().is_some();
    wait::until("the storage has a copy", wait::DEFAULT, async || {
        is_stored()
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn demo_prints_new_leader_after_suggested_kill() {
    let folder = tempfile::tempdir().unwrap();
    let demo = Demo::start(&folder.path().join("demo"));
    let leader_in = |line: &str| {
        let name = line.strip_prefix("Leader: ")?.split(' ').next();
        name.map(str::to_owned)
    };
    let first = leader_in(demo.printed("Leader: ")).unwrap();

    paste(demo.printed("kill -9"));

    let mut leaders = std::iter::repeat_with(|| demo.line()).filter_map(|line| leader_in(&line));
    let next = leaders.find(|name| *name != first).unwrap();
    for node in demo.nodes() {
        assert_eq!(runs(&node[4]), node[0] != first, "{node:?}, led by {next}");
    }
}

mod full {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn demo_policy_proposes_repair_after_suggested_stop() {
        let folder = tempfile::tempdir().unwrap();
        let data = folder.path().join("demo");
        let demo = Demo::restarting_after("1s", &data);
        let administrator = Administrator::of(demo.address(), &data);

        paste(demo.printed(".stop"));

        wait::for_value(
            "a proposal",
            60,
            || administrator.get("clusters/demo"),
            |view| view["policy"]["state"] == "proposed",
        )
        .await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn demo_restarts_members_with_shown_commands() {
        let folder = tempfile::tempdir().unwrap();
        let data = folder.path().join("demo");
        let demo = Demo::start(&data);
        let address = demo.address();
        let nodes = demo.nodes();

        let goal = json!({ "goal": "restart" });
        let pasted = Administrator::of(address, &data).run_plan(goal).await;

        assert_eq!(pasted, ["restart"; 4]);
        let first_processes: Vec<bool> = nodes.iter().map(|node| runs(&node[4])).collect();
        assert_eq!(first_processes, [false, false, false, false, true]);
    }
}
