//! Attacks that need a real cluster.

mod lock;
mod servers;
mod snapshot_histories;
mod two_consoles;
mod unsafe_stops;
