//! Hosts: peer addresses, machines with all their names, and the members of all clusters on them.

use std::{collections::BTreeMap, net::IpAddr, sync::Arc};

use serde::{Deserialize, Serialize};

use crate::{ClusterName, Issue, MemberId, Role, StopVerdict};

/// The blocks `[[hosts]]`: for each name and alias, all names of that machine. Cheap to clone.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct HostAliases(Arc<BTreeMap<String, Vec<String>>>);

impl HostAliases {
    /// Each list begins with the name to show.
    #[must_use]
    pub fn new(hosts: impl IntoIterator<Item = Vec<String>>) -> Self {
        let mut by_name = BTreeMap::new();
        for names in hosts {
            let names: Vec<String> = names.iter().map(|name| normalize_host(name)).collect();
            by_name.extend(names.iter().map(|name| (name.clone(), names.clone())));
        }
        Self(Arc::new(by_name))
    }

    /// The configured names of the first of these addresses that has any.
    pub fn of<'a>(&self, addresses: impl IntoIterator<Item = &'a str>) -> &[String] {
        let found = addresses.into_iter().find_map(|address| {
            let host = normalize_host(PeerAddress::host_of(address));
            self.0.get(&host).or_else(|| self.0.get(short_name(&host)?))
        });
        found.map_or(&[], Vec::as_slice)
    }

    /// Each machine once.
    pub fn hosts(&self) -> impl Iterator<Item = &Vec<String>> {
        self.0
            .iter()
            .filter_map(|(name, names)| (names.first() == Some(name)).then_some(names))
    }
}

/// One spelling for each name and each IP address.
#[must_use]
pub fn normalize_host(host: &str) -> String {
    let host = host.trim_matches(['[', ']', '.']);
    match host.parse::<IpAddr>() {
        Ok(address) => address.to_canonical().to_string(),
        Err(_) => host.to_ascii_lowercase(),
    }
}

/// `db-14` of `db-14.example`.
pub fn short_name(host: &str) -> Option<&str> {
    let (short, _) = host.split_once('.')?;
    host.parse::<IpAddr>().is_err().then_some(short)
}

/// `bao-4` of `bao-4.bao-internal`. The name of a machine stays whole.
pub(crate) fn pod_or_host(host: &str) -> &str {
    let is_service = |label: &str| {
        label == "svc" || label.ends_with("-internal") || label.ends_with("-headless")
    };
    match host.split_once('.') {
        Some((pod, rest)) if rest.split('.').any(is_service) => pod,
        _ => host,
    }
}

/// Whether two normalized names are equal, or one is the start of the other, as `db-14` of `db-14.example`.
pub fn is_same_host(one: &str, other: &str) -> bool {
    let extends = |long: &str, short: &str| {
        let rest = long.strip_prefix(short);
        rest.is_some_and(|rest| rest.starts_with('.')) && long.parse::<IpAddr>().is_err()
    };
    !one.is_empty() && (one == other || extends(one, other) || extends(other, one))
}

/// Whether `address` is on this host or pod, by their text alone.
#[must_use]
pub fn is_at_host(address: &str, host: &str) -> bool {
    is_same_host(
        &normalize_host(PeerAddress::host_of(address)),
        &normalize_host(host),
    )
}

/// The result of a TCP connection to a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PortState {
    Open,
    /// Refused: the host is up, and the member does not listen.
    Closed,
    /// No response, or no route to the host.
    HostAway,
}

/// A row in the list of hosts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct HostSummary {
    pub name: String,
    /// Its other names and its addresses.
    pub aliases: Vec<String>,
    /// `None` unless its members agree on one.
    pub zone: Option<String>,
    pub members: Vec<HostedMember>,
    /// By the last polls. Only a maintenance reserves this answer.
    pub may_stop: bool,
    /// Why it may not stop, or what Quorate could not check.
    pub reason: Option<String>,
    /// The ID of a granted maintenance of one of its members.
    pub maintenance: Option<String>,
    /// Present while none of its members responds.
    pub issue: Option<Issue>,
}

