//! The source of an issuer's keys: a file or a URL, cached and refreshed.
//!
//! An unknown key is requested from the issuer, but only at limited intervals: requests with
//! invented key ids must not cause a call each. While the issuer is unreachable, cached keys stay
//! valid for some hours. A revoked key disappears with the next refresh.

use std::{
    path::PathBuf,
    sync::Arc,
    time::{Duration, Instant},
};

use parking_lot::RwLock;
use reqwest::Client;
use tokio::sync::Mutex;
use url::{Host, Url};

use super::{
    IdentityError, http,
    jwks::{self, Key},
};

/// Maximum number of cached keys that are read one by one.
const MAX_SINGLE_KEYS: usize = 32;
const MAX_KID_LENGTH: usize = 128;

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum KeyLocation {
    File(PathBuf),
    Url(Url),
    /// Each key is below this URL under its own id, in PEM format (AWS).
    UrlByKey(Url),
}

/// Refresh intervals and timeouts.
#[derive(Clone, Copy, Debug)]
pub struct KeyTimeouts {
    pub refresh_after: Duration,
    pub min_interval: Duration,
    pub valid_for: Duration,
    pub answer: Duration,
}

impl Default for KeyTimeouts {
    fn default() -> Self {
        Self {
            refresh_after: Duration::from_secs(10 * 60),
            min_interval: Duration::from_secs(10),
            valid_for: Duration::from_secs(6 * 60 * 60),
            answer: Duration::from_secs(5),
        }
    }
}

/// Cheap to clone.
#[derive(Clone, Debug)]
pub struct KeySource(Arc<KeyCache>);

#[derive(Debug)]
struct KeyCache {
    location: KeyLocation,
    timeouts: KeyTimeouts,
    client: Client,
    cached: RwLock<Vec<(Key, Instant)>>,
    /// Time of the last request; locked during a request.
    last_request: Mutex<Option<Instant>>,
}

impl KeySource {
    /// Reads a file immediately, so that an invalid one prevents the start; a URL only when needed.
    ///
    /// # Errors
    /// The error of the file or of the system's TLS.
    pub fn new(location: KeyLocation, timeouts: KeyTimeouts) -> Result<Self, String> {
        let client = http::client(timeouts.answer)
            .map_err(|error| format!("cannot request keys: {error}"))?;
        let mut cached = Vec::new();
        if let KeyLocation::File(path) = &location {
            let bytes = quorate_limits::read_file(path)
                .map_err(|error| format!("cannot read {}: {error}", path.display()))?;
            let keys = jwks::read(&bytes).map_err(|wrong| format!("{} {wrong}", path.display()))?;
            cached = dated(keys);
        }
        Ok(Self(Arc::new(KeyCache {
            location,
            timeouts,
            client,
            cached: RwLock::new(cached),
            last_request: Mutex::new(None),
        })))
    }

    /// The keys with this id.
    ///
    /// # Errors
    /// `UnknownKey`, or `NoKeys` if none can be read.
    pub async fn find(&self, kid: &str) -> Result<Vec<Key>, IdentityError> {
        if kid.is_empty() || kid.len() > MAX_KID_LENGTH || kid.contains(char::is_control) {
            return Err(IdentityError::UnknownKey);
        }
        let timeouts = self.0.timeouts;
        let (found, age) = self.cached(kid);
        if !found.is_empty() && age.is_some_and(|age| age < timeouts.valid_for) {
            if age.is_some_and(|age| age >= timeouts.refresh_after) {
                let source = self.clone();
                let kid = kid.to_owned();
                // In the background, because the cached keys are still valid.
                tokio::spawn(async move { source.refresh(&kid, timeouts.refresh_after).await });
            }
            return Ok(found);
        }
        self.refresh(kid, timeouts.valid_for).await;
        let (found, age) = self.cached(kid);
        let is_valid = age.is_some_and(|age| age < timeouts.valid_for);
        match self.0.location {
            _ if !found.is_empty() && is_valid => Ok(found),
            KeyLocation::UrlByKey(_) => Err(IdentityError::UnknownKey),
            _ if is_valid => Err(IdentityError::UnknownKey),
            _ => Err(IdentityError::NoKeys),
        }
    }

