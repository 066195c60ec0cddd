//! Decides which notifications a receiver is due. Pure: `now` is a parameter.
//!
//! The state holds what the receiver knows, and a notification is the difference to the current
//! issues. So a receiver that was unreachable for an hour gets one summary, and a restart repeats
//! nothing.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
};

use quorate_domain::{host_outage::members_of, text};
use quorate_model::{ClusterName, Issue, IssueCode, Severity, Timestamp};
use serde::{Deserialize, Serialize};

use super::NotifiedIssue;

/// How long the first change waits for others, to be sent together with them. The issues are
/// compared once a second, so a notification is sent 3 to 4 seconds after the issue.
const GROUP_MS: u64 = 2_500;
/// Changes that are more recent wait for the next notification: they may be over in a moment.
const STABLE_MS: u64 = 1_000;
/// An issue that returns this soon after its reported end is flickering. Its next end is reported
/// only when it has been gone for as long.
const FLICKER_MS: u64 = 10 * 60 * 1_000;

/// An issue, and the cluster that it is about; `None` for Quorate itself.
pub(crate) type Located = (Option<ClusterName>, Issue);

/// What one receiver knows.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ReceiverState {
    issues: Vec<TrackedIssue>,
    last_id: u64,
    /// Changes that were over before the receiver could be reached.
    missed: u32,
    /// The last attempt to reach the receiver failed.
    is_unreachable: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct TrackedIssue {
    issue: NotifiedIssue,
    started_at: Timestamp,
    /// The severity that the receiver knows; `None` while it does not know of the issue, and once it
    /// knows of the end.
    reported: Option<Severity>,
    is_flickering: bool,
}

impl TrackedIssue {
    const fn is_over(&self) -> bool {
        self.issue.ended_at.is_some()
    }

    /// Whether the receiver knows that it is over.
    const fn is_closed(&self) -> bool {
        self.is_over() && self.reported.is_none()
    }

    /// How long the receiver has been due a report of this issue; `None` if it knows everything.
    fn due_ms(&self, now: Timestamp) -> Option<u64> {
        match self.issue.ended_at {
            None if self.reported == Some(self.issue.issue.severity) => None,
            None => Some(now.since(self.started_at)),
            Some(_) if self.reported.is_none() => None,
            Some(ended_at) => {
                let gone_ms = now.since(ended_at);
                (!self.is_flickering || gone_ms >= FLICKER_MS).then_some(gone_ms)
            }
        }
    }

    /// The issue still exists. What the receiver knows changes only if it has become more severe.
    fn update(&mut self, issue: &Issue) {
        self.issue.ended_at = None;
        self.issue.is_resolved = false;
        if self.reported.is_none() || issue.severity > self.issue.issue.severity {
            let since = self.issue.issue.since;
            self.issue.issue = Issue {
                since,
                ..issue.without_scripts(self.issue.cluster.as_ref().map_or("", ClusterName::as_str))
            };
        }
    }
}

