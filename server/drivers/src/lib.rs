//! One [`Driver`] for each backend. [`connect`] creates one with fixed credentials, and [`ReloadingDriver`]
//! one that follows their files.

pub mod agent;
mod common;
pub mod discovery;
mod etcd;
pub mod http;
pub mod openbao;
mod openziti;
mod raftadmin;
pub mod recognition;
mod reloading;
pub mod snapshot;
pub mod stateful_set;

use std::{net::SocketAddr, sync::Arc, time::Duration};

use common::polled_driver::PolledDriver;
use discovery::Seed;
use quorate_driver_api::Driver;
use quorate_model::{Kind, Secret};
pub use reloading::{ReadConnection, ReloadingDriver};

/// How to connect to a cluster: an entry of `[[clusters]]` in the configuration, with its secrets
/// loaded.
#[derive(Clone, Debug)]
pub struct ConnectionSettings {
    pub name: String,
    pub kind: Kind,
    pub seeds: Vec<String>,
    pub token: Option<Secret>,
    /// For backends that exchange a name and a password for a token.
    pub login: Option<Login>,
    /// For OpenBao and Vault, instead of `token`.
    pub token_login: Option<openbao::TokenLogin>,
    /// PEM bundle of certificate authorities, trusted in addition to the system's.
    pub ca_pem: Option<Arc<[u8]>>,
    /// The name that the members' certificates must have, instead of the host of each address.
    pub tls_server_name: Option<String>,
    /// PEM of the certificate chain and its key.
    pub client_pem: Option<Secret>,
    /// Like `https://{host}:8200`, for clusters that do not report the API addresses of members.
    pub api_address_pattern: Option<String>,
    /// Where members last answered, for when no seed answers.
    pub remembered: Vec<String>,
    /// The ID of the cluster, if an earlier driver knew it. Otherwise the first responses decide.
    pub cluster_id: Option<String>,
    /// How to resolve host names and sources among the seeds.
    pub lookups: Lookups,
    /// Polls write nothing, even where a write would give them better evidence.
    pub read_only: bool,
    /// Timeout for a status call.
    pub status_timeout: Duration,
    /// Timeout for a change.
    pub change_timeout: Duration,
}

impl ConnectionSettings {
    /// A connection without credentials, with the usual timeouts: 1 s for status, 30 s for changes.
    #[must_use]
    pub fn new(name: &str, kind: Kind, seeds: Vec<String>) -> Self {
        Self {
            name: name.to_owned(),
            kind,
            seeds,
            token: None,
            login: None,
            token_login: None,
            ca_pem: None,
            tls_server_name: None,
            client_pem: None,
            api_address_pattern: None,
            remembered: Vec::new(),
            cluster_id: None,
            lookups: Lookups::default(),
            read_only: false,
            status_timeout: Duration::from_secs(1),
            change_timeout: Duration::from_secs(30),
        }
    }
}

/// How to resolve names among the seeds. By default through the system's DNS, and Consul without a
/// token.
#[derive(Clone, Debug, Default)]
pub struct Lookups {
    /// The DNS server for SRV records and for the hosts of the cluster's addresses.
    pub resolver: Option<SocketAddr>,
    /// Only for Consul's catalog; never sent to a member.
    pub consul_token: Option<Secret>,
    /// Whether all sources of addresses are on loopback, so that members may be there too. Set by
    /// [`connect`].
    pub are_local: bool,
}

/// A name and its password.
#[derive(Clone, Debug)]
pub struct Login {
    pub username: String,
    pub password: Secret,
}

#[derive(Debug, thiserror::Error)]
pub enum ConnectError {
    #[error("seed `{seed}` is not a URL with scheme, host and port, like https://host:8200")]
    Seed { seed: String },
    #[error("cannot use the certificates for {cluster}")]
    Certificates {
        cluster: String,
        #[source]
        source: quorate_net::TlsError,
    },
    #[error(transparent)]
    Source(#[from] discovery::SeedError),
    #[error("there is no driver for {kind:?} clusters")]
    Kind { kind: Kind },
}

/// Creates the driver for `connection` without connecting to a member. If the seeds contain DNS
/// names with SRV records or a catalog, these are queried from now on, and Tokio must be running.
///
/// # Errors
/// If the configuration is invalid, or the cluster is simulated (see the crate `quorate-simulated`).
pub fn connect(connection: ConnectionSettings) -> Result<Arc<dyn Driver>, ConnectError> {
    if connection.seeds.iter().any(|seed| Seed::is_source(seed)) {
        return Ok(ReloadingDriver::with_fixed_credentials(
            connection,
            create_driver,
        )?);
    }
    create_driver(connection)
}

fn create_driver(connection: ConnectionSettings) -> Result<Arc<dyn Driver>, ConnectError> {
    match connection.kind {
        Kind::Agent => agent::Agent::connect(connection),
        kind @ Kind::Simulated => Err(ConnectError::Kind { kind }),
        Kind::Openbao | Kind::Vault => Ok(Arc::new(PolledDriver::new(openbao::Openbao::new(
            connection,
        )?))),
        Kind::Openziti => Ok(Arc::new(PolledDriver::new(openziti::Openziti::new(
            connection,
        )?))),
        Kind::Etcd => Ok(Arc::new(PolledDriver::new(etcd::Etcd::new(connection)?))),
        Kind::Raftadmin => Ok(Arc::new(raftadmin::Raftadmin::new(connection)?)),
    }
}
