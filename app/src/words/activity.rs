//! Text for the activity list: elections, issues, changes and snapshots.

use quorate_model::Timestamp;

pub use super::ACTIVITY;

pub const ALL: &str = "All activity";
pub const NO_ACTIVITY: &str = "No activity yet.";
pub const UTC: &str = "UTC";

/// "14:02"
#[must_use]
pub fn minute(at: Timestamp) -> String {
    let clock = at.clock();
    clock.get(..5).unwrap_or(&clock).to_owned()
}
