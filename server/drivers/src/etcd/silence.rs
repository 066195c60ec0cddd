//! Finds the members from which the leader receives nothing. No I/O.
//!
//! An unchanged count proves silence however far apart the readings are. The heartbeats of a
//! connection do not hide it: etcd counts them under the ID 0.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Instant,
};

use quorate_model::MemberId;

use super::contact::{MAX_SILENCE, READ_EVERY, ReceivedBytes, VALID_FOR};

#[derive(Default)]
pub(super) struct SilentMembers {
    /// Learners, and voters that do not report that they follow the leader.
    pub watched: BTreeSet<MemberId>,
    /// The leader at the last reading, and the time of that reading.
    read: Option<(MemberId, Instant)>,
    /// Each count, and when it was first read. It is `None` if the leader has never received data.
    counts: BTreeMap<MemberId, (Option<String>, Instant)>,
}

impl SilentMembers {
    pub fn is_reading_due(&self, now: Instant) -> bool {
        let read = self.read.as_ref();
        !self.watched.is_empty()
            && read.is_none_or(|(_, read)| now.saturating_duration_since(*read) >= READ_EVERY)
    }

    pub fn learn(&mut self, leader: &MemberId, received: &ReceivedBytes, now: Instant) {
        let mut before = std::mem::take(&mut self.counts);
        if self.read.as_ref().is_some_and(|(last, _)| last != leader) {
            before.clear();
        }
        for id in &self.watched {
            let count = received.get(id).cloned();
            let same = before.remove(id).filter(|(known, _)| *known == count);
            self.counts.insert(id.clone(), same.unwrap_or((count, now)));
        }
        self.read = Some((leader.clone(), now));
    }

    pub fn is_lost(&self, id: &MemberId, leader: Option<&MemberId>, now: Instant) -> bool {
        let (Some((last, read)), Some((_, since))) = (&self.read, self.counts.get(id)) else {
            return false;
        };
        leader == Some(last)
            && self.watched.contains(id)
            && now.saturating_duration_since(*read) <= VALID_FOR
            && read.saturating_duration_since(*since) >= MAX_SILENCE
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    /// Whether `b` is lost after each reading: its second, the leader, and the count of `b`.
    fn lost_after(readings: &[(u64, &str, Option<&str>)]) -> Vec<bool> {
        let member = MemberId::from("b");
        let start = Instant::now();
        let mut silent = SilentMembers {
            watched: BTreeSet::from([member.clone()]),
            ..SilentMembers::default()
        };
        let mut results = Vec::new();
        for &(second, leader, count) in readings {
            let leader = MemberId::from(leader);
            let now = start + Duration::from_secs(second);
            let row = count.map(|count| (member.clone(), count.to_owned()));
            silent.learn(&leader, &row.into_iter().collect(), now);
            results.push(silent.is_lost(&member, Some(&leader), now));
            assert!(!silent.is_lost(&member, Some(&leader), now + VALID_FOR * 2));
        }
        results
    }

    #[test]
    fn member_is_lost_until_its_count_grows() {
        let counts = [(0, "7"), (2, "7"), (5, "7"), (20, "7"), (35, "8")];
        let readings = counts.map(|(second, count)| (second, "a", Some(count)));
        assert_eq!(lost_after(&readings), [false, false, true, true, false]);
    }

    #[test]
    fn new_leader_loses_member_without_a_row() {
        let readings = [(0, "a", None), (9, "c", None), (14, "c", None)];
        assert_eq!(lost_after(&readings), [false, false, true]);
    }

    #[test]
    fn reads_nothing_without_watched_members() {
        assert!(!SilentMembers::default().is_reading_due(Instant::now()));
    }
}
