//! Compares the driver's calls and the stand-in's responses with upstream's API description: every
//! field must exist there with the same type.

use quorate_driver_api::PollContext;
use quorate_model::Action;
use quorate_test_support::{
    contract::{
        actions::{demote, promote, remove, transfer},
        checks::role,
    },
    openziti::{Exchange, OneTimeFault, Shape, StandIn, description::Description},
};
use serde_json::Value;

use super::fixture::{Fixture, add};

/// Known differences between the code of the controllers and the description.
fn known_difference(exchange: &Exchange, difference: &str) -> bool {
    let no_answer = difference.contains("is no answer");
    let cut_off = exchange.status == 503 && no_answer;
    // A path that an old controller does not have.
    let is_snapshot = exchange.path.ends_with("/database/snapshot");
    let unknown = is_snapshot && exchange.status == 404 && no_answer;
    let no_times = difference.contains("Time is null") || difference.contains(".errors is null");
    let listed = difference.contains(".value is none of the described types");
    cut_off || no_times || listed || unknown
}

fn differences(description: &Description, exchange: &Exchange) -> Vec<String> {
    let call = format!(
        "{} {} ({})",
        exchange.method, exchange.path, exchange.status
    );
    let path = exchange.path.strip_prefix(description.base_path());
    let Some(path) = path else {
        return Vec::new();
    };
    let Some(operation) = description.operation(&exchange.method, path) else {
        return vec![format!("{call}: no such call")];
    };
    let mut found = Vec::new();
    match (description.body(operation), &exchange.request) {
        (Some(shape), Some(body)) => found.extend(description.differences(body, &shape, "sent")),
        (Some(_), None) => found.push("sent nothing where a body is described".to_owned()),
        (None, Some(_)) => found.push("sent a body where none is described".to_owned()),
        (None, None) => {}
    }
    let answer: Value = serde_json::from_slice(&exchange.answer).unwrap_or(Value::Null);
    match description.answer(operation, exchange.status) {
        Some(shape) => found.extend(description.differences(&answer, &shape, "answered")),
        None => found.push("is no answer that is described".to_owned()),
    }
    found.retain(|difference| !known_difference(exchange, difference));
    found
        .into_iter()
        .map(|difference| format!("{call}: {difference}"))
        .collect()
}

fn all_differences(description: &Description, cluster: &StandIn) -> Vec<String> {
    let mut found: Vec<String> = cluster
        .exchanges()
        .iter()
        .flat_map(|exchange| differences(description, exchange))
        .collect();
    found.sort();
    found.dedup();
    found
}

/// Makes every call of the driver, including failing ones.
async fn call_everything(fixture: &mut Fixture) {
    let new_member = fixture.cluster.address("n5");
    fixture.apply(Action::Snapshot).await;
    fixture.apply(Action::Snapshot).await;
    fixture
        .cluster
        .simulation
        .state()
        .node_mut("n1")
        .older_snapshots = true;
    fixture.apply(Action::Snapshot).await;
    fixture.apply(Action::CheckIntegrity).await;
    fixture.apply(add(new_member)).await;
    // Quorate reaches this one, and the leader does not.
    let unreachable = fixture.cluster.open_control_port("n9").await;
    fixture.apply(add(unreachable)).await;
    fixture
        .observe_until("n5 is there", |observation| {
            role(observation, "n5").is_some()
        })
        .await;
    fixture.apply(promote("n5")).await;
    fixture.apply(transfer("n4")).await;
    fixture.apply(transfer("n2")).await;
    fixture.poll().await;
    fixture.apply(demote("n5")).await;
    fixture
        .cluster
        .inject_fault("n2", OneTimeFault::TimesOutAfterwards);
    fixture.apply(remove("n5")).await;
    fixture.driver.diagnose(&PollContext::default()).await;
}

#[tokio::test]
async fn calls_match_upstream_api_description() {
    let description = Description::read();
    for shape in [Shape::of_1_6(), Shape::of_2_1()] {
        let mut fixture = Fixture::start(shape).await;
        call_everything(&mut fixture).await;
        let found = all_differences(&description, &fixture.cluster);
        assert_eq!(found, [""; 0]);
        for path in [
            "/cluster/list-members",
            "/cluster/add-member",
            "/cluster/remove-member",
            "/cluster/transfer-leadership",
            "/database",
            "/database/snapshot",
            "/database/check-data-integrity",
            "/database/data-integrity-results",
            "/inspections",
        ] {
            let called = fixture.cluster.exchanges();
            assert!(
                called.iter().any(|exchange| exchange.path.ends_with(path)),
                "{path}"
            );
        }
    }
}

#[tokio::test]
async fn detects_undescribed_calls() {
    let description = Description::read();
    let fixture = Fixture::start(Shape::default()).await;
    let listed = fixture.cluster.exchanges();
    let good = listed
        .iter()
        .find(|exchange| exchange.path.ends_with("list-members") && exchange.status == 200)
        .unwrap();
    assert_eq!(differences(&description, good), [""; 0]);
    let changed = |from: &str, to: &str| {
        let text = String::from_utf8(good.answer.to_vec()).unwrap();
        assert!(text.contains(from), "{text}");
        let mut exchange = good.clone();
        exchange.answer = text.replace(from, to).into();
        !differences(&description, &exchange).is_empty()
    };
    assert!(changed("\"voter\":true", "\"voter\":\"yes\""));
    assert!(changed("\"voter\":", "\"isVoter\":"));
    assert!(changed("\"leader\":true", "\"leader\":true,\"term\":3"));
    let mut other_path = good.clone();
    other_path.path = "/fabric/v1/raft/list-members".to_owned();
    assert!(!differences(&description, &other_path).is_empty());
    let mut other_status = good.clone();
    other_status.status = 404;
    assert!(!differences(&description, &other_status).is_empty());
}
