//! Scheduled snapshots: their status, and what users do with schedules. `background` runs them.

use std::{collections::BTreeSet, sync::Arc};

use parking_lot::Mutex;
use quorate_audit_log::Draft;
use quorate_model::{
    Action, Change, ChangeId, ClusterName, Permission, ScheduleStatus, ScheduledCluster, Verb,
};
use serde::Serialize;

use super::{ScheduleState, SnapshotSettings, store::ScheduleTable};
use crate::{
    ChangeParameters, Changes, ControlError, Operator, Result, SnapshotSchedule, Snapshots,
    changes::actions::request::optional_reason, monitor::ClusterMonitor,
};

mod background;

pub(crate) use background::{run, schedule_of, schedule_operator};

#[derive(Clone)]
pub struct Schedules {
    pub(crate) changes: Changes,
    pub(crate) snapshots: Snapshots,
    pub(crate) table: ScheduleTable,
    /// Held while a state is saved, so that an older one never replaces it.
    pub(crate) saving: Arc<tokio::sync::Mutex<()>>,
    /// Clusters with a running snapshot of a schedule.
    pub(crate) running: Arc<Mutex<BTreeSet<ClusterName>>>,
}

/// A snapshot that a user started through a schedule.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct StartedRun {
    pub cluster: ClusterName,
    pub change: Option<ChangeId>,
    /// Why it was not started.
    pub error: Option<String>,
}

impl Schedules {
    fn plan(&self) -> Arc<SnapshotSettings> {
        self.snapshots.plan.get()
    }

