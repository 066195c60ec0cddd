//! The connections to one cluster: limits concurrent requests and idle connections, and refuses
//! addresses that the cluster must not lead to.

use std::{
    collections::HashMap,
    io::ErrorKind,
    sync::{Arc, Mutex, PoisonError},
    time::{Duration, Instant},
};

use futures::future::join_all;
use quorate_limits::{IDLE_CONNECTIONS, LARGE_RESPONSES, MEMBER_REQUESTS};
use quorate_model::{PortState, Timestamp};
use reqwest::{ClientBuilder, Method, Request, Response, StatusCode, header::HeaderMap};
use rustls::{
    ClientConfig,
    pki_types::{CertificateDer, pem::PemObject},
};
use tokio::{
    net::TcpStream,
    sync::{Semaphore, SemaphorePermit},
    time::timeout,
};
use url::Url;

use super::{
    CONNECT_TIMEOUT, address_of,
    address_policy::{AddressPolicy, CheckedResolver, NotAllowed},
    call::Call,
    error::{HttpError, chain},
    handshake::{allowed_addresses, connect, read_certificate_at},
    rate_limits::RateLimits,
    servers::{KnownServers, ServerFacts, certificate_end},
    socket_url,
    tls::{self, TlsError},
};
use crate::{Connection, discovery::names::HostResolver};

/// How long a connection may be idle before it is closed.
pub(crate) const IDLE_TIMEOUT: Duration = Duration::from_secs(30);
/// A poll sends up to this many requests to a member at once.
pub(super) const IDLE_PER_MEMBER: usize = 4;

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
struct Cluster {
    name: String,
    policy: Arc<AddressPolicy>,
    requests: Semaphore,
    large_responses: Semaphore,
    /// Members with idle connections, and when each was last called.
    idle: Mutex<HashMap<String, Instant>>,
    servers: KnownServers,
    rate_limits: RateLimits,
    /// The end of Quorate's own client certificate.
    client_certificate_expires: Option<Timestamp>,
}

/// Creates the connections to one cluster.
#[derive(Clone)]
pub(super) struct ConnectionFactory {
    cluster: Arc<Cluster>,
    tls: ClientConfig,
    names: Option<HostResolver>,
}

impl ConnectionFactory {
    /// For HTTP/1.
    ///
    /// # Errors
    /// If the certificates cannot be used.
    pub fn new(connection: &Connection) -> Result<Self, TlsError> {
        Ok(Self {
            cluster: Arc::new(Cluster {
                name: connection.name.clone(),
                policy: Arc::new(AddressPolicy::new(connection)),
                requests: Semaphore::new(MEMBER_REQUESTS.most_usize()),
                large_responses: Semaphore::new(LARGE_RESPONSES.most_usize()),
                idle: Mutex::default(),
                servers: KnownServers::default(),
                rate_limits: RateLimits::default(),
                client_certificate_expires: client_certificate_end(connection),
            }),
            tls: tls::client_config(connection, "http/1.1")?,
            names: connection.lookups.resolver.and_then(HostResolver::by),
        })
    }

    pub fn for_http2(mut self) -> Self {
        self.tls.alpn_protocols = vec![b"h2".to_vec()];
        self
    }

    /// Connections for requests of one kind.
    ///
    /// # Errors
    /// If the system does not allow the settings of `builder`.
    pub fn connections(
        &self,
        builder: impl Fn() -> ClientBuilder + Send + Sync + 'static,
        kind: RequestKind,
    ) -> Result<Connections, reqwest::Error> {
        let factory = self.clone();
        let build = move || factory.build_clients(&builder);
        Ok(Connections {
            clients: build()?,
            new_clients: NewClients(Arc::new(build)),
            cluster: Arc::clone(&self.cluster),
            names: self.names.clone(),
            are_limited: !matches!(kind, RequestKind::Change),
            is_429_a_rate_limit: true,
            kind,
        })
    }

    fn build_clients(
        &self,
        builder: &impl Fn() -> ClientBuilder,
    ) -> Result<Clients, reqwest::Error> {
        let builder = || builder().tls_backend_preconfigured(self.tls.clone());
        let configured = match &self.names {
            Some(names) => builder().dns_resolver(names.clone()),
            None => builder(),
        };
        let reported = builder().dns_resolver(CheckedResolver {
            names: self.names.clone(),
            policy: Arc::clone(&self.cluster.policy),
        });
        Ok(Clients {
            configured: configured.build()?,
            reported: reported.build()?,
        })
    }
}

#[derive(Clone, Debug)]
struct Clients {
    /// For addresses from the configuration.
    configured: reqwest::Client,
    /// For all others, which members have reported.
    reported: reqwest::Client,
}

