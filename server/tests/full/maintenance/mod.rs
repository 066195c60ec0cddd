//! Maintenance as programs use it: many callers at once, Ansible, `kubectl drain`, and plans while Quorate is
//! killed. The real state of the processes decides, never what Quorate reports about them.

mod ansible;
mod crowd;
mod drain;
mod fleet;
mod killed;
mod needs_namespaces;
mod reboot;
mod reloaded;

use std::{process::Command, time::Duration};

use quorate_test_base::process;
use quorate_test_console::{console, program::Program};
use serde_json::Value;

const QUORATE: &str = env!("CARGO_BIN_EXE_quorate");

/// Stands for a restart in another program: it creates the file `$0`, and waits until the test has restarted
/// the members and deleted the file.
const ASK_FOR_RESTART: &str = r#"touch "$0"; while [ -e "$0" ]; do sleep 0.1; done"#;

/// A user of the REST API and of `quorate ctl`.
struct Caller {
    http: reqwest::Client,
    address: String,
    token: String,
}

impl Caller {
    fn admin(program: &Program) -> Self {
        Self {
            http: console::client(),
            address: program.address.clone(),
            token: program.token.clone(),
        }
    }

    async fn maintainer(program: &Program, name: &str) -> Self {
        let mut create = process::command(QUORATE);
        create.args(["token", "create", name, "--role", "maintainer"]);
        create.args(["--config", &program.path("quorate.toml")]);
        let output = tokio::process::Command::from(create).output().await;
        let output = String::from_utf8(output.unwrap().stdout).unwrap();
        Self {
            token: output.lines().last().unwrap().to_owned(),
            ..Self::admin(program)
        }
    }

    async fn get(&self, path: &str) -> Value {
        let request = self.http.get(format!("{}/api/v1{path}", self.address));
        let response = request.bearer_auth(&self.token).send().await.unwrap();
        assert_eq!(response.status(), 200, "{path}");
        console::json(response).await
    }

    async fn post(&self, path: &str, body: &Value) -> (u16, Value) {
        let request = self.http.post(format!("{}/api/v1{path}", self.address));
        let response = request.bearer_auth(&self.token).json(body).send().await;
        let response = response.unwrap();
        (response.status().as_u16(), console::json(response).await)
    }

    async fn open_maintenance(&self) -> Vec<Value> {
        let page = self.get("/maintenance?open=true").await;
        page["items"].as_array().unwrap().clone()
    }

    /// A program in whose environment `quorate ctl` acts as this caller.
    fn command(&self, program: &str) -> Command {
        let mut command = process::command(program);
        command.env("QUORATE_URL", &self.address);
        command.env("QUORATE_TOKEN", &self.token);
        command
    }
}

async fn sleep_ms(milliseconds: u64) {
    tokio::time::sleep(Duration::from_millis(milliseconds)).await;
}
