//! Identifies the member at an address without the ID header.
//!
//! `enable_response_header_raft_node_id` is off by default. If a member returns at another address,
//! only the metrics of its own store contain its ID.

use std::time::Duration;

use quorate_model::{Member, MemberId, Membership};
use serde::Deserialize;
use url::Url;

use super::{
    Openbao,
    answers::raft_address,
    probe::{NodeResponse, without_forwarding},
};
use crate::common::{backend::Poll, metrics_page, wire_text::optional_identifier};

/// Each node reports this gauge only for itself.
const OWN_GAUGE: &str = "raft_storage.stats.applied_index";

/// `sys/metrics`
#[derive(Deserialize)]
pub(super) struct Metrics {
    #[serde(rename = "Gauges", default)]
    gauges: Vec<Gauge>,
}

#[derive(Deserialize)]
struct Gauge {
    #[serde(rename = "Name")]
    name: String,
    #[serde(rename = "Labels", default)]
    labels: Labels,
}

#[derive(Default, Deserialize)]
struct Labels {
    #[serde(default, deserialize_with = "optional_identifier")]
    peer_id: Option<String>,
}

impl Openbao {
    /// `None` if the token may not read `sys/metrics`.
    pub(super) async fn read_own_id(&self, url: &Url, wait: Duration) -> Option<MemberId> {
        let node = self.node(url, wait);
        let metrics = node.get("sys/metrics").json().await;
        own_id(metrics.ok()?)
    }

    /// `None` unless `member` itself answers. A standby that would forward the request redirects it
    /// instead, and a node without `prometheus_retention_time` refuses the format.
    pub(super) async fn read_process_start(
        &self,
        member: &MemberId,
        url: &Url,
        wait: Duration,
    ) -> Option<String> {
        let node = self.node(url, wait);
        let call = node.get("sys/metrics?format=prometheus");
        let reply = without_forwarding(call).send().await.ok()?.success().ok()?;
        let page = std::str::from_utf8(&reply.body).ok()?;
        // The gauge is missing in the first seconds of a process.
        let id = metrics_page::label(page, &OWN_GAUGE.replace('.', "_"), "peer_id");
        metrics_page::process_start(page).filter(|_| id.is_none_or(|id| id == member.as_str()))
    }
}

pub(super) fn own_id(metrics: Metrics) -> Option<MemberId> {
    let own = metrics
        .gauges
        .into_iter()
        .find(|gauge| gauge.name.ends_with(OWN_GAUGE))?;
    own.labels.peer_id.map(MemberId)
}

/// The ID under which a response is reported; `None` if it says nothing about the cluster, for
/// example from a load balancer or at the address of a former member.
pub(super) fn identity(poll: &Poll<'_, Openbao>, node: &NodeResponse) -> Option<MemberId> {
    let is_shared = poll.state.address_book.is_shared(&node.url);
    if is_shared && node.reported.relayed.is_none() {
        return None;
    }
    let known = poll.known_identity(node);
    let Some(membership) = poll.membership.filter(|_| known.is_none()) else {
        return known;
    };
    if node.id().is_some() {
        return None;
    }
    // A load balancer answers too, so only a node that does not answer can be the missing member.
    let is_unidentified = |other: &NodeResponse| other.id().is_none() && !other.answered();
    if let Some(id) = poll.last_unknown(node, is_unidentified) {
        return Some(id);
    }
    let addresses = &poll.state.memory.addresses;
    let address = addresses.raft_address_of(&node.url)?;
    let former = addresses.former(address);
    if former.is_none()
        && let Some(id) = moved(poll, node, membership)
    {
        return Some(id);
    }
    let mut ha_nodes = poll.details.iter().flat_map(|details| &details.ha_nodes);
    let is_listed = ha_nodes.any(|row| raft_address(&row.cluster_address) == address);
    let id = || former.cloned().unwrap_or_else(|| MemberId::from(address));
    (is_listed && node.answered()).then(id)
}

/// If exactly one member does not answer at its address, a node that answers at a new address and
/// has that member in its configuration must be that member. Needed where `sys/metrics` cannot be
/// read.
fn moved(
    poll: &Poll<'_, Openbao>,
    node: &NodeResponse,
    membership: &Membership,
) -> Option<MemberId> {
    let is_answering = |member: &&Member| {
        let url = poll.state.address_book.url_of(member);
        poll.own
            .iter()
            .any(|other| Some(&other.url) == url.as_ref() && other.answered())
    };
    let mut missing = membership
        .members
        .iter()
        .filter(|member| !is_answering(member));
    let only = missing.next().filter(|_| missing.next().is_none())?;
    let servers = node.reported.servers.as_ref();
    let is_listed = servers.is_none_or(|servers| {
        servers
            .iter()
            .any(|server| server.node_id == only.id.as_str())
    });
    (is_listed && node.answered()).then(|| only.id.clone())
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    #[test]
    fn own_gauge_names_the_member() {
        let text = r#"{"Gauges": [
            {"Name": "vault.raft_storage.follower.applied_index_delta", "Value": 0, "Labels": {"peer_id": "n2"}},
            {"Name": "vault.raft_storage.stats.applied_index", "Value": 34, "Labels": {"cluster": "", "peer_id": "n3"}}
        ], "Samples": []}"#;
        let found = own_id(serde_json::from_str(text).unwrap());
        assert_eq!(found, Some(MemberId::from("n3")));
        assert_eq!(own_id(serde_json::from_str("{}").unwrap()), None);
    }
}
