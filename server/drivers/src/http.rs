//! The HTTP client for all backends: TLS with private authorities and client certificates, limits
//! for time and size, no redirects, no proxies, no cookies. Returns responses as [`Reply`] and
//! failures as [`RequestError`]. Does not depend on any backend. Requests with a credential pass `gate.rs`.
//!
//! A call is built, limited and sent like this:
//!
//! ```ignore
//! let client = Client::new(&connection)?;
//! let status: Status = client.get(&url).bearer(Some(&token)).within(wait).json().await?;
//! let reply = client.post(&url, &body).bearer(Some(&token)).within(wait).send().await?; // any status
//! let mut stream = client.get(&url).within(wait).stream().await?; // 2xx only
//! while let Some(chunk) = stream.chunk(per_chunk).await? { … }
//! ```

mod address_policy;
mod connection;
mod connections;
mod error;
mod gate;
pub(crate) mod grpc;
mod handshake;
mod pool;
mod rate_limits;
mod servers;
mod tls;

use std::time::Duration;

use address_policy::Destination;
use connections::ConnectionFactory;
pub use connections::{Call, Reply, Stream};
pub(crate) use connections::{Connections, RequestKind};
pub use error::RequestError;
pub(crate) use gate::CredentialPolicy;
pub use gate::NodeIdentity;
pub(crate) use handshake::read_certificate;
use http::Method;
pub(crate) use pool::Budget;
use quorate_driver_api::parse_origin;
use quorate_model::Note;
use serde_json::Value;
pub(crate) use servers::{ServerFacts, date_of, ends_soon};
use url::{Host, Url};

use crate::{ConnectError, ConnectionSettings};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

/// Connections to one cluster, with its certificate authorities and client certificate. Cheap to
/// clone.
///
/// It uses HTTP/1, so that a frozen peer blocks only one connection. With HTTP/2 all calls would share one, and
/// would continue to use it after the peer has recovered.
#[derive(Clone, Debug)]
pub struct Client {
    reads: Connections,
    /// Never reuses a connection. An idle one may be dead, and then it would be unknown whether a
    /// change written to it arrived.
    changes: Connections,
}

impl Client {
    /// # Errors
    /// If the certificates cannot be used.
    pub fn new(connection: &ConnectionSettings) -> Result<Self, ConnectError> {
        Ok(Self::with_factory(&factory(connection)?))
    }

    fn with_factory(factory: &ConnectionFactory) -> Self {
        Self {
            reads: factory.for_reads(),
            changes: factory.for_changes(),
        }
    }

    /// A read. The total timeout is 1 s unless [`Call::within`] sets another.
    pub fn get(&self, url: &Url) -> Call {
        self.reads.call(Method::GET, url)
    }

    /// A read for [`CredentialPolicy::read_identity`].
    pub(crate) fn get_identity(&self, url: &Url) -> Call {
        self.reads.for_identities().call(Method::GET, url)
    }

    /// A read for which the backend requires POST. Logins are such reads, so it counts as a request with a credential.
    pub fn read_post(&self, url: &Url, body: &Value) -> Call {
        self.reads
            .with_credential()
            .call(Method::POST, url)
            .body(body)
    }

    /// A read for which the backend requires a POST form, as in OAuth. It counts as a request with a credential.
    pub fn read_form(&self, url: &Url, fields: &[(&str, &str)]) -> Call {
        self.reads
            .with_credential()
            .call(Method::POST, url)
            .form(fields)
    }

    /// A change, on a new connection: if connecting fails, the change was certainly not sent (see
    /// [`RequestError::was_sent`]).
    pub fn post(&self, url: &Url, body: &Value) -> Call {
        self.change(Method::POST, url).body(body)
    }

    /// A change with any method, without a body.
    pub fn change(&self, method: Method, url: &Url) -> Call {
        self.changes.call(method, url)
    }

    /// The connections for reads, which know the servers.
    pub(crate) const fn connections(&self) -> &Connections {
        &self.reads
    }
}

/// HTTP/2 connections, as gRPC requires, with the same authorities and client certificate.
#[derive(Clone, Debug)]
pub(crate) struct Http2 {
    pub reads: Connections,
    /// Never reuses a connection, as in [`Client`].
    pub changes: Connections,
}

