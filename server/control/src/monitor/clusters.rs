//! Clusters as configured: who may see them, where new members may run, and how they come and go while
//! Quorate runs.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use parking_lot::RwLock;
use quorate_domain::{permission::allows, readiness::JoinFacts};
use quorate_driver_api::Driver;
use quorate_model::{
    Action, ClusterName, ClusterView, Permission, Registration, audit::AuditAction,
};
use tokio::sync::{OwnedRwLockReadGuard, OwnedRwLockWriteGuard};

use super::{
    ClusterMonitor,
    cluster_client::ClusterClient,
    cluster_metrics,
    join_rules::{Address, JoinRule, correction, facts, peer_url_instead},
    store::{ClusterTable, SavedClusterState},
    watch,
    watch::{CheckedSetup, ClusterScope},
};
use crate::{ControlError, Database, Monitor, Operator, PollIntervals, Result, base::list::List};

/// A cluster to monitor: its configuration and its driver.
pub struct ClusterSetup {
    pub registration: Registration,
    pub driver: Arc<dyn Driver>,
    /// As configured. The saved addresses of a cluster are valid only for the same seeds.
    pub seeds: Vec<String>,
    /// Where new members may run: `https://10.20.0.0/16:8200` or an exact address.
    pub join_allowed: Vec<String>,
    pub polling: PollIntervals,
}

/// `read_only` applies to all clusters.
pub(crate) fn check(setups: Vec<ClusterSetup>, read_only: bool) -> Result<Vec<CheckedSetup>> {
    let mut names = BTreeSet::new();
    let check = |setup: ClusterSetup| {
        let mut registration = setup.registration;
        registration.read_only |= read_only;
        let name = &registration.name;
        if !names.insert(name.clone()) {
            return Err(ControlError::invalid(
                format!("two clusters are named {name}"),
                "Give each cluster a unique name.",
            ));
        }
        let rules = setup.join_allowed.iter().map(|text| join_rule(name, text));
        Ok(CheckedSetup {
            join_allowed: rules.collect::<Result<_>>()?,
            registration,
            driver: setup.driver,
            seeds: setup.seeds,
            polling: setup.polling,
        })
    };
    setups.into_iter().map(check).collect()
}

impl CheckedSetup {
    pub(crate) fn into_monitor(self, saved: SavedClusterState) -> Arc<ClusterMonitor> {
        let client = ClusterClient::new(self.driver).with_seeds(self.seeds);
        let rules = self.join_allowed;
        let monitor = ClusterMonitor::new(self.registration, client, rules, self.polling, saved);
        Arc::new(monitor)
    }
}

/// All configured clusters, with their saved state.
pub(crate) async fn load_monitors(
    setups: Vec<ClusterSetup>,
    read_only: bool,
    table: &ClusterTable,
) -> Result<Registry> {
    let clusters = Registry::default();
    for setup in check(setups, read_only)? {
        let saved = table.state(&setup.registration.name).await?;
        clusters.insert(setup.into_monitor(saved));
    }
    Ok(clusters)
}

fn join_rule(cluster: &ClusterName, text: &str) -> Result<JoinRule> {
    JoinRule::parse(text).ok_or_else(|| {
        ControlError::invalid(
            format!("join_allowed of {cluster} contains `{text}`, which is not a valid address"),
            "Use a network like https://10.20.0.0/16:8200, or one exact address.",
        )
    })
}

impl ClusterMonitor {
    fn is_visible(&self, operator: &Operator) -> bool {
        allows(&operator.grants, Permission::View, Some(self.scope().get()))
    }

    /// Checks that the configuration allows the new member's address.
    pub(crate) fn may_join(&self, action: &Action) -> Result<()> {
        match action {
            Action::AddLearner { address, .. } => self.may_join_at(address),
            _ => Ok(()),
        }
    }

    pub(crate) fn join_facts(&self, view: &ClusterView) -> JoinFacts {
        facts(
            &self.join_allowed.get(),
            self.state.read().observation.as_ref(),
            view,
        )
    }

    pub(crate) fn may_join_at(&self, address: &str) -> Result<()> {
        let rules = &self.join_allowed.get();
        let allows = |address| rules.iter().any(|rule| rule.allows(&address));
        if Address::parse(address).is_some_and(allows) {
            return Ok(());
        }
        let members = self
            .membership()
            .map(|membership| membership.members)
            .unwrap_or_default();
        let wrong_port = peer_url_instead(address, self.registration().kind, &members);
        Err(ControlError::AddressNotAllowed {
            address: address.to_owned(),
            hint: wrong_port.unwrap_or_else(|| correction(address, rules)),
        })
    }
}

impl Monitor {
    pub(crate) fn scope(&self, cluster: &ClusterName) -> ClusterScope {
        let monitor = self.clusters.get(cluster);
        monitor.map_or_else(
            || ClusterScope::Unregistered(cluster.clone()),
            |monitor| monitor.scope(),
        )
    }

    /// Requires that `operator` has this permission on the cluster, or on all clusters for `None`.
    ///
    /// # Errors
    /// `NotAllowed`, which is audited; `Store`.
    pub async fn require_permission(
        &self,
        operator: &Operator,
        permission: Permission,
        cluster: Option<&ClusterName>,
        action: AuditAction,
    ) -> Result<()> {
        let scope = cluster.map(|name| self.scope(name));
        self.access
            .require_permission(
                operator,
                permission,
                scope.as_ref().map(ClusterScope::get),
                action,
            )
            .await
    }

