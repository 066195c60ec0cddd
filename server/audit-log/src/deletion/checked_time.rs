//! Decides how far the clock is believed. No I/O and no clock.
//!
//! Only the time that Quorate runs is measured. Downtime and a clock that was set ahead look the same,
//! so the checked time follows both gradually. Many small jumps therefore achieve no more than one.

use quorate_model::Timestamp;

const HOUR_MS: u64 = 60 * 60 * 1_000;
/// A clock that is further ahead needs a confirmation.
const MAX_AHEAD_MS: u64 = 7 * 24 * HOUR_MS;
/// A clock that is further behind needs a confirmation: new records would look old.
const MAX_BEHIND_MS: u64 = HOUR_MS;
/// The checked time runs at most this many times as fast as real time. It makes up for a weekend
/// within a day.
const MAX_SPEED: u64 = 4;
/// How far deleting may be ahead of the checked time, so that a restart delays nothing.
const TOLERANCE_MS: u64 = HOUR_MS;

/// The latest time that is believed to have come.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct CheckedTime(pub(super) Timestamp);

impl CheckedTime {
    /// After Quorate has run for `elapsed_ms` more, with the clock at `now`.
    pub(super) fn after(self, elapsed_ms: u64, now: Timestamp) -> Self {
        let expected = self.0.plus_ms(elapsed_ms);
        if now.since(expected) > MAX_AHEAD_MS {
            return Self(expected);
        }
        let latest = self.0.plus_ms(elapsed_ms.saturating_mul(MAX_SPEED));
        Self(now.clamp(self.0, latest))
    }

    pub(super) fn is_plausible(self, now: Timestamp) -> bool {
        now.since(self.0) <= MAX_AHEAD_MS && self.0.since(now) <= MAX_BEHIND_MS
    }

    /// The time that retention uses with the clock at `now`; `None` if nothing may be deleted.
    pub(super) fn for_deleting(self, now: Timestamp) -> Option<Timestamp> {
        let latest = self.0.plus_ms(TOLERANCE_MS);
        self.is_plausible(now).then(|| now.min(latest))
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const DAY_MS: u64 = 24 * HOUR_MS;
    const START: Timestamp = Timestamp::from_unix_ms(1_800_000_000_000);

    /// A jump or downtime in hours, and how long Quorate runs afterwards.
    fn steps() -> impl Strategy<Value = Vec<(i64, u64)>> {
        let hours = prop_oneof![-2_i64..3, 0_i64..168, -20_000_i64..20_000];
        prop::collection::vec((hours, 0..DAY_MS), 0..60)
    }

    fn jump(now: Timestamp, hours: i64) -> Timestamp {
        Timestamp::from_unix_ms(now.unix_ms() + hours * 3_600_000)
    }

    proptest! {
        #[test]
        fn no_jumps_age_records_beyond_running_time(steps in steps()) {
            let (mut checked, mut now, mut ran_ms) = (CheckedTime(START), START, 0);
            for (hours, elapsed_ms) in steps {
                now = jump(now, hours).plus_ms(elapsed_ms);
                ran_ms += elapsed_ms;
                checked = checked.after(elapsed_ms, now);
                if let Some(time) = checked.for_deleting(now) {
                    prop_assert!(time <= now);
                    prop_assert!(time.since(START) <= 4 * ran_ms + HOUR_MS);
                }
            }
        }

        #[test]
        fn wrong_clock_deletes_nothing_until_it_returns(
            hours in prop_oneof![169_i64..20_000, -20_000_i64..-200],
            runs in prop::collection::vec(0..8 * HOUR_MS, 1..20),
        ) {
            let (mut checked, mut real) = (CheckedTime(START), START);
            for elapsed_ms in runs {
                real = real.plus_ms(elapsed_ms);
                checked = checked.after(elapsed_ms, jump(real, hours));
                prop_assert_eq!(checked.for_deleting(jump(real, hours)), None);
            }
            prop_assert!(checked.after(0, real).for_deleting(real).is_some());
        }
    }

    #[test]
    fn weekends_of_downtime_need_no_confirmation() {
        let (mut checked, mut now) = (CheckedTime(START), START);
        for _week in 0..52 {
            now = now.plus_ms(3 * DAY_MS);
            for hour in 1..=4 * 24 {
                now = now.plus_ms(HOUR_MS);
                checked = checked.after(HOUR_MS, now);
                assert!(checked.is_plausible(now));
                assert!(hour < 24 || checked.for_deleting(now) == Some(now));
            }
        }
    }
}
