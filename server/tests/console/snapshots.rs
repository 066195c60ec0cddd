//! Storages and snapshot schedules: their configuration, and the commands of `quorate ctl`.

use std::{path::Path, process::Command};

use quorate::configuration::Configuration;
use quorate_model::AccessRole;
use quorate_test_base::wait;
use quorate_test_console::{
    console::{Form as _, Running, json},
    object_storage::store_snapshot,
};

const STORAGE: &str = "[[storage]]\nname = \"local\"\nurl = \"file:///srv/backups\"\n";
const SCHEDULE: &str = "[[snapshots.schedules]]\nname = \"nightly\"\nclusters = [\"sim\"]\n\
    cron = \"30 2 * * *\"\ntime_zone = \"Europe/Berlin\"\nstorage = [\"local\"]\n\
    keep = { last = 4, monthly = 12 }\nrestore_test_within = \"8d\"\nallow_unencrypted = true\n";
const RESTORE_TESTS: &str = "/api/v1/clusters/sim/restore-tests";

fn parse(text: &str) -> Result<Configuration, Vec<String>> {
    let cluster = "[[clusters]]\nname = \"sim\"\nkind = \"simulated\"\n";
    Configuration::parse(&format!("{text}{cluster}"), []).map_err(|error| error.messages)
}

#[test]
fn schedule_errors_name_key_and_expected_value() {
    let valid = format!("{STORAGE}{SCHEDULE}");
    let schedule = &parse(&valid).unwrap().schedules[0];
    assert_eq!(schedule.keep.unwrap().monthly, 12);
    assert_eq!(schedule.timing.time_zone(), "Europe/Berlin");
    assert_eq!(schedule.restore_test_within_ms, Some(8 * 24 * 3_600_000));
    for (was, is, expected) in [
        ("file:///srv", "ftp://host", "storage[0].url: expected"),
        (
            "file:///srv",
            "s3://key:secret@host",
            "storage[0].url: expected",
        ),
        (
            "file:///srv",
            "s3://:secret@host",
            "storage[0].url: expected",
        ),
        (
            "\"local\"]",
            "\"other\"]",
            "snapshots.schedules[0].storage: there is no",
        ),
        (
            "[\"sim\"]",
            "[\"sin\"]",
            "snapshots.schedules[0].clusters: there is no",
        ),
        (
            "[\"sim\"]",
            "[]",
            "snapshots.schedules[0].clusters: is empty",
        ),
        (
            "8d",
            "0s",
            "snapshots.schedules[0].restore_test_within: expected",
        ),
        ("30 2", "30 25", "snapshots.schedules[0].cron: expected"),
        (
            "/Berlin",
            "/Bern",
            "snapshots.schedules[0].time_zone: expected",
        ),
        (
            "last = 4, monthly = 12",
            "last = 0",
            "snapshots.schedules[0].keep: expected",
        ),
        (
            "last = 4",
            "yearly = 4",
            "snapshots.schedules[0].keep.yearly: unknown key",
        ),
    ] {
        let errors = parse(&valid.replace(was, is)).unwrap_err();
        let is_named = errors.iter().any(|line| line.starts_with(expected));
        assert!(is_named, "{is}: {errors:?}");
    }
    let secret = "encrypt_to = [\"AGE-SECRET-KEY-1QQQ\"]\n";
    let errors = parse(&format!("{valid}{secret}")).unwrap_err().join("\n");
    assert!(errors.contains("encrypt_to: expected"), "{errors}");
    assert!(!errors.contains("1QQQ"), "{errors}");
}

#[tokio::test(flavor = "multi_thread")]
async fn fetch_ignores_missing_and_damaged_copies() {
    let folder = tempfile::tempdir().unwrap();
    let file = |name: &str| folder.path().join(name);
    let block = |name: &str| {
        let url = file(name).display().to_string();
        format!("[[storage]]\nname = \"{name}\"\nurl = \"file://{url}\"\n")
    };
    let text = ["missing", "damaged", "good"].map(block).concat();
    std::fs::write(file("recovery.toml"), &text).unwrap();
    std::fs::write(file("original"), "a snapshot").unwrap();
    for settings in &parse(&text).unwrap().storage[1..] {
        std::fs::create_dir(file(&settings.name)).unwrap();
        let storage = settings.connect().unwrap();
        store_snapshot(&storage, "blue", "1", &file("original")).await;
    }
    std::fs::write(file("damaged/snapshots/blue/1.snap"), "b snapshot").unwrap();
    let mut fetch = Command::new(env!("CARGO_BIN_EXE_quorate"));
    fetch.args(["snapshot", "fetch", "1", "--no-key", "--config"]);
    fetch
        .arg(file("recovery.toml"))
        .arg("--out")
        .arg(file("out"));
    // The content is no snapshot of a backend, which is reported afterwards.
    let output = fetch.output().unwrap();
    let fetched = std::fs::read_to_string(file("out"));
    assert_eq!(fetched.unwrap(), "a snapshot", "{output:?}");
}

