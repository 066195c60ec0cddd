//! The server as browsers and API clients use it: over HTTP, each test on its own port.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

#[path = "../support/mod.rs"]
mod support;

#[path = "../../control/tests/support/authenticator.rs"]
mod authenticator;

#[path = "../../audit-sinks/tests/receivers/debian.rs"]
mod debian;

mod access_coverage;
mod advice_coverage;
mod approvals;
mod assertions;
mod assets;
mod audit_coverage;
mod audit_killed;
mod audit_log;
mod audit_log_replaced;
mod base_path;
mod client_address;
mod command_line;
mod configuration;
mod control_chars;
mod cross_site;
mod demo;
mod discovery;
mod disk_full;
mod documents;
mod endless_snapshot;
mod erasure;
mod examples;
mod file_modes;
mod groups;
mod headers;
mod health;
mod killed_changes;
mod listeners;
mod load;
mod malformed_requests;
mod monitoring;
mod notifications;
mod oidc;
mod open_connections;
mod openapi;
mod password_guessing;
mod printed_commands;
mod program;
mod proxied;
mod recovery;
mod refusals;
mod rest;
mod restored;
mod revoked_access;
mod sessions;
mod snapshots;
mod step_up;
mod streams;
