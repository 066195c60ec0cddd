//! raftadmin on real nodes through the whole server: requests that the library would silently get wrong are
//! rejected, and its missing authentication is reported.

use std::time::Duration;

use quorate_drivers::{ConnectionSettings, connect};
use quorate_model::Kind;
use quorate_test_base::wait;
use quorate_test_console::console::watching::{Console, act, issue, member, rules};
use quorate_test_support::raftadmin::Nodes;
use serde_json::{Value, json};

use crate::{moved_voter, moved_voter::NewAddress};

async fn console(nodes: &Nodes) -> Console {
    let connection = ConnectionSettings {
        change_timeout: Duration::from_secs(15),
        ..ConnectionSettings::new("real", Kind::Raftadmin, nodes.seeds())
    };
    Console::start(Kind::Raftadmin, connect(connection).unwrap()).await
}

fn add(address: &str, id: &str) -> Value {
    json!({ "action": "add_learner", "address": address, "member": id })
}

fn has(rules: &[String], rule: &str) -> bool {
    rules.iter().any(|code| code == rule)
}

/// Requests a change until the cluster shows it. On a busy machine leadership may move at any time; a
/// rejected or lost request is then sent again.
async fn done(console: &Console, action: &Value, holds: impl Fn(&Value) -> bool) {
    wait::for_some(&format!("{action}"), 120, async || {
        let (status, answer) = console.submit(action).await;
        if status == 202 {
            console.end(answer["id"].as_str().unwrap()).await;
        }
        holds(&console.view().await).then_some(())
    })
    .await;
}

/// The voters that Raft itself reports.
async fn voters(nodes: &Nodes, at: &str) -> Vec<String> {
    let words = nodes.raft_status(at).await;
    let servers = words["servers"].as_array().unwrap().iter();
    let mut voters: Vec<String> = servers
        .filter(|server| server["Suffrage"] == 0)
        .map(|server| server["ID"].as_str().unwrap().to_owned())
        .collect();
    voters.sort();
    voters
}

