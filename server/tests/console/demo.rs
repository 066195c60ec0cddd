//! `quorate demo` from start to exit, and its plans with the commands that they show.

use std::{
    io::{BufRead as _, BufReader},
    path::Path,
    process::{Child, ChildStdout, Command, Stdio},
    time::{Duration, Instant},
};

use quorate_domain::permission::AccessRole;
use quorate_test_support::{
    console::{self, Form as _},
    wait,
};
use serde_json::{Value, json};

struct Demo {
    child: Child,
    out: BufReader<ChildStdout>,
}

impl Demo {
    fn start(data: &Path) -> Self {
        let mut command = Command::new(env!("CARGO_BIN_EXE_quorate"));
        command
            .args(["demo", "--port", "0", "--restart-after", "0", "--data"])
            .arg(data);
        command
            .stdout(Stdio::piped())
            .stderr(Stdio::null())
            .stdin(Stdio::null());
        let mut child = command.spawn().unwrap();
        let out = BufReader::new(child.stdout.take().unwrap());
        Self { child, out }
    }

    fn line(&mut self) -> String {
        let mut line = String::new();
        self.out.read_line(&mut line).unwrap();
        line.trim_end().to_owned()
    }

    /// The words of the five lines that follow the link.
    fn nodes(&mut self) -> Vec<Vec<String>> {
        (0..5)
            .map(|_| self.line().split_whitespace().map(str::to_owned).collect())
            .collect()
    }

    /// The rest of the next line that contains `text`.
    fn after(&mut self, text: &str) -> String {
        let found = (0..10).find_map(|_| Some(self.line().split_once(text)?.1.trim().to_owned()));
        found.unwrap_or_else(|| panic!("not printed: {text}"))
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
    let mut steps = plan["steps"].as_array()?.iter();
    steps.position(|step| plan["state"] == "waiting" && step["state"] == "current")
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
    let address = demo.line();
    assert!(
        address.starts_with("http://127.0.0.1:") && address.ends_with('/'),
        "{address}"
    );
    let link = demo.line();
    assert!(
        link.starts_with(&format!("{address}sign-in/link/")),
        "{link}"
    );
    let nodes = demo.nodes();
    for (number, node) in nodes.iter().enumerate() {
        assert_eq!(node[0], format!("node-{}", number + 1), "{node:?}");
        assert!(node[1].starts_with("http://127.0.0.1:"), "{node:?}");
        assert_eq!(node[2], "pid", "{node:?}");
        assert_eq!(
            node.get(4).map(String::as_str),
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
    signal("-STOP", &nodes[0][3]);
    let took = demo.interrupt();
    assert!(took < Duration::from_secs(10), "{took:?}");
    for node in &nodes {
        assert!(!runs(&node[3]), "{node:?} still runs");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn restarted_demo_keeps_cluster_with_new_link() {
    let folder = tempfile::tempdir().unwrap();
    let data = folder.path().join("demo");
    let links: Vec<String> = (0..2)
        .map(|_| {
            let mut demo = Demo::start(&data);
            let (_, link) = (demo.line(), demo.line());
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
    let mut demo = Demo::start(&data);
    let (address, _link, nodes) = (demo.line(), demo.line(), demo.nodes());
    let spare = demo.after("the spare node ");
    assert_eq!(spare, nodes[4][1]);
    // A spare that runs would need no command.
    paste(&demo.after("Stop a node:").replace("/NAME.", "/node-5."));
    console::until("the spare has stopped", async || !runs(&nodes[4][3])).await;

    let goal = json!({ "goal": "replace", "member": "node-2", "with": [spare] });
    let pasted = Administrator::of(address, &data).run_plan(goal).await;

    assert_eq!(pasted[0], "start_node", "{pasted:?}");
    console::until("node-2 has stopped", async || !runs(&nodes[1][3])).await;
}

mod full {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn demo_restarts_members_with_shown_commands() {
        let folder = tempfile::tempdir().unwrap();
        let data = folder.path().join("demo");
        let mut demo = Demo::start(&data);
        let (address, _link, nodes) = (demo.line(), demo.line(), demo.nodes());

        let goal = json!({ "goal": "restart" });
        let pasted = Administrator::of(address, &data).run_plan(goal).await;

        assert_eq!(pasted, ["restart"; 4]);
        let first_processes: Vec<bool> = nodes.iter().map(|node| runs(&node[3])).collect();
        assert_eq!(first_processes, [false, false, false, false, true]);
    }
}
