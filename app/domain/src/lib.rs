//! Pure rules: the model of a cluster, its issues, the allowed actions and their predicted
//! effect.
//!
//! Nothing here does I/O, awaits, reads a clock (`now` is a parameter) or depends on Leptos. The
//! same functions decide on the server and disable buttons in the browser.
//!
//! Three layers, each of which imports only the ones before it: `types` (data), `text` (every
//! sentence about a cluster) and `rules` (decisions, which explain themselves with sentences).

mod rules;
pub mod text;
mod types;

pub use rules::{
    access::{approval, password, permission},
    activity, control_chars, health,
    observe::{
        groups, hosts, identity, lag, leader, outside_change, participation, quorum, readiness,
    },
    planning::{change, maintenance, plan, plan::recovery, policy},
    preflight, snapshots, urgency, view,
};
pub use types::{
    action, audit, backend, capability, cluster, event, job, next_step, observation, operator,
    problem, secret, selector, timestamp,
};

#[cfg(test)]
mod accidents;
#[cfg(test)]
mod layers;
#[cfg(test)]
mod properties;
#[cfg(test)]
mod test_cluster;
