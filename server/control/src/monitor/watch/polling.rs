//! The poll loop: when the next poll is due, and a single poll.

use std::{panic::AssertUnwindSafe, pin::pin, sync::Arc, time::Duration};

use futures::FutureExt as _;
use quorate_drivers::Depth;
use quorate_model::{Answer, ClusterView, Note, Observation, ResponseStatus, Timestamp};
use tokio::{sync::watch, time::Instant};
use tokio_util::sync::CancellationToken;

use super::{
    ClusterMonitor, Demand, POLL_TIMEOUT,
    assessment::{apply_observation, assess},
    poll_slots::PollSlot,
    saved_state, traffic,
};
use crate::Monitor;

/// How much longer than its timeout a poll may take before it is abandoned.
const POLL_GRACE: Duration = Duration::from_millis(300);
/// How long the first polls may leave out members. Judged earlier, a cluster whose members are still
/// being found would seem to have lost them.
pub(crate) const DISCOVERY: Duration = Duration::from_secs(3);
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
    let state_queue = saved_state::write_queued(monitor, &service.cluster_table, &ended);
    let polling = async {
        tokio::select! {
            () = poll_loop(service, monitor) => {}
            () = traffic::read_while_needed(service, monitor) => {}
            () = unwanted => {}
        }
        monitor.save_history();
        service.states.close(&monitor.key(), service.core.now());
        ended.cancel();
    };
    tokio::join!(polling, state_queue);
}

/// Polls until Quorate stops. A poll that fails is logged and followed by another.
async fn poll_loop(service: &Monitor, monitor: &Arc<ClusterMonitor>) {
    let mut pushes = monitor.client.pushes();
    let mut first_poll = None;
    loop {
        let slot = tokio::select! {
            () = service.core.stopping.cancelled() => return,
            slot = wait_for_slot(service, monitor) => slot,
        };
        let demand = monitor.demand();
        let (began, depth) = {
            let schedule = monitor.schedule.lock();
            let began = Instant::now();
            (began, schedule.depth(demand, began))
        };
        let discovery_ends = *first_poll.get_or_insert(began) + DISCOVERY;
        let poll = slot.run(poll(service, monitor, (began, depth), discovery_ends));
        if AssertUnwindSafe(poll).catch_unwind().await.is_err() {
            tracing::error!(cluster = %monitor.name(), "evaluating a poll panicked");
            service
                .states
                .record_failure(&monitor.key(), service.core.now());
            tokio::time::sleep(monitor.intervals().active).await;
        }
        let pause = pause(monitor);
        tokio::select! {
            () = service.core.stopping.cancelled() => return,
            () = tokio::time::sleep_until(began + pause) => {}
            () = monitor.poll_request.notified() => {}
            () = pushed(&mut pushes) => {}
        }
        tokio::select! {
            () = service.core.stopping.cancelled() => return,
            () = tokio::time::sleep_until(began + MIN_POLL_INTERVAL) => {}
        }
    }
}

/// A cluster that somebody views, changes or is about to change does not wait.
async fn wait_for_slot<'a>(service: &'a Monitor, monitor: &ClusterMonitor) -> PollSlot<'a> {
    let mut slot = pin!(service.poll_slots.acquire());
    while matches!(monitor.demand(), Demand::Nobody | Demand::Fleet)
        && !monitor.schedule.lock().is_complete_requested()
    {
        tokio::select! {
            slot = &mut slot => return slot,
            () = monitor.poll_request.notified() => {}
        }
    }
    PollSlot::default()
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
    interval.mul_f64(rand::random_range(0.9..1.0))
}

async fn poll(
    service: &Monitor,
    monitor: &Arc<ClusterMonitor>,
    (began, depth): (Instant, Depth),
    discovery_ends: Instant,
) {
    let name = monitor.name().0.clone();
    let began_at = service.core.now();
    monitor.recall_history();
    let observed = monitor.client.poll(depth, POLL_TIMEOUT, POLL_GRACE).await;
    metrics::counter!("quorate_polls_total", "cluster" => name.clone()).increment(1);
    metrics::histogram!("quorate_poll_seconds", "cluster" => name)
        .record(began.elapsed().as_secs_f64());
    if let Some(mut observation) = observed {
        let now = service.core.now();
        adjust_clock(&mut observation, began_at, now);
        let is_discovering = monitor.last_poll.borrow().is_none() && began < discovery_ends;
        if !follow_up(monitor, &observation, is_discovering) {
            monitor.compare_identity(&service.identities, &observation, (began_at, now));
            let result = apply_observation(service, monitor, observation, now);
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
        monitor.client.set_fallback_addresses(&addresses);
        monitor.poll_request.notify_one();
        // Another cluster at the seeds has replaced the known one only if no member is left.
        let is_replaced = |note: &Note| matches!(note, Note::ClusterReplaced { .. });
        is_premature |= observation.notes.iter().any(is_replaced);
    }
    is_premature
}

impl ClusterMonitor {
    /// Gives the driver the known cluster ID, the former voters and the saved addresses. Precedes every poll.
    pub(crate) fn recall_history(&self) {
        let addresses = self.known_addresses.current();
        self.client
            .recall(&self.state.read().memory.history, &addresses);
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
    let mut nodes = observation.nodes.iter();
    nodes.any(|node| {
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
