//! A PostgreSQL server and two processes of `quorate serve`, each with its own data directory and network.

use std::{fs, os::unix::fs::DirBuilderExt as _, path::Path};

use quorate_test_base::{
    ports,
    postgres::{PostgresServer, TestDatabase},
    process,
    process::{Process, succeed},
    wait,
};
use serde_json::Value;
use tempfile::TempDir;

use super::{
    TIMEOUT,
    api::{Api, Reply},
    relay::DatabaseRelay,
};

pub const QUORATE: &str = env!("CARGO_BIN_EXE_quorate");
pub const CONFIGURATION: &str = "quorate.toml";
pub const KEY: &str = "data/audit.key";

pub struct Instance {
    pub process: Process,
    pub relay: DatabaseRelay,
    pub port: u16,
    folder: TempDir,
}

impl Instance {
    async fn new(server: u16, database: &TestDatabase, proxy_port: u16, tables: &str) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let instance = Self {
            process: Process::new(Path::new(QUORATE), folder.path().join("log")),
            relay: DatabaseRelay::start(server).await,
            port: ports::reserve(),
            folder,
        };
        let port = instance.port;
        let data = instance.path("data");
        let url_file = instance.path("url");
        fs::DirBuilder::new().mode(0o700).create(&data).unwrap();
        database.write_url(Path::new(&url_file), instance.relay.port);
        let configuration = format!(
            r#"[server]
listen = "127.0.0.1:{port}"
external_url = "https://127.0.0.1:{proxy_port}/"
data_dir = "{data}"
trusted_proxies = ["127.0.0.1"]

[database]
url_file = "{url_file}"

{tables}"#
        );
        fs::write(instance.path(CONFIGURATION), configuration).unwrap();
        instance
    }

    pub fn path(&self, name: &str) -> String {
        self.folder.path().join(name).display().to_string()
    }

    pub fn start(&mut self) {
        let configuration = self.path(CONFIGURATION);
        let arguments = ["serve", "--config", configuration.as_str()];
        self.process.start(&arguments.map(str::to_owned));
    }

    /// Runs a command on its machine, which must succeed. Returns the output.
    pub async fn run(&self, arguments: &[&str]) -> String {
        let mut command = process::command(QUORATE);
        command.args(arguments);
        command.arg("--config").arg(self.path(CONFIGURATION));
        succeed(command).await
    }

    pub async fn verify_audit_log(&self) {
        let mut command = process::command(QUORATE);
        command.args(["audit", "verify"]).arg(self.path("data"));
        let output = succeed(command).await;
        assert!(output.contains("complete, in order, unchanged"), "{output}");
    }

    pub async fn wait_for_log(&self, text: &str) {
        let is_logged = async || self.process.log().contains(text).then_some(());
        wait::for_some(text, TIMEOUT, is_logged).await;
    }

    /// Waits until it remembers a checkpoint that covers this entry.
    pub async fn wait_for_checkpoint(&self, seq: u64) {
        wait::for_some("a checkpoint is remembered", TIMEOUT, async || {
            let file = fs::read(self.path("data/audit-checkpoint.json")).ok()?;
            let checkpoint: Value = serde_json::from_slice(&file).ok()?;
            (checkpoint["data"]["size"].as_u64()? >= seq).then_some(())
        })
        .await;
    }
}

impl Drop for Instance {
    fn drop(&mut self) {
        if std::thread::panicking() {
            let log = self.process.log();
            let lines: Vec<&str> = log.lines().collect();
            let last = lines[lines.len().saturating_sub(60)..].join("\n");
            eprintln!("--- the instance on port {}:\n{last}", self.port);
        }
    }
}

pub struct Pair {
    pub instances: [Instance; 2],
    pub postgres: PostgresServer,
    pub database: String,
    /// The port of the external URL.
    pub proxy_port: u16,
    /// An administrator's.
    token: String,
}

impl Pair {
    /// The first instance is active, and the second is a standby. `tables` are added to both configurations.
    pub async fn start(tables: &str) -> Self {
        let mut pair = Self::start_first(tables).await;
        pair.copy_key();
        pair.instances[1].start();
        pair.wait_until_standby(1).await;
        pair
    }

    /// The second instance does not run, and has no signing key.
    pub async fn start_first(tables: &str) -> Self {
        let postgres = PostgresServer::new();
        let database = postgres.create_database();
        let proxy_port = ports::reserve();
        let mut pair = Self {
            instances: [
                Instance::new(postgres.port, &database, proxy_port, tables).await,
                Instance::new(postgres.port, &database, proxy_port, tables).await,
            ],
            postgres,
            database: database.name,
            proxy_port,
            token: String::new(),
        };
        pair.instances[0].start();
        pair.wait_until_ready(0).await;
        let create = ["token", "create", "test", "--role", "admin"];
        let output = pair.instances[0].run(&create).await;
        // The secret is the last line of stdout, and stderr follows it.
        let token = output
            .lines()
            .rfind(|line| !line.is_empty() && !line.contains(' '));
        pair.token = token.unwrap().to_owned();
        pair.instances[0].wait_for_checkpoint(1).await;
        pair
    }

    pub fn copy_key(&self) {
        fs::copy(self.instances[0].path(KEY), self.instances[1].path(KEY)).unwrap();
    }

    /// A client of one instance.
    pub fn api(&self, at: usize) -> Api {
        let port = self.instances[at].port;
        Api::new(format!("http://127.0.0.1:{port}"), &self.token)
    }

    pub fn proxy_api(&self) -> Api {
        let port = self.proxy_port;
        Api::new(format!("https://127.0.0.1:{port}"), &self.token)
    }

    /// Creates an account on the machine of one instance, and returns its session cookie.
    pub async fn sign_in(&self, at: usize, api: &Api, name: &str) -> String {
        let output = self.instances[at].run(&["user", "add", name]).await;
        let (_, secret) = output.split_once("/sign-in/link/").unwrap();
        api.sign_in(secret.lines().next().unwrap()).await
    }

    async fn wait_for_readiness(&self, at: usize, what: &str, holds: impl Fn(&Reply) -> bool) {
        let api = self.api(at);
        wait::for_value(what, TIMEOUT, || api.probe("/readyz"), holds).await;
    }

    pub async fn wait_until_ready(&self, at: usize) {
        self.wait_for_readiness(at, "it is ready", |reply| reply.0 == 200)
            .await;
    }

    pub async fn wait_until_not_ready(&self, at: usize) {
        self.wait_for_readiness(at, "it is not ready", |reply| reply.0 == 503)
            .await;
    }

    pub async fn wait_until_standby(&self, at: usize) {
        let is_standby = |reply: &Reply| reply.0 == 503 && reply.1["code"] == "standby";
        self.wait_for_readiness(at, "it is a standby", is_standby)
            .await;
    }

    /// Waits until an instance is ready, and returns which.
    pub async fn active(&self) -> usize {
        let first = self.api(0);
        let second = self.api(1);
        wait::for_some("an instance is ready", TIMEOUT, async || {
            let are_ready = [first.is_ready().await, second.is_ready().await];
            are_ready.iter().position(|is_ready| *is_ready)
        })
        .await
    }

    pub fn cut_off_database(&self) {
        for instance in &self.instances {
            instance.relay.cut();
        }
    }

    pub fn connect_to(&self, server: &PostgresServer) {
        for instance in &self.instances {
            instance.relay.connect(server.port);
        }
    }
}
