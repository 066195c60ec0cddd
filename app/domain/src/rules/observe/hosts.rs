//! Which members share a machine, by their addresses, DNS and `[[hosts]]`.
//!
//! In doubt, two names are one host: missing a member would be worse than reserving one too many.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
};

use quorate_model::{
    ClusterName, HostAliases, HostView, Member, MemberId, PeerAddress, Registration, is_same_host,
    normalize_host, short_name,
};

/// The last addresses that DNS has returned for each normalized name.
pub type ResolvedNames = BTreeMap<String, Vec<IpAddr>>;

type Names = BTreeSet<String>;

/// Where a member runs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Placement {
    pub cluster: ClusterName,
    pub id: MemberId,
    pub name: String,
    /// Its Raft addresses, separated by commas.
    pub address: String,
    pub api_address: Option<String>,
}

impl Placement {
    #[must_use]
    pub fn of_member(cluster: &ClusterName, member: &Member) -> Self {
        Self {
            cluster: cluster.clone(),
            id: member.id.clone(),
            name: member.name.clone(),
            address: member.address.clone(),
            api_address: member.api_address.clone(),
        }
    }

    /// For a program with many groups.
    #[must_use]
    pub fn of_host(cluster: &ClusterName, host: &HostView) -> Self {
        Self {
            cluster: cluster.clone(),
            id: host.id.clone(),
            name: host.id.to_string(),
            address: host.address.clone(),
            api_address: None,
        }
    }

    pub(crate) fn addresses(&self) -> impl Iterator<Item = &str> {
        self.address.split(',').chain(self.api_address.as_deref())
    }

    /// No pod can match: it has only a generated ID, IP addresses, and what it shares with others of `all`.
    pub(crate) fn is_nameless(&self, all: &[Self]) -> bool {
        let is_shared = |address: &str| {
            all.iter()
                .any(|other| other.id != self.id && other.api_address.as_deref() == Some(address))
        };
        let own = self.addresses().filter(|address| !is_shared(address));
        self.id.is_generated(&self.name)
            && own
                .map(host_name)
                .all(|host| is_address(&host) || is_local(&host))
    }
}

/// Where the members of one cluster run.
#[derive(Clone, Debug)]
pub struct ClusterPlacements {
    pub registration: std::sync::Arc<Registration>,
    pub seeds: Vec<String>,
    /// Empty while they are unknown.
    pub members: Vec<Placement>,
}

impl ClusterPlacements {
    /// The hosts of its members; while those are unknown, of its seeds.
    pub fn host_names(&self) -> impl Iterator<Item = String> {
        let seeds = self.seeds.iter().filter(|_| self.members.is_empty());
        let addresses = self.members.iter().flat_map(Placement::addresses);
        addresses.chain(seeds.map(String::as_str)).map(host_name)
    }
}

#[derive(Clone, Debug, Default)]
pub struct KnownHost {
    pub name: String,
    /// All its names and addresses.
    pub names: BTreeSet<String>,
    pub members: Vec<Placement>,
    is_configured: bool,
}

impl KnownHost {
    /// Its members have only addresses like `localhost`, which do not show who shares a machine.
    pub fn is_local(&self) -> bool {
        is_local(&self.name)
    }

    /// Whether each word of `filter` is part of one of its names, clusters or members, or of `zones`.
    #[must_use]
    pub fn matches(&self, filter: &str, zones: &[&str]) -> bool {
        filter.to_lowercase().split_whitespace().all(|word| {
            let members = self
                .members
                .iter()
                .flat_map(|member| [member.cluster.as_str(), member.name.as_str()]);
            let mut texts = self
                .names
                .iter()
                .map(String::as_str)
                .chain(members)
                .chain(zones.iter().copied());
            texts.any(|text| text.to_lowercase().contains(word))
        })
    }

    /// Without an address, it may be another name of any host.
    pub(crate) fn is_unresolved(&self) -> bool {
        !self.is_configured && !self.is_local() && !self.names.iter().any(|name| is_address(name))
    }
}

