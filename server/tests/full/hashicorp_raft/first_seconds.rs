//! The first seconds after the start of Quorate, and after the stop of a member.

use std::time::{Duration, Instant};

use quorate_model::Kind;
use quorate_test_console::console::watching::{Console, act, driver, issue};
use quorate_test_support::hashicorp_raft::{Nodes, TOKEN};
use serde_json::{Value, json};

/// hashicorp/raft with the voters a, b and c.
async fn three_voters() -> Nodes {
    let mut nodes = Nodes::with_timeout("3s");
    let console = Console::start(Kind::Agent, driver(Kind::Agent, nodes.origins(), TOKEN)).await;
    for member in ["b", "c"] {
        let add = json!({ "action": "add_learner", "address": nodes.new_member(member) });
        console.done(&add).await;
        console.done(&act("promote", member)).await;
    }
    console.running.stop().await;
    nodes
}

/// With one seed, the first poll has to find the other members.
#[tokio::test(flavor = "multi_thread")]
async fn e2_start_with_one_seed_raises_no_issue() {
    let nodes = three_voters().await;
    let driver = driver(Kind::Agent, vec![nodes.running["c"].origin()], TOKEN);
    let console = Console::start(Kind::Agent, driver).await;
    let control = &console.running.control;
    let actor = control.access.command_line_operator();
    let events = control.monitor.events(&actor, None, 50).await.unwrap();
    let events = format!("{events:#?}");
    assert!(!events.contains("IssueRaised"), "{events}");
    console.running.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn e4_stopped_member_is_urgent_only_if_it_stays_away() {
    const LOST_AFTER_MS: u64 = 12_000;
    let mut nodes = three_voters().await;
    let driver = driver(Kind::Agent, nodes.origins(), TOKEN);
    let console = Console::start_with(Kind::Agent, driver, |settings| {
        for cluster in &mut settings.clusters {
            cluster.registration.thresholds.lost_after_ms = LOST_AFTER_MS;
        }
    })
    .await;
    let stopped = Instant::now();
    nodes.kill("c");
    for severity in ["warning", "critical"] {
        let has_severity = |view: &Value| {
            issue(view, "member-unreachable", "c")
                .is_some_and(|issue| issue["severity"] == severity)
        };
        let view = console.wait_for_view(severity, 60, has_severity).await;
        let first = &view["issues"][0];
        assert_eq!(first["severity"], severity, "{view:#}");
        assert_eq!(first["next_steps"][0]["text"], "Start c again.");
    }
    // Its last response was up to a poll before it stopped.
    assert!(stopped.elapsed() >= Duration::from_millis(LOST_AFTER_MS - 2_000));
    console.running.stop().await;
}
