//! Retention over the life of a cluster: schedules, requests, wrong clocks, rebuilds, lost objects and releases.
//! This file uses the rules as the server does. [`model`] knows what really happened, and what must stay.

use std::{
    cell::RefCell,
    collections::{BTreeMap, BTreeSet},
};

use proptest::{
    prelude::*,
    test_runner::{TestCaseResult, TestRunner},
};
use quorate_model::{KeepRule, SnapshotOrigin, Timestamp};

use super::configuration;
use crate::rules::snapshots::{PastSnapshot, continued_history, expired};

mod model;

const MINUTE_MS: i64 = 60_000;
/// Monday, 28 December 2026.
const START: Timestamp = Timestamp::from_unix_ms(1_798_416_000_000);
const SCHEDULES: [&str; 3] = ["first", "second", "third"];

#[derive(Clone, Debug)]
enum LifeEvent {
    Snapshot {
        schedule: Option<&'static str>,
        /// Entries since the previous event.
        writes: u64,
        bytes: u64,
        /// How far the time of the permit to delete is behind the clock; `None` without a permit.
        permit_lag_minutes: Option<u64>,
    },
    /// From now on, the clock is wrong by so many minutes.
    SetClock(i64),
    /// The cluster has a new ID.
    Rebuild,
    /// The cluster keeps its ID and this percentage of its log. Only the index of the next snapshot shows it.
    RollBack(u64),
    /// The cluster keeps its ID and has passed its former index, but Quorate has noticed the restore.
    Restore,
    /// The cluster loses nearly all data, or gets it back. Its log continues.
    SetEmpty(bool),
    LoseObject(prop::sample::Index),
    Release(prop::sample::Index),
}

/// A storage or the data directory.
#[derive(Clone, Debug)]
struct Place {
    /// A schedule may have no rule here, for example because it was removed.
    rules: Vec<(&'static str, KeepRule)>,
    max_bytes: u64,
}

fn place() -> impl Strategy<Value = Place> {
    let count = || prop_oneof![Just(0_u64), 1_u64..5];
    let rule = [count(), count(), count(), count()];
    let rule = rule.prop_map(|[last, daily, weekly, monthly]| KeepRule {
        last,
        daily,
        weekly,
        monthly,
    });
    let storage = prop::collection::vec(rule, 1..=3).prop_map(|rules| Place {
        rules: SCHEDULES.into_iter().zip(rules).collect(),
        max_bytes: u64::MAX,
    });
    let directory = (1_u64..6, 0_u64..800).prop_map(|(last, max_bytes)| {
        let rule = KeepRule {
            last,
            ..KeepRule::default()
        };
        let rules = vec![("", rule)];
        Place { rules, max_bytes }
    });
    prop_oneof![3 => storage, 1 => directory]
}

/// Events, each with the minutes that pass before it. Some lives have a correct clock or no small snapshots:
/// there, the model knows exactly what stays.
fn life() -> impl Strategy<Value = Vec<(i64, LifeEvent)>> {
    let pace = prop::sample::select(vec![60_i64, 1_500, 20_000]);
    (pace, any::<bool>(), any::<bool>()).prop_flat_map(|(pace, has_jumps, has_small)| {
        let schedule = prop_oneof![
            4 => Just(Some(SCHEDULES[0])),
            2 => prop::sample::select(&SCHEDULES[1..]).prop_map(Some),
            3 => Just(None),
        ];
        let writes = prop_oneof![1 => Just(0_u64), 6 => 1_u64..100];
        let bytes = prop_oneof![8 => 100_u64..150, u32::from(has_small) => 10_u64..15];
        let lag = prop::option::weighted(0.9, prop_oneof![4 => Just(0), 1 => 0_u64..7 * 1_440]);
        let snapshot = (schedule, writes, bytes, lag).prop_map(
            |(schedule, writes, bytes, permit_lag_minutes)| LifeEvent::Snapshot {
                schedule,
                writes,
                bytes,
                permit_lag_minutes,
            },
        );
        let error =
            prop_oneof![3 => Just(0), 4 => -8 * pace..8 * pace, 1 => -1_000_000_i64..1_000_000];
        let event = prop_oneof![
            80 => snapshot,
            8 * u32::from(has_jumps) => error.prop_map(LifeEvent::SetClock),
            1 => Just(LifeEvent::Rebuild),
            1 => (0_u64..100).prop_map(LifeEvent::RollBack),
            1 => Just(LifeEvent::Restore),
            3 * u32::from(has_small) => any::<bool>().prop_map(LifeEvent::SetEmpty),
            4 => any::<prop::sample::Index>().prop_map(LifeEvent::LoseObject),
            3 => any::<prop::sample::Index>().prop_map(LifeEvent::Release),
        ];
        prop::collection::vec((1..pace, event), 1..75)
    })
}

/// A snapshot as Quorate lists it, and the truth about it.
#[derive(Clone, Debug)]
struct SnapshotRow {
    /// Sorts by the clock.
    id: String,
    at: Timestamp,
    bytes: u64,
    index: u64,
    origin: SnapshotOrigin,
    schedule: Option<&'static str>,
    is_stored: bool,
    is_released: bool,
    true_history: u64,
    calendar: model::Calendar,
}

impl SnapshotRow {
    fn past(&self) -> PastSnapshot<'_> {
        PastSnapshot {
            id: &self.id,
            at: self.at,
            bytes: Some(self.bytes),
            index: Some(self.index),
            history: &self.origin.history,
            is_released: self.is_released,
            schedule: self.schedule,
            is_stored: self.is_stored,
        }
    }
}

