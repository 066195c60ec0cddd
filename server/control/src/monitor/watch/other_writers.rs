//! What bypasses the slot of a cluster: changes from outside, and a second name in this Quorate.

use std::{
    collections::BTreeMap,
    sync::{Arc, Weak},
    time::Duration,
};

use parking_lot::Mutex;
use quorate_domain::{
    identity::{ClusterIdentity, KnownIdentities},
    outside_change,
    outside_change::SETTLE_MS,
};
use quorate_model::{Action, Membership, Observation, Timestamp};
use tokio::time::Instant;

use super::ClusterMonitor;

/// The identities of all clusters, and of the groups with each name.
pub(crate) type Identities = Mutex<BTreeMap<Option<String>, KnownIdentities>>;

#[derive(Default)]
pub(super) struct OutsideChanges {
    requested: Mutex<Vec<Weak<Action>>>,
    last_seen: Mutex<Option<Instant>>,
}

impl ClusterMonitor {
    /// The effect of `action` counts as Quorate's own until the result is dropped.
    #[must_use]
    pub(crate) fn claim_effect(&self, action: &Action) -> Arc<Action> {
        let claim = Arc::new(action.clone());
        let mut requested = self.outside_changes.requested.lock();
        requested.retain(|claim| claim.strong_count() > 0);
        requested.push(Arc::downgrade(&claim));
        claim
    }

    /// Returns whether the difference between two memberships comes from outside.
    pub(super) fn record_outside_change(&self, before: &Membership, after: &Membership) -> bool {
        let requested: Vec<Action> = {
            let requested = self.outside_changes.requested.lock();
            requested
                .iter()
                .filter_map(Weak::upgrade)
                .map(Arc::unwrap_or_clone)
                .collect()
        };
        let kind = self.registration().kind;
        let is_outside = outside_change::has_occurred(kind, before, after, &requested);
        if is_outside {
            *self.outside_changes.last_seen.lock() = Some(Instant::now());
        }
        is_outside
    }

    /// When the last change from outside has settled; `None` if it has.
    pub(crate) fn unsettled_until(&self) -> Option<Instant> {
        let seen = (*self.outside_changes.last_seen.lock())?;
        Some(seen + Duration::from_millis(SETTLE_MS)).filter(|until| *until > Instant::now())
    }

    /// Compares the cluster of a poll with those of the other names. Precedes its assessment.
    pub(super) fn compare_identity(
        &self,
        identities: &Identities,
        observation: &Observation,
        began_at: Timestamp,
        ended_at: Timestamp,
    ) {
        let cluster_id = self.client.cluster_id();
        let identity = ClusterIdentity::of(
            &self.state.read(),
            observation,
            cluster_id,
            began_at,
            ended_at,
        );
        let Some(identity) = identity else {
            return;
        };
        let others = {
            let mut identities = identities.lock();
            let known = identities.entry(self.group.clone()).or_default();
            known.record(self.name(), identity);
            known.other_names(self.name())
        };
        let memory = &mut self.state.write().memory;
        // The issue leaves the names out, because its readers may not see those clusters.
        if !others.is_empty() && !memory.has_other_name {
            tracing::warn!(cluster = %self.key(), ?others, "the cluster is registered under several names");
        }
        memory.has_other_name = !others.is_empty();
    }
}
