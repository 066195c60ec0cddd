//! Finds links between followers that lose their packets. No I/O.
//!
//! Since 3.5, etcd reports such a peer as active until TCP gives up, which takes minutes. But each member
//! sends heartbeats on two streams to every peer, and the receiver counts their bytes under the sender "0".
//! So a follower that receives too few of them misses a peer.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::{Duration, Instant},
};

use quorate_limits::MEMBERS;
use quorate_model::MemberId;

use super::traffic::{label, series};
use crate::common::metrics_page;

/// A third of the default `--raft-read-timeout`.
const INTERVAL: Duration = Duration::from_millis(1_667);
/// How late a heartbeat may arrive.
const DELAY: Duration = Duration::from_millis(400);
const STREAMS: u64 = 2;
const NO_SENDER: &str = "0";

/// One reading of a member's traffic with its peers.
#[derive(Clone, Debug)]
pub(super) struct Counters {
    /// The member has read its counters between these moments.
    asked: Instant,
    pub answered: Instant,
    process_start: Option<String>,
    pub is_leader: bool,
    heartbeat_bytes: u64,
    received: BTreeMap<MemberId, u64>,
    sent: BTreeMap<MemberId, u64>,
}

pub(super) type AllCounters = BTreeMap<MemberId, Counters>;

/// For each follower that could be judged, the followers from which it receives nothing.
pub(super) type SilentPeers = BTreeMap<MemberId, BTreeSet<MemberId>>;

impl Counters {
    pub(super) fn parse(page: &str, asked: Instant, answered: Instant) -> Self {
        let by_peer = |metric, name| {
            let rows = series(page, metric).take(MEMBERS.most_usize());
            rows.filter_map(|(labels, bytes)| Some((label(labels, name)?.into(), bytes.as_secs())))
                .collect()
        };
        let version = metrics_page::label(page, "etcd_server_version", "server_version");
        Self {
            asked,
            answered,
            process_start: metrics_page::process_start(page),
            is_leader: page.lines().any(|line| line == "etcd_server_is_leader 1"),
            // The size of an empty message. A size that is too small causes no false alarm.
            heartbeat_bytes: match version.and_then(|version| version.get(..4)) {
                Some("3.4." | "3.5.") => 30,
                Some("3.6.") => 20,
                _ => 2,
            },
            received: by_peer("etcd_network_peer_received_bytes_total", "From"),
            sent: by_peer("etcd_network_peer_sent_bytes_total", "To"),
        }
    }
}

/// The time between two readings in which one missing peer shows. Each of the others may send one
/// heartbeat more than expected, so it grows with their number.
pub(super) fn window(members: usize) -> Duration {
    let peers = u32::try_from(members.saturating_sub(1)).unwrap_or(u32::MAX);
    INTERVAL * peers.clamp(2, 6) + DELAY
}

/// Two readings of one process.
struct Period<'a> {
    before: &'a Counters,
    after: &'a Counters,
}

impl Period<'_> {
    fn length(&self) -> Duration {
        self.after
            .asked
            .saturating_duration_since(self.before.answered)
    }

    fn received(&self, from: &MemberId) -> u64 {
        growth(&self.before.received, &self.after.received, from)
    }

    /// Whether fewer heartbeats have arrived than `peers` must have sent.
    fn lacks_heartbeats(&self, peers: &[&MemberId]) -> bool {
        let beats = self.length().saturating_sub(DELAY).as_millis() / INTERVAL.as_millis();
        let each = u64::try_from(beats).unwrap_or(0) * STREAMS * self.after.heartbeat_bytes;
        // With a longer `--raft-read-timeout`, it sends fewer heartbeats itself.
        let mut sent = peers
            .iter()
            .map(|to| growth(&self.before.sent, &self.after.sent, to));
        let expected: u64 = peers.iter().map(|_| each).sum();
        sent.all(|bytes| bytes >= each) && self.received(&NO_SENDER.into()) < expected
    }
}

fn growth(
    before: &BTreeMap<MemberId, u64>,
    after: &BTreeMap<MemberId, u64>,
    peer: &MemberId,
) -> u64 {
    let of = |bytes: &BTreeMap<MemberId, u64>| bytes.get(peer).copied().unwrap_or(0);
    of(after).saturating_sub(of(before))
}