    /// Keys with this id, and the age of the oldest one, or of the set if no key has the id.
    fn cached(&self, kid: &str) -> (Vec<Key>, Option<Duration>) {
        let cached = self.0.cached.read();
        let named: Vec<_> = cached.iter().filter(|(key, _)| key.kid == kid).collect();
        let oldest = match named.first() {
            Some((_, read)) => Some(read),
            None => cached.first().map(|(_, read)| read),
        };
        let age = oldest.map(Instant::elapsed);
        (named.into_iter().map(|(key, _)| key.clone()).collect(), age)
    }

    /// Reads the keys again, unless that happened a moment ago or another task has just done it.
    async fn refresh(&self, kid: &str, younger_than: Duration) {
        let mut last_request = self.0.last_request.lock().await;
        let (found, age) = self.cached(kid);
        if !found.is_empty() && age.is_some_and(|age| age < younger_than) {
            return;
        }
        if last_request.is_some_and(|at| at.elapsed() < self.0.timeouts.min_interval) {
            return;
        }
        *last_request = Some(Instant::now());
        match self.read(kid).await {
            Ok(keys) => self.keep(keys),
            Err(error) => {
                metrics::counter!("quorate_identity_keys_failures_total").increment(1);
                tracing::warn!("cannot read the keys of the identity issuer: {error}");
            }
        }
    }

    async fn read(&self, kid: &str) -> Result<Vec<Key>, String> {
        match &self.0.location {
            KeyLocation::File(path) => {
                let file = path.clone();
                let bytes = tokio::task::spawn_blocking(move || quorate_limits::read_file(file))
                    .await
                    .unwrap_or_else(|error| Err(error.into()))
                    .map_err(|error| format!("{}: {error}", path.display()))?;
                jwks::read(&bytes)
            }
            KeyLocation::Url(url) => jwks::read(&self.fetch(url.clone()).await?),
            KeyLocation::UrlByKey(url) => {
                let plain = |c: char| c.is_ascii_alphanumeric() || c == '-';
                if !kid.chars().all(plain) {
                    return Err("the key ID is not valid".to_owned());
                }
                let mut url = url.clone();
                let path = format!("{}/{kid}", url.path().trim_end_matches('/'));
                url.set_path(&path);
                let pem =
                    String::from_utf8(self.fetch(url).await?).map_err(|_| "not a text file")?;
                let key = Key::from_pem(kid, &pem).ok_or("not a key in PEM format")?;
                Ok(vec![key])
            }
        }
    }

    async fn fetch(&self, url: Url) -> Result<Vec<u8>, String> {
        let failed = |error: reqwest::Error| error.without_url().to_string();
        let request = self.0.client.get(url).send();
        let mut response = request.await.map_err(failed)?;
        if !response.status().is_success() {
            return Err(format!("the response was {}", response.status()));
        }
        let body = http::body(
            &mut response,
            quorate_limits::PROVIDER_RESPONSE_BYTES.most_usize(),
        )
        .await;
        body.map_err(failed)?
            .ok_or_else(|| "the response is too large".to_owned())
    }

    fn keep(&self, keys: Vec<Key>) {
        let mut cached = self.0.cached.write();
        if !matches!(self.0.location, KeyLocation::UrlByKey(_)) {
            *cached = dated(keys);
            return;
        }
        cached.retain(|(old, _)| keys.iter().all(|new| new.kid != old.kid));
        cached.extend(dated(keys));
        let surplus = cached.len().saturating_sub(MAX_SINGLE_KEYS);
        cached.drain(..surplus);
    }
}

/// Whether responses from this URL are protected against modification: HTTPS, or a loopback address.
#[must_use]
pub fn protected(url: &Url) -> bool {
    let is_loopback = match url.host() {
        Some(Host::Ipv4(address)) => address.is_loopback(),
        Some(Host::Ipv6(address)) => address.is_loopback(),
        Some(Host::Domain(name)) => name == "localhost",
        None => false,
    };
    (url.scheme() == "https" || url.scheme() == "http" && is_loopback)
        && url.username().is_empty()
        && url.password().is_none()
}

fn dated(keys: Vec<Key>) -> Vec<(Key, Instant)> {
    let now = Instant::now();
    keys.into_iter().map(|key| (key, now)).collect()
}
