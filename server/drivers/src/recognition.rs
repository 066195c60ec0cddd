//! Finds out which backend runs at an address, or why none responds there. Has no access to tokens and
//! passwords, so an unknown server cannot receive one. Changes nothing.

use std::{
    net::{IpAddr, SocketAddr},
    time::Duration,
};

use quorate_model::{Kind, Secret};
use rustls::{
    client::verify_server_name,
    pki_types::{CertificateDer, ServerName, pem::PemObject as _},
    server::ParsedCertificate,
};
use tokio::{net::TcpStream, time::timeout};
use url::Url;
use x509_parser::prelude::{FromDer as _, GeneralName, X509Certificate};

use crate::{
    ConnectError, ConnectionSettings, Lookups, agent,
    common::wire_text::one_line,
    etcd,
    http::{Client, Http2, Reply, RequestError, address_of, read_certificate},
    openbao, openziti, raftadmin,
};

/// The timeout of each call.
pub(crate) const WAIT: Duration = Duration::from_secs(4);

const ETCD_CLIENT_PORT: u16 = 2379;
const ETCD_PEER_PORT: u16 = 2380;
const OPENBAO_CLUSTER_PORT: u16 = 8201;

/// What a connection needs before the first request.
#[derive(Clone, Debug, Default)]
pub struct Transport {
    pub ca_pem: Option<Vec<u8>>,
    pub tls_server_name: Option<String>,
    /// Only the certificate is sent; the key stays here.
    pub client_pem: Option<Secret>,
    pub resolver: Option<SocketAddr>,
}

impl Transport {
    /// The common name of the first authority.
    #[must_use]
    pub fn authority_name(&self) -> Option<String> {
        let der = CertificateDer::from_pem_slice(self.ca_pem.as_deref()?).ok()?;
        let (_, certificate) = X509Certificate::from_der(&der).ok()?;
        let name = certificate.subject().iter_common_name().next()?;
        Some(name.as_str().ok()?.to_owned())
    }
}

/// The backend at an address.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecognizedBackend {
    pub kind: Kind,
    pub version: Option<String>,
    /// The name that its operators gave the cluster, if it reports one to anybody.
    pub cluster_name: Option<String>,
    /// Whether it requires more than the client certificate, if there is one.
    pub needs_credential: bool,
    pub obstacle: Option<NodeObstacle>,
}

impl RecognizedBackend {
    pub(crate) const fn new(kind: Kind, version: Option<String>, needs_credential: bool) -> Self {
        Self {
            kind,
            version,
            cluster_name: None,
            needs_credential,
            obstacle: None,
        }
    }
}

/// Why a node cannot report its cluster, whatever the credential.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum NodeObstacle {
    NotInitialized,
    /// `has_keys`: people unseal it, not a service.
    Sealed {
        has_keys: bool,
        migrates: bool,
    },
    /// The type of the storage that it uses instead of Raft.
    OtherStorage(String),
}

/// Why no backend was recognized.
#[derive(Debug)]
pub enum RecognitionFailure {
    /// The authorities or the client certificate cannot be used.
    Transport(ConnectError),
    UnknownAuthority(ServerCertificate),
    WrongHostName(ServerCertificate),
    /// The handshake requires a client certificate, or another one. Until then, only the port and the
    /// server's certificate suggest a backend.
    ClientCertificate {
        likely: Option<Kind>,
    },
    /// The same address with the scheme that the port uses.
    WrongScheme(Url),
    /// The port is for traffic between members. `api` is where the API probably is.
    PeerPort {
        kind: Kind,
        api: Option<Url>,
    },
    Http(RequestError),
    /// It belongs to a backend, but is not a member's API. The reason ends a sentence.
    WrongAddress(String),
    /// Something else responds.
    UnknownProgram,
}

/// Why one backend is not at an address.
#[derive(Debug)]
pub(crate) enum Miss {
    Http(RequestError),
    EtcdPeerPort,
    WrongAddress(String),
    OtherProgram,
}

impl Miss {
    pub(crate) fn of_reply(reply: &Reply) -> Self {
        reply.problem().map_or(Self::OtherProgram, Self::Http)
    }
}

impl From<RequestError> for Miss {
    fn from(why: RequestError) -> Self {
        Self::Http(why)
    }
}

/// Recognizes the backend at `url`, which is an [origin](crate::http::origin).
///
/// # Errors
/// The most specific cause.
pub async fn recognize(
    url: &Url,
    transport: &Transport,
) -> Result<RecognizedBackend, RecognitionFailure> {
    let asked = ask_all(url, transport).await;
    match asked.map_err(RecognitionFailure::Transport)? {
        Ok(backend) => Ok(backend),
        Err(misses) => Err(explain(url, transport, &misses).await),
    }
}

