//! `[clusters.defragment]`: rolling defragmentation on a schedule.

use quorate_control::{DefragmentSchedule, Schedule};
use quorate_model::Registration;
use serde::Deserialize;

use super::{Problems, snapshots::megabytes};

const UNUSED_PERCENT: u64 = 45;
const UNUSED_MB: u64 = 100;

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct DefragmentSection {
    schedule: Option<String>,
    time_zone: Option<String>,
    min_unused_percent: Option<u64>,
    min_unused_mb: Option<u64>,
}

impl DefragmentSection {
    /// `path` is the key of the cluster.
    pub fn schedule(
        self,
        cluster: &Registration,
        path: &str,
        problems: &mut Problems,
    ) -> Option<DefragmentSchedule> {
        let key = |name: &str| format!("{path}.defragment.{name}");
        let min_unused_percent = self.min_unused_percent.unwrap_or(UNUSED_PERCENT);
        problems.check_range(key("min_unused_percent"), min_unused_percent, 0..=99);
        let cron = self.schedule.filter(|cron| cron != "never")?;
        if !cluster.kind.profile().has_defragmentation {
            let problem = format!("{} has no defragmentation", cluster.kind.as_str());
            problems.add(key("schedule"), problem);
        } else if cluster.read_only {
            problems.add(key("schedule"), "cannot be used with read_only = true");
        }
        let timing = Schedule::new(&cron, self.time_zone.as_deref().unwrap_or("UTC"), 0);
        let timing = timing.map_err(|(part, problem)| {
            problems.add(key(if part == "cron" { "schedule" } else { part }), problem);
        });
        Some(DefragmentSchedule {
            cluster: cluster.name.clone(),
            timing: timing.ok()?,
            min_unused_percent,
            min_unused_bytes: megabytes(self.min_unused_mb.unwrap_or(UNUSED_MB)),
        })
    }
}
