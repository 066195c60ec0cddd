//! Kills the server during changes, at any step between intent and outcome. The simulated clusters count what
//! happened; Quorate's own reports are never trusted.

mod simulated_cluster;
mod tally;

use std::{
    path::Path,
    process::{Child, Command, Stdio},
    sync::Arc,
    time::Duration,
};

use quorate_control::Control;
use quorate_model::audit::{Entry, EntryKind, Filter};
use quorate_test_base::wait;
use quorate_test_console::console::client;
use quorate_test_support::seed;
use serde_json::{Value, json};
use tokio::sync::Notify;

use self::{
    simulated_cluster::StandInCluster,
    tally::{Tally, tally_outcomes},
};

const CLUSTERS: usize = 6;
/// Kills between two waits for all open changes to finish.
const KILLS_PER_CHECK: u32 = 8;
/// Generous, for slow and busy machines.
const TIMEOUT: Duration = Duration::from_secs(120);

/// The point in a request at which the server is killed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum KillPoint {
    /// This many milliseconds after the changes were requested.
    After(u64),
    /// The request has arrived and is never carried out.
    Arrived,
    /// It is carried out but not answered.
    CarriedOut,
    /// This many milliseconds after the response.
    Answered(u64),
}

/// Pseudo-random numbers that are the same in each run.
struct PseudoRandom(u64);

impl PseudoRandom {
    fn below(&mut self, limit: u64) -> u64 {
        self.0 ^= self.0 << 13;
        self.0 ^= self.0 >> 7;
        self.0 ^= self.0 << 17;
        self.0 % limit
    }

    fn kill_point(&mut self) -> KillPoint {
        match self.below(8) {
            0 => KillPoint::Arrived,
            1 => KillPoint::CarriedOut,
            2 => KillPoint::Answered(self.below(150)),
            _ => KillPoint::After(self.below(1_000)),
        }
    }
}

struct ServerProcess(Child);