/// Judges the followers that have exchanged messages with one leader. `is_active`: whether the first
/// member reports a connection to the second; without one, no heartbeats are expected.
pub(super) fn silent_peers(
    before: &AllCounters,
    after: &AllCounters,
    is_active: impl Fn(&MemberId, &MemberId) -> bool,
) -> SilentPeers {
    let shortest = window(after.len());
    let periods = after.iter().filter_map(|(id, after)| {
        Some((
            id,
            Period {
                before: before.get(id)?,
                after,
            },
        ))
    });
    let mut periods: BTreeMap<&MemberId, Period<'_>> = periods.collect();
    periods.retain(|_, period| {
        period.before.process_start == period.after.process_start && period.length() >= shortest
    });
    let Some((&leader, leading)) = periods
        .iter()
        .find(|(_, period)| period.before.is_leader && period.after.is_leader)
    else {
        return SilentPeers::new();
    };
    let followers = periods
        .iter()
        .filter(|(id, period)| period.received(leader) > 0 && leading.received(id) > 0);
    let followers: BTreeMap<&MemberId, &Period<'_>> =
        followers.map(|(id, period)| (*id, period)).collect();
    // Also peers whose own page is missing: their heartbeats would make up for lost ones.
    let others = |id: &MemberId| -> Vec<&MemberId> {
        let senders = leading.after.received.keys();
        senders
            .filter(|peer| peer.as_str() != NO_SENDER && leading.received(peer) > 0)
            .filter(|peer| *peer != id && is_active(id, peer))
            .collect()
    };
    let lacks_heartbeats = |id: &MemberId| {
        let mut peers = others(id);
        peers.extend(is_active(id, leader).then_some(leader));
        followers
            .get(id)
            .is_some_and(|period| period.lacks_heartbeats(&peers))
    };
    let lacking: BTreeSet<&MemberId> = followers
        .keys()
        .copied()
        .filter(|id| lacks_heartbeats(id))
        .collect();
    // Heartbeats name no sender. A cut usually silences both ends; otherwise it may be any peer.
    let suspects = |id: &MemberId| {
        let peers = others(id).into_iter().filter(|_| lacking.contains(id));
        peers
            .filter(|peer| lacking.len() == 1 || lacking.contains(peer))
            .cloned()
            .collect()
    };
    followers
        .keys()
        .map(|&id| (id.clone(), suspects(id)))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The pages of `members` at `ms`, of which 1 leads. `lost` has the links that drop everything.
    fn read(
        start: Instant,
        members: u64,
        ms: u64,
        interval_ms: u64,
        lost: &[(u64, u64)],
    ) -> AllCounters {
        let heartbeats = |from: u64, to: u64| (ms + from * to * 311) / interval_ms * 40;
        let counters = |id: u64| {
            let mut page = format!(
                "etcd_server_version{{server_version=\"3.6.1\"}} 1\netcd_server_is_leader {}\n",
                u8::from(id == 1)
            );
            let mut received = 0;
            for peer in (1..=members).filter(|peer| *peer != id) {
                let messages = if id.min(peer) == 1 { ms } else { 0 };
                let sent = messages + heartbeats(id, peer);
                page += &format!("etcd_network_peer_sent_bytes_total{{To=\"{peer}\"}} {sent}\n");
                if !lost.contains(&(peer, id)) {
                    page += &format!(
                        "etcd_network_peer_received_bytes_total{{From=\"{peer}\"}} {messages}\n"
                    );
                    received += heartbeats(peer, id);
                }
            }
            page += &format!("etcd_network_peer_received_bytes_total{{From=\"0\"}} {received}\n");
            let at = start + Duration::from_millis(ms);
            (MemberId(id.to_string()), Counters::parse(&page, at, at))
        };
        (1..=members).map(counters).collect()
    }

    #[test]
    fn unread_peer_hides_no_lost_link() {
        let start = Instant::now();
        let [before, mut after] =
            [0, 10_000].map(|ms| read(start, 4, ms, 1_667, &[(2, 3), (3, 2)]));
        after.remove(&"4".into());
        let silent = silent_peers(&before, &after, |_, _| true);
        assert_eq!(silent.get(&"2".into()), Some(&["3".into()].into()));
    }

    #[test]
    fn only_lost_links_are_silent_in_any_phase() {
        let isolated = [(1, 3), (3, 1), (2, 3), (3, 2)];
        let table: [(u8, u64, &[_], &str); 8] = [
            (3, 1_667, &[], ""),
            (7, 1_667, &[], ""),
            (3, 5_000, &[], ""),
            (3, 1_667, &isolated, ""),
            (3, 1_667, &[(2, 3)], "3-2"),
            (3, 1_667, &[(2, 3), (3, 2)], "2-3 3-2"),
            (7, 1_667, &[(2, 3), (3, 2)], "2-3 3-2"),
            (5, 1_667, &[(2, 3)], "3-2 3-4 3-5"),
        ];
        let start = Instant::now();
        for (members, interval_ms, lost, expected) in table {
            let length = u64::try_from(window(members.into()).as_millis()).unwrap_or(0);
            for from_ms in (0..1_700).step_by(50) {
                let [before, after] = [from_ms, from_ms + length]
                    .map(|ms| read(start, members.into(), ms, interval_ms, lost));
                let silent = silent_peers(&before, &after, |_, _| true);
                let links = silent
                    .iter()
                    .flat_map(|(id, peers)| peers.iter().map(move |peer| format!("{id}-{peer}")));
                assert_eq!(
                    links.collect::<Vec<_>>().join(" "),
                    expected,
                    "{members} at {from_ms}"
                );
            }
        }
    }
}
