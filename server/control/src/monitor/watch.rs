//! One poll loop per cluster. It saves the state and reports events. `schedule` decides when it polls,
//! and how much each poll reads.
//!
//! Only this loop polls. Callers that need a newer state request a poll and wait for it.

use std::{
    sync::{Arc, PoisonError},
    time::Duration,
};

use parking_lot::Mutex;
use quorate_audit_log::Intent;
use quorate_domain::{
    health::{ClusterState, Memory},
    member_history::MemberHistory,
    view::render,
};
use quorate_driver_api::{Applied, Driver, Receipt, SnapshotTarget};
use quorate_model::{
    Action, ChangeId, ClusterName, ClusterView, Installation, Membership, Note, OpenWork,
    RecoveryOperation, Registration, Step, Timestamp,
};
use serde_json::json;
use tokio::{
    sync::{Notify, watch},
    time::Instant,
};
use tokio_util::{sync::CancellationToken, task::TaskTracker};

use super::{
    cluster_client::ClusterClient,
    installations::with_installations,
    join_rules::JoinRule,
    known_addresses::KnownAddresses,
    lock::ClusterLock,
    poll_summary::{LeaderAndTerm, PollSummary},
    store::{ClusterTable, SavedClusterState},
    viewers::{Attention, Viewers},
};
use crate::{Current, Result, auth::Scope, milliseconds};

mod assessment;
mod group_monitors;
mod other_writers;
mod pace;
mod polling;
mod schedule;
mod traffic;
mod views;

pub(crate) use group_monitors::{GroupMonitors, NeededBy};
pub(crate) use other_writers::Identities;
pub(crate) use pace::PollPace;
pub(crate) use polling::{DISCOVERY, run, run_until};
pub use schedule::PollIntervals;
pub(crate) use schedule::{Demand, PollResult, PollSchedule};
use views::{CachedRow, VersionedState};

/// Timeout of one poll, status calls included.
pub(crate) const POLL_TIMEOUT: Duration = Duration::from_millis(1_200);
/// How long polls stay frequent after a user has viewed the cluster.
const VIEW_TIMEOUT: Duration = Duration::from_secs(10);
/// Maximum age of a poll in milliseconds before a view triggers a new one.
pub(crate) const MAX_POLL_AGE_MS: u64 = 1_000;
/// How long a caller waits for a poll that starts after its request: long enough for the poll in
/// progress and the requested one.
pub(crate) const POLL_WAIT: Duration = Duration::from_millis(3_200);

/// A valid `ClusterSetup`.
pub(crate) struct CheckedSetup {
    pub(crate) registration: Registration,
    pub(super) driver: Arc<dyn Driver>,
    pub(super) seeds: Vec<String>,
    pub(super) join_allowed: Vec<JoinRule>,
    pub(super) polling: PollIntervals,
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

/// A monitored cluster.
pub(crate) struct ClusterMonitor {
    name: ClusterName,
    registration: Current<Registration>,
    /// As in the store. `registration` has those of its unit.
    installations: Current<Vec<Installation>>,
    pub(crate) client: ClusterClient,
    pub(super) join_allowed: Current<Vec<JoinRule>>,
    /// See `Registry::lease`.
    pub(super) leases: Arc<tokio::sync::RwLock<()>>,
    /// The poll loop of a cluster.
    pub(super) polling: TaskTracker,
    /// Held from the poll before a change is checked until the change runs. So only one request at a
    /// time is checked.
    pub(crate) decision_lock: tokio::sync::Mutex<()>,
    pub(super) lock: ClusterLock,
    /// The running snapshot; it does not take the cluster's slot for changes.
    pub(crate) running_snapshot: Mutex<Option<ChangeId>>,
    pub(crate) state: VersionedState,
    /// Apart from `state`, which plans copy.
    pub(super) member_history: Mutex<MemberHistory>,
    summary: Mutex<Option<PollSummary>>,
    last_membership: Mutex<Option<Membership>>,
    outside_changes: other_writers::OutsideChanges,
    known_addresses: KnownAddresses,
    /// Fallback addresses that the driver has not received yet.
    new_fallback: Mutex<Option<Vec<url::Url>>>,
    state_queue: polling::StateQueue,
    /// The name of the group, if this is one of a multi-group program.
    pub(crate) group: Option<String>,
    /// The monitored groups of a multi-group program.
    pub(crate) groups: GroupMonitors,
    /// Cancelled when it is no longer monitored: a reload has removed it, or another group needs its slot.
    pub(crate) evicted: CancellationToken,
    /// Users who view it now.
    pub(crate) viewers: Viewers,
    /// Its row in cluster lists, shared by all readers.
    row: CachedRow,
    tick: watch::Sender<u64>,
    /// When the newest finished poll started.
    last_poll: watch::Sender<Option<Instant>>,
    poll_request: Notify,
    schedule: Mutex<PollSchedule>,
    last_viewed: Mutex<Option<Instant>>,
}

impl ClusterMonitor {
    pub(crate) fn new(
        registration: Registration,
        client: ClusterClient,
        join_allowed: Vec<JoinRule>,
        intervals: PollIntervals,
        known: SavedClusterState,
    ) -> Self {
        let registration = with_installations(registration, &known.installations);
        let known_addresses = KnownAddresses::of(client.seeds(), known.addresses.clone());
        let mut memory = Memory {
            membership_reported_at: known_addresses.reported_at(),
            ..Memory::default()
        };
        // A simulated cluster begins again with each start.
        if !registration.kind.is_simulated() {
            restore(&mut memory, &known, &client.seeds());
        }
        let state = ClusterState {
            registration: registration.clone(),
            observation: None,
            memory,
            work: OpenWork::default(),
            running_change: None,
        };
        Self {
            name: registration.name.clone(),
            registration: Current::new(registration),
            installations: Current::new(known.installations),
            client,
            join_allowed: Current::new(join_allowed),
            leases: Arc::default(),
            polling: TaskTracker::new(),
            decision_lock: tokio::sync::Mutex::new(()),
            lock: ClusterLock::default(),
            running_snapshot: Mutex::new(None),
            state: VersionedState::new(state),
            member_history: Mutex::default(),
            summary: Mutex::new(known.summary),
            last_membership: Mutex::new(known.membership),
            outside_changes: other_writers::OutsideChanges::default(),
            new_fallback: Mutex::new(known_addresses.for_first_poll()),
            known_addresses,
            state_queue: polling::StateQueue::new(),
            group: None,
            groups: GroupMonitors::default(),
            evicted: CancellationToken::new(),
            viewers: Viewers::default(),
            row: CachedRow::default(),
            tick: watch::Sender::new(0),
            last_poll: watch::Sender::new(None),
            poll_request: Notify::new(),
            schedule: Mutex::new(PollSchedule::new(intervals)),
            last_viewed: Mutex::new(None),
        }
    }

