//! Two ways around the slot of a cluster: a second Quorate without the lock, and a second name. OpenBao removes any
//! voter without a check of its own.

use quorate_model::Kind;
use quorate_test_console::{
    console::watching::{Console, act, driver},
    program::Program,
};
use quorate_test_support::openbao::{Cluster, POLICY, Shape};
use serde_json::{Value, json};

async fn console(cluster: &Cluster, token: &str) -> Console {
    let seeds = cluster.nodes.iter().map(|node| node.api.clone());
    Console::start(Kind::Openbao, driver(Kind::Openbao, seeds.collect(), token)).await
}

#[tokio::test(flavor = "multi_thread")]
async fn removals_of_two_consoles_keep_quorum() {
    let shape = Shape {
        voters: 4,
        learners: 0,
        ..Shape::default()
    };
    let mut cluster = Cluster::start(shape).await;
    let lines = POLICY.lines().filter(|line| !line.contains("quorate-lock"));
    let policy = json!({ "policy": Vec::from_iter(lines).join("\n") });
    let leader = cluster.leader().await.unwrap();
    cluster
        .put(&leader, "sys/policies/acl/quorate", policy)
        .await;
    let first = console(&cluster, &cluster.operator).await;
    // With this token, the proof of replication takes 15 s, so the first console overtakes.
    let token = cluster.token_without_default_policy(&["quorate"]).await;
    let second = console(&cluster, &token).await;
    let mut followers = vec!["n1", "n2", "n3", "n4"];
    followers.retain(|id| *id != leader);
    cluster.node_mut(followers[0]).kill();
    for console in [&first, &second] {
        let is_at_risk = |view: &Value| view["quorum"]["tolerates"] == 0;
        console.wait_for_view("one is lost", 60, is_at_risk).await;
    }

    // Each removal alone leaves 2 of 3 voters. Both leave 1 of 2.
    let overtaken = second.accepted(&act("remove", followers[1])).await;
    first.done(&act("remove", followers[2])).await;
    let overtaken = second.end(&overtaken).await;
    assert_eq!(overtaken["state"], "failed", "{overtaken}");
    let outcome = overtaken["outcome"].as_str().unwrap();
    let expected = "Nothing was sent. The membership has changed";
    assert!(outcome.starts_with(expected), "{outcome}");
    assert_eq!(cluster.members(&leader).await.len(), 3);
    assert_eq!(cluster.leader().await, Some(leader));

    for (console, is_outside) in [(first, false), (second, true)] {
        let events = console.get("/activity?cluster=real").await.to_string();
        let is_reported = events.contains("This Quorate did not request that");
        assert_eq!(is_reported, is_outside, "{events}");
        console.running.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn second_name_blocks_changes_until_it_is_read_only() {
    let cluster = Cluster::start(Shape::default()).await;
    let entry = |name: &str, node: usize| {
        let seed = &cluster.nodes[node].api;
        format!(
            "[[clusters]]\nname = \"{name}\"\nkind = \"openbao\"\nseeds = [\"{seed}\"]\n\
             token_file = \"DIR/token\"\n"
        )
    };
    let both = [entry("a", 0), entry("b", 1)].concat();
    let mut program = Program::start(&both, &[("token", cluster.operator.as_str())]).await;
    let has_issue = |view: &Value| {
        view["issues"]
            .as_array()
            .unwrap()
            .iter()
            .any(|issue| issue["code"] == "registered-twice")
    };
    let promote = |name| ["promote", name, "n4", "--reason", "x", "--yes", "--wait"];
    for name in ["a", "b"] {
        program.wait_for_view(name, "the issue", has_issue).await;
        let (code, output) = program.ctl(&promote(name)).await;
        assert_eq!(code, 3, "{output}");
        assert!(output.contains("under another name"), "{output}");
    }

    program
        .configure(&format!("{both}read_only = true\n"))
        .await;
    for name in ["b", "a"] {
        let is_ok = |view: &Value| view["verdict"] == "ok" && !has_issue(view);
        program.wait_for_view(name, "no issue", is_ok).await;
    }
    let (code, output) = program.ctl(&promote("a")).await;
    assert_eq!(code, 0, "{output}");
}
