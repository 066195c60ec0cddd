//! Reads the members' metrics while a viewer or a policy needs them. Separate from the polls, which
//! must not wait for them.

use std::time::Duration;

use quorate_model::Registration;
use tokio::time::Instant;

use super::ClusterMonitor;
use crate::Monitor;

const INTERVAL: Duration = Duration::from_secs(5);
/// For backends that write each reading to their audit log.
const LOGGED_INTERVAL_FOR_POLICY: Duration = Duration::from_secs(10);
const LOGGED_INTERVAL_FOR_VIEWER: Duration = Duration::from_secs(60);
const TIMEOUT: Duration = Duration::from_secs(2);
/// A new viewer causes a poll, which ends this wait.
const IDLE_WAIT: Duration = Duration::from_secs(3_600);

/// Never returns.
pub(super) async fn read_while_needed(service: &Monitor, monitor: &ClusterMonitor) {
    loop {
        let is_polled = monitor.last_poll.borrow().is_some();
        let interval = interval(&monitor.registration(), monitor.is_viewed());
        let Some(interval) = interval.filter(|_| is_polled) else {
            monitor.next_poll(IDLE_WAIT).await;
            continue;
        };
        let began = Instant::now();
        let at = service.core.now();
        let reports = monitor.client.traffic(TIMEOUT).await;
        monitor.state.write().memory.record_traffic(reports, at);
        tokio::time::sleep_until(began + interval).await;
    }
}

/// `None` if nothing needs the figures.
fn interval(registration: &Registration, is_viewed: bool) -> Option<Duration> {
    let policy = registration.policy.as_ref();
    if !registration.kind.logs_metrics_requests() {
        (is_viewed || policy.is_some()).then_some(INTERVAL)
    } else if policy.is_some_and(|policy| policy.unload_voters) {
        Some(LOGGED_INTERVAL_FOR_POLICY)
    } else {
        is_viewed.then_some(LOGGED_INTERVAL_FOR_VIEWER)
    }
}
