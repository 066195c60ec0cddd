//! Runs `quorate ctl` against a server, with arguments as they are typed in a shell.

use std::process::Stdio;

use quorate_model::AccessRole;
use quorate_test_base::wait;
use quorate_test_console::console::{CLUSTER, Running};
use serde_json::Value;
use tokio::process::{Child, Command};

pub struct Ctl {
    address: String,
    pub token: String,
}

impl Ctl {
    pub async fn new(console: &Running, role: AccessRole) -> Self {
        Self {
            address: console.address.clone(),
            token: console.token(role).await,
        }
    }

    /// `line` may begin with `quorate ctl`, as printed commands do.
    pub fn spawn(&self, line: &str) -> Child {
        self.spawn_with("", line)
    }

    /// `variables` are assignments such as `NO_COLOR=1`.
    pub fn spawn_with(&self, variables: &str, line: &str) -> Child {
        let line = format!(
            "exec env {variables} \"$0\" ctl {}",
            line.trim_start_matches("quorate ctl")
        );
        let mut command = Command::new("sh");
        command.args(["-c", &line, env!("CARGO_BIN_EXE_quorate")]);
        self.start(command.stdin(Stdio::null()))
    }

    /// For something that is not Quorate, and checks no token.
    pub fn at(address: &str) -> Self {
        Self {
            address: address.to_owned(),
            token: "qt_unchecked".to_owned(),
        }
    }

    /// A client of `proxy`, which stands in for Quorate.
    pub async fn of_stand_in(proxy: axum::Router) -> Self {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = format!("http://{}", listener.local_addr().unwrap());
        tokio::spawn(async move { axum::serve(listener, proxy).await });
        Self::at(&address)
    }

    /// The child's stdin is the keyboard, and its stdout the screen.
    pub fn spawn_in_terminal(&self, line: &str) -> Child {
        self.spawn_in_terminal_with("", line)
    }

    /// `variables` are assignments such as `NO_COLOR=1`.
    pub fn spawn_in_terminal_with(&self, variables: &str, line: &str) -> Child {
        let line = format!("exec env {variables} \"$PROGRAM\" ctl {line}");
        let mut command = Command::new("script");
        command
            .args(["--quiet", "--return", "--command", &line, "/dev/null"])
            .env("SHELL", "/bin/sh")
            .env("TERM", "xterm")
            .env("PROGRAM", env!("CARGO_BIN_EXE_quorate"));
        self.start(command.stdin(Stdio::piped()))
    }

    fn start(&self, command: &mut Command) -> Child {
        command
            .env("QUORATE_URL", &self.address)
            .env("QUORATE_TOKEN", &self.token)
            .env_remove("NO_COLOR")
            .env_remove("CLICOLOR")
            .env_remove("CLICOLOR_FORCE")
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .kill_on_drop(true)
            .spawn()
            .unwrap()
    }

    /// Like [`exits_with`], for a new process.
    pub async fn expect(&self, code: i32, line: &str) -> String {
        eprintln!("{line}");
        exits_with(code, self.spawn(line)).await
    }

    pub async fn json(&self, line: &str) -> Value {
        let output = self.spawn(&format!("{line} --json")).wait_with_output();
        let output = output.await.unwrap();
        assert!(output.status.success(), "{line}: {output:?}");
        serde_json::from_slice(&output.stdout).unwrap()
    }

    pub async fn open_maintenance(&self) -> Vec<Value> {
        let page = self.json("maintenance list").await;
        page["items"].as_array().unwrap().clone()
    }

    pub async fn issue(&self, code: &str) -> Option<Value> {
        self.issue_of(CLUSTER, code).await
    }

    pub async fn issue_of(&self, cluster: &str, code: &str) -> Option<Value> {
        let view = self.json(&format!("show {cluster}")).await;
        view["issues"]
            .as_array()
            .unwrap()
            .iter()
            .find(|issue| issue["code"] == code)
            .cloned()
    }

    /// The commands of the next steps of an issue, once it is open.
    pub async fn advised_commands(&self, code: &str) -> Vec<String> {
        wait::until(code, wait::DEFAULT, async || {
            self.issue(code).await.is_some()
        })
        .await;
        let issue = self.issue(code).await.unwrap();
        let steps = issue["next_steps"].as_array().unwrap().iter();
        let commands = steps.filter_map(|step| step["command"].as_str());
        commands.map(str::to_owned).collect()
    }
}

/// Asserts the exit code, and returns stdout followed by stderr.
pub async fn exits_with(code: i32, child: Child) -> String {
    let output = child.wait_with_output().await.unwrap();
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    assert_eq!(output.status.code(), Some(code), "{text}");
    text
}

/// The command in `text` that begins with `quorate ctl` and these words, and ends with its line.
pub fn printed_command<'a>(text: &'a str, words: &str) -> &'a str {
    let start = text.rfind(&format!("quorate ctl {words}"));
    let start = start.unwrap_or_else(|| panic!("no `{words}` in: {text}"));
    text[start..].lines().next().unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn wrong_names_are_not_taken_for_other_requests() {
    let console = Running::start().await;
    let ctl = Ctl::new(&console, AccessRole::Viewer).await;
    for line in ["show .", "plan show ..", "groups ."] {
        ctl.expect(2, line).await;
    }
    for list in ["plans", "maintenance"] {
        for (cluster, status) in [("sim", 200), ("typo", 404)] {
            let request = console.get(&format!("/api/v1/{list}?open=true&cluster={cluster}"));
            let response = request.bearer_auth(&ctl.token).send().await.unwrap();
            assert_eq!(response.status(), status, "{list} {cluster}");
        }
    }
}
