//! The raftadmin driver on real nodes of a Go program, each in its own process. Compares what the
//! driver reports with the state of Raft itself.

mod failing;
mod open;
mod tls;
