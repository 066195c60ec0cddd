//! Shares the processor between the polls of all clusters. Too many at once would slow each other down, until healthy
//! members seem not to answer.
//!
//! Every cluster gets its regular polls. What comes on top, such as the frequent polls after a failure, has one
//! allowance for all of them, so an outage of many clusters cannot delay the others. Polls of a cluster that somebody
//! views or changes do not come here.

use std::time::Duration;

use futures::FutureExt as _;
use quorate_limits::{EXTRA_POLLS, POLLS};
use tokio::{
    sync::{Mutex, Semaphore, SemaphorePermit},
    time::{Interval, MissedTickBehavior},
};

const STARTS_PER_SECOND: u64 = 1_000;
/// Clusters that were added together have their routine complete polls together, until this has spread them.
const ROUTINE_COMPLETE_POLLS_PER_SECOND: u64 = 25;

pub(crate) struct PollPace {
    running: Semaphore,
    starts: Turns,
    extra: Turns,
    routine_complete: Turns,
}

impl Default for PollPace {
    fn default() -> Self {
        Self {
            running: Semaphore::new(POLLS.most_usize()),
            starts: Turns::per_second(STARTS_PER_SECOND),
            extra: Turns::per_second(EXTRA_POLLS.most),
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
    pub(super) async fn extra(&self) {
        self.extra.wait().await;
    }

    pub(super) fn allows_routine_complete_poll(&self) -> bool {
        self.routine_complete.try_take()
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
        let waits = join_all((0..1_000).map(|_| timeout(within, pace.extra()))).await;
        assert_eq!(waits.iter().flatten().count(), 300);
        // Those that gave up leave no debt.
        pace.extra().await;
        assert_eq!(began.elapsed().as_millis(), 3_000);
    }

    #[tokio::test(start_paused = true)]
    async fn silent_clusters_do_not_delay_a_regular_poll() {
        let pace = PollPace::default();
        let silent = join_all((0..1_000).map(|_| async {
            loop {
                pace.extra().await;
                let _running = pace.start().await;
                sleep(super::super::POLL_TIMEOUT).await;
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
