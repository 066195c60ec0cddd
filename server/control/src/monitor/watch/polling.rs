//! The poll loop: when the next poll is due, and a single poll.

use std::{panic::AssertUnwindSafe, pin::pin, sync::Arc, time::Duration};

use futures::FutureExt as _;
use quorate_driver_api::{Depth, PollContext};
use quorate_model::{
    Answer, ClusterView, Membership, Note, Observation, ResponseStatus, Timestamp,
};
use tokio::{
    sync::{SemaphorePermit, watch},
    time::Instant,
};
use tokio_util::sync::CancellationToken;

use super::{
    ClusterMonitor, Demand, POLL_TIMEOUT,
    assessment::{apply_observation, assess},
    pace::Allowance,
    traffic,
};
use crate::{
    Monitor,
    monitor::{
        known_addresses::SavedAddresses,
        poll_summary::PollSummary,
        store::{ClusterTable, SavedClusterState},
    },
};

/// How much longer than its timeout a poll may take before it is abandoned.
const POLL_GRACE: Duration = Duration::from_millis(300);
/// How long the first polls may leave out members. Judged earlier, a cluster whose members are still
/// being found would seem to have lost them.
pub(crate) const DISCOVERY: Duration = Duration::from_secs(3);
/// A poll comes up to this share of its interval early.
const JITTER: f64 = 0.1;
/// Minimum time between polls, however often a backend pushes.
const MIN_POLL_INTERVAL: Duration = Duration::from_millis(50);
/// Minimum time between unrequested polls of a group that nobody follows or changes. A plan or policy reads
/// many groups in passing, and frequent polls of all of them would delay the one that it works on. A leader's claim
/// holds longer than this.
const BACKGROUND_GROUP_INTERVAL: Duration = Duration::from_millis(1_500);

/// Polls until Quorate stops, or the cluster is removed.
pub(crate) async fn run(service: Monitor, monitor: Arc<ClusterMonitor>) {
    run_until(&service, &monitor, monitor.evicted.cancelled()).await;
}

/// Polls until Quorate stops or `unwanted` completes, and saves the state. A slow disk delays no
/// poll.
pub(crate) async fn run_until(
    service: &Monitor,
    monitor: &Arc<ClusterMonitor>,
    unwanted: impl Future<Output = ()>,
) {
    let ended = CancellationToken::new();
    let state_queue = write_queued_states(monitor, &service.cluster_table, &ended);
    let polling = async {
        tokio::select! {
            () = poll_loop(service, monitor) => {}
            () = traffic::read_while_needed(service, monitor) => {}
            () = service.keep_lock(monitor) => {}
            () = unwanted => {}
        }
        monitor.save_lineage();
        service.states.close(&monitor.key(), service.core.now());
        ended.cancel();
    };
    tokio::join!(polling, state_queue);
}

/// Polls until Quorate stops. A poll that fails is logged and followed by another.
async fn poll_loop(service: &Monitor, monitor: &Arc<ClusterMonitor>) {
    let mut pushes = monitor.client.pushes();
    let mut first_poll = None;
    let pace = &service.poll_pace;
    // A first poll opens connections and reads everything.
    let mut allowance = tokio::select! {
        () = service.core.stopping.cancelled() => return,
        allowance = pace.extra() => allowance,
        () = monitor.poll_request.notified() => Allowance::default(),
        () = std::future::ready(()), if monitor.group.is_some() => Allowance::default(),
    };
    loop {
        let slot = tokio::select! {
            () = service.core.stopping.cancelled() => return,
            slot = wait_for_slot(service, monitor) => slot,
        };
        let demand = monitor.demand();
        let (began, depth) = {
            let schedule = monitor.schedule.lock();
            let began = Instant::now();
            let mut depth = schedule.depth(demand, began);
            if depth == Depth::Complete
                && schedule.is_routine(demand)
                && !pace.allows_routine_complete_poll()
            {
                depth = Depth::Evidence;
            }
            (began, depth)
        };
        let discovery_ends = *first_poll.get_or_insert(began) + DISCOVERY;
        let poll = allowance.spend(poll(service, monitor, began, depth, discovery_ends));
        if AssertUnwindSafe(poll).catch_unwind().await.is_err() {
            tracing::error!(cluster = %monitor.name(), "evaluating a poll panicked");
            service
                .states
                .record_failure(&monitor.key(), service.core.now());
            tokio::time::sleep(monitor.intervals().active).await;
        }
        drop(slot);
        allowance = tokio::select! {
            () = service.core.stopping.cancelled() => return,
            allowance = wait_until_due(service, monitor, began) => allowance,
            () = monitor.poll_request.notified() => Allowance::default(),
            () = pushed(&mut pushes) => Allowance::default(),
        };
        tokio::select! {
            () = service.core.stopping.cancelled() => return,
            () = tokio::time::sleep_until(began + MIN_POLL_INTERVAL) => {}
        }
    }
}

