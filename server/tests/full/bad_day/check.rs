//! The page, `quorate check` and refused changes name the same causes.

use quorate_test_console::program::Program;
use quorate_test_support::{
    etcd,
    openbao::{Cluster, POLICY, Shape},
};
use serde_json::{Value, json};

const SCHEDULE: &str =
    "[[snapshots.schedules]]\nname = \"yearly\"\nclusters = [\"bao\"]\ncron = \"0 0 1 1 *\"\n";

/// Three voters that are all seeds, Quorate, and its configuration.
async fn watched(more: &str) -> (Cluster, Program, String) {
    let shape = Shape {
        learners: 0,
        default_timing: true,
        ..Shape::default()
    };
    let cluster = Cluster::start(shape).await;
    let seeds: Vec<&str> = cluster.nodes.iter().map(|node| node.api.as_str()).collect();
    let clusters = format!(
        "[[clusters]]\nname = \"bao\"\nkind = \"openbao\"\nseeds = {seeds:?}\n\
         token_file = \"DIR/token\"\n{more}"
    );
    let program = Program::start(&clusters, &[("token", &cluster.operator)]).await;
    let is_whole = |view: &Value| view["quorum"]["tolerates"] == 1;
    program.wait_for_view("bao", "all members", is_whole).await;
    (cluster, program, clusters)
}

/// The codes of the lines that begin with `FAIL`.
fn failures(output: &str) -> Vec<&str> {
    let lines = output.lines();
    let failed = lines.filter_map(|line| line.strip_prefix("FAIL  bao  ")?.split_once(':'));
    failed.map(|(code, _)| code).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn check_prints_issue_of_page_once() {
    let (mut cluster, program, _) = watched("").await;
    let leader = cluster.leader().await.unwrap();
    let follower = cluster.nodes.iter_mut().find(|node| node.id != leader);
    follower.unwrap().kill();
    let is_unreachable = |issue: &&Value| issue["code"] == "member-unreachable";
    let issue = |view: &Value| {
        view["issues"]
            .as_array()
            .unwrap()
            .iter()
            .find(is_unreachable)
            .cloned()
    };
    let has_issue = |view: &Value| issue(view).is_some();
    let view = program.wait_for_view("bao", "the issue", has_issue).await;
    let (code, output) = program.check().await;
    assert_eq!(code, 1, "{output}");
    assert_eq!(failures(&output), ["member-unreachable"], "{output}");
    let issue = issue(&view).unwrap();
    for step in issue["next_steps"].as_array().unwrap() {
        assert!(output.contains(step["text"].as_str().unwrap()), "{output}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn restart_without_members_gives_true_reason() {
    let (mut cluster, mut program, clusters) = watched(SCHEDULE).await;
    for node in &mut cluster.nodes {
        node.kill();
    }
    program.configure(&clusters).await;
    let is_polled = |view: &Value| view["observed_at"].is_string();
    program.wait_for_view("bao", "a poll", is_polled).await;
    let run = ["schedule", "run", "yearly", "--reason", "x"];
    let (code, output) = program.ctl(&run).await;
    assert_eq!(code, 1, "{output}");
    let reason = "bao: not started: No member responds.";
    assert!(output.contains(reason), "{output}");

    let (code, output) = program.check().await;
    assert_eq!(code, 1, "{output}");
    assert_eq!(failures(&output), ["connection-refused"], "{output}");
}

#[tokio::test(flavor = "multi_thread")]
async fn check_warns_once_of_policy_without_the_lock() {
    let (cluster, program, _) = watched("").await;
    let warnings = async || {
        let (code, output) = program.check().await;
        assert_eq!(code, 0, "{output}");
        output.matches("may not use the lock").count()
    };
    assert_eq!(warnings().await, 0);
    let lines = POLICY.lines().filter(|line| !line.contains("quorate-lock"));
    let policy = json!({ "policy": Vec::from_iter(lines).join("\n") });
    let leader = cluster.leader().await.unwrap();
    cluster
        .put(&leader, "sys/policies/acl/quorate", policy)
        .await;
    assert_eq!(warnings().await, 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn step_up_for_transfers_is_no_warning_where_links_are_known() {
    let shape = etcd::Shape {
        has_peer_proxies: false,
        ..etcd::Shape::default()
    };
    let cluster = etcd::start(shape).await;
    let seeds = Vec::from_iter(cluster.nodes.iter().map(|node| node.client.as_str()));
    let configuration = format!(
        "[[clusters]]\nname = \"etcd\"\nkind = \"etcd\"\nseeds = {seeds:?}\n\
         [identity.step_up]\nactions = [\"transfer\"]\n"
    );
    let program = Program::start(&configuration, &[]).await;
    let (code, output) = program.check().await;
    assert!(code == 0 && !output.contains("step-up"), "{output}");
}
