//! Attacks that need a real cluster.

mod hostile_member;
mod lock;
mod lock_cost;
mod servers;
mod snapshot_histories;
mod two_consoles;
mod unsafe_stops;
