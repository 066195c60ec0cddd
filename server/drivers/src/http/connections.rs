//! The connections to one cluster: limits concurrent requests, and refuses
//! addresses that the cluster must not lead to.
//!
//! A [`Call`] is one request and its response, limited in time and size.

use std::{
    io::ErrorKind,
    sync::Arc,
    time::{Duration, Instant},
};

use bytes::Bytes;
use futures::future::join_all;
use quorate_limits::{LARGE_RESPONSES, MEMBER_REQUESTS, RESPONSE_BYTES, RESPONSE_HEADER_BYTES};
use quorate_model::{PortState, Secret, Timestamp};
use reqwest::{
    ClientBuilder, Method, Request, Response, StatusCode,
    header::{
        AUTHORIZATION, CONTENT_LENGTH, CONTENT_TYPE, HeaderMap, HeaderName, HeaderValue, LOCATION,
    },
};
use rustls::{
    ClientConfig,
    pki_types::{CertificateDer, pem::PemObject},
};
use serde::de::DeserializeOwned;
use serde_json::Value;
use tokio::{
    net::TcpStream,
    sync::{Semaphore, SemaphorePermit},
    time::timeout,
};
use url::Url;

use super::{
    CONNECT_TIMEOUT, address_of,
    address_policy::{AddressPolicy, CheckedResolver, NotAllowed},
    error::{RequestError, chain},
    handshake::{allowed_addresses, connect, read_certificate_at},
    pool::{Budget, Pool, Turn},
    rate_limits::RateLimits,
    servers::{KnownServers, ServerFacts, TlsSession, certificate_end},
    socket_url, tls,
    tls::TlsError,
};
use crate::{
    ConnectionSettings, common::wire_text::reported_members, discovery::names::HostResolver,
};

/// What a request is for, as a label of the metric that counts them.
#[derive(Clone, Copy, Debug)]
pub(crate) enum RequestKind {
    /// A cheap read that the backend does not log.
    Pulse,
    /// Any other read.
    Details,
    Change,
}

impl RequestKind {
    const fn label(self) -> &'static str {
        match self {
            Self::Pulse => "pulse",
            Self::Details => "details",
            Self::Change => "change",
        }
    }
}

/// State that all connections to one cluster share.
#[derive(Debug)]
struct ClusterConnections {
    name: String,
    policy: Arc<AddressPolicy>,
    requests: Semaphore,
    large_responses: Semaphore,
    servers: KnownServers,
    rate_limits: RateLimits,
    /// The end of Quorate's own client certificate.
    client_certificate_expires: Option<Timestamp>,
}

/// Creates the connections to one cluster.
#[derive(Clone)]
pub(super) struct ConnectionFactory {
    cluster: Arc<ClusterConnections>,
    tls: ClientConfig,
    names: Option<HostResolver>,
    is_http2: bool,
}

impl ConnectionFactory {
    /// For HTTP/1.
    ///
    /// # Errors
    /// If the certificates cannot be used.
    pub fn new(connection: &ConnectionSettings) -> Result<Self, TlsError> {
        Ok(Self {
            cluster: Arc::new(ClusterConnections {
                name: connection.name.clone(),
                policy: Arc::new(AddressPolicy::new(connection)),
                requests: Semaphore::new(MEMBER_REQUESTS.most_usize()),
                large_responses: Semaphore::new(LARGE_RESPONSES.most_usize()),
                servers: KnownServers::default(),
                rate_limits: RateLimits::default(),
                client_certificate_expires: client_certificate_end(connection),
            }),
            tls: tls::client_config(connection, "http/1.1")?,
            names: connection.lookups.resolver.and_then(HostResolver::by),
            is_http2: false,
        })
    }

    pub fn for_http2(mut self) -> Self {
        self.tls.alpn_protocols = vec![b"h2".to_vec()];
        self.is_http2 = true;
        self
    }

    /// Connections for requests of one kind. Those for changes are never reused.
    pub fn connections(
        &self,
        builder: impl Fn() -> ClientBuilder + Send + Sync + 'static,
        kind: RequestKind,
    ) -> Connections {
        let are_reads = !matches!(kind, RequestKind::Change);
        let pool = || Pool::new(&self.cluster.name, Budget::of_process(), self.is_http2);
        let tls = self.tls.clone();
        let builder = move || builder().tls_backend_preconfigured(tls.clone());
        Connections {
            pool: are_reads.then(|| Arc::new(pool())),
            settings: ClientSettings(Arc::new(builder)),
            cluster: Arc::clone(&self.cluster),
            names: self.names.clone(),
            are_limited: are_reads,
            is_429_a_rate_limit: true,
            kind,
        }
    }
}

