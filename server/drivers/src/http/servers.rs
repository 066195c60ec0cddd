//! What responses reveal about their servers, whatever their content: when the TLS certificate ends,
//! and the clock. It stays known while no connection succeeds.

use std::{
    collections::HashMap,
    error::Error,
    sync::{Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};

use http::header::{AGE, DATE, HeaderMap};
use quorate_model::{Thresholds, Timestamp};
use rustls::CertificateError;
use time::{OffsetDateTime, format_description::well_known::Rfc2822};
use x509_parser::{certificate::X509Certificate, prelude::FromDer};

/// More than the hosts of one program. Beyond it, the server called longest ago is forgotten.
const MAX_SERVERS: usize = 512;
/// How many measurements must agree that a clock is wrong. One may be off because a process or a
/// machine was suspended.
const MEASUREMENTS: usize = 3;
/// The calls of one poll count as one measurement.
const MEASURE_EVERY: Duration = Duration::from_millis(400);
/// The longest time until a new TLS session shows the current certificate. Existing sessions have that of
/// their beginning.
const CHECK_CERTIFICATE_EVERY: Duration = Duration::from_secs(3_600);
/// The same for a certificate that ends soon and may be renewed any moment.
const CHECK_ENDING_EVERY: Duration = Duration::from_secs(10);

/// What is known about one server.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct ServerFacts {
    /// The end of its TLS certificate.
    pub certificate_expires: Option<Timestamp>,
    /// Its clock minus this machine's, in milliseconds, accurate to about a second.
    pub clock_offset_ms: Option<i64>,
    /// It has recently rejected a read with the status 429.
    pub was_rate_limited: bool,
}

/// Only a new TLS session shows the present certificate of a server.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum TlsSession {
    New,
    MayBeReused,
}

/// The servers of one cluster, by origin.
#[derive(Debug, Default)]
pub(super) struct KnownServers(Mutex<HashMap<String, KnownServer>>);

#[derive(Debug)]
struct KnownServer {
    called: Instant,
    certificate_expires: Option<Timestamp>,
    /// The last time that a new session was begun to see the certificate.
    certificate_checked: Instant,
    /// Differs between servers, or a whole fleet would have its handshakes at the same time.
    check_every: Duration,
    /// The newest measurements of its clock, oldest first.
    clock_offsets_ms: Vec<(Instant, i64)>,
}

impl KnownServers {
    pub fn facts(&self, origin: &str) -> ServerFacts {
        let servers = self.servers();
        servers
            .get(origin)
            .map_or_else(ServerFacts::default, |server| {
                let offsets = server.clock_offsets_ms.iter().map(|(_, offset)| *offset);
                let least = offsets.min_by_key(|offset| offset.unsigned_abs());
                ServerFacts {
                    certificate_expires: server.certificate_expires,
                    clock_offset_ms: least
                        .filter(|_| server.clock_offsets_ms.len() >= MEASUREMENTS),
                    ..ServerFacts::default()
                }
            })
    }

    /// Records a response to a request that was sent `elapsed` ago.
    pub fn answered(
        &self,
        origin: &str,
        headers: &HeaderMap,
        certificate: Option<&[u8]>,
        elapsed: Duration,
        session: TlsSession,
    ) {
        let offset = clock_offset(headers, quorate_clock::now(), elapsed);
        self.update(origin, |server| {
            if session == TlsSession::New || server.certificate_expires.is_none() {
                server.certificate_expires = certificate.and_then(certificate_end);
            }
            if let Some(offset) = offset {
                server.add_clock_offset(offset);
            }
        });
    }