    /// The key in the store: the cluster's name, or `cluster/group` for a group.
    pub(crate) fn key(&self) -> ClusterName {
        match &self.group {
            None => self.name().clone(),
            Some(group) => ClusterName(format!("{}/{group}", self.name())),
        }
    }

    /// Loads the state that was saved when the group was last monitored. A cluster has it from the
    /// start.
    pub(crate) async fn load_saved_state(&self, table: &ClusterTable) -> Result<()> {
        let known = table.state(&self.key()).await?;
        restore(&mut self.state.write().memory, &known, &self.client.seeds());
        *self.summary.lock() = known.summary;
        *self.last_membership.lock() = known.membership;
        Ok(())
    }

    /// The monitor of one group of a program: has the program's registration and its own driver.
    pub(crate) fn of_group(program: &Self, group: &str, client: ClusterClient) -> Self {
        let mut registration = Arc::unwrap_or_clone(program.registration());
        let rules = program.join_allowed.get().to_vec();
        // The policy and its issues are those of the program.
        registration.policy = None;
        let intervals = program.intervals();
        let known = SavedClusterState::default();
        let client = client.with_seeds(program.client.seeds());
        let mut monitor = Self::new(registration, client, rules, intervals, known);
        monitor.group = Some(group.to_owned());
        monitor.state.write().work = program.work_of(group);
        monitor
    }

    /// The known state at `now`.
    pub(crate) fn view(&self, now: Timestamp) -> ClusterView {
        let view = {
            let state = self.state.read();
            render(&state, now)
        };
        self.with_groups(view, now)
    }

    /// The state for lists, notifications and the audit log. A cluster that nobody views is polled less
    /// often than a leader's claim is valid. So this is the state at the last poll, with its present age,
    /// until the next poll is overdue.
    pub(crate) fn overview(&self, now: Timestamp) -> ClusterView {
        match self.current_poll_at(now) {
            Some(at) => ClusterView {
                age_ms: Some(now.since(at)),
                ..self.view(at)
            },
            None => self.view(now),
        }
    }

    /// The time of the last poll, unless the next one is overdue.
    pub(crate) fn current_poll_at(&self, now: Timestamp) -> Option<Timestamp> {
        let valid = milliseconds(self.intervals().longest() + 2 * POLL_TIMEOUT);
        let polled_at = self.state.read().observation.as_ref()?.taken_at;
        (now.since(polled_at) <= valid).then_some(polled_at)
    }

