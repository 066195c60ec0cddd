//! Merges each poll into the history of a cluster: restarts, lag with hysteresis, changes of the
//! leader, and when each issue began.

use quorate_model::{
    Answer, Leader, LeaderStatus, MemberId, NodeReport, Observation, OpenWork, Registration,
    Thresholds, Timestamp,
};

pub use crate::state::{ClusterState, KeptOff, Lineage, Memory, Trends};
use crate::{
    rules::{
        issues,
        observe::{
            lag::lag,
            leader,
            leader::active_report,
            participation,
            status::{ANSWER_HOLDS_MS, ClusterStatus, STARTING_MS, TRANSFER_MS},
        },
    },
    state::{LAG_SAMPLES, UnappliedEntries},
};

/// Time between two lag samples, in milliseconds.
const LAG_SAMPLE_EVERY_MS: u64 = 10_000;

/// The part of a longer time between two polls that counts as observed, in milliseconds. A leader that
/// is missing in a poll may have been lost just before it.
const OBSERVED_MS: u64 = 5_000;

/// A poll that is dated further ahead was made before the clock was set back, in milliseconds.
const CLOCK_STEP_MS: u64 = 5_000;

/// Merges a new observation into the history. Pure: `(previous, observation, work, now) ->
/// next`.
#[must_use]
pub fn remember(
    previous: Memory,
    registration: &Registration,
    observation: &Observation,
    work: &OpenWork,
    now: Timestamp,
) -> Memory {
    let mut next = previous;
    if observation.membership.is_some() && !observation.membership_remembered {
        next.membership_reported_at = Some(observation.taken_at);
    }
    next.count_restarts(observation, work);
    for node in &observation.nodes {
        next.record_report(node);
    }
    next.prune_removed_members(observation);
    next.update_lag(&registration.thresholds, observation);
    let lacked_leader = next.leader_agreed_at != next.polled_at;
    let is_recent = next
        .polled_at
        .is_some_and(|at| now.since(at) <= ANSWER_HOLDS_MS);
    let leader = leader::leader(observation, now);
    next.trends.update(observation, now);
    // The figures of a leader with other data are not those of the cluster.
    let differing = &next.trends.differing_data;
    if !leader
        .member
        .as_ref()
        .is_some_and(|id| differing.contains_key(id))
    {
        next.lineage
            .update(observation, &leader, is_recent && !lacked_leader);
    }
    next.skip_unobserved_time(now);
    next.update_divergence(observation, &leader, lacked_leader, now);
    next.update_returns(observation, &leader);
    next.update_unapplied(observation, &leader);
    next.update_removals(observation);
    let status = ClusterStatus::new(registration, observation, &next, work, now);
    let leader = status.leader.clone();
    let found = issues::issues(&status);
    let start_times = issues::start_times(found);
    let is_planned = next
        .leader
        .as_ref()
        .is_some_and(|id| issues::work::hands_over(work, id));
    next.update_leader(leader, is_planned, now);
    next.issue_since = start_times;
    next
}

impl Memory {
    /// After the clock was set back, starts again as after a restart. Otherwise, a grace period that
    /// began in the future would hide a failure until that time comes.
    #[must_use]
    pub fn without_future(mut self, now: Timestamp) -> Self {
        if let Some(suspected) = &mut self.lineage.suspected {
            suspected.at = suspected.at.min(now);
        }
        if let Some(split) = &mut self.lineage.split {
            split.since = split.since.min(now);
        }
        let polled_at = self.polled_at;
        if polled_at.is_none_or(|at| at.since(now) <= CLOCK_STEP_MS) {
            return self;
        }
        let trends = &mut self.trends;
        trends.leader_changes.retain(|at| *at <= now);
        trends.automatic_removals.retain(|_, at| *at <= now);
        trends.restarts.clear();
        trends.versions_differ_since = trends.versions_differ_since.map(|at| at.min(now));
        Self {
            lineage: self.lineage,
            trends: self.trends,
            last_snapshot_at: self.last_snapshot_at,
            snapshots: self.snapshots,
            restore_tests: self.restore_tests,
            ..Self::default()
        }
    }

