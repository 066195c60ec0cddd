//! The shared state of all routes.

use std::{
    ops::Deref,
    sync::Arc,
    time::{Duration, Instant},
};

use bytes::Bytes;
use metrics_exporter_prometheus::PrometheusHandle;
use quorate_app::{assets::Assets, base::BasePath};
use quorate_control::Control;
use quorate_limits::{STREAM_PAGES, STREAMS, Slots};
use tokio::sync::Mutex;
use tokio_util::sync::CancellationToken;
use url::Url;

use crate::{
    http::{download_slots::Downloads, evictions::Evictions, live::live_documents::LiveDocuments},
    identity::{Identity, TrustedProxies},
};

/// Settings for the proxies between browsers and Quorate.
pub struct ProxySettings {
    pub proxies: Option<TrustedProxies>,
    pub streams_renewed: Duration,
}

/// Cheap to clone.
#[derive(Clone)]
pub struct Console(Arc<ConsoleState>);

pub struct ConsoleState {
    pub control: Control,
    /// How users are identified.
    pub identity: Identity,
    /// Proxies whose information about a request's origin is trusted; `None`: no proxy.
    pub proxies: Option<TrustedProxies>,
    pub base: BasePath,
    /// `https://raft.example`: scheme, host and port of the configured external URL.
    pub origin: String,
    /// Whether browsers connect by https.
    pub secure: bool,
    pub assets: Assets,
    pub streams: Slots,
    pub stream_pages: Slots,
    /// What the streams send.
    pub documents: Arc<LiveDocuments>,
    /// Downloads in progress.
    pub downloads: Downloads,
    /// Evictions of pods that are being decided.
    pub evictions: Evictions,
    /// How long a stream stays open before it has to reconnect through the sign-on proxy.
    pub streams_renewed: Duration,
    /// Cancelled when Quorate stops, which ends all streams.
    pub closing: CancellationToken,
    pub metrics: PrometheusHandle,
    /// The response of `/metrics`.
    pub figures: CachedValue<Bytes>,
    /// The response of `/readyz`.
    pub readiness: CachedValue<bool>,
}

impl Console {
    pub fn new(
        control: Control,
        identity: Identity,
        proxy_settings: ProxySettings,
        external: &Url,
        assets: Assets,
        metrics: PrometheusHandle,
    ) -> Self {
        let closing = CancellationToken::new();
        Self(Arc::new(ConsoleState {
            control,
            identity,
            proxies: proxy_settings.proxies,
            base: BasePath(external.path().trim_end_matches('/').to_owned()),
            origin: external.origin().ascii_serialization(),
            secure: external.scheme() == "https",
            assets,
            streams: Slots::new(&STREAMS),
            stream_pages: Slots::new(&STREAM_PAGES),
            documents: LiveDocuments::new(closing.clone()),
            downloads: Downloads::default(),
            evictions: Evictions::default(),
            streams_renewed: proxy_settings.streams_renewed,
            closing,
            metrics,
            figures: CachedValue::default(),
            readiness: CachedValue::default(),
        }))
    }

    /// The same state for the break-glass socket: plain HTTP, and sign-in only with a one-time
    /// link, whatever the identity mode elsewhere.
    #[must_use]
    pub fn for_break_glass(&self) -> Self {
        Self(Arc::new(ConsoleState {
            control: self.control.clone(),
            identity: Identity::BreakGlass,
            proxies: None,
            base: self.base.clone(),
            origin: String::new(),
            secure: false,
            assets: self.assets.clone(),
            streams: self.streams.clone(),
            stream_pages: self.stream_pages.clone(),
            documents: Arc::clone(&self.documents),
            downloads: self.downloads.clone(),
            evictions: self.evictions.clone(),
            streams_renewed: self.streams_renewed,
            closing: self.closing.clone(),
            metrics: self.metrics.clone(),
            figures: self.figures.clone(),
            readiness: self.readiness.clone(),
        }))
    }

    /// Name of the session cookie. The break-glass socket has a different one.
    #[must_use]
    pub fn cookie_name(&self) -> &'static str {
        match self.identity {
            // Browsers separate cookies by host, not by port: this name avoids overwriting another
            // session on this machine.
            Identity::BreakGlass => "quorate-break-glass",
            // The prefix binds the cookie to this host, and requires https.
            _ if self.secure => "__Host-quorate",
            _ => "quorate",
        }
    }

    /// The current time in seconds since 1970.
    #[must_use]
    pub fn unix_time(&self) -> u64 {
        u64::try_from(self.control.now().unix_ms() / 1_000).unwrap_or(0)
    }

    /// The URL at which browsers open this path.
    pub fn url(&self, path: &str) -> String {
        format!("{}{}", self.origin, self.path(path))
    }

    /// A path below the base, for redirects.
    pub fn path(&self, to: &str) -> String {
        self.base.path(to)
    }
}

impl Deref for Console {
    type Target = ConsoleState;

    fn deref(&self) -> &ConsoleState {
        &self.0
    }
}

const KEPT: Duration = Duration::from_secs(1);

/// A value that anyone may request, computed at most once a second.
///
/// Cheap to clone; clones share the value.
#[derive(Clone)]
pub struct CachedValue<T>(Arc<Mutex<Option<(Instant, T)>>>);

impl<T> Default for CachedValue<T> {
    fn default() -> Self {
        Self(Arc::default())
    }
}

impl<T: Clone + Send + 'static> CachedValue<T> {
    /// The current value. Concurrent callers wait for the same computation, which continues even if
    /// its caller disconnects: otherwise the next one would start again. `None` if it panicked.
    pub async fn get(&self, make: impl Future<Output = T> + Send + 'static) -> Option<T> {
        let shared = Arc::clone(&self.0);
        let current = async move {
            let mut kept = shared.lock().await;
            if let Some((made, value)) = &*kept
                && made.elapsed() < KEPT
            {
                return value.clone();
            }
            let value = make.await;
            *kept = Some((Instant::now(), value.clone()));
            value
        };
        tokio::spawn(current).await.ok()
    }
}

#[cfg(test)]
mod tests {
    use std::sync::{
        Arc,
        atomic::{AtomicU32, Ordering},
    };

    use super::CachedValue;

    #[tokio::test]
    async fn makes_value_once_for_many_callers() {
        let shared = CachedValue::default();
        let made = Arc::new(AtomicU32::new(0));
        let ask = || {
            let made = Arc::clone(&made);
            shared.get(async move {
                tokio::task::yield_now().await;
                made.fetch_add(1, Ordering::Relaxed)
            })
        };
        let values = futures::future::join_all((0..100).map(|_| ask())).await;
        assert_eq!(values, vec![Some(0); 100]);
    }
}
