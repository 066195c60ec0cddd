//! Known failure modes of OpenZiti on simulated controllers, since no real one is available. Assertions read
//! the simulated Raft behind them.

use quorate_model::Kind;
use quorate_test_console::console::watching::{Console, act, issue, member, rules};
use quorate_test_support::openziti::{OneTimeFault, Shape, StandIn};
use serde_json::{Value, json};

async fn start_controllers(shape: Shape) -> (StandIn, Console) {
    let cluster = StandIn::start(shape).await;
    let driver = quorate_drivers::connect(cluster.connection(&["n1", "n2"])).unwrap();
    let console = Console::start(Kind::Openziti, driver).await;
    (cluster, console)
}

fn add(cluster: &StandIn, id: &str) -> Value {
    json!({ "action": "add_learner", "address": cluster.address(id) })
}

fn has(rules: &[String], rule: &str) -> bool {
    rules.iter().any(|code| code == rule)
}

#[tokio::test(flavor = "multi_thread")]
async fn accident_36_timed_out_change_is_verified_and_succeeds() {
    let (cluster, console) = start_controllers(Shape::dropping_nonmembers_soon()).await;
    for trap in [
        OneTimeFault::TimesOutAfterwards,
        OneTimeFault::BreaksAfterwards,
    ] {
        cluster.inject_fault("n1", trap);
        let sent = cluster.calls("n1", "add-member");
        console.done(&add(&cluster, "n5")).await;
        assert_eq!(cluster.votes("n5"), Some(false));
        assert!(cluster.calls("n1", "add-member") <= sent + 1);
        console.done(&act("remove", "n5")).await;
        assert_eq!(cluster.votes("n5"), None);
        cluster
            .until("n5 has been let go", |state| {
                state.connected_nonmembers("n1").is_empty()
            })
            .await;
    }
    for follower in ["n2", "n3", "n4"] {
        assert_eq!(cluster.calls(follower, "add-member"), 0, "it was forwarded");
    }
    console.running.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn accident_37_rejects_promotion_of_connected_non_member() {
    let (cluster, console) = start_controllers(Shape::default()).await;
    let everybody = ["n1", "n2", "n3", "n4"].map(str::to_owned);
    cluster.simulation.state().node_mut("n5").connected_to = everybody.into();
    let (status, answer) = console.submit(&act("promote", "n5")).await;
    assert!([404, 422].contains(&status), "{answer}");
    assert_eq!(cluster.votes("n5"), None);
    let view = console.view().await;
    assert_eq!(view["quorum"]["voters"], 3);
    console.running.stop().await;
}

mod full {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn accident_35_promotion_previews_removal_and_rejects_fatal_gap() {
        let (mut cluster, console) = start_controllers(Shape::default()).await;
        let dialog = console.preview(&act("promote", "n4")).await;
        assert!(has(&rules(&dialog["checks"], "warn"), "removed-then-added"));
        let step = dialog["steps"][0]["rest"].as_str().unwrap();
        assert!(step.contains("to remove n4 and add it again"), "{step}");
        console.done(&act("promote", "n4")).await;
        assert_eq!(cluster.votes("n4"), Some(true));
        console.done(&act("demote", "n4")).await;
        assert_eq!(cluster.votes("n4"), Some(false));
        cluster.kill("n3").await;
        console
            .wait_for_view("n3 is silent", 60, |view| {
                member(view, "n3")["answering"] == false
            })
            .await;
        let refused = console.refused(&act("demote", "n2")).await;
        assert!(has(&refused, "quorum-would-be-lost"), "{refused:?}");
        let refused = console.refused(&act("demote", "n3")).await;
        assert!(has(&refused, "member-not-seen"), "{refused:?}");
        assert_eq!(cluster.votes("n2"), Some(true));
        console.running.stop().await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn accident_35_issue_has_address_of_excluded_controller() {
        let (cluster, console) = start_controllers(Shape::default()).await;
        cluster.inject_fault("n1", OneTimeFault::StopsHalfWay);
        console.accepted(&act("promote", "n4")).await;
        let view = console
            .wait_for_view("n4 is outside", 60, |view| {
                issue(view, "left-outside", "n4").is_some()
            })
            .await;
        assert_eq!(cluster.votes("n4"), None);
        let found = issue(&view, "left-outside", "n4").unwrap();
        let hint = found["hint"].as_str().unwrap();
        assert!(hint.contains(&cluster.address("n4")), "{hint}");
        console.running.stop().await;
    }
}
