//! The recent past of each member, for people to read. No decision depends on it, and it is not saved.

use std::{collections::BTreeMap, num::NonZeroU32};

use quorate_model::{ClusterView, Event, EventKind, MemberId, MemberView, Observation, Timestamp};

/// Together, the slots cover 15 minutes.
pub const SLOTS: usize = 60;
pub const SLOT_MS: u64 = 15_000;

/// A figure that some backends report for a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum MemberMetric {
    LagEntries,
    DiskSyncMicroseconds,
    LeaderContactMilliseconds,
    StoreKilobytes,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MetricSeries {
    pub metric: MemberMetric,
    /// The highest value of each slot, oldest first. `None` is a gap.
    pub values: [Option<u32>; SLOTS],
    /// From the newest poll.
    pub current: Option<u32>,
}

/// What stays of interest when a member no longer responds.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LastKnown {
    pub version: Option<String>,
    /// The earliest end of its certificates.
    pub certificate_expires: Option<Timestamp>,
}

impl LastKnown {
    fn update(&mut self, poll: &Observation, member: &MemberView) {
        if member.version.is_some() {
            self.version.clone_from(&member.version);
        }
        let own = poll.nodes.iter().filter(|node| node.id == member.id);
        let ends = own.flat_map(|node| {
            [
                node.response.certificate_expires,
                node.response.peer_certificate_expires,
            ]
        });
        let earlier = self.certificate_expires.filter(|_| !member.answering);
        self.certificate_expires = ends.flatten().min().or(earlier);
    }
}

/// The figures of one cluster: about 250 bytes for each member and reported metric.
#[derive(Debug, Default)]
pub struct MemberHistory {
    members: BTreeMap<MemberId, (LastKnown, Vec<Track>)>,
    recorded_at: Timestamp,
    /// Without another poll until then, a gap begins.
    valid_until: Timestamp,
}

/// Each value is stored plus one, so that a gap needs no space of its own.
#[derive(Clone, Copy, Debug)]
struct Track {
    metric: MemberMetric,
    slots: [Option<NonZeroU32>; SLOTS],
    current: Option<NonZeroU32>,
}

impl Track {
    /// Moves on by `passed` slots. Those without a poll keep the last value only if `is_continuous`.
    fn advance(&mut self, passed: usize, is_continuous: bool, value: Option<NonZeroU32>) {
        let between = self.current.filter(|_| is_continuous && value.is_some());
        self.slots.rotate_left(passed);
        self.slots[SLOTS - passed..].fill(between);
        let [.., newest] = &mut self.slots;
        *newest = value.max(newest.filter(|_| passed == 0));
        self.current = value;
    }
}

impl MemberHistory {
    /// Adds a poll. `view` is its rendering.
    pub fn record(&mut self, view: &ClusterView, poll: &Observation, next_within_ms: u64) {
        let now = poll.taken_at;
        let passed = self.slots_until(now);
        let is_continuous = self.is_valid_at(now);
        self.members.retain(|id, _| view.member(id).is_some());
        for member in &view.members {
            let (known, tracks) = self.members.entry(member.id.clone()).or_default();
            known.update(poll, member);
            for (metric, value) in readings(view, poll, member) {
                if value.is_some() && tracks.iter().all(|track| track.metric != metric) {
                    tracks.reserve_exact(1);
                    tracks.push(Track {
                        metric,
                        slots: [None; SLOTS],
                        current: None,
                    });
                    tracks.sort_by_key(|track| track.metric);
                }
                if let Some(track) = tracks.iter_mut().find(|track| track.metric == metric) {
                    track.advance(passed, is_continuous, value.map(stored));
                }
            }
        }
        self.recorded_at = now;
        self.valid_until = now.plus_ms(next_within_ms);
    }

    /// The metrics that have a value in the 15 minutes before `now`.
    #[must_use]
    pub fn series(&self, member: &MemberId, now: Timestamp) -> Vec<MetricSeries> {
        let now = now.max(self.recorded_at);
        let is_valid = self.is_valid_at(now);
        let read = |value: Option<NonZeroU32>| value.map(|value| value.get() - 1);
        let tracks = self
            .members
            .get(member)
            .into_iter()
            .flat_map(|(_, tracks)| tracks)
            .copied();
        let all = tracks.map(|mut track| {
            let current = track.current.filter(|_| is_valid);
            track.advance(self.slots_until(now), is_valid, current);
            MetricSeries {
                metric: track.metric,
                values: track.slots.map(read),
                current: read(current),
            }
        });
        all.filter(|series| series.values.iter().any(Option::is_some))
            .collect()
    }

    #[must_use]
    pub fn last_known(&self, member: &MemberId) -> LastKnown {
        let known = self.members.get(member).map(|(known, _)| known.clone());
        known.unwrap_or_default()
    }

    fn is_valid_at(&self, now: Timestamp) -> bool {
        (self.recorded_at..=self.valid_until).contains(&now)
    }

    /// All slots if the clock was set back.
    fn slots_until(&self, now: Timestamp) -> usize {
        let slot = |at: Timestamp| at.since(Timestamp::default()) / SLOT_MS;
        let passed = slot(now).checked_sub(slot(self.recorded_at));
        let passed = passed.and_then(|passed| usize::try_from(passed).ok());
        passed.map_or(SLOTS, |passed| passed.min(SLOTS))
    }
}

fn stored(value: u64) -> NonZeroU32 {
    NonZeroU32::MIN.saturating_add(u32::try_from(value).unwrap_or(u32::MAX))
}