    fn record_report(&mut self, node: &NodeReport) {
        let id = node.id.clone();
        if node.is_down() {
            self.away_at.insert(id.clone(), node.at);
        }
        if matches!(node.answer, Answer::Silent(_)) {
            self.silent_since.entry(id).or_insert(node.at);
            return;
        }
        if let Some(says) = active_report(node) {
            self.detect_restart(id.clone(), node.at, says.instance.as_deref());
            self.products
                .extend(says.product.map(|product| (id.clone(), product)));
            if let Some(index) = says.last_index {
                self.last_index.insert(id.clone(), index);
            }
            if let Some(index) = says.applied_index {
                self.last_applied.insert(id.clone(), index);
            }
        }
        if node.has_responded() {
            self.silent_since.remove(&id);
            self.last_answer.insert(id, node.at);
        }
    }

    /// A restart shows as a new instance ID; where the backend reports none, as the end of a
    /// silence.
    fn detect_restart(&mut self, id: MemberId, at: Timestamp, instance: Option<&str>) {
        let restarted = match (self.instances.get(&id), instance) {
            (Some(last_known), Some(reported)) => last_known != reported,
            (None, Some(_)) => false,
            (_, None) => self.silent_since.contains_key(&id),
        };
        if let Some(reported) = instance {
            self.instances.insert(id.clone(), reported.to_owned());
        }
        if restarted {
            self.restarted_at.insert(id, at);
        }
    }

    /// Drops the history of nodes that are no longer members. A new member with an old ID must not
    /// inherit it.
    fn prune_removed_members(&mut self, observation: &Observation) {
        let members = observation.membership.as_ref();
        let was_reported = members.is_some() && !observation.membership_remembered;
        // While no node reports the membership, the polled addresses replace it.
        let was_polled = |id: &MemberId| observation.nodes.iter().any(|node| node.id == *id);
        let stays = |id: &MemberId| {
            members.is_some_and(|members| members.member(id).is_some())
                || (!was_reported && was_polled(id))
        };
        self.last_answer.retain(|id, _| stays(id));
        self.last_applied.retain(|id, _| stays(id));
        self.last_index.retain(|id, _| stays(id));
        self.lagging_since.retain(|id, _| stays(id));
        self.lag_history.retain(|id, _| stays(id));
        self.products.retain(|id, _| stays(id));
        self.instances.retain(|id, _| stays(id));
        self.restarted_at.retain(|id, _| stays(id));
        self.away_at.retain(|id, _| stays(id));
        self.down.retain(|id| stays(id));
        if was_reported {
            self.trends.restarts.retain(|id, _| stays(id));
        }
        self.silent_since.retain(|id, _| stays(id));
        self.diverging_since.retain(|id, _| stays(id));
        self.lacks_entries_since.retain(|id, _| stays(id));
    }

    fn update_lag(&mut self, thresholds: &Thresholds, observation: &Observation) {
        let Some(membership) = &observation.membership else {
            return;
        };
        for member in &membership.members {
            let Some((lag, _)) = lag(observation, &member.id) else {
                continue;
            };
            let lagging = self.lagging_since.contains_key(&member.id);
            if is_lagging(lagging, lag, thresholds) {
                self.lagging_since
                    .entry(member.id.clone())
                    .or_insert(observation.taken_at);
            } else {
                self.lagging_since.remove(&member.id);
            }
            let samples = self.lag_history.entry(member.id.clone()).or_default();
            sample(samples, observation.taken_at, lag);
        }
    }

    /// Clusters that nobody views are polled rarely.
    fn skip_unobserved_time(&mut self, now: Timestamp) {
        let last = self.polled_at.replace(now).unwrap_or(now);
        let unobserved = now.since(last).saturating_sub(OBSERVED_MS);
        let agreed = &mut self.leader_agreed_at;
        *agreed = agreed.map(|at| at.plus_ms(unobserved));
    }

