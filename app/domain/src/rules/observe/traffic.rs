//! Request rates of members and round-trip times between zones, from the members' metrics.

use std::collections::BTreeMap;

use quorate_model::{
    MemberId, MemberView, RequestReading, Timestamp, Traffic, TrafficReport, ZoneRoundTrip,
};

use crate::state::Memory;

/// How long a report is valid, in milliseconds. Some backends are read once a minute.
const REPORT_HOLDS_MS: u64 = 75_000;
/// A rate over a longer time is not the present one. In milliseconds.
const LONGEST_INTERVAL_MS: u64 = 30_000;
/// In a shorter time, the delay of a response would distort the rate. In milliseconds.
const SHORTEST_INTERVAL_MS: u64 = 1_000;

impl Memory {
    /// Merges the reports that were requested at `at`.
    pub fn record_traffic(&mut self, reports: Vec<(MemberId, TrafficReport)>, at: Timestamp) {
        for (id, report) in reports {
            let previous = self.traffic_reports.get(&id);
            let previous = previous.and_then(|(at, report)| Some((*at, report.requests.as_ref()?)));
            let reading = report.requests.as_ref();
            match reading.and_then(|reading| rate(previous, reading, at)) {
                Some(traffic) => self.traffic.insert(id.clone(), traffic),
                None => self.traffic.remove(&id),
            };
            self.traffic_reports.insert(id, (at, report));
        }
        self.traffic.retain(|_, traffic| is_valid(traffic.at, at));
        self.traffic_reports
            .retain(|_, (reported, _)| is_valid(*reported, at));
    }

    pub(crate) fn recent_traffic(&self, id: &MemberId, now: Timestamp) -> Option<&Traffic> {
        self.traffic
            .get(id)
            .filter(|traffic| is_valid(traffic.at, now))
    }
}

fn is_valid(at: Timestamp, now: Timestamp) -> bool {
    now.since(at) <= REPORT_HOLDS_MS
}

/// `None` for the first reading of a counter, and after a restart or a long gap.
fn rate(
    previous: Option<(Timestamp, &RequestReading)>,
    reading: &RequestReading,
    at: Timestamp,
) -> Option<Traffic> {
    let (total, reads, ms) = match (previous, reading) {
        (_, RequestReading::Interval { counts, ms }) => (counts.total, counts.reads, *ms),
        (
            Some((
                earlier,
                RequestReading::SinceStart {
                    counts: before,
                    instance: instance_before,
                },
            )),
            RequestReading::SinceStart { counts, instance },
        ) if instance == instance_before => (
            counts.total.checked_sub(before.total)?,
            counts.reads.checked_sub(before.reads)?,
            at.since(earlier),
        ),
        _ => return None,
    };
    let per_second = |count: u64| count.saturating_mul(1_000).saturating_add(ms / 2) / ms;
    (SHORTEST_INTERVAL_MS..=LONGEST_INTERVAL_MS)
        .contains(&ms)
        .then(|| Traffic {
            at,
            requests_per_second: per_second(total),
            reads_per_second: per_second(reads.min(total)),
        })
}

/// Each pair of different zones once, sorted.
pub(crate) fn zone_round_trips(
    members: &[MemberView],
    memory: &Memory,
    now: Timestamp,
) -> Vec<ZoneRoundTrip> {
    let zone_of = |id: &MemberId| {
        members
            .iter()
            .find(|member| member.id == *id)?
            .zone
            .as_deref()
    };
    let mut by_pair: BTreeMap<[&str; 2], Vec<u64>> = BTreeMap::new();
    let reports = memory.traffic_reports.iter();
    for (from, (_, report)) in reports.filter(|(_, (at, _))| is_valid(*at, now)) {
        for (to, time) in &report.round_trips_us {
            if let (Some(from), Some(to)) = (zone_of(from), zone_of(to))
                && from != to
            {
                let pair = [from.min(to), from.max(to)];
                by_pair.entry(pair).or_default().push(*time);
            }
        }
    }
    let medians = by_pair.into_iter().filter_map(|(zones, mut times)| {
        times.sort_unstable();
        Some(ZoneRoundTrip {
            zones: zones.map(str::to_owned),
            round_trip_us: *times.get((times.len() - 1) / 2)?,
        })
    });
    medians.collect()
}

#[cfg(test)]
mod tests {
    use quorate_model::RequestCounts;

    use super::*;
    use crate::{test_cluster::TestCluster, text};

    fn at(seconds: i64) -> Timestamp {
        Timestamp::from_unix_ms(seconds * 1_000)
    }

    fn counter(total: u64, reads: u64, instance: &str) -> RequestReading {
        RequestReading::SinceStart {
            counts: RequestCounts { total, reads },
            instance: Some(instance.to_owned()),
        }
    }

    #[test]
    fn rate_needs_two_readings_of_one_process() {
        let before = counter(1_000, 500, "a");
        for (seconds, reading, expected) in [
            (105, counter(1_503, 900, "a"), Some((101, 80))),
            (105, counter(1_001, 501, "a"), Some((0, 0))),
            (105, counter(1_005, 9_000, "a"), Some((1, 1))),
            (105, counter(1_503, 900, "b"), None),
            (105, counter(20, 10, "a"), None),
            (131, counter(1_503, 900, "a"), None),
            (100, counter(1_503, 900, "a"), None),
            (90, counter(1_503, 900, "a"), None),
        ] {
            let found = rate(Some((at(100), &before)), &reading, at(seconds));
            let found =
                found.map(|traffic| (traffic.requests_per_second, traffic.reads_per_second));
            assert_eq!(found, expected, "{seconds} {reading:?}");
        }
        assert_eq!(rate(None, &before, at(100)), None);
    }

    #[test]
    fn rate_of_one_interval_expires() {
        let counts = RequestCounts {
            total: 250,
            reads: 200,
        };
        let report = TrafficReport {
            requests: Some(RequestReading::Interval { counts, ms: 10_000 }),
            round_trips_us: BTreeMap::new(),
        };
        let mut memory = Memory::default();
        let id = MemberId::from("n1");
        memory.record_traffic(vec![(id.clone(), report)], at(100));
        let reads = |now| Some(memory.recent_traffic(&id, now)?.reads_per_second);
        assert_eq!((reads(at(175)), reads(at(176))), (Some(20), None));
        memory.record_traffic(Vec::new(), at(176));
        assert_eq!(memory, Memory::default());
    }

    #[test]
    fn zone_pairs_get_the_median_of_members() {
        let cluster = TestCluster::voters(5).zone("n1", "us1").zone("n2", "eu1");
        let members = cluster.zone("n3", "eu1").zone("n4", "eu2").view().members;
        let report = |from: &str, times: &[(&str, u64)]| {
            let times = times.iter().map(|(to, time)| (MemberId::from(*to), *time));
            let report = TrafficReport {
                requests: None,
                round_trips_us: times.collect(),
            };
            (MemberId::from(from), report)
        };
        let reports = vec![
            report("n1", &[("n2", 84_200), ("n3", 900_000), ("n5", 7)]),
            report("n2", &[("n1", 80_000), ("n3", 200), ("n4", 1_240)]),
        ];
        let mut memory = Memory::default();
        memory.record_traffic(reports, at(100));
        let shown = |now| text::round_trips(&zone_round_trips(&members, &memory, now));
        let expected = "eu1–eu2 1.2 ms, eu1–us1 84 ms";
        assert_eq!(shown(at(100)).as_deref(), Some(expected));
        assert_eq!(shown(at(176)), None);
    }
}
