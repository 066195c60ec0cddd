//! The data of each release, in `server/tests/released`: this version must open it, and go on with its work.

use std::{
    collections::{BTreeMap, BTreeSet},
    env, fs, io,
    path::{Path, PathBuf},
    time::Duration,
};

use quorate_audit_verify::verify::TrustedInputs;
use quorate_control::{ClusterSetup, verify_log};
use quorate_domain::approval::Rule;
use quorate_model::{
    AccessRole, ClusterName, ClusterSelector, Grant, MaintenanceState, PlanState, Policy,
    PolicyMode, Task, Verb,
};
use quorate_simulated::SimulatedCluster;
use quorate_test_base::{process, tools, wait};
use quorate_test_console::console::{CLUSTER, ConsoleParts, Running};
use quorate_test_support::fake_clock::FakeClock;
use sha2::{Digest as _, Sha256};

use super::installation::{DatabaseKind, Installation, signing_key};
use crate::{ctl::Ctl, plans::until_state};

/// Makes the generator save its result in the repository.
const SAVE_VARIABLE: &str = "QUORATE_TEST_SAVE_RELEASE";
/// The data directory, for a test that runs again with the clock of a release.
const DATA_VARIABLE: &str = "QUORATE_TEST_RELEASED_DATA";
const CHECKSUMS: &str = "checksums.txt";
/// When the data was saved, in milliseconds since 1970.
const TIME: &str = "time.txt";
const ADVICE: &str = "See \"A change to the schema\" in CONTRIBUTING.md";
const HOUR_MS: u64 = 3_600_000;

// Each kind of work has a cluster of its own, because they would hold each other back. `CLUSTER` has the plan.
const WITH_MAINTENANCE: &str = "patched";
const WITH_APPROVAL: &str = "guarded";
const WITH_POLICY: &str = "repaired";

fn all_releases() -> PathBuf {
    tools::root().join("server/tests/released")
}

fn releases() -> Vec<PathBuf> {
    let entries = fs::read_dir(all_releases()).unwrap();
    let paths = entries.map(|entry| entry.unwrap().path());
    let found: Vec<PathBuf> = paths.filter(|path| path.is_dir()).collect();
    assert!(!found.is_empty(), "no release has its data. {ADVICE}");
    found
}

/// Starts Quorate with the settings and the clusters that the data of all releases expects. Also returns the
/// cluster with the policy.
async fn start(data: &Path) -> (Running, SimulatedCluster) {
    let names = [WITH_MAINTENANCE, WITH_APPROVAL, WITH_POLICY];
    let clusters = names.map(|_| SimulatedCluster::healthy(3, 1));
    let parts = ConsoleParts {
        data: tempfile::tempdir().unwrap(),
        cluster: SimulatedCluster::healthy(3, 1),
    };
    let console = Running::on(parts, |settings| {
        settings.data_dir = data.to_owned();
        let mut polling = settings.clusters[0].polling;
        polling.idle = polling.active;
        for (name, cluster) in names.into_iter().zip(&clusters) {
            let mut registration = settings.clusters[0].registration.clone();
            registration.name = ClusterName::from(name);
            registration.policy = (name == WITH_POLICY).then(|| Policy {
                replace_after_ms: 1_000,
                ..Policy::new(PolicyMode::Automatic)
            });
            settings.clusters.push(ClusterSetup {
                registration,
                driver: cluster.driver(),
                seeds: Vec::new(),
                join_allowed: Vec::new(),
                polling,
            });
        }
        settings.approvals.rules = vec![Rule {
            selector: ClusterSelector {
                clusters: vec![WITH_APPROVAL.to_owned()],
                tags: Vec::new(),
            },
            actions: vec![Verb::Promote],
            approvals: 1,
            expires_after_ms: HOUR_MS,
            execute_within_ms: HOUR_MS,
        }];
    });
    let console = console.await;
    let operator = console.control.access.command_line_operator();
    for name in names {
        wait::until(name, wait::DEFAULT, async || {
            let view = console.control.monitor.view(&operator, name).await;
            view.unwrap().leader.member.is_some()
        })
        .await;
    }
    let [_, _, with_policy] = clusters;
    (console, with_policy)
}

