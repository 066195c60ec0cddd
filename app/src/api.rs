//! The server functions that the browser calls.
//!
//! Each one identifies the caller and calls one use case; `?` translates the error for the page.
//! Authorization and audit are in `control`, not here. All of them are POST requests, so that
//! following a link can never change a cluster or Quorate.

pub mod access;
pub mod activity;
pub mod audit;
#[cfg(feature = "ssr")]
mod caller;
pub mod change;
mod failure;
pub mod groups;
pub mod maintenance;
pub mod member;
pub mod page;
pub mod palette;
pub mod plan;
pub mod readiness;
pub mod snapshots;

#[cfg(feature = "ssr")]
pub use caller::Caller;
#[cfg(feature = "ssr")]
use caller::cluster_names;
pub use failure::{CONSOLE_UNREACHABLE, NOT_SIGNED_IN, RequestFailure};
