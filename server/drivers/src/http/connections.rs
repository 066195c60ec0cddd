//! The connections to one cluster: limits concurrent requests, and refuses
//! addresses that the cluster must not lead to.
//!
//! A [`Call`] is one request and its response, limited in time and size.

use std::{
    io::ErrorKind,
    sync::{Arc, Weak},
    time::{Duration, Instant},
};

use bytes::Bytes;
use futures::{TryStreamExt as _, future::join_all};
use http::{
    Method, StatusCode,
    header::{
        AUTHORIZATION, CONTENT_LENGTH, CONTENT_TYPE, HeaderMap, HeaderName, HeaderValue, LOCATION,
    },
};
use http_body_util::{BodyExt as _, StreamBody};
use hyper::{
    body::{Body as _, Frame, Incoming},
    upgrade::Upgraded,
};
use hyper_util::rt::TokioIo;
use quorate_limits::{LARGE_RESPONSES, MEMBER_REQUESTS, RESPONSE_BYTES, RESPONSE_HEADER_BYTES};
use quorate_model::{PortState, Secret, Timestamp};
use quorate_net::TlsError;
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
use tokio_util::io::ReaderStream;
use url::Url;

use super::{
    CONNECT_TIMEOUT, address_of,
    address_policy::{AddressPolicy, NotAllowed, Resolver},
    connection::{Body, Connector, Failure, Peer, Request, Response, body_of},
    error::{RequestError, chain},
    gate::{CredentialPolicy, Gate, NodeIdentity},
    handshake::{allowed_addresses, connect, read_certificate_at},
    pool::{Budget, Pool},
    rate_limits::RateLimits,
    servers::{KnownServers, ServerFacts, TlsSession, certificate_end},
    socket_url, tls,
};
use crate::{
    ConnectionSettings, common::wire_text::reported_members, discovery::names::HostResolver,
};

/// How long sent data may stay unacknowledged by TCP before the connection is closed.
const UNACKNOWLEDGED: Duration = Duration::from_secs(30);
/// The same for reads over HTTP/2. They share one connection, and would continue to use a dead one for a long time
/// after their peer was cut off.
const UNACKNOWLEDGED_SHARED: Duration = Duration::from_secs(2);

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
    names: Option<HostResolver>,
    requests: Semaphore,
    large_responses: Semaphore,
    servers: KnownServers,
    rate_limits: RateLimits,
    gate: Gate,
    /// The end of Quorate's own client certificate.
    client_certificate_expires: Option<Timestamp>,
}

/// Creates the connections to one cluster.
#[derive(Clone)]
pub(super) struct ConnectionFactory {
    cluster: Arc<ClusterConnections>,
    tls: Arc<ClientConfig>,
    is_http2: bool,
    change_timeout: Duration,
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
                names: connection.lookups.resolver.and_then(HostResolver::by),
                requests: Semaphore::new(MEMBER_REQUESTS.most_usize()),
                large_responses: Semaphore::new(LARGE_RESPONSES.most_usize()),
                servers: KnownServers::default(),
                rate_limits: RateLimits::default(),
                gate: Gate::default(),
                client_certificate_expires: client_certificate_end(connection),
            }),
            tls: Arc::new(tls::client_config(connection, "http/1.1")?),
            is_http2: false,
            change_timeout: connection.change_timeout,
        })
    }

    pub fn for_http2(mut self) -> Self {
        Arc::make_mut(&mut self.tls).alpn_protocols = vec![b"h2".to_vec()];
        self.is_http2 = true;
        self
    }

    pub fn for_reads(&self) -> Connections {
        let pool = Pool::new(&self.cluster.name, Budget::of_process(), self.is_http2);
        let unacknowledged = if self.is_http2 {
            UNACKNOWLEDGED_SHARED
        } else {
            UNACKNOWLEDGED
        };
        Connections {
            pool: Some(pool),
            connector: self.connector(CONNECT_TIMEOUT, unacknowledged),
            cluster: Arc::clone(&self.cluster),
            are_limited: true,
            is_429_a_rate_limit: true,
            has_credential: false,
            kind: RequestKind::Details,
        }
    }

    /// These are never reused.
    pub fn for_changes(&self) -> Connections {
        // Shorter than the timeout of the whole call, so that a change that found no connection is known
        // not to have been sent.
        let within = CONNECT_TIMEOUT.min(self.change_timeout / 2);
        Connections {
            pool: None,
            connector: self.connector(within, UNACKNOWLEDGED),
            cluster: Arc::clone(&self.cluster),
            are_limited: false,
            is_429_a_rate_limit: true,
            has_credential: false,
            kind: RequestKind::Change,
        }
    }

    fn connector(&self, within: Duration, unacknowledged: Duration) -> Connector {
        Connector {
            tls: Arc::clone(&self.tls),
            is_http2: self.is_http2,
            within,
            unacknowledged,
        }
    }
}

