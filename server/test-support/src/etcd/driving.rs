//! The driver on real etcd members, for the tests of `quorate-drivers`.

use std::{sync::Arc, time::Duration};

use quorate_driver_api::Driver;
use quorate_drivers::{ConnectionSettings, connect};
use quorate_model::Kind;

use crate::etcd::Cluster;

pub fn connection(seeds: Vec<String>) -> ConnectionSettings {
    ConnectionSettings {
        change_timeout: Duration::from_secs(20),
        ..ConnectionSettings::new("real", Kind::Etcd, seeds)
    }
}

pub fn driver(cluster: &Cluster) -> Arc<dyn Driver> {
    let seeds = ["n1", "n2"].map(|name| cluster.node(name).client.clone());
    connect(connection(seeds.to_vec())).unwrap()
}
