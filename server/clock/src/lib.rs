//! The time of the machine, its jumps, and durations as people write them.

mod time_span;

use std::{
    path::Path,
    time::{Duration, Instant, SystemTime, UNIX_EPOCH},
};

use parking_lot::Mutex;
use quorate_model::Timestamp;

pub use self::time_span::TimeSpan;

/// How far the wall clock may differ before this clock follows it, in milliseconds.
const FOLLOW_AFTER_MS: i64 = 1_000;
/// Maximum number of jumps that wait to be recorded. Further ones are added to the last.
const MAX_JUMPS: usize = 16;

/// systemd's time daemon touches this file whenever it synchronizes with a server
/// (systemd-timesyncd.service(8)). The state of other daemons is only available from the kernel,
/// through no safe interface.
const SYNCHRONIZED: &str = "/run/systemd/timesync/synchronized";
/// Three times the longest poll interval of this daemon, which is 2,048 s.
const MAX_SYNC_AGE: Duration = Duration::from_secs(3 * 2_048);

/// The time of the wall clock, for callers that do not need to notice its jumps.
#[must_use]
pub fn now() -> Timestamp {
    Timestamp::from_unix_ms(wall())
}

/// Runs with the monotonic clock, and follows the wall clock when that differs by more than a second,
/// in either direction. So its time can go back: the order of audit entries is their number.
pub struct Clock {
    started: Instant,
    state: Mutex<State>,
}

struct State {
    /// Wall milliseconds at `started`, by the current setting of the wall clock.
    base: i64,
    jumps: Vec<i64>,
}

impl Default for Clock {
    fn default() -> Self {
        Self::new()
    }
}

impl Clock {
    #[must_use]
    pub fn new() -> Self {
        Self {
            started: Instant::now(),
            state: Mutex::new(State {
                base: wall(),
                jumps: Vec::new(),
            }),
        }
    }

    #[must_use]
    pub fn now(&self) -> Timestamp {
        self.follow(wall)
    }

    /// Milliseconds since this clock was created, independent of the wall clock.
    pub fn running_ms(&self) -> u64 {
        u64::try_from(self.started.elapsed().as_millis()).unwrap_or(u64::MAX)
    }

    /// Whether the machine's clock was synchronized recently; `None` if that is unknown.
    pub fn synced(&self) -> Option<bool> {
        synced_by(Path::new(SYNCHRONIZED), SystemTime::now())
    }

    /// The jumps of the wall clock since the last call, in milliseconds, oldest first. A machine that
    /// slept cannot be distinguished from one whose clock was set ahead.
    #[must_use]
    pub fn take_jumps(&self) -> Vec<i64> {
        self.follow(wall);
        std::mem::take(&mut self.state.lock().jumps)
    }

    fn follow(&self, read_wall: impl FnOnce() -> i64) -> Timestamp {
        let elapsed = || i64::try_from(self.running_ms()).unwrap_or(i64::MAX);
        let mut state = self.state.lock();
        // Two readings, because a thread that is suspended between the clocks has seen no jump.
        let earliest = state.base.saturating_add(elapsed());
        let wall = read_wall();
        let ours = state.base.saturating_add(elapsed());
        let by = wall.saturating_sub(wall.clamp(earliest, ours));
        if by.saturating_abs() <= FOLLOW_AFTER_MS {
            return Timestamp::from_unix_ms(ours);
        }
        state.base = state.base.saturating_add(by);
        let is_full = state.jumps.len() >= MAX_JUMPS;
        let merged = if is_full { state.jumps.pop() } else { None };
        state.jumps.push(by.saturating_add(merged.unwrap_or(0)));
        Timestamp::from_unix_ms(ours.saturating_add(by))
    }
}

/// A modification time in the future means that the clock was set back since: not in sync.
fn synced_by(file: &Path, now: SystemTime) -> Option<bool> {
    let touched = std::fs::metadata(file).ok()?.modified().ok()?;
    let age = now.duration_since(touched);
    Some(age.is_ok_and(|age| age <= MAX_SYNC_AGE))
}

fn wall() -> i64 {
    SystemTime::now()
        .duration_since(UNIX_EPOCH)
        .ok()
        .and_then(|since| i64::try_from(since.as_millis()).ok())
        .unwrap_or(0)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    #[test]
    fn ignores_small_step_back() {
        let clock = Clock::new();
        let before = clock.now();
        assert!(clock.follow(|| wall() - 300) >= before);
        assert!(clock.take_jumps().is_empty());
    }

    #[test]
    fn returns_with_wall_clock_and_reports_both_jumps() {
        for minutes in [60_i64, -60] {
            let clock = Clock::new();
            let in_minutes = |ms: i64| (ms + 30_000).div_euclid(60_000);
            let moved = clock.follow(|| wall() + minutes * 60_000);
            assert_eq!(in_minutes(moved.unix_ms() - wall()), minutes);
            assert_eq!(in_minutes(clock.now().unix_ms() - wall()), 0);
            let jumps: Vec<i64> = clock.take_jumps().into_iter().map(in_minutes).collect();
            assert_eq!(jumps, [minutes, -minutes]);
            assert!(clock.take_jumps().is_empty());
        }
    }

    #[test]
    fn clock_sync_follows_daemon_and_is_unknown_without_one() {
        let directory = tempfile::tempdir().unwrap();
        let file = directory.path().join("synchronized");
        let now = SystemTime::now();
        assert_eq!(synced_by(&file, now), None);
        std::fs::write(&file, b"").unwrap();
        let touched = std::fs::metadata(&file).unwrap().modified().unwrap();
        let later = |seconds| synced_by(&file, touched + Duration::from_secs(seconds));
        assert_eq!(later(0), Some(true));
        assert_eq!(later(6_144), Some(true));
        assert_eq!(later(6_145), Some(false));
        let before = touched - Duration::from_secs(1);
        assert_eq!(synced_by(&file, before), Some(false));
    }
}