/// Everything about a new connection, except how its host name is resolved.
#[derive(Clone)]
struct ClientSettings(Arc<dyn Fn() -> ClientBuilder + Send + Sync>);

impl std::fmt::Debug for ClientSettings {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("ClientSettings")
    }
}

/// Connections to one cluster for one purpose. Cheap to clone.
#[derive(Clone, Debug)]
pub(crate) struct Connections {
    /// `None` if each request gets a new connection.
    pool: Option<Arc<Pool>>,
    settings: ClientSettings,
    cluster: Arc<ClusterConnections>,
    names: Option<HostResolver>,
    /// Whether requests wait for a free slot, and pause after a rate limit. Changes never do.
    are_limited: bool,
    is_429_a_rate_limit: bool,
    kind: RequestKind,
}

/// Permission for one request, and the time left for it.
#[derive(Debug)]
pub(crate) struct RequestSlot<'a> {
    _slot: Option<SemaphorePermit<'a>>,
    pub left: Duration,
}

impl Connections {
    pub(super) fn call(&self, method: Method, url: &Url) -> Call {
        Call::new(self.clone(), method, url)
    }

    /// The same connections, for requests that are counted as `kind`.
    pub(crate) fn counted_as(&self, kind: RequestKind) -> Self {
        let connections = self.clone();
        Self {
            kind,
            ..connections
        }
    }

    /// The same connections, for a path where the status 429 has another meaning.
    pub(super) fn expecting_429(mut self) -> Self {
        self.is_429_a_rate_limit = false;
        self
    }

    /// Pauses reads of `url`, after a rate limit has responded with these headers.
    pub(crate) fn pause(&self, url: &Url, headers: &HeaderMap) {
        self.cluster.rate_limits.pause(url, headers, Instant::now());
    }

    /// The same settings and limits, with a new connection for each request.
    pub(crate) fn separate(&self) -> Self {
        Self {
            pool: None,
            ..self.clone()
        }
    }

    /// The next request to `url` gets a new connection.
    pub(crate) fn close(&self, url: &Url) {
        if let Some(pool) = &self.pool {
            pool.close(&address_of(url));
        }
    }

    /// Sends a request and waits for the headers of the response. Records what that reveals about the
    /// server. `describe` converts errors, with the timeout `wait`.
    ///
    /// # Errors
    /// If no response arrives, or `request` is for an IP address that the cluster must not lead to.
    /// Host names are checked when they are resolved. A paused read is not sent, and fails with the
    /// status 429.
    pub(crate) async fn send(
        &self,
        mut request: Request,
        wait: Duration,
        describe: fn(&reqwest::Error, Duration) -> RequestError,
    ) -> Result<Response, RequestError> {
        let rate_limits = &self.cluster.rate_limits;
        if self.are_limited && rate_limits.is_paused(request.url(), Instant::now()) {
            return Err(RequestError::Status {
                status: 429,
                text: "too many requests; Quorate waits before it sends the next".to_owned(),
            });
        }
        let is_configured = self.cluster.policy.is_configured(request.url());
        if !is_configured {
            let allowed = self.cluster.policy.check_literal(request.url());
            allowed.map_err(|NotAllowed(address)| RequestError::NotAllowed(address))?;
        }
        let builder = || match &self.names {
            _ if !is_configured => (self.settings.0)().dns_resolver(self.resolver()),
            Some(names) => (self.settings.0)().dns_resolver(names.clone()),
            None => (self.settings.0)(),
        };
        let describe = |error| describe(&error, wait);
        let origin = address_of(request.url());
        if self.are_limited
            && self.cluster.servers.is_certificate_check_due(&origin)
            && let Some(copy) = request.try_clone()
        {
            let turn = Turn::alone(builder()).map_err(describe)?;
            let response = self.execute(turn, copy, &origin, TlsSession::New).await;
            // Existing connections may still work, for example if the certificate has expired.
            if !matches!(&response, Err(error) if error.is_connect()) {
                return response.map_err(describe);
            }
        }
        let began = Instant::now();
        let turn = match &self.pool {
            Some(pool) => pool.turn(&origin, wait / 2, builder).await,
            None => Turn::alone(builder()),
        };
        let turn = turn.map_err(describe)?;
        if let Some(left) = request.timeout_mut() {
            *left = left.saturating_sub(began.elapsed());
        }
        let response = self.execute(turn, request, &origin, TlsSession::MayBeReused);
        response.await.map_err(describe)
    }

