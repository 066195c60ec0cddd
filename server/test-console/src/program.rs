//! `quorate serve` with a configuration file, for advice about the configuration.

use std::{
    path::PathBuf,
    process::{Command, Output, Stdio},
};

use quorate_test_base::{process::Process, wait};
use serde_json::Value;
use tempfile::TempDir;

use crate::console;

pub struct Program {
    process: Process,
    http: reqwest::Client,
    /// Holds the configuration and the files that it names.
    pub dir: TempDir,
    pub address: String,
    /// The token of an administrator.
    pub token: String,
}

/// The test build, unless `cargo xtask test` names another one.
fn executable() -> PathBuf {
    let path = std::env::var_os("QUORATE_TEST_PROGRAM")
        .or_else(|| std::env::var_os("CARGO_BIN_EXE_quorate"));
    path.expect("cargo names the program for the tests of its crate")
        .into()
}

/// Runs a subcommand of `quorate` until it exits.
async fn quorate(arguments: &[&str], environment: &[(&str, &str)]) -> Output {
    let mut command = Command::new(executable());
    command
        .args(arguments)
        .envs(environment.iter().copied())
        .stdin(Stdio::null());
    let run = tokio::task::spawn_blocking(move || command.output().unwrap());
    run.await.unwrap()
}

impl Program {
    /// `clusters` is the `[[clusters]]` part of the configuration; `DIR` in it is replaced by the folder of
    /// `files`.
    pub async fn start(clusters: &str, files: &[(&str, &str)]) -> Self {
        let dir = tempfile::tempdir().unwrap();
        for (name, text) in files {
            std::fs::write(dir.path().join(name), text).unwrap();
        }
        let log = dir.path().join("log");
        let mut program = Self {
            process: Process::new(&executable(), log),
            http: console::client(),
            dir,
            address: String::new(),
            token: String::new(),
        };
        program.configure(clusters).await;
        program.token = program.create_token("test", "admin").await;
        program
    }

    pub async fn create_token(&self, name: &str, role: &str) -> String {
        let config = self.path("quorate.toml");
        let made = quorate(
            &["token", "create", name, "--role", role, "--config", &config],
            &[],
        )
        .await;
        let made = String::from_utf8(made.stdout).unwrap();
        made.lines().last().unwrap().to_owned()
    }

    pub fn path(&self, name: &str) -> String {
        self.dir.path().join(name).display().to_string()
    }

    /// Starts or restarts Quorate with this configuration.
    pub async fn configure(&mut self, clusters: &str) {
        self.kill();
        self.write(clusters);
        self.restart().await;
    }

    /// Only writes the configuration.
    pub fn write(&self, clusters: &str) {
        let clusters = clusters.replace("DIR", &self.path(""));
        let data = self.path("data");
        let server = format!("[server]\nlisten = \"127.0.0.1:0\"\ndata_dir = \"{data}\"\n");
        std::fs::write(self.dir.path().join("quorate.toml"), server + &clusters).unwrap();
    }

    /// Runs `quorate reload`: exit code and output.
    pub async fn reload(&self) -> (i32, String) {
        let output = quorate(&["reload", "--config", &self.path("quorate.toml")], &[]).await;
        let text = String::from_utf8([output.stdout, output.stderr].concat());
        (output.status.code().unwrap(), text.unwrap())
    }

    /// Follows the advice to change the configuration and to reload it.
    pub async fn reconfigure(&self, clusters: &str) {
        self.write(clusters);
        let (code, output) = self.reload().await;
        assert_eq!(code, 0, "{output}");
    }

    pub fn hang_up(&self) {
        self.process.signal(rustix::process::Signal::HUP);
    }

    pub fn pid(&self) -> u32 {
        self.process.pid().unwrap()
    }

    /// The body of a response to the administrator.
    pub async fn get(&self, path: &str) -> String {
        let request = self.http.get(format!("{}{path}", self.address));
        let response = request.bearer_auth(&self.token).send().await;
        response.unwrap().text().await.unwrap()
    }

