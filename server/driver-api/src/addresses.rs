//! Addresses of members, and how to resolve their names.

use std::{collections::BTreeMap, net::IpAddr};

use async_trait::async_trait;
use quorate_domain::groups::GroupTable;
use quorate_model::{MemberId, Observation};
use serde::{Deserialize, Serialize};
use url::Url;

/// The address where each member last answered. Addresses that were only announced are not
/// included.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct MemberAddresses(BTreeMap<MemberId, String>);

impl MemberAddresses {
    /// Updates the addresses from a poll that found a membership. Members that did not answer keep
    /// their last address, unless another member answers there; former members are removed. Returns
    /// whether the poll found a membership.
    pub fn learn(&mut self, observation: &Observation) -> bool {
        let reported = observation.membership.as_ref();
        let Some(membership) = reported.filter(|_| !observation.membership_remembered) else {
            return false;
        };
        self.0.retain(|id, _| membership.member(id).is_some());
        for node in observation.nodes.iter().filter(|node| node.answered()) {
            if let (Some(_), Some(asked)) = (membership.member(&node.id), &node.asked) {
                self.0.retain(|_, at| at != asked);
                self.0.insert(node.id.clone(), asked.clone());
            }
        }
        true
    }

    /// Updates the addresses of hosts of a program with many groups. Hosts that did not answer keep
    /// their last address, unless another host answers there. Returns whether any host answered.
    pub fn learn_hosts(&mut self, table: &GroupTable) -> bool {
        let mut any = false;
        for host in table.hosts().filter(|host| host.answers()) {
            any = true;
            self.0.retain(|_, at| *at != host.address);
            let id = MemberId::from(host.id.as_ref());
            self.0.insert(id, host.address.clone());
        }
        any
    }

    /// The valid addresses.
    #[must_use]
    pub fn by_member(&self) -> BTreeMap<MemberId, Url> {
        let parsed = self
            .0
            .iter()
            .filter_map(|(id, at)| Some((id.clone(), parse_origin(at)?)));
        parsed.collect()
    }

    /// The addresses, without duplicates.
    #[must_use]
    pub fn urls(&self) -> Vec<Url> {
        let mut urls: Vec<Url> = self.by_member().into_values().collect();
        urls.sort();
        urls.dedup();
        urls
    }
}

/// A DNS server that replaces the system's resolver.
#[async_trait]
pub trait NameResolver: Send + Sync {
    /// Empty if the lookup fails.
    async fn addresses_of(&self, host: &str) -> Vec<IpAddr>;
}

/// `text` as an HTTP or HTTPS URL with only a host and a port.
#[must_use]
pub fn parse_origin(text: &str) -> Option<Url> {
    let url = Url::parse(text.trim()).ok()?;
    let is_origin = matches!(url.scheme(), "http" | "https")
        && url.host().is_some()
        && url.username().is_empty()
        && url.password().is_none()
        && url.path() == "/"
        && url.query().is_none()
        && url.fragment().is_none();
    is_origin.then_some(url)
}