    /// When the verdict, the leader or the members that respond last changed.
    pub(crate) fn changed_at(&self) -> Option<Instant> {
        self.schedule.lock().changed
    }

    fn intervals(&self) -> PollIntervals {
        self.schedule.lock().intervals
    }

    /// Age of the newest poll in milliseconds; `None` before the first one.
    pub(crate) fn age(&self, now: Timestamp) -> Option<u64> {
        let state = self.state.read();
        state
            .observation
            .as_ref()
            .map(|poll| now.since(poll.taken_at))
    }

    /// The last known membership, which may come from an earlier process.
    pub(crate) fn membership(&self) -> Option<Membership> {
        self.last_membership.lock().clone()
    }

    pub(crate) fn running_change(&self) -> Option<ChangeId> {
        self.state.read().running_change.clone()
    }

    pub(crate) fn set_running(&self, action: &Action, change: Option<ChangeId>) {
        if action.is_exclusive() {
            self.state.write().running_change = change;
            self.poll_request.notify_one();
        } else {
            *self.running_snapshot.lock() = change;
        }
    }

    /// Requests a complete poll and waits for it. False if none that started after this call finished
    /// within `wait`.
    pub(crate) async fn poll(&self, wait: Duration) -> bool {
        let now = {
            let mut schedule = self.schedule.lock();
            let now = Instant::now();
            schedule.request_complete(now);
            now
        };
        self.poll_since(now, wait).await
    }

    /// Like [`ClusterMonitor::poll`], to show the current state: the poll reads no more than usual.
    pub(crate) async fn refresh(&self, wait: Duration) -> bool {
        self.poll_since(Instant::now(), wait).await
    }

    async fn poll_since(&self, now: Instant, wait: Duration) -> bool {
        let mut last_poll = self.last_poll.subscribe();
        self.poll_request.notify_one();
        let newer = last_poll.wait_for(|began| began.is_some_and(|began| began >= now));
        matches!(tokio::time::timeout(wait, newer).await, Ok(Ok(_)))
    }

    /// Waits for the next poll to finish, whenever it started, but not longer than `timeout`.
    pub(crate) async fn next_poll(&self, timeout: Duration) {
        let mut last_poll = self.last_poll.subscribe();
        last_poll.borrow_and_update();
        let _late_or_ended = tokio::time::timeout(timeout, last_poll.changed()).await;
    }

    /// Whether a complete poll began within the last second.
    pub(crate) fn is_recently_complete(&self) -> bool {
        let since = Instant::now().checked_sub(Duration::from_millis(MAX_POLL_AGE_MS));
        since.is_some_and(|since| self.schedule.lock().is_complete_since(since))
    }

    /// Polls soon, because a user opens the cluster.
    pub(crate) fn open(&self) {
        self.schedule.lock().open(Instant::now());
        self.poll_request.notify_one();
    }

    /// Records that a user views this cluster, and requests a poll if nobody did recently.
    pub(crate) fn mark_viewed(&self) {
        if !was_recent(self.last_viewed.lock().replace(Instant::now())) {
            self.open();
        }
    }

    /// The leader in the last reported state; `None` if there is none.
    pub(crate) fn last_leader(&self) -> Option<LeaderAndTerm> {
        let summary = self.summary.lock();
        summary
            .as_ref()
            .map(|summary| summary.last_leader().clone())
    }

    /// Sets the leader that was reported last by the group's hosts.
    pub(crate) fn set_last_leader(&self, leader: LeaderAndTerm) {
        let mut summary = self.summary.lock();
        summary.get_or_insert_default().set_leader(leader);
    }

    /// Whether a user views or a client follows the cluster, or a change or snapshot runs on it.
    pub(crate) fn is_in_use(&self) -> bool {
        self.is_viewed() || self.is_followed_or_changed()
    }

    fn is_followed_or_changed(&self) -> bool {
        let snapshot = self.running_snapshot.lock().is_some();
        let followed = self.tick.receiver_count() > 0;
        snapshot || followed || self.running_change().is_some()
    }

    /// Whether this is a multi-group program with a reachable host: then the membership is not
    /// needed.
    fn has_reachable_hosts(&self) -> bool {
        self.client.groups().is_some_and(|groups| {
            let groups = groups.read().unwrap_or_else(PoisonError::into_inner);
            groups.hosts().any(quorate_domain::groups::Host::answers)
        })
    }

    /// When a user last viewed it; `None` while it is in use.
    pub(crate) fn idle_since(&self) -> Option<Instant> {
        if self.is_followed_or_changed() {
            return None;
        }
        *self.last_viewed.lock()
    }

    fn is_viewed(&self) -> bool {
        self.viewers.attention() == Some(Attention::Page) || was_recent(*self.last_viewed.lock())
    }

