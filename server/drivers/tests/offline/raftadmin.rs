//! The raftadmin driver on recorded responses and on stand-ins with invalid responses.

mod input;
mod mutated;
mod recorded;

use std::sync::Arc;

use quorate_driver_api::Driver;
use quorate_drivers::connect;
use quorate_model::MemberId;
use quorate_test_support::contract::raftadmin::connection_for_busy_machine;

fn driver(seeds: Vec<String>) -> Arc<dyn Driver> {
    connect(connection_for_busy_machine(seeds)).unwrap()
}

fn id(member: &str) -> MemberId {
    MemberId::from(member)
}
