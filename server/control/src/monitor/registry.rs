//! The clusters that are monitored now, and how they come and go while Quorate runs.

use std::{collections::BTreeMap, sync::Arc};

use parking_lot::RwLock;
use quorate_model::ClusterName;
use tokio::sync::{OwnedRwLockReadGuard, OwnedRwLockWriteGuard};

use super::{ClusterMonitor, cluster_metrics, clusters::CheckedSetup, watch};
use crate::{ControlError, Monitor, Result};

/// All configured clusters, by name.
#[derive(Default)]
pub(crate) struct Registry(RwLock<BTreeMap<ClusterName, Arc<ClusterMonitor>>>);

/// While a request holds it, no reload removes or redirects the cluster.
pub(crate) type Lease = OwnedRwLockReadGuard<()>;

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
    pub(crate) fn lease(&self, name: &ClusterName) -> Result<Option<Lease>> {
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