    fn demand(&self) -> Demand {
        if self.running_change().is_some() {
            Demand::Change
        } else if self.is_viewed() {
            Demand::Viewer
        } else if self.viewers.attention().is_some() {
            Demand::Fleet
        } else {
            Demand::Nobody
        }
    }

    pub(crate) fn tick(&self) {
        self.tick
            .send_modify(|count| *count = count.wrapping_add(1));
    }
}

fn restore(memory: &mut Memory, known: &SavedClusterState, seeds: &[String]) {
    if let Some(saved) = &known.summary {
        memory.trends = saved.trends.clone();
        memory.lineage = saved.lineage.clone();
    }
    if let Some(addresses) = &known.addresses
        && !addresses.includes_any(seeds)
    {
        // This may be another cluster, whose credentials must not go to the former voters.
        memory.lineage.recovery = None;
        memory.lineage.voters.clear();
    }
}

fn was_recent(viewed: Option<Instant>) -> bool {
    viewed.is_some_and(|at| at.elapsed() < VIEW_TIMEOUT)
}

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
        *self.registration()
            == with_installations(setup.registration.clone(), &self.installations.get())
            && *self.join_allowed.get() == setup.join_allowed
            && self.intervals() == setup.polling
    }

    pub(super) fn set_installations(&self, installations: Vec<Installation>) {
        // `reconfigure` holds this lock too, so neither undoes the other.
        let _groups = self.groups.monitors.lock();
        let registration =
            with_installations(Arc::unwrap_or_clone(self.registration()), &installations);
        self.installations.set(installations);
        self.state.write().registration = registration.clone();
        self.registration.set(registration);
        self.tick();
    }

    pub(crate) fn reconfigure(&self, setup: &CheckedSetup) {
        // Under the lock of the groups, so that a new one misses nothing.
        let groups = self.groups.monitors.lock();
        for monitor in groups.values().map(Arc::as_ref).chain([self]) {
            let mut registration =
                with_installations(setup.registration.clone(), &self.installations.get());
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

impl ClusterMonitor {
    /// Whether only a cluster with another ID responded in the last poll.
    pub(crate) fn is_replaced(&self) -> bool {
        let state = self.state.read();
        state
            .observation
            .iter()
            .flat_map(|poll| &poll.notes)
            .any(|note| matches!(note, Note::ClusterReplaced { .. }))
    }

    /// Continues with the cluster as it is now. Only a new cluster ID or a recovery concerns the driver. The outcome
    /// in the audit log has the lineage that ends here.
    pub(crate) async fn accept(
        &self,
        intent: Intent,
        step: &Step,
        target: &SnapshotTarget,
        longest: Duration,
    ) -> Applied {
        let lineage = self.state.read().memory.lineage.clone();
        let retired = match &step.action {
            Action::Recover {
                operation:
                    RecoveryOperation::Adopt {
                        addresses,
                        emptied,
                        retired,
                    },
            } => {
                Some(lineage.with_former_voters(retired, &[addresses.as_slice(), emptied].concat()))
            }
            _ => None,
        };
        let has_new_id = self.is_replaced();
        let mut applied = if has_new_id || retired.is_some() {
            self.client.send(intent, step, target, longest).await
        } else {
            Applied::Accepted(Receipt::default())
        };
        if let Applied::Accepted(receipt) = &mut applied {
            let mut received = receipt
                .exchange
                .received
                .as_object()
                .cloned()
                .unwrap_or_default();
            received.insert("former_history".to_owned(), json!(lineage));
            receipt.exchange.received = received.into();
            self.groups.evict_all();
            let id = self.client.cluster_id();
            let memory = &mut self.state.write().memory;
            match retired.zip(memory.polled_at) {
                // A poll may already have put the new ID into the present one.
                Some((retired, now)) => memory.lineage = lineage.recovered(id, &retired, now),
                None => memory.accept_cluster(has_new_id),
            }
            memory.lineage.accepted_at = memory.polled_at;
        }
        applied
    }

    /// Queues the newest lineage for the store, because most polls do not.
    pub(crate) fn save_lineage(&self) {
        let (lineage, trends, polled_at) = {
            let memory = &self.state.read().memory;
            (
                memory.lineage.clone(),
                memory.trends.clone(),
                memory.polled_at,
            )
        };
        let summary = self.summary.lock().clone();
        if let Some((mut summary, polled_at)) = summary.zip(polled_at) {
            summary.lineage = lineage;
            // The lineage of an accepted cluster must not be saved with the trends of the former one.
            summary.trends = trends;
            let addresses = self.known_addresses.to_save(polled_at);
            self.state_queue
                .enqueue(self.membership(), summary, addresses);
        }
    }
}

#[cfg(test)]
mod tests;
