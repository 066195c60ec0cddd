//! Quorate with real clusters: known failure modes of each backend, its advice, maintenance and snapshots. Only
//! `--full` and `--soak` build this program. Assertions read the state from the backends themselves, not from
//! Quorate.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

mod advice;
mod api_fuzzing;
mod attacks;
mod bad_day;
mod chart;
mod connect;
mod credentials;
mod emulated;
mod etcd;
mod hashicorp_raft;
mod hosts;
mod login;
mod maintenance;
mod moved_voter;
mod openbao;
mod openraft;
mod polling_cost;
mod raftadmin;
mod snapshots;
