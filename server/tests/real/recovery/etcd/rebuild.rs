//! Mistakes and complications when all members are restored from a snapshot.

use std::{fs, path::Path, time::Duration};

use quorate_test_base::wait;
use quorate_test_console::console;
use quorate_test_support::etcd::Cluster;
use serde_json::{Value, json};

use super::{secured, start};
use crate::{
    plans::{machines::Etcd, site::NOTIFICATION_DELAY},
    recovery::follow::{Administrator, Backups, recovery},
};

/// A healthy cluster, and a plan that takes it back to a snapshot.
async fn start_going_back() -> Administrator<Etcd> {
    let mut admin = start(Etcd::shape()).await;
    let snapshot = admin.write_past_snapshot().await;
    let goal = recovery(json!({ "from_snapshot": snapshot }));
    admin.submit(goal).await;
    admin
}

/// Restores two members as printed. Returns the third and its script.
async fn restore_two(admin: &mut Administrator<Etcd>) -> (String, String) {
    for _ in 0..2 {
        admin.follow_to("rewrite").await;
        admin.act().await;
    }
    admin.take_over_rewrite().await
}

const REVISION_OPTIONS: &str = r#"--bump-revision "$REVISION_BUMP" --mark-compacted"#;

/// Restores all members without these parts of their scripts.
async fn restore_without(admin: &mut Administrator<Etcd>, parts: &[&str]) {
    for _ in 0..3 {
        let (_, script) = admin.take_over_rewrite().await;
        let script = parts
            .iter()
            .fold(script, |script, part| edited(&script, part, ""));
        admin.site.hooks.run(&script).await;
    }
}

fn edited(script: &str, old: &str, new: &str) -> String {
    assert!(script.contains(old), "{old}: {script}");
    script.replace(old, new)
}

/// The script checks the planned snapshot, and restores this one.
fn with_snapshot(script: &str, file: &Path) -> String {
    let other = format!("build_member {}", file.display());
    edited(script, r#"build_member "$JOB_DIR/snapshot""#, &other)
}

/// A variable at the top of a script, without quotes.
fn value<'a>(script: &'a str, name: &str) -> &'a str {
    let (_, rest) = script.split_once(&format!("\n{name}=")).expect(name);
    rest.lines().next().unwrap().trim_matches('\'')
}

