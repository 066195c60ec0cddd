//! The driver on real Dragonboat hosts, for the tests of `quorate-drivers`.

use std::{sync::Arc, time::Duration};

use quorate_domain::lag;
use quorate_driver_api::Driver;
use quorate_drivers::{ConnectionSettings, connect};
use quorate_model::{Action, Kind, MemberId, Observation, Role, Secret};

use crate::{
    contract::checks::{apply_until_accepted, claims, observe_until, report, role},
    dragonboat::{Hosts, TOKEN},
};

/// The driver of the only group, or of the first of many.
pub fn driver(hosts: &Hosts, seed: &str) -> Arc<dyn Driver> {
    let driver = driver_of(vec![hosts.origin(seed)]);
    if hosts.groups == 1 {
        driver
    } else {
        driver.group("default").unwrap()
    }
}

pub fn driver_of(seeds: Vec<String>) -> Arc<dyn Driver> {
    connect(ConnectionSettings {
        token: Some(Secret::new(TOKEN)),
        change_timeout: Duration::from_secs(11),
        ..ConnectionSettings::new("dragonboat", Kind::Agent, seeds)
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
        observation.membership.is_some()
            && observation.nodes.iter().all(|node| {
                let named = node
                    .says
                    .as_ref()
                    .and_then(|report| report.names_leader.as_ref());
                named.is_some_and(|named| named.as_str() == leader)
            })
    })
    .await
}

pub fn leader(observation: &Observation) -> String {
    claims(observation)[0].to_owned()
}

pub async fn add(driver: &Arc<dyn Driver>, hosts: &Hosts) {
    let action = Action::AddLearner {
        address: hosts.origin("host-4"),
        member: None,
    };
    let receipt = apply_until_accepted(driver, action, hosts.dir.path()).await;
    assert_eq!(receipt.member, Some(id("host-4")));
    observe_until(driver, "it is a learner and level", 30, |observation| {
        role(observation, "host-4") == Some(Role::Learner)
            && report(observation, "host-4").answered()
            && lag::lag(observation, &id("host-4")).is_some_and(|(lag, _)| lag < 10)
    })
    .await;
}
