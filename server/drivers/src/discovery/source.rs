//! A source of seed addresses, and how often to query it.
//!
//! Of a DNS SRV record, the target's name is kept, because the member's certificate is checked against
//! it.
//!
//! Consul's catalog: the addresses where instances of a service are registered. Health is ignored
//! on purpose: Quorate must show a member that is down, not leave it out.

use std::{collections::BTreeMap, fmt, net::SocketAddr, time::Duration};

use hickory_resolver::proto::rr::{RData, rdata::SRV};
use http::header::HeaderName;
use quorate_limits::SEED_ADDRESSES;
use quorate_model::Secret;
use serde::Deserialize;
use tokio::time::timeout;
use url::Url;

use super::{
    address,
    error::SourceError,
    names,
    seed::{Catalogue, Seed, Service},
};
use crate::{
    ConnectError, ConnectionSettings, Lookups,
    common::wire_text::{identifier, is_valid_zone, optional_identifier},
    http::{Client, Reply, RequestError, address_of, may_refer_to},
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

pub(super) enum SeedSource {
    Service(Service, Option<SocketAddr>),
    Catalogue(Box<Catalogue>, Box<Client>, Option<Secret>),
}

impl fmt::Display for SeedSource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Service(service, _) => service.fmt(f),
            Self::Catalogue(catalogue, ..) => catalogue.fmt(f),
        }
    }
}

impl SeedSource {
    /// # Errors
    /// If `seed` is an address, or the certificate authorities cannot be used.
    pub fn new(seed: Seed, connection: &ConnectionSettings) -> Result<Self, ConnectError> {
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
                Self::Service(service, server) => query_service(service, *server).await,
                Self::Catalogue(catalogue, client, token) => {
                    query_catalogue(catalogue, client, token.as_ref(), since).await
                }
            }
        };
        let most = since.map_or(TIMEOUT, |_| TIMEOUT + BLOCKING_WAIT);
        timeout(most, query)
            .await
            .unwrap_or(Err(SourceError::DnsSilent))
    }
}

