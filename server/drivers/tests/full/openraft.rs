//! The agent driver and the conformance checks on real openraft nodes.

mod defects;
mod failing;
mod faults;
