//! The time of the machine. Drivers date their reports with it, so that they stay comparable with
//! the time of the services when the clock is set.

use std::time::{SystemTime, UNIX_EPOCH};

use quorate_model::Timestamp;

#[must_use]
pub fn now() -> Timestamp {
    let since = SystemTime::now()
        .duration_since(UNIX_EPOCH)
        .unwrap_or_default();
    Timestamp::from_unix_ms(i64::try_from(since.as_millis()).unwrap_or(i64::MAX))
}
