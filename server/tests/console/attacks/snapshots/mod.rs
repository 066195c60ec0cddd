//! Attacks on snapshots, with two simulated clusters and folders as storages.

mod encryption;
mod inventory;
mod origin;
mod retention;
mod scope;

use std::{
    fs,
    path::{Path, PathBuf},
    process::{Command, Output},
    time::Duration,
};

use quorate::configuration::Configuration;
use quorate_control::{ClusterSetup, PollIntervals};
use quorate_model::{AccessRole, CopyState, Grant};
use quorate_simulated::SimulatedCluster;
use quorate_test_base::wait;
use quorate_test_console::console::{ConsoleParts, Running, json as body_of, watching::Console};
use reqwest::Response;
use serde_json::{Value, json};

use crate::program::{CLUSTER, Site};

const OTHER_CLUSTER: &str = "other";
/// How each snapshot of a simulated cluster begins.
const PLAIN_TEXT: &[u8] = b"simulated snapshot at index";

/// A storage, and a schedule of the same name that uses it. `more` belongs to the schedule.
fn scheduled_storage(name: &str, more: &str) -> String {
    format!(
        "[[storage]]\nname = {name:?}\nurl = \"file://DIR/{name}\"\n\
         [[snapshots.schedules]]\nname = {name:?}\nclusters = [{CLUSTER:?}]\n\
         cron = \"0 0 1 * *\"\nstorage = [{name:?}]\nallow_unencrypted = true\n{more}\n"
    )
}

/// What outlives a server: its files, the storages `backups` and `second`, and the cluster.
struct Machine {
    site: Site,
    /// The part of the configuration that never changes.
    base: String,
    cluster: SimulatedCluster,
}

impl Machine {
    fn new() -> Self {
        let site = Site::new(&format!(
            "[[clusters]]\nname = {OTHER_CLUSTER:?}\nkind = \"simulated\"\nseeds = [\"simulated:1:0\"]\n"
        ));
        let machine = Self {
            base: fs::read_to_string(site.configuration()).unwrap(),
            site,
            cluster: SimulatedCluster::healthy(3, 1),
        };
        for storage in ["backups", "second"] {
            fs::create_dir(machine.path(storage)).unwrap();
        }
        machine
    }

    fn path(&self, name: &str) -> PathBuf {
        self.site.data().with_file_name(name)
    }

    /// An object of the first cluster in `backups`.
    fn object(&self, id: &str, ending: &str) -> PathBuf {
        self.path(&format!("backups/snapshots/{CLUSTER}/{id}.{ending}"))
    }

    /// The IDs of the first cluster's snapshots in `backups`, oldest first.
    fn stored(&self) -> Vec<String> {
        snapshot_ids(&self.path(&format!("backups/snapshots/{CLUSTER}")))
    }

    /// The same for the data directory.
    fn local(&self) -> Vec<String> {
        snapshot_ids(&self.site.data().join("snapshots"))
    }

    /// Replaces the rest of the configuration. `DIR` in it is the folder of the storages.
    fn configure(&self, text: &str) -> Configuration {
        let data = self.site.data();
        let folder = data.parent().unwrap().display().to_string();
        let text = format!("{}{}", self.base, text.replace("DIR", &folder));
        fs::write(self.site.configuration(), text).unwrap();
        Configuration::read(&self.site.configuration()).unwrap()
    }

    /// Starts a server in this process, so that its schedules can be made due.
    async fn start(&self, text: &str) -> SnapshotServer {
        let configuration = self.configure(text);
        let unused = tempfile::tempdir().unwrap();
        let running = Running::on(
            ConsoleParts {
                data: unused,
                cluster: self.cluster.clone(),
            },
            |settings| {
                let mut registration = settings.clusters[0].registration.clone();
                registration.name = OTHER_CLUSTER.into();
                settings.clusters.push(ClusterSetup {
                    registration,
                    driver: SimulatedCluster::healthy(1, 0).driver(),
                    seeds: Vec::new(),
                    join_allowed: Vec::new(),
                    polling: PollIntervals::default(),
                });
                settings.data_dir = configuration.data_dir;
                settings.storage = configuration.storage;
                settings.schedules = configuration.schedules;
                settings.snapshots = configuration.snapshots;
            },
        )
        .await;
        let admin = create_token(&running, Grant::everywhere(AccessRole::Admin)).await;
        let server = SnapshotServer {
            console: Console { running, admin },
            lock: self.site.data().join("quorate.lock"),
        };
        server.take_inventory().await;
        server
    }

    /// A command with this machine's configuration.
    fn command(&self, arguments: &[&str]) -> Command {
        quorate(&self.site.configuration(), arguments)
    }
}

fn snapshot_ids(folder: &Path) -> Vec<String> {
    let ids = fs::read_dir(folder).unwrap().filter_map(|entry| {
        let name = entry.unwrap().file_name().into_string().unwrap();
        let id = name.trim_end_matches(".age").strip_suffix(".snap")?;
        Some(id.trim_start_matches(&format!("{CLUSTER}-")).to_owned())
    });
    let mut ids: Vec<String> = ids.collect();
    ids.sort();
    ids
}

fn quorate(configuration: &Path, arguments: &[&str]) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_quorate"));
    command.args(arguments).arg("--config").arg(configuration);
    command
}

