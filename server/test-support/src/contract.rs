//! Checks of drivers that run on recorded responses and stand-ins as well as on real clusters.

pub mod actions;
pub mod checks;
pub mod conformance;
pub mod console_view;
pub mod discovery;
pub mod groups;
pub mod raftadmin;
pub mod recovery;
pub mod replay;
pub mod vault;
