//! The drivers on real clusters. Only `--full` and `--soak` build this program.
//!
//! The modules `settings` and `causes` use the settings that users have: a healthy cluster shows no
//! issue, and each cause of trouble is the first issue, with a next step that removes it. The table
//! in docs/backends/README.md lists these settings.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

mod agents;
mod consul;
mod dragonboat;
mod etcd;
mod failure;
mod hashicorp_raft;
mod hostile;
mod openbao;
mod openraft;
mod raftadmin;
mod test_cluster;
mod vault;
mod watched_cluster;
