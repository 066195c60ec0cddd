//! Tests of the demo cluster and of the openraft agent in it, with real nodes on loopback.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

mod accidents;
mod changes;
mod storage;
mod supervisor;
