//! Time on the activity page: periods, UTC or local time, and the ticks of the axis.

use quorate_model::Timestamp;
use serde::{Deserialize, Serialize};

pub const MINUTE_MS: u64 = 60_000;
pub const HOUR_MS: u64 = 60 * MINUTE_MS;
pub const DAY_MS: u64 = 24 * HOUR_MS;
/// More labels do not fit on a phone.
const MOST_TICKS: u64 = 8;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Period {
    pub from: Timestamp,
    pub to: Timestamp,
}

impl Period {
    #[must_use]
    pub fn length_ms(self) -> u64 {
        self.to.since(self.from)
    }

    /// Where `at` is, from 0 to 100.
    #[must_use]
    pub fn percent(self, at: Timestamp) -> f64 {
        let elapsed = at.min(self.to).since(self.from);
        let share = elapsed.saturating_mul(10_000) / self.length_ms().max(1);
        u32::try_from(share).map_or(0.0, f64::from) / 100.0
    }
}

/// The time that the page shows, in minutes ahead of UTC. It is part of the URL, so the server
/// renders it, and everyone who opens a link reads the same figures.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct WallClock(i16);

impl WallClock {
    pub const UTC: Self = Self(0);

    #[must_use]
    pub fn parse(minutes: &str) -> Option<Self> {
        let minutes: i16 = minutes.parse().ok()?;
        (minutes.unsigned_abs() <= 14 * 60).then_some(Self(minutes))
    }

    /// The browser's local time at `at`, which depends on daylight saving time.
    #[cfg(feature = "hydrate")]
    #[must_use]
    pub fn of_browser(at: Timestamp) -> Option<Self> {
        let date = web_sys::js_sys::Date::new(&wasm_bindgen::JsValue::from_str(&at.to_string()));
        Self::parse(&(-date.get_timezone_offset()).to_string())
    }

    #[cfg(not(feature = "hydrate"))]
    #[must_use]
    pub const fn of_browser(_at: Timestamp) -> Option<Self> {
        None
    }

    /// The value in the URL; `None` for UTC.
    #[must_use]
    pub fn parameter(self) -> Option<String> {
        (self != Self::UTC).then(|| self.0.to_string())
    }

    /// `UTC`, `UTC+05:30`
    #[must_use]
    pub fn name(self) -> String {
        let sign = match self.0 {
            0 => return "UTC".to_owned(),
            1.. => '+',
            _ => '-',
        };
        let minutes = self.0.unsigned_abs();
        format!("UTC{sign}{:02}:{:02}", minutes / 60, minutes % 60)
    }

    fn ahead_ms(self) -> i64 {
        i64::from(self.0) * 60_000
    }

    /// A moment whose day and time in UTC are those of `at` on this clock. Only for display.
    #[must_use]
    pub fn shift(self, at: Timestamp) -> Timestamp {
        Timestamp::from_unix_ms(at.unix_ms().saturating_add(self.ahead_ms()))
    }

    /// The value of a field for date and time: `2026-11-21T14:02:52`.
    #[must_use]
    pub fn field(self, at: Timestamp) -> String {
        let shown = self.shift(at);
        format!("{}T{}", shown.day(), shown.clock())
    }

    /// Reads RFC 3339, or the value of a field. Browsers leave out its seconds if they are zero.
    #[must_use]
    pub fn read(self, text: &str) -> Option<Timestamp> {
        Timestamp::parse(text).or_else(|| {
            let with = |end: &str| Timestamp::parse(&format!("{text}{end}"));
            let shown = with("Z").or_else(|| with(":00Z"))?;
            Some(Timestamp::from_unix_ms(shown.unix_ms() - self.ahead_ms()))
        })
    }

    /// The parts of the axis that begin within `period`, each at a round time of this clock.
    #[must_use]
    pub fn ticks(self, period: Period) -> Vec<Period> {
        let least = period.length_ms().div_ceil(MOST_TICKS);
        let seconds = [2_000_u64, 5_000, 10_000, 15_000, 30_000].into_iter();
        // Labels with seconds are longer.
        let seconds = seconds.filter(|step| *step >= least + least / 2);
        let minutes = [1, 2, 5, 10, 30, 60, 180, 360, 720].map(|minutes| minutes * MINUTE_MS);
        let step = seconds.chain(minutes).find(|step| *step >= least);
        let step = step.unwrap_or_else(|| least.next_multiple_of(DAY_MS));
        let shown = self.shift(period.from).since(Timestamp::default());
        let first = period.from.plus_ms(shown.next_multiple_of(step) - shown);
        let starts = (0..MOST_TICKS).map(|index| first.plus_ms(index * step));
        let tick = |from: Timestamp| Period {
            from,
            to: from.plus_ms(step),
        };
        starts.filter(|from| *from < period.to).map(tick).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rendered::at;

    #[test]
    fn ticks_are_round_in_the_shown_time() {
        let clock = WallClock(330);
        let day = Period {
            from: at(7),
            to: at(7).plus_ms(DAY_MS),
        };
        let ticks = clock.ticks(day);
        assert_eq!(ticks.len(), 8);
        assert_eq!(clock.field(ticks[0].from), "2026-11-21T21:00:00");
        assert_eq!(clock.field(ticks[0].to), "2026-11-22T00:00:00");
        assert_eq!(clock.name(), "UTC+05:30");
    }

    #[test]
    fn short_selection_has_ticks_with_seconds() {
        let from = at(7);
        let to = at(52);
        let ticks = WallClock::UTC.ticks(Period { from, to });
        let label = |tick: Period| crate::words::activity::tick(tick, WallClock::UTC);
        let labels: Vec<String> = ticks.into_iter().map(label).collect();
        assert_eq!(
            labels,
            ["14:00:10", "14:00:20", "14:00:30", "14:00:40", "14:00:50"]
        );
    }

    #[test]
    fn every_range_has_a_few_ticks() {
        for length in [HOUR_MS, DAY_MS, 7 * DAY_MS, 30 * DAY_MS, 9_000 * DAY_MS] {
            let from = at(7).minus_ms(length);
            let to = at(7);
            let ticks = WallClock::UTC.ticks(Period { from, to });
            assert!(ticks.len() >= 6, "{length}: {ticks:?}");
            assert!(ticks.last().is_some_and(|last| last.to >= to), "{ticks:?}");
        }
    }
}