/// The hosts of all clusters.
#[derive(Clone, Debug)]
pub struct HostMap {
    /// By name.
    pub hosts: Vec<KnownHost>,
    pub(crate) clusters: Vec<ClusterPlacements>,
    resolved: ResolvedNames,
    index: HostIndex,
}

/// Positions in the list of hosts, so that a question about one host does not read all of them.
#[derive(Clone, Debug, Default)]
struct HostIndex {
    /// By the [`stem`] of each of their names, and of the names of their members.
    by_stem: BTreeMap<String, BTreeSet<usize>>,
    by_member: BTreeMap<ClusterName, BTreeMap<MemberId, usize>>,
    unresolved: Vec<usize>,
}

impl HostIndex {
    fn new(hosts: &[KnownHost]) -> Self {
        let mut index = Self::default();
        for (at, host) in hosts.iter().enumerate() {
            for name in host
                .names
                .iter()
                .chain(host.members.iter().map(|member| &member.name))
            {
                index.by_stem.entry(stem(name)).or_default().insert(at);
            }
            for member in &host.members {
                index
                    .by_member
                    .entry(member.cluster.clone())
                    .or_default()
                    .insert(member.id.clone(), at);
            }
            index.unresolved.extend(host.is_unresolved().then_some(at));
        }
        index
    }
}

/// Equal for all names that may mean the same host. `10.0.0.1.example` has that of `10.0.0.1`.
fn stem(name: &str) -> String {
    let labels: Vec<&str> = name.split('.').take(4).collect();
    let start = labels.join(".");
    short_name(&start).unwrap_or(&start).to_ascii_lowercase()
}

impl HostMap {
    #[must_use]
    pub fn new(
        clusters: Vec<ClusterPlacements>,
        aliases: &HostAliases,
        resolved: ResolvedNames,
    ) -> Self {
        let mut map = Self {
            hosts: Vec::new(),
            clusters,
            resolved,
            index: HostIndex::default(),
        };
        let configured = aliases.hosts().map(|names| KnownHost {
            name: names.first().cloned().unwrap_or_default(),
            names: names
                .iter()
                .flat_map(|name| map.with_addresses(name))
                .collect(),
            members: Vec::new(),
            is_configured: true,
        });
        let mut parts: Vec<KnownHost> = configured.chain(map.one_host_per_member()).collect();
        map.link_short_names(&mut parts);
        map.hosts = merge(parts);
        map.index = HostIndex::new(&map.hosts);
        map
    }

    /// Whether it was built from this input.
    #[must_use]
    pub fn is_of(&self, clusters: &[ClusterPlacements], resolved: &ResolvedNames) -> bool {
        self.resolved == *resolved
            && self.clusters.len() == clusters.len()
            && self.clusters.iter().zip(clusters).all(|(one, other)| {
                std::sync::Arc::ptr_eq(&one.registration, &other.registration)
                    && one.seeds == other.seeds
                    && one.members == other.members
            })
    }

