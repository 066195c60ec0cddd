//! Consul's catalog: the addresses where instances of a service are registered. Health is ignored
//! on purpose: Quorate must show a member that is down, not leave it out.

use std::time::Duration;

use quorate_limits::SEED_ADDRESSES;
use quorate_model::Secret;
use reqwest::header::HeaderName;
use serde::Deserialize;

use super::{address, error::SourceError, seed::Catalogue, source::SourceAnswer};
use crate::{
    common::wire_text::{identifier, is_valid_zone, optional_identifier},
    http::{Client, HttpError, Reply, may_refer_to},
};

const TOKEN: HeaderName = HeaderName::from_static("x-consul-token");
/// Set by Consul if the token may not see all results.
const FILTERED: &str = "x-consul-results-filtered-by-acls";
/// Increases with every change of the queried data.
const INDEX: &str = "x-consul-index";
/// How often to query a Consul that does not support blocking queries.
const QUERY_EVERY: Duration = Duration::from_secs(15);
const TIMEOUT: Duration = Duration::from_secs(5);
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
        let mut zones = places.filter_map(|it| it.zone.as_ref().or(it.capitalized_zone.as_ref()));
        zones.find(|zone| is_valid_zone(zone))
    }
}

/// The present instances. With `since`, waits until they change, at most [`BLOCKING_WAIT`].
pub(super) async fn query(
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
    let call = client.get(&url).within(blocking_time + TIMEOUT);
    let call = call.secret_header(TOKEN, token);
    found(catalogue, &call.send().await.map_err(from_http_error)?)
}

fn found(catalogue: &Catalogue, reply: &Reply) -> Result<SourceAnswer, SourceError> {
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

fn from_http_error(why: HttpError) -> SourceError {
    match why {
        HttpError::Denied { text, .. } => SourceError::ConsulDenied(text),
        why @ (HttpError::NotHttp | HttpError::NotJson | HttpError::Status { status: 404, .. }) => {
            SourceError::NotConsul(why)
        }
        why => SourceError::Consul(why),
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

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
