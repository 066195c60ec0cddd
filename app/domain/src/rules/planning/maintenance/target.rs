//! Which members of a cluster a request is about.

use crate::types::{
    ClusterView, HostState, MaintainedMember, MaintenanceTarget, MemberId, PeerAddress, Presence,
    Registration,
};

/// A member, or a host of a program with many groups.
struct Candidate<'a> {
    id: &'a MemberId,
    name: &'a str,
    /// The Raft address first.
    addresses: Vec<&'a str>,
    zone: Option<&'a str>,
    presence: Presence,
}

/// The members of `view` that belong to `target`. A name that matches no member yields nothing.
#[must_use]
pub fn members_of(
    target: &MaintenanceTarget,
    view: &ClusterView,
    registration: &Registration,
) -> Vec<MaintainedMember> {
    let is_meant = |it: &Candidate<'_>| match target {
        MaintenanceTarget::Members { cluster, members } => {
            let is_named = |name: &String| name == it.id.as_str() || name == it.name;
            *cluster == view.name && members.iter().any(is_named)
        }
        MaintenanceTarget::Zone { cluster, zone } => *cluster == view.name && it.zone == Some(zone),
        MaintenanceTarget::Host { host } => {
            it.name.eq_ignore_ascii_case(host)
                || it.addresses.iter().any(|address| is_at_host(address, host))
        }
        MaintenanceTarget::Pod { namespace, name } => {
            let configured = registration.hosts.namespace.as_deref();
            let known = configured.or_else(|| it.addresses.iter().copied().find_map(namespace_of));
            let is_named =
                it.name == name || it.addresses.iter().any(|address| is_at_host(address, name));
            is_named && known.is_none_or(|known| known == namespace)
        }
    };
    let candidates = candidates(view, registration).into_iter().filter(is_meant);
    let member = |it: Candidate<'_>| MaintainedMember {
        cluster: view.name.clone(),
        id: it.id.clone(),
        name: it.name.to_owned(),
        host: PeerAddress::host_of(it.addresses.first().unwrap_or(&"")).to_owned(),
        instance: None,
        presence: it.presence,
        restart: None,
        is_removed: false,
    };
    candidates.map(member).collect()
}

fn candidates<'a>(view: &'a ClusterView, registration: &'a Registration) -> Vec<Candidate<'a>> {
    let members = view.members.iter().map(|it| Candidate {
        id: &it.id,
        name: &it.name,
        addresses: it
            .address
            .split(',')
            .chain(it.api_address.as_deref())
            .collect(),
        zone: it.zone.as_deref(),
        presence: super::progress::presence(view, it).unwrap_or(Presence::Running),
    });
    let hosts = view.groups.iter().flat_map(|it| &it.hosts);
    let hosts = hosts.map(|it| Candidate {
        id: &it.id,
        name: it.id.as_str(),
        addresses: vec![&it.address],
        zone: registration.zone_of(&[it.id.as_str()], &[it.address.as_str()]),
        presence: match it.state {
            HostState::Unreachable => Presence::Stopped,
            _ => Presence::Running,
        },
    });
    members.chain(hosts).collect()
}

/// The host of a member's address.
#[must_use]
pub fn host_of(address: &str) -> String {
    PeerAddress::host_of(address).to_owned()
}

/// Whether `address` is on `host`. A short name matches each full name that begins with it, in both
/// directions: missing a member would be worse than reserving one too many.
#[must_use]
pub fn is_at_host(address: &str, host: &str) -> bool {
    let plain = |text: &str| text.trim_matches(['[', ']', '.']).to_ascii_lowercase();
    let (own, host) = (plain(PeerAddress::host_of(address)), plain(host));
    let extends = |long: &str, short: &str| {
        let rest = long.strip_prefix(short);
        rest.is_some_and(|rest| rest.starts_with('.')) && long.parse::<std::net::IpAddr>().is_err()
    };
    !host.is_empty() && (own == host || extends(&own, &host) || extends(&host, &own))
}

/// `vault` of `vault-0.vault-internal.vault.svc.cluster.local`.
fn namespace_of(address: &str) -> Option<&str> {
    let labels: Vec<&str> = PeerAddress::host_of(address).split('.').collect();
    let service = labels.iter().skip(1).position(|it| *it == "svc")?;
    labels.get(service).copied()
}
