//! Decides when scheduled work is due. Pure: `now` is a parameter, and the caller keeps the state.
//!
//! After downtime, all missed times count as one.

use croner::{
    Cron,
    parser::{CronParser, Seconds},
};
use jiff::{ZonedDateTime, tz::TimeZone};
use quorate_model::Timestamp;
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

/// First pause after a failed run; it doubles up to the maximum.
const RETRY_FIRST_MS: u64 = 60_000;
const RETRY_MAX_MS: u64 = 60 * 60_000;
/// If the run of a time that is further ahead than this is done, the clock was wrong then.
const CLOCK_ERROR_MS: u64 = 60 * 60_000;

/// When something runs.
#[derive(Clone, Debug)]
pub struct Schedule {
    /// As configured.
    pattern: String,
    cron: Cron,
    time_zone: TimeZone,
    /// Each run starts up to this much later than planned, in milliseconds.
    jitter_ms: u64,
}

impl PartialEq for Schedule {
    fn eq(&self, other: &Self) -> bool {
        let parts = |schedule: &Self| {
            (
                schedule.pattern.clone(),
                schedule.time_zone.clone(),
                schedule.jitter_ms,
            )
        };
        parts(self) == parts(other)
    }
}

impl Eq for Schedule {}

/// What was done so far for one subject of a schedule.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScheduleProgress {
    /// When the schedule began to apply to the subject.
    pub since: Timestamp,
    /// All planned times up to this one are done.
    pub done_up_to: Timestamp,
    /// The newest attempts, if they failed.
    pub failed: Option<ScheduleFailure>,
}

/// Failed attempts since the last success.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScheduleFailure {
    pub at: Timestamp,
    pub attempts: u32,
    pub error: String,
}

impl ScheduleProgress {
    /// The first run is at the next planned time.
    #[must_use]
    pub const fn new(now: Timestamp) -> Self {
        Self {
            since: now,
            done_up_to: now,
            failed: None,
        }
    }

    /// Whether the run of a planned time is still to be done. Without the second condition, a clock that was
    /// years ahead for a moment would stop the schedule for years.
    #[must_use]
    pub fn is_open(&self, planned: Timestamp, now: Timestamp) -> bool {
        planned > self.done_up_to || was_clock_wrong(self.done_up_to, now)
    }
}

/// Whether the run of a time is done that is still so far ahead that the clock must have been wrong.
#[must_use]
pub fn was_clock_wrong(done_up_to: Timestamp, now: Timestamp) -> bool {
    done_up_to > now.plus_ms(CLOCK_ERROR_MS)
}

impl Schedule {
    /// # Errors
    /// The name of the wrong part (`cron` or `time_zone`), and what is expected.
    pub fn new(
        cron: &str,
        time_zone: &str,
        jitter_ms: u64,
    ) -> Result<Self, (&'static str, String)> {
        let expected = "expected five fields, like \"0 */6 * * *\"";
        let parser = CronParser::builder().seconds(Seconds::Disallowed).build();
        let parsed = parser.parse(cron);
        let parsed = parsed.map_err(|error| ("cron", format!("{expected}: {error}")))?;
        let expected = "expected a name like \"Europe/Berlin\" or \"UTC\"";
        let time_zone = TimeZone::get(time_zone).map_err(|_| ("time_zone", expected.to_owned()))?;
        let schedule = Self {
            pattern: cron.to_owned(),
            cron: parsed,
            time_zone,
            jitter_ms,
        };
        match schedule.next(Timestamp::default()) {
            Some(_) => Ok(schedule),
            None => Err(("cron", "this time never comes".to_owned())),
        }
    }

    /// The cron expression.
    #[must_use]
    pub fn cron(&self) -> &str {
        &self.pattern
    }

    #[must_use]
    pub fn time_zone(&self) -> &str {
        self.time_zone.iana_name().unwrap_or("UTC")
    }

    #[must_use]
    pub const fn jitter_ms(&self) -> u64 {
        self.jitter_ms
    }

    /// The first planned time after `now`, without jitter.
    #[must_use]
    pub fn next(&self, now: Timestamp) -> Option<Timestamp> {
        let next = self.cron.find_next_occurrence(&self.local(now), false);
        next.ok().map(timestamp)
    }

    /// The last planned time up to `now`, without jitter.
    #[must_use]
    pub fn previous(&self, now: Timestamp) -> Option<Timestamp> {
        let previous = self.cron.find_previous_occurrence(&self.local(now), true);
        previous.ok().map(timestamp)
    }

    /// The planned time that `subject` should run for now; `None` if there is nothing to do. A failed run is
    /// repeated after a pause.
    #[must_use]
    pub fn due(
        &self,
        subject: &str,
        progress: &ScheduleProgress,
        now: Timestamp,
    ) -> Option<Timestamp> {
        let planned = self.previous(now.minus_ms(self.delay(subject)))?;
        let is_waiting = progress.failed.as_ref().is_some_and(|failed| {
            let pause = RETRY_FIRST_MS << failed.attempts.saturating_sub(1).min(10);
            let is_of_this_run = (planned..=now).contains(&failed.at);
            is_of_this_run && now.since(failed.at) < pause.min(RETRY_MAX_MS)
        });
        (progress.is_open(planned, now) && !is_waiting).then_some(planned)
    }

