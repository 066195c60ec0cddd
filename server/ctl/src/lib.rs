//! The client commands: `quorate ctl`, `login`, `logout`, and `audit verify` for files. They use only the REST API,
//! contain no code of the server, and run on Linux and macOS.
//!
//! The commands of the server share its [`output`] and its [exit codes](Exit).

mod activity;
pub mod audit_verify;
mod change;
mod clusters;
mod command;
mod connection;
mod error;
mod exit;
mod login;
mod maintenance;
mod member_command;
pub mod output;
mod plans;
mod policy;
mod preview;
pub mod program;
mod readiness;
mod reboot;
mod runner;
mod saved_logins;
mod schedules;
mod show;
pub mod signals;
mod snapshots;
mod wait;
mod watch;

pub use self::{
    connection::ServerArgs,
    error::CtlError,
    exit::Exit,
    plans::{
        display::{print_recovery_options, print_runbook},
        recovery::RecoveryArgs,
    },
    preview::confirmed,
    readiness::print_readiness,
};
