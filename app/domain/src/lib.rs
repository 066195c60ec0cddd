//! Pure rules: the state of a cluster, its issues, the allowed actions and their predicted
//! effect.
//!
//! Nothing here does I/O, awaits, reads a clock (`now` is a parameter) or depends on Leptos. The
//! same functions decide on the server and disable buttons in the browser.
//!
//! `rules` decides, and explains itself with the sentences of `text`. The types are in
//! `quorate-model`.

mod rules;
mod state;
pub mod text;

pub use rules::{
    access::{approval, password, permission},
    activity, health, host_jobs, host_outage, job, member_history,
    observe::{groups, hosts, identity, lag, leader, outside_change, participation, quorum},
    planning::{change, maintenance, plan, plan::recovery, policy},
    preflight, readiness, snapshots, urgency, view,
};

#[cfg(test)]
mod accidents;
#[cfg(test)]
mod layers;
#[cfg(test)]
mod properties;
#[cfg(test)]
mod test_cluster;
