//! Limits how many clusters are polled at the same moment. Hundreds of polls at once, at the start or when
//! somebody opens the fleet page, would slow each other down until healthy members seem not to answer.

use std::{pin::pin, time::Duration};

use tokio::sync::{Semaphore, SemaphorePermit};

const SLOTS: usize = 16;
/// A poll that takes longer waits for a member, and needs no processor time meanwhile. It gives up its
/// slot, so that frozen clusters do not delay the others.
const LONGEST_USE: Duration = Duration::from_millis(250);

pub(crate) struct PollSlots(Semaphore);

impl Default for PollSlots {
    fn default() -> Self {
        Self(Semaphore::new(SLOTS))
    }
}

/// The default is for polls that do not wait for a slot.
#[derive(Default)]
pub(super) struct PollSlot<'a>(Option<SemaphorePermit<'a>>);

impl PollSlots {
    /// Callers get their slots in the order of their calls.
    pub(super) async fn acquire(&self) -> PollSlot<'_> {
        PollSlot(self.0.acquire().await.ok())
    }
}

impl PollSlot<'_> {
    pub(super) async fn run<T>(self, poll: impl Future<Output = T>) -> T {
        let mut poll = pin!(poll);
        if let Ok(result) = tokio::time::timeout(LONGEST_USE, &mut poll).await {
            return result;
        }
        drop(self.0);
        poll.await
    }
}

#[cfg(test)]
mod tests {
    use std::{cell::Cell, future::pending};

    use futures::{FutureExt as _, future::join_all};

    use super::*;

    #[tokio::test]
    async fn frozen_polls_delay_others_only_briefly() {
        let (slots, begun) = (PollSlots::default(), Cell::new(0));
        let frozen = async || {
            begun.set(begun.get() + 1);
            pending::<()>().await;
        };
        let polls = (0..=SLOTS).map(|_| async { slots.acquire().await.run(frozen()).await });
        let mut polls = pin!(join_all(polls));
        assert!(polls.as_mut().now_or_never().is_none());
        assert_eq!(begun.get(), SLOTS);
        let _never_ends = tokio::time::timeout(2 * LONGEST_USE, polls).await;
        assert_eq!(begun.get(), SLOTS + 1);
    }
}
