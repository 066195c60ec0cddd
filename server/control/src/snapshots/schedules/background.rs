//! Starts due runs of schedules, one at a time per cluster, and remembers their results.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use parking_lot::Mutex;
use quorate_domain::snapshots::reason_to_wait;
use quorate_model::{
    AccessRole, Actor, AuthMethod, Change, ChangeId, ChangeState, ClusterName, Source, Timestamp,
};
use quorate_schedule::{Failure, Progress};

use super::Schedules;
use crate::{Operator, Result, SnapshotSchedule, monitor::ClusterMonitor};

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
        for schedule in &self.plan().schedules {
            let latest = schedule.timing.previous(now);
            for monitor in self.clusters(schedule) {
                let monitor = &monitor;
                let cluster = monitor.name();
                self.save_tests_required(schedule, monitor, now).await?;
                let Some((is_paused, progress)) = self.progress(schedule, cluster) else {
                    let first = Progress::new(now);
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
                    let (schedules, schedule) = (self.clone(), schedule.clone());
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
        let saved = self.plan().tests_required_since(schedule, cluster);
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
    ) -> Option<(bool, Progress)> {
        let plan = self.plan();
        let states = plan.states.lock();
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
        mut progress: Progress,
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
                let (schedule, cluster) = (&schedule.name, monitor.name());
                tracing::warn!(error, %cluster, schedule, "a scheduled snapshot failed");
                let before = progress.failed.take();
                progress.failed = Some(Failure {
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
        progress: Progress,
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