async fn revision(cluster: &Cluster) -> u64 {
    let status = cluster.status("n1").await.unwrap();
    let revision = status["header"]["revision"].as_str().unwrap();
    revision.parse().unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn r10_quorate_signs_in_again_after_the_restore() {
    let machines = secured().await;
    // A token contains the Raft index of its sign-in, and a restore resets the index.
    for _ in 0..500 {
        assert_eq!(machines.cluster.put("n1", "filler", 1).await.0, 200);
    }
    machines.sign_out();
    assert_eq!(machines.cluster.put("n1", "filler", 1).await.0, 200);
    let old_token = machines.cluster.root.as_ref().unwrap().token();
    let mut admin = Administrator::start(machines, Backups::Plain).await;
    let snapshot = admin.write_past_snapshot().await;
    admin.recover(json!({ "from_snapshot": snapshot })).await;
    admin.site.wait_until_healthy().await;

    let http = console::client_builder().tls_danger_accept_invalid_certs(true);
    let http = http.timeout(Duration::from_secs(2)).build().unwrap();
    let request = http.post(format!("{}/v3/kv/range", admin.etcd().node("n1").client));
    let request = request.header("Authorization", old_token);
    let response = request.json(&json!({ "key": "AA==" })).send().await;
    let hangs = response.is_err_and(|error| error.is_timeout());
    assert!(hangs, "a token from before the restore must hang");
}

#[tokio::test(flavor = "multi_thread")]
async fn r14_restore_with_only_data_dir_stops_the_plan() {
    let mut admin = start_going_back().await;
    let options = [
        r#"--name "$MEMBER_NAME""#,
        r#"--initial-cluster "$PEERS""#,
        r#"--initial-advertise-peer-urls "$RAFT_ADDRESS""#,
        r#"--initial-cluster-token "$JOB""#,
        REVISION_OPTIONS,
    ];
    restore_without(&mut admin, &options).await;
    admin.stop_and_repeat("other members").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn r14_changed_file_fails_before_data_is_moved() {
    let mut admin = start_going_back().await;
    admin.follow_to("rewrite").await;
    let script = admin.step()["command"].as_str().unwrap().to_owned();
    let file = value(&script, "SNAPSHOT");
    let original = fs::read(file).unwrap();
    let mut changed = original.clone();
    changed[original.len() / 2] ^= 1;
    fs::write(file, changed).unwrap();

    let folder = admin.etcd().dir().to_owned();
    let data = folder.join(admin.step()["member"].as_str().unwrap());
    let database = || fs::read(data.join("member/snap/db")).unwrap();
    let entries = || fs::read_dir(&folder).unwrap().count();
    let before = (database(), entries());
    let output = admin.site.hooks.try_run(&script).await.unwrap_err();
    assert!(
        output.contains("The snapshot of this plan is not in"),
        "{output}"
    );
    assert!(before == (database(), entries()), "data was moved");
    admin.assert_stays().await;

    fs::write(file, original).unwrap();
    admin.follow_to_end("succeeded").await;
    admin.check_recovered().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn r15_member_from_another_snapshot_stops_the_plan() {
    let mut admin = start_going_back().await;
    // The members run until the administrator carries out the first step.
    let later = admin.etcd().save_snapshot("n1");
    let (_, script) = restore_two(&mut admin).await;
    let script = with_snapshot(&script, &later);
    admin.site.hooks.run(&script).await;
    admin.stop_and_repeat("revision").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn r15_member_that_starts_empty_stops_the_plan() {
    let mut admin = start_going_back().await;
    let (name, script) = restore_two(&mut admin).await;
    let cluster = admin.etcd();
    cluster.shape.options = vec![
        format!("--initial-cluster={}", value(&script, "PEERS")),
        format!("--initial-cluster-token={}", value(&script, "JOB")),
        "--initial-cluster-state=new".to_owned(),
    ];
    cluster.lose_disk(&name);
    cluster.shape.options.clear();
    admin.stop_and_repeat(&format!("revision of {name}")).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn r16_restore_without_revision_bump_stops_the_plan() {
    let mut admin = start_going_back().await;
    let before = revision(admin.etcd()).await;
    restore_without(&mut admin, &[REVISION_OPTIONS]).await;
    admin.stop_and_repeat("is too low").await;
    assert!(revision(admin.etcd()).await > before + 1_000_000);
}

#[tokio::test(flavor = "multi_thread")]
async fn r19_new_ids_cause_no_alarm_and_no_question() {
    let is_about_history = |issue: &Value| {
        let codes = ["cluster-replaced", "data-went-back", "cluster-split"];
        codes.iter().any(|code| issue["code"] == *code)
    };
    let mut admin = start_going_back().await;
    let (_, script) = restore_two(&mut admin).await;
    // The new cluster runs for longer than a notification is delayed, and is not adopted yet.
    admin.site.state().await;
    tokio::time::sleep(NOTIFICATION_DELAY * 3).await;
    admin.site.hooks.run(&script).await;
    admin.follow_to_end("succeeded").await;
    admin.check_recovered().await;

    let restored = admin.plan["recovery"]["source"].clone();
    let is_held = |snapshots: &Value| {
        snapshots["items"]
            .as_array()
            .unwrap()
            .iter()
            .any(|snapshot| snapshot["id"] == restored && snapshot["held"] == true)
    };
    let snapshots = || admin.site.get("/snapshots");
    wait::for_value("the earlier snapshot is held", 30, snapshots, is_held).await;

    admin.kill_console().await;
    let view = admin.site.wait_until_healthy().await;
    let issues = view["issues"].as_array().unwrap();
    assert!(!issues.iter().any(is_about_history), "{view:#}");
    tokio::time::sleep(NOTIFICATION_DELAY).await;
    let notified = admin.site.notified.lock().unwrap();
    assert!(!notified.iter().any(is_about_history), "{notified:#?}");
}

/// Debian keeps the data one level below `/var/lib/etcd`. After an earlier recovery, the cluster also has
/// another ID and a far higher revision than the snapshot.
#[tokio::test(flavor = "multi_thread")]
async fn restore_into_a_wrong_directory_is_no_success() {
    let mut admin = start_going_back().await;
    admin.follow_to_end("succeeded").await;
    admin.write().await;
    let goal = recovery(json!({ "from_snapshot": admin.plan["from_snapshot"] }));
    let right = "/{name}\"";
    let wrong = "/{name}/..\"";
    admin.configure(right, wrong).await;
    admin.site.wait_until_healthy().await;
    admin.site.hooks.stopped.clear();
    admin.submit(goal).await;
    for _ in 0..3 {
        admin.assert_script_fails("check", "data is not in").await;
        assert_eq!(admin.site.hooks.stopped, [""; 0]);
        assert_eq!(admin.site.confirm(&admin.plan).await.0, 200);
    }
    // The restore has the same check. Quorate must also notice it if somebody takes that out.
    restore_without(&mut admin, &["  check_directory\n"]).await;
    admin.follow_to_end("stopped").await;
    assert!(
        admin.plan["outcome"].to_string().contains("data_dir"),
        "{}",
        admin.plan
    );

    // The wrong directory has a database now.
    let again = admin.offered_plan();
    admin.site.wait_until_healthy().await;
    admin.submit(again.clone()).await;
    admin.assert_script_fails("check", "data is not in").await;
    admin.cancel().await;
    admin.configure(wrong, right).await;
    admin.site.wait_until_healthy().await;
    admin.recover(again).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn all_members_from_a_later_snapshot_stop_the_plan() {
    let mut admin = start_going_back().await;
    let later = admin.etcd().save_snapshot("n1");
    for _ in 0..3 {
        let (_, script) = admin.take_over_rewrite().await;
        let script = with_snapshot(&script, &later);
        admin.site.hooks.run(&script).await;
    }
    admin
        .stop_and_repeat("too high for the chosen snapshot")
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn second_attempt_does_not_restore_what_the_first_has_saved() {
    let mut admin = start_going_back().await;
    admin.follow_to("fetch").await;
    admin.cancel().await;
    admin.follow_to_end("cancelled").await;
    let source = admin.plan["from_snapshot"].as_str().unwrap().to_owned();
    let problem = admin
        .refusal(recovery(json!({ "from_snapshot": "latest" })))
        .await;
    assert!(problem.to_string().contains(&source), "{problem:#}");
    admin.recover(json!({ "from_snapshot": source })).await;
}
