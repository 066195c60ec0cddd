//! Waits for a state, for a limited time.

use std::{
    fmt::Debug,
    time::{Duration, Instant},
};

/// Reads a value again and again, and returns the first that meets the condition.
///
/// # Panics
/// After `seconds`, with the last value.
pub async fn for_value<T: Debug, F: Future<Output = T>>(
    what: &str,
    seconds: u64,
    read: impl Fn() -> F,
    holds: impl Fn(&T) -> bool,
) -> T {
    let end = Instant::now() + Duration::from_secs(seconds);
    loop {
        let value = read().await;
        if holds(&value) {
            return value;
        }
        assert!(
            Instant::now() < end,
            "timed out waiting for: {what}\n{value:?}"
        );
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}
