//! Decisions about a cluster. Each of `observe`, `issues`, `preflight` and `planning` imports only
//! those before it; `health` and `view` combine them.

pub mod access;
pub mod activity;
pub mod health;
mod issues;
pub mod job;
pub mod member_history;
pub mod observe;
pub mod planning;
pub mod preflight;
pub mod snapshots;
pub mod urgency;
pub mod view;