    /// Sends a request of the administrator to a path below `/api/v1`. Returns the status and the body.
    pub async fn post(&self, path: &str, body: &Value) -> (u16, Value) {
        let request = self.http.post(format!("{}/api/v1{path}", self.address));
        let request = request.timeout(std::time::Duration::from_secs(120));
        let response = request.bearer_auth(&self.token).json(body).send().await;
        let response = response.unwrap();
        (response.status().as_u16(), console::json(response).await)
    }

    /// Kills Quorate if it runs, and starts it at a new address.
    pub async fn restart(&mut self) {
        self.kill();
        let address = self.dir.path().join("data/address");
        let _ = std::fs::remove_file(&address);
        let arguments = ["serve", "--config", &self.path("quorate.toml")].map(str::to_owned);
        self.process.start(&arguments);
        self.address = wait::for_some("quorate serve listens", 60, async || {
            let text = std::fs::read_to_string(&address).ok()?;
            let address = text.trim().trim_end_matches('/').to_owned();
            let ready = self.http.get(format!("{address}/healthz")).send().await;
            ready.ok().map(|_| address)
        })
        .await;
    }

    pub fn kill(&mut self) {
        self.process.kill();
    }

    pub fn log(&self) -> String {
        self.process.log()
    }

    /// How often it has logged in to an OpenBao or Vault.
    pub fn logins(&self) -> usize {
        self.log().matches("logged in at auth/").count()
    }

    /// Stops Quorate as a service manager does.
    pub async fn stop(&mut self) {
        self.process.stop().await;
    }

    /// Replaces a credential in its file, and waits until Quorate has polled with the new one.
    pub async fn replace_credential(&self, cluster: &str, file: &str, credential: &str) {
        let reloads = || self.process.log().matches("reloaded the cred").count();
        let before = reloads();
        std::fs::write(self.path(file), credential).unwrap();
        let is_reloaded = async || (reloads() > before).then_some(());
        wait::for_some("the file is read again", 60, is_reloaded).await;
        // The next poll to end may have begun before.
        let mut view = self.wait_for_view(cluster, "a view", |_| true).await;
        for _ in 0..2 {
            let is_newer = |next: &Value| next["observed_at"] != view["observed_at"];
            view = self.wait_for_view(cluster, "a poll", is_newer).await;
        }
    }

    /// Runs `quorate check`: exit code and output.
    pub async fn check(&self) -> (i32, String) {
        let config = self.path("quorate.toml");
        let output = quorate(&["check", "--config", &config], &[]).await;
        let text = String::from_utf8(output.stdout).unwrap();
        (output.status.code().unwrap(), text)
    }

    /// Runs `quorate ctl`: exit code and output.
    pub async fn ctl(&self, arguments: &[&str]) -> (i32, String) {
        let environment = [
            ("QUORATE_URL", self.address.as_str()),
            ("QUORATE_TOKEN", self.token.as_str()),
        ];
        let output = quorate(&[&["ctl"], arguments].concat(), &environment).await;
        let text = [output.stdout, output.stderr].concat();
        (
            output.status.code().unwrap(),
            String::from_utf8(text).unwrap(),
        )
    }

    /// Waits until the view of this cluster meets the condition.
    pub async fn wait_for_view(
        &self,
        cluster: &str,
        what: &str,
        holds: impl Fn(&Value) -> bool,
    ) -> Value {
        let url = format!("{}/api/v1/clusters/{cluster}", self.address);
        let read = async || match self.http.get(&url).bearer_auth(&self.token).send().await {
            Ok(response) => console::json(response).await,
            Err(_) => Value::Null,
        };
        let holds = |view: &Value| view["issues"].is_array() && holds(view);
        quorate_test_base::wait::for_value(what, 90, read, holds).await
    }
}