async fn leave_work_open(data: &Path) {
    let (console, _) = start(data).await;
    let mut operator = console.control.access.command_line_operator();
    // It would be the name of the user who runs this.
    "command line".clone_into(&mut operator.actor.name);
    let grants = vec![Grant::everywhere(AccessRole::Admin)];
    let life = Duration::from_millis(HOUR_MS);
    let accounts = &console.control.accounts;
    let created = accounts.create_token(&operator, "requester", grants, life);
    let mut ctl = Ctl::at(&console.address);
    ctl.token = created.await.unwrap().1.reveal().to_owned();
    for (code, line) in [
        (0, format!("policy pause {WITH_POLICY}")),
        (
            0,
            format!("maintenance start {WITH_MAINTENANCE} n2 --for 2h"),
        ),
        (8, format!("promote {WITH_APPROVAL} n4 --yes")),
        (
            0,
            format!("replace {CLUSTER} n3 --with n5=10.0.0.5:7000 --yes"),
        ),
    ] {
        ctl.expect(code, &format!("{line} --reason release")).await;
    }
    until_state(&ctl, "waiting").await;
    console.stop().await;
}

async fn finish_open_work(data: &Path) {
    let (console, with_policy) = start(data).await;
    let control = &console.control;
    let operator = control.access.command_line_operator();
    let admin = Ctl::new(&console, AccessRole::Admin).await;
    let show_policy = format!("policy show {WITH_POLICY}");
    let is_paused = async || admin.json(&show_policy).await["state"] == "paused";
    wait::until("the policy is still paused", wait::DEFAULT, is_paused).await;

    let change = admin.json("changes").await["items"][0].clone();
    assert_eq!(change["state"], "awaiting_approval", "{change}");
    let approve = format!("approve {} --wait", change["id"].as_str().unwrap());
    let approver = Ctl::new(&console, AccessRole::Approver).await;
    let approved = approver.expect(0, &approve).await;
    assert!(approved.contains("Succeeded"), "{approved}");

    let maintenance = admin.open_maintenance().await[0].clone();
    assert_eq!(maintenance["state"], "active", "{maintenance}");
    let maintenance = maintenance["id"].as_str().unwrap();
    admin
        .expect(0, &format!("maintenance end {maintenance}"))
        .await;

    let id = until_state(&admin, "waiting").await;
    console.cluster.spare("n5");
    wait::until("the plan succeeds", wait::seconds(90), async || {
        let plan = control.plans.get(&operator, &id).await.unwrap();
        let has_succeeded = plan.state == PlanState::Succeeded;
        assert!(
            has_succeeded || !plan.state.is_final(),
            "{:?}",
            plan.outcome
        );
        let task = plan.current().map(|(_, step)| &step.task);
        if plan.state == PlanState::Waiting && matches!(task, Some(Task::StopNode)) {
            console.cluster.kill("n3");
        }
        has_succeeded
    })
    .await;
    assert!(console.cluster.members().contains(&("n5".to_owned(), true)));
    wait::until("the maintenance ends", wait::DEFAULT, async || {
        let found = control.maintenance.get(&operator, maintenance).await;
        found.unwrap().state == MaintenanceState::Ended
    })
    .await;

    with_policy.kill("n3");
    admin
        .expect(0, &format!("policy resume {WITH_POLICY}"))
        .await;
    let repairs = async || !with_policy.sent().is_empty();
    wait::until("the policy repairs", wait::DEFAULT, repairs).await;

    console.stop().await;
    assert!(!data.join("unreadable-rows.jsonl").exists());
    let keys = [signing_key().public().clone()];
    let trusted = TrustedInputs::of_keys(&keys);
    let report = verify_log(data, trusted).await.unwrap();
    assert!(report.is_complete(), "{report}");
}