impl ReceiverState {
    /// Compares the state with all issues about the receiver's clusters. New ones count from
    /// `severity` on. `is_complete`: issues that are missing have ended.
    pub(crate) fn update(
        &mut self,
        issues: &[Located],
        severity: Severity,
        is_complete: bool,
        now: Timestamp,
    ) {
        let mut missing: BTreeMap<_, Vec<TrackedIssue>> = BTreeMap::new();
        // If the clock was ahead, starts and ends would be reported only when this time comes.
        for mut tracked in std::mem::take(&mut self.issues) {
            tracked.started_at = tracked.started_at.min(now);
            let ended_at = tracked.issue.ended_at;
            tracked.issue.ended_at = ended_at.map(|ended_at| ended_at.min(now));
            let place = place_of(tracked.issue.cluster.as_ref(), &tracked.issue.issue);
            missing.entry(place).or_default().push(tracked);
        }
        for (cluster, issue) in issues {
            let known = missing.get_mut(&place_of(cluster.as_ref(), issue));
            match known.and_then(|known| take_issue_of(cluster.as_ref(), issue, known)) {
                Some(mut tracked) if !tracked.is_closed() => {
                    let has_returned = tracked.is_over() && self.is_unreachable;
                    self.missed = self.missed.saturating_add(u32::from(has_returned));
                    tracked.update(issue);
                    self.issues.push(tracked);
                }
                closed if issue.severity >= severity => {
                    let tracked = TrackedIssue {
                        issue: self.new_issue(cluster.as_ref(), issue),
                        started_at: now,
                        reported: None,
                        is_flickering: closed.is_some(),
                    };
                    self.issues.push(tracked);
                }
                closed => self.issues.extend(closed),
            }
        }
        for tracked in missing.into_values().flatten() {
            // Every outage of the database ends with a start, which needs no time to know that.
            // Requests are loaded at the start. What the receiver does not know yet can start again.
            let has_ended = is_complete
                || tracked.reported.is_none()
                || matches!(
                    tracked.issue.issue.code,
                    IssueCode::DatabaseDown | IssueCode::ApprovalNeeded
                );
            if has_ended && !tracked.is_over() {
                self.end(tracked, now)
            } else {
                self.issues.push(tracked)
            }
        }
        self.issues.retain(|tracked| {
            let ended_at = tracked.issue.ended_at.filter(|_| tracked.is_closed());
            ended_at.is_none_or(|ended_at| now.since(ended_at) < FLICKER_MS)
        });
    }

    fn new_issue(&mut self, cluster: Option<&ClusterName>, issue: &Issue) -> NotifiedIssue {
        self.last_id = self.last_id.saturating_add(1);
        NotifiedIssue {
            id: format!("{}-{}", issue.since.unix_ms(), self.last_id),
            cluster: cluster.cloned(),
            issue: issue.without_scripts(cluster.map_or("", ClusterName::as_str)),
            ended_at: None,
            is_resolved: false,
        }
    }

    fn end(&mut self, mut tracked: TrackedIssue, now: Timestamp) {
        if tracked.reported.is_some() {
            tracked.issue.ended_at = Some(now);
            tracked.issue.is_resolved = true;
            self.issues.push(tracked);
        } else if self.is_unreachable && now.since(tracked.started_at) >= GROUP_MS {
            self.missed = self.missed.saturating_add(1);
        }
    }

    /// Ends the issues of clusters that are no longer monitored for this receiver. Whether they are
    /// resolved is unknown.
    pub(crate) fn end_unmonitored(
        &mut self,
        is_monitored: impl Fn(&ClusterName) -> bool,
        now: Timestamp,
    ) {
        for tracked in self.issues.iter_mut().filter(|tracked| !tracked.is_over()) {
            let on_host = members_of(&tracked.issue.issue)
                .iter()
                .map(|member| &member.cluster);
            let is_watched = on_host.chain(&tracked.issue.cluster).all(&is_monitored);
            if !is_watched {
                tracked.issue.ended_at = Some(now);
                tracked.is_flickering = false;
            }
        }
    }

    /// What the receiver should be sent now: the issues that started, rose or ended, and the number
    /// of changes that it missed. `None` if it is not due anything yet.
    pub(crate) fn due(&self, now: Timestamp) -> Option<(Vec<NotifiedIssue>, u32)> {
        let changed = self.issues.iter().filter_map(|tracked| {
            let due_ms = tracked.due_ms(now).filter(|due_ms| *due_ms >= STABLE_MS)?;
            Some((due_ms, tracked))
        });
        let changed: Vec<_> = changed.collect();
        let is_due = changed.iter().any(|(due_ms, _)| *due_ms >= GROUP_MS);
        if !is_due && self.missed == 0 {
            return None;
        }
        let changed = changed.into_iter();
        let mut issues: Vec<_> = changed.map(|(_, tracked)| tracked.issue.clone()).collect();
        // What is still wrong comes first, beginning with the most severe.
        issues.sort_by_key(|notified| {
            (
                notified.ended_at.is_some(),
                Reverse(notified.issue.severity),
            )
        });
        Some((issues, self.missed))
    }

