//! `quorate serve` with a real cluster whose only seed dies between two starts.

use std::{
    path::{Path, PathBuf},
    process::{Child, Command, Output, Stdio},
    time::Duration,
};

use quorate_demo::supervisor::{Demo, Options};
use quorate_test_base::wait;
use quorate_test_console::console;
use quorate_test_support::relay::Relay;
use serde_json::Value;

const TIMEOUT: Duration = Duration::from_secs(90);

fn quorate(arguments: &[&str]) -> Output {
    let mut command = Command::new(env!("CARGO_BIN_EXE_quorate"));
    command.args(arguments).stdin(Stdio::null());
    command.output().unwrap()
}

/// The server as a process.
struct Serving {
    process: Child,
    address: String,
}

impl Serving {
    async fn start(config: &Path, data: &Path) -> Self {
        let noted = data.join("address");
        let _none_yet = std::fs::remove_file(&noted);
        let process = Command::new(env!("CARGO_BIN_EXE_quorate"))
            .args(["serve", "--config"])
            .arg(config)
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()
            .unwrap();
        let mut serving = Self {
            process,
            address: String::new(),
        };
        wait::until("the console listens", wait::within(TIMEOUT), async || {
            serving.address = std::fs::read_to_string(&noted).unwrap_or_default();
            !serving.address.is_empty()
        })
        .await;
        serving
    }

    /// Waits until it shows three reachable members.
    async fn wait_for_all_members(&self, token: &str) {
        let url = format!("{}api/v1/clusters/real", self.address);
        let http = console::client();
        let limit = wait::within(TIMEOUT).every_ms(100);
        wait::for_ok("three reachable members", limit, async || {
            let response = http.get(&url).bearer_auth(token).send().await;
            let view: Value = match response {
                Ok(answer) => answer.json().await.unwrap_or_default(),
                Err(_) => Value::Null,
            };
            let members = view["members"].as_array().cloned().unwrap_or_default();
            if members.len() == 3 && members.iter().all(|member| member["answering"] == true) {
                return Ok(());
            }
            Err(view.to_string())
        })
        .await;
    }

    fn stop(mut self) {
        let pid = self.process.id().to_string();
        let sent = Command::new("kill").args(["-TERM", &pid]).status();
        assert!(sent.unwrap().success());
        self.process.wait().unwrap();
    }
}

impl Drop for Serving {
    fn drop(&mut self) {
        let _ended = self.process.kill();
        let _ended = self.process.wait();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn restart_with_dead_seed_uses_saved_addresses() {
    let folder = tempfile::tempdir().unwrap();
    let data = folder.path().join("data");
    let config = folder.path().join("quorate.toml");
    let demo = Demo::start(Options {
        data: folder.path().join("nodes"),
        voters: 3,
        learners: 0,
        spares: 0,
        restart_after: Duration::ZERO,
        node_program: PathBuf::from(env!("CARGO_BIN_EXE_quorate")),
    })
    .await
    .unwrap();
    let node: url::Url = demo.seeds()[0].parse().unwrap();
    let relay = Relay::to(node.socket_addrs(|| None).unwrap()[0]).await;
    let token_file = folder.path().join("token");
    std::fs::write(&token_file, demo.token()).unwrap();
    let text = format!(
        "[server]\nlisten = \"127.0.0.1:0\"\ndata_dir = \"{}\"\n[[clusters]]\nname = \"real\"\n\
         kind = \"agent\"\nseeds = [\"http://127.0.0.1:{}\"]\ntoken_file = \"{}\"\n",
        data.display(),
        relay.port,
        token_file.display()
    );
    std::fs::write(&config, text).unwrap();
    let made = quorate(&[
        "token",
        "create",
        "looks",
        "--role",
        "viewer",
        "--config",
        &config.display().to_string(),
    ]);
    let printed = String::from_utf8(made.stdout).unwrap();
    let token = printed.lines().last().unwrap();

    let console = Serving::start(&config, &data).await;
    console.wait_for_all_members(token).await;
    console.stop();
    drop(relay);
    let console = Serving::start(&config, &data).await;
    console.wait_for_all_members(token).await;
    console.stop();
}

#[test]
fn check_prints_one_result_per_discovery_source() {
    let folder = tempfile::tempdir().unwrap();
    // No test uses this port, and nothing listens there.
    let seed = "consul:http://127.0.0.1:1/raft";
    let text = format!("[[clusters]]\nname = \"real\"\nkind = \"agent\"\nseeds = [\"{seed}\"]\n");
    let config = folder.path().join("quorate.toml");
    std::fs::write(&config, text).unwrap();
    let checked = quorate(&["check", "--config", &config.display().to_string()]);
    let printed = String::from_utf8(checked.stdout).unwrap();
    let lines: Vec<&str> = printed.lines().collect();
    assert_eq!(checked.status.code(), Some(1), "{printed}");
    let [user, line, hint, "1 problem found."] = lines.as_slice() else {
        panic!("{printed}")
    };
    assert!(user.starts_with("ok    service  Checked as"), "{user}");
    let expected = format!("FAIL  real  connection-refused: Cannot discover members with {seed}");
    assert!(line.starts_with(&expected), "{line}");
    assert!(hint.starts_with("      "), "{hint}");
}
