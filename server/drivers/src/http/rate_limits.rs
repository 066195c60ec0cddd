//! Pauses the reads that a server or its proxy has rejected with the status 429. No I/O and no clock.
//!
//! A pause is for one path of one server, because limits often exempt the path for health checks.

use std::{
    sync::{Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};

use http::header::{DATE, HeaderMap, HeaderName, RETRY_AFTER};
use time::{OffsetDateTime, format_description::well_known::Rfc2822};
use url::Url;

use super::address_of;
use crate::common::recent::Recent;

/// The first pause. It doubles with each further rejection.
const FIRST_PAUSE: Duration = Duration::from_secs(2);
const LONGEST_PAUSE: Duration = Duration::from_secs(30);
/// One wrong header must not hide a cluster for hours.
const LONGEST_RETRY_AFTER: Duration = Duration::from_secs(300);
/// How long a limit counts after its pause. A quota for a minute accepts requests for a part of each.
const REMEMBERED_FOR: Duration = Duration::from_secs(60);

/// The last pause for each origin and path.
#[derive(Debug, Default)]
pub(super) struct RateLimits(Mutex<Recent<(String, String), Pause>>);

#[derive(Clone, Copy, Debug)]
struct Pause {
    until: Instant,
    /// Its length without `Retry-After`.
    backoff: Duration,
}

impl Pause {
    fn is_remembered(&self, now: Instant) -> bool {
        now < self.until + REMEMBERED_FOR
    }
}

impl RateLimits {
    /// Records a response with the status 429.
    pub fn pause(&self, url: &Url, headers: &HeaderMap, now: Instant) {
        let mut pauses = self.pauses();
        pauses.retain(|_, pause| pause.is_remembered(now));
        let last = pauses.get(&key(url)).copied();
        let backoff = match last {
            // The request was sent before the pause began.
            Some(last) if now < last.until => last.backoff,
            Some(last) => (last.backoff * 2).min(LONGEST_PAUSE),
            None => FIRST_PAUSE,
        };
        let requested = retry_after(headers).unwrap_or_default();
        let until = now + requested.clamp(backoff, LONGEST_RETRY_AFTER);
        let until = last.map_or(until, |last| last.until.max(until));
        pauses.insert(key(url), Pause { until, backoff });
    }

    pub fn is_paused(&self, url: &Url, now: Instant) -> bool {
        let pauses = self.pauses();
        pauses.get(&key(url)).is_some_and(|pause| now < pause.until)
    }

    /// Whether any path of the server at `origin` is paused, or was recently.
    pub fn was_limited(&self, origin: &str, now: Instant) -> bool {
        let pauses = self.pauses();
        pauses
            .iter()
            .any(|((server, _), pause)| server == origin && pause.is_remembered(now))
    }

    fn pauses(&self) -> MutexGuard<'_, Recent<(String, String), Pause>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn key(url: &Url) -> (String, String) {
    (address_of(url), url.path().to_owned())
}

/// The header has seconds, or a date by the server's clock.
fn retry_after(headers: &HeaderMap) -> Option<Duration> {
    let text = |name: HeaderName| headers.get(name)?.to_str().ok();
    let date = |name: HeaderName| OffsetDateTime::parse(text(name)?, &Rfc2822).ok();
    if let Ok(seconds) = text(RETRY_AFTER)?.trim().parse() {
        return Some(Duration::from_secs(seconds));
    }
    let now = date(DATE).unwrap_or_else(OffsetDateTime::now_utc);
    Duration::try_from(date(RETRY_AFTER)? - now).ok()
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use http::header::HeaderValue;

    use super::*;

    /// The seconds of the first two minutes at which a read is sent, if each is rejected.
    fn attempts(headers: &[(HeaderName, &'static str)]) -> Vec<u64> {
        let headers = headers.iter().cloned();
        let headers: HeaderMap = headers
            .map(|(name, value)| (name, HeaderValue::from_static(value)))
            .collect();
        let limits = RateLimits::default();
        let start = Instant::now();
        let url = Url::parse("http://a:1/status").unwrap();
        let mut sent = Vec::new();
        for second in 0..120 {
            let now = start + Duration::from_secs(second);
            if !limits.is_paused(&url, now) {
                limits.pause(&url, &headers, now);
                sent.push(second);
            }
        }
        sent
    }

    #[test]
    fn pauses_grow_and_honor_retry_after() {
        let growing = [0, 2, 6, 14, 30, 60, 90];
        assert_eq!(attempts(&[]), growing);
        assert_eq!(attempts(&[(RETRY_AFTER, "soon")]), growing);
        assert_eq!(attempts(&[(RETRY_AFTER, "50")]), [0, 50, 100]);
        assert_eq!(attempts(&[(RETRY_AFTER, "18446744073709551615")]), [0]);
        let by_date = [
            (DATE, "Thu, 24 Dec 2026 10:31:34 GMT"),
            (RETRY_AFTER, "Thu, 24 Dec 2026 10:32:34 GMT"),
        ];
        assert_eq!(attempts(&by_date), [0, 60]);
    }

    #[test]
    fn limit_outlasts_its_pause_and_spares_other_paths() {
        let limits = RateLimits::default();
        let start = Instant::now();
        let url = |path: &str| Url::parse(&format!("http://a:1/{path}")).unwrap();
        limits.pause(&url("status"), &HeaderMap::new(), start);
        assert!(!limits.is_paused(&url("health"), start));
        assert!(limits.was_limited("http://a:1", start + REMEMBERED_FOR));
        assert!(!limits.was_limited("http://a:1", start + REMEMBERED_FOR + FIRST_PAUSE));
        assert!(!limits.was_limited("http://b:1", start));
    }
}
