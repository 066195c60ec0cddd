//! When a cluster is polled, and how much each poll reads. No I/O and no clock.

use std::{collections::BTreeSet, time::Duration};

use quorate_driver_api::Depth;
use quorate_model::{MemberId, Verdict};
use tokio::time::Instant;

/// After a change, polls stay frequent for this long: until the longest election has ended and its
/// result is judged.
const JUDGED_WITHIN: Duration = Duration::from_secs(20);
/// The shortest time between two complete polls that check whether an issue has ended.
const ISSUE_CHECK: Duration = Duration::from_secs(5);
/// The longest time between them while someone views the cluster.
const VIEWED_ISSUE_CHECK: Duration = Duration::from_secs(15);
/// All members are read completely this many times less often than the leader.
const DETAILS_PER_COMPLETE_POLL: u32 = 10;

/// The times between polls of a cluster, as in `[polling]`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PollIntervals {
    /// While nobody views the cluster.
    pub idle: Duration,
    /// While its row is on someone's screen.
    pub fleet: Duration,
    /// While its page is on someone's screen, a change runs, or something has just changed.
    pub active: Duration,
    /// Between reads that the backend logs, while nobody views the cluster.
    pub details: Duration,
}

impl Default for PollIntervals {
    fn default() -> Self {
        Self {
            idle: Duration::from_secs(15),
            fleet: Duration::from_secs(5),
            active: Duration::from_millis(500),
            details: Duration::from_secs(60),
        }
    }
}

/// Who needs the state of the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Demand {
    Nobody,
    /// Its row is on someone's screen.
    Fleet,
    /// Its page is on someone's screen.
    Viewer,
    /// A change runs on it.
    Change,
}

/// The result of a poll, as far as it decides when the next ones are due.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct PollResult {
    pub verdict: Verdict,
    pub leader: Option<MemberId>,
    /// The members that answered.
    pub answering: BTreeSet<MemberId>,
    /// There is an issue whose end may show only in a complete poll.
    pub has_issue: bool,
    /// Quorate's credential lacks a permission.
    pub lacks_permission: bool,
}

impl PollIntervals {
    /// The longest time from the start of one poll to the start of the next.
    pub(crate) fn longest(&self) -> Duration {
        self.idle.max(self.fleet).max(self.active)
    }
}

/// The polls so far, and requests for others.
#[derive(Debug)]
pub(crate) struct PollSchedule {
    pub intervals: PollIntervals,
    result: Option<PollResult>,
    /// When `result` became what it is.
    pub changed: Option<Instant>,
    /// When the last poll with evidence began, and the last complete one.
    evidence: Option<Instant>,
    complete: Option<Instant>,
    /// Since when someone waits for a complete poll.
    requested: Option<Instant>,
}

impl PollSchedule {
    pub(crate) fn new(intervals: PollIntervals) -> Self {
        Self {
            intervals,
            result: None,
            changed: None,
            evidence: None,
            complete: None,
            requested: None,
        }
    }

    /// The next poll that begins after `now` must be complete.
    pub(crate) fn request_complete(&mut self, now: Instant) {
        self.requested = Some(now);
    }

    /// Someone opens the cluster: a known issue may have ended.
    pub(crate) fn open(&mut self, now: Instant) {
        if self.has_issue() {
            self.request_complete(now);
        }
    }

    /// Whether a complete poll has begun after `since`.
    pub(crate) fn is_complete_since(&self, since: Instant) -> bool {
        self.complete.is_some_and(|began| began >= since)
    }

    /// Whether someone waits for a complete poll.
    pub(crate) fn is_complete_requested(&self) -> bool {
        self.requested.is_some_and(|at| !self.is_complete_since(at))
    }

    /// How much a poll that begins now has to read.
    pub(crate) fn depth(&self, demand: Demand, now: Instant) -> Depth {
        let is_older = |began: Option<Instant>, age: Duration| {
            began.is_none_or(|began| now.saturating_duration_since(began) >= age)
        };
        if demand == Demand::Change
            || self.is_complete_requested()
            || is_older(self.complete, self.complete_interval(demand))
        {
            Depth::Complete
        } else if demand == Demand::Viewer
            || self.has_issue()
            || is_older(self.evidence, self.intervals.details)
        {
            Depth::Evidence
        } else {
            Depth::Pulse
        }
    }

    /// Whether a complete poll has no other reason than the age of the last one, so that it can wait.
    pub(crate) fn is_routine(&self, demand: Demand) -> bool {
        matches!(demand, Demand::Nobody | Demand::Fleet)
            && self.complete.is_some()
            && !self.is_complete_requested()
            && !self.has_issue()
    }

    /// The time from the start of one poll to the start of the next.
    pub(crate) fn interval(&self, demand: Demand, now: Instant) -> Duration {
        let is_judged = self
            .changed
            .is_some_and(|at| now.saturating_duration_since(at) >= JUDGED_WITHIN);
        match demand {
            Demand::Nobody if is_judged => self.intervals.idle,
            Demand::Fleet if is_judged => self.intervals.fleet,
            _ => self.intervals.active,
        }
    }

    /// Whether the cluster has ceased to be healthy with `next`, or a member has ceased to respond.
    pub(crate) fn worsens_with(&self, next: &PollResult) -> bool {
        self.result.as_ref().is_some_and(|last| {
            (last.verdict == Verdict::Ok && next.verdict != Verdict::Ok)
                || !last.answering.is_subset(&next.answering)
        })
    }

    /// Records a poll that `began` with this `depth`.
    pub(crate) fn record(&mut self, began: Instant, depth: Depth, result: PollResult) {
        if depth >= Depth::Evidence {
            self.evidence = Some(began);
        }
        if depth == Depth::Complete {
            self.complete = Some(began);
        }
        if self.result.as_ref() != Some(&result) {
            self.result = Some(result);
            self.changed = Some(began);
        }
    }

    /// Records that a poll had no result. The next ones follow soon.
    pub(crate) fn record_failure(&mut self, began: Instant) {
        self.changed = Some(began);
    }

    fn has_issue(&self) -> bool {
        let result = self.result.as_ref();
        result.is_some_and(|result| result.has_issue)
    }

    fn lacks_permission(&self) -> bool {
        let result = self.result.as_ref();
        result.is_some_and(|result| result.lacks_permission)
    }

    /// The longest time between two complete polls. The longer an issue lasts, the less often they check
    /// whether it has ended.
    fn complete_interval(&self, demand: Demand) -> Duration {
        let details = self.intervals.details;
        let is_viewed = demand == Demand::Viewer;
        match self.complete.zip(self.changed) {
            Some((complete, changed)) if self.has_issue() => {
                let longest = if is_viewed {
                    VIEWED_ISSUE_CHECK.min(details)
                } else {
                    details
                };
                let lasted = complete.saturating_duration_since(changed);
                lasted.clamp(ISSUE_CHECK.min(longest), longest)
            }
            // The viewer may be changing the credential's rights now.
            _ if is_viewed && self.lacks_permission() => details,
            _ => details * DETAILS_PER_COMPLETE_POLL,
        }
    }
}

#[cfg(test)]
mod tests;