    /// Without an agreed leader it is unknown which members follow. `lacked_leader`: the previous poll had
    /// none.
    fn update_divergence(
        &mut self,
        observation: &Observation,
        leader: &Leader,
        lacked_leader: bool,
        now: Timestamp,
    ) {
        if leader.status != LeaderStatus::Agreed {
            self.leader_agreed_at.get_or_insert(now);
            self.lacks_entries_since.clear();
            return;
        }
        let last = self.leader_agreed_at.replace(now);
        // After this time without a leader, the tolerance is 0. It rises again only with evidence, so no
        // grace period for the election applies.
        let is_late = lacked_leader && last.is_some_and(|last| now.since(last) > TRANSFER_MS);
        let since = if is_late {
            now.minus_ms(TRANSFER_MS)
        } else {
            now
        };
        // A stalled voter counts again only when a poll shows that it stores entries.
        let still_stalled = participation::connections(observation).filter_map(|connection| {
            let id = &connection.member.id;
            participation::stalled_since(self, id, observation)?;
            let entry = (id.clone(), *self.lacks_entries_since.get(id)?);
            let is_follower = leader.member.as_ref() != Some(id);
            (is_follower && connection.stored_index().is_none()).then_some(entry)
        });
        let still_stalled = still_stalled.collect();
        let before = std::mem::replace(&mut self.lacks_entries_since, still_stalled);
        for (id, stored) in participation::lacking_entries(observation, leader) {
            let unchanged = before.get(id).filter(|(index, _)| *index == stored);
            let since = unchanged.copied().unwrap_or((stored, observation.taken_at));
            self.lacks_entries_since.insert(id.clone(), since);
        }
        for connection in participation::connections(observation) {
            let id = &connection.member.id;
            // Otherwise it would get the grace period, and count again, when it also loses its leader.
            let stalled = participation::stalled_since(self, id, observation);
            if let Some(since) = stalled.or(connection.divergence(leader).map(|_| since)) {
                self.diverging_since.entry(id.clone()).or_insert(since);
            } else {
                self.diverging_since.remove(id);
            }
        }
    }

    /// A member that has returned is starting until the evidence is newer than its absence.
    fn update_returns(&mut self, observation: &Observation, leader: &Leader) {
        for connection in participation::connections(observation) {
            let id = &connection.member.id;
            let is_over = |at: &Timestamp| {
                let since_ms = observation.taken_at.since(*at);
                since_ms > STARTING_MS || connection.has_evidence_within(leader, since_ms)
            };
            if self.away_at.get(id).is_some_and(is_over) {
                self.away_at.remove(id);
            }
        }
    }

    fn update_unapplied(&mut self, observation: &Observation, leader: &Leader) {
        let mut nodes = observation
            .nodes
            .iter()
            .filter(|_| leader.member == self.leader);
        let says = nodes
            .find(|report| Some(&report.id) == leader.member.as_ref())
            .and_then(active_report);
        let indexes = says.and_then(|report| report.applied_index.zip(report.commit_index));
        let waiting = indexes.filter(|(applied, committed)| applied < committed);
        self.unapplied = waiting.map(|(applied, committed)| {
            let unchanged = self.unapplied.filter(|before| before.applied == applied);
            unchanged.unwrap_or(UnappliedEntries {
                applied,
                committed,
                since: observation.taken_at,
            })
        });
    }

    /// `is_planned`: Quorate moves leadership away from the last leader, so a change is no sign of instability.
    fn update_leader(&mut self, leader: Leader, is_planned: bool, now: Timestamp) {
        if leader.status != LeaderStatus::Agreed {
            return;
        }
        // Some backends report the term in some polls only.
        let terms = self.leader_term.zip(leader.term);
        let same = self.leader == leader.member && terms.is_none_or(|(was, is)| was == is);
        // It is unknown since when the first observed leader has led.
        if !same && self.leader.is_some() && !is_planned {
            self.trends.leader_changes.push(now);
        }
        if !same {
            self.leader_since = self.leader.is_some().then_some(now);
            self.leader_observed_since = Some(now);
        }
        self.leader = leader.member;
        self.leader_term = leader.term.or(self.leader_term.filter(|_| same));
    }
}

/// Hysteresis: lagging begins above `lag_warn` and ends at half of it or less.
#[must_use]
pub const fn is_lagging(was: bool, lag: u64, thresholds: &Thresholds) -> bool {
    if was {
        lag > thresholds.lag_warn / 2
    } else {
        lag > thresholds.lag_warn
    }
}

fn sample(samples: &mut Vec<(Timestamp, u64)>, at: Timestamp, lag: u64) {
    let due = samples
        .last()
        .is_none_or(|(last, _)| at.since(*last) >= LAG_SAMPLE_EVERY_MS);
    if due {
        samples.push((at, lag));
    }
    let surplus = samples.len().saturating_sub(LAG_SAMPLES);
    samples.drain(..surplus);
}

#[cfg(test)]
mod tests;
