//! Frozen, dead and partitioned members, and a Raft core that hangs.

use quorate_model::{Action, Observation};
use quorate_test_support::{
    contract::checks::{self, assert_refused_with, claims, observe_until, report},
    hashicorp_raft::driving::{id, leader, other, settled, start_three_voters},
};
use rustix::process::Signal;
use serde_json::json;

#[tokio::test(flavor = "multi_thread")]
async fn hashicorp_raft_survives_failed_members() {
    let (mut nodes, driver) = start_three_voters().await;
    let dir = nodes.dir.path().to_owned();
    let observation = settled(&driver).await;
    let first = leader(&observation);
    let victim = other(&observation, &[&leader(&observation)]);
    let spare = other(&observation, &[&first, &victim]);

    nodes.running[&victim].signal(Signal::STOP);
    checks::assert_only_failed_member_is_silent(&driver, &victim).await;
    let transfer = Action::Transfer {
        member: Some(id(&victim)),
    };
    assert_refused_with(&driver, transfer, &dir, "not-heard").await;
    let remove = Action::Remove { member: id(&spare) };
    assert_refused_with(&driver, remove, &dir, "majority-at-risk").await;
    nodes.running[&victim].signal(Signal::CONT);
    settled(&driver).await;

    let port = nodes.kill(&first);
    let observation = observe_until(
        &driver,
        "another leads",
        30,
        |observation| matches!(claims(observation)[..], [leader] if leader != first),
    )
    .await;
    let second = leader(&observation);
    nodes.restart(&first, port);
    settled(&driver).await;

    let cut: Vec<&String> = nodes.running.keys().filter(|id| **id != second).collect();
    nodes.fault(&second, json!({ "cut": cut })).await;
    let others: Vec<String> = cut.into_iter().cloned().collect();
    for other in &others {
        nodes.fault(other, json!({ "cut": [second] })).await;
    }
    observe_until(
        &driver,
        "another leads, and it alone claims to",
        30,
        |observation| matches!(claims(observation)[..], [leader] if leader != second),
    )
    .await;
    for member in ["a", "b", "c"] {
        nodes.fault(member, json!({})).await;
    }
    settled(&driver).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn hanging_hashicorp_raft_core_is_faulty() {
    let (nodes, driver) = start_three_voters().await;
    let observation = settled(&driver).await;
    let stopped = other(&observation, &[&leader(&observation)]);
    let frozen = leader(&observation);
    nodes.fault(&stopped, json!({ "stop_core": true })).await;
    let faulty = |observation: &Observation, member: &str| {
        let reported = report(observation, member).says.as_ref();
        reported.is_some_and(|reported| reported.fault.is_some() && !reported.claims_leadership)
    };
    observe_until(&driver, "a stopped core is reported", 30, |observation| {
        faulty(observation, &stopped)
    })
    .await;
    nodes.load(3000).await;
    nodes.fault(&frozen, json!({ "freeze_apply": true })).await;
    observe_until(&driver, "a hanging core is reported", 30, |observation| {
        faulty(observation, &frozen)
    })
    .await;
    nodes.fault(&frozen, json!({})).await;
}