    async fn execute(
        &self,
        turn: Turn,
        request: Request,
        origin: &str,
        session: TlsSession,
    ) -> Result<Response, reqwest::Error> {
        let cluster = self.cluster.name.clone();
        let kind = self.kind.label();
        metrics::counter!("quorate_backend_requests_total", "cluster" => cluster, "kind" => kind)
            .increment(1);
        let began = Instant::now();
        let mut result = turn.client.execute(request).await;
        let servers = &self.cluster.servers;
        match &mut result {
            Ok(response) => {
                // The connection is in use until the body has been read.
                response.extensions_mut().insert(Arc::new(turn));
                self.cluster.policy.answered(response.remote_addr());
                servers.answered(origin, response, began.elapsed(), session);
                let is_limited = response.status() == StatusCode::TOO_MANY_REQUESTS;
                if is_limited && self.are_limited && self.is_429_a_rate_limit {
                    self.pause(response.url(), response.headers());
                }
            }
            Err(error) => chain(error).for_each(|error| servers.failed(origin, error)),
        }
        result
    }

    /// What responses have revealed about the server at `url`.
    pub(crate) fn server_facts(&self, url: &Url) -> ServerFacts {
        let origin = address_of(url);
        let cluster = &self.cluster;
        ServerFacts {
            was_rate_limited: cluster.rate_limits.was_limited(&origin, Instant::now()),
            ..cluster.servers.facts(&origin)
        }
    }

    /// The end of the certificate at an address that the cluster reported, by a handshake without a
    /// request. `protocol` is offered by ALPN.
    pub(crate) async fn certificate_end_at(&self, url: &Url, protocol: &str) -> Option<Timestamp> {
        certificate_end(&self.certificate_at(url, protocol).await?)
    }

    /// The whole certificate, in DER.
    pub(crate) async fn certificate_at(&self, url: &Url, protocol: &str) -> Option<Vec<u8>> {
        let reading = read_certificate_at(self.resolver(), url, protocol);
        timeout(CONNECT_TIMEOUT, reading).await.ok().flatten()
    }

    /// As [`Driver::is_listening`](quorate_driver_api::Driver::is_listening).
    pub(crate) async fn is_listening(&self, address: &str, wait: Duration) -> bool {
        let Some(url) = socket_url(address) else {
            return false;
        };
        let connected = timeout(wait, connect(self.resolver(), &url)).await;
        matches!(connected, Ok(Some(_)))
    }

    /// As [`Driver::port_state`](quorate_driver_api::Driver::port_state).
    pub(crate) async fn port_state(&self, address: &str, wait: Duration) -> Option<PortState> {
        let url = socket_url(address)?;
        let addresses = timeout(wait, allowed_addresses(self.resolver(), &url))
            .await
            .ok()??;
        let state_of = |address| async move {
            match timeout(wait, TcpStream::connect(address))
                .await
                .map(|result| result.map_err(|error| error.kind()))
            {
                Ok(Ok(_)) => Some(PortState::Open),
                Ok(Err(ErrorKind::ConnectionRefused)) => Some(PortState::Closed),
                Ok(Err(ErrorKind::HostUnreachable | ErrorKind::TimedOut)) | Err(_) => {
                    Some(PortState::HostAway)
                }
                Ok(Err(_)) => None,
            }
        };
        let states = join_all(addresses.into_iter().map(state_of)).await;
        // A host that responds at any of its addresses is not away.
        [PortState::Open, PortState::Closed, PortState::HostAway]
            .into_iter()
            .find(|state| states.contains(&Some(*state)))
    }

    fn resolver(&self) -> CheckedResolver {
        CheckedResolver {
            names: self.names.clone(),
            policy: Arc::clone(&self.cluster.policy),
        }
    }

    /// The end of Quorate's own client certificate.
    pub(crate) fn client_certificate_expires(&self) -> Option<Timestamp> {
        self.cluster.client_certificate_expires
    }

