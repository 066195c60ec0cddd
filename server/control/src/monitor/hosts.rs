//! Where the members of all clusters run, and what DNS reports about their hosts.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::{IpAddr, SocketAddr},
    time::Duration,
};

use futures::{StreamExt as _, stream};
use parking_lot::Mutex;
use quorate_domain::hosts::{ClusterPlacements, HostMap, Placement};
use quorate_drivers::discovery::addresses_of;
use quorate_model::{ClusterName, HostAliases, normalize_host};
use tokio::time::{Instant, timeout};

use super::ClusterMonitor;
use crate::Monitor;

/// The age from which a request looks a name up again, and from which the background does.
const FRESH: Duration = Duration::from_secs(5);
const RECENT: Duration = Duration::from_secs(300);
const CHECK_EVERY: Duration = Duration::from_secs(10);
const LOOKUPS_WITHIN: Duration = Duration::from_secs(3);
const LOOKUPS_AT_ONCE: usize = 32;

/// The last answers of DNS. A failed lookup keeps the answer before it, so that it splits no host.
pub(crate) struct HostAddresses {
    resolver: Option<SocketAddr>,
    lookups: Mutex<BTreeMap<String, Lookup>>,
}

#[derive(Default)]
struct Lookup {
    began: Option<Instant>,
    ended: Option<Instant>,
    addresses: Vec<IpAddr>,
}

impl HostAddresses {
    pub(crate) fn new(resolver: Option<SocketAddr>) -> Self {
        Self {
            resolver,
            lookups: Mutex::default(),
        }
    }

    async fn refresh(&self, names: BTreeSet<String>, max_age: Duration) {
        let mut due: Vec<String> = names.into_iter().collect();
        due.retain(|name| !name.is_empty() && name.parse::<IpAddr>().is_err());
        {
            let lookups = self.lookups.lock();
            due.retain(|name| {
                lookups
                    .get(name)
                    .and_then(|lookup| lookup.ended)
                    .is_none_or(|at| at.elapsed() > max_age)
            });
            // Names that time out must not use up the time of the others in every round.
            due.sort_by_key(|name| lookups.get(name).and_then(|lookup| lookup.began));
        }
        let all = stream::iter(due).for_each_concurrent(LOOKUPS_AT_ONCE, |name| self.look_up(name));
        let _earlier_answers_stay = timeout(LOOKUPS_WITHIN, all).await;
    }

    async fn look_up(&self, name: String) {
        self.lookups.lock().entry(name.clone()).or_default().began = Some(Instant::now());
        let found = addresses_of(&name, self.resolver).await;
        let mut lookups = self.lookups.lock();
        let lookup = lookups.entry(name).or_default();
        lookup.ended = Some(Instant::now());
        if !found.is_empty() {
            lookup.addresses = found;
        }
    }
}

impl Monitor {
    /// The hosts of the clusters that `includes` selects, by the last polls and lookups.
    pub(crate) fn host_map(&self, includes: impl Fn(&ClusterName) -> bool) -> HostMap {
        let clusters = self
            .clusters
            .values()
            .filter(|monitor| includes(monitor.name()));
        let clusters = clusters.map(|monitor| self.placements(&monitor)).collect();
        let resolved = {
            let lookups = self.host_addresses.lookups.lock();
            let answered = lookups
                .iter()
                .filter(|(_, lookup)| !lookup.addresses.is_empty());
            answered
                .map(|(name, lookup)| (name.clone(), lookup.addresses.clone()))
                .collect()
        };
        HostMap::new(clusters, &self.host_aliases(), resolved)
    }

    /// Looks up the names of all hosts, and those that a user has `typed`.
    pub(crate) async fn resolve_hosts(&self, typed: &[String]) {
        let mut names = self.host_names();
        names.extend(typed.iter().map(|name| normalize_host(name)));
        self.host_addresses.refresh(names, FRESH).await;
    }

    /// Keeps answers ready for the time when DNS fails.
    pub(crate) async fn watch_hosts(self) {
        while self.core.wait_unless_stopping(CHECK_EVERY).await {
            let names = self.host_names();
            self.host_addresses.lookups.lock().retain(|name, lookup| {
                names.contains(name) || lookup.began.is_some_and(|at| at.elapsed() < RECENT)
            });
            let refresh = self.host_addresses.refresh(names, RECENT);
            self.core.stopping.run_until_cancelled(refresh).await;
        }
    }

    fn host_names(&self) -> BTreeSet<String> {
        let mut names: BTreeSet<String> = self.host_aliases().hosts().flatten().cloned().collect();
        for monitor in self.clusters.values() {
            if !monitor.registration().kind.profile().is_simulated {
                names.extend(self.placements(&monitor).host_names());
            }
        }
        names
    }

    fn host_aliases(&self) -> HostAliases {
        let any = self.clusters.values().next();
        any.map(|monitor| monitor.registration().hosts.aliases.clone())
            .unwrap_or_default()
    }

    fn placements(&self, monitor: &ClusterMonitor) -> ClusterPlacements {
        let members = if monitor.client.groups().is_some() {
            let view = monitor.overview(self.core.now());
            let hosts = view.groups.iter().flat_map(|groups| &groups.hosts);
            hosts
                .map(|host| Placement::of_host(monitor.name(), host))
                .collect()
        } else {
            let polled = monitor
                .state
                .read()
                .observation
                .as_ref()
                .and_then(|poll| poll.membership.clone());
            let membership = polled.or_else(|| monitor.membership());
            let members = membership.iter().flat_map(|membership| &membership.members);
            members
                .map(|member| Placement::of_member(monitor.name(), member))
                .collect()
        };
        ClusterPlacements {
            registration: monitor.registration(),
            seeds: monitor.client.seeds(),
            members,
        }
    }
}
