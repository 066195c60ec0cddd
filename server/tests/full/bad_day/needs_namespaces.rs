//! Vault on three machines, of which the first was initialized with a Raft address on loopback.

use std::{fs, path::Path, time::Duration};

use quorate_model::Kind;
use quorate_test_base::{process::Process, tools, wait};
use quorate_test_console::console::{
    self,
    watching::{Console, driver},
};
use quorate_test_support::own_network::{Machine, in_own_network};
use serde_json::{Value, json};

use super::{first_is, is_ok, text};
use crate::advice::{offered, run_printed_command};

struct Node {
    machine: Machine,
    api: String,
    process: Option<Process>,
}

impl Node {
    /// Starts Vault with the data in the folder `data`.
    async fn start(&mut self, data: &Path, id: &str, cluster_host: &str) {
        self.process = None;
        fs::create_dir_all(data).unwrap();
        let api = &self.api;
        let path = data.display();
        let configuration = format!(
            "listener \"tcp\" {{\n  address = \"0.0.0.0:8200\"\n  tls_disable = true\n}}\n\
             api_addr = \"{api}\"\ncluster_addr = \"https://{cluster_host}:8201\"\n\
             disable_mlock = true\n\
             storage \"raft\" {{\n  path = \"{path}\"\n  node_id = \"{id}\"\n}}\n"
        );
        fs::write(data.with_extension("hcl"), configuration).unwrap();
        let vault = tools::path("vault");
        let command = format!(
            "HOME={path} exec {} server -config={path}.hcl",
            vault.display()
        );
        self.process = Some(self.machine.start(&command, &data.with_extension("log")));
        self.call("sys/seal-status", "", None).await;
    }

    /// Repeats a call until it succeeds.
    async fn call(&self, path: &str, token: &str, body: Option<Value>) -> Value {
        wait::for_some(path, 90, async || {
            self.try_call(path, token, body.as_ref()).await
        })
        .await
    }

    async fn try_call(&self, path: &str, token: &str, body: Option<&Value>) -> Option<Value> {
        let client = console::client();
        let url = format!("{}/v1/{path}", self.api);
        let request = match body {
            Some(body) => client.put(url).json(body),
            None => client.get(url),
        };
        let request = request
            .header("X-Vault-Token", token)
            .timeout(Duration::from_secs(60));
        let response = request.send().await.ok()?.error_for_status().ok()?;
        Some(response.json().await.unwrap_or_default())
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn leader_with_loopback_address_is_removed_safely() {
    let name = "leader_with_loopback_address_is_removed_safely";
    Box::pin(in_own_network(module_path!(), name, replace_leader())).await;
}

async fn replace_leader() {
    let dir = tempfile::tempdir().unwrap();
    let mut nodes = Vec::new();
    for number in 1..=3 {
        let machine = Machine::create(number).await;
        let host = machine.host.clone();
        let api = format!("http://{host}:8200");
        let mut node = Node {
            machine,
            api,
            process: None,
        };
        let id = format!("n{number}");
        let announced = if number == 1 { "127.0.0.1" } else { &host };
        node.start(&dir.path().join(&id), &id, announced).await;
        nodes.push(node);
    }
    let shares = json!({ "secret_shares": 1, "secret_threshold": 1 });
    let keys = nodes[0].call("sys/init", "", Some(shares)).await;
    let token = text(&keys["root_token"]);
    let key = json!({ "key": keys["keys"][0] });
    nodes[0].call("sys/unseal", "", Some(key.clone())).await;
    nodes[0]
        .call("sys/mounts/kv", token, Some(json!({ "type": "kv" })))
        .await;
    // The corrected file does not change the Raft configuration.
    let host = nodes[0].machine.host.clone();
    nodes[0].start(&dir.path().join("n1"), "n1", &host).await;
    nodes[0].call("sys/unseal", "", Some(key.clone())).await;
    for node in &nodes[1..] {
        let join = json!({ "leader_api_addr": nodes[0].api });
        node.call("sys/storage/raft/join", "", Some(join)).await;
        node.call("sys/unseal", "", Some(key.clone())).await;
    }

    let seeds = nodes.iter().map(|node| node.api.clone()).collect();
    let console = Console::start(Kind::Vault, driver(Kind::Vault, seeds, token)).await;
    let all_vote = |view: &Value| view["quorum"]["participating"] == 3;
    console.wait_for_view("three voters", 90, all_vote).await;
    let view = console.view().await;
    assert_eq!(view["quorum"]["tolerates"], 0, "{view:#}");
    let transfer = json!({ "action": "transfer" });
    assert_eq!(console.refused(&transfer).await, ["local-raft-address"]);
    let issue = crate::advice::issue(&view, "local-raft-address", Some("n1")).unwrap();
    let remove = offered(&issue["next_steps"][0], String::new).unwrap();
    run_printed_command(&console, &remove).await;

    let is_led = |view: &Value| view["leader"]["status"] == "agreed";
    console.wait_for_view("a new leader", 60, is_led).await;
    let view = console
        .wait_for_view("two voters", 60, first_is("tolerance-none"))
        .await;
    nodes[0]
        .start(&dir.path().join("n1-empty"), "n1", &host)
        .await;
    let join = text(&view["issues"][0]["next_steps"][0]["command"]);
    let tools = tools::path("vault");
    let join = format!(
        "PATH={} HOME=/nonexistent VAULT_ADDR=http://127.0.0.1:8200 {join}",
        tools.parent().unwrap().display()
    );
    let mut joining = nodes[0].machine.start(&join, &dir.path().join("join.log"));
    wait::until("the command ends", wait::DEFAULT, async || !joining.runs()).await;
    nodes[0].call("sys/unseal", "", Some(key)).await;
    console.wait_for_view("ok", 90, is_ok).await;
    let leader = console.view().await["leader"]["member"].clone();
    let leader = &nodes[if leader == "n2" { 1 } else { 2 }];
    for number in 0..10 {
        let value = json!({ "value": number });
        assert!(
            leader
                .try_call("kv/key", token, Some(&value))
                .await
                .is_some()
        );
    }
    console.running.stop().await;
}