    /// Waits for a free slot, at most `wait`.
    ///
    /// # Errors
    /// If none becomes free.
    pub(crate) async fn acquire_slot(
        &self,
        wait: Duration,
    ) -> Result<RequestSlot<'_>, RequestError> {
        let requests = &self.cluster.requests;
        let began = Instant::now();
        let slot = if !self.are_limited {
            None
        } else if let Ok(slot) = requests.try_acquire() {
            Some(slot)
        } else {
            MEMBER_REQUESTS.count_reached();
            match timeout(wait, requests.acquire()).await {
                Ok(Ok(slot)) => Some(slot),
                _ => return Err(RequestError::TimedOut(wait)),
            }
        };
        Ok(RequestSlot {
            _slot: slot,
            left: wait.saturating_sub(began.elapsed()),
        })
    }

    /// Permission to read a response beyond the usual size. Frozen members never get this far.
    pub(super) async fn acquire_large_response(&self) -> Option<SemaphorePermit<'_>> {
        self.cluster.large_responses.acquire().await.ok()
    }
}

/// The end of the certificate that Quorate shows to members: the first of the chain.
fn client_certificate_end(connection: &ConnectionSettings) -> Option<Timestamp> {
    let pem = connection.client_pem.as_ref()?;
    let mut chain = CertificateDer::pem_slice_iter(pem.reveal().as_bytes());
    certificate_end(&chain.next()?.ok()?)
}

/// A request that has not been sent yet.
#[derive(Debug)]
pub struct Call {
    connections: Connections,
    method: Method,
    url: Url,
    headers: HeaderMap,
    body: Option<reqwest::Body>,
    wait: Duration,
    limit: usize,
    broken: Option<RequestError>,
}

/// A complete response with any status.
#[derive(Clone, Debug)]
pub struct Reply {
    pub status: u16,
    pub headers: reqwest::header::HeaderMap,
    pub body: Bytes,
    /// The peer's certificate (DER); `None` over plain HTTP.
    pub certificate: Option<Vec<u8>>,
}

/// A response whose body is still arriving.
#[derive(Debug)]
pub struct Stream {
    response: reqwest::Response,
}

impl Call {
    pub(super) fn new(connections: Connections, method: Method, url: &Url) -> Self {
        Self {
            connections,
            method,
            url: url.clone(),
            headers: HeaderMap::new(),
            body: None,
            wait: Duration::from_secs(1),
            limit: RESPONSE_BYTES.most_usize(),
            broken: None,
        }
    }

    /// Counts the request as a cheap one that the backend does not log.
    #[must_use]
    pub(crate) fn for_pulse(mut self) -> Self {
        self.connections = self.connections.counted_as(RequestKind::Pulse);
        self
    }

    /// For a path where the status 429 has another meaning. The caller detects rate limits itself.
    #[must_use]
    pub(crate) fn expecting_429(mut self) -> Self {
        self.connections = self.connections.expecting_429();
        self
    }

    /// The timeout for the whole response, including the wait for a free slot.
    #[must_use]
    pub const fn within(mut self, wait: Duration) -> Self {
        self.wait = wait;
        self
    }

    /// The maximum size of the body in bytes.
    #[must_use]
    pub const fn at_most(mut self, limit: usize) -> Self {
        self.limit = limit;
        self
    }

    /// Sets a JSON body.
    #[must_use]
    pub fn body(self, body: &Value) -> Self {
        self.with_body("application/json", body.to_string())
    }

    /// Sets a URL-encoded form as the body.
    #[must_use]
    pub(super) fn form(self, fields: &[(&str, &str)]) -> Self {
        let body = url::form_urlencoded::Serializer::new(String::new())
            .extend_pairs(fields)
            .finish();
        self.with_body("application/x-www-form-urlencoded", body)
    }

    /// Streams a file of this size as the body.
    #[must_use]
    pub(crate) fn file(mut self, file: tokio::fs::File, bytes: u64) -> Self {
        let kind = HeaderValue::from_static("application/octet-stream");
        self.headers.insert(CONTENT_TYPE, kind);
        self.headers.insert(CONTENT_LENGTH, bytes.into());
        self.body = Some(file.into());
        self
    }

    fn with_body(mut self, kind: &'static str, body: String) -> Self {
        let kind = HeaderValue::from_static(kind);
        self.headers.insert(CONTENT_TYPE, kind);
        self.body = Some(body.into());
        self
    }

    /// Adds a header whose value is not secret.
    #[must_use]
    pub fn header(mut self, name: HeaderName, value: HeaderValue) -> Self {
        self.headers.append(name, value);
        self
    }

