//! The catalogue of all sentences that Quorate shows, by code. English now, other languages to
//! follow: no other module may contain text for people. Depends on `types`, not on `rules`.

mod activity;
mod approvals;
mod backends;
mod changes;
mod clusters;
pub(crate) mod command;
mod console;
mod groups;
mod issues;
mod maintenance;
mod membership;
mod plans;
mod policy;
mod progress;
mod reasons;
mod recovery;
mod reported;
mod round_trips;
mod store;
mod zones;

pub use activity::*;
pub use approvals::*;
pub use backends::*;
pub use changes::*;
pub use clusters::*;
pub use command::quoted;
pub use console::*;
pub use groups::*;
pub use issues::*;
pub use maintenance::*;
pub use membership::*;
pub use plans::*;
pub use policy::*;
pub use progress::*;
pub use quorate_model::figures::*;
pub use reasons::*;
pub use recovery::*;
pub use reported::*;
pub use round_trips::*;
pub use store::*;
pub(crate) use zones::{survives_zone_loss, zones_become_critical};