    fn clusters<'a>(
        &'a self,
        schedule: &'a SnapshotSchedule,
    ) -> impl Iterator<Item = Arc<ClusterMonitor>> {
        let clusters = self.changes.monitor.clusters.values();
        clusters.filter(|monitor| covers(schedule, monitor))
    }

    /// The clusters of a schedule that `operator` may see.
    fn visible<'a>(
        &'a self,
        operator: &'a Operator,
        schedule: &'a SnapshotSchedule,
    ) -> impl Iterator<Item = Arc<ClusterMonitor>> {
        let visible = self.changes.monitor.visible_clusters(operator);
        visible.filter(|monitor| covers(schedule, monitor))
    }

    /// The schedules with clusters that `operator` may see.
    ///
    /// # Errors
    /// `Store`.
    pub async fn list(&self, operator: &Operator) -> Result<Vec<ScheduleStatus>> {
        let mut list = Vec::new();
        for schedule in &self.plan().schedules {
            let state = self.plan().states.lock().get(&schedule.name).cloned();
            let state = state.unwrap_or_default();
            let mut clusters = Vec::new();
            for monitor in self.visible(operator, schedule) {
                let name = monitor.name().clone();
                let progress = state.progress.get(&name);
                let failed = progress.and_then(|progress| progress.failed.as_ref());
                let summaries = self.snapshots.summaries.lock();
                let summary = summaries.get(&name);
                let to_delete = summary.and_then(|it| it.to_delete.get(&schedule.name));
                clusters.push(ScheduledCluster {
                    error: failed.map(|failed| failed.error.clone()),
                    to_delete: to_delete.cloned().unwrap_or_default(),
                    name,
                });
            }
            if clusters.is_empty() {
                continue;
            }
            let next = schedule.timing.next(self.changes.core.now());
            list.push(ScheduleStatus {
                name: schedule.name.clone(),
                cron: schedule.timing.cron().to_owned(),
                time_zone: schedule.timing.time_zone().to_owned(),
                jitter_ms: schedule.timing.jitter_ms(),
                tags: schedule.selector.tags.clone(),
                clusters,
                storage: schedule.storage.clone(),
                encrypted: self
                    .clusters(schedule)
                    .all(|it| !self.plan().encrypt_to(it.scope().get()).is_empty()),
                keep: schedule.keep,
                alert_after_ms: schedule.alert_after_ms,
                restore_test_within_ms: schedule.restore_test_within_ms,
                paused: state.is_paused,
                next: next.filter(|_| !state.is_paused),
            });
        }
        Ok(list)
    }

    /// Takes snapshots of all clusters of a schedule that `operator` may see now, as changes of
    /// `operator`.
    ///
    /// # Errors
    /// `NotFound`. Why a single snapshot was not started is in its result.
    pub async fn start(
        &self,
        operator: &Operator,
        name: &str,
        reason: &str,
    ) -> Result<Vec<StartedRun>> {
        let (schedules, operator) = (self.clone(), operator.clone());
        let (name, reason) = (name.to_owned(), reason.to_owned());
        // A caller that disconnects must not leave the run half started.
        let run = async move { schedules.start_all(&operator, &name, &reason).await };
        let doing = "starting the snapshots of a schedule";
        let started = tokio::spawn(run).await;
        started.unwrap_or(Err(ControlError::Internal { doing }))
    }

    async fn start_all(
        &self,
        operator: &Operator,
        name: &str,
        reason: &str,
    ) -> Result<Vec<StartedRun>> {
        let schedule = &self.find(operator, name)?;
        let mut runs = Vec::new();
        for monitor in self.visible(operator, schedule) {
            let started = self.submit(operator, schedule, &monitor, reason).await;
            let (change, error) = match started {
                Ok(change) => (Some(change.id), None),
                Err(error) => (None, Some(error.problem().title)),
            };
            runs.push(StartedRun {
                cluster: monitor.name().clone(),
                change,
                error,
            });
        }
        Ok(runs)
    }

    /// Pauses or resumes a schedule. Missed runs are made up for after a pause.
    ///
    /// # Errors
    /// `NotFound`, `NotAllowed` unless `operator` may take snapshots of all its clusters,
    /// `Invalid` for a bad reason, `AuditUnavailable`, `Store`.
    pub async fn set_paused(
        &self,
        operator: &Operator,
        name: &str,
        is_paused: bool,
        reason: &str,
    ) -> Result<()> {
        let (action, done) = if is_paused {
            ("schedule_paused", "Paused")
        } else {
            ("schedule_resumed", "Resumed")
        };
        let schedule = &self.find(operator, name)?;
        let permission = Permission::Act(Verb::Snapshot);
        for monitor in self.clusters(schedule) {
            let needed = (permission, Some(monitor.name()));
            self.changes
                .monitor
                .require_permission(operator, needed, action)
                .await?;
        }
        let text = format!("{done} the snapshot schedule {name}.");
        let mut draft = Draft::access(operator, action, text);
        draft.reason = optional_reason(reason)?;
        let (schedules, name) = (self.clone(), name.to_owned());
        let act = async move {
            let edit = |state: &mut ScheduleState| state.is_paused = is_paused;
            schedules.edit(&name, edit).await
        };
        self.changes.core.recorded(draft, act).await?;
        for monitor in self.clusters(schedule) {
            self.snapshots.update_status(&monitor).await?;
        }
        Ok(())
    }

    fn find(&self, operator: &Operator, name: &str) -> Result<SnapshotSchedule> {
        let plan = self.plan();
        let found = plan.schedules.iter().find(|schedule| {
            schedule.name == name && self.visible(operator, schedule).next().is_some()
        });
        found
            .cloned()
            .ok_or_else(|| ControlError::not_found("schedule", name))
    }

    async fn edit(&self, name: &str, edit: impl FnOnce(&mut ScheduleState)) -> Result<()> {
        let _one = self.saving.lock().await;
        let state = {
            let plan = self.plan();
            let mut states = plan.states.lock();
            let state = states.entry(name.to_owned()).or_default();
            edit(state);
            state.clone()
        };
        self.changes.core.tick();
        self.table.save(name, &state).await
    }

    async fn submit(
        &self,
        operator: &Operator,
        schedule: &SnapshotSchedule,
        monitor: &ClusterMonitor,
        reason: &str,
    ) -> Result<Change> {
        let (changes, cluster) = (&self.changes, monitor.name().as_str());
        let preview = changes.preview(operator, cluster, &Action::Snapshot);
        let preview = preview.await?;
        let request = ChangeParameters {
            fingerprint: Some(preview.fingerprint),
            reason: reason.to_owned(),
            storage: (!monitor.keeps_snapshots()).then(|| schedule.storage.clone()),
            ..ChangeParameters::default()
        };
        changes
            .submit(operator, cluster, &Action::Snapshot, &request)
            .await
    }
}

/// A program with many groups has a snapshot of its own only if it can be downloaded.
fn covers(schedule: &SnapshotSchedule, monitor: &ClusterMonitor) -> bool {
    let has_snapshots = || monitor.client.groups().is_none() || !monitor.keeps_snapshots();
    schedule.covers(monitor.scope().get()) && has_snapshots()
}