    /// Adds a header whose value never appears in logs or errors, if there is a `secret`.
    #[must_use]
    pub fn secret_header(mut self, name: HeaderName, secret: Option<&Secret>) -> Self {
        let Some(secret) = secret else { return self };
        match HeaderValue::from_str(secret.reveal()) {
            Ok(mut value) => {
                value.set_sensitive(true);
                self.headers.append(name, value);
            }
            Err(_) => {
                let why =
                    "the token contains characters that are not allowed in a header".to_owned();
                self.broken = Some(RequestError::Request(why));
            }
        }
        self
    }

    /// `Authorization: Bearer …`, if there is a `token`.
    #[must_use]
    pub fn bearer(self, token: Option<&Secret>) -> Self {
        let value = token.map(|token| Secret::new(format!("Bearer {}", token.reveal())));
        self.secret_header(AUTHORIZATION, value.as_ref())
    }

    /// The complete response, whatever its status.
    ///
    /// # Errors
    /// If no complete response arrives within the limits for time and size.
    pub async fn send(mut self) -> Result<Reply, RequestError> {
        if let Some(why) = self.broken.take() {
            return Err(why);
        }
        let wait = self.wait;
        let limit = self.limit;
        let connections = self.connections.clone();
        let began = Instant::now();
        let response = self.start(Some(wait)).await?;
        // Take the slot only now, so that members that do not answer do not block others.
        let _slot = connections
            .acquire_slot(wait.saturating_sub(began.elapsed()))
            .await?;
        let status = response.status().as_u16();
        let headers = response.headers().clone();
        let certificate = certificate(&response);
        let body = collect(&connections, response, limit, wait).await?;
        Ok(Reply {
            status,
            headers,
            body,
            certificate,
        })
    }

    /// The response as JSON.
    ///
    /// # Errors
    /// Those of [`Call::send`], any status except 2xx, and JSON of another form.
    pub async fn json<T: DeserializeOwned>(self) -> Result<T, RequestError> {
        self.send().await?.success()?.json()
    }

    /// Waits for the headers of a 2xx response, then returns its body in chunks. The timeout does
    /// not apply to the body as a whole.
    ///
    /// # Errors
    /// Those of [`Call::send`], and any status except 2xx.
    pub async fn stream(self) -> Result<Stream, RequestError> {
        let response = self.start_expecting(StatusCode::is_success).await?;
        Ok(Stream { response })
    }

    /// The raw connection, after the peer has agreed to switch to another protocol.
    ///
    /// # Errors
    /// Those of [`Call::send`], and any status except 101.
    pub async fn upgrade(self) -> Result<reqwest::Upgraded, RequestError> {
        let wait = self.wait;
        let switches = |status: &StatusCode| *status == StatusCode::SWITCHING_PROTOCOLS;
        let response = self.start_expecting(switches).await?;
        limited(wait, async {
            let connection = response.upgrade().await;
            connection.map_err(|error| RequestError::of(&error, wait))
        })
        .await
    }

    /// A response whose headers have arrived, if it has an expected status.
    async fn start_expecting(
        mut self,
        is_expected: fn(&StatusCode) -> bool,
    ) -> Result<reqwest::Response, RequestError> {
        let wait = self.wait;
        let limit = self.limit;
        // A stream would keep the polls from using its connection.
        self.connections = self.connections.separate();
        let connections = self.connections.clone();
        let response = limited(wait, self.start(None)).await?;
        let status = response.status();
        if is_expected(&status) {
            return Ok(response);
        }
        let location = location(response.headers());
        let body = limited(wait, collect(&connections, response, limit, wait)).await?;
        Err(RequestError::of_status(status, location.as_deref(), &body)
            .unwrap_or(RequestError::NotHttp))
    }

    /// Sends the request and waits for the headers of the response.
    async fn start(self, total: Option<Duration>) -> Result<reqwest::Response, RequestError> {
        if let Some(why) = self.broken {
            return Err(why);
        }
        tracing::trace!(url = %self.url, "sending request");
        let mut request = reqwest::Request::new(self.method, self.url);
        *request.headers_mut() = self.headers;
        *request.timeout_mut() = total;
        *request.body_mut() = self.body;
        let sent = self.connections.send(request, self.wait, RequestError::of);
        let response = sent.await?;
        let headers = response.headers().iter();
        let size: usize = headers
            .map(|(name, value)| name.as_str().len() + value.len())
            .sum();
        let most = RESPONSE_HEADER_BYTES.most_usize();
        if size > most {
            RESPONSE_HEADER_BYTES.count_reached();
            return Err(RequestError::TooLarge(most));
        }
        Ok(response)
    }
}

