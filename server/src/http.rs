//! Everything that clients reach over HTTP: listeners, guards, pages, forms, live streams and REST.
//! `quorate_control` checks the permissions.

pub mod assets;
mod audit_files;
pub mod auth;
mod download_slots;
pub(crate) mod downloads;
mod evictions;
mod forms;
pub mod guards;
pub(crate) mod health;
pub mod listening;
pub(crate) mod live;
pub mod metric_table;
mod pages;
mod recovery_guide;
mod redirects;
pub mod rest;
mod route;
pub mod router;
mod server_functions;
pub mod state;
mod static_pages;
