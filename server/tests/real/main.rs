//! Quorate with real clusters: random faults, plans, policies, recovery and failover. The default tier runs the
//! modules named `defaults`. Assertions read the state from the backends themselves, not from Quorate.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

mod failover;
mod night;
mod plans;
mod policies;
mod recovery;
mod reload;
mod truth;
