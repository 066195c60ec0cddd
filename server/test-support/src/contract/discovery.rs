//! Drivers with seeds from DNS or Consul, and what they report about these sources.

use std::{fs, path::Path, sync::Arc, time::Duration};

use quorate_driver_api::{Diagnosis, Driver};
use quorate_drivers::{ConnectionSettings, Lookups, connect};
use quorate_model::{Kind, Note, Observation, Secret};
use quorate_test_base::wait;
use serde_json::Value;

use crate::openraft::{Cluster, TOKEN};

pub const DEADLINE: Duration = Duration::from_secs(3);

pub fn connection(seeds: &[String], lookups: Lookups) -> ConnectionSettings {
    ConnectionSettings {
        token: Some(Secret::new(TOKEN)),
        lookups,
        status_timeout: Duration::from_secs(2),
        change_timeout: Duration::from_secs(10),
        ..ConnectionSettings::new("found", Kind::Agent, seeds.to_vec())
    }
}

pub fn with_token(token: &str) -> Lookups {
    Lookups {
        consul_token: Some(Secret::new(token)),
        ..Lookups::default()
    }
}

pub fn driver(seeds: &[&str], lookups: Lookups) -> Arc<dyn Driver> {
    let seeds: Vec<String> = seeds.iter().map(|seed| (*seed).to_owned()).collect();
    connect(connection(&seeds, lookups)).unwrap()
}

pub fn port(cluster: &Cluster, id: u64) -> u16 {
    cluster.nodes[&id].address.port()
}

pub fn answering(observation: &Observation) -> Vec<&str> {
    let nodes = observation.nodes.iter().filter(|node| node.answered());
    nodes.map(|node| node.id.as_str()).collect()
}

/// The error of the failing source and the number of addresses that the driver kept.
pub fn failing(observation: &Observation) -> Option<(&str, u64)> {
    observation.notes.iter().find_map(|note| match note {
        Note::SourceFailed { why, kept, .. } => Some((why.as_str(), *kept)),
        _ => None,
    })
}

pub async fn observe_until(
    driver: &Arc<dyn Driver>,
    what: &str,
    holds: impl Fn(&Observation) -> bool,
) -> Observation {
    wait::for_value(what, 60, || driver.observe(DEADLINE), holds).await
}

pub fn codes(lines: &[Diagnosis]) -> Vec<&str> {
    lines.iter().map(|line| line.code.as_str()).collect()
}

/// A recorded response of Consul.
pub fn recorded(name: &str) -> Value {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join(format!(
        "../drivers/tests/recorded/consul-1.16.3/{name}.json"
    ));
    let whole: Value = serde_json::from_str(&fs::read_to_string(path).unwrap()).unwrap();
    whole["response"].clone()
}
