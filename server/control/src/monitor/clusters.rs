//! Clusters as configured: who may see them, and where new members may run.

use std::{collections::BTreeSet, sync::Arc};

use quorate_domain::permission::allows;
use quorate_drivers::Driver;
use quorate_model::{Action, ClusterName, Permission, Registration};

use super::{
    ClusterMonitor,
    cluster_client::ClusterClient,
    join_rules::{Address, JoinRule, correction, peer_url_instead},
    registry::Registry,
    store::{ClusterTable, SavedClusterState},
};
use crate::{
    ControlError, Database, Monitor, Operator, PollIntervals, Result, auth::Scope, base::list::List,
};

/// A cluster to monitor: its configuration and its driver.
pub struct ClusterSetup {
    pub registration: Registration,
    pub driver: Arc<dyn Driver>,
    /// Where new members may run: `https://10.20.0.0/16:8200` or an exact address.
    pub join_allowed: Vec<String>,
    pub polling: PollIntervals,
}

/// A valid [`ClusterSetup`].
pub(crate) struct CheckedSetup {
    pub(crate) registration: Registration,
    pub(super) driver: Arc<dyn Driver>,
    pub(super) join_allowed: Vec<JoinRule>,
    pub(super) polling: PollIntervals,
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
            polling: setup.polling,
        })
    };
    setups.into_iter().map(check).collect()
}

impl CheckedSetup {
    pub(crate) fn into_monitor(self, saved: SavedClusterState) -> Arc<ClusterMonitor> {
        let (client, rules) = (ClusterClient::new(self.driver), self.join_allowed);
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

/// A cluster's name and tags at one moment.
pub(crate) enum ClusterScope {
    Registered(Arc<Registration>),
    /// It has no tags.
    Unregistered(ClusterName),
}

impl ClusterScope {
    pub(crate) fn get(&self) -> Scope<'_> {
        match self {
            Self::Registered(registration) => (&registration.name, &registration.tags),
            Self::Unregistered(name) => (name, &[]),
        }
    }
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

    pub(crate) fn may_join_at(&self, address: &str) -> Result<()> {
        let rules = &self.join_allowed.get();
        let allows = |address| rules.iter().any(|rule| rule.allows(&address));
        if Address::parse(address).is_some_and(allows) {
            return Ok(());
        }
        let members = self.membership().map(|it| it.members).unwrap_or_default();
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
            |it| it.scope(),
        )
    }

    /// Requires that `operator` has this permission on the cluster, or on all clusters for `None`.
    ///
    /// # Errors
    /// `NotAllowed`, which is audited; `Store`.
    pub async fn require_permission(
        &self,
        operator: &Operator,
        (permission, cluster): (Permission, Option<&ClusterName>),
        action: &str,
    ) -> Result<()> {
        let scope = cluster.map(|name| self.scope(name));
        let needed = (permission, scope.as_ref().map(ClusterScope::get));
        self.access
            .require_permission(operator, needed, action)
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
        (list, database): (&List, &Database),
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
        let clusters = self.clusters.values();
        clusters.filter(move |monitor| monitor.is_visible(operator))
    }

    /// The cluster of this name, if `operator` may see it.
    pub(crate) fn visible(&self, operator: &Operator, name: &str) -> Result<Arc<ClusterMonitor>> {
        let monitor = self.clusters.get(&ClusterName::from(name));
        monitor
            .filter(|monitor| monitor.is_visible(operator))
            .ok_or_else(|| ControlError::not_found("cluster", name))
    }
}