fn connection(url: &Url, transport: &Transport) -> ConnectionSettings {
    ConnectionSettings {
        ca_pem: transport.ca_pem.as_deref().map(Into::into),
        tls_server_name: transport.tls_server_name.clone(),
        client_pem: transport.client_pem.clone(),
        lookups: Lookups {
            resolver: transport.resolver,
            ..Lookups::default()
        },
        status_timeout: WAIT,
        // Only etcd's test creates a driver.
        ..ConnectionSettings::new("the new cluster", Kind::Etcd, vec![address_of(url)])
    }
}

async fn ask_all(
    url: &Url,
    transport: &Transport,
) -> Result<Result<RecognizedBackend, Vec<Miss>>, ConnectError> {
    let connection = connection(url, transport);
    let client = Client::new(&connection)?;
    let http2 = Http2::new(&connection)?;
    let etcd = etcd::Etcd::new(connection)?;
    let results = tokio::join!(
        openbao::recognition::recognize(&client, url),
        agent::recognition::recognize(&client, url),
        openziti::recognition::recognize(&client, url, transport.client_pem.is_some()),
        etcd::recognition::recognize(&etcd, url),
        raftadmin::recognition::recognize(&http2.reads, url),
    );
    let mut misses = Vec::new();
    for result in [results.0, results.1, results.2, results.3, results.4] {
        match result {
            Ok(backend) => return Ok(Ok(backend)),
            Err(miss) => misses.push(miss),
        }
    }
    Ok(Err(misses))
}

fn errors(misses: &[Miss]) -> impl Iterator<Item = &RequestError> {
    misses.iter().filter_map(|miss| match miss {
        Miss::Http(why) => Some(why),
        Miss::EtcdPeerPort | Miss::OtherProgram | Miss::WrongAddress(_) => None,
    })
}

/// A server may close a connection before its reason arrives, so the errors of all calls count.
async fn explain(url: &Url, transport: &Transport, misses: &[Miss]) -> RecognitionFailure {
    use RecognitionFailure as Failure;
    for miss in misses {
        if let Miss::WrongAddress(why) = miss {
            return Failure::WrongAddress(why.clone());
        }
    }
    if misses.iter().any(|miss| matches!(miss, Miss::EtcdPeerPort)) {
        let is_default = url.port() == Some(ETCD_PEER_PORT);
        return Failure::PeerPort {
            kind: Kind::Etcd,
            api: is_default.then(|| with_port(url, ETCD_CLIENT_PORT)),
        };
    }
    for why in errors(misses) {
        return match why {
            RequestError::Refused
            | RequestError::NameNotFound
            | RequestError::ConnectTimedOut(_) => Failure::Http(why.clone()),
            RequestError::Untrusted(reason) if reason == RequestError::UNKNOWN_AUTHORITY => {
                Failure::UnknownAuthority(read(url).await)
            }
            RequestError::Untrusted(reason)
                if reason.starts_with(RequestError::OTHER_HOST_NAME) =>
            {
                Failure::WrongHostName(read(url).await)
            }
            RequestError::Untrusted(_) => Failure::Http(why.clone()),
            RequestError::Handshake(alert) if is_about_client_certificate(alert) => {
                let likely = likely_kind(url, &read(url).await);
                Failure::ClientCertificate { likely }
            }
            RequestError::NeedsTls | RequestError::NotTls => {
                Failure::WrongScheme(with_other_scheme(url))
            }
            _ => continue,
        };
    }
    let is_http = |why: &RequestError| {
        matches!(
            why,
            RequestError::Status { .. } | RequestError::Denied { .. }
        )
    };
    let has_responded = errors(misses).any(is_http) || errors(misses).count() < misses.len();
    if !has_responded {
        let other = with_other_scheme(url);
        let (cluster_port, has_other_scheme) =
            tokio::join!(cluster_port(url, transport), is_served(&other, transport));
        if let Some(failure) = cluster_port {
            return failure;
        }
        if has_other_scheme {
            return Failure::WrongScheme(other);
        }
    }
    let cause = errors(misses).find(|why| match why {
        RequestError::Redirected(_) | RequestError::Status { status: 500.., .. } => true,
        RequestError::Handshake(_) | RequestError::TimedOut(_) | RequestError::Unreachable(_) => {
            !has_responded
        }
        _ => false,
    });
    cause.map_or(Failure::UnknownProgram, |why| Failure::Http(why.clone()))
}

fn is_about_client_certificate(alert: &str) -> bool {
    alert.contains("Certificate") || alert.contains("UnknownCA")
}

/// The authorities and certificates that installers create for etcd have its name.
fn likely_kind(url: &Url, certificate: &ServerCertificate) -> Option<Kind> {
    let mut names = certificate.host_names.iter().chain(&certificate.issuer);
    let is_etcd = url.port() == Some(ETCD_CLIENT_PORT) || names.any(|name| name.contains("etcd"));
    is_etcd.then_some(Kind::Etcd)
}

