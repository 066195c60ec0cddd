//! Which snapshots of a cluster to keep, in the data directory and in each storage.
//!
//! A snapshot is displaced only by newer ones of its own series: the same history, and either scheduled or
//! requested. So a cluster that returns empty cannot displace the snapshots of the lost one, and users who may
//! take snapshots cannot displace the scheduled ones.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
};

use quorate_model::{KeepRule, Timestamp};

use super::{COMPARED_SIZES, usual_size_if_small};

const DAY_MS: i64 = 24 * 3_600_000;

/// A snapshot of a cluster, for [`expired`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PastSnapshot<'a> {
    pub id: &'a str,
    pub at: Timestamp,
    pub bytes: Option<u64>,
    pub index: Option<u64>,
    pub history: &'a str,
    /// An administrator allows snapshots of the newest history to displace it.
    pub is_released: bool,
    /// The schedule that took it; `None` if a user did.
    pub schedule: Option<&'a str>,
    /// Whether the place has it. The others only show which sizes are usual.
    pub is_stored: bool,
}

/// The stored snapshots that no rule keeps, oldest first.
///
/// `rules`: of each schedule that uses the place, with its name; without a rule, all stay. `last` keeps at most
/// `max_bytes` of each series. The newest snapshot and the newest good one of each series always stay. Snapshots
/// after `now` were taken on a wrong clock: they stay, and displace none.
#[must_use]
pub fn expired<'a>(
    snapshots: &[PastSnapshot<'a>],
    rules: &[(&str, KeepRule)],
    max_bytes: u64,
    now: Timestamp,
) -> Vec<&'a str> {
    if rules.is_empty() {
        return Vec::new();
    }
    let mut all: Vec<&PastSnapshot<'a>> = snapshots
        .iter()
        .filter(|snapshot| snapshot.at <= now)
        .collect();
    all.sort_by_key(|snapshot| Reverse((snapshot.at, snapshot.id)));
    let newest_scheduled = all.iter().find(|snapshot| snapshot.schedule.is_some());
    let mut series: BTreeMap<_, Vec<&PastSnapshot<'a>>> = BTreeMap::new();
    for snapshot in &all {
        // A request must not change the series of the scheduled snapshots.
        let newest = snapshot.schedule.map_or(all.first(), |_| newest_scheduled);
        let is_newest = newest.is_some_and(|newest| newest.history == snapshot.history);
        let own = (is_newest || !snapshot.is_released).then_some(Some(snapshot.history));
        // Released snapshots form one more series, together with those of the newest history.
        let shared = (is_newest || snapshot.is_released).then_some(None);
        for history in own.into_iter().chain(shared) {
            let key = (history, snapshot.schedule.is_some());
            series.entry(key).or_default().push(snapshot);
        }
    }
    let keep = series
        .values()
        .flat_map(|series| kept(series, rules, max_bytes));
    let keep: BTreeSet<&str> = keep.collect();
    let stored = all.iter().rev().filter(|snapshot| snapshot.is_stored);
    let stored = stored.map(|snapshot| snapshot.id);
    stored.filter(|id| !keep.contains(id)).collect()
}

