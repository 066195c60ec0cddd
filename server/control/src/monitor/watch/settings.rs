//! The settings of a monitored cluster, which a reload may change.

use std::sync::Arc;

use quorate_model::{ClusterName, Registration};

use super::ClusterMonitor;
use crate::monitor::clusters::{CheckedSetup, ClusterScope};

impl ClusterMonitor {
    pub(crate) fn name(&self) -> &ClusterName {
        &self.name
    }

    pub(crate) fn registration(&self) -> Arc<Registration> {
        self.registration.get()
    }

    /// Name and tags, which grants refer to.
    pub(crate) fn scope(&self) -> ClusterScope {
        ClusterScope::Registered(self.registration())
    }

    /// Whether `setup` describes the cluster at the same addresses.
    pub(crate) fn has_driver_of(&self, setup: &CheckedSetup) -> bool {
        self.client.uses(&setup.driver)
    }

    pub(crate) fn has_settings_of(&self, setup: &CheckedSetup) -> bool {
        *self.registration() == setup.registration
            && *self.join_allowed.get() == setup.join_allowed
            && self.intervals() == setup.polling
    }

    pub(crate) fn reconfigure(&self, setup: &CheckedSetup) {
        // Under the lock of the groups, so that a new one misses nothing.
        let groups = self.groups.monitors.lock();
        for monitor in groups.values().map(Arc::as_ref).chain([self]) {
            let mut registration = setup.registration.clone();
            registration.policy.take_if(|_| monitor.group.is_some());
            monitor.state.write().registration = registration.clone();
            monitor.registration.set(registration);
            monitor.join_allowed.set(setup.join_allowed.clone());
            monitor.schedule.lock().intervals = setup.polling;
            monitor.poll_request.notify_one();
            monitor.tick();
        }
    }
}
