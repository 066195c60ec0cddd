//! Applies a new configuration while Quorate runs: all of it or nothing, and after its audit entry.
//!
//! A cluster that keeps its driver keeps its monitor, so nothing that runs on it notices more than the new
//! settings. A cluster with another driver is redirected: it starts again from its saved state.

use std::{collections::BTreeMap, fmt, sync::Arc};

use quorate_audit_log::Draft;
use quorate_domain::text::listed;
use quorate_model::{
    ClusterName, PlanState,
    audit::{AuditAction, Outcome},
};
use quorate_object_storage::StorageSettings;
use serde::{Deserialize, Serialize};
use serde_json::json;
use tokio::sync::OwnedRwLockWriteGuard;

use crate::{
    ApprovalPolicy, ClusterSetup, Control, ControlError, DefragmentSchedule, NotificationReceiver,
    Result, SnapshotLimits, SnapshotSchedule,
    monitor::{
        ClusterMonitor, clusters, issues::ReloadStatus, store::SavedClusterState,
        watch::CheckedSetup,
    },
};

/// The part of the configuration that applies without a restart.
pub struct Reload {
    pub clusters: Vec<ClusterSetup>,
    pub approvals: ApprovalPolicy,
    pub storage: Vec<StorageSettings>,
    pub schedules: Vec<SnapshotSchedule>,
    pub snapshots: SnapshotLimits,
    pub defragmentation: Vec<DefragmentSchedule>,
    pub receivers: Vec<Arc<dyn NotificationReceiver>>,
    /// Start of the digest of the whole configuration.
    pub version: String,
    /// What differs from the last configuration, for the audit log and the user.
    pub summary: Reloaded,
}

impl Control {
    /// Applies a configuration. Calls must not overlap, and must run to their end.
    ///
    /// # Errors
    /// `WrongState` if it removes or redirects a cluster with open work, or may give a read-only one with open
    /// work a second name; `Invalid`, `Store`, `AuditUnavailable`. Nothing has changed then, and the caller
    /// reports that with [`Control::reject_configuration`].
    pub async fn reload(&self, reload: Reload) -> Result<()> {
        let setups = clusters::check(reload.clusters, self.read_only)?;
        let by_name: BTreeMap<_, _> = setups
            .iter()
            .map(|setup| (&setup.registration.name, setup))
            .collect();
        let is_kept = |monitor: &ClusterMonitor| {
            let setup = by_name.get(monitor.name());
            setup.is_some_and(|setup| monitor.has_driver_of(setup))
        };
        let leaving = self.monitor.clusters.values();
        let leaving: Vec<_> = leaving.filter(|monitor| !is_kept(monitor)).collect();
        let _no_requests = leaving
            .iter()
            .map(|monitor| {
                self.require_idle(monitor)
                    .map_err(|work| cannot_leave(monitor, &work))
            })
            .collect::<Result<Vec<_>>>()?;
        let mut kept = Vec::new();
        let mut arriving = Vec::new();
        for setup in setups {
            let name = &setup.registration.name;
            match self.monitor.clusters.get(name) {
                Some(monitor) if monitor.has_driver_of(&setup) => kept.push((monitor, setup)),
                _ => {
                    let saved = self.monitor.cluster_table.state(name).await?;
                    arriving.push((setup, saved));
                }
            }
        }
        let _no_requests_either = self.require_no_takeover(&kept, &arriving)?;

        let mut entry = Draft::console(
            AuditAction::ConfigurationReloaded,
            reload.summary.to_string(),
        );
        entry.outcome = Some(Outcome::Succeeded);
        entry.sent = json!({"configuration": reload.version, "changes": reload.summary});
        self.core.log.append(entry).await?;

        // The rules first: no new cluster may be changed without its approvals, or saved without its keys.
        self.changes.approvals.policy.set(reload.approvals);
        self.snapshots.set_limits(reload.snapshots);
        self.snapshots.set_plan(reload.storage, reload.schedules);
        self.plans.defragmentation.set(reload.defragmentation);
        for (monitor, setup) in kept {
            if !monitor.has_settings_of(&setup) {
                self.monitor.reconfigure(&monitor, &setup);
            }
        }
        self.exchange_clusters(&leaving, arriving).await;
        self.notifications.set_receivers(reload.receivers).await;
        self.policies.follow_configuration().await;
        self.snapshots.follow_configuration().await;
        *self.monitor.reload_status.lock() = ReloadStatus {
            rejected: None,
            needs_restart: reload.summary.needs_restart,
        };
        self.core.tick();
        Ok(())
    }

    /// Records that the configuration files were not applied, and why. This is an issue until a reload
    /// succeeds.
    pub async fn reject_configuration(&self, why: &str) {
        let text = format!("The configuration was not reloaded: {why}");
        let mut entry = Draft::console(AuditAction::ConfigurationReloaded, text);
        entry.outcome = Some(Outcome::Refused);
        self.core.refused(entry).await;
        self.monitor.reload_status.lock().rejected = Some(why.to_owned());
        self.core.tick();
    }

