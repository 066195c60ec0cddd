//! Waits for a state, for a limited time. Tests use these functions instead of their own loops.

use std::{
    fmt::Debug,
    thread,
    time::{Duration, Instant},
};

use tokio::time::{sleep, timeout};

/// For a state that is cheap to poll, and whose timing the test does not assert.
pub const DEFAULT: Limit = seconds(60).every_ms(20);

/// A poll that began in time may succeed this long after the deadline.
const GRACE: Duration = Duration::from_secs(2);
/// It may fail this long after the deadline. After that, it counts as hanging.
const LAST_POLL_TIMEOUT: Duration = Duration::from_secs(120);

/// How long to wait, and how often to poll. A plain number stands for [`seconds`].
#[derive(Clone, Copy)]
pub struct Limit {
    timeout: Duration,
    pause: Duration,
}

/// Polls every 50 ms for this long.
pub const fn seconds(seconds: u64) -> Limit {
    within(Duration::from_secs(seconds))
}

/// Like [`seconds`], for a duration.
pub const fn within(timeout: Duration) -> Limit {
    let pause = Duration::from_millis(50);
    Limit { timeout, pause }
}

impl Limit {
    pub const fn every(self, pause: Duration) -> Self {
        Self { pause, ..self }
    }

    pub const fn every_ms(self, pause: u64) -> Self {
        self.every(Duration::from_millis(pause))
    }
}

impl From<u64> for Limit {
    fn from(count: u64) -> Self {
        seconds(count)
    }
}

/// Polls until the condition holds. Panics at the deadline.
pub async fn until(what: &str, limit: impl Into<Limit>, mut holds: impl AsyncFnMut() -> bool) {
    let poll = async || holds().await.then_some(()).ok_or_else(String::new);
    for_ok(what, limit, poll).await;
}

/// Polls until there is a result. Panics at the deadline.
pub async fn for_some<T>(
    what: &str,
    limit: impl Into<Limit>,
    mut poll: impl AsyncFnMut() -> Option<T>,
) -> T {
    for_ok(what, limit, async || poll().await.ok_or_else(String::new)).await
}

/// Polls until it succeeds. Panics at the deadline, with the last error.
pub async fn for_ok<T>(
    what: &str,
    limit: impl Into<Limit>,
    poll: impl AsyncFnMut() -> Result<T, String>,
) -> T {
    // The box keeps nested waits below the compiler's limit for the depth of a type.
    let result = Box::pin(try_for_ok(what, limit, poll)).await;
    result.unwrap_or_else(|error| panic!("timed out waiting for: {what}\n{error}"))
}

/// Like [`for_ok`], but returns the last error. Panics only if a poll hangs, or succeeds too late.
pub async fn try_for_ok<T, E>(
    what: &str,
    limit: impl Into<Limit>,
    mut poll: impl AsyncFnMut() -> Result<T, E>,
) -> Result<T, E> {
    let limit: Limit = limit.into();
    let end = Instant::now() + limit.timeout;
    loop {
        let result = timeout(poll_timeout(end), Box::pin(poll())).await;
        let result = result.unwrap_or_else(|_| panic!("a poll hangs: {what}"));
        assert!(
            result.is_err() || Instant::now() < end + GRACE,
            "too late: {what}"
        );
        if result.is_ok() || Instant::now() >= end {
            return result;
        }
        sleep(limit.pause).await;
    }
}

/// Returns the first value that meets the condition. Panics at the deadline, with the last value.
///
/// Use this one in spawned tasks. It avoids async closures, for which the compiler often cannot prove `Send`.
pub async fn for_value<T: Debug, F: Future<Output = T>>(
    what: &str,
    limit: impl Into<Limit>,
    read: impl Fn() -> F,
    holds: impl Fn(&T) -> bool,
) -> T {
    let limit: Limit = limit.into();
    let end = Instant::now() + limit.timeout;
    loop {
        let value = timeout(poll_timeout(end), read()).await;
        let value = value.unwrap_or_else(|_| panic!("a poll hangs: {what}"));
        if holds(&value) {
            assert!(Instant::now() < end + GRACE, "too late: {what}");
            return value;
        }
        assert!(
            Instant::now() < end,
            "timed out waiting for: {what}\n{value:?}"
        );
        sleep(limit.pause).await;
    }
}

/// Like [`until`], but blocks the thread.
pub fn blocking_until(what: &str, limit: Limit, mut holds: impl FnMut() -> bool) {
    let end = Instant::now() + limit.timeout;
    while !holds() {
        assert!(Instant::now() < end, "timed out waiting for: {what}");
        thread::sleep(limit.pause);
    }
}

fn poll_timeout(end: Instant) -> Duration {
    end.saturating_duration_since(Instant::now()) + LAST_POLL_TIMEOUT
}
