//! Forms that work without scripts.

pub mod acknowledgement;
pub mod approval;
pub mod erasure;
pub mod maintenance;
pub mod plan;
pub mod policy;
pub mod recovery;
pub mod schedule;
