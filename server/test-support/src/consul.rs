//! A real Consul 1.7 server with access control enabled. Independent of the driver: it uses the API as
//! an operator would.

pub mod calls;

use std::{fs, path::PathBuf, time::Duration};

use quorate_test_base::{ports, process::Process, tools, wait};
use serde_json::{Value, json};

/// Has all permissions, for this local agent only.
const MANAGEMENT_TOKEN: &str = "0f2c41d7-6a0e-4c39-8a5f-3d1b7c9e2a46";

/// A running agent. Stops when dropped.
pub struct Agent {
    pub address: String,
    process: Process,
    arguments: Vec<String>,
    http: reqwest::Client,
    _dir: tempfile::TempDir,
}

impl Agent {
    /// Starts a single server.
    pub async fn start() -> Self {
        let program = tools::path("consul");
        let dir = tempfile::tempdir().unwrap();
        let [http, server, lan] = [(); 3].map(|()| ports::reserve());
        let file = write_configuration(&dir, http, server, lan);
        let mut agent = Self {
            address: format!("127.0.0.1:{http}"),
            process: Process::new(&program, dir.path().join("log")),
            arguments: vec![
                "agent".to_owned(),
                format!("-config-file={}", file.display()),
            ],
            http: crate::http_client()
                .timeout(Duration::from_secs(10))
                .build()
                .unwrap(),
            _dir: dir,
        };
        agent.restart().await;
        agent
    }

    /// Starts it with its existing data and waits until it leads and accepts writes.
    pub async fn restart(&mut self) {
        self.process.start(&self.arguments);
        let limit = wait::seconds(120).every_ms(100);
        wait::for_ok("Consul leads", limit, async || {
            let written = self.try_put("v1/kv/started", &json!("yes")).await;
            if written.is_some_and(|(status, response)| status == 200 && response == true) {
                return Ok(());
            }
            Err(self.process.log())
        })
        .await;
    }

    pub fn kill(&mut self) {
        self.process.kill();
    }

    /// Registers an instance with its own address, or with that of its machine if `own` is empty.
    pub async fn register(&self, service: &str, id: &str, own: &str, port: u16, tag: &str) {
        let about = json!({
            "ID": id, "Name": service, "Address": own, "Port": port, "Tags": [tag],
        });
        self.put("v1/agent/service/register", &about).await;
    }

    pub async fn deregister(&self, id: &str) {
        self.put(&format!("v1/agent/service/deregister/{id}"), &Value::Null)
            .await;
    }

    /// Creates a token that can read this service and the addresses of machines.
    pub async fn reader(&self, service: &str) -> String {
        self.token("reader", &format!(
            "service \"{service}\" {{ policy = \"read\" }}\nnode_prefix \"\" {{ policy = \"read\" }}"
        ))
        .await
    }

    /// Creates a token without access.
    pub async fn token_without_access(&self) -> String {
        self.token("stranger", "key \"nothing\" { policy = \"read\" }")
            .await
    }

    async fn token(&self, name: &str, rules: &str) -> String {
        let policy = json!({ "Name": name, "Rules": rules });
        self.put("v1/acl/policy", &policy).await;
        let token = json!({ "Policies": [{ "Name": name }] });
        let created = self.put("v1/acl/token", &token).await;
        created["SecretID"].as_str().unwrap().to_owned()
    }

    async fn put(&self, path: &str, body: &Value) -> Value {
        let (status, response) = self.try_put(path, body).await.expect("an answer");
        assert_eq!(status, 200, "{path}: {response}");
        response
    }

    async fn try_put(&self, path: &str, body: &Value) -> Option<(u16, Value)> {
        let url = format!("http://{}/{path}", self.address);
        let request = self
            .http
            .put(url)
            .header("X-Consul-Token", MANAGEMENT_TOKEN);
        let answer = request.json(body).send().await.ok()?;
        let status = answer.status().as_u16();
        let text = answer.text().await.ok()?;
        Some((status, serde_json::from_str(&text).unwrap_or(json!(text))))
    }
}

fn write_configuration(dir: &tempfile::TempDir, http: u16, server: u16, lan: u16) -> PathBuf {
    let configuration = json!({
        "server": true, "bootstrap_expect": 1, "node_name": "consul-1", "datacenter": "dc1",
        "data_dir": dir.path().join("data"), "bind_addr": "127.0.0.1", "client_addr": "127.0.0.1",
        "disable_update_check": true, "enable_local_script_checks": false,
        "performance": { "raft_multiplier": 1 },
        "ports": {
            "http": http, "server": server, "serf_lan": lan,
            "https": -1, "dns": -1, "grpc": -1, "serf_wan": -1,
        },
        "acl": {
            "enabled": true, "default_policy": "deny",
            "tokens": { "master": MANAGEMENT_TOKEN, "agent": MANAGEMENT_TOKEN },
        },
    });
    let file = dir.path().join("consul.json");
    fs::write(&file, configuration.to_string()).unwrap();
    file
}
