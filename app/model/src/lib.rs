//! The types that all parts of Quorate share: clusters, issues, changes, plans and audit entries.
//!
//! Nearly every crate depends on this one, so it has no rules and no sentences about clusters.
//! Those are in `quorate-domain`.

mod access;
mod action;
mod activity;
mod actor;
mod approval;
pub mod audit;
mod backend;
pub mod capability;
mod change;
mod check;
mod cluster;
mod control_chars;
mod deployment;
mod event;
pub mod figures;
mod goal;
mod group;
mod host;
mod integer;
mod issue;
mod lineage;
mod lock;
mod maintenance;
mod member;
pub mod newer;
mod next_step;
mod observation;
mod plan;
mod policy;
mod problem;
mod quorum;
mod readiness;
mod recovery;
mod registration;
mod release;
pub mod remote;
mod secret;
mod snapshot;
mod timestamp;
mod traffic;
mod view;
mod zone;

pub use self::{
    access::*, action::*, activity::*, actor::*, approval::*, backend::*, capability::Capability,
    change::*, check::*, cluster::*, control_chars::*, deployment::*, event::*, goal::*, group::*,
    host::*, integer::*, issue::*, lineage::*, lock::*, maintenance::*, member::*, next_step::*,
    observation::*, plan::*, policy::*, problem::*, quorum::*, readiness::*, recovery::*,
    registration::*, release::*, secret::*, snapshot::*, timestamp::*, traffic::*, view::*,
    zone::*,
};