/// Waits for the poll after the one that `began`. If it is due before the regular one and nobody waits for it, it
/// takes turns with those of other clusters.
async fn wait_until_due<'a>(
    service: &'a Monitor,
    monitor: &ClusterMonitor,
    began: Instant,
) -> Allowance<'a> {
    tokio::time::sleep_until(began + pause(monitor)).await;
    let regular = began + monitor.intervals().idle.mul_f64(1.0 - JITTER);
    if monitor.is_urgent() || Instant::now() >= regular {
        return Allowance::default();
    }
    let extra = tokio::time::timeout_at(regular, service.poll_pace.extra());
    extra.await.unwrap_or_default()
}

async fn wait_for_slot<'a>(
    service: &'a Monitor,
    monitor: &ClusterMonitor,
) -> Option<SemaphorePermit<'a>> {
    let mut slot = pin!(service.poll_pace.start());
    while !monitor.is_urgent() {
        tokio::select! {
            slot = &mut slot => return slot,
            () = monitor.poll_request.notified() => {}
        }
    }
    None
}

/// Returns when the backend pushes something; never, if it does not push.
async fn pushed(pushes: &mut Option<watch::Receiver<u64>>) {
    if let Some(receiver) = pushes {
        if receiver.changed().await.is_ok() {
            return;
        }
        *pushes = None;
    }
    std::future::pending().await
}

/// The time from the start of a poll to the next, with some jitter so that many clusters are not
/// polled at the same moment.
pub(super) fn pause(monitor: &ClusterMonitor) -> Duration {
    let mut interval = monitor
        .schedule
        .lock()
        .interval(monitor.demand(), Instant::now());
    if monitor.group.is_some() && !monitor.is_followed_or_changed() {
        interval = interval.max(BACKGROUND_GROUP_INTERVAL);
    }
    interval.mul_f64(1.0 - rand::random_range(0.0..JITTER))
}

async fn poll(
    service: &Monitor,
    monitor: &Arc<ClusterMonitor>,
    began: Instant,
    depth: Depth,
    discovery_ends: Instant,
) {
    let name = monitor.name().0.clone();
    let began_at = service.core.now();
    service.take_former_voters_from_program(monitor);
    let context = monitor.take_poll_context();
    let observed = monitor
        .client
        .poll(depth, &context, POLL_TIMEOUT, POLL_GRACE)
        .await;
    metrics::counter!("quorate_polls_total", "cluster" => name.clone()).increment(1);
    // A summary would need up to 140 kB for each cluster.
    metrics::gauge!("quorate_poll_seconds", "cluster" => name).set(began.elapsed().as_secs_f64());
    if let Some(mut observation) = observed {
        let now = service.core.now();
        adjust_clock(&mut observation, began_at, now);
        let is_discovering = monitor.last_poll.borrow().is_none() && began < discovery_ends;
        if !follow_up(monitor, &observation, is_discovering) {
            monitor.compare_identity(&service.identities, &observation, began_at, now);
            let result = apply_observation(service, monitor, observation, now);
            let has_worsened = monitor.schedule.lock().worsens_with(&result);
            if monitor
                .lock
                .is_reading_due(monitor.is_viewed(), has_worsened)
            {
                monitor.lock.request_update();
            }
            monitor.schedule.lock().record(began, depth, result);
            monitor.last_poll.send_replace(Some(began));
        }
    } else {
        monitor.schedule.lock().record_failure(began);
        service
            .states
            .record_failure(&monitor.key(), service.core.now());
    }
    monitor.tick();
    service.core.tick();
}

/// Falls back to the saved addresses if the poll found no membership. Returns whether it is too early
/// to judge this poll.
fn follow_up(monitor: &ClusterMonitor, observation: &Observation, is_discovering: bool) -> bool {
    let mut is_premature = is_discovering && is_incomplete(observation);
    if !monitor.has_reachable_hosts()
        && let Some(addresses) = monitor.known_addresses.recalled(observation)
    {
        let count = addresses.len();
        tracing::info!(cluster = %monitor.name(), count, "no seed reports the membership; polling the last known addresses");
        monitor.fall_back_to(addresses);
        monitor.poll_request.notify_one();
        // Another cluster at the seeds has replaced the known one only if no member is left.
        let is_replaced = |note: &Note| matches!(note, Note::ClusterReplaced { .. });
        is_premature |= observation.notes.iter().any(is_replaced);
    }
    is_premature
}

