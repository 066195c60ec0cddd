//! The queue for password hashing. Hashing is slow on purpose, so the queue is bounded: each
//! address has a few slots, clients with the fewest failures go first, and excess requests are
//! rejected immediately.

use std::{collections::BTreeMap, sync::Arc};

use parking_lot::Mutex;
use quorate_limits::{Full, PASSWORD_CHECKS, PASSWORD_HASHES, Slot, Slots};
use tokio::sync::oneshot;

use crate::{ControlError, Result};

/// Seconds after which a rejected sign-in can be retried: by then the whole queue is done.
const RETRY_AFTER: u64 = 2;

/// The client that needs a password hashed.
#[derive(Clone, Copy, Debug)]
pub(crate) struct PasswordCaller<'a> {
    /// Address, known browser or session.
    pub(crate) origin: &'a str,
    /// Number of earlier wrong passwords from there.
    pub(crate) failures: u32,
}

#[derive(Clone)]
pub(super) struct HashQueue {
    slots: Slots,
    queue: Arc<Mutex<Queue>>,
}

#[derive(Default)]
struct Queue {
    hashing: u64,
    /// Sequence number, so that clients with equally many failures are served in order.
    arrivals: u64,
    waiting: BTreeMap<(u32, u64), Waiting>,
}

struct Waiting {
    slot: Slot,
    permit: oneshot::Sender<HashPermit>,
}

/// Permission to hash one password; passes to the next client when dropped.
pub(super) struct HashPermit {
    queue: Option<Arc<Mutex<Queue>>>,
    _slot: Slot,
}

impl HashQueue {
    pub(super) fn new() -> Self {
        Self {
            slots: Slots::new(&PASSWORD_CHECKS),
            queue: Arc::default(),
        }
    }

    /// Waits for a permit.
    ///
    /// # Errors
    /// `Throttled`: the queue is full, or this client has too many requests in it.
    pub(super) async fn take(&self, caller: PasswordCaller<'_>) -> Result<HashPermit> {
        let waiting = self.join(caller)?;
        // The sender is dropped if a client with fewer failures needed the slot.
        waiting.await.map_err(|_| refused())
    }

    fn join(&self, caller: PasswordCaller<'_>) -> Result<oneshot::Receiver<HashPermit>> {
        let mut queue = self.queue.lock();
        queue.arrivals += 1;
        let key = (caller.failures, queue.arrivals);
        // Disconnected clients do not use up slots.
        queue
            .waiting
            .retain(|_, waiting| !waiting.permit.is_closed());
        let slot = match self.slots.take(Some(caller.origin)) {
            Err(Full::All)
                if queue
                    .waiting
                    .last_key_value()
                    .is_some_and(|last| *last.0 > key) =>
            {
                queue.waiting.pop_last();
                self.slots.take(Some(caller.origin))
            }
            taken => taken,
        };
        let slot = slot.map_err(|_| refused())?;
        let (permit, waiting) = oneshot::channel();
        if queue.hashing < PASSWORD_HASHES.most {
            queue.hashing += 1;
            let queue = Some(Arc::clone(&self.queue));
            // `waiting` is still alive, so the permit cannot come back and be dropped under the lock.
            let _sent = permit.send(HashPermit { queue, _slot: slot });
        } else {
            queue.waiting.insert(key, Waiting { slot, permit });
        }
        Ok(waiting)
    }
}

impl Drop for HashPermit {
    fn drop(&mut self) {
        let Some(shared) = self.queue.take() else {
            return;
        };
        let mut queue = shared.lock();
        while let Some((_, next)) = queue.waiting.pop_first() {
            let permit = HashPermit {
                queue: Some(Arc::clone(&shared)),
                _slot: next.slot,
            };
            match next.permit.send(permit) {
                Ok(()) => return,
                // The client has disconnected. Its permit must not pass itself on under the lock.
                Err(mut permit) => permit.queue = None,
            }
        }
        queue.hashing = queue.hashing.saturating_sub(1);
    }
}

fn refused() -> ControlError {
    ControlError::Throttled {
        seconds: RETRY_AFTER,
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use futures::FutureExt as _;

    use super::*;

    fn from(origin: &str, failures: u32) -> PasswordCaller<'_> {
        PasswordCaller { origin, failures }
    }

    /// Both cores are busy.
    async fn busy() -> (HashQueue, Vec<HashPermit>) {
        let queue = HashQueue::new();
        let first = queue.take(from("a", 0)).await.unwrap();
        let second = queue.take(from("b", 0)).await.unwrap();
        (queue, vec![first, second])
    }

    #[tokio::test]
    async fn queue_prefers_client_with_fewest_failures() {
        let (queue, mut hashing) = busy().await;
        let mut attacker = Box::pin(queue.take(from("c", 9)));
        assert!((&mut attacker).now_or_never().is_none());
        let mut owner = Box::pin(queue.take(from("d", 0)));
        assert!((&mut owner).now_or_never().is_none());
        hashing.pop();
        let permit = (&mut owner).now_or_never().unwrap().unwrap();
        assert!((&mut attacker).now_or_never().is_none());
        drop(permit);
        assert!(attacker.now_or_never().unwrap().is_ok());
    }

    #[tokio::test]
    async fn full_queue_prefers_new_clients_over_guessers() {
        let (queue, hashing) = busy().await;
        let origins: Vec<String> = (0..PASSWORD_CHECKS.most)
            .map(|number| number.to_string())
            .collect();
        let mut waiting = Vec::new();
        for origin in &origins {
            let mut one = Box::pin(queue.take(from(origin, 1)));
            match (&mut one).now_or_never() {
                None => waiting.push(one),
                Some(refused) => assert!(refused.is_err()),
            }
        }
        assert_eq!(waiting.len(), PASSWORD_CHECKS.most_usize() - 2);
        let mut owner = Box::pin(queue.take(from("owner", 0)));
        assert!((&mut owner).now_or_never().is_none());
        let last = waiting.pop().unwrap();
        assert!(matches!(
            last.now_or_never(),
            Some(Err(ControlError::Throttled { .. }))
        ));
        drop(hashing);
        assert!(owner.now_or_never().unwrap().is_ok());
    }

    #[tokio::test]
    async fn limits_turns_per_address_and_frees_abandoned_ones() {
        let (queue, hashing) = busy().await;
        let mut waiting: Vec<_> = (0..5).map(|_| Box::pin(queue.take(from("c", 0)))).collect();
        let answers = waiting.iter_mut().map(|one| one.now_or_never());
        let refused: Vec<bool> = answers.map(|answer| answer.is_some()).collect();
        assert_eq!(refused, [false, false, false, false, true]);
        drop(waiting);
        assert!(queue.take(from("c", 0)).now_or_never().is_none());
        drop(hashing);
        assert_eq!(queue.queue.lock().hashing, 0);
        assert_eq!(queue.slots.in_use(), 0);
    }
}
