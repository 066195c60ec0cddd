//! What must stay and what must go. It asks of each snapshot how many newer ones there are, and uses the true
//! history and order, which the rules have to infer.

use std::collections::BTreeSet;

use quorate_model::Timestamp;

use super::{Place, START, SnapshotRow};

const FUTURE: &str = "from the future";
const NEWEST: &str = "the newest";
const NEWEST_GOOD: &str = "the newest good one, before small ones";
const NEWEST_ENDED: &str = "the newest of an earlier history";
const LAST: &str = "one of the last";
const LAST_MISDATED: &str = "one of the last, but not by the clock";
const PERIODS: [&str; 3] = ["daily", "weekly", "monthly"];
pub(super) const REASONS: [&str; 9] = [
    FUTURE,
    NEWEST,
    NEWEST_GOOD,
    NEWEST_ENDED,
    LAST,
    LAST_MISDATED,
    PERIODS[0],
    PERIODS[1],
    PERIODS[2],
];

/// Names of the day, the week and the month. Nothing knows the true date of a snapshot, so these follow the clock.
#[derive(Clone, Debug)]
pub(super) struct Calendar([String; 3]);

impl Calendar {
    pub(super) fn of(at: Timestamp) -> Self {
        let week = (at.unix_ms() - START.unix_ms()).div_euclid(7 * 24 * 3_600_000);
        let month = at.day().chars().take("2026-12".len()).collect();
        Self([at.day(), week.to_string(), month])
    }
}

/// Whether one snapshot is newer than another.
type IsNewer = fn(&SnapshotRow, &SnapshotRow) -> bool;

/// Within a history. Snapshots without a write between them have the same content.
fn has_newer_content(one: &SnapshotRow, other: &SnapshotRow) -> bool {
    (one.index, &one.id) > (other.index, &other.id)
}

fn has_later_date(one: &SnapshotRow, other: &SnapshotRow) -> bool {
    one.id > other.id
}

fn is_small(row: &SnapshotRow) -> bool {
    row.bytes < 50
}

fn is_same_kind(one: &SnapshotRow, other: &SnapshotRow) -> bool {
    one.schedule.is_some() == other.schedule.is_some()
}

/// A small snapshot is good only if most are small that Quorate lists with it.
fn is_good(row: &SnapshotRow, past: &[&SnapshotRow]) -> bool {
    let is_peer = |other: &&&SnapshotRow| {
        other.origin.history == row.origin.history && is_same_kind(other, row)
    };
    let peers = || past.iter().filter(is_peer);
    !is_small(row) || 2 * peers().filter(|peer| is_small(peer)).count() > peers().count()
}

fn is_newest(row: &SnapshotRow, rivals: &[&SnapshotRow], is_newer: IsNewer) -> bool {
    !rivals.iter().any(|rival| is_newer(rival, row))
}

fn is_among_last(
    row: &SnapshotRow,
    rivals: &[&SnapshotRow],
    place: &Place,
    is_newer: IsNewer,
) -> bool {
    place.rules.iter().any(|(name, rule)| {
        let has_rule =
            |row: &SnapshotRow| place.rules.iter().any(|rule| row.schedule == Some(rule.0));
        let counts = |other: &SnapshotRow| other.schedule == Some(name) || !has_rule(other);
        let newer = rivals
            .iter()
            .filter(|rival| counts(rival) && is_newer(rival, row));
        let (count, bytes) = newer.fold((1, row.bytes), |sum, rival| {
            (sum.0 + 1, sum.1 + rival.bytes)
        });
        counts(row) && count <= rule.last && bytes <= place.max_bytes
    })
}

/// The periods for which a rule keeps the snapshot.
fn periods(row: &SnapshotRow, rivals: &[&SnapshotRow], place: &Place) -> Vec<&'static str> {
    let is_covered = |unit: &usize| {
        let later = rivals.iter().filter(|rival| has_later_date(rival, row));
        let later: BTreeSet<_> = later.map(|rival| &rival.calendar.0[*unit]).collect();
        let count = u64::try_from(later.len()).expect("few");
        !later.contains(&row.calendar.0[*unit])
            && place
                .rules
                .iter()
                .any(|(_, rule)| count < [rule.daily, rule.weekly, rule.monthly][*unit])
    };
    (0..3)
        .filter(is_covered)
        .map(|unit| PERIODS[unit])
        .collect()
}

