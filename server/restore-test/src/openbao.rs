//! Starts one node of OpenBao or Vault from a snapshot, in two stages. A new node with a random key loads the
//! snapshot, whatever its seal is. Only an isolated node is then restarted with the real keys.

use std::io;

use quorate_domain::text::grouped;
use quorate_model::{RestoreFailure, RestoreLevel, RestoreTest, Secret};
use reqwest::{Client, RequestBuilder};
use serde_json::{Value, json};

use super::{
    RestoreError, RestoreSetup, Sandbox, SealKeys, archive,
    sandbox::{KEY_FILE, not_isolated},
};

const SOCKET: &str = "api.sock";
/// Raft does not start without a TCP listener. This one rejects every request, because other users of the machine
/// can reach a node that is not isolated.
const CONFIGURATION: &str = r#"
disable_mlock = true
api_addr = "http://127.0.0.1:1"
cluster_addr = "https://127.0.0.1:1"
storage "raft" {
  path = "data"
  node_id = "restore-test"
  performance_multiplier = 1
}
listener "tcp" {
  address = "127.0.0.1:0"
  cluster_address = "127.0.0.1:0"
  tls_disable = true
  x_forwarded_for_authorized_addrs = "0.0.0.0/32"
}
listener "unix" {
  address = "api.sock"
  max_request_size = -1
  max_request_duration = "6h"
  http_read_timeout = "6h"
}
"#;
/// The size of the key of a static seal, if it is not encoded as text.
const KEY_BYTES: usize = 32;

pub(super) async fn run(
    sandbox: &mut Sandbox,
    setup: &RestoreSetup<'_>,
    result: &mut RestoreTest,
) -> Result<String, RestoreError> {
    let output = sandbox.try_out(setup.program, "version").await?;
    let program = output.lines().find_map(name_and_version).ok_or_else(|| {
        RestoreError::not_loaded(
            "This is a snapshot of OpenBao or Vault, but --program is neither of them.",
        )
    })?;
    result.program = Some(program.clone());
    result.is_isolated = sandbox.why_not_isolated().is_none();
    let file = sandbox.snapshot_file();
    let contents = tokio::task::spawn_blocking(move || archive::read(&file)).await;
    let contents = contents.map_err(io::Error::from)??;

    (setup.progress)(&format!("Loading the snapshot into {program}"));
    let mut node = Node {
        client: sandbox.client(SOCKET)?,
        sandbox,
        setup,
    };
    node.load().await?;
    (result.level, result.keys) = (Some(RestoreLevel::Loads), Some(contents.entries));
    let entries = grouped(contents.entries);
    let seal = setup.origin.seal.as_deref();
    let Some(keys) = setup.keys else {
        return Ok(format!(
            "{program} loads the snapshot with {entries} entries. This does not prove that anybody can decrypt \
             it. {}",
            keys_for(seal)
        ));
    };

    (setup.progress)("Restarting it with the keys");
    node.restart_with(keys, &contents.key_id).await?;
    let health = node.wait_until_active().await?;
    result.level = Some(RestoreLevel::Decrypts);
    let found = health["cluster_id"].as_str().unwrap_or("unknown");
    match setup.origin.cluster_id.as_deref() {
        Some(expected) if expected != found => Err(RestoreError::new(
            RestoreFailure::OtherCluster,
            format!(
                "The snapshot contains the cluster {found}, but its manifest names the cluster {expected}. Check \
                 the seeds of the cluster, and take a new snapshot."
            ),
        )),
        _ => Ok(format!(
            "{program} loads the snapshot with {entries} entries, decrypts it with the given keys, and becomes \
             active with the cluster ID {found}."
        )),
    }
}

/// `Vault 2.0.1` for `Vault v2.0.1, built …`.
fn name_and_version(line: &str) -> Option<String> {
    let (name, rest) = line.split_once(" v")?;
    let version = rest.split([' ', ',']).next()?;
    matches!(name, "OpenBao" | "Vault").then(|| format!("{name} {version}"))
}

/// What decrypts a snapshot with this seal.
fn keys_for(seal: Option<&str>) -> String {
    match seal {
        Some("shamir") => "To test its Shamir seal, give --unseal-keys-file.".to_owned(),
        Some("static") => "To test its static seal, give --seal-key-file.".to_owned(),
        Some(other) => format!("Its {other} seal needs the network, so no test can decrypt it."),
        None => "To test its seal, give --seal-key-file or --unseal-keys-file.".to_owned(),
    }
}

fn wrong_key(problem: &str) -> RestoreError {
    let text = format!("The snapshot loads, but it was not decrypted. {problem}");
    RestoreError::new(RestoreFailure::WrongKey, text)
}

fn url(path: &str) -> String {
    format!("http://localhost/v1/sys/{path}")
}

/// The body of a successful response, or the errors in another one.
async fn send(request: RequestBuilder) -> Result<Result<Value, String>, RestoreError> {
    let response = request.send().await.map_err(|error| {
        RestoreError::not_loaded(format!("The program does not respond: {error}."))
    })?;
    let status = response.status();
    let body = crate::read_body(response).await.unwrap_or_default();
    let body: Value = serde_json::from_slice(&body).unwrap_or_default();
    Ok(if status.is_success() {
        Ok(body)
    } else {
        Err(format!("status {}, {}", status.as_u16(), body["errors"]))
    })
}

