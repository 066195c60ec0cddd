//! A reading that is too slow for a poll. It runs in a task of its own, one at a time, and polls report
//! the newest result.

use std::time::{Duration, Instant};

use tokio::sync::watch;

#[derive(Default)]
pub(crate) struct Background<T>(watch::Sender<BackgroundState<T>>);

#[derive(Default)]
struct BackgroundState<T> {
    value: T,
    is_running: bool,
    /// When the reading of `value` began, and how long it took.
    began: Option<Instant>,
    took: Duration,
}

impl<T: Clone + Send + Sync + 'static> Background<T> {
    pub(crate) fn value(&self) -> T {
        self.0.borrow().value.clone()
    }

    /// How long the last reading took.
    pub(crate) fn duration(&self) -> Duration {
        self.0.borrow().took
    }

    /// Starts `read` with the last value, unless a reading is running or has begun within `max_age`.
    /// Returns whether it has started.
    pub(crate) fn renew<F>(&self, max_age: Duration, read: impl FnOnce(T) -> F) -> bool
    where
        F: Future<Output = T> + Send + 'static,
    {
        let is_due = self.0.send_if_modified(|state| {
            let is_due = !state.is_running && state.began.is_none_or(|at| at.elapsed() >= max_age);
            state.is_running |= is_due;
            is_due
        });
        if !is_due {
            return false;
        }
        let sender = self.0.clone();
        let began = Instant::now();
        let reading = read(self.value());
        tokio::spawn(async move {
            let value = reading.await;
            sender.send_replace(BackgroundState {
                value,
                is_running: false,
                began: Some(began),
                took: began.elapsed(),
            });
        });
        true
    }

    /// Waits until no reading is running.
    pub(crate) async fn finish(&self) {
        // It fails only without a sender.
        let _ = self.0.subscribe().wait_for(|state| !state.is_running).await;
    }
}