/// Whether a backend responds at `url`, or a TLS server that may be one.
async fn is_served(url: &Url, transport: &Transport) -> bool {
    match ask_all(url, transport).await {
        Ok(Ok(_)) => true,
        Ok(Err(misses)) => errors(&misses).any(|why| match why {
            RequestError::Untrusted(_) => true,
            RequestError::Handshake(alert) => is_about_client_certificate(alert),
            _ => false,
        }),
        Err(_) => false,
    }
}

/// OpenBao's cluster port completes a handshake only with members. By default, it follows the API port.
async fn cluster_port(url: &Url, transport: &Transport) -> Option<RecognitionFailure> {
    let below = with_port(url, url.port()?.checked_sub(1)?);
    for api in [below.clone(), with_other_scheme(&below)] {
        let client = Client::new(&connection(&api, transport)).ok()?;
        if let Ok(backend) = openbao::recognition::recognize(&client, &api).await {
            return Some(RecognitionFailure::PeerPort {
                kind: backend.kind,
                api: Some(api),
            });
        }
    }
    (url.port() == Some(OPENBAO_CLUSTER_PORT)).then_some(RecognitionFailure::PeerPort {
        kind: Kind::Openbao,
        api: Some(below),
    })
}

fn with_port(url: &Url, port: u16) -> Url {
    let mut changed = url.clone();
    let _never_fails_for_http = changed.set_port(Some(port));
    changed
}

fn with_other_scheme(url: &Url) -> Url {
    let mut changed = url.clone();
    let scheme = match url.scheme() {
        "https" => "http",
        _ => "https",
    };
    let _never_fails_for_http = changed.set_scheme(scheme);
    changed
}

/// `url` with another path.
pub(crate) fn at_path(url: &Url, path: &str) -> Url {
    let mut changed = url.clone();
    changed.set_path(path);
    changed
}

/// A message has no room for more.
const MOST_NAMES: usize = 10;
const MOST_CHARACTERS: usize = 120;

/// Empty if the server showed none.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ServerCertificate {
    pub issuer: Option<String>,
    /// DNS names and IP addresses.
    pub host_names: Vec<String>,
}

async fn read(url: &Url) -> ServerCertificate {
    let read = async {
        let host = url.host_str()?.trim_matches(['[', ']']);
        let stream = TcpStream::connect((host, url.port_or_known_default()?)).await;
        parse(&read_certificate(stream.ok()?, host, "http/1.1").await?)
    };
    timeout(WAIT, read).await.ok().flatten().unwrap_or_default()
}

/// The names in a certificate that is not valid for the host of `url`.
pub(crate) fn names_unless_valid_for(der: &[u8], url: &Url) -> Option<Vec<String>> {
    let host = ServerName::try_from(url.host_str()?.trim_matches(['[', ']'])).ok()?;
    let certificate = CertificateDer::from(der);
    verify_server_name(&ParsedCertificate::try_from(&certificate).ok()?, &host).err()?;
    Some(parse(der)?.host_names)
}

fn parse(der: &[u8]) -> Option<ServerCertificate> {
    let (_, certificate) = X509Certificate::from_der(der).ok()?;
    let extension = certificate.subject_alternative_name().ok().flatten();
    let names = extension
        .iter()
        .flat_map(|extension| &extension.value.general_names);
    let host_names = names.filter_map(host_name).take(MOST_NAMES).collect();
    Some(ServerCertificate {
        issuer: Some(one_line(&certificate.issuer().to_string(), MOST_CHARACTERS)),
        host_names,
    })
}

fn host_name(name: &GeneralName<'_>) -> Option<String> {
    match name {
        GeneralName::DNSName(name) => Some(one_line(name, MOST_CHARACTERS)),
        GeneralName::IPAddress(bytes) => {
            let v4 = <[u8; 4]>::try_from(*bytes).map(IpAddr::from);
            let address = v4.or_else(|_| <[u8; 16]>::try_from(*bytes).map(IpAddr::from));
            address.ok().map(|address| address.to_string())
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    #[test]
    fn port_or_certificate_suggests_etcd() {
        for (address, issuer, expected) in [
            ("https://10.0.0.1:2379", "CN=company", Some(Kind::Etcd)),
            ("https://10.0.0.1:4001", "CN=etcd-ca", Some(Kind::Etcd)),
            ("https://10.0.0.1:4001", "CN=company", None),
        ] {
            let certificate = ServerCertificate {
                issuer: Some(issuer.to_owned()),
                host_names: Vec::new(),
            };
            let url = address.parse().unwrap();
            assert_eq!(likely_kind(&url, &certificate), expected, "{address}");
        }
    }
}