    /// Records why a connection failed, if the reason is an expired certificate.
    pub fn failed(&self, origin: &str, error: &(dyn Error + 'static)) {
        let Some(rustls::Error::InvalidCertificate(CertificateError::ExpiredContext {
            not_after,
            ..
        })) = error.downcast_ref()
        else {
            return;
        };
        let end = i64::try_from(not_after.as_secs()).unwrap_or(i64::MAX / 1_000);
        let end = Timestamp::from_unix_ms(end.saturating_mul(1_000));
        self.update(origin, |server| server.certificate_expires = Some(end));
    }

    /// Whether the next request should begin a new session, to see the current certificate. Returns
    /// true once in each period.
    pub fn is_certificate_check_due(&self, origin: &str) -> bool {
        let mut servers = self.servers();
        let Some(server) = servers.get_mut(origin) else {
            return false;
        };
        let Some(expires) = server.certificate_expires else {
            return false;
        };
        let period = if ends_soon(expires) {
            CHECK_ENDING_EVERY
        } else {
            server.check_every
        };
        let due = server.certificate_checked.elapsed() >= period;
        if due {
            server.certificate_checked = Instant::now();
        }
        due
    }

    fn update(&self, origin: &str, change: impl FnOnce(&mut KnownServer)) {
        let now = Instant::now();
        let mut servers = self.servers();
        if !servers.contains_key(origin) && servers.len() >= MAX_SERVERS {
            let oldest = servers.iter().min_by_key(|(_, server)| server.called);
            if let Some(oldest) = oldest.map(|(origin, _)| origin.clone()) {
                servers.remove(&oldest);
            }
        }
        let server = servers
            .entry(origin.to_owned())
            .or_insert_with(|| KnownServer {
                called: now,
                certificate_expires: None,
                certificate_checked: now,
                check_every: CHECK_CERTIFICATE_EVERY.mul_f64(rand::random_range(0.75..1.0)),
                clock_offsets_ms: Vec::new(),
            });
        server.called = now;
        change(server);
    }

    fn servers(&self) -> MutexGuard<'_, HashMap<String, KnownServer>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl KnownServer {
    fn add_clock_offset(&mut self, offset_ms: i64) {
        let offsets = &mut self.clock_offsets_ms;
        let is_same_poll = offsets
            .last()
            .is_some_and(|(at, _)| at.elapsed() < MEASURE_EVERY);
        if is_same_poll {
            return;
        }
        if offsets.len() >= MEASUREMENTS {
            offsets.remove(0);
        }
        offsets.push((Instant::now(), offset_ms));
    }
}

/// Whether a certificate is in its last 30 days.
pub(crate) fn ends_soon(expires: Timestamp) -> bool {
    expires.since(quorate_clock::now()) < Thresholds::default().certificate_warn_ms
}

/// The end of a certificate (DER); `None` if it is malformed.
pub(super) fn certificate_end(der: &[u8]) -> Option<Timestamp> {
    let (_, certificate) = X509Certificate::from_der(der).ok()?;
    let seconds = certificate.validity().not_after.timestamp();
    Some(Timestamp::from_unix_ms(seconds.saturating_mul(1_000)))
}

/// When the server sent a response, by its own clock.
pub(crate) fn date_of(headers: &HeaderMap) -> Option<Timestamp> {
    let date = OffsetDateTime::parse(headers.get(DATE)?.to_str().ok()?, &Rfc2822).ok()?;
    let unix_ms = date.unix_timestamp().checked_mul(1_000)?;
    Some(Timestamp::from_unix_ms(unix_ms))
}

/// The server's clock minus this machine's, in milliseconds, by the `Date` of a response that arrives
/// at `now`. The server is assumed to have read its clock halfway through the call.
fn clock_offset(headers: &HeaderMap, now: Timestamp, elapsed: Duration) -> Option<i64> {
    // A cache has kept the response, and its date, for some time.
    if headers.contains_key(AGE) {
        return None;
    }
    // The date has whole seconds, so the clock is half a second further on average.
    let server_ms = date_of(headers)?.unix_ms().checked_add(500)?;
    let half = i64::try_from(elapsed.as_millis() / 2).ok()?;
    server_ms.checked_sub(now.unix_ms().checked_sub(half)?)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use http::header::HeaderValue;

    use super::*;

    fn headers(date: &'static str) -> HeaderMap {
        HeaderMap::from_iter([(DATE, HeaderValue::from_static(date))])
    }

    #[test]
    fn clock_offset_is_corrected_by_half_the_call() {
        let now = Timestamp::parse("2026-12-24T10:31:34.500Z").unwrap();
        for (date, elapsed_ms, expected) in [
            ("Thu, 24 Dec 2026 10:31:34 GMT", 0, Some(0)),
            ("Thu, 24 Dec 2026 10:31:33 GMT", 2_000, Some(0)),
            ("Thu, 24 Dec 2026 10:32:34 GMT", 0, Some(60_000)),
            ("Thu, 24 Dec 2026 09:31:34 GMT", 0, Some(-3_600_000)),
            ("yesterday", 0, None),
        ] {
            let elapsed = Duration::from_millis(elapsed_ms);
            let offset = clock_offset(&headers(date), now, elapsed);
            assert_eq!(offset, expected, "{date}");
        }
        let mut cached = headers("Thu, 24 Dec 2026 09:31:34 GMT");
        cached.insert(AGE, HeaderValue::from_static("3600"));
        assert_eq!(clock_offset(&cached, now, Duration::ZERO), None);
    }

    #[test]
    fn clock_offset_counts_only_if_it_persists() {
        let known = KnownServers::default();
        let measure = |offset| {
            known.update("https://a:1", |server| {
                server.clock_offsets_ms.push((Instant::now(), offset));
            });
            known.facts("https://a:1").clock_offset_ms
        };
        assert_eq!(measure(60_000), None);
        assert_eq!(measure(61_000), None);
        assert_eq!(measure(60_500), Some(60_000));
        assert_eq!(measure(200), Some(200));
    }

    #[test]
    fn number_of_known_servers_is_bounded() {
        let known = KnownServers::default();
        for number in 0..MAX_SERVERS + 10 {
            known.update(&number.to_string(), |_| {});
        }
        assert_eq!(known.servers().len(), MAX_SERVERS);
    }

    #[test]
    fn malformed_certificate_has_no_end() {
        assert_eq!(certificate_end(b"no certificate"), None);
    }
}
