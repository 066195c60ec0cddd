//! Which members a stop takes down: those that it names, and everything else on their machines.

use std::collections::BTreeSet;

use quorate_model::{
    ClusterName, ClusterView, Expect, MaintainedMember, MaintenanceTarget, MemberId, PeerAddress,
    Registration, is_at_host, normalize_host,
};

use crate::{
    rules::observe::hosts::{ClusterPlacements, HostMap, KnownHost, Placement, overlaps},
    text,
};

/// The members that a maintenance must reserve.
#[derive(Clone, Debug, Default)]
pub struct Coverage {
    pub members: Vec<MaintainedMember>,
    /// A cluster that probably has a member there, which Quorate cannot identify.
    pub obstacle: Option<(ClusterName, Uncounted)>,
    /// What else may run there. They name no cluster, because the caller may not see it.
    pub warnings: Vec<String>,
}

/// Why the members on a host or in a pod cannot be counted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Uncounted {
    MembersUnknown,
    NamespaceUnknown,
    PodsUnknown,
}

/// `named`: the members of its cluster, for a target that names members or a zone.
#[must_use]
pub fn coverage(
    map: &HostMap,
    target: &MaintenanceTarget,
    named: &[MemberId],
    expect: Expect,
) -> Coverage {
    let mut names = BTreeSet::new();
    let meant: Vec<&Placement> = match target {
        MaintenanceTarget::Pod { namespace, name } => return pod_coverage(map, namespace, name),
        MaintenanceTarget::Members { cluster, .. } | MaintenanceTarget::Zone { cluster, .. } => {
            let members = map.clusters.iter().flat_map(|cluster| &cluster.members);
            members
                .filter(|member| member.cluster == *cluster && named.contains(&member.id))
                .collect()
        }
        MaintenanceTarget::Host { host } => {
            names = map.with_addresses(&normalize_host(host));
            let mut members = Vec::new();
            for (host, member) in map.named(host) {
                if let Some(member) = member.filter(|_| host.is_local()) {
                    members.push(member);
                } else {
                    names.extend(host.names.iter().cloned());
                    members.extend(&host.members);
                }
            }
            members
        }
    };
    let stops_machines = target.stops_machines(expect);
    let hosts = map.hosts_of(meant.iter().map(|member| (&member.cluster, &member.id)));
    let mut coverage = Coverage::default();
    for (machine, host) in hosts.iter().enumerate() {
        let (own, mut neighbors): (Vec<&Placement>, Vec<&Placement>) = host
            .members
            .iter()
            .partition(|member| meant.contains(member));
        if host.is_local() {
            neighbors.clear();
        } else {
            names.extend(host.names.iter().cloned());
        }
        coverage
            .members
            .extend(own.iter().map(|member| reserved(member, machine)));
        if stops_machines {
            coverage
                .members
                .extend(neighbors.iter().map(|member| MaintainedMember {
                    is_neighbor: true,
                    ..reserved(member, machine)
                }));
        } else if expect == Expect::Nothing && !neighbors.is_empty() {
            let warning = own
                .first()
                .map(|member| text::host_is_shared(&host_of(&member.address)));
            coverage.warnings.extend(warning);
        }
    }
    if !stops_machines {
        return coverage;
    }
    let mut unread = map
        .clusters
        .iter()
        .filter(|cluster| cluster.members.is_empty())
        .peekable();
    if unread.peek().is_some() {
        coverage.warnings.push(text::members_may_be_on_host());
    }
    let seeded = unread.find(|cluster| {
        cluster
            .seeds
            .iter()
            .any(|seed| overlaps(&map.names_at(seed), &names))
    });
    coverage.obstacle =
        seeded.map(|cluster| (cluster.registration.name.clone(), Uncounted::MembersUnknown));
    // Another name within a cluster that is counted already is another machine.
    let is_uncounted = |other: &Placement| {
        coverage
            .members
            .iter()
            .all(|member| member.cluster != other.cluster)
    };
    let has_uncounted = |other: &KnownHost| {
        other.members.iter().any(is_uncounted) && hosts.iter().all(|host| host.name != other.name)
    };
    let may_be_shared = if hosts.iter().any(|host| host.is_unresolved()) {
        map.hosts.iter().any(has_uncounted)
    } else {
        map.unresolved().any(has_uncounted)
    };
    if may_be_shared {
        coverage.warnings.push(text::host_names_unresolved());
    }
    coverage
}

/// Anybody who may create pods can choose their names, so only a known namespace makes a pod a member.
fn pod_coverage(map: &HostMap, namespace: &str, pod: &str) -> Coverage {
    let mut coverage = Coverage::default();
    for ClusterPlacements {
        registration,
        seeds,
        members,
    } in &map.clusters
    {
        let configured = registration.hosts.namespace.as_deref();
        let leads_there = |seed: &String| {
            // `SERVICE.NAMESPACE` looks like any other name, so it counts only here.
            let ends_with_namespace =
                PeerAddress::host_of(seed).ends_with(&format!(".{namespace}"));
            namespace_of(seed).map_or_else(
                || ends_with_namespace || is_at_host(seed, pod),
                |known| known == namespace,
            )
        };
        if members.is_empty()
            && configured.map_or_else(|| seeds.iter().any(leads_there), |known| known == namespace)
        {
            coverage.obstacle = Some((registration.name.clone(), Uncounted::MembersUnknown));
        }
        let is_named = |member: &&Placement| {
            member.name == pod || member.addresses().any(|address| is_at_host(address, pod))
        };
        let named: Vec<&Placement> = members.iter().filter(is_named).collect();
        if named.is_empty()
            && configured == Some(namespace)
            && members.iter().any(|member| member.is_nameless(members))
        {
            coverage.obstacle = Some((registration.name.clone(), Uncounted::PodsUnknown));
        }
        for member in named {
            match configured.or_else(|| member.addresses().find_map(namespace_of)) {
                Some(known) if known == namespace => coverage.members.push(reserved(member, 0)),
                Some(_) => {}
                None => {
                    coverage.obstacle =
                        Some((registration.name.clone(), Uncounted::NamespaceUnknown))
                }
            }
        }
    }
    coverage
}

fn reserved(member: &Placement, machine: usize) -> MaintainedMember {
    MaintainedMember {
        cluster: member.cluster.clone(),
        id: member.id.clone(),
        name: member.name.clone(),
        host: host_of(&member.address),
        machine,
        ..MaintainedMember::default()
    }
}

/// Each member with its zone; in a program with many groups, each host.
pub fn member_zones<'a>(
    view: &'a ClusterView,
    registration: &'a Registration,
) -> impl Iterator<Item = (&'a MemberId, Option<&'a str>)> {
    let members = view
        .members
        .iter()
        .map(|member| (&member.id, member.zone.as_deref()));
    let hosts = view.groups.iter().flat_map(|groups| &groups.hosts);
    members.chain(hosts.map(|host| {
        (
            &host.id,
            registration.zone_of(&[host.id.as_str()], &[host.address.as_str()]),
        )
    }))
}

/// The host of a member's address.
#[must_use]
pub fn host_of(address: &str) -> String {
    PeerAddress::host_of(address).to_owned()
}

/// `vault` of `vault-0.vault-internal.vault.svc.cluster.local`.
fn namespace_of(address: &str) -> Option<&str> {
    let labels: Vec<&str> = PeerAddress::host_of(address).split('.').collect();
    let service = labels.iter().skip(1).position(|label| *label == "svc")?;
    labels.get(service).copied()
}

#[cfg(test)]
mod tests;
