//! Chooses how long a poll waits for each address.
//!
//! A frozen node accepts the connection and never answers. If every poll waited the full timeout
//! for it, everything else on the page would be late, above all a new leader. So an address whose
//! last call timed out gets a short timeout, and the full one only every few seconds, for nodes
//! that are slow but alive.

use std::{
    collections::HashMap,
    sync::{Mutex, PoisonError},
    time::{Duration, Instant},
};

use quorate_driver_api::Depth;
use quorate_model::{Answer, MemberId};
use url::Url;

use super::{node::NodeResponse, silent_nodes::SilentNodes};
use crate::http::RequestError;

/// Timeout for an address whose last call timed out.
const SHORT_TIMEOUT: Duration = Duration::from_millis(250);
/// How often such an address gets the full timeout again.
const FULL_TIMEOUT_EVERY: Duration = Duration::from_secs(4);
/// An address that was not called for this long is removed.
const REMOVE_AFTER: Duration = Duration::from_secs(60);

#[derive(Debug, Default)]
pub(crate) struct AdaptiveTimeout {
    /// Addresses whose last call timed out, and when each last got the full timeout.
    timed_out: Mutex<HashMap<Url, Instant>>,
    silent: SilentNodes,
}

impl AdaptiveTimeout {
    /// Runs `probe`, which polls `url`, with a timeout of at most `full`. Unless the poll is complete,
    /// returns the last response of an address that has not answered for long and is not due yet.
    pub(crate) async fn limit<S: Default, F: Future<Output = NodeResponse<S>>>(
        &self,
        url: &Url,
        expected: Option<&MemberId>,
        depth: Depth,
        full: Duration,
        probe: impl FnOnce(Duration) -> F,
    ) -> NodeResponse<S> {
        let began = Instant::now();
        if depth < Depth::Complete
            && let Some(last) = self.silent.last_response(url, expected, began)
        {
            return last;
        }
        let wait = self.for_poll(url, full, began);
        let response = match tokio::time::timeout(wait, probe(wait)).await {
            Ok(response) => response,
            Err(_) => {
                let why = RequestError::TimedOut(wait);
                NodeResponse::no_answer(url.clone(), expected.cloned(), &why)
            }
        };
        let is_silent = matches!(response.answer, Answer::Silent(_));
        self.record(url, is_silent && began.elapsed() >= wait, began);
        self.silent.record(&response, began);
        response
    }

    /// The timeout for `url` in a poll that begins at `now`, at most `full`.
    pub(crate) fn for_poll(&self, url: &Url, full: Duration, now: Instant) -> Duration {
        let mut timed_out = self
            .timed_out
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        match timed_out.get_mut(url) {
            Some(last_full) if now.saturating_duration_since(*last_full) < FULL_TIMEOUT_EVERY => {
                full.min(SHORT_TIMEOUT)
            }
            Some(last_full) => {
                *last_full = now;
                full
            }
            None => full,
        }
    }

    /// The timeout for a call to `url` outside a poll. Only polls retry with the full timeout.
    pub(crate) fn outside_poll(&self, url: &Url, full: Duration) -> Duration {
        let timed_out = self
            .timed_out
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        if timed_out.contains_key(url) {
            full.min(SHORT_TIMEOUT)
        } else {
            full
        }
    }

    /// Records whether the call to `url` timed out, in a poll that began at `now`.
    pub(crate) fn record(&self, url: &Url, has_timed_out: bool, now: Instant) {
        let mut timed_out = self
            .timed_out
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        if has_timed_out {
            // Addresses still in use got the full timeout more recently than this.
            let is_in_use =
                |last_full: &Instant| now.saturating_duration_since(*last_full) < REMOVE_AFTER;
            timed_out.retain(|_, last_full| is_in_use(last_full));
            timed_out.entry(url.clone()).or_insert(now);
        } else {
            timed_out.remove(url);
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    const FULL: Duration = Duration::from_secs(1);

    #[test]
    fn shortens_timeout_after_a_timed_out_call() {
        let timeouts = AdaptiveTimeout::default();
        let url: Url = "http://127.0.0.1:1".parse().unwrap();
        let start = Instant::now();
        assert_eq!(timeouts.for_poll(&url, FULL, start), FULL);
        timeouts.record(&url, true, start);
        assert_eq!(
            timeouts.for_poll(&url, FULL, start + SHORT_TIMEOUT),
            SHORT_TIMEOUT
        );
        assert_eq!(
            timeouts.for_poll(&url, FULL, start + FULL_TIMEOUT_EVERY),
            FULL
        );
        timeouts.record(&url, true, start + FULL_TIMEOUT_EVERY);
        assert_eq!(
            timeouts.for_poll(&url, FULL, start + FULL_TIMEOUT_EVERY + SHORT_TIMEOUT),
            SHORT_TIMEOUT
        );
    }

    #[test]
    fn never_retries_full_timeout_outside_a_poll() {
        let timeouts = AdaptiveTimeout::default();
        let url: Url = "http://127.0.0.1:1".parse().unwrap();
        let start = Instant::now();
        assert_eq!(timeouts.outside_poll(&url, FULL), FULL);
        timeouts.record(&url, true, start);
        assert_eq!(timeouts.outside_poll(&url, FULL), SHORT_TIMEOUT);
        assert_eq!(
            timeouts.for_poll(&url, FULL, start + FULL_TIMEOUT_EVERY),
            FULL
        );
    }

    #[test]
    fn response_restores_full_timeout() {
        let timeouts = AdaptiveTimeout::default();
        let url: Url = "http://127.0.0.1:1".parse().unwrap();
        let start = Instant::now();
        timeouts.record(&url, true, start);
        timeouts.record(&url, false, start);
        assert_eq!(timeouts.for_poll(&url, FULL, start), FULL);
    }
}
