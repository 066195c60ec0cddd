//! The drivers on recorded responses, and on stand-ins and clusters inside the test process. These
//! tests start no other program.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

mod agent;
mod bad_input;
mod discovery;
mod etcd;
mod evidence;
mod openbao;
mod openziti;
mod raftadmin;
mod recognition;
mod simulated;
mod vault;
