//! The Dragonboat agent: the conformance suite and the agent driver on the cluster of the Go
//! example. Compares what the driver reports with the state of Dragonboat itself.

mod faults;
mod groups;
