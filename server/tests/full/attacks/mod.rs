//! Attacks that need a real cluster.

mod snapshot_histories;
mod two_consoles;
