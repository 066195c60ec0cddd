//! What the eviction webhook remembers between the retries of `kubectl drain`.

use std::{
    collections::HashMap,
    sync::Arc,
    time::{Duration, Instant},
};

use parking_lot::Mutex;
use tokio::sync::watch;

/// Long enough for a grant that has to move leadership.
const OWN_DELAY: Duration = Duration::from_secs(60);
/// An older request belongs to another drain.
const OWN_REQUEST_LASTS: Duration = Duration::from_secs(900);

/// The ID of the maintenance, or the reason for the denial; `None` until it is decided.
pub type EvictionAttempt = watch::Receiver<Option<Result<String, String>>>;

/// The caller and the pod.
pub type EvictionKey = (String, Option<String>);

#[derive(Clone, Default)]
pub struct Evictions {
    /// Those whose result has not been delivered: at most one for each caller and member.
    attempts: Arc<Mutex<HashMap<EvictionKey, EvictionAttempt>>>,
    own_requested_at: Arc<Mutex<Option<Instant>>>,
}

impl Evictions {
    /// Returns whether Quorate's own pod may be evicted. If it left at once while all nodes are cordoned, it could
    /// start nowhere, no member could be evicted, and so no drain would end and free a node.
    pub fn ask_to_leave(&self, now: Instant) -> bool {
        let mut first = self.own_requested_at.lock();
        first.take_if(|at| now.duration_since(*at) > OWN_REQUEST_LASTS);
        now.duration_since(*first.get_or_insert(now)) >= OWN_DELAY
    }

    pub fn get_or_begin(
        &self,
        key: &EvictionKey,
        begin: impl FnOnce() -> EvictionAttempt,
    ) -> EvictionAttempt {
        self.attempts
            .lock()
            .entry(key.clone())
            .or_insert_with(begin)
            .clone()
    }

    /// Removes an attempt. Returns false if it was delivered or withdrawn before.
    pub fn take(&self, key: &EvictionKey, attempt: &EvictionAttempt) -> bool {
        let mut attempts = self.attempts.lock();
        let is_kept = attempts
            .get(key)
            .is_some_and(|kept| kept.same_channel(attempt));
        is_kept && attempts.remove(key).is_some()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn own_pod_waits_a_minute_in_each_drain() {
        let (evictions, start) = (Evictions::default(), Instant::now());
        let answers = [0, 55, 60, 3_600, 3_660]
            .map(|seconds| evictions.ask_to_leave(start + Duration::from_secs(seconds)));
        assert_eq!(answers, [false, false, true, false, true]);
    }
}