    /// The jitter of a subject. Always the same one, so its runs keep their distance.
    fn delay(&self, subject: &str) -> u64 {
        let digest = Sha256::digest(subject);
        let random = digest.iter().take(8).fold(0, |number: u64, byte| {
            number.wrapping_shl(8) | u64::from(*byte)
        });
        random % self.jitter_ms.saturating_add(1)
    }

    fn local(&self, time: Timestamp) -> ZonedDateTime {
        let time = jiff::Timestamp::from_millisecond(time.unix_ms()).unwrap_or_default();
        time.to_zoned_datetime(self.time_zone.clone())
    }
}

fn timestamp(time: ZonedDateTime) -> Timestamp {
    Timestamp::from_unix_ms(time.timestamp().as_millisecond())
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    fn at(text: &str) -> Timestamp {
        Timestamp::parse(text).unwrap()
    }

    fn done(text: &str) -> ScheduleProgress {
        ScheduleProgress::new(at(text))
    }

    #[test]
    fn missed_runs_count_as_one() {
        let schedule = Schedule::new("0 */6 * * *", "UTC", 0).unwrap();
        let progress = done("2026-11-20T06:00:00Z");
        let early = schedule.due("blue", &progress, at("2026-11-20T11:59:59Z"));
        assert_eq!(early, None);
        let late = schedule.due("blue", &progress, at("2026-11-22T13:00:00Z"));
        assert_eq!(late, Some(at("2026-11-22T12:00:00Z")));
        let progress = done("2026-11-22T12:00:00Z");
        assert_eq!(
            schedule.due("blue", &progress, at("2026-11-22T13:00:00Z")),
            None
        );
    }

    #[test]
    fn local_time_survives_clock_changes() {
        let schedule = Schedule::new("30 2 * * *", "Europe/Berlin", 0).unwrap();
        // Clocks go forward at 02:00 on 29 March, and back at 03:00 on 25 October.
        let winter = schedule.next(at("2026-03-27T12:00:00Z")).unwrap();
        let summer = schedule.next(at("2026-03-30T12:00:00Z")).unwrap();
        assert_eq!(winter, at("2026-03-28T01:30:00Z"));
        assert_eq!(summer, at("2026-03-31T00:30:00Z"));
        let mut now = at("2026-10-24T12:00:00Z");
        let mut runs = 0;
        while let Some(next) = schedule
            .next(now)
            .filter(|time| *time < at("2026-10-27T12:00:00Z"))
        {
            assert!(next > now);
            (now, runs) = (next, runs + 1);
        }
        assert_eq!(runs, 3, "one in each night");
    }

    #[test]
    fn jitter_spreads_subjects_and_keeps_their_times() {
        let schedule = Schedule::new("0 * * * *", "UTC", 600_000).unwrap();
        let progress = done("2026-11-20T06:00:00Z");
        let start = |subject: &str| {
            let minutes =
                (0..=10).map(|minute| at("2026-11-20T07:00:00Z").plus_ms(minute * 60_000));
            let mut minutes =
                minutes.filter(|now| schedule.due(subject, &progress, *now).is_some());
            minutes.next().unwrap()
        };
        let starts: std::collections::BTreeSet<Timestamp> =
            (0..20).map(|number| start(&format!("c{number}"))).collect();
        assert!(starts.len() > 4, "{starts:?}");
        assert_eq!(start("c1"), start("c1"));
    }

    #[test]
    fn failed_run_is_repeated_with_growing_pauses() {
        let schedule = Schedule::new("0 0 * * *", "UTC", 0).unwrap();
        let mut progress = done("2026-11-20T00:00:00Z");
        let mut now = at("2026-11-21T00:00:00Z");
        let mut attempts = 0;
        while now < at("2026-11-21T23:00:00Z") {
            if schedule.due("blue", &progress, now).is_some() {
                attempts += 1;
                progress.failed = Some(ScheduleFailure {
                    at: now,
                    attempts,
                    error: "no leader".to_owned(),
                });
            }
            now = now.plus_ms(60_000);
        }
        assert!((20..40).contains(&attempts), "{attempts}");
        let next = schedule.due("blue", &progress, at("2026-11-22T00:00:00Z"));
        assert_eq!(next, Some(at("2026-11-22T00:00:00Z")), "without a pause");
    }

    #[test]
    fn schedule_continues_after_clock_was_years_ahead() {
        let schedule = Schedule::new("0 0 * * *", "UTC", 0).unwrap();
        let mut progress = done("2035-01-01T00:00:00Z");
        progress.failed = Some(ScheduleFailure {
            at: at("2035-01-02T00:00:00Z"),
            attempts: 9,
            error: "no leader".to_owned(),
        });
        let due = schedule.due("blue", &progress, at("2026-11-21T10:00:00Z"));
        assert_eq!(due, Some(at("2026-11-21T00:00:00Z")));
        // A small correction repeats nothing.
        let progress = done("2026-11-21T00:00:00Z");
        let due = schedule.due("blue", &progress, at("2026-11-20T23:59:59Z"));
        assert_eq!(due, None);
    }

    #[test]
    fn rejects_invalid_schedules() {
        for (cron, zone, part) in [
            ("0 25 * * *", "UTC", "cron"),
            ("every day", "UTC", "cron"),
            ("0 0 30 2 *", "UTC", "cron"),
            ("0 0 * * *", "Berlin", "time_zone"),
        ] {
            assert_eq!(Schedule::new(cron, zone, 0).unwrap_err().0, part, "{cron}");
        }
    }
}
