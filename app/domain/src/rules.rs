//! Decisions about a cluster. Each of `observe`, `issues`, `preflight` and `planning` imports only
//! those before it; `health`, `view` and `readiness` combine them.

pub mod access;
pub mod activity;
pub mod health;
pub mod host_jobs;
pub mod host_outage;
mod issues;
pub mod job;
pub mod member_history;
pub mod observe;
pub mod planning;
pub mod preflight;
pub mod readiness;
pub mod snapshots;
pub mod urgency;
pub mod view;
