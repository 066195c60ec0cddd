//! The OpenBao driver on recorded responses.

mod check;
mod input;
mod login;
mod mutated;
mod permissions;
mod pods;
mod recorded;
mod recovery;
mod seal;
mod token_end;

use std::sync::Arc;

use quorate_driver_api::Driver;
use quorate_drivers::connect;
use quorate_model::Kind;
use quorate_test_support::contract::replay::{RecordedResponses, Replay, connection};

fn lines(rows: &[(&str, &'static str)]) -> RecordedResponses {
    rows.iter()
        .map(|(line, name)| ((*line).to_owned(), *name))
        .collect()
}

fn leader_lines() -> RecordedResponses {
    lines(&[
        ("GET /v1/sys/health", "health-leader"),
        ("GET /v1/sys/leader", "sys-leader-at-leader"),
        (
            "GET /v1/sys/storage/raft/configuration",
            "configuration-leader",
        ),
        (
            "GET /v1/sys/storage/raft/autopilot/state",
            "autopilot-state",
        ),
        ("GET /v1/sys/ha-status", "ha-status-leader"),
        ("GET /v1/sys/storage/raft/promote?help=1", "help-promote"),
        ("GET /v1/sys/storage/raft/demote?help=1", "help-promote"),
        (
            "POST /v1/sys/capabilities-self",
            "capabilities-self-operator",
        ),
        ("POST /v1/sys/storage/raft/promote", "promote-nonvoter"),
        ("POST /v1/sys/step-down", "step-down"),
    ])
}

fn standby_lines() -> RecordedResponses {
    lines(&[
        ("GET /v1/sys/health", "health-standby"),
        ("GET /v1/sys/leader", "sys-leader-at-standby"),
        (
            "GET /v1/sys/storage/raft/configuration",
            "configuration-leader",
        ),
    ])
}

async fn four_nodes() -> Replay {
    let mut learner = standby_lines();
    let line = "GET /v1/sys/storage/raft/configuration".to_owned();
    learner.insert(line, "configuration-nonvoter");
    Replay::start(vec![
        ("n1", 9200, leader_lines()),
        ("n2", 9210, standby_lines()),
        ("n3", 9220, standby_lines()),
        ("n4", 9230, learner),
    ])
    .await
}

fn driver(replay: &Replay, seed: &str) -> Arc<dyn Driver> {
    connect(connection(Kind::Openbao, vec![replay.address(seed)])).unwrap()
}