/// Settings for a connection to `catalogue`: the same certificate authorities and DNS, but none of
/// the credentials for the cluster.
fn without_credentials_for(connection: &ConnectionSettings, catalogue: &Url) -> ConnectionSettings {
    ConnectionSettings {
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

pub(super) async fn query_service(
    service: &Service,
    server: Option<SocketAddr>,
) -> Result<SourceAnswer, SourceError> {
    let resolver = names::uncached_resolver(server).map_err(|_| SourceError::NoDns)?;
    // The trailing dot disables the machine's search domains.
    let answer = resolver.srv_lookup(format!("{}.", service.name)).await?;
    let records = answer.answers().iter();
    let reported: Vec<(u32, SRV)> = records
        .filter_map(|record| match &record.data {
            RData::SRV(srv) => Some((record.ttl, srv.clone())),
            _ => None,
        })
        .collect();
    answer_of_records(service, reported)
}

/// Sorts by priority, then by weight, highest first.
fn answer_of_records(
    service: &Service,
    mut reported: Vec<(u32, SRV)>,
) -> Result<SourceAnswer, SourceError> {
    reported.sort_by(|(_, a), (_, b)| {
        let order = |srv: &SRV| (srv.priority, std::cmp::Reverse(srv.weight), srv.port);
        order(a)
            .cmp(&order(b))
            .then_with(|| a.target.cmp(&b.target))
    });
    if reported.is_empty() {
        return Err(SourceError::NoRecord);
    }
    if reported.iter().all(|(_, srv)| srv.target.is_root()) {
        return Err(SourceError::NotOffered);
    }
    let seconds = reported.iter().map(|(ttl, _)| *ttl).min().unwrap_or(0);
    let inside = |host: &str| {
        let domain = service.targets.as_str();
        let before = host.strip_suffix(domain);
        before.is_some_and(|before| before.is_empty() || before.ends_with('.'))
    };
    let urls = reported.iter().filter_map(|(_, srv)| {
        let host = srv.target.to_ascii().trim_end_matches('.').to_lowercase();
        inside(&host)
            .then(|| address(service.scheme, &host, srv.port))
            .flatten()
    });
    let mut addresses = Vec::new();
    for url in urls.take(SEED_ADDRESSES.most_usize()) {
        if !addresses.contains(&url) {
            addresses.push(url);
        }
    }
    if addresses.is_empty() {
        return Err(SourceError::Outside(service.targets.clone()));
    }
    Ok(SourceAnswer::new(
        addresses,
        Duration::from_secs(u64::from(seconds)),
    ))
}

const TOKEN: HeaderName = HeaderName::from_static("x-consul-token");
/// Set by Consul if the token may not see all results.
const FILTERED: &str = "x-consul-results-filtered-by-acls";
/// Increases with every change of the queried data.
const INDEX: &str = "x-consul-index";
/// How often to query a Consul that does not support blocking queries.
const QUERY_EVERY: Duration = Duration::from_secs(15);
const CATALOGUE_TIMEOUT: Duration = Duration::from_secs(5);
/// How long a blocking query waits for a change. Consul adds up to a sixteenth.
pub(super) const BLOCKING_WAIT: Duration = Duration::from_secs(30);

#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Instance {
    /// The address of the machine.
    #[serde(default, deserialize_with = "identifier")]
    address: String,
    /// The address of the service, if it has its own.
    #[serde(default, deserialize_with = "optional_identifier")]
    service_address: Option<String>,
    #[serde(default)]
    service_port: u16,
    service_meta: Option<Placement>,
    node_meta: Option<Placement>,
    service_locality: Option<Placement>,
    locality: Option<Placement>,
}

/// Metadata, or a locality.
#[derive(Debug, Deserialize)]
struct Placement {
    zone: Option<String>,
    #[serde(rename = "Zone")]
    capitalized_zone: Option<String>,
}

impl Instance {
    /// An invalid zone is ignored, so that it does not hide the addresses.
    fn zone(&self) -> Option<&String> {
        let places = [
            &self.service_meta,
            &self.node_meta,
            &self.service_locality,
            &self.locality,
        ];
        let places = places.into_iter().flatten();
        let mut zones = places.filter_map(|metadata| {
            metadata
                .zone
                .as_ref()
                .or(metadata.capitalized_zone.as_ref())
        });
        zones.find(|zone| is_valid_zone(zone))
    }
}

/// The present instances. With `since`, waits until they change, at most [`BLOCKING_WAIT`].
pub(super) async fn query_catalogue(
    catalogue: &Catalogue,
    client: &Client,
    token: Option<&Secret>,
    since: Option<u64>,
) -> Result<SourceAnswer, SourceError> {
    let mut url = catalogue.base.clone();
    url.set_path(&format!("/v1/catalog/service/{}", catalogue.service));
    {
        // Any server may answer: without a leader the data is a little old, but still available.
        let mut query = url.query_pairs_mut();
        query.append_pair("stale", "");
        for tag in &catalogue.tags {
            query.append_pair("tag", tag);
        }
        if let Some(datacenter) = &catalogue.datacenter {
            query.append_pair("dc", datacenter);
        }
        if let Some(since) = since {
            query.append_pair("index", &since.to_string());
            query.append_pair("wait", &format!("{}s", BLOCKING_WAIT.as_secs()));
        }
    }
    let blocking_time = since.map_or(Duration::ZERO, |_| BLOCKING_WAIT + BLOCKING_WAIT / 16);
    let call = client.get(&url).within(blocking_time + CATALOGUE_TIMEOUT);
    let call = call.secret_header(TOKEN, token);
    answer_of_catalogue(catalogue, &call.send().await.map_err(from_http_error)?)
}

fn answer_of_catalogue(catalogue: &Catalogue, reply: &Reply) -> Result<SourceAnswer, SourceError> {
    if let Some(why) = reply.problem() {
        return Err(from_http_error(why));
    }
    let instances: Vec<Instance> = reply.json().map_err(SourceError::NotConsul)?;
    if instances.is_empty() {
        let hidden = reply.header(FILTERED) == Some("true");
        return Err(if hidden {
            SourceError::ConsulHides
        } else {
            SourceError::NoInstance
        });
    }
    let instance_url = |instance: &Instance| {
        let own = instance.service_address.as_deref().unwrap_or_default();
        let host = if own.is_empty() {
            &instance.address
        } else {
            own
        };
        address(catalogue.scheme, host, instance.service_port)
    };
    let urls = instances.iter().filter_map(instance_url);
    let mut addresses: Vec<_> = urls
        .filter(|reported| may_refer_to(&catalogue.base, reported))
        .collect();
    addresses.sort();
    addresses.dedup();
    addresses.truncate(SEED_ADDRESSES.most_usize());
    if addresses.is_empty() {
        return Err(SourceError::NoPort);
    }
    let index = reply.header(INDEX).and_then(|text| text.parse().ok());
    let zones = instances.iter().filter_map(|instance| {
        let url = instance_url(instance).filter(|url| addresses.contains(url))?;
        Some((url, instance.zone()?.clone()))
    });
    let zones = zones.collect();
    Ok(SourceAnswer {
        zones,
        index: index.filter(|index| *index > 0),
        ..SourceAnswer::new(addresses, QUERY_EVERY)
    })
}

fn from_http_error(why: RequestError) -> SourceError {
    match why {
        RequestError::Denied { text, .. } => SourceError::ConsulDenied(text),
        why @ (RequestError::NotHttp
        | RequestError::NotJson
        | RequestError::Status { status: 404, .. }) => SourceError::NotConsul(why),
        why => SourceError::Consul(why),
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use hickory_resolver::proto::rr::Name;

    use super::*;
    use crate::discovery::Seed;

    fn queried(seed: &str, records: &[(u16, u16, u16, &str)]) -> Result<Vec<String>, SourceError> {
        let Seed::Service(service) = Seed::parse(seed).unwrap() else {
            return Ok(Vec::new());
        };
        let reported = records.iter().map(|(priority, weight, port, target)| {
            let target = Name::from_ascii(target).unwrap();
            (60, SRV::new(*priority, *weight, *port, target))
        });
        let found = answer_of_records(&service, reported.collect())?;
        Ok(found.addresses.iter().map(ToString::to_string).collect())
    }

    #[test]
    fn sorts_srv_records_by_priority_and_weight() {
        let records = [
            (20, 0, 8200, "c.Raft.example."),
            (10, 1, 8200, "b.raft.example."),
            (10, 9, 8201, "a.raft.example."),
            (10, 1, 8200, "b.raft.example."),
        ];
        let expected = [
            "https://a.raft.example:8201/",
            "https://b.raft.example:8200/",
            "https://c.raft.example:8200/",
        ];
        assert_eq!(
            queried("srv:_raft._tcp.raft.example", &records).unwrap(),
            expected
        );
    }

    #[test]
    fn refuses_srv_targets_outside_the_domain() {
        let records = [(0, 0, 443, "evil.test."), (0, 0, 443, "notexample.")];
        let refused = queried("srv:_raft._tcp.example", &records).unwrap_err();
        assert_eq!(refused, SourceError::Outside("example".to_owned()));
        let seed = "srv:_vault._tcp.service.consul?targets=consul&scheme=http";
        let found = queried(seed, &[(0, 0, 8200, "n1.node.dc1.consul.")]).unwrap();
        assert_eq!(found, ["http://n1.node.dc1.consul:8200/"]);
    }

    #[test]
    fn distinguishes_missing_record_from_service_not_offered() {
        let name = "srv:_raft._tcp.example";
        assert_eq!(queried(name, &[]).unwrap_err(), SourceError::NoRecord);
        assert_eq!(
            queried(name, &[(0, 0, 0, ".")]).unwrap_err(),
            SourceError::NotOffered
        );
    }

    #[test]
    fn takes_the_first_valid_zone() {
        for (text, expected) in [
            (
                r#"{"ServiceMeta":{"zone":"a"},"NodeMeta":{"zone":"b"}}"#,
                "a",
            ),
            (
                r#"{"ServiceMeta":{"zone":""},"NodeMeta":{"zone":"b"}}"#,
                "b",
            ),
            (r#"{"NodeMeta":null,"ServiceLocality":{"Zone":"c"}}"#, "c"),
            (r#"{"NodeMeta":{"zone":"a\u001bb"}}"#, "none"),
        ] {
            let instance: Instance = serde_json::from_str(text).unwrap();
            assert_eq!(instance.zone().map_or("none", String::as_str), expected);
        }
    }
}
