//! The driver on real etcd clusters: 3.6, unless a test names another version. The tests compare what
//! it reports with the members and `etcdctl` while members are killed, frozen or partitioned, and cover
//! the accidents that etcd allows and `quorate check`.

mod access;
mod accidents;
mod contact;
mod contract;
mod life;
mod rounds;
mod settings;
mod unplugged;
mod versions;
mod wrong_address;

use std::{sync::Arc, time::Duration};

use quorate_domain::cluster::Kind;
use quorate_drivers::{Connection, Driver, connect};
use quorate_test_support::etcd::Cluster;

fn connection(seeds: Vec<String>) -> Connection {
    Connection {
        change_timeout: Duration::from_secs(20),
        ..Connection::new("real", Kind::Etcd, seeds)
    }
}

fn driver(cluster: &Cluster) -> Arc<dyn Driver> {
    let seeds = ["n1", "n2"].map(|name| cluster.node(name).client.clone());
    connect(connection(seeds.to_vec())).unwrap()
}
