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
mod event;
pub mod figures;
mod group;
mod history;
mod host;
mod issue;
mod leadership;
mod maintenance;
mod member;
mod next_step;
mod observation;
mod operator;
mod peer_address;
mod picture;
mod plan;
mod policy;
mod preview;
mod problem;
mod quorum;
mod recovery;
mod registration;
mod release;
pub mod remote;
mod response;
mod restore_test;
mod restriction;
mod secret;
mod selector;
mod snapshot;
mod timestamp;
mod traffic;
mod view;
mod zone;

pub use self::{
    access::*, action::*, activity::*, actor::*, approval::*, backend::*, capability::Capability,
    change::*, check::*, cluster::*, control_chars::*, event::*, group::*, history::*, host::*,
    issue::*, leadership::*, maintenance::*, member::*, next_step::*, observation::*, operator::*,
    peer_address::*, picture::*, plan::*, policy::*, preview::*, problem::*, quorum::*,
    recovery::*, registration::*, release::*, response::*, restore_test::*, restriction::*,
    secret::*, selector::*, snapshot::*, timestamp::*, traffic::*, view::*, zone::*,
};