/// With the schedule `nightly`, which stores snapshots in `folder`.
async fn scheduled(folder: &Path) -> Running {
    let text = format!("{STORAGE}{SCHEDULE}");
    let text = text.replace("/srv/backups", &folder.display().to_string());
    let configuration = parse(&text).unwrap();
    Running::with(|settings| {
        settings.storage = configuration.storage;
        settings.schedules = configuration.schedules;
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn button_on_page_runs_schedule() {
    let folder = tempfile::tempdir().unwrap();
    let console = scheduled(folder.path()).await;
    let cookie = console.session(AccessRole::Operator).await;
    let button = console.post("/snapshots/schedules/nightly");
    let button = button.header("cookie", cookie).form(&[("action", "run")]);
    assert_eq!(button.send().await.unwrap().status(), 303);
    let token = console.token(AccessRole::Viewer).await;
    wait::until("the snapshot is stored", wait::DEFAULT, async || {
        let snapshots = console.get("/api/v1/snapshots").bearer_auth(&token);
        let snapshots = json(snapshots.send().await.unwrap()).await;
        snapshots["items"][0]["copies"][0]["state"] == "stored"
    })
    .await;
    console.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn ctl_runs_schedule_and_shows_where_snapshots_are() {
    let folder = tempfile::tempdir().unwrap();
    let console = scheduled(folder.path()).await;
    let token = console.token(AccessRole::Operator).await;
    let ctl = |arguments: &'static [&'static str]| {
        let mut command = Command::new(env!("CARGO_BIN_EXE_quorate"));
        command.arg("ctl").args(arguments);
        command.env("QUORATE_URL", &console.address);
        command.env("QUORATE_TOKEN", &token);
        async move {
            let output = tokio::task::spawn_blocking(move || command.output().unwrap());
            let output = output.await.unwrap();
            let errors = String::from_utf8_lossy(&output.stderr).into_owned();
            assert!(output.status.success(), "{arguments:?}: {errors}");
            String::from_utf8(output.stdout).unwrap()
        }
    };
    let ended = ctl(&[
        "schedule", "run", "nightly", "--reason", "a test", "--yes", "--wait",
    ])
    .await;
    assert!(ended.starts_with("sim: change "), "{ended}");
    assert!(ended.contains("Stored in local."), "{ended}");
    assert_eq!(ended.matches("change ").count(), 1, "{ended}");
    let snapshots = console.get("/api/v1/snapshots").bearer_auth(&token);
    let snapshots = json(snapshots.send().await.unwrap()).await;
    let result = serde_json::json!({
        "snapshot": snapshots["items"][0]["id"], "passed": true, "level": "decrypts", "text": "It decrypts.",
    });
    let report = console
        .post(RESTORE_TESTS)
        .bearer_auth(&token)
        .json(&result);
    assert_eq!(report.send().await.unwrap().status(), 201);
    let listed = ctl(&["snapshots", "sim"]).await;
    assert!(listed.contains("server, local  yes"), "{listed}");
    assert!(listed.contains("  decrypts  "), "{listed}");
    let preview = ctl(&["schedule", "pause", "nightly", "--dry-run"]).await;
    assert!(
        preview.contains("nightly") && !preview.contains("paused"),
        "{preview}"
    );
    let paused = ctl(&["schedule", "pause", "nightly", "--reason", "a full disk"]).await;
    let admin = console.token(AccessRole::Admin).await;
    let audit = console.get("/api/v1/audit?limit=1000").bearer_auth(admin);
    let audit = json(audit.send().await.unwrap()).await.to_string();
    assert!(audit.contains("a full disk"), "{audit}");
    assert_eq!(paused, "nightly: paused\n");
    let schedules = ctl(&["schedules"]).await;
    let expected = "SCHEDULE  CRON        TIME ZONE      NEXT    STORAGE  CLUSTERS\n\
                    nightly   30 2 * * *  Europe/Berlin  paused  local    sim\n";
    assert_eq!(schedules, expected);
    let taken = ctl(&[
        "snapshot",
        "sim",
        "--storage",
        "local",
        "--reason",
        "a test",
        "--yes",
        "--wait",
    ]);
    assert!(taken.await.contains("Stored in local."));
    console.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn failed_restore_test_shows_in_rest_metrics_and_page() {
    let console = Running::start().await;
    let token = console.token(AccessRole::Maintainer).await;
    let report = async |failure: &str| {
        let result = serde_json::json!({
            "passed": false, "failure": failure, "text": "<b>No</b> snapshot.", "seconds": 0.2,
        });
        let request = console.post(RESTORE_TESTS).bearer_auth(&token);
        request.json(&result).send().await.unwrap().status()
    };
    assert_eq!(report("unheard-of").await, 400);
    assert_eq!(report("not-fetched").await, 201);
    let read = async |path: &str| console.get(path).bearer_auth(&token).send().await.unwrap();
    let tests = json(read(RESTORE_TESTS).await).await;
    assert_eq!(tests["items"].as_array().unwrap().len(), 1, "{tests}");
    assert_eq!(tests["items"][0]["failure"], "not-fetched");

    let cookie = console.session(AccessRole::Viewer).await;
    let page = console.get("/snapshots").header("cookie", cookie).send();
    let page = page.await.unwrap().text().await.unwrap();
    assert!(page.contains("&lt;b&gt;No&lt;/b&gt; snapshot."), "{page}");
    wait::until("the metric shows the failure", wait::DEFAULT, async || {
        // It changes with the next poll.
        read("/api/v1/clusters/sim").await;
        let metrics = read("/metrics").await.text().await.unwrap();
        metrics.contains("quorate_cluster_restore_test_failed{cluster=\"sim\"} 1")
    })
    .await;
    console.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn missing_storage_does_not_hide_snapshots_in_others() {
    let folder = tempfile::tempdir().unwrap();
    let stored = folder.path().join("snapshots/sim");
    std::fs::create_dir_all(&stored).unwrap();
    std::fs::write(stored.join("first.json"), "{}").unwrap();
    let missing = STORAGE.replace("local", "missing");
    let present = STORAGE.replace("/srv/backups", &folder.path().display().to_string());
    let file = folder.path().join("recovery.toml");
    std::fs::write(&file, missing + &present).unwrap();
    let mut list = Command::new(env!("CARGO_BIN_EXE_quorate"));
    let output = list
        .args(["snapshot", "list", "--config"])
        .arg(file)
        .output();
    let output = output.unwrap();
    assert_eq!(output.status.code(), Some(1));
    let listed = String::from_utf8_lossy(&output.stdout);
    let words: Vec<&str> = listed
        .lines()
        .skip(1)
        .flat_map(str::split_whitespace)
        .collect();
    assert_eq!(words.join(" "), "- sim - - - - DAMAGED - local first");
    assert!(String::from_utf8_lossy(&output.stderr).contains("missing"));
}

#[tokio::test(flavor = "multi_thread")]
async fn ctl_fails_if_snapshot_is_not_stored() {
    let folder = tempfile::tempdir().unwrap();
    let console = scheduled(&folder.path().join("not-mounted")).await;
    let token = console.token(AccessRole::Operator).await;
    for line in ["schedule run nightly", "snapshot sim --json"] {
        let mut command = tokio::process::Command::new(env!("CARGO_BIN_EXE_quorate"));
        command.arg("ctl").args(line.split(' '));
        command.args(["--reason", "a test", "--yes", "--wait"]);
        command.env("QUORATE_URL", &console.address);
        let output = command.env("QUORATE_TOKEN", &token).output().await.unwrap();
        let errors = String::from_utf8_lossy(&output.stderr);
        assert_eq!(output.status.code(), Some(1), "{line}: {errors}");
        assert!(errors.contains("not stored in local"), "{line}: {errors}");
    }
    console.stop().await;
}
