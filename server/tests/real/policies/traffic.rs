//! Requests per second of each member, and the swap of a busy voter with an idle learner.

use std::time::{Duration, Instant};

use quorate_test_console::console;
use reqwest::RequestBuilder;
use serde_json::{Value, json};
use tokio::{
    task::JoinSet,
    time::{MissedTickBehavior, interval, sleep},
};

use super::{contains, etcd_with_learner, fast_openbao, member_named, site_with_learner};
use crate::plans::{
    machines::{HashicorpRaft, Machines, Openbao},
    site::Site,
};

/// Some backends report their counters only in a poll of details.
const DETAILS_INTERVAL: &str = "5s";
const LATENCY_SAMPLES: usize = 300;

/// Repeats a read up to 400 times per second, until the result is dropped.
async fn read_load(request: RequestBuilder) -> JoinSet<()> {
    let response = request.try_clone().unwrap().send().await.unwrap();
    assert_eq!(response.status(), 200, "{response:?}");
    let mut readers = JoinSet::new();
    for _ in 0..4 {
        readers.spawn(keep_reading(request.try_clone().unwrap()));
    }
    readers
}

async fn keep_reading(request: RequestBuilder) {
    let mut ticks = interval(Duration::from_millis(10));
    ticks.set_missed_tick_behavior(MissedTickBehavior::Skip);
    loop {
        ticks.tick().await;
        let sent = request.try_clone().unwrap().send();
        if let Ok(response) = sent.await {
            // Otherwise the connection is not used again.
            let _ = response.bytes().await;
        }
    }
}

/// Waits until a field of a member has a number that meets the condition, and returns it.
async fn wait_for_rate(
    site: &Site<impl Machines>,
    name: &str,
    field: &str,
    holds: impl Fn(f64) -> bool,
) -> f64 {
    let rate = |view: &Value| member_named(view, name)[field].as_f64();
    let is_met = |view: &Value| view["verdict"] == "ok" && rate(view).is_some_and(&holds);
    let what = format!("{field} of {name}");
    rate(&site.program.wait_for_view("real", &what, is_met).await).unwrap()
}

/// Quorate polls most often while a person views the cluster. Its own requests must not count.
async fn assert_idle_while_viewed(site: &Site<impl Machines>, name: &str) {
    site.keep_viewing(Duration::from_secs(20), |_| {}).await;
    wait_for_rate(site, name, "requests_per_second", |rate| rate == 0.0).await;
}

/// `read` builds a read for an origin. The fourth machine is a learner.
async fn compare_busy_and_idle(
    site: &mut Site<impl Machines>,
    read: impl Fn(&str) -> RequestBuilder,
) {
    site.edit_configuration(|configuration| {
        configuration["clusters"][0]["details_interval"] = json!(DETAILS_INTERVAL)
    })
    .await;
    let busy = site.last_follower().await;
    let idle = site.machine_at(3).name;
    let _load = read_load(read(&site.origin_of(&busy))).await;
    assert_idle_while_viewed(&*site, &idle).await;
    let rate = wait_for_rate(&*site, &busy, "requests_per_second", |rate| rate > 0.0).await;
    eprintln!(
        "{}: {rate:.0} requests per second at the busy voter",
        site.backend
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn etcd_reports_requests_and_zone_round_trips() {
    let mut site = Site::start(etcd_with_learner().await).await;
    let range = json!({ "key": "eA==", "serializable": true });
    let read = |origin: &str| {
        console::client()
            .post(format!("{origin}/v3/kv/range"))
            .json(&range)
    };
    compare_busy_and_idle(&mut site, read).await;
    let has_times = |view: &Value| !view["zone_round_trips"][0].is_null();
    let view = site
        .program
        .wait_for_view("real", "round trips", has_times)
        .await;
    eprintln!(
        "etcd, round trips between zones: {}",
        view["zone_round_trips"]
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn hashicorp_raft_reports_requests_of_busy_member() {
    let mut site = site_with_learner(HashicorpRaft::new().await).await;
    let read = |origin: &str| console::client().get(format!("{origin}/kv/key-0?level=stale"));
    compare_busy_and_idle(&mut site, read).await;
}

async fn read_from_openbao(site: &Site<Openbao>, name: &str) -> JoinSet<()> {
    let request = console::client().get(format!("{}/v1/plans/key-0", site.origin_of(name)));
    read_load(request.header("X-Vault-Token", &site.hooks.machines.cluster.root)).await
}

async fn print_write_latency(site: &Site<Openbao>, title: &str) {
    let cluster = &site.hooks.machines.cluster;
    let leader = site.state().await.leader;
    let mut times = Vec::new();
    for _ in 0..LATENCY_SAMPLES {
        let start = Instant::now();
        let (status, text) = cluster
            .put(&leader, "plans/latency", json!({ "value": "x" }))
            .await;
        times.push(start.elapsed());
        assert_eq!(status, 204, "{text}");
        sleep(Duration::from_millis(20)).await;
    }
    times.sort_unstable();
    let [p50, p99] = [50, 99].map(|percent: usize| times[LATENCY_SAMPLES * percent / 100]);
    eprintln!("openbao, write latency {title}: p50 {p50:.2?}, p99 {p99:.2?}");
}

/// `verb` is `pause` or `resume`.
async fn switch_policy(site: &Site<Openbao>, verb: &str) {
    let path = format!("/clusters/real/policy/{verb}");
    site.post(&path, &json!({ "reason": "a measurement" }), 200)
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn busy_openbao_voter_swaps_its_role_once() {
    let mut site = site_with_learner(fast_openbao().await).await;
    let policy = json!({ "unload_voters": true, "pause_after_repair": "5s" });
    let keys = json!({ "zones": {}, "details_interval": DETAILS_INTERVAL, "policy": policy });
    site.enable_policy(keys).await;
    site.wait_for_policy("satisfied").await;
    let busy = site.last_follower().await;
    let learner = site.machine_at(3).name;
    assert_idle_while_viewed(&site, &busy).await;
    print_write_latency(&site, "without read load").await;

    switch_policy(&site, "pause").await;
    site.wait_for_policy("paused").await;
    let load = read_from_openbao(&site, &busy).await;
    print_write_latency(&site, "with read load on a voter").await;
    let rate = wait_for_rate(&site, &busy, "reads_per_second", |rate| rate >= 20.0).await;
    assert_eq!(site.get("/plans").await["items"], json!([]));

    switch_policy(&site, "resume").await;
    let start = Instant::now();
    site.wait_for_roles("the swap", |_, voters| {
        voters.len() == 3 && contains(voters, &learner) && !contains(voters, &busy)
    })
    .await;
    let seconds = start.elapsed().as_secs_f64();
    eprintln!("openbao: {rate:.0} reads per second, roles swapped {seconds:.1} s after resuming");
    assert_eq!(site.policy_purposes().await, ["unload"]);
    print_write_latency(&site, "with read load on the learner").await;
    site.assert_roles_stay(Duration::from_secs(60)).await;

    drop(load);
    let _load = read_from_openbao(&site, &learner).await;
    site.assert_roles_stay(Duration::from_secs(45)).await;
    // Without load on the new voter, the roles would have stayed for no reason.
    wait_for_rate(&site, &learner, "reads_per_second", |rate| rate >= 20.0).await;
    assert_eq!(site.policy_purposes().await, ["unload"]);
    site.check_writes().await;
}