/// Creates clients without any connection. Servers show their certificate only at the beginning of one.
#[derive(Clone)]
struct NewClients(Arc<dyn Fn() -> Result<Clients, reqwest::Error> + Send + Sync>);

impl std::fmt::Debug for NewClients {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("NewClients")
    }
}

/// Connections to one cluster for one purpose. Cheap to clone.
#[derive(Clone, Debug)]
pub(crate) struct Connections {
    clients: Clients,
    new_clients: NewClients,
    cluster: Arc<Cluster>,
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

    /// The same settings and limits, with connections of their own. They close when the last clone is
    /// dropped.
    pub(crate) fn separate(&self) -> Self {
        let mut connections = self.clone();
        // The same settings were accepted before.
        if let Ok(clients) = (self.new_clients.0)() {
            connections.clients = clients;
        }
        connections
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
        request: Request,
        wait: Duration,
        describe: fn(&reqwest::Error, Duration) -> HttpError,
    ) -> Result<Response, HttpError> {
        let rate_limits = &self.cluster.rate_limits;
        if self.are_limited && rate_limits.is_paused(request.url(), Instant::now()) {
            return Err(HttpError::Status {
                status: 429,
                text: "too many requests; Quorate waits before it sends the next".to_owned(),
            });
        }
        let is_configured = self.cluster.policy.is_configured(request.url());
        if !is_configured {
            let allowed = self.cluster.policy.check_literal(request.url());
            allowed.map_err(|NotAllowed(address)| HttpError::NotAllowed(address))?;
        }
        let client = |clients: &Clients| {
            if is_configured {
                clients.configured.clone()
            } else {
                clients.reported.clone()
            }
        };
        let origin = address_of(request.url());
        let servers = &self.cluster.servers;
        if self.are_limited
            && servers.is_certificate_check_due(&origin)
            && let Some(copy) = request.try_clone()
            && let Ok(clients) = (self.new_clients.0)()
        {
            let response = self.execute(&client(&clients), copy, &origin, true).await;
            // Existing connections may still work, for example if the certificate has expired.
            if !matches!(&response, Err(error) if error.is_connect()) {
                return response.map_err(|error| describe(&error, wait));
            }
        }
        let client = client(&self.clients);
        let response = self.execute(&client, request, &origin, false).await;
        response.map_err(|error| describe(&error, wait))
    }

    async fn execute(
        &self,
        client: &reqwest::Client,
        request: Request,
        origin: &str,
        is_new: bool,
    ) -> Result<Response, reqwest::Error> {
        let (cluster, kind) = (self.cluster.name.clone(), self.kind.label());
        metrics::counter!("quorate_backend_requests_total", "cluster" => cluster, "kind" => kind)
            .increment(1);
        let began = Instant::now();
        let result = client.execute(request).await;
        let servers = &self.cluster.servers;
        match &result {
            Ok(response) => {
                self.cluster.policy.answered(response.remote_addr());
                servers.answered(origin, response, began.elapsed(), is_new);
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
        let (origin, cluster) = (address_of(url), &self.cluster);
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

    /// As [`Driver::is_listening`](crate::Driver::is_listening).
    pub(crate) async fn is_listening(&self, address: &str, wait: Duration) -> bool {
        let Some(url) = socket_url(address) else {
            return false;
        };
        let connected = timeout(wait, connect(self.resolver(), &url)).await;
        matches!(connected, Ok(Some(_)))
    }

    /// As [`Driver::port_state`](crate::Driver::port_state).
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
    pub(crate) async fn acquire_slot(&self, wait: Duration) -> Result<RequestSlot<'_>, HttpError> {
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
                _ => return Err(HttpError::TimedOut(wait)),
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

    /// Whether the connection to `url` may stay open after the response.
    pub(crate) fn may_stay_open(&self, url: &Url) -> bool {
        let members = IDLE_CONNECTIONS.most_usize() / IDLE_PER_MEMBER;
        let now = Instant::now();
        let idle = self.cluster.idle.lock();
        let mut idle = idle.unwrap_or_else(PoisonError::into_inner);
        idle.retain(|_, called| now.saturating_duration_since(*called) < IDLE_TIMEOUT);
        let origin = url.origin().ascii_serialization();
        let stays = idle.len() < members || idle.contains_key(&origin);
        if stays {
            idle.insert(origin, now);
        } else {
            IDLE_CONNECTIONS.count_reached();
        }
        stays
    }
}

/// The end of the certificate that Quorate shows to members: the first of the chain.
fn client_certificate_end(connection: &Connection) -> Option<Timestamp> {
    let pem = connection.client_pem.as_ref()?;
    let mut chain = CertificateDer::pem_slice_iter(pem.reveal().as_bytes());
    certificate_end(&chain.next()?.ok()?)
}
