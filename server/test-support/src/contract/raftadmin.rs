//! Connections to raftadmin, and checks of the cause that `quorate check` names.

use std::time::{Duration, Instant};

use quorate_driver_api::{Diagnosis, PollContext};
use quorate_drivers::{ConnectionSettings, connect};
use quorate_model::{Answer as NodeAnswer, Kind, Observation};

pub fn connection(seeds: Vec<String>) -> ConnectionSettings {
    ConnectionSettings {
        change_timeout: Duration::from_secs(15),
        ..ConnectionSettings::new("raftadmin", Kind::Raftadmin, seeds)
    }
}

/// The poll timeout for tests where nothing should time out.
pub const POLL_TIMEOUT: Duration = Duration::from_secs(20);

/// A long timeout, because stand-ins respond late on busy machines.
pub fn connection_for_busy_machine(seeds: Vec<String>) -> ConnectionSettings {
    ConnectionSettings {
        status_timeout: Duration::from_secs(8),
        ..connection(seeds)
    }
}

/// Polls and runs the check. The poll ends in time.
async fn poll_and_check(connection: ConnectionSettings) -> (Observation, Vec<Diagnosis>) {
    let driver = connect(connection).unwrap();
    let start = Instant::now();
    let observation = driver.observe(POLL_TIMEOUT).await;
    assert!(start.elapsed() < POLL_TIMEOUT, "{:?}", start.elapsed());
    assert_eq!(observation.nodes.len(), 1, "{observation:#?}");
    (observation, driver.diagnose(&PollContext::default()).await)
}

/// Expects this cause for the only seed, with a hint.
pub async fn assert_cause(connection: ConnectionSettings, code: &str) {
    assert_one_of(connection, &[code]).await;
}

pub async fn assert_one_of(connection: ConnectionSettings, codes: &[&str]) {
    let (observation, lines) = poll_and_check(connection).await;
    assert!(
        matches!(
            observation.nodes[0].answer,
            NodeAnswer::InvalidResponse(_) | NodeAnswer::Silent(_)
        ),
        "{codes:?}: {:?}",
        observation.nodes[0]
    );
    assert!(observation.membership.is_none());
    let causes: Vec<&Diagnosis> = lines.iter().filter(|line| !line.ok).collect();
    assert_eq!(causes.len(), 1, "{lines:#?}");
    assert!(
        codes.contains(&causes[0].code.as_str()),
        "{codes:?}: {lines:#?}"
    );
    assert!(causes[0].hint.as_ref().is_some_and(|hint| !hint.is_empty()));
}
