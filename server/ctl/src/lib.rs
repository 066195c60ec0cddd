//! `quorate ctl`: the remote client. It uses only the REST API, and contains no code of the server.
//!
//! The commands of the server share its [`output`] and its [exit codes](Exit).

mod activity;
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
    command::CtlArgs,
    connection::ServerArgs,
    error::CtlError,
    exit::Exit,
    login::{LoginArgs, LogoutArgs},
    plans::{
        display::{print_recovery_options, print_runbook},
        recovery::RecoveryArgs,
    },
    preview::confirmed,
    readiness::print_readiness,
};
