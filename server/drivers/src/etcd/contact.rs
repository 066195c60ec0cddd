//! Finds out whether the leader still receives data from a learner.
//!
//! etcd does not report this, and on an idle cluster a learner that is cut off stays in sync and
//! still names its leader. But every answered heartbeat increases the number of bytes that the
//! leader has received from the member, which is one of its metrics.

use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

use quorate_model::MemberId;
use url::Url;

use super::Etcd;

/// Bytes that the leader has received from each member, as the text in its metrics.
pub(super) type ReceivedBytes = BTreeMap<MemberId, String>;

const METRIC: &str = "etcd_network_peer_received_bytes_total";
/// The metrics page is long, so polls read it no more often than this.
pub(super) const READ_EVERY: Duration = Duration::from_secs(2);
/// A healthy member answers every heartbeat: by default every 100 ms, with some settings every few
/// seconds. A shorter silence proves nothing.
pub(super) const MAX_SILENCE: Duration = Duration::from_secs(5);
const RETRY_EVERY: Duration = Duration::from_millis(100);
/// How long a reading is valid. Readings further apart do not show when data arrived: Quorate
/// polled rarely, or the page could not be read.
pub(super) const VALID_FOR: Duration = Duration::from_secs(7);

/// The readings from earlier polls of one leader.
#[derive(Default)]
pub(super) struct LearnerContact {
    leader: Option<MemberId>,
    read: Option<Instant>,
    members: BTreeMap<MemberId, ContactReading>,
}

struct ContactReading {
    figure: String,
    read: Instant,
    /// Data arrived after this moment, if any has arrived since the first reading.
    received_after: Instant,
    has_changed: bool,
}

impl LearnerContact {
    /// Whether to read the page now. If so, it is not due again until [`READ_EVERY`] has passed.
    pub fn start_reading_if_due(&mut self, now: Instant) -> bool {
        let due = self
            .read
            .is_none_or(|read| now.saturating_duration_since(read) >= READ_EVERY);
        if due {
            self.read = Some(now);
        }
        due
    }

    pub fn learn(&mut self, leader: &MemberId, received: ReceivedBytes, now: Instant) {
        if self.leader.as_ref() != Some(leader) {
            self.leader = Some(leader.clone());
            self.members.clear();
        }
        self.members.retain(|id, _| received.contains_key(id));
        for (id, figure) in received {
            let row = self.members.entry(id).or_insert_with(|| ContactReading {
                figure: figure.clone(),
                read: now,
                received_after: now,
                has_changed: false,
            });
            if row.figure != figure {
                row.has_changed = now.saturating_duration_since(row.read) <= VALID_FOR;
                row.received_after = if row.has_changed { row.read } else { now };
                row.figure = figure;
            }
            row.read = now;
        }
    }

    /// Milliseconds since the leader last received data from each member: an upper limit, or a
    /// lower limit if nothing has arrived since the first reading. Members without a recent reading
    /// are omitted.
    pub fn ages(&self, leader: Option<&MemberId>, now: Instant) -> BTreeMap<MemberId, u64> {
        if self.leader.is_none() || self.leader.as_ref() != leader {
            return BTreeMap::new();
        }
        let fresh = |row: &&ContactReading| now.saturating_duration_since(row.read) <= VALID_FOR;
        let rows = self.members.iter().filter(|(_, row)| fresh(row));
        let rows = rows.filter_map(|(id, row)| {
            let age = now.saturating_duration_since(row.received_after);
            let known = row.has_changed || age > MAX_SILENCE;
            let milliseconds = u64::try_from(age.as_millis()).unwrap_or(u64::MAX);
            known.then(|| (id.clone(), milliseconds))
        });
        rows.collect()
    }
}

impl Etcd {
    /// Reads the leader's metrics; `None` if they are not available.
    pub(super) async fn read_received_bytes(
        &self,
        leader: &Url,
        wait: Duration,
    ) -> Option<ReceivedBytes> {
        parse_metrics(&self.read_metrics(leader, wait).await?)
    }

    pub(super) async fn read_metrics(&self, url: &Url, wait: Duration) -> Option<String> {
        let call = self.pages.get(url, "metrics", wait).ok()?;
        let reply = call.send().await.ok()?;
        if reply.status != 200 {
            return None;
        }
        Some(std::str::from_utf8(&reply.body).ok()?.to_owned())
    }

    /// Whether the leader receives data from a member now; `None` if unknown. Takes one or two
    /// heartbeats, or [`MAX_SILENCE`] if nothing arrives.
    pub(super) async fn is_receiving_from(&self, leader: &Url, member: &MemberId) -> Option<bool> {
        let wait = self.cluster.status_timeout;
        // If this leader has never received data from a member, etcd itself refuses the promotion,
        // because the member is not in sync.
        let first = self
            .read_received_bytes(leader, wait)
            .await?
            .remove(member)?;
        let until = Instant::now() + MAX_SILENCE;
        while Instant::now() < until {
            tokio::time::sleep(RETRY_EVERY).await;
            if self
                .read_received_bytes(leader, wait)
                .await?
                .remove(member)?
                != first
            {
                return Some(true);
            }
        }
        Some(false)
    }
}

