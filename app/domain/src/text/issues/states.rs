//! A member's state in a few words, for its row.

use quorate_model::UnsealProgress;

use crate::text::{duration, grouped};

#[must_use]
pub fn silent_for(milliseconds: u64) -> String {
    format!("no response for {}", duration(milliseconds))
}

/// `1,870 behind`
#[must_use]
pub fn behind(lag: u64) -> String {
    format!("lag {}", grouped(lag))
}

/// Why a member does not answer, and for how long if it ever did.
#[must_use]
pub fn silent(heard_ms: Option<u64>, why: &str) -> String {
    match (heard_ms, why) {
        (Some(milliseconds), "") => silent_for(milliseconds),
        (Some(milliseconds), why) => format!("{}: {why}", silent_for(milliseconds)),
        (None, "") => "no response yet".to_owned(),
        (None, why) => format!("no response yet: {why}"),
    }
}

/// A member that answers while its lag is unknown.
#[must_use]
pub fn lag_not_known() -> String {
    "lag unknown".to_owned()
}

#[must_use]
pub fn address_unknown() -> String {
    "API address unknown".to_owned()
}

#[must_use]
pub fn member_not_polled_yet() -> String {
    "not polled yet".to_owned()
}

#[must_use]
pub fn keys_entered(progress: UnsealProgress) -> String {
    format!("{} of {} keys entered", progress.entered, progress.needed)
}
