//! Scenarios of changes and sign-ins, on the simulated cluster.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

mod accidents;
mod account_fixture;
mod accounts;
mod advice;
mod approval_endings;
mod approvals;
mod audit_copies;
mod audit_coverage;
mod audit_entries;
mod audit_erasure;
mod audit_exports;
mod audit_failures;
mod audit_log;
mod audit_reports;
mod audit_retention;
mod audit_signed;
mod change_requests;
mod changes;
mod fixture;
mod monitoring;
mod notifications;
mod other_writers;
mod overrides;
mod passkeys;
mod restart;
mod revocation;
mod role_coverage;
mod saved_addresses;
mod saved_history;
mod sessions;
mod settled_changes;
mod sign_in;
mod snapshots;
mod step_up;
mod tokens;
