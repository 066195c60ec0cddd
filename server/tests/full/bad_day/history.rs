//! One cluster ID, two histories.

use quorate_model::Kind;
use quorate_test_base::wait;
use quorate_test_console::{
    console::watching::{Console, rules},
    program::Program,
};
use quorate_test_support::{etcd, etcd::Restore, openbao::Cluster};
use serde_json::{Value, json};

use super::{codes, first_is, is_ok, text, usual_shape, watch};
use crate::advice::{next_steps, offered, run_printed_command, wait_until_resolved};

async fn etcd() -> etcd::Cluster {
    let shape = etcd::Shape {
        has_peer_proxies: false,
        ..etcd::Shape::default()
    };
    etcd::start(shape).await
}

async fn refusals(console: &Console, action: &str) -> Vec<String> {
    let preview = console.preview(&json!({ "action": action })).await;
    rules(&preview["checks"], "refuse")
}

/// Follows the last step of the first issue.
async fn accept(console: &Console, view: &Value) {
    let steps = view["issues"][0]["next_steps"].as_array().unwrap();
    let mut changes = steps.iter().filter_map(|step| offered(step, String::new));
    run_printed_command(console, &changes.next().unwrap()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn members_restored_alone_are_a_split() {
    let mut cluster = etcd().await;
    let console = crate::etcd::console(&cluster).await;
    let snapshot = cluster.save_snapshot("n1");
    cluster.restore_all(&snapshot, Restore::EachAlone).await;
    let names_all = |view: &Value| {
        let sentence = view["issues"][0]["text"].as_str();
        sentence.is_some_and(|sentence| sentence.contains("3 separate clusters take writes"))
    };
    let view = console.wait_for_view("a split", 30, names_all).await;
    assert_eq!(codes(&view), ["cluster-split"]);
    assert_eq!(view["issues"][0]["severity"], "critical");
    let refusal = "The cluster has split: 3 separate clusters take writes.";
    assert_eq!(view["actions"][1]["text"], refusal);
    for action in ["accept_cluster", "snapshot", "compact"] {
        assert_eq!(refusals(&console, action).await[0], "cluster-split");
    }

    for name in ["n1", "n2", "n3"] {
        cluster.save_snapshot(name);
    }
    // A split counts after 3 s.
    tokio::time::sleep(std::time::Duration::from_secs(5)).await;
    for other in ["n2", "n3"] {
        cluster.node_mut(other).process.kill();
    }
    let has_ended = |view: &Value| {
        let sentence = view["issues"][0]["text"].as_str();
        sentence.is_some_and(|sentence| sentence.contains("only copy of writes"))
    };
    let view = console.wait_for_view("one side", 30, has_ended);
    accept(&console, &view.await).await;
    let is_led = |view: &Value| view["leader"]["status"] == "agreed";
    let view = console.wait_for_view("a leader", 30, is_led).await;
    assert_eq!(codes(&view), ["tolerance-none"]);
    console.running.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn restore_with_same_ids_is_reported() {
    let mut cluster = etcd().await;
    let console = crate::etcd::console(&cluster).await;
    cluster.fill(72, 10).await;
    let snapshot = cluster.save_snapshot(&cluster.settled_leader().await);
    cluster.fill(302, 10).await;
    // The index runs ahead of the revision, by a number that depends on the elections.
    let leader = cluster.settled_leader().await;
    let status = cluster.status(&leader).await.unwrap();
    let last: u64 = text(&status["raftIndex"]).parse().unwrap();
    let has_all = |view: &Value| view["members"][0]["applied_index"].as_u64() >= Some(last);
    console.wait_for_view("all writes", 30, has_all).await;
    cluster.restore_all(&snapshot, Restore::SameIds).await;
    let view = console.wait_for_view("it went back", 30, first_is("data-went-back"));
    let view = view.await;
    let issue = &view["issues"][0];
    assert!(
        text(&issue["text"]).contains("went back to revision 73 from 37"),
        "{issue}"
    );
    assert!(text(&issue["hint"]).contains("Restart the clients"));
    assert_eq!(view["verdict"], "at_risk");
    let has_event = async || {
        let events = console.get("/activity?cluster=real").await.to_string();
        events.contains("went back to revision 73")
    };
    wait::until("an event", wait::DEFAULT, has_event).await;
    accept(&console, &view).await;
    console.wait_for_view("ok", 30, is_ok).await;
    assert!(
        console
            .get("/audit")
            .await
            .to_string()
            .contains("former_history")
    );
    console.running.stop().await;
}

fn configuration(seed: &str) -> String {
    format!("[[clusters]]\nname = \"kv\"\nkind = \"etcd\"\nseeds = [\"{seed}\"]\n")
}

#[tokio::test(flavor = "multi_thread")]
async fn restore_while_quorate_is_stopped_is_reported() {
    let mut cluster = etcd().await;
    let configuration = configuration(&cluster.node("n1").client);
    let mut program = Program::start(&configuration, &[]).await;
    let snapshot = cluster.save_snapshot("n1");
    cluster.fill(100, 10).await;
    let has_all = |view: &Value| view["members"][0]["applied_index"].as_u64() > Some(100);
    program.wait_for_view("kv", "all writes", has_all).await;
    program.stop().await;
    cluster.restore_all(&snapshot, Restore::SameIds).await;
    program.configure(&configuration).await;
    program
        .wait_for_view("kv", "it went back", first_is("data-went-back"))
        .await;
    // The issue outlives a restart too.
    program.stop().await;
    program.configure(&configuration).await;
    let is_led = |view: &Value| view["leader"]["status"] == "agreed";
    let view = program.wait_for_view("kv", "a leader", is_led).await;
    assert!(codes(&view).contains(&"data-went-back"), "{view:#}");
}

#[tokio::test(flavor = "multi_thread")]
async fn restart_does_not_follow_an_empty_seed() {
    let mut cluster = Cluster::start(usual_shape(Kind::Openbao)).await;
    let configuration = crate::advice::openbao::configured(&cluster);
    let mut program = Program::start(&configuration, &[("token", &cluster.operator)]).await;
    program.wait_for_view("bao", "ok", is_ok).await;
    program.stop().await;
    let seed = cluster.node_mut("n1");
    seed.stop().await;
    seed.delete_data();
    // A node that has reached its cluster refuses to be initialized.
    seed.retry_join.clear();
    seed.start();
    let is_empty = async |cluster: &Cluster| cluster.health("n1").await == Some(501);
    cluster.until("n1 is empty", 60, is_empty).await;
    // As an automation does that finds a node without data.
    let shares = json!({ "secret_shares": 1, "secret_threshold": 1 });
    let (_, keys) = cluster.put("n1", "sys/init", shares).await;
    cluster.root = text(&keys["root_token"]).to_owned();
    cluster.unseal_key = Some(text(&keys["keys"][0]).to_owned());
    cluster.unseal("n1").await;
    let leads = async |cluster: &Cluster| cluster.health("n1").await == Some(200);
    cluster.until("n1 leads itself", 60, leads).await;

    program.configure(&configuration).await;
    let has_leader =
        |view: &Value| ["n2", "n3"].contains(&view["leader"]["member"].as_str().unwrap_or(""));
    let view = program
        .wait_for_view("bao", "the old cluster", has_leader)
        .await;
    assert_eq!(view["members"].as_array().unwrap().len(), 3);
    assert_eq!(codes(&view), ["cluster-split"], "{}", view["issues"]);
    assert!(text(&view["issues"][0]["hint"]).starts_with("Stop n1"));
    let snapshot = ["snapshot", "bao", "--reason", "nightly", "--yes", "--wait"];
    let (code, output) = program.ctl(&snapshot).await;
    assert_eq!(code, 0, "{output}");
    let (_, audit) = program.ctl(&["audit", "--json"]).await;
    let leader = &cluster.node(text(&view["leader"]["member"])).api;
    assert!(
        audit.contains(&format!("{leader}/v1/sys/storage/raft/snapshot")),
        "{audit}"
    );

    cluster.node_mut("n1").stop().await;
    let is_missing =
        |view: &Value| view["issues"][0]["member"] == "n1" && !first_is("cluster-split")(view);
    program
        .wait_for_view("bao", "n1 is missing", is_missing)
        .await;
}

/// Quorate after n2 and n3 were killed, and n1 was recovered alone and took 50 writes.
async fn recovered() -> (Cluster, Console) {
    let mut cluster = Cluster::start(usual_shape(Kind::Openbao)).await;
    let console = watch(Kind::Openbao, &cluster).await;
    for id in ["n2", "n3"] {
        cluster.node_mut(id).kill();
    }
    cluster.recover_alone("n1").await;
    cluster.fill(50, 10).await;
    let view = console.wait_for_view("n1 alone", 60, first_is("tolerance-none"));
    assert_eq!(view.await["quorum"]["voters"], 1);
    (cluster, console)
}

#[tokio::test(flavor = "multi_thread")]
async fn former_voter_is_critical_while_still_sealed() {
    let (mut cluster, console) = recovered().await;
    cluster.node_mut("n2").start();
    let view = console.wait_for_view("n2 runs", 30, first_is("former-voter-running"));
    let issue = &view.await["issues"][0];
    assert_eq!(issue["severity"], "critical");
    assert!(text(&issue["hint"]).starts_with("If n2 still has its old data, stop it now"));

    let former = cluster.node_mut("n2");
    former.stop().await;
    former.delete_data();
    // `sealed_nodes` has the same with `retry_join`.
    former.retry_join.clear();
    former.start();
    console
        .wait_for_view("n2 is empty", 30, first_is("tolerance-none"))
        .await;
    cluster
        .until("n2 responds", 30, async |cluster| {
            cluster.health("n2").await == Some(501)
        })
        .await;
    let add = json!({ "action": "add_learner", "address": cluster.node("n2").api });
    let change = console.accepted(&add).await;
    cluster
        .until("n2 has joined", 30, async |cluster| {
            cluster.health("n2").await == Some(503)
                || cluster.get("n2", "sys/seal-status").await.1["t"] == 1
        })
        .await;
    cluster.unseal("n2").await;
    assert_eq!(console.end(&change).await["state"], "succeeded");
    assert!(!codes(&console.view().await).contains(&"former-voter-running"));
    console.running.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn former_voters_that_take_over_are_a_split() {
    let (mut cluster, console) = recovered().await;
    for id in ["n2", "n3"] {
        cluster.start_unsealed(id).await;
    }
    let names_writes = |view: &Value| {
        let sentence = view["issues"][0]["text"].as_str();
        sentence.is_some_and(|sentence| sentence.contains("Only n1 has the writes"))
    };
    let view = console
        .wait_for_view("they take over", 90, names_writes)
        .await;
    assert_eq!(codes(&view), ["cluster-split"]);
    assert!(text(&view["issues"][0]["hint"]).starts_with("Keep the data of n1"));
    let remove = json!({ "action": "remove", "member": "n1" });
    console.refused(&remove).await;

    // The recovered side is chosen, as docs/recovery.md describes it.
    for id in ["n2", "n3"] {
        cluster.node_mut(id).stop().await;
    }
    let is_leaderless = |view: &Value| view["leader"]["status"] != "agreed";
    let view = console.wait_for_view("no leader", 30, is_leaderless).await;
    assert_eq!(codes(&view), ["cluster-split"], "nobody may start n2 again");
    cluster.recover_alone("n1").await;
    assert_eq!(cluster.get("n1", "filled/value-49").await.0, 200);
    let keeps_side = |view: &Value| {
        let hint = view["issues"][0]["hint"].as_str();
        hint.is_some_and(|hint| hint.starts_with("Keep n2 and n3 stopped"))
    };
    let view = console.wait_for_view("one side", 60, keeps_side).await;
    accept(&console, &view).await;
    console
        .wait_for_view("n1 alone", 60, first_is("tolerance-none"))
        .await;
    console.running.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn accepted_takeover_advises_replacing_the_recovered_node() {
    let (mut cluster, console) = recovered().await;
    cluster.node_mut("n1").kill();
    for id in ["n2", "n3"] {
        cluster.start_unsealed(id).await;
    }
    let has_leader =
        |view: &Value| first_is("cluster-split")(view) && view["leader"]["status"] == "agreed";
    let view = console
        .wait_for_view("they take over", 90, has_leader)
        .await;
    accept(&console, &view).await;
    let steps = next_steps(&console, "data-differs", Some("n1"), "remove n1").await;
    let issues = console.view().await["issues"].to_string();
    assert!(!issues.contains("Start n1 again"), "{issues}");
    console.done(&steps[0]["action"]).await;
    wait_until_resolved(&console, "data-differs", Some("n1")).await;
    console.running.stop().await;
}