/// Sends a request that must succeed.
async fn call(request: RequestBuilder) -> Result<Value, RestoreError> {
    send(request).await?.map_err(|errors| {
        RestoreError::not_loaded(format!(
            "The program does not accept the snapshot ({errors}). Use the program and version that the cluster \
             runs."
        ))
    })
}

async fn read(client: &Client, path: &str) -> Option<Value> {
    send(client.get(url(path))).await.ok()?.ok()
}

struct Node<'a> {
    sandbox: &'a mut Sandbox,
    setup: &'a RestoreSetup<'a>,
    client: Client,
}

impl Node<'_> {
    /// `seal`: more lines of the configuration.
    async fn start(&mut self, seal: &str, key: Option<&[u8]>) -> Result<(), RestoreError> {
        let sandbox = &mut *self.sandbox;
        sandbox.create_folder("data")?;
        sandbox.write("node.hcl", &format!("{CONFIGURATION}{seal}"))?;
        let program = self.setup.program;
        let client = &self.client;
        let arguments = ["server", "-config=node.hcl"];
        sandbox.start(program, &arguments, key).await?;
        let responds = async |_: &Sandbox| read(client, "seal-status").await.map(drop);
        sandbox.wait_for("respond", responds).await
    }

    /// Only an active node responds with 200.
    async fn wait_until_active(&mut self) -> Result<Value, RestoreError> {
        let client = &self.client;
        let health = async |_: &Sandbox| read(client, "health").await;
        self.sandbox.wait_for("become active", health).await
    }

    async fn load(&mut self) -> Result<(), RestoreError> {
        self.start("", None).await?;
        let shares = json!({ "secret_shares": 1, "secret_threshold": 1 });
        let temporary = call(self.client.put(url("init")).json(&shares)).await?;
        let key = json!({ "key": temporary["keys"][0] });
        call(self.client.put(url("unseal")).json(&key)).await?;
        self.wait_until_active().await?;

        let token = temporary["root_token"].as_str().unwrap_or_default();
        let file = tokio::fs::File::open(self.sandbox.snapshot_file()).await?;
        let restore = self.client.post(url("storage/raft/snapshot-force"));
        call(restore.header("X-Vault-Token", token).body(file)).await?;
        // The response comes before anything is applied. Only the log has the result.
        let outcome = async |sandbox: &Sandbox| {
            let log = sandbox.output();
            let is_loaded = log.contains("restored user snapshot");
            (is_loaded || log.contains("error while restoring")).then_some(is_loaded)
        };
        if self.sandbox.wait_for("load the snapshot", outcome).await? {
            return Ok(());
        }
        Err(RestoreError::not_loaded(format!(
            "The program cannot load the snapshot: {}.",
            self.sandbox.last_problem()
        )))
    }

    /// Without a restart, the node would expect the number of keys of its temporary seal.
    async fn restart_with(&mut self, keys: &SealKeys, key_id: &str) -> Result<(), RestoreError> {
        if let Some(why) = self.sandbox.why_not_isolated() {
            return Err(not_isolated(why));
        }
        match (keys, self.setup.origin.seal.as_deref()) {
            (SealKeys::Static(key), Some("static") | None) => self.use_seal_key(key, key_id).await,
            (SealKeys::Shamir(keys), Some("shamir") | None) => self.unseal(keys).await,
            (_, seal) => Err(wrong_key(&format!(
                "The keys are for another type of seal. {}",
                keys_for(seal)
            ))),
        }
    }

    async fn use_seal_key(&mut self, key: &[u8], id: &str) -> Result<(), RestoreError> {
        // OpenBao rejects a key in hex that ends with a newline.
        let key = match key.len() {
            KEY_BYTES => key,
            _ => key.trim_ascii(),
        };
        let id = json!(id);
        let seal = format!(
            "seal \"static\" {{\n  current_key_id = {id}\n  current_key = \"file://{KEY_FILE}\"\n}}\n"
        );
        if let Err(error) = self.start(&seal, Some(key)).await {
            let is_about_key = self.sandbox.output().contains("Error configuring seal");
            return Err(if is_about_key {
                wrong_key("The seal key must have 32 bytes: raw, in hex or in base64.")
            } else {
                error
            });
        }
        let client = &self.client;
        let outcome = async |sandbox: &Sandbox| {
            let is_unsealed = read(client, "seal-status").await?["sealed"] == false;
            let has_failed = sandbox.output().contains("failed to unseal core");
            (is_unsealed || has_failed).then_some(is_unsealed)
        };
        if self.sandbox.wait_for("unseal", outcome).await? {
            Ok(())
        } else {
            Err(wrong_key(&format!(
                "The seal key does not fit. Give the key with the ID {id}."
            )))
        }
    }

    async fn unseal(&mut self, keys: &[Secret]) -> Result<(), RestoreError> {
        self.start("", None).await?;
        let mut status = call(self.client.get(url("seal-status"))).await?;
        for key in keys {
            let request = self.client.put(url("unseal"));
            let response = send(request.json(&json!({ "key": key.reveal() }))).await?;
            status = response.map_err(|errors| {
                wrong_key(&format!(
                    "The unseal keys do not fit ({errors}). Give those that were valid when the snapshot was taken."
                ))
            })?;
            if status["sealed"] == false {
                return Ok(());
            }
        }
        Err(wrong_key(&format!(
            "The file has too few different unseal keys: {} of {}.",
            status["progress"], status["t"]
        )))
    }
}
