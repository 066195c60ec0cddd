//! The REST API, version 1.
//!
//! [`endpoints`] names each call with the types of its query, its body and its response. The routes of
//! the server, the [OpenAPI description](openapi::document) and the [client](client::ApiClient) all follow
//! from that table.
//!
//! Requests refuse unknown fields, so that a misspelled `dry_run` starts nothing. Responses accept them,
//! so that an older client works with a newer server.

mod audit;
mod changes;
pub mod client;
mod clusters;
mod content;
mod deployments;
pub mod endpoints;
mod input;
mod kubernetes;
mod login;
mod maintenance;
pub mod openapi;
mod plans;
mod snapshots;

pub use self::{
    audit::*, changes::*, clusters::*, content::*, deployments::*, input::*, kubernetes::*,
    login::*, maintenance::*, plans::*, snapshots::*,
};
