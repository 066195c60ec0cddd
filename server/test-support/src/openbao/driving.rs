//! The driver on real OpenBao nodes, for the tests of `quorate-drivers`.

use std::{sync::Arc, time::Duration};

use quorate_driver_api::Driver;
use quorate_drivers::{ConnectionSettings, connect};
use quorate_model::{Kind, Secret};

use crate::openbao::Cluster;

pub fn connection(cluster: &Cluster) -> ConnectionSettings {
    ConnectionSettings {
        token: Some(Secret::new(cluster.operator.clone())),
        change_timeout: Duration::from_secs(10),
        ..ConnectionSettings::new(
            "real",
            Kind::Openbao,
            cluster
                .nodes
                .iter()
                .take(2)
                .map(|node| node.api.clone())
                .collect(),
        )
    }
}

pub fn driver(cluster: &Cluster) -> Arc<dyn Driver> {
    connect(connection(cluster)).unwrap()
}
