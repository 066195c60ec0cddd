//! Shares the processor between the polls of all clusters. Too many at once would slow each other down, until healthy
//! members seem not to answer.
//!
//! Every cluster gets its regular polls. What comes on top, such as the frequent polls after a failure, has one
//! allowance for all of them, so an outage of many clusters cannot delay the others. Polls of a cluster that somebody
//! views or changes do not come here.

use std::{pin::pin, time::Duration};

use futures::FutureExt as _;
use quorate_limits::{EXTRA_POLLS, POLLS};
use tokio::{
    sync::{Mutex, Semaphore, SemaphorePermit},
    time::{Interval, MissedTickBehavior},
};

const STARTS_PER_SECOND: u64 = 1_000;
/// These polls often need new connections. If something that many clusters share is slow, such as DNS or a load
/// balancer, they must slow down too, or they would time out and cause more of their kind.
const EXTRA_AT_ONCE: usize = 16;
/// An extra poll that takes longer waits for a silent member, and no longer counts.
const EXTRA_COUNTS_FOR: Duration = Duration::from_millis(500);
/// Clusters that were added together have their routine complete polls together, until this has spread them.
const ROUTINE_COMPLETE_POLLS_PER_SECOND: u64 = 25;

pub(crate) struct PollPace {
    running: Semaphore,
    starts: Turns,
    extra: Turns,
    running_extra: Semaphore,
    routine_complete: Turns,
}

impl Default for PollPace {
    fn default() -> Self {
        Self {
            running: Semaphore::new(POLLS.most_usize()),
            starts: Turns::per_second(STARTS_PER_SECOND),
            extra: Turns::per_second(EXTRA_POLLS.most),
            running_extra: Semaphore::new(EXTRA_AT_ONCE),
            routine_complete: Turns::per_second(ROUTINE_COMPLETE_POLLS_PER_SECOND),
        }
    }
}

impl PollPace {
    /// Waits until a poll may start. It counts as running until the result is dropped.
    pub(super) async fn start(&self) -> Option<SemaphorePermit<'_>> {
        if self.running.available_permits() == 0 {
            POLLS.count_reached();
        }
        let running = self.running.acquire().await.ok();
        self.starts.wait().await;
        running
    }

    /// Waits for the allowance of a poll that is not regular.
    pub(super) async fn extra(&self) -> Allowance<'_> {
        let running = self.running_extra.acquire().await.ok();
        self.extra.wait().await;
        Allowance(running)
    }

    pub(super) fn allows_routine_complete_poll(&self) -> bool {
        self.routine_complete.try_take()
    }
}

/// For one poll. The default is for those that are regular or requested.
#[derive(Default)]
pub(super) struct Allowance<'a>(Option<SemaphorePermit<'a>>);

impl Allowance<'_> {
    pub(super) async fn spend<T>(self, poll: impl Future<Output = T>) -> T {
        let mut poll = pin!(poll);
        if self.0.is_some()
            && let Ok(result) = tokio::time::timeout(EXTRA_COUNTS_FOR, &mut poll).await
        {
            return result;
        }
        drop(self);
        poll.await
    }
}

/// A rate limit that serves callers in their order. One that stops waiting uses no turn.
struct Turns(Mutex<Interval>);

impl Turns {
    fn per_second(count: u64) -> Self {
        let mut interval = tokio::time::interval(Duration::from_micros(1_000_000 / count));
        interval.set_missed_tick_behavior(MissedTickBehavior::Delay);
        Self(Mutex::new(interval))
    }

    async fn wait(&self) {
        let mut interval = self.0.lock().await;
        interval.tick().await;
        // On a busy processor, the work that has already begun comes first.
        tokio::task::yield_now().await;
    }

    fn try_take(&self) -> bool {
        let interval = self.0.try_lock();
        interval.is_ok_and(|mut interval| interval.tick().now_or_never().is_some())
    }
}

#[cfg(test)]
mod tests {
    use futures::future::join_all;
    use tokio::time::{Instant, sleep, timeout};

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn extra_polls_share_one_allowance() {
        let pace = PollPace::default();
        let began = Instant::now();
        let within = Duration::from_millis(2_995);
        let poll = async || pace.extra().await.spend(async {}).await;
        let waits = join_all((0..1_000).map(|_| timeout(within, poll()))).await;
        assert_eq!(waits.iter().flatten().count(), 300);
        // Those that gave up leave no debt.
        pace.extra().await;
        assert_eq!(began.elapsed().as_millis(), 3_000);
    }

    #[tokio::test(start_paused = true)]
    async fn slow_extra_polls_start_less_often() {
        for (takes_ms, started) in [(400, 5 * EXTRA_AT_ONCE), (60_000, 4 * EXTRA_AT_ONCE)] {
            let pace = PollPace::default();
            let count = std::cell::Cell::new(0);
            let polls = join_all((0..1_000).map(|_| async {
                let allowance = pace.extra().await;
                count.set(count.get() + 1);
                allowance
                    .spend(sleep(Duration::from_millis(takes_ms)))
                    .await;
            }));
            let _never_ends = timeout(Duration::from_millis(1_900), polls).await;
            assert_eq!(count.get(), started, "{takes_ms}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn silent_clusters_do_not_delay_a_regular_poll() {
        let pace = PollPace::default();
        let silent = join_all((0..1_000).map(|_| async {
            loop {
                let allowance = pace.extra().await;
                let _running = pace.start().await;
                allowance.spend(sleep(super::super::POLL_TIMEOUT)).await;
            }
        }));
        let regular = async {
            sleep(Duration::from_secs(5)).await;
            let due = Instant::now();
            pace.start().await;
            due.elapsed()
        };
        tokio::select! {
            _ = silent => unreachable!(),
            delay = regular => assert!(delay <= Duration::from_millis(2), "{delay:?}"),
        }
    }
}
