//! A check of the token that fails is repeated, although the next complete poll is minutes away.

use quorate_driver_api::{Depth, Driver, PollContext};
use quorate_model::{Note, Observation, Verb};
use quorate_test_base::wait;
use quorate_test_support::contract::checks::DEADLINE;

use super::{driver, four_nodes};

async fn pulse_until(
    driver: &dyn Driver,
    what: &str,
    holds: impl Fn(&Observation) -> bool,
) -> Observation {
    let context = PollContext::default();
    let pulse = || driver.poll(Depth::Pulse, &context, DEADLINE);
    wait::for_value(what, 60, pulse, holds).await
}

fn names_the_cause(observation: &Observation) -> bool {
    observation.notes.iter().any(|note| {
        matches!(note, Note::EvidenceMissing { what, why }
            if what == "the permissions of its token" && why.starts_with("timed out"))
    })
}

#[tokio::test]
async fn changes_are_offered_after_a_timeout_at_the_start() {
    const HELP: &str = "GET /v1/sys/storage/raft/promote?help=1";
    let replay = four_nodes().await;
    replay.stall(HELP);
    let driver = driver(&replay, "n1");
    let first = driver.observe(DEADLINE).await;
    assert!(first.capabilities.is_empty() && !names_the_cause(&first));
    pulse_until(&*driver, "it names the cause", names_the_cause).await;

    replay.resume(HELP);
    let has_capabilities = |observation: &Observation| !observation.capabilities.is_empty();
    let later = pulse_until(&*driver, "it offers changes", has_capabilities).await;
    assert!(!names_the_cause(&later));
}

#[tokio::test]
async fn optional_request_is_repeated_after_a_timeout() {
    const ALLOWED: &str = "POST /v1/sys/capabilities-self";
    let may_restore = |observation: &Observation| {
        let mut capabilities = observation.capabilities.iter();
        capabilities.any(|each| each.action == Verb::Recover && each.supported)
    };
    let replay = four_nodes().await;
    replay.stall(ALLOWED);
    let driver = driver(&replay, "n1");
    assert!(may_restore(&driver.observe(DEADLINE).await));

    replay.resume(ALLOWED);
    let is_known = |observation: &Observation| !may_restore(observation);
    pulse_until(&*driver, "it knows what the token lacks", is_known).await;
}
