//! A source of seed addresses, and how often to query it.

use std::{collections::BTreeMap, fmt, net::SocketAddr, time::Duration};

use quorate_model::Secret;
use tokio::time::timeout;
use url::Url;

use super::{
    catalogue,
    error::SourceError,
    seed::{Catalogue, Seed, Service},
    service,
};
use crate::{
    ConnectError, Connection, Lookups,
    http::{Client, address_of},
};

/// Limits for how long an answer is valid, whatever it says itself.
const MIN_VALIDITY: Duration = Duration::from_secs(5);
const MAX_VALIDITY: Duration = Duration::from_secs(5 * 60);
/// Pause between two blocking queries, however often the data changes.
const BLOCKING_PAUSE: Duration = Duration::from_secs(1);
/// Pause after a failure. Doubles with each further failure, up to a minute.
const RETRY_AFTER: Duration = Duration::from_secs(5);
const MAX_RETRY_AFTER: Duration = Duration::from_secs(60);
/// Timeout for one query, however many servers it goes to.
const TIMEOUT: Duration = Duration::from_secs(10);

/// A successful answer. Never empty.
#[derive(Clone, Debug)]
pub(super) struct SourceAnswer {
    pub addresses: Vec<Url>,
    pub zones: BTreeMap<Url, String>,
    /// How long it is valid, within limits.
    pub valid_for: Duration,
    /// The index to wait for the next change from, if the source supports that.
    pub index: Option<u64>,
}

impl SourceAnswer {
    pub fn new(addresses: Vec<Url>, valid_for: Duration) -> Self {
        let valid_for = valid_for.clamp(MIN_VALIDITY, MAX_VALIDITY);
        Self {
            addresses,
            zones: BTreeMap::new(),
            valid_for,
            index: None,
        }
    }

    /// How long to wait before the next query, after one with `since` that took this long.
    pub fn pause(&self, since: Option<u64>, took: Duration) -> Duration {
        // A source that answers immediately although nothing has changed does not support blocking
        // queries.
        let waits = self.index.is_some() && (self.index != since || took >= BLOCKING_PAUSE);
        if waits {
            BLOCKING_PAUSE
        } else {
            self.valid_for
        }
    }
}

pub(super) enum Source {
    Service(Service, Option<SocketAddr>),
    Catalogue(Box<Catalogue>, Box<Client>, Option<Secret>),
}

impl fmt::Display for Source {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Service(service, _) => service.fmt(f),
            Self::Catalogue(catalogue, ..) => catalogue.fmt(f),
        }
    }
}

impl Source {
    /// # Errors
    /// If `seed` is an address, or the certificate authorities cannot be used.
    pub fn new(seed: Seed, connection: &Connection) -> Result<Self, ConnectError> {
        match seed {
            Seed::Address(url) => Err(ConnectError::Seed {
                seed: url.to_string(),
            }),
            Seed::Service(service) => Ok(Self::Service(service, connection.lookups.resolver)),
            Seed::Catalogue(catalogue) => {
                let token = connection.lookups.consul_token.clone();
                let client = Client::new(&without_credentials_for(connection, &catalogue.base))?;
                Ok(Self::Catalogue(
                    Box::new(catalogue),
                    Box::new(client),
                    token,
                ))
            }
        }
    }

    /// The URL that is queried, for sources with HTTP.
    pub const fn query_url(&self) -> Option<&Url> {
        match self {
            Self::Service(..) => None,
            Self::Catalogue(catalogue, ..) => Some(&catalogue.base),
        }
    }

    /// Queries the source, with a timeout. If the source supports it, waits for a change after
    /// `since`.
    pub async fn query(&self, since: Option<u64>) -> Result<SourceAnswer, SourceError> {
        let query = async {
            match self {
                Self::Service(service, server) => service::query(service, *server).await,
                Self::Catalogue(catalogue, client, token) => {
                    catalogue::query(catalogue, client, token.as_ref(), since).await
                }
            }
        };
        let most = since.map_or(TIMEOUT, |_| TIMEOUT + catalogue::BLOCKING_WAIT);
        timeout(most, query)
            .await
            .unwrap_or(Err(SourceError::DnsSilent))
    }
}

/// Settings for a connection to `catalogue`: the same certificate authorities and DNS, but none of
/// the credentials for the cluster.
fn without_credentials_for(connection: &Connection, catalogue: &Url) -> Connection {
    Connection {
        seeds: vec![address_of(catalogue)],
        token: None,
        login: None,
        token_login: None,
        client_pem: None,
        remembered: Vec::new(),
        cluster_id: None,
        lookups: Lookups {
            consul_token: None,
            ..connection.lookups.clone()
        },
        tls_server_name: None,
        ..connection.clone()
    }
}

/// The pause after this many failures in a row.
pub(super) fn pause(failures: u32) -> Duration {
    let doubled = RETRY_AFTER.saturating_mul(2_u32.saturating_pow(failures.saturating_sub(1)));
    doubled.min(MAX_RETRY_AFTER)
}
