//! The driver on real etcd members, for the tests of `quorate-drivers`.

use std::{sync::Arc, time::Duration};

use quorate_drivers::{Connection, Driver, connect};
use quorate_model::Kind;

use crate::etcd::Cluster;

pub fn connection(seeds: Vec<String>) -> Connection {
    Connection {
        change_timeout: Duration::from_secs(20),
        ..Connection::new("real", Kind::Etcd, seeds)
    }
}

pub fn driver(cluster: &Cluster) -> Arc<dyn Driver> {
    let seeds = ["n1", "n2"].map(|name| cluster.node(name).client.clone());
    connect(connection(seeds.to_vec())).unwrap()
}
