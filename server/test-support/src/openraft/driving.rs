//! The driver on real openraft nodes, for the tests of `quorate-drivers`.

use std::{sync::Arc, time::Duration};

use quorate_driver_api::Driver;
use quorate_drivers::{ConnectionSettings, connect};
use quorate_model::{Kind, MemberId, Observation, Secret};

use crate::{
    contract::checks::{claims, observe_until},
    openraft::{Cluster, TOKEN},
};

pub fn connection(seeds: Vec<String>) -> ConnectionSettings {
    ConnectionSettings {
        token: Some(Secret::new(TOKEN)),
        change_timeout: Duration::from_secs(10),
        ..ConnectionSettings::new("agents", Kind::Agent, seeds)
    }
}

pub fn address(cluster: &Cluster, id: u64) -> String {
    format!("http://{}", cluster.nodes[&id].address)
}

pub fn driver(cluster: &Cluster) -> Arc<dyn Driver> {
    connect(connection(vec![address(cluster, 1)])).unwrap()
}

pub fn id(member: u64) -> MemberId {
    MemberId(format!("node-{member}"))
}

/// The leader had contact with all three other members within 300 ms.
pub async fn settled(driver: &Arc<dyn Driver>) -> Observation {
    observe_until(driver, "the leader has heard of all", 60, |observation| {
        let fresh = |age: Option<u64>| age.is_some_and(|age| age < 300);
        claims(observation).len() == 1
            && observation.progress.len() == 3
            && observation
                .progress
                .values()
                .all(|other| fresh(other.last_contact_ms))
    })
    .await
}
