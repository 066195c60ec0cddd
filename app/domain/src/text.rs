//! The sentences and printed commands of the rules: issues, checks, changes and plans. Does not
//! depend on `rules`.
//!
//! This is not all text in Quorate. Errors, the notes of drivers and the output of commands are next
//! to the code that produces them, and pages have their own labels.

mod activity;
mod approvals;
mod backends;
mod changes;
mod clusters;
pub(crate) mod command;
mod console;
mod groups;
pub mod hosts;
mod issues;
mod lock;
mod maintenance;
mod membership;
mod plans;
mod platform;
pub(crate) mod pods;
mod policy;
pub(crate) mod readiness;
mod reasons;
mod recovery;
mod states;

pub use activity::*;
pub use approvals::*;
pub use backends::*;
pub use changes::*;
pub use clusters::*;
pub use console::*;
pub use groups::*;
pub use issues::*;
pub use lock::*;
pub use maintenance::*;
pub use membership::*;
pub use plans::*;
pub use platform::*;
pub use policy::*;
pub use quorate_deployments::{PLACEHOLDER, Reported, quoted};
pub use quorate_model::figures::*;
pub use reasons::*;
pub use recovery::*;
pub use states::*;
