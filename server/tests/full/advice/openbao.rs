//! Issues that only OpenBao has: seals, policies, tokens and Autopilot.

use std::process::Command;

use quorate_model::Kind;
use quorate_test_console::{
    console::watching::{Console, act, driver, member},
    program::Program,
};
use quorate_test_support::openbao::{Cluster, POLICY, Seal, Shape};
use serde_json::{Value, json};

use super::{issue, next_steps, offered, wait_until_resolved};

async fn console(cluster: &Cluster) -> Console {
    let seeds = cluster.nodes.iter().map(|node| node.api.clone());
    let driver = driver(Kind::Openbao, seeds.collect(), &cluster.operator);
    Console::start(Kind::Openbao, driver).await
}

async fn follower(cluster: &Cluster) -> String {
    let leader = cluster.leader().await.unwrap();
    let mut ids = cluster.nodes.iter().map(|node| node.id.clone());
    ids.find(|id| *id != leader).unwrap()
}

/// Runs a printed command with OpenBao's own program, as its administrator.
fn run(cluster: &Cluster, step: &Value, more: &str) {
    let command = format!("{}{more}", step["command"].as_str().unwrap());
    let programs = cluster.nodes[0].program.parent().unwrap();
    let output = Command::new("/bin/sh")
        .args(["-c", &command])
        .env("PATH", programs)
        .env("HOME", "/nonexistent")
        .env("BAO_TOKEN", &cluster.root)
        .output()
        .unwrap();
    assert!(output.status.success(), "{command}: {output:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn sealed_and_empty_openbao_members_recover() {
    let shape = Shape {
        learners: 0,
        seal: Seal::Shamir,
        ..Shape::default()
    };
    let mut cluster = Cluster::start(shape).await;
    let console = console(&cluster).await;
    let id = follower(&cluster).await;

    // OpenBao is sealed after each start.
    cluster.node_mut(&id).stop().await;
    cluster.node_mut(&id).start();
    let steps = next_steps(&console, "member-sealed", Some(&id), "at its own address").await;
    // The command prompts for the key.
    let key = cluster.unseal_key.as_ref().unwrap();
    run(&cluster, &steps[0], &format!(" {key}"));
    wait_until_resolved(&console, "member-sealed", Some(&id)).await;

    cluster.node_mut(&id).stop().await;
    cluster.node_mut(&id).delete_data();
    // The next test keeps `retry_join`.
    cluster.node_mut(&id).retry_join.clear();
    cluster.node_mut(&id).start();
    let words = "If the data is lost, remove the member";
    let steps = next_steps(&console, "member-not-started", Some(&id), words).await;
    console
        .done(&offered(&steps[1], String::new).unwrap())
        .await;
    let add = json!({ "action": "add_learner", "address": cluster.node(&id).api });
    let notes = console.preview(&add).await["notes"].to_string();
    assert!(notes.contains("unseal it at its own address"), "{notes}");
    let change = console.accepted(&add).await;
    cluster.unseal(&id).await;
    assert_eq!(console.end(&change).await["state"], "succeeded");
    let in_sync = |view: &Value| member(view, &id)["state"] == "in_step";
    console.wait_for_view("it is in sync", 60, in_sync).await;
    console.done(&act("promote", &id)).await;
    let whole = |view: &Value| view["quorum"]["tolerates"] == 1;
    console
        .wait_for_view("it tolerates a failure", 60, whole)
        .await;
    console.running.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn emptied_openbao_member_with_retry_join_recovers() {
    let shape = Shape {
        learners: 0,
        seal: Seal::Shamir,
        ..Shape::default()
    };
    let mut cluster = Cluster::start(shape).await;
    let console = console(&cluster).await;
    let id = follower(&cluster).await;
    cluster.node_mut(&id).stop().await;
    cluster.node_mut(&id).delete_data();
    cluster.node_mut(&id).start();

    let steps = next_steps(&console, "member-sealed", Some(&id), "at its own address").await;
    let key = cluster.unseal_key.as_ref().unwrap();
    run(&cluster, &steps[0], &format!(" {key}"));
    let whole =
        |view: &Value| member(view, &id)["state"] == "in_step" && view["quorum"]["tolerates"] == 1;
    console.wait_for_view("it votes again", 60, whole).await;
    let members = cluster.members(&cluster.leader().await.unwrap()).await;
    assert_eq!(
        members.iter().filter(|(_, votes)| *votes).count(),
        3,
        "{members:?}"
    );
    console.running.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn raised_autopilot_limit_makes_members_healthy() {
    let cluster = Cluster::start(Shape::default()).await;
    let console = console(&cluster).await;
    let leader = cluster.leader().await.unwrap();
    let strict = json!({ "max_trailing_logs": 1 });
    let path = "sys/storage/raft/autopilot/configuration";
    assert_eq!(cluster.put(&leader, path, strict).await.0, 204);
    let load = cluster.load(4).await;
    let steps = next_steps(&console, "backend-unhealthy", None, "max_trailing_logs").await;
    run(&cluster, &steps[0], "");
    wait_until_resolved(&console, "backend-unhealthy", None).await;
    drop(load);
    console.running.stop().await;
}

/// The `[[clusters]]` of a configuration that reads its token from a file.
pub fn configured(cluster: &Cluster) -> String {
    let seed = &cluster.nodes[0].api;
    format!(
        "[[clusters]]\nname = \"bao\"\nkind = \"openbao\"\nseeds = [\"{seed}\"]\n\
         token_file = \"DIR/token\"\n"
    )
}

#[tokio::test(flavor = "multi_thread")]
async fn openbao_credential_and_policy_can_be_repaired() {
    let shape = Shape {
        voters: 1,
        learners: 0,
        ..Shape::default()
    };
    let cluster = Cluster::start(shape).await;
    let policy = async |text: &str| {
        let path = "sys/policies/acl/quorate";
        let body = json!({ "policy": text });
        assert_eq!(cluster.put("n1", path, body).await.0, 204);
        cluster.wait_until_applied("n1").await;
    };
    let short = json!({ "policies": ["quorate"], "ttl": "1h", "renewable": false });
    let (_, made) = cluster.put("n1", "auth/token/create", short).await;
    let short = made["auth"]["client_token"].as_str().unwrap();
    let needed = "sys/step-down";
    let without: Vec<&str> = POLICY
        .lines()
        .filter(|line| !line.contains(needed))
        .collect();
    policy(&without.join("\n")).await;
    let program = Program::start(&configured(&cluster), &[("token", short)]).await;
    program
        .wait_for_view("bao", "both issues", |view| {
            has(
                view,
                "missing-permission",
                "Add the permission to its policy",
            ) && has(
                view,
                "credential-expires",
                "Write a new credential to its file",
            )
        })
        .await;
    let (code, lines) = program.check().await;
    assert!(code == 1 && lines.contains(needed), "{lines}");

    policy(POLICY).await;
    std::fs::write(program.path("token"), &cluster.operator).unwrap();
    program
        .wait_for_view("bao", "neither issue", |view| {
            let codes = ["missing-permission", "credential-expires"];
            view["leader"]["status"] == "agreed"
                && codes.iter().all(|code| issue(view, code, None).is_none())
        })
        .await;
    let (code, lines) = program.check().await;
    assert_eq!(code, 0, "{lines}");
}

/// One voter, and Quorate with a valid token in a file.
async fn with_token_file() -> (Cluster, Program) {
    let shape = Shape {
        voters: 1,
        learners: 0,
        ..Shape::default()
    };
    let cluster = Cluster::start(shape).await;
    let program = Program::start(&configured(&cluster), &[("token", &cluster.operator)]).await;
    program.wait_for_view("bao", "a leader", is_led).await;
    (cluster, program)
}

pub fn is_led(view: &Value) -> bool {
    view["leader"]["status"] == "agreed"
}

fn has(view: &Value, code: &str, words: &str) -> bool {
    issue(view, code, None).is_some_and(|issue| issue["hint"].to_string().contains(words))
}

/// Neither a new driver nor a new process knows the members, so both know nodes only by their address.
#[tokio::test(flavor = "multi_thread")]
async fn rejected_new_token_is_not_reported_as_silence() {
    let (cluster, mut program) = with_token_file().await;
    let is_denied = |view: &Value| view["issues"][0]["code"] == "member-denied";
    program.replace_credential("bao", "token", "s.wrong").await;
    let view = program.wait_for_view("bao", "denied", is_denied).await;
    assert_eq!(view["issues"].as_array().unwrap().len(), 1, "{view:#}");
    program.configure(&configured(&cluster)).await;
    let view = program.wait_for_view("bao", "denied", is_denied).await;
    assert_eq!(view["issues"][0]["member"], "n1", "{view:#}");
    std::fs::write(program.path("token"), &cluster.operator).unwrap();
    program.wait_for_view("bao", "a leader", is_led).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn b2_token_with_limited_uses_is_refused_and_replaced() {
    let (cluster, program) = with_token_file().await;
    let limited = json!({ "policies": ["quorate"], "num_uses": 300 });
    let (_, made) = cluster.put("n1", "auth/token/create", limited).await;
    let limited = made["auth"]["client_token"].as_str().unwrap();
    program.replace_credential("bao", "token", limited).await;
    let (code, lines) = program.check().await;
    assert!(
        code == 1 && lines.contains("without a limited number of uses"),
        "{lines}"
    );
    // Polling alone would need minutes.
    assert!(lines.contains("omit -use-limit"), "{lines}");
    let url = format!("{}/v1/auth/token/lookup-self", cluster.nodes[0].api);
    let http = quorate_test_console::console::client();
    let use_once = || http.get(&url).header("x-vault-token", limited).send();
    while use_once().await.unwrap().status() != 403 {}
    program
        .wait_for_view("bao", "the token is used up", |view| {
            has(
                view,
                "credential-ended",
                "Write a new credential to its file",
            )
        })
        .await;
    std::fs::write(program.path("token"), &cluster.operator).unwrap();
    program
        .wait_for_view("bao", "the issue is gone", |view| {
            view["leader"]["status"] == "agreed" && issue(view, "credential-ended", None).is_none()
        })
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn b3_check_finds_all_members_from_the_leader() {
    let shape = Shape {
        learners: 0,
        ..Shape::default()
    };
    let cluster = Cluster::start(shape).await;
    let leader = cluster.node(&cluster.leader().await.unwrap());
    let clusters = configured(&cluster).replace(&cluster.nodes[0].api, &leader.api);
    let program = Program::start(&clusters, &[("token", &cluster.operator)]).await;
    let is_whole = |view: &Value| view["quorum"]["tolerates"] == 1;
    program.wait_for_view("bao", "all members", is_whole).await;
    let (code, lines) = program.check().await;
    assert_eq!(code, 0, "{lines}");
    assert_eq!(lines.matches("member-reached").count(), 3, "{lines}");
}
