//! Suggests addresses for new members from those of the present ones.

use std::{collections::BTreeSet, net::IpAddr};

use ipnet::IpNet;
use quorate_model::{Kind, Member, Observation};

use super::{Address, Port, is_join_rule, joining_addresses, written};

/// Entries of `join_allowed` for the networks or domains of the members.
#[must_use]
pub fn suggested_join_rules(observation: &Observation) -> Vec<String> {
    let members = joining_addresses(observation);
    let rule = |member: &Address| {
        let is_common = members.iter().all(|other| other.port == member.port);
        let port = if is_common { member.port } else { Port::Any };
        let wide = neighbors(&member.host).map(|it| written(member.scheme.as_deref(), &it, port));
        let wide = wide.filter(|rule| is_join_rule(rule));
        wide.unwrap_or_else(|| member.to_string())
    };
    let rules: BTreeSet<String> = members.iter().map(rule).collect();
    rules.into_iter().collect()
}

/// The usual subnet of an IP address, or the domain of a name.
fn neighbors(host: &str) -> Option<String> {
    let Ok(address) = host.parse::<IpAddr>() else {
        return Some(format!("*.{}", host.split_once('.')?.1));
    };
    let prefix = if address.is_ipv4() { 24 } else { 64 };
    Some(IpNet::new(address, prefix).ok()?.trunc().to_string())
}

/// The correction of an address that has the members' API port, where their Raft address is needed.
pub(crate) fn peer_url_instead(text: &str, kind: Kind, members: &[Member]) -> Option<String> {
    let address = Address::parse(text)?;
    let port = address.port.number()?;
    // A member of etcd may have several.
    let parse =
        |text: &str| -> Vec<Address> { text.split(',').filter_map(Address::parse).collect() };
    let peers: Vec<Address> = members.iter().flat_map(|it| parse(&it.address)).collect();
    let apis = members.iter().filter_map(|it| it.api_address.as_deref());
    let apis: Vec<Address> = apis.flat_map(parse).collect();
    let has_port = |all: &[Address]| all.iter().any(|it| it.port.number() == Some(port));
    if kind.membership_rules().adds_by_api_address || !has_port(&apis) || has_port(&peers) {
        return None;
    }
    let peer = peers.first()?;
    let example = written(peer.scheme.as_deref(), &address.host, peer.port);
    Some(format!(
        "Port {port} is the members' API port. Give the peer URL, which Raft uses, for example {example}."
    ))
}