/// Connections to one cluster for one purpose. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Connections {
    /// `None` if each request gets a new connection.
    pool: Option<Arc<Pool>>,
    connector: Connector,
    cluster: Arc<ClusterConnections>,
    /// Whether requests wait for a free slot, and pause after a rate limit. Changes never do.
    are_limited: bool,
    is_429_a_rate_limit: bool,
    /// Whether the body of each request may have a credential. One in a header is marked as sensitive.
    has_credential: bool,
    kind: RequestKind,
}

impl std::fmt::Debug for Connections {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Connections({})", self.cluster.name)
    }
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

    /// The same connections, for requests with a credential in their body.
    pub(crate) fn with_credential(&self) -> Self {
        Self {
            has_credential: true,
            ..self.clone()
        }
    }

    /// For [`CredentialPolicy::read_identity`]. The request that waits for it holds a slot and a connection.
    pub(crate) fn for_identities(&self) -> Self {
        Self {
            are_limited: false,
            kind: RequestKind::Pulse,
            ..self.separate()
        }
    }

    /// From now on, `policy` decides which nodes of the cluster get a credential.
    pub(crate) fn set_credential_policy(&self, policy: Weak<dyn CredentialPolicy>) {
        self.cluster.gate.set_policy(policy);
    }

    /// Records what a response from `url` has just shown about its node, which saves the request for it. `None` makes
    /// the next request with a credential ask again.
    pub(crate) fn record_identity(&self, url: &Url, identity: Option<NodeIdentity>) {
        self.cluster.gate.record(url, identity);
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
    /// server. The caller limits the time to `wait`; `describe` converts errors.
    ///
    /// # Errors
    /// If no response arrives, or `request` is for an IP address that the cluster must not lead to.
    /// Host names are checked when they are resolved. A paused read is not sent, and fails with the
    /// status 429.
    pub(super) async fn send(
        &self,
        request: Request,
        wait: Duration,
        describe: fn(&Failure, Duration) -> RequestError,
    ) -> Result<Response, RequestError> {
        let ClusterConnections {
            name,
            policy,
            servers,
            rate_limits,
            gate,
            ..
        } = &*self.cluster;
        let url = request.url.clone();
        if self.are_limited && rate_limits.is_paused(&url, Instant::now()) {
            return Err(RequestError::Status {
                status: 429,
                text: "too many requests; Quorate waits before it sends the next".to_owned(),
            });
        }
        let mut resolver = self.resolver();
        if policy.is_configured(&url) {
            resolver.policy = None;
        } else {
            let allowed = policy.check_literal(&url);
            allowed.map_err(|NotAllowed(address)| RequestError::NotAllowed(address))?;
        }
        let has_credential =
            self.has_credential || request.headers.values().any(HeaderValue::is_sensitive);
        if has_credential {
            gate.check_recent(&url)?;
        }
        // Shorter than the timeout of the whole call, so that a change to a silent node is known not to have been sent.
        let admission = has_credential.then_some((gate, self.connector.within.min(wait * 4 / 5)));
        let kind = self.kind.label();
        metrics::counter!("quorate_backend_requests_total", "cluster" => name.clone(), "kind" => kind)
            .increment(1);
        let origin = address_of(&url);
        let record =
            |failure: &Failure| chain(failure).for_each(|why| servers.failed(&origin, why));
        let mut new = None;
        if self.are_limited && servers.is_certificate_check_due(&origin) {
            // If it fails, existing connections may still work, for example after the certificate has expired.
            let connected = self.connector.connect(&url, resolver.clone()).await;
            new = connected.inspect_err(record).ok();
        }
        let turn = match &self.pool {
            Some(pool) if new.is_none() => pool.turn(&origin, wait / 2).await,
            _ => None,
        };
        let began = Instant::now();
        let (sent, session) = match new {
            Some(new) => (
                self.connector.send_on(new, request, admission).await,
                TlsSession::New,
            ),
            None => {
                let sent = self
                    .connector
                    .send(request, turn, resolver, admission)
                    .await;
                (sent, TlsSession::MayBeReused)
            }
        };
        let response = sent.inspect_err(record).map_err(|failure| {
            match failure.cause.downcast_ref::<RequestError>() {
                // For a read, it makes no difference which of the two requests has failed.
                Some(RequestError::Unidentified(why))
                    if !matches!(self.kind, RequestKind::Change) =>
                {
                    (**why).clone()
                }
                Some(not_admitted) => not_admitted.clone(),
                None => describe(&failure, wait),
            }
        })?;
        let peer = response.extensions().get::<Peer>();
        policy.answered(peer.and_then(|peer| peer.address));
        let (headers, certificate) = (response.headers(), certificate(&response));
        servers.answered(&origin, headers, certificate, began.elapsed(), session);
        let is_limited = response.status() == StatusCode::TOO_MANY_REQUESTS;
        if is_limited && self.are_limited && self.is_429_a_rate_limit {
            self.pause(&url, headers);
        }
        Ok(response)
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

    /// For reported addresses.
    fn resolver(&self) -> Resolver {
        Resolver {
            names: self.cluster.names.clone(),
            policy: Some(Arc::clone(&self.cluster.policy)),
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
    body: Body,
    wait: Duration,
    limit: usize,
    broken: Option<RequestError>,
}

/// A complete response with any status.
#[derive(Clone, Debug)]
pub struct Reply {
    pub status: u16,
    pub headers: HeaderMap,
    pub body: Bytes,
    /// The peer's certificate (DER); `None` over plain HTTP.
    pub certificate: Option<Vec<u8>>,
}

/// A response whose body is still arriving.
#[derive(Debug)]
pub struct Stream {
    body: Incoming,
}

impl Call {
    pub(super) fn new(connections: Connections, method: Method, url: &Url) -> Self {
        Self {
            connections,
            method,
            url: url.clone(),
            headers: HeaderMap::new(),
            body: body_of(""),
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
        self.body = StreamBody::new(ReaderStream::new(file).map_ok(Frame::data)).boxed();
        self
    }

    fn with_body(mut self, kind: &'static str, body: String) -> Self {
        let kind = HeaderValue::from_static(kind);
        self.headers.insert(CONTENT_TYPE, kind);
        self.body = body_of(body);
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
    pub async fn send(self) -> Result<Reply, RequestError> {
        let wait = self.wait;
        let limit = self.limit;
        let connections = self.connections.clone();
        let exchange = async {
            let response = self.start().await?;
            // Take the slot only now, so that members that do not answer do not block others.
            let _slot = connections.acquire_slot(wait).await?;
            let certificate = certificate(&response).map(<[u8]>::to_vec);
            let (head, body) = response.into_parts();
            Ok(Reply {
                status: head.status.as_u16(),
                headers: head.headers,
                body: collect(&connections, body, limit, wait).await?,
                certificate,
            })
        };
        // A poll has many of these in its state, which is moved several times.
        limited(wait, Box::pin(exchange)).await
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
        Ok(Stream {
            body: response.into_body(),
        })
    }

    /// The raw connection, after the peer has agreed to switch to another protocol.
    ///
    /// # Errors
    /// Those of [`Call::send`], and any status except 101.
    pub async fn upgrade(self) -> Result<TokioIo<Upgraded>, RequestError> {
        let wait = self.wait;
        let switches = |status: &StatusCode| *status == StatusCode::SWITCHING_PROTOCOLS;
        let response = self.start_expecting(switches).await?;
        limited(wait, async {
            let connection = hyper::upgrade::on(response).await.map(TokioIo::new);
            connection.map_err(|error| RequestError::of(&error.into(), wait))
        })
        .await
    }

    /// A response whose headers have arrived, if it has an expected status.
    async fn start_expecting(
        mut self,
        is_expected: fn(&StatusCode) -> bool,
    ) -> Result<Response, RequestError> {
        let wait = self.wait;
        let limit = self.limit;
        // A stream would keep the polls from using its connection.
        self.connections = self.connections.separate();
        let connections = self.connections.clone();
        let response = limited(wait, self.start()).await?;
        let status = response.status();
        if is_expected(&status) {
            return Ok(response);
        }
        let location = location(response.headers());
        let body = limited(
            wait,
            collect(&connections, response.into_body(), limit, wait),
        )
        .await?;
        Err(RequestError::of_status(status, location.as_deref(), &body)
            .unwrap_or(RequestError::NotHttp))
    }

    /// Sends the request and waits for the headers of the response.
    async fn start(self) -> Result<Response, RequestError> {
        if let Some(why) = self.broken {
            return Err(why);
        }
        tracing::trace!(url = %self.url, "sending request");
        let request = Request {
            method: self.method,
            url: self.url,
            headers: self.headers,
            body: self.body,
        };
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
        limited(wait, next_chunk(&mut self.body, wait)).await
    }
}

/// The caller limits the time to `wait`.
async fn next_chunk(body: &mut Incoming, wait: Duration) -> Result<Option<Bytes>, RequestError> {
    while let Some(frame) = body.frame().await {
        let frame = frame.map_err(|error| RequestError::of(&error.into(), wait))?;
        if let Ok(chunk) = frame.into_data() {
            return Ok(Some(chunk));
        }
    }
    Ok(None)
}

/// The result of `work`, if it ends within `wait`.
async fn limited<T>(
    wait: Duration,
    work: impl Future<Output = Result<T, RequestError>>,
) -> Result<T, RequestError> {
    let ended = timeout(wait, work).await;
    ended.map_err(|_| RequestError::TimedOut(wait))?
}

fn certificate(response: &Response) -> Option<&[u8]> {
    response.extensions().get::<Peer>()?.certificate.as_deref()
}

/// Reads the body. The caller limits the time to `wait`.
async fn collect(
    connections: &Connections,
    mut incoming: Incoming,
    limit: usize,
    wait: Duration,
) -> Result<Bytes, RequestError> {
    let too_large = || {
        RESPONSE_BYTES.count_reached();
        RequestError::TooLarge(limit)
    };
    let reported = incoming.size_hint().exact().map(usize::try_from);
    if matches!(reported, Some(Err(_))) || matches!(reported, Some(Ok(length)) if length > limit) {
        return Err(too_large());
    }
    let usual = RESPONSE_BYTES.most_usize();
    let mut acquire_large_response = None;
    let mut body = Vec::new();
    while let Some(chunk) = next_chunk(&mut incoming, wait).await? {
        let size = body.len() + chunk.len();
        if size > limit {
            return Err(too_large());
        }
        if size > usual && acquire_large_response.is_none() {
            acquire_large_response = connections.acquire_large_response().await;
        }
        body.extend_from_slice(&chunk);
    }
    Ok(body.into())
}

fn location(headers: &HeaderMap) -> Option<String> {
    headers
        .get(LOCATION)
        .and_then(|value| value.to_str().ok())
        .map(str::to_owned)
}
