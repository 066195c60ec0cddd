//! Collects the facts for the readiness of each cluster, and keeps the scores for lists and metrics.
//!
//! Planning costs much more than a poll. So the loop plans again only for a cluster whose facts have changed.

use std::{
    collections::{BTreeMap, BTreeSet},
    hash::{DefaultHasher, Hash as _, Hasher as _},
    path::Path,
    sync::Arc,
    time::Duration,
};

use parking_lot::Mutex;
use quorate_domain::readiness::{self, ReadinessFacts, SnapshotFacts};
use quorate_driver_api::RestartTest;
use quorate_model::{
    ClusterName, ClusterReadiness, ClusterView, ReadinessScore, ReadinessState, RestorableSnapshot,
    Timestamp,
};
use tokio::time::Instant;

use crate::{
    ClusterDiagnosis, ClusterSetup, Monitor, NotificationReceiver, Notifications, Operator, Result,
    SnapshotSchedule, Snapshots, StorageSettings,
    monitor::{ClusterMonitor, POLL_WAIT},
    notify::deliveries::Deliveries,
    plans::recovery::in_situation,
    snapshots::SnapshotSettings,
};

const COMPARE_EVERY: Duration = Duration::from_secs(2);
/// Snapshots age without any other change.
const SCORE_HOLDS: Duration = Duration::from_secs(10 * 60);
/// After each cluster, the loop pauses this many times as long as it has worked. That leaves time for polls.
const PAUSE_FACTOR: u32 = 4;
/// Any viewer can ask, and the test of a seal may download a snapshot.
const RESTART_TEST: RestartTest = RestartTest::Preview {
    max_age: Duration::from_secs(60),
};

/// What would work in an emergency.
#[derive(Clone)]
pub struct ReadinessChecks {
    pub(crate) monitor: Monitor,
    pub(crate) snapshots: Snapshots,
    pub(crate) notifications: Notifications,
    pub(crate) is_read_only: bool,
    pub(crate) scores: Arc<Mutex<BTreeMap<ClusterName, KeptScore>>>,
}

pub(crate) struct KeptScore {
    score: ReadinessScore,
    fingerprint: u64,
    at: Instant,
}

impl ReadinessChecks {
    /// All lines, based on a fresh poll.
    ///
    /// # Errors
    /// `NotFound` also for clusters `operator` may not see; `Store`.
    pub async fn of_cluster(&self, operator: &Operator, name: &str) -> Result<ClusterReadiness> {
        let cluster = self.monitor.visible(operator, name)?;
        let only = BTreeSet::from([cluster.name().clone()]);
        self.snapshots.check_briefly(only).await;
        let deliveries = self.notifications.deliveries().await?;
        let test = tokio::time::timeout(POLL_WAIT, cluster.client.test_restart(RESTART_TEST)).await;
        self.monitor.refresh_lock(&cluster).await;
        if test == Ok(true) || !cluster.is_recently_complete() {
            cluster.poll(POLL_WAIT).await;
        }
        Ok(self.check(&cluster, &deliveries, test.is_err()))
    }

    /// Of the last check; `None` before the first one, and for clusters `operator` may not see.
    #[must_use]
    pub fn score(&self, operator: &Operator, name: &str) -> Option<ReadinessScore> {
        let cluster = self.monitor.visible(operator, name).ok()?;
        self.scores
            .lock()
            .get(cluster.name())
            .map(|kept| kept.score)
    }

    pub(crate) async fn run(self) {
        let core = &self.monitor.core;
        while core.wait_unless_stopping(COMPARE_EVERY).await {
            // A store that fails is an issue of its own.
            let Ok(deliveries) = self.notifications.deliveries().await else {
                continue;
            };
            self.scores
                .lock()
                .retain(|name, _| self.monitor.clusters.get(name).is_some());
            for cluster in self.monitor.clusters.values() {
                let fingerprint = self.fingerprint(&cluster, &deliveries);
                let holds = |kept: &KeptScore| {
                    kept.fingerprint == fingerprint && kept.at.elapsed() < SCORE_HOLDS
                };
                let is_current = self.scores.lock().get(cluster.name()).is_some_and(holds);
                if is_current || cluster.age(core.now()).is_none() {
                    continue;
                }
                let began = Instant::now();
                self.check(&cluster, &deliveries, false);
                if !core
                    .wait_unless_stopping(began.elapsed() * PAUSE_FACTOR)
                    .await
                {
                    return;
                }
            }
        }
    }

