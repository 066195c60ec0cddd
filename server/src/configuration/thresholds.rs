//! `[clusters.thresholds]`: limits that raise an issue.

use quorate_model::Thresholds;
use serde::Deserialize;

use super::{DAY_MS, Problems, TimeSpan};

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct ThresholdsSection {
    lag_warn: Option<u64>,
    lag_promote: Option<u64>,
    silent_after: Option<TimeSpan>,
    lost_after: Option<TimeSpan>,
    certificate_warn: Option<TimeSpan>,
    store_warn_percent: Option<u64>,
    clock_warn: Option<TimeSpan>,
    leader_changes_warn: Option<u64>,
    versions_warn: Option<TimeSpan>,
    manual_step_timeout: Option<TimeSpan>,
    voters_in_maintenance: Option<u64>,
}

impl ThresholdsSection {
    /// `path` is the key of the cluster.
    pub fn thresholds(self, path: &str, problems: &mut Problems) -> Thresholds {
        let usual = Thresholds::default();
        let ms = |configured: Option<TimeSpan>, usual: u64| configured.map_or(usual, |it| it.ms);
        let silent_after_ms = ms(self.silent_after, usual.silent_after_ms);
        let ranges = [
            ("silent_after", self.silent_after, 1_000..=DAY_MS),
            ("lost_after", self.lost_after, silent_after_ms..=30 * DAY_MS),
            (
                "certificate_warn",
                self.certificate_warn,
                3_600_000..=365 * DAY_MS,
            ),
            ("clock_warn", self.clock_warn, 1_000..=DAY_MS),
            ("versions_warn", self.versions_warn, 0..=365 * DAY_MS),
            (
                "manual_step_timeout",
                self.manual_step_timeout,
                1_000..=DAY_MS,
            ),
        ];
        for (key, configured, allowed_ms) in ranges {
            if let Some(span) = configured {
                problems.check_span(format_args!("{path}.thresholds.{key}"), span, allowed_ms);
            }
        }
        let voters_in_maintenance = self
            .voters_in_maintenance
            .unwrap_or(usual.voters_in_maintenance);
        let key = format!("{path}.thresholds.voters_in_maintenance");
        problems.check_range(key, voters_in_maintenance, 1..=10);
        Thresholds {
            lag_warn: self.lag_warn.unwrap_or(usual.lag_warn),
            lag_promote: self.lag_promote.unwrap_or(usual.lag_promote),
            silent_after_ms,
            lost_after_ms: ms(self.lost_after, usual.lost_after_ms),
            certificate_warn_ms: ms(self.certificate_warn, usual.certificate_warn_ms),
            store_warn_percent: self.store_warn_percent.unwrap_or(usual.store_warn_percent),
            clock_warn_ms: ms(self.clock_warn, usual.clock_warn_ms),
            leader_changes_warn: self
                .leader_changes_warn
                .unwrap_or(usual.leader_changes_warn),
            versions_warn_ms: ms(self.versions_warn, usual.versions_warn_ms),
            manual_step_timeout_ms: ms(self.manual_step_timeout, usual.manual_step_timeout_ms),
            voters_in_maintenance,
        }
    }
}
