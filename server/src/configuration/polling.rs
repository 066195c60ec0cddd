//! `[polling]`, and the same keys of a cluster: how often clusters are polled.

use std::ops::RangeInclusive;

use quorate_clock::TimeSpan;
use quorate_control::PollIntervals;
use serde::Deserialize;

use super::KeyErrors;

#[derive(Clone, Copy, Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct PollingSection {
    pub interval: Option<TimeSpan>,
    pub fleet_interval: Option<TimeSpan>,
    pub active_interval: Option<TimeSpan>,
    pub details_interval: Option<TimeSpan>,
}

const INTERVAL_MS: RangeInclusive<u64> = 1_000..=600_000;
/// A leader's claim is valid for two seconds, including the time of the poll.
const ACTIVE_MS: RangeInclusive<u64> = 200..=1_000;
const DETAILS_MS: RangeInclusive<u64> = 5_000..=3_600_000;

impl PollingSection {
    /// `path` leads to the keys, and `default` applies to those that are not set.
    pub fn intervals(
        &self,
        path: &str,
        default: PollIntervals,
        errors: &mut KeyErrors,
    ) -> PollIntervals {
        let mut read = |key, configured, allowed, default| {
            errors.duration(&format!("{path}.{key}"), configured, allowed, default)
        };
        PollIntervals {
            idle: read("interval", self.interval, INTERVAL_MS, default.idle),
            fleet: read(
                "fleet_interval",
                self.fleet_interval,
                INTERVAL_MS,
                default.fleet,
            ),
            active: read(
                "active_interval",
                self.active_interval,
                ACTIVE_MS,
                default.active,
            ),
            details: read(
                "details_interval",
                self.details_interval,
                DETAILS_MS,
                default.details,
            ),
        }
    }
}