impl ClusterMonitor {
    /// Whether somebody views or changes the cluster, or is about to. Its polls then wait for no others.
    fn is_urgent(&self) -> bool {
        matches!(self.demand(), Demand::Viewer | Demand::Change)
            || self.schedule.lock().is_complete_requested()
    }

    /// What the driver needs for the next poll, which must follow: it gets new fallback addresses only once.
    pub(crate) fn take_poll_context(&self) -> PollContext {
        let lineage = self.state.read().memory.lineage.clone();
        PollContext {
            lineage,
            addresses: self.known_addresses.current(),
            seeds: None,
            fallback: self.new_fallback.lock().take(),
        }
    }

    /// From the next poll on, these addresses are polled too while no node reports the membership.
    pub(crate) fn fall_back_to(&self, addresses: Vec<url::Url>) {
        self.new_fallback
            .lock()
            .get_or_insert_default()
            .extend(addresses);
    }

    /// Judges a poll as the loop does, but reports and saves nothing. Returns the poll with the
    /// membership that applies, and its view; `None` if it is too early.
    pub(crate) fn judge_without_saving(
        &self,
        observation: Observation,
        is_discovering: bool,
    ) -> Option<(Observation, ClusterView)> {
        if follow_up(self, &observation, is_discovering) {
            return None;
        }
        let now = observation.taken_at;
        let assessment = assess(self, observation, now);
        if assessment.membership.is_some() {
            *self.last_membership.lock() = assessment.membership;
        }
        let observation = self.state.read().observation.clone()?;
        Some((observation, assessment.view))
    }
}

/// Whether a member may still answer. One that refuses connections is certainly down.
fn is_incomplete(observation: &Observation) -> bool {
    observation.nodes.iter().any(|node| {
        node.answer == Answer::NotAsked || node.response.status == Some(ResponseStatus::Timeout)
    })
}

/// Drivers read the wall clock, which may be set while Quorate runs. On Quorate's clock, a poll
/// ended between its start and now; if the driver's time disagrees, all its times are shifted.
fn adjust_clock(observation: &mut Observation, began: Timestamp, now: Timestamp) {
    let taken = observation.taken_at;
    if (began.minus_ms(100)..=now.plus_ms(5)).contains(&taken) {
        return;
    }
    let shift =
        |at: Timestamp| Timestamp::from_unix_ms(at.unix_ms() - taken.unix_ms() + now.unix_ms());
    observation.taken_at = now;
    for node in &mut observation.nodes {
        node.at = shift(node.at);
    }
}

/// The newest state until it is written. The poll loop never waits for the disk: an older state that is
/// not written yet is skipped.
pub(crate) struct StateQueue {
    newest: watch::Sender<Option<SavedClusterState>>,
}

impl StateQueue {
    pub(crate) fn new() -> Self {
        Self {
            newest: watch::Sender::new(None),
        }
    }

    pub(super) fn enqueue(
        &self,
        membership: Option<Membership>,
        summary: PollSummary,
        addresses: Option<SavedAddresses>,
    ) {
        self.newest.send_replace(Some(SavedClusterState {
            membership,
            summary: Some(summary),
            addresses,
            ..SavedClusterState::default()
        }));
    }
}

/// Writes queued states until the loop has ended and the queue is empty.
pub(super) async fn write_queued_states(
    monitor: &ClusterMonitor,
    table: &ClusterTable,
    ended: &CancellationToken,
) {
    let mut newest = monitor.state_queue.newest.subscribe();
    // What was queued before the subscription counts as well.
    newest.mark_changed();
    loop {
        // The last state is queued just before the end, so the queue is checked after it.
        let has_ended = ended.is_cancelled();
        if !newest.has_changed().unwrap_or(false) {
            if has_ended {
                return;
            }
            tokio::select! {
                _moved = newest.changed() => {}
                () = ended.cancelled() => continue,
            }
        }
        let state = newest.borrow_and_update().clone();
        if let Some(state) = state
            && let Err(error) = table.save_state(&monitor.key(), &state).await
        {
            tracing::warn!(cluster = %monitor.name(), %error, "cannot save the state of a cluster");
        }
    }
}
