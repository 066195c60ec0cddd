//! Decisions about a cluster. Each of `observe`, `issues`, `preflight` and `planning` imports only
//! those before it; `health` and `view` combine them.
//!
//! A rule re-exports its data from `types`, so that other crates find both in one place.

pub mod access;
pub mod activity;
pub mod control_chars;
mod issues;
pub mod health;
pub mod observe;
pub mod planning;
pub mod preflight;
pub mod snapshots;
pub mod urgency;
pub mod view;