/// Parses lines like `name{From="id"} figure`; `None` if the page does not have this metric.
fn parse_metrics(text: &str) -> Option<ReceivedBytes> {
    let mut known = false;
    let mut received = ReceivedBytes::new();
    for line in text.lines() {
        known |= line.contains(METRIC);
        let row = line
            .strip_prefix(METRIC)
            .and_then(|rest| rest.strip_prefix("{From=\""))
            .and_then(|rest| rest.split_once("\"} "));
        if let Some((id, figure)) = row {
            received.insert(MemberId::from(id), figure.trim().to_owned());
        }
    }
    known.then_some(received)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    const PAGE: &str = "# TYPE etcd_network_peer_received_bytes_total counter\n\
        etcd_network_peer_received_bytes_total{From=\"0\"} 120\n\
        etcd_network_peer_received_bytes_total{From=\"d64b9800803bea93\"} 1.2345678e+07\n\
        etcd_network_peer_sent_bytes_total{To=\"d64b9800803bea93\"} 9\n";

    fn received(figure: &str) -> ReceivedBytes {
        ReceivedBytes::from([("b".into(), figure.to_owned())])
    }

    #[test]
    fn parses_received_bytes_from_metrics() {
        let found = parse_metrics(PAGE).unwrap();
        assert_eq!(found.len(), 2);
        assert_eq!(
            found.get(&"d64b9800803bea93".into()).unwrap(),
            "1.2345678e+07"
        );
        assert_eq!(parse_metrics("process_cpu_seconds_total 4\n"), None);
        let bad = format!("# HELP {METRIC} x\n{METRIC}{{From=\"b\n{METRIC} 7\n");
        assert_eq!(parse_metrics(&bad), Some(ReceivedBytes::new()));
    }

    #[test]
    fn contact_age_counts_from_the_previous_reading() {
        let leader = MemberId::from("a");
        let start = Instant::now();
        let at = |seconds| start + Duration::from_secs(seconds);
        let mut contact = LearnerContact::default();
        assert!(contact.start_reading_if_due(start));
        contact.learn(&leader, received("10"), start);
        assert!(!contact.start_reading_if_due(at(1)) && contact.start_reading_if_due(at(2)));
        assert!(contact.ages(Some(&leader), at(1)).is_empty());
        contact.learn(&leader, received("20"), at(3));
        contact.learn(&leader, received("20"), at(9));
        let ages = contact.ages(Some(&leader), at(9));
        assert_eq!(ages, BTreeMap::from([("b".into(), 9_000)]));
        contact.learn(&leader, received("30"), at(11));
        let ages = contact.ages(Some(&leader), at(11));
        assert_eq!(ages, BTreeMap::from([("b".into(), 2_000)]));
    }

    #[test]
    fn reports_no_contact_age_without_recent_readings() {
        let leader = MemberId::from("a");
        let start = Instant::now();
        let at = |seconds| start + Duration::from_secs(seconds);
        let mut contact = LearnerContact::default();
        contact.learn(&leader, received("10"), start);
        contact.learn(&leader, received("20"), at(2));
        // No reading since.
        assert!(contact.ages(Some(&leader), at(30)).is_empty());
        // Data arrived at some time within the 30 s, most likely just now.
        contact.learn(&leader, received("30"), at(32));
        assert!(contact.ages(Some(&leader), at(32)).is_empty());
        contact.learn(&leader, received("40"), at(34));
        let ages = contact.ages(Some(&leader), at(34));
        assert_eq!(ages, BTreeMap::from([("b".into(), 2_000)]));
        // No data arrived in the whole time.
        contact.learn(&leader, received("40"), at(60));
        let ages = contact.ages(Some(&leader), at(60));
        assert_eq!(ages, BTreeMap::from([("b".into(), 28_000)]));
    }

    #[test]
    fn new_leader_resets_contact_ages() {
        let leader = MemberId::from("a");
        let start = Instant::now();
        let at = |seconds| start + Duration::from_secs(seconds);
        let mut contact = LearnerContact::default();
        contact.learn(&leader, received("10"), start);
        contact.learn(&leader, received("10"), at(6));
        let ages = contact.ages(Some(&leader), at(6));
        assert_eq!(ages, BTreeMap::from([("b".into(), 6_000)]));
        assert!(contact.ages(Some(&"c".into()), at(6)).is_empty());
        contact.learn(&"c".into(), received("11"), at(7));
        assert!(contact.ages(Some(&"c".into()), at(8)).is_empty());
    }
}