    /// Changes with the facts of a score, and not with each poll.
    fn fingerprint(&self, cluster: &ClusterMonitor, deliveries: &Deliveries) -> u64 {
        let mut hasher = DefaultHasher::new();
        let registration = cluster.registration();
        // A reload or an inspection replaces it.
        Arc::as_ptr(&registration).hash(&mut hasher);
        for receiver in deliveries.of(&registration) {
            receiver
                .delivery
                .as_ref()
                .map(std::mem::discriminant)
                .hash(&mut hasher);
        }
        cluster
            .current_poll_at(self.monitor.core.now())
            .is_some()
            .hash(&mut hasher);
        cluster.changed_at().hash(&mut hasher);
        let state = cluster.state.read();
        let (memory, work) = (&state.memory, &state.work);
        for issue in memory.issue_since.keys() {
            issue.hash(&mut hasher);
        }
        let tested_at = memory.restore_tests.newest.as_ref().map(|test| test.at);
        [memory.last_snapshot_at, tested_at]
            .map(|at| at.map(Timestamp::unix_ms))
            .hash(&mut hasher);
        let plan = work.plan.as_ref().map(|plan| plan.has_started);
        (
            plan,
            work.maintenance.len(),
            std::mem::discriminant(&work.lock),
            state.running_change.is_some(),
            memory.lineage.voters.len(),
        )
            .hash(&mut hasher);
        for capability in state.observation.iter().flat_map(|poll| &poll.capabilities) {
            capability.note.hash(&mut hasher);
        }
        hasher.finish()
    }

    /// `is_testing`: the test of a restart has no result yet.
    fn check(
        &self,
        cluster: &ClusterMonitor,
        deliveries: &Deliveries,
        is_testing: bool,
    ) -> ClusterReadiness {
        let fingerprint = self.fingerprint(cluster, deliveries);
        let now = self.monitor.core.now();
        let mut view =
            cluster.with_work_of_groups(cluster.view(cluster.current_poll_at(now).unwrap_or(now)));
        view.is_seal_untested |= is_testing && view.kind.recovery_procedure().has_seal();
        let (snapshots, newest) = self.snapshots.readiness_facts(cluster);
        let surroundings = Surroundings {
            snapshots,
            newest,
            deliveries,
            is_read_only: self.is_read_only,
        };
        let readiness = surroundings.assess(cluster, &view, now);
        for item in &readiness.items {
            metrics::gauge!("quorate_cluster_readiness", "cluster" => view.name.to_string(), "code" => item.code.as_str())
                .set(match item.state {
                    ReadinessState::Ready => 1.0,
                    ReadinessState::Missing => 0.0,
                    ReadinessState::Unknown | ReadinessState::NotApplicable => f64::NAN,
                });
        }
        let score = readiness.score();
        let kept = KeptScore {
            score,
            fingerprint,
            at: Instant::now(),
        };
        let before = self.scores.lock().insert(view.name, kept);
        if before.is_none_or(|before| before.score != score) {
            cluster.tick();
            self.monitor.core.tick();
        }
        readiness
    }
}

/// The facts that a cluster's monitor does not have.
struct Surroundings<'a> {
    snapshots: SnapshotFacts,
    newest: Option<RestorableSnapshot>,
    deliveries: &'a Deliveries,
    is_read_only: bool,
}

impl Surroundings<'_> {
    fn assess(
        &self,
        cluster: &ClusterMonitor,
        view: &ClusterView,
        now: Timestamp,
    ) -> ClusterReadiness {
        let joining = cluster.join_facts(view);
        let receivers = self.deliveries.of(&cluster.registration());
        in_situation(
            cluster,
            cluster,
            view,
            now,
            self.newest.as_slice(),
            |situation| {
                readiness::assess(&ReadinessFacts {
                    situation: *situation,
                    joining: &joining,
                    may_join: &|address| cluster.may_join_at(address).is_ok(),
                    snapshots: &self.snapshots,
                    receivers: &receivers,
                    has_any_receiver: self.deliveries.has_receivers(),
                    is_server_read_only: self.is_read_only,
                })
            },
        )
    }
}

/// Readiness for commands that have only the configuration. They do not know the snapshots.
#[derive(Default)]
pub struct OfflineReadiness {
    snapshots: SnapshotSettings,
    needs_storage: bool,
    deliveries: Deliveries,
    is_read_only: bool,
}

/// The part of the configuration that [`OfflineReadiness`] depends on.
pub struct ReadinessSettings<'a> {
    pub data_dir: &'a Path,
    pub storage: &'a [StorageSettings],
    pub schedules: &'a [SnapshotSchedule],
    pub needs_storage: bool,
    pub receivers: Vec<&'a dyn NotificationReceiver>,
    pub is_read_only: bool,
}

impl OfflineReadiness {
    /// Only reads the store, if there is one.
    pub async fn read(settings: ReadinessSettings<'_>) -> Self {
        Self {
            snapshots: SnapshotSettings {
                storages: settings.storage.to_vec(),
                schedules: settings.schedules.to_vec(),
                states: Arc::default(),
            },
            needs_storage: settings.needs_storage,
            deliveries: Deliveries::read(settings.data_dir, &settings.receivers).await,
            is_read_only: settings.is_read_only,
        }
    }

    /// `setup` has the driver that `diagnosis` was made with.
    #[must_use]
    pub fn of_cluster(
        &self,
        setup: &ClusterSetup,
        diagnosis: &ClusterDiagnosis,
    ) -> ClusterReadiness {
        let cluster = diagnosis.monitor(setup, self.is_read_only);
        let at = diagnosis.observation.taken_at;
        let surroundings = Surroundings {
            snapshots: self
                .snapshots
                .readiness_facts(cluster.scope().get(), self.needs_storage),
            newest: None,
            deliveries: &self.deliveries,
            is_read_only: self.is_read_only,
        };
        surroundings.assess(&cluster, &cluster.view(at), at)
    }
}