    /// Also for clusters that are no longer registered, and so have no tags.
    pub(crate) fn sees(&self, operator: &Operator, cluster: &ClusterName) -> bool {
        allows(
            &operator.grants,
            Permission::View,
            Some(self.scope(cluster).get()),
        )
    }

    /// The clusters whose items of `list` `operator` gets: `only` this one, or all visible ones.
    ///
    /// # Errors
    /// `NotFound` also if `operator` may not see `only`; `Store`.
    pub(crate) async fn listed_clusters(
        &self,
        operator: &Operator,
        only: Option<&str>,
        list: &List,
        database: &Database,
    ) -> Result<Vec<ClusterName>> {
        match only {
            Some(name) => Ok(vec![self.visible(operator, name)?.name().clone()]),
            None => {
                list.clusters(database, |name| self.sees(operator, name))
                    .await
            }
        }
    }

    pub(crate) fn visible_clusters(
        &self,
        operator: &Operator,
    ) -> impl Iterator<Item = Arc<ClusterMonitor>> {
        self.clusters
            .values()
            .filter(move |monitor| monitor.is_visible(operator))
    }

    /// The cluster of this name, if `operator` may see it.
    pub(crate) fn visible(&self, operator: &Operator, name: &str) -> Result<Arc<ClusterMonitor>> {
        let monitor = self.clusters.get(&ClusterName::from(name));
        monitor
            .filter(|monitor| monitor.is_visible(operator))
            .ok_or_else(|| ControlError::not_found("cluster", name))
    }
}

/// All configured clusters, by name.
#[derive(Default)]
pub(crate) struct Registry(RwLock<BTreeMap<ClusterName, Arc<ClusterMonitor>>>);

/// While a request holds it, no reload removes or redirects the cluster.
pub(crate) type ClusterLease = OwnedRwLockReadGuard<()>;

impl Registry {
    pub(crate) fn get(&self, name: &ClusterName) -> Option<Arc<ClusterMonitor>> {
        self.0.read().get(name).cloned()
    }

    pub(crate) fn values(&self) -> std::vec::IntoIter<Arc<ClusterMonitor>> {
        let monitors: Vec<_> = self.0.read().values().cloned().collect();
        monitors.into_iter()
    }

    pub(crate) fn insert(&self, monitor: Arc<ClusterMonitor>) {
        self.0.write().insert(monitor.name().clone(), monitor);
    }

    /// For a request that may open a change, a plan or a maintenance: from before its checks until the work
    /// is open. `None` if there is no such cluster, which the request reports itself.
    ///
    /// # Errors
    /// `WrongState` while a reload removes or redirects the cluster.
    pub(crate) fn lease(&self, name: &ClusterName) -> Result<Option<ClusterLease>> {
        let Some(monitor) = self.get(name) else {
            return Ok(None);
        };
        match Arc::clone(&monitor.leases).try_read_owned() {
            Ok(lease) if !monitor.evicted.is_cancelled() => Ok(Some(lease)),
            _ => Err(ControlError::WrongState {
                what: "Quorate is reloading the configuration of this cluster".to_owned(),
                hint: "Nothing was changed. Try again.",
            }),
        }
    }
}

impl ClusterMonitor {
    /// Refuses new leases until the result is dropped; `None` if a request has one.
    pub(crate) fn refuse_leases(&self) -> Option<OwnedRwLockWriteGuard<()>> {
        Arc::clone(&self.leases).try_write_owned().ok()
    }
}

impl Monitor {
    pub(crate) fn start_polling(&self, monitor: &Arc<ClusterMonitor>) {
        let polling = watch::run(self.clone(), Arc::clone(monitor));
        self.core.loops.spawn(monitor.polling.track_future(polling));
    }

    /// Returns when the last state of the cluster is saved.
    pub(crate) async fn stop_polling(&self, monitor: &ClusterMonitor) {
        monitor.evicted.cancel();
        monitor.groups.evict_all();
        monitor.polling.close();
        monitor.polling.wait().await;
        self.forget_identity(monitor);
    }

    /// The store keeps what is known of the cluster, in case it returns.
    pub(crate) fn remove(&self, name: &ClusterName) {
        self.clusters.0.write().remove(name);
        self.events.close(name);
    }

    /// Gives a cluster other settings. Its polls, its state and its open work continue.
    pub(crate) fn reconfigure(&self, monitor: &ClusterMonitor, setup: &CheckedSetup) {
        let before = monitor.registration();
        monitor.reconfigure(setup);
        // A name that cannot change the cluster records no identity, so its last one would stay.
        if setup.registration.read_only && !before.read_only {
            self.forget_identity(monitor);
        }
        if setup.registration.policy.is_none() && before.policy.is_some() {
            cluster_metrics::clear_policy(monitor.name());
        }
    }

    fn forget_identity(&self, monitor: &ClusterMonitor) {
        for known in self.identities.lock().values_mut() {
            known.forget(monitor.name());
        }
        monitor.state.write().memory.has_other_name = false;
    }
}