    /// The hosts of these members, each once, by name.
    pub fn hosts_of<'a>(
        &self,
        members: impl IntoIterator<Item = (&'a ClusterName, &'a MemberId)>,
    ) -> Vec<&KnownHost> {
        let positions: BTreeSet<usize> = members
            .into_iter()
            .filter_map(|(cluster, id)| self.index.by_member.get(cluster)?.get(id).copied())
            .collect();
        positions
            .into_iter()
            .filter_map(|at| self.hosts.get(at))
            .collect()
    }

    pub(crate) fn unresolved(&self) -> impl Iterator<Item = &KnownHost> {
        self.index
            .unresolved
            .iter()
            .filter_map(|at| self.hosts.get(*at))
    }

    /// The host with members that has exactly this name or alias; without one, all that the text may mean.
    #[must_use]
    pub fn find(&self, text: &str) -> Vec<&KnownHost> {
        let mut hosts: Vec<&KnownHost> = self.named(text).map(|(host, _)| host).collect();
        hosts.retain(|host| !host.members.is_empty());
        hosts.dedup_by(|one, other| one.name == other.name);
        let name = normalize_host(text);
        let exact = hosts
            .iter()
            .copied()
            .find(|host| host.names.contains(&name));
        exact.map_or(hosts, |host| vec![host])
    }

    /// The hosts that a user may mean. Members are often named after their machine, so their names count
    /// too, unless `[[hosts]]` lists the names of that machine.
    pub(crate) fn named(
        &self,
        text: &str,
    ) -> impl Iterator<Item = (&KnownHost, Option<&Placement>)> {
        let wanted = self.with_addresses(&normalize_host(text));
        let positions: BTreeSet<usize> = wanted
            .iter()
            .map(String::as_str)
            .chain([text])
            .filter_map(|name| self.index.by_stem.get(&stem(name)))
            .flatten()
            .copied()
            .collect();
        let hosts = positions.into_iter().filter_map(|at| self.hosts.get(at));
        hosts.flat_map(move |host| {
            let is_named = overlaps(&host.names, &wanted);
            let members = host.members.iter().filter(move |member| {
                !host.is_configured && member.name.eq_ignore_ascii_case(text)
            });
            let by_member = members.map(move |member| (host, Some(member)));
            is_named
                .then_some((host, None))
                .into_iter()
                .chain(by_member)
        })
    }

    /// If `text` fits several machines, a name for each that fits no other. Otherwise empty.
    #[must_use]
    pub fn candidates(&self, text: &str) -> Vec<String> {
        let unique_name = |host: &KnownHost| {
            let mut names = std::iter::once(&host.name).chain(&host.names);
            let unique = names.find(|name| self.ambiguous(name).is_empty());
            unique.unwrap_or(&host.name).clone()
        };
        self.ambiguous(text).into_iter().map(unique_name).collect()
    }

    /// A host without an address may be any other, and the addresses of one name are one machine.
    fn ambiguous(&self, text: &str) -> Vec<&KnownHost> {
        let mut hosts: Vec<&KnownHost> = self.named(text).map(|(host, _)| host).collect();
        hosts.retain(|host| !host.members.is_empty() && !host.is_local() && !host.is_unresolved());
        hosts.dedup_by(|one, other| one.name == other.name);
        let exact = self.with_addresses(&normalize_host(text));
        if hosts.len() < 2 || hosts.iter().all(|host| !host.names.is_disjoint(&exact)) {
            hosts.clear();
        }
        hosts
    }

    /// The members of `cluster` on this host.
    #[must_use]
    pub fn members_on(&self, cluster: &ClusterName, host: &str) -> BTreeSet<MemberId> {
        let hosts = self.named(host).filter(|(_, member)| member.is_none());
        let members = hosts.flat_map(|(host, _)| &host.members);
        members
            .filter(|member| member.cluster == *cluster)
            .map(|member| member.id.clone())
            .collect()
    }

    /// A name and its addresses. Loopback is no address of a host: many machines map their own name to it.
    pub(crate) fn with_addresses(&self, name: &str) -> Names {
        let addresses = self.resolved.get(name).into_iter().flatten();
        let addresses = addresses.map(IpAddr::to_canonical);
        let addresses =
            addresses.filter(|address| !address.is_loopback() && !address.is_unspecified());
        addresses
            .map(|address| address.to_string())
            .chain([name.to_owned()])
            .collect()
    }

    pub(crate) fn names_at(&self, address: &str) -> Names {
        self.with_addresses(&host_name(address))
    }

    fn one_host_per_member(&self) -> Vec<KnownHost> {
        let members = || {
            self.clusters
                .iter()
                .map(|cluster| cluster.members.as_slice())
        };
        let proxies: Names = members()
            .flat_map(|members| self.raft_proxies(members))
            .collect();
        let balancers: Names = members()
            .flat_map(|members| self.load_balancers(members))
            .collect();
        let host = |member: &Placement| {
            let raft = member
                .address
                .split(',')
                .flat_map(|address| self.names_at(address));
            let api = member
                .api_address
                .iter()
                .flat_map(|address| self.names_at(address));
            let api = api.filter(|name| !balancers.contains(name));
            let is_own = |name: &String| !is_local(name) && !proxies.contains(name);
            let mut names: Names = raft.chain(api).filter(is_own).collect();
            let own = member
                .addresses()
                .map(host_name)
                .filter(|name| names.contains(name));
            let name = own.min_by_key(|name| is_address(name));
            let name = name.unwrap_or_else(|| host_name(&member.address));
            names.insert(name.clone());
            KnownHost {
                name,
                names,
                members: vec![member.clone()],
                is_configured: false,
            }
        };
        members().flatten().map(host).collect()
    }

    /// What the API addresses of members on different hosts have in common.
    fn load_balancers(&self, members: &[Placement]) -> Names {
        let mut users: BTreeMap<String, Names> = BTreeMap::new();
        for member in members {
            for name in member
                .api_address
                .iter()
                .flat_map(|address| self.names_at(address))
            {
                users
                    .entry(name)
                    .or_default()
                    .insert(host_name(&member.address));
            }
        }
        users.retain(|_, hosts| hosts.len() > 1);
        users.into_keys().collect()
    }

    /// Processes on one machine cannot all have the same address and port.
    fn raft_proxies(&self, members: &[Placement]) -> Names {
        let ports: BTreeSet<_> = members
            .iter()
            .map(|member| PeerAddress::of(&member.address).port)
            .collect();
        if members.len() < 2 || ports.len() > 1 {
            return Names::new();
        }
        let names = members.iter().map(|member| self.names_at(&member.address));
        names
            .reduce(|common, names| &common & &names)
            .unwrap_or_default()
    }

    /// `db-14` is `db-14.example`, unless DNS knows both.
    fn link_short_names(&self, parts: &mut [KnownHost]) {
        let all: Names = parts.iter().flat_map(|part| part.names.clone()).collect();
        let is_resolved = |name: &str| self.with_addresses(name).len() > 1;
        for part in parts {
            let short = part.names.iter().filter_map(|long| {
                let short = all.get(short_name(long)?)?;
                (!is_resolved(short) || !is_resolved(long)).then(|| short.clone())
            });
            let short: Vec<String> = short.collect();
            part.names.extend(short);
        }
    }
}