fn readings(
    view: &ClusterView,
    poll: &Observation,
    member: &MemberView,
) -> [(MemberMetric, Option<u64>); 4] {
    let node = poll.nodes.iter().find(|node| node.id == member.id);
    let disk_sync = node.and_then(|node| node.says.as_ref()?.disk_sync_us);
    let contact = member
        .last_contact_ms
        .filter(|_| !view.is_led_by(&member.id));
    [
        // In an idle cluster, the leader reports no lag for a dead member.
        (
            MemberMetric::LagEntries,
            member.lag.filter(|_| member.answering),
        ),
        (MemberMetric::DiskSyncMicroseconds, disk_sync),
        (MemberMetric::LeaderContactMilliseconds, contact),
        (
            MemberMetric::StoreKilobytes,
            member.store.map(|store| store.bytes / 1_000),
        ),
    ]
}

/// Whether an event of the member's cluster belongs to its activity.
#[must_use]
pub fn is_about(event: &Event, member: &MemberView) -> bool {
    let is_name = |word: &str| word == member.label() || word == member.name;
    match &event.what {
        EventKind::MaintenanceStarted { members, .. }
        | EventKind::MaintenanceEnded { members, .. } => members.iter().any(|name| is_name(name)),
        // Of a group that nobody watched, only the counts are known. It may be about any member.
        EventKind::MembershipChanged { member_ids, .. } if member_ids.is_empty() => true,
        EventKind::Change { member_ids, .. }
        | EventKind::Plan { member_ids, .. }
        | EventKind::MembershipChanged { member_ids, .. } => member_ids.contains(&member.id),
        other => other.member() == Some(&member.id),
    }
}

#[cfg(test)]
mod tests {
    use quorate_model::EventContext;

    use super::*;
    use crate::test_cluster::TestCluster;

    fn at(seconds: u64) -> Timestamp {
        Timestamp::default().plus_ms(seconds * 1_000)
    }

    fn record(history: &mut MemberHistory, cluster: TestCluster, seconds: u64) {
        let mut poll = cluster.observation();
        poll.taken_at = at(seconds);
        history.record(&cluster.view(), &poll, 35_000);
    }

    /// The last four slots of n2's lag at second 50, and its current lag. Without a lag, it is silent.
    fn lags(polls: &[(u64, Option<u64>)]) -> (Vec<Option<u32>>, Option<u32>) {
        let mut history = MemberHistory::default();
        for (seconds, lag) in polls {
            let cluster = TestCluster::voters(3).indexes("n1", 100, 100);
            let cluster = match lag {
                Some(lag) => cluster.indexes("n2", 100 - lag, 100 - lag),
                None => cluster.silent("n2").progress("n2", 100),
            };
            record(&mut history, cluster, *seconds);
        }
        let series = history.series(&"n2".into(), at(50)).remove(0);
        (series.values[SLOTS - 4..].to_vec(), series.current)
    }

    #[test]
    fn slot_keeps_its_peak() {
        let shown = lags(&[(45, Some(9)), (46, Some(0))]);
        assert_eq!(shown, (vec![None, None, None, Some(9)], Some(0)));
    }

    #[test]
    fn rare_polls_leave_no_gap() {
        let shown = lags(&[(0, Some(7)), (30, Some(0))]);
        assert_eq!(shown, (vec![Some(7), Some(7), Some(0), Some(0)], Some(0)));
    }

    #[test]
    fn silence_and_missed_polls_are_gaps() {
        let gap = (vec![Some(1), None, None, Some(2)], Some(2));
        assert_eq!(lags(&[(0, Some(1)), (30, None), (45, Some(2))]), gap);
        assert_eq!(lags(&[(0, Some(1)), (45, Some(2))]), gap);
        assert_eq!(
            lags(&[(0, Some(1))]),
            (vec![Some(1), None, None, None], None)
        );
    }

    #[test]
    fn clock_set_back_starts_again() {
        let shown = lags(&[(500, Some(9)), (45, Some(1))]);
        assert_eq!(shown, (vec![None, None, None, Some(1)], Some(1)));
    }

    #[test]
    fn keeps_only_reported_metrics_of_present_members() {
        let mut history = MemberHistory::default();
        record(&mut history, TestCluster::voters(4), 0);
        let cluster = TestCluster::voters(3).says("n2", |says| says.disk_sync_us = Some(800));
        record(&mut history, cluster, 1);
        let count = |id: &str, seconds| history.series(&id.into(), at(seconds)).len();
        assert_eq!(["n2", "n3", "n4"].map(|id| count(id, 1)), [2, 1, 0]);
        assert_eq!(count("n2", 900), 0);
        assert!(size_of::<Track>() <= 250);
    }

    #[test]
    fn activity_goes_by_id_and_not_by_words() {
        let view = TestCluster::voters(3).view();
        let changed = |text: &str, id: &str| EventKind::MembershipChanged {
            member_ids: vec![id.into()],
            text: text.to_owned(),
        };
        for (what, expected) in [
            (changed("A learner joined.", "n1"), true),
            (changed("n2 moved to n1.", "n2"), false),
            (
                EventKind::MembershipChanged {
                    text: "3 voters, before 2.".to_owned(),
                    member_ids: Vec::new(),
                },
                true,
            ),
            (
                EventKind::LeaderLost {
                    member: "n1".into(),
                },
                true,
            ),
            (
                EventKind::LeaderLost {
                    member: "n2".into(),
                },
                false,
            ),
        ] {
            let event = Event {
                id: 1,
                at: at(0),
                cluster: view.name.clone(),
                context: EventContext::default(),
                what,
            };
            assert_eq!(is_about(&event, &view.members[0]), expected, "{event:?}");
        }
    }
}