/// The output of a command that must succeed.
fn run(command: &mut Command) -> String {
    let output = command.output().unwrap();
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap().trim().to_owned()
}

/// The file that `snapshot fetch` has written, and all that it printed. The command always fails in the end,
/// because a simulated snapshot has the format of no backend.
fn fetch(configuration: &Path, arguments: &[&str]) -> (Option<Vec<u8>>, String) {
    let folder = tempfile::tempdir().unwrap();
    let out = folder.path().join("out");
    let mut command = quorate(configuration, &["snapshot", "fetch", "--cluster", CLUSTER]);
    command.args(arguments).arg("--out").arg(&out);
    let Output { stdout, stderr, .. } = command.output().unwrap();
    let printed = String::from_utf8([stdout, stderr].concat()).unwrap();
    (fs::read(out).ok(), printed)
}

async fn create_token(running: &Running, grant: Grant) -> String {
    let actor = running.control.access.command_line_operator();
    let name = format!("token-{}", rand::random::<u32>());
    let life = Duration::from_secs(3_600);
    let accounts = &running.control.accounts;
    let made = accounts.create_token(&actor, &name, vec![grant], life);
    made.await.unwrap().1.reveal().to_owned()
}

struct SnapshotServer {
    console: Console,
    lock: PathBuf,
}

impl SnapshotServer {
    /// Returns when the data directory is free.
    async fn stop(self) {
        self.console.running.stop().await;
        let lock = fs::File::open(self.lock).unwrap();
        wait::until("the data directory is free", wait::DEFAULT, async || {
            lock.try_lock().is_ok()
        })
        .await;
    }

    async fn take_inventory(&self) {
        let snapshots = &self.console.running.control.snapshots;
        snapshots.take_inventory_for_tests().await;
    }

    async fn post(&self, token: &str, path: &str, body: &Value) -> Response {
        let request = self.console.running.call("POST", &format!("/api/v1{path}"));
        request.bearer_auth(token).json(body).send().await.unwrap()
    }

    /// Requests a snapshot. Without `storage`, it goes to the storages of the cluster's schedules.
    async fn request(&self, token: &str, cluster: &str, storage: Option<&str>) -> Response {
        let path = format!("/clusters/{cluster}");
        wait::until("the cluster has a leader", wait::DEFAULT, async || {
            self.console.get(&path).await["leader"]["status"] == "agreed"
        })
        .await;
        let mut body = json!({ "action": "snapshot" });
        let preview = self.post(token, &format!("{path}/preview"), &body).await;
        body["fingerprint"] = body_of(preview).await["fingerprint"].clone();
        body["reason"] = json!("a test");
        if let Some(storage) = storage {
            body["storage"] = json!([storage]);
        }
        self.post(token, &format!("{path}/changes"), &body).await
    }

    /// Like [`Self::request`], but waits for the snapshot and returns its ID.
    async fn take_as(&self, token: &str, cluster: &str, storage: Option<&str>) -> String {
        let change = body_of(self.request(token, cluster, storage).await).await;
        let id = change["id"].as_str().unwrap_or_else(|| panic!("{change}"));
        self.wait_for_retention(id).await;
        id.to_owned()
    }

    async fn take(&self) -> String {
        self.take_as(&self.console.admin, CLUSTER, None).await
    }

    /// Lets the only schedule take a snapshot, and returns its ID.
    async fn take_scheduled(&self) -> String {
        let before = self.snapshots().await.len();
        // The end of the previous run may still mark the schedule as done.
        wait::until("the schedule runs", wait::DEFAULT, async || {
            let has_run = self.snapshots().await.len() > before;
            if !has_run {
                let schedules = &self.console.running.control.schedules;
                schedules.make_due_for_tests().await;
                tokio::time::sleep(Duration::from_millis(200)).await;
            }
            has_run
        })
        .await;
        let snapshot = self.snapshots().await.pop().unwrap();
        assert!(snapshot["schedule"].is_string(), "{snapshot}");
        let id = snapshot["id"].as_str().unwrap();
        self.wait_for_retention(id).await;
        id.to_owned()
    }

    /// Waits for a snapshot, and for the deletions that follow it in the background.
    async fn wait_for_retention(&self, id: &str) {
        let change = self.console.end(id).await;
        assert_eq!(change["state"], "succeeded", "{change}");
        let control = &self.console.running.control;
        let operator = control.access.command_line_operator();
        wait::until("the storages are listed", wait::DEFAULT, async || {
            let snapshot = control.snapshots.get(&operator, id).await.unwrap();
            snapshot
                .copies
                .iter()
                .all(|copy| copy.state != CopyState::Stored || copy.fingerprint.is_some())
        })
        .await;
        // It waits for the inventory that has begun, with its deletions.
        self.take_inventory().await;
    }

    /// Those of the first cluster, oldest first.
    async fn snapshots(&self) -> Vec<Value> {
        let path = format!("/snapshots?cluster={CLUSTER}");
        let page = self.console.get(&path).await;
        let newest_first = page["items"].as_array().unwrap().iter();
        newest_first.rev().cloned().collect()
    }

    /// The state of each snapshot's first copy, oldest first.
    async fn states(&self) -> Vec<String> {
        let snapshots = self.snapshots().await;
        let states = snapshots
            .iter()
            .map(|snapshot| snapshot["copies"][0]["state"].as_str());
        states.map(|state| state.unwrap().to_owned()).collect()
    }
}
