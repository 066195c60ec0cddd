//! Whether a member's disk is slow, from the histogram of the writes to its log. No I/O.

use std::time::{Duration, Instant};

const METRIC: &str = "etcd_disk_wal_fsync_duration_seconds";
/// The first bucket above etcd's default heartbeat interval. A good disk needs less than a tenth.
const FAST: &str = "_bucket{le=\"0.128\"}";
/// Fewer writes may have met one hiccup.
const FEWEST_WRITES: u64 = 5;
/// How long a result holds in a cluster without writes.
const VALID_FOR: Duration = Duration::from_secs(600);

/// The writes since the process began.
#[derive(Clone, Copy, Debug)]
pub(super) struct Writes {
    all: u64,
    fast: u64,
    time: Duration,
}

impl Writes {
    pub fn parse(page: &str) -> Option<Self> {
        let value = |suffix: &str| {
            let text = page
                .lines()
                .find_map(|line| line.strip_prefix(METRIC)?.strip_prefix(suffix))?;
            Duration::try_from_secs_f64(text.trim().parse().ok()?).ok()
        };
        Some(Self {
            all: value("_count")?.as_secs(),
            fast: value(FAST)?.as_secs(),
            time: value("_sum")?,
        })
    }

    /// `None` after a restart.
    fn since(self, earlier: Self) -> Option<Self> {
        Some(Self {
            all: self.all.checked_sub(earlier.all)?,
            fast: self.fast.checked_sub(earlier.fast)?,
            time: self.time.checked_sub(earlier.time)?,
        })
    }
}

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Disk {
    /// The writes up to the last result.
    judged: Option<Writes>,
    slow: Option<(Duration, Instant)>,
    /// The writes up to the last reading.
    read: Option<Writes>,
    mean: Option<Duration>,
}

impl Disk {
    pub fn update(&mut self, total: Writes) {
        let new = self.read.replace(total).and_then(|read| total.since(read));
        self.mean = new.and_then(|new| new.time.checked_div(u32::try_from(new.all).ok()?));
        let recent = self.judged.and_then(|judged| total.since(judged));
        if recent.is_some_and(|recent| recent.all < FEWEST_WRITES) {
            return;
        }
        self.judged = Some(total);
        self.slow = recent.and_then(|recent| {
            let slow = recent.all.saturating_sub(recent.fast);
            let mean = recent.time.checked_div(u32::try_from(slow).ok()?)?;
            (slow > recent.fast).then(|| (mean, Instant::now()))
        });
    }

    /// The mean time of the writes between the last two readings.
    pub const fn mean_write(&self) -> Option<Duration> {
        self.mean
    }

    /// How long a write takes, if most recent ones were slow.
    pub fn slow_write(&self) -> Option<Duration> {
        self.slow
            .filter(|(_, at)| at.elapsed() < VALID_FOR)
            .map(|(mean, _)| mean)
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    #[test]
    fn mean_covers_only_new_writes() {
        let mut disk = Disk::default();
        let means = [(100, 900), (104, 912), (104, 912), (2, 5)].map(|(all, milliseconds)| {
            let time = Duration::from_millis(milliseconds);
            disk.update(Writes {
                all,
                fast: all,
                time,
            });
            disk.mean_write()
        });
        assert_eq!(means, [None, Some(Duration::from_millis(3)), None, None]);
    }

    #[test]
    fn disk_is_slow_while_most_recent_writes_are() {
        let mut disk = Disk::default();
        for (what, all, fast, seconds, expected) in [
            ("the past does not count", 100, 0, 100, None),
            ("one hiccup", 110, 9, 109, None),
            ("too few", 112, 9, 113, None),
            ("slow", 115, 9, 119, Some(2)),
            ("idle", 115, 9, 119, Some(2)),
            ("fast again", 125, 18, 121, None),
            ("restarted", 6, 0, 6, None),
        ] {
            let page =
                format!("{METRIC}{FAST} {fast}\n{METRIC}_sum {seconds}\n{METRIC}_count {all}\n");
            disk.update(Writes::parse(&page).unwrap());
            assert_eq!(
                disk.slow_write(),
                expected.map(Duration::from_secs),
                "{what}"
            );
        }
    }
}
