//! The recorded cluster, in which one member changes a response.

use prost::Message;
use quorate_model::Observation;
use quorate_test_support::{
    contract::raftadmin::POLL_TIMEOUT,
    raftadmin::stand_in::{Answer, Configuration, RecordedCluster, Stats, message},
};

use super::driver;
use crate::evidence::{UNKNOWN_ERROR, assert_quoted, is_ok};

/// The values of `Stats` without which a member does not count. A follower also needs `last_contact`.
const EVIDENCE: [&str; 4] = ["state", "term", "last_log_index", "commit_index"];

/// Polls a new cluster in which `id` responds to `method` with `answer`.
async fn poll_with(
    id: &str,
    method: &str,
    answer: impl FnOnce(&RecordedCluster) -> Answer,
) -> Observation {
    let recorded = RecordedCluster::start().await;
    recorded.nodes[id].answer(method, answer(&recorded));
    let driver = driver(recorded.seeds(&["c"]));
    driver.observe(POLL_TIMEOUT).await
}

fn stats_of(id: &str) -> Stats {
    Stats::decode(&message(&format!("stats-{id}"))[..]).unwrap()
}

/// Polls while one value in the `Stats` of `id` is replaced or missing.
async fn poll_with_stats(id: &str, key: &str, value: Option<&str>) -> Observation {
    let mut stats = stats_of(id);
    stats.stats.remove(key);
    if let Some(value) = value {
        stats.stats.insert(key.to_owned(), value.to_owned());
    }
    poll_with(id, "Stats", |_| Answer::Message(stats.encode_to_vec())).await
}

#[tokio::test]
async fn raftadmin_is_not_ok_without_its_stats() {
    for id in ["a", "b"] {
        let additional = poll_with_stats(id, "of_a_later_version", Some("1")).await;
        assert!(is_ok(&additional), "{additional:#?}");
        for key in stats_of(id).stats.into_keys() {
            let is_evidence =
                EVIDENCE.contains(&key.as_str()) || (id == "b" && key == "last_contact");
            for value in [None, Some("")] {
                let is_ok = is_ok(&poll_with_stats(id, &key, value).await);
                assert!(!(is_ok && is_evidence), "{id}: {key} = {value:?}");
            }
        }
    }
}

#[tokio::test]
async fn raftadmin_is_not_ok_with_blank_messages() {
    for id in ["a", "b"] {
        for method in ["Stats", "Leader", "GetConfiguration"] {
            let observation = poll_with(id, method, |_| Answer::Message(Vec::new())).await;
            assert!(!is_ok(&observation), "{id}: {method}");
        }
        for is_id_blank in [true, false] {
            let blank = |recorded: &RecordedCluster| {
                let Answer::Message(bytes) = recorded.configuration("configuration-a") else {
                    panic!("a recording is a message")
                };
                let mut configuration = Configuration::decode(&bytes[..]).unwrap();
                let server = &mut configuration.servers[2];
                if is_id_blank {
                    server.id.clear()
                } else {
                    server.address.clear()
                }
                Answer::Message(configuration.encode_to_vec())
            };
            let observation = poll_with(id, "GetConfiguration", blank).await;
            assert!(!is_ok(&observation), "{id}: {is_id_blank}");
        }
    }
}

#[tokio::test]
async fn quotes_unknown_state_or_error_of_raftadmin() {
    let observation = poll_with_stats("b", "state", Some("Hibernating")).await;
    assert_quoted(&observation, "Hibernating");
    for method in ["Stats", "Leader", "GetConfiguration"] {
        // Unknown, ResourceExhausted, FailedPrecondition and DataLoss.
        for status in [2, 8, 9, 15] {
            let failed = Answer::Failed(status, UNKNOWN_ERROR.to_owned());
            assert_quoted(&poll_with("b", method, |_| failed).await, UNKNOWN_ERROR);
        }
    }
}