impl Drop for ServerProcess {
    fn drop(&mut self) {
        // Unlike a regular stop, this writes nothing more.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

struct KillTest {
    directory: tempfile::TempDir,
    config: String,
    token: String,
    simulated_clusters: Vec<Arc<StandInCluster>>,
    die: Arc<Notify>,
    /// Ids of changes that the server has acknowledged.
    acknowledged: Vec<String>,
}

impl KillTest {
    async fn start() -> Self {
        let directory = tempfile::tempdir().unwrap();
        let die = Arc::new(Notify::new());
        let mut simulated_clusters = Vec::new();
        for number in 1..=CLUSTERS {
            simulated_clusters
                .push(StandInCluster::start(format!("c{number}"), Arc::clone(&die)).await);
        }
        let data = directory.path().join("data").display().to_string();
        let mut text = format!("[server]\nlisten = \"127.0.0.1:0\"\ndata_dir = {data:?}\n");
        for simulated in &simulated_clusters {
            let address = &simulated.addresses[0];
            text.push_str(&format!(
                "[[clusters]]\nname = {:?}\nkind = \"agent\"\nseeds = [{address:?}]\n",
                simulated.name
            ));
        }
        let config = directory.path().join("quorate.toml").display().to_string();
        std::fs::write(&config, text).unwrap();
        let made = quorate(&[
            "token", "create", "ops", "--role", "admin", "--config", &config,
        ]);
        Self {
            token: made.lines().last().unwrap().to_owned(),
            directory,
            config,
            simulated_clusters,
            die,
            acknowledged: Vec::new(),
        }
    }

    fn data(&self) -> std::path::PathBuf {
        self.directory.path().join("data")
    }

    async fn serve(&self) -> (ServerProcess, String) {
        let address = self.data().join("address");
        let _absent = std::fs::remove_file(&address);
        let mut command = Command::new(env!("CARGO_BIN_EXE_quorate"));
        command.args(["serve", "--config", &self.config]);
        command
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .stdin(Stdio::null());
        let served = ServerProcess(command.spawn().unwrap());
        let base = wait::for_some("the console is ready", wait::within(TIMEOUT), async || {
            let base = std::fs::read_to_string(&address).ok()?;
            let ready = client().get(format!("{base}readyz")).send().await.ok()?;
            (ready.status() == 200).then_some(base)
        })
        .await;
        (served, base)
    }

    /// Requests a change of each cluster at the same time; clusters with an open change reject it.
    async fn request_changes(&mut self, base: &str, most: Duration) {
        let asking = self.simulated_clusters.iter().map(|simulated| {
            let token = self.token.clone();
            let base = base.to_owned();
            let name = simulated.name.clone();
            tokio::spawn(async move { request_change(&base, &token, &name).await })
        });
        let asking: Vec<_> = asking.collect();
        let end = tokio::time::Instant::now() + most;
        for mut task in asking {
            match tokio::time::timeout_at(end, &mut task).await {
                Ok(done) => self.acknowledged.extend(done.unwrap()),
                Err(_late) => task.abort(),
            }
        }
    }

    /// Changes only one cluster, which has no open change, and waits until its request arrives.
    async fn kill_during_one_change(&mut self, kill_point: KillPoint, chosen: usize) {
        let (served, base) = self.serve().await;
        let simulated = &self.simulated_clusters[chosen];
        *simulated.kill_point.lock().unwrap() = Some(kill_point);
        let id = wait::for_some(
            "the change is accepted",
            wait::within(TIMEOUT),
            async || request_change(&base, &self.token, &simulated.name).await,
        )
        .await;
        let arrived = tokio::time::timeout(TIMEOUT, self.die.notified()).await;
        drop(served);
        assert!(arrived.is_ok(), "never: {kill_point:?}");
        *simulated.kill_point.lock().unwrap() = None;
        self.acknowledged.push(id);
    }

    /// One cluster's request triggers the kill; the other requests are at any step.
    async fn kill_at(&mut self, kill_point: KillPoint, chosen: usize) {
        let (served, base) = self.serve().await;
        // Waits until the clusters are known; one with an open change rejects another.
        wait::for_some("a cluster is known", wait::within(TIMEOUT), async || {
            preview(&base, &self.token, &self.simulated_clusters[0].name).await
        })
        .await;
        *self.simulated_clusters[chosen].kill_point.lock().unwrap() = Some(kill_point);
        let die = Arc::clone(&self.die);
        let (most, signal) = match kill_point {
            KillPoint::After(after) => (Duration::from_millis(after), None),
            _ => (Duration::from_secs(2), Some(die)),
        };
        let killer = tokio::spawn(async move {
            let mut served = served;
            match signal {
                // If every cluster rejects the change, no request arrives.
                Some(signal) => {
                    let _nothing = tokio::time::timeout(most, signal.notified()).await;
                }
                None => tokio::time::sleep(most).await,
            }
            if let KillPoint::Answered(after) = kill_point {
                tokio::time::sleep(Duration::from_millis(after)).await;
            }
            served.0.kill().unwrap();
            drop(served);
        });
        self.request_changes(&base, Duration::from_secs(10)).await;
        killer.await.unwrap();
        *self.simulated_clusters[chosen].kill_point.lock().unwrap() = None;
    }

    /// Runs the server until no change is open.
    async fn finish_open_changes(&self) {
        let (_served, _base) = self.serve().await;
        let limit = wait::within(TIMEOUT);
        wait::for_some("every intent has its outcome", limit, async || {
            tokio::time::sleep(Duration::from_millis(400)).await;
            let entries = entries(&self.data()).await;
            open(&entries).is_empty().then_some(())
        })
        .await;
    }
}

/// The id of the change, if it was acknowledged.
async fn request_change(base: &str, token: &str, cluster: &str) -> Option<String> {
    let (to, fingerprint) = preview(base, token, cluster).await?;
    let body = json!({ "action": "transfer", "member": to, "fingerprint": fingerprint,
                       "reason": "somebody pulls the plug" });
    let url = format!("{base}api/v1/clusters/{cluster}/changes");
    let request = client().post(url).bearer_auth(token).json(&body);
    let answer = request.send().await.ok()?;
    if answer.status() != 202 {
        return None;
    }
    let change: Value = answer.json().await.ok()?;
    Some(change["id"].as_str().unwrap().to_owned())
}

/// A valid target for leadership: it moves back and forth.
async fn preview(base: &str, token: &str, cluster: &str) -> Option<(&'static str, String)> {
    for to in ["n2", "n1"] {
        let url = format!("{base}api/v1/clusters/{cluster}/preview");
        let body = json!({ "action": "transfer", "member": to });
        let request = client().post(url).bearer_auth(token).json(&body);
        let preview: Value = request.send().await.ok()?.json().await.ok()?;
        let leader = preview["before"]["leader"].as_str()?;
        if leader != to {
            return Some((to, preview["fingerprint"].as_str()?.to_owned()));
        }
    }
    None
}

fn quorate(arguments: &[&str]) -> String {
    let mut command = Command::new(env!("CARGO_BIN_EXE_quorate"));
    let output = command.args(arguments).output().unwrap();
    let text = String::from_utf8_lossy(&output.stdout).into_owned();
    assert!(output.status.success(), "{text}{output:?}");
    text
}

/// All entries; fails if a number is missing.
async fn entries(data: &Path) -> Vec<Entry> {
    let control = Control::offline(data.to_owned()).await.unwrap();
    let actor = control.access.command_line_operator();
    let mut entries: Vec<Entry> = Vec::new();
    loop {
        let after = u64::try_from(entries.len()).unwrap();
        let page = control
            .audit_log
            .entries(&actor, &Filter::default(), after, 1_000)
            .await;
        let page = page.unwrap();
        for (expected, entry) in (after + 1..).zip(&page.items) {
            assert_eq!(entry.seq, expected, "no number is missing");
        }
        entries.extend(page.items);
        if page.next.is_none() {
            return entries;
        }
    }
}

fn open(entries: &[Entry]) -> Vec<u64> {
    let answered = |seq: u64| entries.iter().any(|entry| entry.intent_seq == Some(seq));
    entries
        .iter()
        .filter(|entry| entry.kind == EntryKind::Intent && !answered(entry.seq))
        .map(|entry| entry.seq)
        .collect()
}

/// `kills` is a multiple of [`KILLS_PER_CHECK`].
async fn kill_during_changes(kills: u32) {
    let mut random = PseudoRandom(seed() | 1);
    let mut kill_test = KillTest::start().await;
    let mut tally = Tally::default();
    // The first kills cover each step once, and start with the one that takes longest to resolve.
    let steps = [
        KillPoint::Arrived,
        KillPoint::CarriedOut,
        KillPoint::Answered(0),
    ];
    let mut steps = steps.into_iter().enumerate();
    for kill in 1..=kills {
        if let Some((chosen, step)) = steps.next() {
            kill_test.kill_during_one_change(step, chosen).await;
        } else {
            let chosen = usize::try_from(random.below(CLUSTERS.try_into().unwrap())).unwrap();
            kill_test.kill_at(random.kill_point(), chosen).await;
        }
        if kill % KILLS_PER_CHECK == 0 {
            kill_test.finish_open_changes().await;
            let output = quorate(&["audit", "verify", &kill_test.data().display().to_string()]);
            assert!(output.contains("complete, in order, unchanged"), "{output}");
            tally = tally_outcomes(&kill_test, &entries(&kill_test.data()).await);
        }
    }
    eprintln!(
        "{kills} kills: {tally:?}, {} acknowledged",
        kill_test.acknowledged.len()
    );
    assert!(tally.carried_out >= 2 && tally.requests > tally.carried_out);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "soak"]
async fn soak_killed_server_reports_outcome_of_open_changes() {
    kill_during_changes(200).await;
}

mod full {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn killed_server_reports_outcome_of_open_changes() {
        kill_during_changes(KILLS_PER_CHECK).await;
    }
}