impl Reply {
    /// # Errors
    /// For any status except 2xx.
    pub fn success(self) -> Result<Self, RequestError> {
        match self.problem() {
            Some(problem) => Err(problem),
            None => Ok(self),
        }
    }

    /// The error that the status means; `None` for 2xx.
    #[must_use]
    pub fn problem(&self) -> Option<RequestError> {
        let status = StatusCode::from_u16(self.status).ok()?;
        RequestError::of_status(status, location(&self.headers).as_deref(), &self.body)
    }

    /// The body as JSON, whatever the status.
    ///
    /// # Errors
    /// If it is not JSON, or JSON of another form.
    pub fn json<T: DeserializeOwned>(&self) -> Result<T, RequestError> {
        serde_json::from_slice(&self.body).map_err(|error| {
            if let Some(reported) = reported_members(&error) {
                RequestError::TooManyMembers(reported)
            } else if error.is_data() {
                // The library's message quotes the body, which may contain anything. Only the
                // position is safe to show.
                RequestError::Shape(format!(
                    "at line {}, column {}",
                    error.line(),
                    error.column()
                ))
            } else {
                RequestError::NotJson
            }
        })
    }

    /// The first 4 KiB of the body for the audit log, as JSON if possible.
    #[must_use]
    pub fn record(&self) -> Value {
        let body = &self.body[..self.body.len().min(4096)];
        serde_json::from_slice(body)
            .unwrap_or_else(|_| Value::String(String::from_utf8_lossy(body).into_owned()))
    }

    /// The text of a header.
    #[must_use]
    pub fn header(&self, name: &str) -> Option<&str> {
        self.headers.get(name).and_then(|value| value.to_str().ok())
    }
}

impl Stream {
    /// The next chunk; `None` at the proper end of the body.
    ///
    /// # Errors
    /// If none arrives within `wait`, or the connection ends early.
    pub async fn chunk(&mut self, wait: Duration) -> Result<Option<Bytes>, RequestError> {
        limited(wait, async {
            let chunk = self.response.chunk().await;
            chunk.map_err(|error| RequestError::of(&error, wait))
        })
        .await
    }
}

/// The result of `work`, if it ends within `wait`.
async fn limited<T>(
    wait: Duration,
    work: impl Future<Output = Result<T, RequestError>>,
) -> Result<T, RequestError> {
    let ended = timeout(wait, work).await;
    ended.map_err(|_| RequestError::TimedOut(wait))?
}

fn certificate(response: &reqwest::Response) -> Option<Vec<u8>> {
    let shown = response.extensions().get::<reqwest::tls::TlsInfo>()?;
    shown.peer_certificate().map(<[u8]>::to_vec)
}

/// Reads the body. The request's own timeout limits the time.
async fn collect(
    connections: &Connections,
    mut response: reqwest::Response,
    limit: usize,
    wait: Duration,
) -> Result<Bytes, RequestError> {
    let too_large = || {
        RESPONSE_BYTES.count_reached();
        RequestError::TooLarge(limit)
    };
    let reported = response.content_length().map(usize::try_from);
    if matches!(reported, Some(Err(_))) || matches!(reported, Some(Ok(length)) if length > limit) {
        return Err(too_large());
    }
    let usual = RESPONSE_BYTES.most_usize();
    let mut acquire_large_response = None;
    let mut body = Vec::new();
    while let Some(chunk) = response
        .chunk()
        .await
        .map_err(|error| RequestError::of(&error, wait))?
    {
        let size = body.len() + chunk.len();
        if size > limit {
            return Err(too_large());
        }
        if size > usual && acquire_large_response.is_none() {
            acquire_large_response = timeout(wait, connections.acquire_large_response())
                .await
                .ok()
                .flatten();
            if acquire_large_response.is_none() {
                return Err(RequestError::TimedOut(wait));
            }
        }
        body.extend_from_slice(&chunk);
    }
    Ok(body.into())
}

fn location(headers: &reqwest::header::HeaderMap) -> Option<String> {
    headers
        .get(LOCATION)
        .and_then(|value| value.to_str().ok())
        .map(str::to_owned)
}
