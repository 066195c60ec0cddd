//! Upgrades with the real programs of both versions.

use std::{
    path::Path,
    process::Command,
    sync::{Arc, Mutex},
    time::Duration,
};

use quorate_test_base::{tools, wait};
use quorate_test_console::console;
use quorate_test_support::{
    etcd::{Shape, Version},
    openbao::Seal,
};
use serde_json::{Value, json};

use super::{
    machines::{Etcd, Machines, Openbao},
    site::{Restart, Site, current},
};

/// The version that a program reports, like `3.6.14`.
fn version_of(program: &Path) -> String {
    let output = Command::new(program).arg("--version").output().unwrap();
    let text = String::from_utf8(output.stdout).unwrap();
    let mut words = text
        .split_whitespace()
        .map(|word| word.trim_start_matches('v'));
    let is_version = |word: &&str| word.starts_with(|c: char| c.is_ascii_digit());
    words.find(is_version).expect(&text).to_owned()
}

/// Upgrades all members, and checks that the snapshot comes first and the leader last.
async fn upgrade<M: Machines>(site: &mut Site<M>, restart: Restart, version: &str) {
    let leader = site.state().await.leader;
    let plan = site.restart(restart, Some(version)).await;
    assert_eq!(site.hooks.stopped.last(), Some(&leader));
    let first = &plan["steps"][0];
    assert_eq!(first["task"]["task"], "snapshot", "{plan:#}");
    let snapshots = site.get("/snapshots").await;
    assert!(first["change"].is_string(), "{first:#}");
    assert_eq!(snapshots["items"][0]["change"], first["change"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn etcd_goes_back_after_downgrade_is_enabled() {
    let mut site = Site::start(Etcd::new(Version::V3_6).await).await;
    let goal = json!({ "goal": "restart", "version": "3.5", "dry_run": true });
    let refusal = site.post("/clusters/real/plans", &goal, 422).await["checks"].to_string();
    let command: Vec<&str> = refusal
        .split('`')
        .nth(1)
        .expect(&refusal)
        .split(' ')
        .collect();
    site.hooks.machines.cluster.etcdctl(&command[1..]).await;
    site.program
        .wait_for_view("real", "the converted data", |view| {
            view["downgrade_to"] == "3.5"
        })
        .await;

    site.hooks.machines.installed = Version::V3_5;
    upgrade(&mut site, Restart::Commands, "3.5").await;
    for name in site.state().await.voters {
        let status = site.hooks.machines.cluster.status(&name).await.unwrap();
        assert_eq!(
            status["version"],
            version_of(&Version::V3_5.program()),
            "{name}"
        );
    }
    assert_eq!(site.wait_until_healthy().await["downgrade_to"], Value::Null);
    site.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn etcd_is_upgraded_one_minor_version_at_a_time() {
    let mut site = Site::start(Etcd::new(Version::V3_5).await).await;
    let newest = version_of(&Version::V3_7.program());
    let skipping = json!({ "goal": "restart", "version": newest, "dry_run": true });
    let problem = site.post("/clusters/real/plans", &skipping, 422).await;
    let checks = problem["checks"].to_string();
    assert!(checks.contains("3.6"), "{problem:#}");
    for (installed, restart) in [
        (Version::V3_6, Restart::Commands),
        (Version::V3_7, Restart::Exec),
    ] {
        let version = version_of(&installed.program());
        site.hooks.machines.installed = installed;
        upgrade(&mut site, restart, &version).await;
        for name in site.state().await.voters {
            let status = site.hooks.machines.cluster.status(&name).await.unwrap();
            assert_eq!(status["version"], version, "{name}");
        }
    }
    site.finish().await;
}

/// Waits until the preview of an upgrade has this status and these words. Returns its checks.
async fn wait_for_preview(site: &Site<Etcd>, version: &str, status: u16, words: &str) -> String {
    let goal = json!({ "goal": "restart", "version": version, "dry_run": true });
    let read = || site.try_post("/clusters/real/plans", &goal);
    let holds = |(found, body): &(u16, Value)| {
        *found == status && body["checks"].to_string().contains(words)
    };
    let (_, body) = wait::for_value("the preview", 60, read, holds).await;
    body["checks"].to_string()
}

/// The first command or option in a text.
fn quoted_in(text: &str) -> &str {
    text.split('`').nth(1).expect(text)
}

fn shape_with(version: Version, option: &str) -> Shape {
    Shape {
        version,
        options: vec![option.to_owned()],
        ..Etcd::shape()
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn upgrade_from_3_4_waits_until_authentication_is_off() {
    let shape = Shape {
        version: Version::V3_4,
        ..Etcd::shape()
    };
    let mut site = Site::start(Etcd::secured(shape).await).await;
    let refusal = wait_for_preview(&site, "3.5", 422, "Authentication is on").await;
    assert_eq!(quoted_in(&refusal), "etcdctl auth disable");

    let cluster = &mut site.hooks.machines.cluster;
    let (status, response) = cluster.call("n1", "auth/disable", json!({})).await;
    assert_eq!(status, 200, "{response}");
    cluster.root = None;
    let checks = wait_for_preview(&site, "3.5", 200, "").await;
    assert!(!checks.contains("unsupported-upgrade"), "{checks}");
}

#[tokio::test(flavor = "multi_thread")]
async fn upgrade_waits_until_v2_store_is_gone() {
    let shape = shape_with(Version::V3_5, "--enable-v2=true");
    let machines = Etcd::with_shape(shape).await;
    machines.cluster.put_v2("n1", "service/db/leader").await;
    let mut site = Site::start(machines).await;
    let refusal = wait_for_preview(&site, "3.6", 422, "v2 store of etcd has data").await;

    let etcdctl = Version::V3_4.etcdctl();
    let endpoint = &site.hooks.machines.cluster.node("n1").client;
    let program = format!("'{}' --endpoints={endpoint}", etcdctl.display());
    let delete = quoted_in(&refusal).replace("KEY", "/service");
    let delete = delete.replace("etcdctl", &program);
    site.hooks.try_run(&delete).await.unwrap();
    let refusal = wait_for_preview(&site, "3.6", 422, "The v2 API is on").await;
    let issues = site.get("/clusters/real").await["issues"].to_string();
    assert!(!issues.contains("v2-store"), "{issues}");

    site.hooks.machines.cluster.shape.options = vec![quoted_in(&refusal).to_owned()];
    site.restart(Restart::Commands, None).await;
    site.hooks.machines.cluster.shape.options.clear();
    wait_for_preview(&site, "3.6", 200, "").await;
    site.hooks.machines.installed = Version::V3_6;
    upgrade(&mut site, Restart::Commands, "3.6").await;
    site.check_writes().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn upgrade_to_3_7_waits_until_experimental_flags_are_gone() {
    const FLAG: &str = "--experimental-compaction-batch-limit";
    let shape = shape_with(Version::V3_6, &format!("{FLAG}=500"));
    let mut site = Site::start(Etcd::with_shape(shape).await).await;
    wait_for_preview(&site, "3.7", 422, FLAG).await;

    site.hooks.machines.cluster.shape.options = vec!["--compaction-batch-limit=500".to_owned()];
    site.restart(Restart::Commands, None).await;
    wait_for_preview(&site, "3.7", 200, "").await;
    site.hooks.machines.installed = Version::V3_7;
    upgrade(&mut site, Restart::Commands, "3.7").await;
    site.finish().await;
}

/// Records the version of the active node, each time that it changes.
async fn record_leader_versions(origins: Vec<String>, versions: Arc<Mutex<Vec<String>>>) {
    let http = console::client();
    for origin in origins.iter().cycle() {
        let response = http.get(format!("{origin}/v1/sys/health")).send().await;
        if let Some(active) = response.ok().filter(|response| response.status() == 200) {
            let health: Value = active.json().await.unwrap_or_default();
            let mut versions = versions.lock().unwrap();
            versions.extend(health["version"].as_str().map(str::to_owned));
            versions.dedup();
        }
        tokio::time::sleep(Duration::from_millis(30)).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn openbao_upgrade_never_returns_to_an_older_leader() {
    let old = tools::path("bao-2.6");
    let new = tools::path("bao");
    let expected = [version_of(&old), version_of(&new)];
    let machines = Openbao::new("bao", old, Seal::Shamir).await;
    let voters = machines.cluster.nodes[..3].iter();
    let origins = voters.map(|node| node.api.clone()).collect();
    let versions = Arc::new(Mutex::new(Vec::new()));
    tokio::spawn(record_leader_versions(origins, Arc::clone(&versions)));
    let mut site = Site::start(machines).await;
    site.hooks.machines.installed = new;
    upgrade(&mut site, Restart::Commands, &expected[1]).await;
    for name in site.state().await.voters {
        let (_, health) = site.hooks.machines.cluster.get(&name, "sys/health").await;
        assert_eq!(health["version"], expected[1], "{name}");
    }
    site.finish().await;
    assert_eq!(*versions.lock().unwrap(), expected);
}

#[tokio::test(flavor = "multi_thread")]
async fn crash_before_its_turn_is_no_upgrade() {
    let old = tools::path("bao-2.6");
    let new = tools::path("bao");
    let version = version_of(&new);
    let mut site = Site::start(Openbao::new("bao", old, Seal::Shamir).await).await;
    let state = site.state().await;
    let crashed = state
        .voters
        .iter()
        .find(|name| **name != state.leader)
        .unwrap();
    site.kill(crashed).await;
    let mut plan = site
        .submit(json!({ "goal": "restart", "version": version }))
        .await;
    while plan["state"] == "running" {
        plan = site.next(&plan).await;
    }
    // Its service manager starts the old program again.
    site.hooks.machines.start(crashed).await;
    tokio::time::sleep(Duration::from_secs(5)).await;
    let plan = site
        .get(&format!("/plans/{}", plan["id"].as_str().unwrap()))
        .await;
    let (position, step) = current(&plan).unwrap();
    assert!(
        step["task"]["task"] == "restart" && step["member"] == *crashed,
        "{plan:#}"
    );

    site.hooks.machines.installed = new;
    site.act(&plan).await.unwrap();
    let plan = site.next(&plan).await;
    assert_eq!(plan["steps"][position]["state"], "done", "{plan:#}");
    let (_, health) = site.hooks.machines.cluster.get(crashed, "sys/health").await;
    assert_eq!(health["version"], version);
}