    /// The issues that the receiver knows and that still exist.
    pub(crate) fn open(&self) -> Vec<NotifiedIssue> {
        let known = self.issues.iter();
        let known = known.filter(|tracked| !tracked.is_over() && tracked.reported.is_some());
        known.map(|tracked| tracked.issue.clone()).collect()
    }

    /// Those of `issues` that the receiver knows with a lower severity, with that severity.
    pub(crate) fn superseded_by(&self, issues: &[NotifiedIssue]) -> Vec<NotifiedIssue> {
        let ids: BTreeSet<&String> = issues.iter().map(|issue| &issue.id).collect();
        let former = |tracked: &TrackedIssue| {
            let severity = tracked.reported?;
            let has_risen = severity != tracked.issue.issue.severity;
            (has_risen && ids.contains(&tracked.issue.id)).then(|| {
                let mut former = tracked.issue.clone();
                former.issue.severity = severity;
                former
            })
        };
        self.issues.iter().filter_map(former).collect()
    }

    /// The receiver has accepted a notification with these issues.
    pub(crate) fn accepted(&mut self, issues: &[NotifiedIssue]) {
        (self.missed, self.is_unreachable) = (0, false);
        let ids: BTreeSet<&String> = issues.iter().map(|issue| &issue.id).collect();
        for tracked in &mut self.issues {
            if ids.contains(&tracked.issue.id) {
                let severity = tracked.issue.issue.severity;
                tracked.reported = (!tracked.is_over()).then_some(severity);
            }
        }
    }

    pub(crate) const fn failed(&mut self) {
        self.is_unreachable = true;
    }

    /// The part that must survive a restart. The rest is found again, and its texts change often.
    pub(crate) fn durable(&self) -> Self {
        let mut durable = self.clone();
        durable
            .issues
            .retain(|tracked| tracked.is_over() || tracked.reported.is_some());
        durable
    }
}

/// The cluster and the host that an issue is about.
fn place_of(cluster: Option<&ClusterName>, issue: &Issue) -> (Option<ClusterName>, Option<String>) {
    let host = issue.host.as_ref().map(|host| host.name.clone());
    (cluster.cloned(), host)
}

/// Removes the one that matches `issue` from the tracked issues of its place. Its text may have changed since. A cluster may have
/// several issues that differ only in their texts; so do those of Quorate itself, whose texts do
/// not change.
fn take_issue_of(
    cluster: Option<&ClusterName>,
    issue: &Issue,
    issues: &mut Vec<TrackedIssue>,
) -> Option<TrackedIssue> {
    let has_same_text = |tracked: &TrackedIssue| tracked.issue.issue.text == issue.text;
    let is_same = |tracked: &TrackedIssue| {
        let known = &tracked.issue;
        known.issue.code == issue.code
            && known.issue.member == issue.member
            && is_same_decision(&known.issue, issue)
            && (cluster.is_some() || issue.host.is_some() || has_same_text(tracked))
    };
    let same = issues
        .iter()
        .enumerate()
        .filter(|(_, tracked)| is_same(tracked));
    let (index, _) =
        same.min_by_key(|(_, tracked)| (!has_same_text(tracked), tracked.is_closed()))?;
    Some(issues.remove(index))
}

/// Each decision of a policy and each request is an issue of its own, not the return of the last one.
fn is_same_decision(one: &Issue, other: &Issue) -> bool {
    match one.code {
        IssueCode::PolicyActs => one.since == other.since,
        IssueCode::ApprovalNeeded => one.since == other.since && one.next_steps == other.next_steps,
        IssueCode::PolicyWaits => {
            text::policy_gist(&one.text) == text::policy_gist(&other.text)
                && one.next_steps == other.next_steps
        }
        _ => true,
    }
}

#[cfg(test)]
mod tests;
