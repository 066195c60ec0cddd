//! The driver on real hashicorp/raft nodes, for the tests of `quorate-drivers`.

use std::{sync::Arc, time::Duration};

use quorate_driver_api::Driver;
use quorate_drivers::{ConnectionSettings, connect};
use quorate_model::{Action, Kind, MemberId, Observation, Role, Secret};

use crate::{
    contract::checks::{apply_until_accepted, claims, observe_until, role},
    hashicorp_raft::{Nodes, TOKEN},
};

pub fn driver(seeds: Vec<String>) -> Arc<dyn Driver> {
    connect(ConnectionSettings {
        token: Some(Secret::new(TOKEN)),
        change_timeout: Duration::from_secs(10),
        ..ConnectionSettings::new("go", Kind::Agent, seeds)
    })
    .unwrap()
}

pub fn id(member: &str) -> MemberId {
    MemberId::from(member)
}

/// Waits until one member leads and all members respond and name it.
pub async fn settled(driver: &Arc<dyn Driver>) -> Observation {
    observe_until(driver, "all name one leader", 30, |observation| {
        let [leader] = claims(observation)[..] else {
            return false;
        };
        observation.nodes.iter().all(|node| {
            let named = node
                .says
                .as_ref()
                .and_then(|report| report.names_leader.as_ref());
            named.is_some_and(|named| named.as_str() == leader)
        })
    })
    .await
}

pub async fn add(driver: &Arc<dyn Driver>, nodes: &mut Nodes, member: &str) {
    let address = nodes.new_member(member);
    let action = Action::AddLearner {
        address,
        member: None,
    };
    apply_until_accepted(driver, action, nodes.dir.path()).await;
}

/// Starts a cluster of the voters a, b and c through the driver.
pub async fn start_three_voters() -> (Nodes, Arc<dyn Driver>) {
    let mut nodes = Nodes::start();
    let driver = driver(nodes.origins());
    settled(&driver).await;
    for member in ["b", "c"] {
        add(&driver, &mut nodes, member).await;
        let promote = Action::Promote { member: id(member) };
        apply_until_accepted(&driver, promote, nodes.dir.path()).await;
    }
    nodes.wait_for_same_members().await;
    settled(&driver).await;
    (nodes, driver)
}

pub fn leader(observation: &Observation) -> String {
    claims(observation)[0].to_owned()
}

pub fn other(observation: &Observation, but: &[&str]) -> String {
    let voters = ["a", "b", "c"].into_iter();
    let mut remaining = voters
        .filter(|voter| role(observation, voter) == Some(Role::Voter) && !but.contains(voter));
    remaining.next().expect("another voter").to_owned()
}
