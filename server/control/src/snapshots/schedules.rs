//! Scheduled snapshots: their status, what users do with schedules, and the loop that starts due runs, one at a
//! time per cluster.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use parking_lot::Mutex;
use quorate_audit_log::Draft;
use quorate_domain::snapshots::reason_to_wait;
use quorate_model::{
    AccessRole, Action, Actor, AuthMethod, Change, ChangeId, ChangeState, ClusterName, Permission,
    ScheduleStatus, ScheduledCluster, Source, StartedRun, Timestamp, Verb, audit::AuditAction,
};
use quorate_schedule::{ScheduleFailure, ScheduleProgress};

use super::{ScheduleState, SnapshotSettings, store::ScheduleTable};
use crate::{
    ChangeParameters, Changes, ControlError, Operator, Result, SnapshotSchedule, Snapshots,
    changes::actions::request::optional_reason, monitor::ClusterMonitor,
};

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

impl Schedules {
    fn settings(&self) -> Arc<SnapshotSettings> {
        self.snapshots.settings.get()
    }

    fn clusters<'a>(
        &'a self,
        schedule: &'a SnapshotSchedule,
    ) -> impl Iterator<Item = Arc<ClusterMonitor>> {
        self.changes
            .monitor
            .clusters
            .values()
            .filter(|monitor| covers(schedule, monitor))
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
        for schedule in &self.settings().schedules {
            let state = self.settings().states.lock().get(&schedule.name).cloned();
            let state = state.unwrap_or_default();
            let mut clusters = Vec::new();
            for monitor in self.visible(operator, schedule) {
                let name = monitor.name().clone();
                let progress = state.progress.get(&name);
                let failed = progress.and_then(|progress| progress.failed.as_ref());
                let summaries = self.snapshots.summaries.lock();
                let summary = summaries.get(&name);
                let to_delete = summary.and_then(|summary| summary.to_delete.get(&schedule.name));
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
                    .all(|monitor| !self.settings().encrypt_to(monitor.scope().get()).is_empty()),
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
        let schedules = self.clone();
        let operator = operator.clone();
        let name = name.to_owned();
        let reason = reason.to_owned();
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
            (AuditAction::SchedulePaused, "Paused")
        } else {
            (AuditAction::ScheduleResumed, "Resumed")
        };
        let schedule = &self.find(operator, name)?;
        let permission = Permission::Act(Verb::Snapshot);
        for monitor in self.clusters(schedule) {
            self.changes
                .monitor
                .require_permission(operator, permission, Some(monitor.name()), action)
                .await?;
        }
        let text = format!("{done} the snapshot schedule {name}.");
        let mut draft = Draft::access(operator, action, text);
        draft.reason = optional_reason(reason)?;
        let schedules = self.clone();
        let name = name.to_owned();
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
        let settings = self.settings();
        let found = settings.schedules.iter().find(|schedule| {
            schedule.name == name && self.visible(operator, schedule).next().is_some()
        });
        found
            .cloned()
            .ok_or_else(|| ControlError::not_found("schedule", name))
    }

    async fn edit(&self, name: &str, edit: impl FnOnce(&mut ScheduleState)) -> Result<()> {
        let _one = self.saving.lock().await;
        let state = {
            let settings = self.settings();
            let mut states = settings.states.lock();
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
        let changes = &self.changes;
        let cluster = monitor.name().as_str();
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

const CHECK_EVERY: Duration = Duration::from_secs(2);
/// Running snapshots of schedules, to limit the load on disk and network. More of them wait.
const PARALLEL_RUNS: usize = 2;

/// How the audit log names schedules.
const SUBJECT: &str = "schedule";
const NAME_PREFIX: &str = "Schedule ";

/// Lets a scheduled run of a cluster begin. Others can begin when it is dropped, also after a panic.
struct Turn {
    running: Arc<Mutex<BTreeSet<ClusterName>>>,
    cluster: ClusterName,
}

impl Drop for Turn {
    fn drop(&mut self) {
        self.running.lock().remove(&self.cluster);
    }
}

/// Runs all schedules until Quorate stops.
pub(crate) async fn run(schedules: Schedules) {
    let changes = &schedules.changes;
    loop {
        if let Err(error) = schedules.start_due_runs().await {
            tracing::warn!(%error, "cannot start scheduled snapshots");
        }
        if !changes.core.wait_unless_stopping(CHECK_EVERY).await {
            return;
        }
    }
}

impl Schedules {
    async fn start_due_runs(&self) -> Result<()> {
        let now = self.changes.core.now();
        for schedule in &self.settings().schedules {
            let latest = schedule.timing.previous(now);
            for monitor in self.clusters(schedule) {
                let monitor = &monitor;
                let cluster = monitor.name();
                self.save_tests_required(schedule, monitor, now).await?;
                let Some((is_paused, progress)) = self.progress(schedule, cluster) else {
                    let first = ScheduleProgress::new(now);
                    self.save_progress(schedule, monitor, first).await?;
                    continue;
                };
                // Saves the search for the time of each cluster, which has a jitter.
                if is_paused || latest.is_none_or(|latest| !progress.is_open(latest, now)) {
                    continue;
                }
                let due = schedule.timing.due(cluster.as_str(), &progress, now);
                let Some(planned) = due else {
                    continue;
                };
                if let Some(turn) = self.take_turn(monitor) {
                    let schedules = self.clone();
                    let schedule = schedule.clone();
                    let monitor = Arc::clone(monitor);
                    let run = async move {
                        schedules.run(&schedule, &monitor, planned, progress).await;
                        drop(turn);
                    };
                    self.changes.core.loops.spawn(run);
                }
            }
        }
        Ok(())
    }

    /// Remembers since when the schedule requires restore tests, so that a restart does not extend the time for
    /// the first one.
    async fn save_tests_required(
        &self,
        schedule: &SnapshotSchedule,
        monitor: &Arc<ClusterMonitor>,
        now: Timestamp,
    ) -> Result<()> {
        let cluster = monitor.name();
        let saved = self.settings().tests_required_since(schedule, cluster);
        let has_test = monitor
            .registration()
            .kind
            .profile()
            .best_restore_level
            .is_some();
        let is_required = has_test && schedule.restore_test_within_ms.is_some();
        let since = is_required.then(|| saved.unwrap_or(now).min(now));
        if since == saved {
            return Ok(());
        }
        self.edit(&schedule.name, |state| {
            match since {
                Some(since) => state.tests_required_since.insert(cluster.clone(), since),
                None => state.tests_required_since.remove(cluster),
            };
        })
        .await?;
        self.snapshots.update_status(monitor).await
    }

    /// `None` if the schedule is new for this cluster.
    fn progress(
        &self,
        schedule: &SnapshotSchedule,
        cluster: &ClusterName,
    ) -> Option<(bool, ScheduleProgress)> {
        let settings = self.settings();
        let states = settings.states.lock();
        let state = states.get(&schedule.name)?;
        let progress = state.progress.get(cluster)?;
        Some((state.is_paused, progress.clone()))
    }

    /// `None` while another snapshot of the cluster runs, or too many of other clusters.
    fn take_turn(&self, monitor: &ClusterMonitor) -> Option<Turn> {
        let is_busy = monitor.running_snapshot.lock().is_some();
        let cluster = monitor.name().clone();
        let mut running = self.running.lock();
        let may_run = !is_busy && running.len() < PARALLEL_RUNS && running.insert(cluster.clone());
        may_run.then(|| Turn {
            running: Arc::clone(&self.running),
            cluster,
        })
    }

    async fn run(
        &self,
        schedule: &SnapshotSchedule,
        monitor: &Arc<ClusterMonitor>,
        planned: Timestamp,
        mut progress: ScheduleProgress,
    ) {
        let done = tokio::select! {
            done = self.take_snapshot(schedule, monitor) => done,
            // The next start resumes the change, and repeats the run if its result is not saved.
            () = self.changes.core.stopping.cancelled() => return,
        };
        match done {
            Ok(()) => {
                progress.done_up_to = planned;
                progress.failed = None;
            }
            Err(error) => {
                let schedule = &schedule.name;
                let cluster = monitor.name();
                tracing::warn!(error, %cluster, schedule, "a scheduled snapshot failed");
                let before = progress.failed.take();
                progress.failed = Some(ScheduleFailure {
                    at: self.changes.core.now(),
                    attempts: before.map_or(1, |failed| failed.attempts.saturating_add(1)),
                    error,
                });
            }
        }
        if let Err(error) = self.save_progress(schedule, monitor, progress).await {
            tracing::warn!(%error, "cannot save the result of a scheduled snapshot");
        }
    }

    async fn save_progress(
        &self,
        schedule: &SnapshotSchedule,
        monitor: &Arc<ClusterMonitor>,
        progress: ScheduleProgress,
    ) -> Result<()> {
        let cluster = monitor.name().clone();
        self.edit(&schedule.name, |state| {
            state.progress.insert(cluster, progress);
        })
        .await?;
        self.snapshots.update_status(monitor).await
    }

    /// Takes a snapshot and waits for its end. The error is a text for people.
    async fn take_snapshot(
        &self,
        schedule: &SnapshotSchedule,
        monitor: &ClusterMonitor,
    ) -> Result<(), String> {
        let view = self.changes.monitor.fresh(monitor).await;
        if let Some(reason) = reason_to_wait(&view) {
            return Err(reason);
        }
        let operator = schedule_operator(&schedule.name);
        let reason = format!("Schedule {}", schedule.name);
        let submitted = self.submit(&operator, schedule, monitor, &reason);
        let change = submitted.await.map_err(|error| error.problem().title)?;
        let ended = self.ended(&change.id).await;
        let ended = ended.map_err(|error| error.problem().title)?;
        match ended.state {
            ChangeState::Succeeded => Ok(()),
            _ => Err(ended.outcome.unwrap_or_default()),
        }
    }

    async fn ended(&self, id: &ChangeId) -> Result<Change> {
        let mut ticks = self.changes.core.tick.subscribe();
        loop {
            let change = self.changes.find(id).await?;
            if change.state.is_final() {
                return Ok(change);
            }
            // Fails only when Quorate stops, which ends this wait anyway.
            let _ = ticks.changed().await;
        }
    }
}

/// Quorate itself, on behalf of the schedule.
pub(crate) fn schedule_operator(name: &str) -> Operator {
    Operator {
        actor: Actor {
            issuer: "console".to_owned(),
            subject: SUBJECT.to_owned(),
            name: format!("{NAME_PREFIX}{name}"),
            means: AuthMethod::Console,
        },
        grants: crate::everywhere(&[AccessRole::Operator]),
        source: Source::default(),
        session: None,
    }
}

/// The name of the schedule, if `actor` is one.
pub(crate) fn schedule_of(actor: &Actor) -> Option<String> {
    let is_schedule = actor.means == AuthMethod::Console && actor.subject == SUBJECT;
    let name = actor.name.strip_prefix(NAME_PREFIX).filter(|_| is_schedule);
    name.map(str::to_owned)
}
