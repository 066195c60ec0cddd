//! Data: what clusters, issues, changes and audit entries consist of, with their constructors and
//! serialised forms. Does not depend on `text` or `rules`.

mod access;
pub mod action;
mod activity;
mod actor;
mod approval;
pub mod audit;
pub mod backend;
pub mod capability;
mod change;
mod check;
pub mod cluster;
pub mod event;
mod issue;
mod group;
mod history;
mod host;
pub mod job;
mod leadership;
mod maintenance;
mod member;
pub mod next_step;
pub mod observation;
pub mod operator;
mod peer_address;
mod picture;
mod plan;
mod policy;
pub mod problem;
mod quorum;
mod recovery;
mod release;
mod response;
mod restore_test;
mod restriction;
pub mod secret;
pub mod selector;
mod snapshot;
mod state;
pub mod timestamp;
mod traffic;
mod view;
mod zone;

pub(crate) use peer_address::{ETCD_CLIENT_PORT, PeerAddress};
pub(crate) use release::Release;

pub use self::{
    access::*, action::*, activity::*, actor::*, approval::*, capability::Capability, change::*,
    check::*, cluster::*, event::*, issue::*, group::*, history::*, host::*, job::*,
    leadership::*, maintenance::*, member::*, next_step::*, observation::*, picture::*, plan::*,
    policy::*, quorum::*, recovery::*, response::*, restore_test::*, restriction::*, snapshot::*,
    state::*, timestamp::*, traffic::*, view::*, zone::*,
};
