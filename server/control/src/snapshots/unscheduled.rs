//! Advice for clusters without a schedule.

use quorate_model::{ClusterName, NextStep, capability::keeps_snapshots};

use crate::{Operator, Snapshots};

impl Snapshots {
    /// The first visible cluster that needs a schedule, and how to add it. With `only`, no other cluster counts.
    #[must_use]
    pub fn first_unscheduled(
        &self,
        operator: &Operator,
        only: Option<&str>,
    ) -> Option<(ClusterName, NextStep)> {
        let settings = self.settings.get();
        let clusters = self.monitor.visible_clusters(operator);
        let mut clusters =
            clusters.filter(|cluster| only.is_none_or(|name| cluster.name().as_str() == name));
        clusters.find_map(|cluster| {
            let registration = cluster.registration();
            let facts = settings.readiness_facts(cluster.scope().get(), self.local.needs_storage());
            let state = cluster.state.read();
            let capabilities = state
                .observation
                .as_ref()
                .map(|poll| poll.capabilities.as_slice());
            let is_needed = !facts.has_schedule
                && !keeps_snapshots(registration.kind, capabilities.unwrap_or_default());
            is_needed.then(|| (cluster.name().clone(), facts.schedule_step(&registration)))
        })
    }
}
