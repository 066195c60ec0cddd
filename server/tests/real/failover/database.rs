//! PostgreSQL is down for a while, or is restored from an older dump.

use std::{
    collections::BTreeSet,
    fs::{self, File},
    sync::{Arc, Mutex},
};

use axum::{Json, Router};
use quorate_test_base::{postgres::output, wait};
use serde_json::{Value, json};
use tokio::net::TcpListener;

use super::{
    SIMULATED, TIMEOUT,
    api::{Api, Reply},
    pair::Pair,
    sleep_ms,
    work::Workload,
};

/// A webhook receiver. Each issue has the `sent_at` of its notification.
#[derive(Clone, Default)]
struct Receiver(Arc<Mutex<Vec<Value>>>);

impl Receiver {
    /// Returns its table of the configuration.
    async fn listen(&self) -> String {
        let notified = Arc::clone(&self.0);
        let router = Router::new().fallback(move |Json(body): Json<Value>| {
            for mut issue in body["issues"].as_array().unwrap().clone() {
                issue["sent_at"] = body["sent_at"].clone();
                notified.lock().unwrap().push(issue);
            }
            async {}
        });
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        tokio::spawn(async move { axum::serve(listener, router).await });
        format!("[[notify]]\nname = \"on-call\"\nto = \"webhook\"\nurl = \"{url}\"\n")
    }

    fn issues(&self) -> Vec<Value> {
        self.0.lock().unwrap().clone()
    }

