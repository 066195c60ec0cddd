//! Where the members of all clusters run, and what DNS reports about their hosts.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
    sync::Arc,
    time::Duration,
};

use futures::{StreamExt as _, stream};
use parking_lot::Mutex;
use quorate_domain::hosts::{ClusterPlacements, HostMap, Placement, ResolvedNames};
use quorate_driver_api::NameResolver;
use quorate_model::{ClusterName, HostAliases, normalize_host};
use tokio::time::{Instant, timeout};

use super::ClusterMonitor;
use crate::Monitor;

/// The age from which a request looks a name up again, and from which the background does.
const FRESH: Duration = Duration::from_secs(5);
const RECENT: Duration = Duration::from_secs(300);
const CHECK_EVERY: Duration = Duration::from_secs(10);
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(2);
const LOOKUPS_WITHIN: Duration = Duration::from_secs(3);
const LOOKUPS_AT_ONCE: usize = 32;

/// The last answers of DNS. A failed lookup keeps the answer before it, so that it splits no host.
pub(crate) struct HostAddresses {
    resolver: Option<Arc<dyn NameResolver>>,
    lookups: Mutex<BTreeMap<String, Lookup>>,
    /// Of all clusters, and when it was last compared with them.
    map: Mutex<Option<(Instant, Arc<HostMap>)>>,
}

#[derive(Default)]
struct Lookup {
    began: Option<Instant>,
    ended: Option<Instant>,
    addresses: Vec<IpAddr>,
}

impl HostAddresses {
    pub(crate) fn new(resolver: Option<Arc<dyn NameResolver>>) -> Self {
        Self {
            resolver,
            lookups: Mutex::default(),
            map: Mutex::default(),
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

    /// Empty if the lookup fails.
    async fn addresses_of(&self, name: &str) -> Vec<IpAddr> {
        if let Some(resolver) = &self.resolver {
            return resolver.addresses_of(name).await;
        }
        match tokio::net::lookup_host((name, 0)).await {
            Ok(found) => found.map(|address| address.ip()).collect(),
            Err(_) => Vec::new(),
        }
    }

    async fn look_up(&self, name: String) {
        self.lookups.lock().entry(name.clone()).or_default().began = Some(Instant::now());
        let found = timeout(LOOKUP_TIMEOUT, self.addresses_of(&name))
            .await
            .unwrap_or_default();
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
        let (clusters, resolved) = self.host_map_input(includes);
        HostMap::new(clusters, &self.host_aliases(), resolved)
    }

    /// The same for all clusters, for frequent readers. It is built again only after a change.
    pub(crate) fn shared_host_map(&self, max_age: Duration) -> Arc<HostMap> {
        let known = self.host_addresses.map.lock().clone();
        if let Some((at, map)) = &known
            && at.elapsed() < max_age
        {
            return Arc::clone(map);
        }
        let (clusters, resolved) = self.host_map_input(|_| true);
        let map = match known {
            Some((_, map)) if map.is_of(&clusters, &resolved) => map,
            _ => Arc::new(HostMap::new(clusters, &self.host_aliases(), resolved)),
        };
        *self.host_addresses.map.lock() = Some((Instant::now(), Arc::clone(&map)));
        map
    }

    fn host_map_input(
        &self,
        includes: impl Fn(&ClusterName) -> bool,
    ) -> (Vec<ClusterPlacements>, ResolvedNames) {
        let clusters = self
            .clusters
            .values()
            .filter(|monitor| includes(monitor.name()))
            .map(|monitor| self.placements(&monitor))
            .collect();
        let resolved = {
            let lookups = self.host_addresses.lookups.lock();
            lookups
                .iter()
                .filter(|(_, lookup)| !lookup.addresses.is_empty())
                .map(|(name, lookup)| (name.clone(), lookup.addresses.clone()))
                .collect()
        };
        (clusters, resolved)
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
            if !monitor.registration().kind.is_simulated() {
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
            view.groups
                .iter()
                .flat_map(|groups| &groups.hosts)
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
            membership
                .iter()
                .flat_map(|membership| &membership.members)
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
