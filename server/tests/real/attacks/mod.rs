//! Attacks that need a real cluster.

mod two_consoles;