    async fn wait_for(&self, what: &str, holds: impl Fn(&Value) -> bool) -> Value {
        let find = async || self.issues().into_iter().find(&holds);
        wait::for_some(what, TIMEOUT, find).await
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn lost_database_is_notified_and_polling_continues() {
    let mut workload = Workload::start().await;
    let receiver = Receiver::default();
    let tables = receiver.listen().await + workload.configuration().as_str();
    let pair = Pair::start(&tables).await;
    let api = pair.api(0);
    api.wait_until_healthy().await;
    let session = pair.sign_in(0, &api, "operator-1").await;
    let follower = workload.cluster.follower().await;
    let id = workload.cluster.id(&follower);
    let revision = api.get("/clusters/real").await["revision"].clone();

    pair.postgres.stop("fast");
    let is_outage = |issue: &Value| issue["code"] == "database-down";
    let outage = receiver.wait_for("the outage is notified", is_outage).await;
    assert!(
        outage["hint"]
            .as_str()
            .unwrap()
            .contains("Check PostgreSQL")
    );
    for instance in [pair.api(0), pair.api(1)] {
        let (status, problem) = instance.probe("/readyz").await;
        assert_eq!((status, &problem["code"]), (503, &json!("database-down")));
        assert_eq!(instance.probe("/healthz").await.0, 200);
    }
    let change =
        json!({ "action": "transfer", "member": id, "revision": revision, "reason": "a test" });
    let (status, refusal) = api.post_once("/clusters/real/changes", &change).await;
    assert_eq!((status, &refusal["code"]), (503, &json!("database-down")));
    assert_eq!(workload.count().await["transfer"], 0);

    workload.cluster.node_mut(&follower).process.kill();
    let is_of_follower = |issue: &Value| issue["member"] == id.as_str();
    let failure = receiver
        .wait_for("the dead member is notified", is_of_follower)
        .await;

    pair.postgres.start();
    let api = pair.api(pair.active().await);
    assert_eq!(api.open_page(&session).await, 200);
    // Times have a fixed length, so their texts can be compared.
    let is_of_outage = |item: &Value| {
        let is_in_time = item["at"].as_str() <= failure["sent_at"].as_str();
        is_in_time && item["title"].as_str().unwrap().contains(&follower)
    };
    let activity = api.items("/activity?kind=issue").await;
    assert!(activity.iter().any(is_of_outage), "{activity:#?}");

    let is_end = |issue: &Value| issue["id"] == outage["id"] && issue["resolved"] == true;
    receiver
        .wait_for("the end of the outage is notified", is_end)
        .await;
    // Longer than an issue waits for its notification.
    sleep_ms(6_000).await;
    let issues = receiver.issues();
    let mut known = BTreeSet::new();
    for issue in &issues {
        let key = json!([
            issue["code"],
            issue["member"],
            issue["severity"],
            issue["resolved"]
        ]);
        assert!(known.insert(key.to_string()), "twice: {key}\n{issues:#?}");
    }
    assert_eq!(workload.count().await["transfer"], 0);
}

/// Dumps the database, adds audit entries, and puts the dump back. The instances run meanwhile, except `failed`.
/// Returns a session from before the dump.
async fn restore_older_dump(pair: &mut Pair, failed: usize) -> String {
    let api = pair.api(0);
    let session = pair.sign_in(0, &api, "operator-1").await;
    let file = pair.instances[0].path("dump");
    let mut dump = pair.postgres.client("pg_dump");
    dump.arg("--create").arg(&pair.database);
    fs::write(&file, output(&mut dump) + "\n").unwrap();

    pair.sign_in(0, &api, "operator-2").await;
    let newest = api.audit_entries().await.last().unwrap().seq;
    for instance in &pair.instances {
        instance.wait_for_checkpoint(newest).await;
    }

    pair.cut_off_database();
    pair.instances[failed].process.kill();
    pair.wait_until_not_ready(1 - failed).await;
    let remove = format!("DROP DATABASE {} WITH (FORCE)", pair.database);
    pair.postgres.sql("postgres", &remove);
    let mut restore = pair.postgres.client("psql");
    restore.args(["--no-psqlrc", "--set=ON_ERROR_STOP=1", "postgres"]);
    output(restore.stdin(File::open(&file).unwrap()));
    pair.connect_to(&pair.postgres);
    session
}

async fn has_audit_issue(api: &Api) -> bool {
    let issues = api.items("/issues").await;
    issues.iter().any(|issue| issue["code"] == "audit-refuses")
}

/// `witness` is the only instance that runs after the restore.
async fn notice_restore(witness: usize) {
    let mut pair = Pair::start(SIMULATED).await;
    let other = 1 - witness;
    let session = restore_older_dump(&mut pair, other).await;
    let api = pair.api(witness);
    let is_suspended = |reply: &Reply| {
        assert_ne!(reply.0, 200, "the restored token was accepted");
        reply.1["code"] == "access-suspended"
    };
    let read = || api.get_once("/clusters");
    wait::for_value("access is suspended", TIMEOUT, read, is_suspended).await;
    assert_ne!(api.open_page(&session).await, 200);

    let acknowledge = ["audit", "acknowledge", "--reason", "restored from a dump"];
    let printed = pair.instances[witness].run(&acknowledge).await;
    assert!(
        printed.contains("restored from an earlier state"),
        "{printed}"
    );
    let has_ended = async || (!has_audit_issue(&api).await).then_some(());
    wait::for_some("the issue ends", TIMEOUT, has_ended).await;
    assert_eq!(api.open_page(&session).await, 303);

    // The other instance still remembers a checkpoint that the database lacks.
    pair.instances[witness].process.stop().await;
    pair.instances[other].start();
    pair.wait_until_ready(other).await;
    let api = pair.api(other);
    let (status, response) = api.post_once("/policies/pause", &json!({})).await;
    assert_eq!(status, 200, "{response}");
    assert!(!has_audit_issue(&api).await);
}

#[tokio::test(flavor = "multi_thread")]
async fn former_active_instance_notices_restored_database() {
    notice_restore(0).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn former_standby_alone_notices_restored_database() {
    notice_restore(1).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn standby_reports_restore_that_the_active_instance_cannot_notice() {
    let mut pair = Pair::start(SIMULATED).await;
    restore_older_dump(&mut pair, 0).await;
    pair.instances[1].process.kill();
    fs::remove_file(pair.instances[0].path("data/audit-checkpoint.json")).unwrap();
    pair.instances[0].start();
    pair.wait_until_ready(0).await;
    pair.instances[1].start();
    let api = pair.api(0);
    let is_suspended = |reply: &Reply| reply.1["code"] == "access-suspended";
    let read = || api.get_once("/clusters");
    wait::for_value("access is suspended", TIMEOUT, read, is_suspended).await;
}
