//! Each driver on a real cluster: it polls, and carries out every verb. Faults and settings are in `full`.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

mod dragonboat;
mod etcd;
mod hashicorp_raft;
mod openbao;
mod openraft;
mod raftadmin;