#[derive(Default)]
struct ClusterLife {
    /// In the order in which they were really taken.
    rows: Vec<SnapshotRow>,
    minutes: i64,
    clock_error_minutes: i64,
    true_history: u64,
    cluster_id: u64,
    index: u64,
    /// The index of the next snapshot, after a rollback.
    rolled_back_to: Option<u64>,
    noticed_at: Option<Timestamp>,
    is_empty: bool,
    /// The cases that this life has reached.
    reached: BTreeSet<&'static str>,
}

impl ClusterLife {
    fn clock(&self) -> Timestamp {
        let minutes = self.minutes + self.clock_error_minutes;
        // The milliseconds keep two readings apart when the clock repeats a minute.
        let apart = self.minutes % MINUTE_MS;
        Timestamp::from_unix_ms(START.unix_ms() + minutes * MINUTE_MS + apart)
    }

    fn apply(&mut self, event: &LifeEvent, place: &Place) -> TestCaseResult {
        match *event {
            LifeEvent::Snapshot {
                schedule,
                writes,
                bytes,
                permit_lag_minutes,
            } => {
                self.index = self.rolled_back_to.take().unwrap_or(self.index + writes);
                self.take_snapshot(schedule, if self.is_empty { 10 } else { bytes })?;
                if let Some(minutes) = permit_lag_minutes {
                    self.delete(place, self.clock().minus_ms(minutes * 60_000))?;
                }
            }
            LifeEvent::SetClock(minutes) => self.clock_error_minutes = minutes,
            LifeEvent::Rebuild => {
                self.true_history += 1;
                self.cluster_id += 1;
            }
            LifeEvent::RollBack(percent) if self.index > 0 => {
                self.true_history += 1;
                self.rolled_back_to = Some(self.index * percent / 100);
            }
            LifeEvent::RollBack(_) => {}
            LifeEvent::Restore => {
                self.true_history += 1;
                self.noticed_at = Some(self.clock());
            }
            LifeEvent::SetEmpty(is_empty) => self.is_empty = is_empty,
            LifeEvent::LoseObject(which) => {
                let mut stored: Vec<_> = self.rows.iter_mut().filter(|row| row.is_stored).collect();
                if !stored.is_empty() {
                    which.get_mut(&mut stored).is_stored = false;
                    self.reached.insert("lost object");
                }
            }
            LifeEvent::Release(which) => self.release(which),
        }
        Ok(())
    }

