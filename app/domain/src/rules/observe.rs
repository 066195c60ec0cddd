//! What is true: who leads, who takes part, and what several polls show.

pub mod groups;
pub mod hosts;
pub mod identity;
pub mod lag;
pub mod leader;
pub(crate) mod lineage;
pub(crate) mod links;
pub mod outside_change;
pub mod participation;
pub mod quorum;
pub mod serving;
pub(super) mod status;
pub(super) mod traffic;
pub(super) mod trends;
pub(crate) mod zones;
