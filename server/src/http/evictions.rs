//! What the eviction webhook remembers between the retries of `kubectl drain`.

use std::{collections::HashMap, sync::Arc};

use parking_lot::Mutex;
use tokio::sync::watch;

/// The ID of the maintenance, or the reason for the denial; `None` until it is decided.
pub type EvictionAttempt = watch::Receiver<Option<Result<String, String>>>;

/// The caller and the pod.
pub type EvictionKey = (String, Option<String>);

/// The attempts whose result has not been delivered: at most one for each caller and member.
#[derive(Clone, Default)]
pub struct Evictions(Arc<Mutex<HashMap<EvictionKey, EvictionAttempt>>>);

impl Evictions {
    pub fn get_or_begin(
        &self,
        key: &EvictionKey,
        begin: impl FnOnce() -> EvictionAttempt,
    ) -> EvictionAttempt {
        self.0
            .lock()
            .entry(key.clone())
            .or_insert_with(begin)
            .clone()
    }

    /// Removes an attempt. Returns false if it was delivered or withdrawn before.
    pub fn take(&self, key: &EvictionKey, attempt: &EvictionAttempt) -> bool {
        let mut attempts = self.0.lock();
        let is_kept = attempts
            .get(key)
            .is_some_and(|kept| kept.same_channel(attempt));
        is_kept && attempts.remove(key).is_some()
    }
}