/// Joins all parts that have a name in common, also through other parts.
fn merge(parts: Vec<KnownHost>) -> Vec<KnownHost> {
    let mut by_name: BTreeMap<String, Vec<usize>> = BTreeMap::new();
    for (index, part) in parts.iter().enumerate() {
        for name in &part.names {
            by_name.entry(name.clone()).or_default().push(index);
        }
    }
    let mut parts: BTreeMap<usize, KnownHost> = parts.into_iter().enumerate().collect();
    let mut hosts = Vec::new();
    while let Some((_, mut host)) = parts.pop_first() {
        let mut pending: Vec<String> = host.names.iter().cloned().collect();
        while let Some(name) = pending.pop() {
            let indexes = by_name.remove(&name).unwrap_or_default();
            for part in indexes.iter().filter_map(|index| parts.remove(index)) {
                if !host.is_configured && is_address(&host.name) && !is_address(&part.name) {
                    host.name = part.name;
                }
                pending.extend(part.names);
                host.members.extend(part.members);
            }
            host.names.insert(name);
        }
        hosts.push(host);
    }
    hosts.sort_by(|one, other| one.name.cmp(&other.name));
    hosts
}

pub(crate) fn overlaps(one: &Names, other: &Names) -> bool {
    one.iter()
        .any(|name| other.iter().any(|other| is_same_host(name, other)))
}

fn host_name(address: &str) -> String {
    normalize_host(PeerAddress::host_of(address))
}

fn is_address(name: &str) -> bool {
    name.parse::<IpAddr>().is_ok()
}

/// Every machine has these.
fn is_local(name: &str) -> bool {
    ["", "localhost", "127.0.0.1", "::1", "0.0.0.0", "::"].contains(&name)
}
