//! The hashicorp/raft agent: the conformance suite and the agent driver on real nodes, each a
//! process of the Go example. Compares what the driver reports with the state of Raft itself.

mod faults;
