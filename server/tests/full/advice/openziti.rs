//! Issues that only OpenZiti has, on simulated controllers.

use std::time::Duration;

use quorate_model::Kind;
use quorate_test_console::console::watching::{Console, act, member};
use quorate_test_support::openziti::{OneTimeFault, Shape, StandIn};
use serde_json::{Value, json};

use super::{next_steps, offered, run_printed_command, wait_until_resolved};

async fn start_controllers(shape: Shape) -> (StandIn, Console) {
    let cluster = StandIn::start(shape).await;
    let driver = quorate_drivers::connect(cluster.connection(&["n1", "n2"])).unwrap();
    let console = Console::start(Kind::Openziti, driver).await;
    (cluster, console)
}

#[tokio::test(flavor = "multi_thread")]
async fn excluded_controller_is_added_and_promoted() {
    let (cluster, console) = start_controllers(Shape::default()).await;
    cluster.inject_fault("n1", OneTimeFault::StopsHalfWay);
    let control = &console.running.control;
    control
        .changes
        .set_timeout_for_tests(Duration::from_secs(3));
    console.accepted(&act("promote", "n4")).await;
    let words = "Add tls:127.0.0.1";
    let steps = next_steps(&console, "left-outside", Some("n4"), words).await;
    assert_eq!(cluster.votes("n4"), None);
    let still_runs = |view: &Value| view["running_change"].is_null();
    console
        .wait_for_view("the change has ended", 90, still_runs)
        .await;
    control
        .changes
        .set_timeout_for_tests(Duration::from_secs(60));
    console
        .done(&offered(&steps[0], String::new).unwrap())
        .await;
    wait_until_resolved(&console, "left-outside", Some("n4")).await;
    assert_eq!(steps[1]["text"], "Then change its role again.");
    console.done(&act("promote", "n4")).await;
    assert_eq!(cluster.votes("n4"), Some(true));
    console.running.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn adding_confirms_connected_controller() {
    let cluster = StandIn::start(Shape::of_2_1()).await;
    // Before the first poll. If a poll gets the list of one controller from before n5 connected, that
    // proves for good that n5 is no member.
    {
        let mut state = cluster.simulation.state();
        let connected = state.node_mut("n5");
        connected.connected_to = ["n1", "n2", "n3", "n4"].map(str::to_owned).into();
        connected.has_api_addresses = false;
        connected.slow = Duration::from_secs(5);
    }
    let driver = quorate_drivers::connect(cluster.connection(&["n1", "n2"])).unwrap();
    let console = Console::start_without_waiting(Kind::Openziti, driver, |_| {}).await;
    // A slow first poll may not confirm the leader, and then no change is offered.
    let has_leader = |view: &Value| view["leader"]["status"] == "agreed";
    console
        .wait_for_view("the leader is confirmed", 60, has_leader)
        .await;
    let words = "add it as a learner";
    let steps = next_steps(&console, "member-unconfirmed", Some("n5"), words).await;
    let add = offered(&steps[0], String::new).unwrap();
    let change = console.accepted(&add).await;
    cluster.simulation.state().node_mut("n5").slow = Duration::ZERO;
    assert_eq!(console.end(&change).await["state"], "succeeded");
    let view = wait_until_resolved(&console, "member-unconfirmed", Some("n5")).await;
    assert_eq!(member(&view, "n5")["role"], "learner", "{view}");
    assert_eq!(cluster.votes("n5"), Some(false));
    console.running.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn controllers_of_one_build_resolve_issue() {
    let (cluster, console) = start_controllers(Shape::default()).await;
    cluster.simulation.state().node_mut("n3").version = "v2.0.2".to_owned();
    next_steps(
        &console,
        "backend-unhealthy",
        None,
        "Fix the cause on the members",
    )
    .await;
    cluster.simulation.state().node_mut("n3").version = "v2.0.3".to_owned();
    wait_until_resolved(&console, "backend-unhealthy", None).await;
    console.running.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn printed_integrity_check_runs() {
    let (cluster, console) = start_controllers(Shape::default()).await;
    run_printed_command(&console, &json!({ "action": "check_integrity" })).await;
    assert!(cluster.calls("n1", "database/check-data-integrity") > 0);
    console.running.stop().await;
}