    fn take_snapshot(&mut self, schedule: Option<&'static str>, bytes: u64) -> TestCaseResult {
        let at = self.clock();
        let id = format!("{}-{:02}", at.unix_ms(), self.rows.len());
        let mut origin = SnapshotOrigin {
            cluster_id: Some(self.cluster_id.to_string()),
            history: id.clone(),
            history_changed_at: self.noticed_at,
            ..SnapshotOrigin::default()
        };
        if let Some(previous) = self.rows.last().cloned() {
            let continued = continued_history(
                &previous.origin,
                Some(previous.index),
                &origin,
                Some(self.index),
            );
            let signs = [
                ("new ID", previous.origin.cluster_id != origin.cluster_id),
                ("lower index", previous.index > self.index),
                (
                    "noticed restore",
                    previous.origin.history_changed_at != self.noticed_at,
                ),
            ];
            let signs: Vec<_> = signs
                .iter()
                .filter(|sign| sign.1)
                .map(|sign| sign.0)
                .collect();
            if let [only_sign] = signs[..] {
                self.reached.insert(only_sign);
            }
            let is_same = previous.true_history == self.true_history;
            prop_assert_eq!(continued.is_some(), is_same, "history of {}", id);
            origin.history = continued.unwrap_or(&id).to_owned();
        }
        self.rows.push(SnapshotRow {
            id,
            at,
            bytes,
            index: self.index,
            origin,
            schedule,
            is_stored: true,
            is_released: false,
            true_history: self.true_history,
            calendar: model::Calendar::of(at),
        });
        Ok(())
    }

    /// An administrator releases a history that has ended, if the server offers it.
    fn release(&mut self, which: prop::sample::Index) {
        let Some(present) = self.rows.last() else {
            return;
        };
        let row = which.get(&self.rows);
        let history = row.origin.history.clone();
        if row.true_history != self.true_history && history != present.origin.history {
            for row in &mut self.rows {
                row.is_released |= row.origin.history == history;
            }
        }
    }

    fn delete(&mut self, place: &Place, now: Timestamp) -> TestCaseResult {
        let expired_of = |is_listed: fn(&&SnapshotRow) -> bool| -> BTreeSet<String> {
            let past: Vec<_> = self
                .rows
                .iter()
                .filter(is_listed)
                .map(SnapshotRow::past)
                .collect();
            let ids = expired(&past, &place.rules, place.max_bytes, now);
            ids.into_iter().map(str::to_owned).collect()
        };
        let deleted = expired_of(|_| true);
        let without_requests = expired_of(|row| row.schedule.is_some());
        for (row, reason) in model::must_stay(&self.rows, place, now) {
            prop_assert!(!deleted.contains(&row.id), "deleted {reason}: {row:?}");
            self.reached.extend((!deleted.is_empty()).then_some(reason));
        }
        let exact = model::exactly_staying(&self.rows, place, now);
        for row in self.rows.iter_mut().filter(|row| row.is_stored) {
            row.is_stored = !deleted.contains(&row.id);
            if let Some(staying) = &exact {
                prop_assert_eq!(row.is_stored, staying.contains(&row.id), "{:?}", row);
            }
            if row.is_stored {
                continue;
            }
            let is_due = row.schedule.is_none() || without_requests.contains(&row.id);
            prop_assert!(is_due, "deleted because of a request: {row:?}");
            self.reached.insert(match (row.is_released, row.schedule) {
                (true, _) if exact.is_some() => "deleted released, exactly known",
                (true, _) => "deleted released",
                (false, Some(_)) => "deleted scheduled",
                (false, None) => "deleted requested",
            });
        }
        let excess = model::excess(&self.rows, place, now);
        prop_assert!(excess.is_none(), "too many stay: {excess:?}");
        Ok(())
    }
}

#[test]
fn retention_keeps_what_the_model_requires() {
    let reached = RefCell::new(BTreeMap::<&str, u32>::new());
    let mut runner = TestRunner::new(ProptestConfig {
        cases: 350,
        ..configuration()
    });
    let result = runner.run(&(place(), life()), |(place, life)| {
        let mut world = ClusterLife::default();
        for (minutes, event) in &life {
            world.minutes += minutes;
            world.apply(event, &place)?;
        }
        for case in world.reached {
            *reached.borrow_mut().entry(case).or_default() += 1;
        }
        Ok(())
    });
    result.expect("the rules agree with the model");
    let reached = reached.into_inner();
    let events = ["new ID", "lower index", "noticed restore", "lost object"];
    let deletions = [
        "deleted scheduled",
        "deleted requested",
        "deleted released",
        "deleted released, exactly known",
    ];
    for case in [&events[..], &deletions, &model::REASONS].concat() {
        let lives = reached.get(case).copied().unwrap_or_default();
        assert!(
            lives >= 3,
            "only {lives} lives reach \"{case}\": {reached:?}"
        );
    }
}