#[tokio::test(flavor = "multi_thread")]
async fn raftadmin_changes_work_and_silent_failures_are_rejected() {
    let mut nodes = Nodes::with_stable_leader();
    let console = console(&nodes).await;
    let role = |view: &Value, id: &str| member(view, id)["role"].clone();

    // The library stores any id and address it receives, so the request must contain the right id.
    let address = nodes.new_member("b");
    let nameless = json!({ "action": "add_learner", "address": address });
    assert!(has(&console.refused(&nameless).await, "id-not-given"));
    done(&console, &add(&address, "b"), |view| {
        role(view, "b") == "learner"
    })
    .await;
    let in_step = |view: &Value| member(view, "b")["state"] == "in_step";
    console.wait_for_view("b is in sync", 60, in_step).await;

    // A transfer would go to any member, and an unknown id would be "removed", both with success.
    assert!(has(
        &console.refused(&act("transfer", "b")).await,
        "target-not-voter"
    ));
    let (status, problem) = console.submit(&act("remove", "x")).await;
    assert_eq!(status, 404, "{problem}");
    // A voter that does not exist would end the quorum for good.
    done(&console, &add("127.0.0.1:1", "absent"), |view| {
        role(view, "absent") == "learner"
    })
    .await;
    assert!(has(
        &console.refused(&act("promote", "absent")).await,
        "member-not-seen"
    ));
    done(&console, &act("remove", "absent"), |view| {
        member(view, "absent").is_null()
    })
    .await;

    done(&console, &act("promote", "b"), |view| {
        role(view, "b") == "voter"
    })
    .await;
    assert_eq!(voters(&nodes, "a").await, ["a", "b"]);
    let led_by_b = |view: &Value| view["leader"]["member"] == "b";
    done(&console, &act("transfer", "b"), led_by_b).await;
    // A leader that is removed or demoted would shut down its own Raft.
    for verb in ["demote", "remove"] {
        let rules = console.refused(&act(verb, "b")).await;
        assert!(
            has(&rules, "is-leader") || has(&rules, "last-voter"),
            "{rules:?}"
        );
    }
    // If nothing was written since the start, the library writes no entry.
    nodes.load(200).await;
    wait::for_some("something is written", 60, async || {
        let words = nodes.raft_status("b").await;
        (words["applied_by_machine"].as_u64() > Some(0)).then_some(())
    })
    .await;
    nodes.load(0).await;
    wait::for_some("a snapshot is taken", 120, async || {
        let (status, answer) = console.submit(&json!({ "action": "snapshot" })).await;
        if status != 202 {
            return None;
        }
        let change = console.end(answer["id"].as_str().unwrap()).await;
        (change["state"] == "succeeded").then_some(())
    })
    .await;
    done(&console, &act("remove", "a"), |view| {
        member(view, "a").is_null()
    })
    .await;
    assert_eq!(voters(&nodes, "b").await, ["b"]);
    for id in ["a", "b"] {
        let words = nodes.raft_status(id).await;
        assert_eq!(
            words["open_operations"], 0,
            "every token is forgotten: {words}"
        );
    }
    console.running.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn accident_38_raftadmin_without_authentication_warns_permanently() {
    let nodes = Nodes::with_stable_leader();
    let console = console(&nodes).await;
    let warns = |view: &Value| {
        view["issues"]
            .as_array()
            .unwrap()
            .iter()
            .any(|issue| issue["code"] == "no-authentication" && issue["severity"] == "warning")
    };
    // The warning is permanent, and does not make the cluster's status worse.
    let view = console.wait_for_view("the warning", 30, warns).await;
    assert!(
        ["ok", "at_risk"].contains(&view["verdict"].as_str().unwrap()),
        "{view}"
    );

    // Quorate's own API has no such verbs for any user.
    for verb in ["shutdown", "apply_log"] {
        let (status, problem) = console.submit(&act(verb, "a")).await;
        assert!((400..500).contains(&status), "{verb}: {status} {problem}");
    }
    let words = nodes.raft_status("a").await;
    for harmful in ["/RaftAdmin/Shutdown", "/RaftAdmin/ApplyLog"] {
        assert!(words["called"][harmful].is_null(), "{words}");
    }

    // Any other client can call the node directly.
    let http = quorate_test_support::http_client().http2_prior_knowledge();
    let url = format!("http://{}/RaftAdmin/Shutdown", nodes.running["a"].admin);
    let call = http.build().unwrap().post(url).body(vec![0; 5]);
    let call = call
        .header("content-type", "application/grpc")
        .header("te", "trailers");
    assert_eq!(call.send().await.unwrap().status(), 200);
    let view = console
        .wait_for_view("its Raft is gone", 60, |view| {
            issue(view, "member-fault", "a").is_some()
        })
        .await;
    assert!(warns(&view));
    let preview = console.preview(&json!({ "action": "snapshot" })).await;
    assert!(!rules(&preview["checks"], "refuse").is_empty(), "{preview}");
    console.running.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn report_a1_moved_voter_of_raftadmin_does_not_count() {
    let mut nodes = Nodes::with_stable_leader();
    // The voter's future address is a seed too, so its responses reach Quorate.
    let elsewhere = nodes.new_member("elsewhere");
    let console = console(&nodes).await;
    nodes.kill("elsewhere");
    for id in ["b", "c"] {
        let address = nodes.new_member(id);
        let is = |view: &Value, role: &str| member(view, id)["role"] == role;
        done(&console, &add(&address, id), |view| is(view, "learner")).await;
        let in_sync = |view: &Value| member(view, id)["state"] == "in_step";
        console.wait_for_view("it is in sync", 60, in_sync).await;
        done(&console, &act("promote", id), |view| is(view, "voter")).await;
    }
    let led = |view: &Value| view["leader"]["status"] == "agreed";
    let view = console.wait_for_view("a leader", 60, led).await;
    let mut followers = ["a", "b", "c"].into_iter();
    let mut follower = || {
        followers
            .find(|id| view["leader"]["member"] != *id)
            .unwrap()
    };
    let healthy = follower();
    let moved = follower();

    nodes.kill(moved);
    nodes.restart(moved, &elsewhere);
    // raftadmin does not report ids, so only the configured address identifies a member.
    moved_voter::wait_until_excluded(&console, moved, NewAddress::Unknown).await;
    moved_voter::assert_removal_rejected(&console, healthy).await;
    assert_eq!(voters(&nodes, healthy).await, ["a", "b", "c"]);
    console.running.stop().await;
}
