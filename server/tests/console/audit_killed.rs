//! Kills the server while it writes to the audit log: acknowledged entries exist afterwards, and the log
//! still matches its signatures.

use std::{
    path::Path,
    process::{Child, Command, Stdio},
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

use quorate_control::Control;
use quorate_model::audit::Filter;
use quorate_test_base::wait;
use quorate_test_console::console::client;
use serde_json::json;

/// Less than one user's share of downloads: the last one may still hold its slot.
const WRITERS: usize = 6;

fn quorate(arguments: &[&str]) -> String {
    let mut command = Command::new(env!("CARGO_BIN_EXE_quorate"));
    let output = command.args(arguments).output().unwrap();
    let text = String::from_utf8_lossy(&output.stdout).into_owned();
    assert!(output.status.success(), "{text}{output:?}");
    text
}

struct Served(Child);

impl Served {
    async fn start(config: &str, data: &Path) -> (Self, String) {
        let address = data.join("address");
        let _ = std::fs::remove_file(&address);
        let mut command = Command::new(env!("CARGO_BIN_EXE_quorate"));
        command.args(["serve", "--config", config]);
        command
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .stdin(Stdio::null());
        let served = Self(command.spawn().unwrap());
        let mut base = String::new();
        wait::until("the console is ready", wait::DEFAULT, async || {
            base = std::fs::read_to_string(&address).unwrap_or_default();
            let ready = client().get(format!("{base}readyz")).send().await;
            ready.is_ok_and(|answer| answer.status() == 200)
        })
        .await;
        (served, base)
    }
}

impl Drop for Served {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// The number of export entries, and of all entries.
async fn recorded(data: &Path) -> (u64, u64) {
    let control = Control::offline(data.to_owned()).await.unwrap();
    let actor = control.access.command_line_operator();
    let mut exports = 0;
    let mut after = 0;
    loop {
        let page = control
            .audit_log
            .entries(&actor, &Filter::default(), after, 1_000)
            .await
            .unwrap();
        for entry in &page.items {
            assert_eq!(entry.seq, after + 1, "no number is missing");
            after = entry.seq;
            exports += u64::from(entry.action == "audit_exported");
        }
        if page.next.is_none() {
            return (exports, after);
        }
    }
}

async fn kill_while_entries_are_written(rounds: u64) {
    let folder = tempfile::tempdir().unwrap();
    let data = folder.path().join("data");
    let config = folder.path().join("quorate.toml").display().to_string();
    let text = format!(
        "[server]\nlisten = \"127.0.0.1:0\"\ndata_dir = {:?}\n",
        data.display().to_string()
    );
    std::fs::write(&config, text).unwrap();
    let made = quorate(&[
        "token", "create", "auditor", "--role", "auditor", "--config", &config,
    ]);
    let token = made.lines().last().unwrap().to_owned();
    let acknowledged = Arc::new(AtomicU64::new(0));
    for round in 0..rounds {
        let (mut served, base) = Served::start(&config, &data).await;
        let before = acknowledged.load(Ordering::SeqCst);
        let writers: Vec<_> = (0..WRITERS)
            .map(|_| {
                let token = token.clone();
                let counted = Arc::clone(&acknowledged);
                let url = format!("{base}api/v1/audit/exports");
                tokio::spawn(async move {
                    let http = client();
                    let body = json!({ "format": "jsonl", "kind": "console" });
                    while let Ok(answer) =
                        http.post(&url).bearer_auth(&token).json(&body).send().await
                    {
                        assert_eq!(answer.status(), 200, "{:?}", answer.text().await);
                        counted.fetch_add(1, Ordering::SeqCst);
                        // An abandoned download would keep its slot for a moment.
                        let _cut_by_the_kill = answer.bytes().await;
                    }
                })
            })
            .collect();
        wait::until("some were acknowledged", wait::DEFAULT, async || {
            acknowledged.load(Ordering::SeqCst) >= before + 20 + 7 * (round % 5)
        })
        .await;
        served.0.kill().unwrap();
        for writer in writers {
            writer.await.unwrap();
        }
        drop(served);
        let (exports, entries) = recorded(&data).await;
        assert!(
            exports >= acknowledged.load(Ordering::SeqCst),
            "round {round}"
        );
        let output = quorate(&["audit", "verify", &data.display().to_string()]);
        assert!(output.contains("proved "), "{entries} entries: {output}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn acknowledged_entries_survive_sigkill() {
    kill_while_entries_are_written(3).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "soak"]
async fn soak_acknowledged_entries_survive_sigkill() {
    kill_while_entries_are_written(40).await;
}