    /// A read-only cluster is not compared with other names. So while it has open work, no name may begin to
    /// allow changes: it could be the same cluster, and would know nothing of that work.
    fn require_no_takeover(
        &self,
        kept: &[(Arc<ClusterMonitor>, CheckedSetup)],
        arriving: &[(CheckedSetup, SavedClusterState)],
    ) -> Result<Vec<OwnedRwLockWriteGuard<()>>> {
        let were_read_only = kept
            .iter()
            .filter(|(monitor, _)| monitor.registration().read_only);
        let mut candidates = arriving
            .iter()
            .map(|(setup, _)| setup)
            .chain(were_read_only.map(|(_, setup)| setup));
        let Some(writable) = candidates.find(|setup| !setup.registration.read_only) else {
            return Ok(Vec::new());
        };
        let require_idle = |monitor: &ClusterMonitor| {
            self.require_idle(monitor).map_err(|work| ControlError::WrongState {
                what: format!(
                    "cluster {} cannot begin to allow changes while {work} is open on the read-only cluster {}, which may be the same one",
                    writable.registration.name,
                    monitor.name()
                ),
                hint: "Wait for its end or cancel it, or set `read_only` for both.",
            })
        };
        let read_only = kept
            .iter()
            .filter(|(_, setup)| setup.registration.read_only);
        read_only
            .map(|(monitor, _)| require_idle(monitor))
            .collect()
    }

    /// Requires that no work is open on the cluster, and keeps it so until the result is dropped. The error
    /// names the work.
    fn require_idle(
        &self,
        monitor: &ClusterMonitor,
    ) -> std::result::Result<OwnedRwLockWriteGuard<()>, String> {
        let name = monitor.name();
        // The first check spares the open work a moment without leases.
        let mut work = self.open_work(name);
        if work.is_none()
            && let Some(no_requests) = monitor.refuse_leases()
        {
            work = self.open_work(name);
            if work.is_none() {
                return Ok(no_requests);
            }
        }
        Err(work.unwrap_or_else(|| "a request for a change".to_owned()))
    }

    /// A proposal does not count: its policy withdraws it.
    fn open_work(&self, cluster: &ClusterName) -> Option<String> {
        let mut plans = self.plans.all_open().into_iter();
        let plan = plans.find(|plan| plan.cluster == *cluster && plan.state != PlanState::Proposed);
        let maintenance = || {
            let mut open = self.maintenance.all_open().into_iter();
            open.find(|maintenance| {
                maintenance
                    .members
                    .iter()
                    .any(|member| member.cluster == *cluster)
            })
        };
        let change = || self.changes.cache.open(|name| name == cluster).pop();
        plan.map(|plan| format!("the plan \"{}\" ({})", plan.title, plan.id))
            .or_else(|| {
                maintenance().map(|maintenance| format!("the maintenance {}", maintenance.id))
            })
            .or_else(|| change().map(|change| format!("the change {}", change.id)))
    }

    async fn exchange_clusters(
        &self,
        leaving: &[Arc<ClusterMonitor>],
        arriving: Vec<(CheckedSetup, SavedClusterState)>,
    ) {
        let service = &self.monitor;
        for monitor in leaving {
            let name = monitor.name();
            self.policies.end(name).await;
            service.stop_polling(monitor).await;
            if arriving
                .iter()
                .any(|(setup, _)| setup.registration.name == *name)
            {
                self.notifications.expect_issues_again()
            } else {
                service.remove(name)
            }
        }
        for (setup, earlier) in arriving {
            // The former monitor of a redirected cluster has saved its last poll since then.
            let saved = service.cluster_table.state(&setup.registration.name).await;
            let monitor = setup.into_monitor(saved.unwrap_or(earlier));
            if let Err(error) = service.events.open(monitor.name()).await {
                tracing::warn!(%error, cluster = %monitor.name(), "cannot read the activity of a cluster");
            }
            service.clusters.insert(Arc::clone(&monitor));
            self.blocks.show_in(&monitor);
            self.maintenance.show_in(&monitor);
            service.start_polling(&monitor);
        }
    }
}

fn cannot_leave(monitor: &ClusterMonitor, work: &str) -> ControlError {
    let name = monitor.name();
    ControlError::WrongState {
        what: format!("cluster {name} cannot be removed or redirected while {work} is open"),
        hint: "Wait for its end or cancel it, or keep the cluster's kind and addresses.",
    }
}

/// The difference between two configurations, without any values.
/// An item is a named block (`cluster blue`) or a section.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reloaded {
    pub added: Vec<String>,
    pub changed: Vec<String>,
    pub removed: Vec<String>,
    /// The keys that differ from those at the start, and that only a restart applies.
    pub needs_restart: Vec<String>,
}

impl fmt::Display for Reloaded {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str("Reloaded the configuration.")?;
        let parts = [
            ("Added", &self.added),
            ("Changed", &self.changed),
            ("Removed", &self.removed),
            ("Restart Quorate to apply", &self.needs_restart),
        ];
        let mut parts = parts
            .iter()
            .filter(|(_, items)| !items.is_empty())
            .peekable();
        if parts.peek().is_none() {
            return out.write_str(" No key has changed.");
        }
        parts.try_for_each(|(verb, items)| write!(out, " {verb} {}.", listed(items)))
    }
}