impl Http2 {
    /// # Errors
    /// If the certificates cannot be used.
    pub fn new(connection: &ConnectionSettings) -> Result<Self, ConnectError> {
        Ok(Self::with_factory(factory(connection)?))
    }

    /// Also returns a client for HTTP/1. Both share their limits and what they know about the servers.
    ///
    /// # Errors
    /// If the certificates cannot be used.
    pub fn with_http1(connection: &ConnectionSettings) -> Result<(Self, Client), ConnectError> {
        let factory = factory(connection)?;
        let client = Client::with_factory(&factory);
        Ok((Self::with_factory(factory), client))
    }

    fn with_factory(factory: ConnectionFactory) -> Self {
        let factory = factory.for_http2();
        Self {
            reads: factory.for_reads(),
            changes: factory.for_changes(),
        }
    }
}

fn factory(connection: &ConnectionSettings) -> Result<ConnectionFactory, ConnectError> {
    ConnectionFactory::new(connection).map_err(|source| ConnectError::Certificates {
        cluster: connection.name.clone(),
        source,
    })
}

/// Parses the origin of a server: scheme http or https, a host, and nothing after the port.
///
/// # Errors
/// For anything else, including an address with credentials.
pub fn origin(text: &str) -> Result<Url, ConnectError> {
    parse_origin(text).ok_or_else(|| ConnectError::Seed {
        seed: without_credentials(text),
    })
}

/// An API or Raft address as a URL. Of several, separated by commas, the first counts.
fn socket_url(address: &str) -> Option<Url> {
    let first = address.split(',').next()?.trim();
    if first.contains("://") {
        return Url::parse(first).ok();
    }
    let host_and_port = first.strip_prefix("tls:").unwrap_or(first);
    Url::parse(&format!("tcp://{host_and_port}")).ok()
}

/// Whether `address` ends with a port. Parsing drops the scheme's default port, so only the text shows
/// whether there was one.
pub(crate) fn has_port(address: &str) -> bool {
    let port = address.rsplit(':').next();
    port.is_some_and(|port| !port.is_empty() && port.bytes().all(|digit| digit.is_ascii_digit()))
}

/// Scheme, host and port of `url`, like `http://127.0.0.1:8200`.
#[must_use]
pub fn address_of(url: &Url) -> String {
    url.origin().ascii_serialization()
}

/// Whether `url` is certainly on this machine.
#[must_use]
pub fn is_loopback(url: &Url) -> bool {
    match url.host() {
        Some(Host::Ipv4(address)) => address.is_loopback(),
        Some(Host::Ipv6(address)) => address.to_canonical().is_loopback(),
        Some(Host::Domain(name)) => {
            let name = name.trim_end_matches('.');
            name == "localhost" || name.ends_with(".localhost")
        }
        None => false,
    }
}

/// Whether to call an address that the server at `source` reported.
///
/// A server reached over TLS may only refer to other TLS addresses. This checks the text alone:
/// members that advertise their own loopback address are found in other ways, and where a host name
/// leads is checked when the connection is made (`address_policy.rs`).
#[must_use]
pub fn may_follow(source: &Url, address: &Url) -> bool {
    let is_as_safe = address.scheme() == "https" || source.scheme() == "http";
    is_as_safe && may_refer_to(source, address)
}

/// Like [`may_follow`], but for any scheme.
#[must_use]
pub fn may_refer_to(source: &Url, address: &Url) -> bool {
    match Destination::by_text(address) {
        Destination::Network => true,
        Destination::Loopback => is_loopback(source),
        Destination::Reserved => false,
    }
}

/// The issue for an address that uses plain HTTP beyond loopback.
#[must_use]
pub fn plain_http(url: &Url) -> Option<Note> {
    (url.scheme() == "http" && !is_loopback(url)).then(|| Note::PlainHttp {
        address: address_of(url),
    })
}

pub(crate) fn without_credentials(text: &str) -> String {
    match (text.find("://"), text.rfind('@')) {
        (Some(scheme), Some(at)) if at > scheme => {
            format!("{}://…{}", &text[..scheme], &text[at..])
        }
        _ => text.to_owned(),
    }
}

#[cfg(test)]
mod tests;
