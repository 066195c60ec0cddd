//! Three healthy stand-in controllers, one of which changes a response.

use std::{sync::Arc, time::Duration};

use quorate_driver_api::Driver;
use quorate_drivers::{ConnectionSettings, connect};
use quorate_model::Observation;
use quorate_test_support::openziti::{Shape, StandIn};
use serde_json::{Value, json};

use crate::evidence::{UNKNOWN_ERROR, assert_quoted, is_ok, mutations, names_missing_evidence};

const LIST: &str = "/fabric/v1/cluster/list-members";
const INSPECTIONS: &str = "/fabric/v1/inspections";
const INTEGRITY: &str = "/fabric/v1/database/data-integrity-results";
const ADDRESSES: &str = "/edge/management/v1/controllers";
/// Any controller may be asked for what all of them know.
const ALL: &[&str] = &["n1", "n2", "n3"];
const FOLLOWER: &[&str] = &["n2"];
/// For busy machines.
const TIMEOUT: Duration = Duration::from_secs(20);

/// `n1` leads.
async fn start() -> StandIn {
    let shape = Shape {
        learners: 0,
        spares: 0,
        ..Shape::of_2_1()
    };
    StandIn::start(shape).await
}

fn driver(cluster: &StandIn) -> Arc<dyn Driver> {
    connect(ConnectionSettings {
        status_timeout: TIMEOUT,
        ..cluster.connection(ALL)
    })
    .unwrap()
}

async fn poll_until_ok(driver: &Arc<dyn Driver>) {
    let mut polls = 0;
    loop {
        let observation = driver.observe(TIMEOUT).await;
        if is_ok(&observation) && !names_missing_evidence(&observation) {
            return;
        }
        polls += 1;
        assert!(polls < 100, "{observation:#?}");
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

/// The last response of one of the controllers `ids` at `path`.
fn last_response(cluster: &StandIn, ids: &[&str], path: &str) -> Value {
    let mut exchanges = cluster.exchanges().into_iter().rev();
    let last = exchanges.find(|exchange| {
        ids.contains(&exchange.node.as_str()) && exchange.path == path && exchange.status == 200
    });
    serde_json::from_slice(&last.unwrap().answer).unwrap()
}

/// Polls while the controllers `ids` send this status and body at `path`.
async fn poll_with(
    cluster: &StandIn,
    driver: &Arc<dyn Driver>,
    ids: &[&str],
    path: &str,
    status: u16,
    body: Value,
) -> Observation {
    let replace = |replaced: Option<(String, (u16, Value))>| {
        let mut state = cluster.simulation.state();
        for id in ids {
            state.node_mut(id).replaced_response.clone_from(&replaced);
        }
    };
    replace(Some((path.to_owned(), (status, body))));
    // The first poll of a driver may end before it knows all addresses.
    driver.observe(TIMEOUT).await;
    let observation = driver.observe(TIMEOUT).await;
    replace(None);
    observation
}

/// Mutates each field in the member list of `id`, in which `id` has this position.
async fn assert_needs_member_list(id: &str, position: usize) {
    let cluster = start().await;
    let driver = driver(&cluster);
    poll_until_ok(&driver).await;
    let own = ["id", "voter", "leader", "connected", "readOnly"];
    let mut evidence = own.map(|key| format!("/data/{position}/{key}")).to_vec();
    evidence.extend(["/data", "/data/0/id", "/data/0/leader"].map(str::to_owned));
    for (field, body) in mutations(&last_response(&cluster, &[id], LIST)) {
        let observation = poll_with(&cluster, &driver, &[id], LIST, 200, body.clone()).await;
        let is_ok = is_ok(&observation);
        assert!(
            !(is_ok && evidence.contains(&field)),
            "ok without {field}: {body}"
        );
        poll_until_ok(&driver).await;
    }
}

#[tokio::test]
async fn openziti_leader_is_not_ok_without_evidence() {
    assert_needs_member_list("n1", 0).await;
}

#[tokio::test]
async fn openziti_follower_is_not_ok_without_evidence() {
    assert_needs_member_list("n2", 1).await;
}

#[tokio::test]
async fn names_missing_index_of_controller() {
    let cluster = start().await;
    let driver = driver(&cluster);
    poll_until_ok(&driver).await;
    // Now that all addresses are known, each controller is inspected only for itself.
    driver.observe(TIMEOUT).await;
    for (field, body) in mutations(&last_response(&cluster, FOLLOWER, INSPECTIONS)) {
        let observation = poll_with(&cluster, &driver, FOLLOWER, INSPECTIONS, 200, body).await;
        assert!(is_ok(&observation), "{field}: {observation:#?}");
        let is_needed = field.starts_with("/values") && !field.ends_with("/timeline");
        assert_eq!(names_missing_evidence(&observation), is_needed, "{field}");
    }
}

#[tokio::test]
async fn names_missing_integrity_result() {
    let cluster = start().await;
    let first = driver(&cluster);
    poll_until_ok(&first).await;
    first.observe(TIMEOUT).await;
    for (field, body) in mutations(&last_response(&cluster, ALL, INTEGRITY)) {
        // A driver reads the result only twice a minute.
        let driver = driver(&cluster);
        let observation = poll_with(&cluster, &driver, ALL, INTEGRITY, 200, body).await;
        assert!(is_ok(&observation), "{field}: {observation:#?}");
        let is_needed = ["/data", "/data/inProgress"].contains(&field.as_str());
        assert!(
            !is_needed || names_missing_evidence(&observation),
            "{field}"
        );
    }
}

#[tokio::test]
async fn quotes_unknown_error_of_each_openziti_call() {
    let cluster = start().await;
    let problem = json!({ "error": { "code": "NEW", "message": UNKNOWN_ERROR } });
    let failed = json!({ "success": false, "errors": [format!("n2: {UNKNOWN_ERROR}")] });
    for ((ids, path), (status, body)) in [
        ((FOLLOWER, LIST), (500, problem.clone())),
        ((FOLLOWER, LIST), (409, problem.clone())),
        ((FOLLOWER, INSPECTIONS), (500, problem.clone())),
        ((FOLLOWER, INSPECTIONS), (200, failed)),
        ((ALL, INTEGRITY), (503, problem.clone())),
        ((ALL, ADDRESSES), (500, problem)),
    ] {
        let driver = driver(&cluster);
        let observation = poll_with(&cluster, &driver, ids, path, status, body).await;
        assert_quoted(&observation, UNKNOWN_ERROR);
        poll_until_ok(&driver).await;
    }
}