/// The stored snapshots that must not be deleted, once for each reason.
pub(super) fn must_stay<'a>(
    rows: &'a [SnapshotRow],
    place: &Place,
    now: Timestamp,
) -> Vec<(&'a SnapshotRow, &'static str)> {
    let (past, future): (Vec<&SnapshotRow>, Vec<&SnapshotRow>) =
        rows.iter().partition(|row| row.at <= now);
    let future = future.into_iter().filter(|row| row.is_stored);
    let mut staying: Vec<_> = future.map(|row| (row, FUTURE)).collect();
    let mut held = past.clone();
    held.retain(|row| row.is_stored && !row.is_released);
    for row in held.iter().copied() {
        let mut rivals = held.clone();
        rivals.retain(|rival| rival.true_history == row.true_history && is_same_kind(rival, row));
        let mut good = rivals.clone();
        good.retain(|rival| is_good(rival, &past));
        let mut reasons = Vec::new();
        if is_newest(row, &rivals, has_newer_content) {
            let has_ended = rows
                .iter()
                .any(|other| other.true_history > row.true_history);
            reasons.push(if has_ended { NEWEST_ENDED } else { NEWEST });
        } else if is_good(row, &past) && is_newest(row, &good, has_newer_content) {
            reasons.push(NEWEST_GOOD);
        }
        if is_among_last(row, &rivals, place, has_newer_content) {
            let is_dated = is_among_last(row, &rivals, place, has_later_date);
            reasons.push(if is_dated { LAST } else { LAST_MISDATED });
        }
        if is_good(row, &past) {
            reasons.extend(periods(row, &good, place));
        }
        staying.extend(reasons.into_iter().map(|reason| (row, reason)));
    }
    staying
}

/// The IDs of all that stay, if the clock never went back and no snapshot was small.
pub(super) fn exactly_staying(
    rows: &[SnapshotRow],
    place: &Place,
    now: Timestamp,
) -> Option<BTreeSet<String>> {
    if rows.iter().any(is_small) || !rows.is_sorted_by_key(|row| row.at) {
        return None;
    }
    let past = || rows.iter().filter(|row| row.at <= now);
    // A released snapshot competes with the other released ones and with the present history. For a scheduled
    // one, only a scheduled snapshot shows which that is.
    let is_covered = |row: &&SnapshotRow| {
        let present = past().rfind(|other| other.schedule.is_some() || row.schedule.is_none());
        let present = present.map(|other| other.true_history);
        let competes =
            |other: &&SnapshotRow| other.is_released || Some(other.true_history) == present;
        let rivals = past().filter(|other| other.is_stored && is_same_kind(other, row));
        let rivals: Vec<&SnapshotRow> = rivals.filter(competes).collect();
        is_newest(row, &rivals, has_later_date)
            || is_among_last(row, &rivals, place, has_later_date)
            || !periods(row, &rivals, place).is_empty()
    };
    let released = past().filter(|row| row.is_stored && row.is_released);
    let required = must_stay(rows, place, now).into_iter().map(|kept| kept.0);
    let staying = required.chain(released.filter(is_covered));
    Some(staying.map(|row| row.id.clone()).collect())
}

/// A history of which more snapshots stay than any clock and any sizes explain.
pub(super) fn excess<'a>(
    rows: &'a [SnapshotRow],
    place: &Place,
    now: Timestamp,
) -> Option<&'a str> {
    let rules = place.rules.iter().map(|(_, rule)| rule);
    let by_rules: u64 = rules
        .map(|retention| retention.last + retention.daily + retention.weekly + retention.monthly)
        .sum();
    // Each rule may apply twice, by two orders or two measures of size. So may "the newest" and its good ones.
    let most = usize::try_from(2 * (by_rules + 3)).expect("few");
    let stored = || rows.iter().filter(|row| row.is_stored && row.at <= now);
    let crowded = stored().find(|row| {
        let peers = stored().filter(|other| other.origin.history == row.origin.history);
        peers.filter(|peer| is_same_kind(peer, row)).count() > most
    });
    crowded.map(|row| row.origin.history.as_str())
}