/// The snapshots of one series that stay. `series` is newest first.
fn kept<'a>(
    series: &[&PastSnapshot<'a>],
    rules: &[(&str, KeepRule)],
    max_bytes: u64,
) -> BTreeSet<&'a str> {
    let shrunk = shrunk(series);
    let mut sizes: Vec<u64> = series
        .iter()
        .filter_map(|snapshot| snapshot.bytes)
        .collect();
    sizes.sort_unstable();
    let median = sizes.get(sizes.len() / 2).copied();
    let mut stored = series.to_vec();
    stored.retain(|snapshot| snapshot.is_stored);
    // Small snapshots must not displace the others. A single one is far from its predecessors. After a loss of
    // data, all new ones are small, until they are the majority.
    let mut steady = stored.clone();
    let mut usual = stored.clone();
    steady.retain(|snapshot| !shrunk.contains(snapshot.id));
    usual.retain(|snapshot| !is_small(snapshot, median.as_slice()));
    let mut keep: BTreeSet<&str> = newest(&stored).collect();
    for good in [steady, usual] {
        keep.extend(newest(&good));
        for (_, rule) in rules {
            keep.extend(newest_of_periods(&good, day).take(count(rule.daily)));
            keep.extend(newest_of_periods(&good, week).take(count(rule.weekly)));
            keep.extend(newest_of_periods(&good, month).take(count(rule.monthly)));
        }
    }
    for (name, rule) in rules {
        // A frequent schedule must not displace the snapshots of a rare one.
        let is_other = |schedule| schedule != *name && rules.iter().any(|rule| rule.0 == schedule);
        for mut own in both_orders(&stored) {
            own.retain(|snapshot| !snapshot.schedule.is_some_and(is_other));
            let mut bytes = 0_u64;
            let fitting = own.iter().take(count(rule.last)).take_while(|snapshot| {
                bytes = bytes.saturating_add(snapshot.bytes.unwrap_or(0));
                bytes <= max_bytes
            });
            keep.extend(fitting.map(|snapshot| snapshot.id));
        }
    }
    keep
}

/// Newest first by the clock and by the log. They differ if the clock was wrong. Released snapshots are of
/// other logs.
fn both_orders<'a, 'b>(newest_first: &[&'b PastSnapshot<'a>]) -> [Vec<&'b PastSnapshot<'a>>; 2] {
    let mut by_log = newest_first.to_vec();
    by_log.retain(|snapshot| !snapshot.is_released);
    by_log.sort_by_key(|snapshot| Reverse(snapshot.index));
    [newest_first.to_vec(), by_log]
}

fn newest<'a>(newest_first: &[&PastSnapshot<'a>]) -> impl Iterator<Item = &'a str> + use<'a> {
    let both = both_orders(newest_first).map(|order| order.first().map(|snapshot| snapshot.id));
    both.into_iter().flatten()
}

/// The snapshots that were much smaller than those just before them. Sizes of other times do not count, because
/// clusters grow and shrink.
fn shrunk<'a>(newest_first: &[&PastSnapshot<'a>]) -> BTreeSet<&'a str> {
    let small = newest_first.iter().enumerate().filter(|(place, snapshot)| {
        let earlier = newest_first
            .iter()
            .skip(place + 1)
            .filter_map(|snapshot| snapshot.bytes);
        is_small(snapshot, &earlier.take(COMPARED_SIZES).collect::<Vec<_>>())
    });
    small.map(|(_, snapshot)| snapshot.id).collect()
}

fn is_small(snapshot: &PastSnapshot<'_>, sizes: &[u64]) -> bool {
    let usual = snapshot
        .bytes
        .and_then(|bytes| usual_size_if_small(bytes, sizes));
    usual.is_some()
}

/// The newest snapshot of each period, newest first. `period` counts days, weeks or months.
fn newest_of_periods<'a>(
    newest_first: &[&PastSnapshot<'a>],
    period: fn(Timestamp) -> i64,
) -> impl Iterator<Item = &'a str> {
    let mut newest = newest_first.to_vec();
    newest.dedup_by_key(|snapshot| period(snapshot.at));
    newest.into_iter().map(|snapshot| snapshot.id)
}

fn count(wanted: u64) -> usize {
    usize::try_from(wanted).unwrap_or(usize::MAX)
}

fn day(time: Timestamp) -> i64 {
    time.unix_ms().div_euclid(DAY_MS)
}

/// Weeks begin on Monday; 1 January 1970 was a Thursday.
fn week(time: Timestamp) -> i64 {
    (day(time) + 3).div_euclid(7)
}

/// Counts months: the first seven characters of the date are its year and month.
fn month(time: Timestamp) -> i64 {
    let date = time.day();
    let mut parts = date.split('-').filter_map(|part| part.parse::<i64>().ok());
    let year = parts.next().unwrap_or_default();
    year * 12 + parts.next().unwrap_or_default()
}

#[cfg(test)]
mod tests;