/// Requests and tokens expire, so the work goes on a minute after its data was saved. Only a new process can get
/// another clock: `test` is the name of the caller, which runs again in that process.
async fn continue_each_release(kind: DatabaseKind, test: &str) {
    if let Some(data) = env::var_os(DATA_VARIABLE) {
        return Box::pin(finish_open_work(Path::new(&data))).await;
    }
    let expected = Installation::new(kind).await.definitions().await;
    for release in releases() {
        eprintln!("{}", release.display());
        let installation = Installation::load(kind, &release.join(kind.folder())).await;
        let saved_at = fs::read_to_string(release.join(TIME)).unwrap();
        let saved_at: i64 = saved_at.trim().parse().unwrap();
        let clock = FakeClock::ahead_by((saved_at - quorate_clock::now().unix_ms()) / 1_000 + 60);
        let mut command = process::command(env::current_exe().unwrap());
        command
            .arg(format!("upgrades::released::{test}"))
            .arg("--exact");
        command.env(DATA_VARIABLE, installation.data());
        command.envs(clock.environment());
        let output = process::succeed(command).await;
        assert!(output.contains(" 1 passed"), "{output}");

        let converted = BTreeSet::from_iter(installation.definitions().await);
        let new = BTreeSet::from_iter(expected.iter().cloned());
        let different: Vec<&String> = converted.symmetric_difference(&new).collect();
        assert!(
            different.is_empty(),
            "an upgraded database differs from a new one. {ADVICE}\n{different:#?}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn work_continues_on_sqlite() {
    continue_each_release(DatabaseKind::Sqlite, "work_continues_on_sqlite").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn work_continues_on_postgresql() {
    continue_each_release(DatabaseKind::Postgres, "work_continues_on_postgresql").await;
}

/// A line for each migration and each file of samples of this version, and for each dump of `release`.
async fn checksums(release: &Path) -> BTreeSet<String> {
    let installation = Installation::new(DatabaseKind::Sqlite).await;
    let mut lines = BTreeSet::from_iter(installation.migrations().await);
    for (base, folder) in [
        (tools::root(), "server/audit-log/samples"),
        (tools::root(), "server/control/samples"),
        (release, DatabaseKind::Sqlite.folder()),
        (release, DatabaseKind::Postgres.folder()),
    ] {
        for entry in fs::read_dir(base.join(folder)).unwrap() {
            let entry = entry.unwrap();
            let digest = Sha256::digest(fs::read(entry.path()).unwrap());
            let name = entry.file_name().into_string().unwrap();
            lines.insert(format!("{digest:x}  {folder}/{name}"));
        }
    }
    lines
}

#[tokio::test(flavor = "multi_thread")]
async fn released_migrations_and_samples_are_unchanged() {
    for release in releases() {
        let present = checksums(&release).await;
        let frozen = fs::read_to_string(release.join(CHECKSUMS)).unwrap();
        let changed = frozen.lines().filter(|line| !present.contains(*line));
        let changed: Vec<&str> = changed
            .map(|line| line.split_once("  ").unwrap().1)
            .collect();
        assert!(
            changed.is_empty(),
            "The release {} has frozen these, but they were edited or removed: {changed:#?}\n\
             Undo that, and add a migration or a new version of the document. {ADVICE}",
            release.file_name().unwrap().to_string_lossy()
        );
    }
}

/// Fails if the folder `release` exists.
async fn save(release: &Path, files: &BTreeMap<PathBuf, String>) -> io::Result<()> {
    fs::create_dir(release)?;
    for (name, text) in files {
        let file = release.join(name);
        fs::create_dir_all(file.parent().unwrap())?;
        fs::write(file, text)?;
    }
    let lines = Vec::from_iter(checksums(release).await);
    fs::write(release.join(CHECKSUMS), format!("{}\n", lines.join("\n")))
}

/// It also runs between releases, so that it still works at the next one.
#[tokio::test(flavor = "multi_thread")]
async fn generates_data_of_this_version() {
    let mut files = BTreeMap::new();
    for kind in [DatabaseKind::Postgres, DatabaseKind::Sqlite] {
        let installation = Installation::new(kind).await;
        Box::pin(leave_work_open(&installation.data())).await;
        for (name, text) in installation.dump().await {
            files.insert(Path::new(kind.folder()).join(name), text);
        }
    }
    let now = quorate_clock::now().unix_ms();
    files.insert(PathBuf::from(TIME), format!("{now}\n"));

    let elsewhere = tempfile::tempdir().unwrap();
    let folder = match env::var_os(SAVE_VARIABLE) {
        Some(_) => all_releases(),
        None => elsewhere.path().to_owned(),
    };
    let release = folder.join(env!("CARGO_PKG_VERSION"));
    if let Err(error) = save(&release, &files).await {
        let release = release.display();
        panic!("cannot create {release}: {error}. The data of a release is never replaced");
    }
    let again = save(&release, &files).await;
    assert_eq!(again.unwrap_err().kind(), io::ErrorKind::AlreadyExists);
}