/// The machine that an issue is about.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct IssueHost {
    pub name: String,
    pub members: Vec<HostedMember>,
}

/// What is known about a machine on which no member responds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum HostOutageCause {
    /// Neither Quorate nor a leader reaches the machine.
    Down,
    /// Quorate does not reach the machine, but the other members may.
    Unreachable,
    /// The machine refuses or accepts connections, or was not tested.
    MembersSilent,
}

/// The short answer to "may it stop?".
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum HostAnswer {
    Yes,
    NotNow,
    /// Waiting cannot help.
    No,
    /// Not all its members are known to Quorate, or visible to the user.
    Unknown,
    /// The test whether its members could start again has not ended.
    Checking,
    InMaintenance,
    Outage(HostOutageCause),
}

/// A command, or why the job is not possible.
pub type HostJob = Result<String, String>;

/// A host as pages show it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HostRow {
    pub summary: HostSummary,
    pub answer: HostAnswer,
    /// A few words after the answer: "k8s-prod needs it".
    pub note: String,
    pub verdicts: Vec<StopVerdict>,
    pub is_pod: bool,
    /// Why the user cannot start its maintenance.
    pub maintenance_refusal: Option<String>,
    /// For a pod, its restart.
    pub reboot: HostJob,
    /// For a machine, with a placeholder for the new one.
    pub replace: HostJob,
    /// The IDs of the open plans that remove its members.
    pub plans: BTreeMap<ClusterName, String>,
}

/// The first hosts that match a filter, those in trouble first.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct HostList {
    pub total: usize,
    /// Those with a member that responds.
    pub up: usize,
    pub matching: usize,
    pub rows: Vec<HostRow>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct HostedMember {
    pub cluster: ClusterName,
    pub id: MemberId,
    pub name: String,
    /// `None` in a program with many groups, where it differs by group.
    pub role: Option<Role>,
}

/// etcd's default client port.
pub const ETCD_CLIENT_PORT: u16 = 2379;

/// A peer address, split into parts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PeerAddress<'a> {
    pub host: &'a str,
    pub port: Option<u16>,
}

impl<'a> PeerAddress<'a> {
    pub fn of(url: &'a str) -> Self {
        let rest = url.split_once("://").map_or(url, |(_, rest)| rest);
        let rest = rest.split('/').next().unwrap_or(rest);
        match rest.rsplit_once(':') {
            Some((host, port)) if !host.is_empty() => Self {
                host,
                port: port.parse().ok(),
            },
            _ => Self {
                host: rest,
                port: None,
            },
        }
    }

    /// The host of the first of several addresses, also after a scheme without slashes (`tls:`).
    pub fn host_of(addresses: &'a str) -> &'a str {
        let host = Self::of(addresses.split(',').next().unwrap_or_default()).host;
        let host = host.strip_prefix("tls:").unwrap_or(host);
        host.trim_matches(['[', ']'])
    }

    /// The host or the pod of the first address; on loopback, where only the port differs, with the port.
    pub fn place_of(addresses: &'a str) -> &'a str {
        let first = addresses.split(',').next().unwrap_or_default();
        if Self::of(first).is_local() {
            return first
                .split_once("://")
                .map_or(first, |(_, rest)| rest)
                .trim_end_matches('/');
        }
        pod_or_host(Self::host_of(first))
    }

    /// Only the machine itself can use this address.
    pub fn is_local(&self) -> bool {
        let host = self.host.trim_start_matches('[').trim_end_matches(']');
        let address = host.parse::<std::net::IpAddr>();
        host == "localhost" || address.is_ok_and(|ip| ip.is_loopback() || ip.is_unspecified())
    }

    /// The host is a DNS name, not an IP address.
    pub fn has_dns_name(&self) -> bool {
        !self.host.starts_with('[') && self.host.parse::<std::net::Ipv4Addr>().is_err()
    }
}
