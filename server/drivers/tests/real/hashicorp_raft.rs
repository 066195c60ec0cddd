//! The hashicorp/raft agent: the conformance suite and the agent driver on real nodes, each a
//! process of the Go example. Compares what the driver reports with the state of Raft itself.

mod contract;
mod faults;

use std::{sync::Arc, time::Duration};

use quorate_domain::{
    action::Action,
    cluster::{Kind, MemberId, Role},
    observation::Observation,
};
use quorate_drivers::{Connection, Driver, Secret, connect};
use quorate_test_support::{
    contract::checks::{apply_until_accepted, claims, observe_until, role},
    hashicorp_raft::{Nodes, TOKEN},
};

fn driver(seeds: Vec<String>) -> Arc<dyn Driver> {
    connect(Connection {
        token: Some(Secret::new(TOKEN)),
        change_timeout: Duration::from_secs(10),
        ..Connection::new("go", Kind::Agent, seeds)
    })
    .unwrap()
}

fn id(member: &str) -> MemberId {
    MemberId::from(member)
}

/// Waits until one member leads and all members respond and name it.
async fn settled(driver: &Arc<dyn Driver>) -> Observation {
    observe_until(driver, "all name one leader", 30, |observation| {
        let [leader] = claims(observation)[..] else {
            return false;
        };
        observation.nodes.iter().all(|node| {
            let named = node.says.as_ref().and_then(|it| it.names_leader.as_ref());
            named.is_some_and(|named| named.as_str() == leader)
        })
    })
    .await
}

async fn add(driver: &Arc<dyn Driver>, nodes: &mut Nodes, member: &str) {
    let address = nodes.new_member(member);
    let action = Action::AddLearner {
        address,
        member: None,
    };
    apply_until_accepted(driver, action, nodes.dir.path()).await;
}

/// Starts a cluster of the voters a, b and c through the driver.
async fn start_three_voters() -> (Nodes, Arc<dyn Driver>) {
    let mut nodes = Nodes::start();
    let driver = driver(nodes.origins());
    settled(&driver).await;
    for member in ["b", "c"] {
        add(&driver, &mut nodes, member).await;
        let promote = Action::Promote { member: id(member) };
        apply_until_accepted(&driver, promote, nodes.dir.path()).await;
    }
    settled(&driver).await;
    (nodes, driver)
}

fn leader(observation: &Observation) -> String {
    claims(observation)[0].to_owned()
}

fn other(observation: &Observation, but: &[&str]) -> String {
    let voters = ["a", "b", "c"].into_iter();
    let mut remaining = voters
        .filter(|voter| role(observation, voter) == Some(Role::Voter) && !but.contains(voter));
    remaining.next().expect("another voter").to_owned()
}
