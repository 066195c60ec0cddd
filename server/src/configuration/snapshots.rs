//! `[snapshots]`: how many snapshots are kept in the data directory, and the schedules.

use quorate_control::{Recipients, Schedule, SnapshotLimits, SnapshotSchedule, StorageSettings};
use quorate_model::KeepRule;
use serde::Deserialize;

use super::{
    Cluster, DAY_MS, Problems, TimeSpan,
    audit::is_plain_name,
    selector::{self, WithoutKeys},
};

#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct SnapshotsSection {
    keep: Option<u64>,
    keep_mb: Option<u64>,
    max_mb: Option<u64>,
    schedules: Vec<ScheduleSection>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct ScheduleSection {
    name: String,
    clusters: Option<Vec<String>>,
    tags: Vec<String>,
    cron: String,
    time_zone: Option<String>,
    jitter: TimeSpan,
    storage: Vec<String>,
    keep: Option<KeepRule>,
    encrypt_to: Vec<String>,
    alert_after: Option<TimeSpan>,
    restore_test_within: Option<TimeSpan>,
}

impl SnapshotsSection {
    pub fn limits(&self, needs_storage: bool, problems: &mut Problems) -> SnapshotLimits {
        if self.keep == Some(0) {
            let problem = "expected 1 or more";
            problems.add("snapshots.keep", problem);
        }
        let default = SnapshotLimits::default();
        let kept = self.keep_mb.map_or(default.bytes, megabytes);
        SnapshotLimits {
            count: self.keep.unwrap_or(default.count),
            bytes: kept,
            largest: self.max_mb.map_or(default.largest.max(kept), megabytes),
            needs_storage,
        }
    }

    pub fn schedules(
        self,
        clusters: &[Cluster],
        storages: &[StorageSettings],
        problems: &mut Problems,
    ) -> Vec<SnapshotSchedule> {
        let names = self.schedules.iter().map(|it| it.name.as_str());
        problems.check_unique("snapshots.schedules", names);
        let mut schedules: Vec<SnapshotSchedule> = Vec::new();
        for (index, section) in self.schedules.into_iter().enumerate() {
            let path = format!("snapshots.schedules[{index}]");
            if !is_plain_name(&section.name) {
                let problem = "expected letters, digits, - and _, like \"every-6h\"";
                problems.add(format_args!("{path}.name"), problem);
            }
            schedules.extend(section.schedule(&path, clusters, storages, problems));
        }
        for cluster in clusters {
            let own = schedules
                .iter()
                .filter(|it| cluster.is_selected_by(&it.selector));
            let valid = own.filter(|it| Recipients::parse(it.encrypt_to.clone()).is_ok());
            let keys = valid.flat_map(|schedule| schedule.encrypt_to.clone());
            if let Err(problem) = Recipients::parse(keys.collect()) {
                let name = cluster.name();
                let problem =
                    format!("all keys in encrypt_to of \"{name}\" apply together: {problem}");
                problems.add(format_args!("snapshots.schedules"), problem);
            }
        }
        schedules
    }
}

/// With PostgreSQL. Such snapshots would go to the first storage, where no rule of the schedule deletes them.
pub fn require_storages(
    schedules: &[SnapshotSchedule],
    clusters: &[Cluster],
    problems: &mut Problems,
) {
    for schedule in schedules.iter().filter(|it| it.storage.is_empty()) {
        let mut covered = clusters
            .iter()
            .filter(|it| it.is_selected_by(&schedule.selector));
        if covered.any(|it| !it.registration.kind.profile().keeps_snapshots) {
            let problem = format!(
                "\"{}\" has no storage; with [database], snapshots need one that all instances can reach",
                schedule.name
            );
            problems.add("snapshots.schedules", problem);
        }
    }
}

pub const fn megabytes(count: u64) -> u64 {
    count.saturating_mul(1024 * 1024)
}

impl ScheduleSection {
    fn schedule(
        self,
        path: &str,
        clusters: &[Cluster],
        storages: &[StorageSettings],
        problems: &mut Problems,
    ) -> Option<SnapshotSchedule> {
        let keys = (self.clusters, self.tags);
        let selector = selector::read(path, keys, WithoutKeys::Rejected, clusters, problems);
        for name in &self.storage {
            let Some(storage) = storages.iter().find(|storage| storage.name == *name) else {
                let problem = format!("there is no [[storage]] block named \"{name}\"");
                problems.add(format_args!("{path}.storage"), problem);
                continue;
            };
            let scheduled = clusters.iter().filter(|it| it.is_selected_by(&selector));
            for cluster in scheduled.filter(|it| !it.is_selected_by(&storage.selector)) {
                let problem = format!(
                    "\"{name}\" is not for the cluster \"{}\"; change clusters or tags of the \
                     schedule or of the storage",
                    cluster.name()
                );
                problems.add(format_args!("{path}.storage"), problem);
            }
        }
        problems.check_span(format_args!("{path}.jitter"), self.jitter, 0..=DAY_MS);
        if self.keep == Some(KeepRule::default()) {
            let problem = "expected a number above 0 for last, daily, weekly or monthly";
            problems.add(format_args!("{path}.keep"), problem);
        }
        for (key, span) in [
            ("alert_after", self.alert_after),
            ("restore_test_within", self.restore_test_within),
        ] {
            if span.is_some_and(|it| it.ms == 0) {
                problems.add(format_args!("{path}.{key}"), "expected a duration above 0");
            }
        }
        if let Err(problem) = Recipients::parse(self.encrypt_to.clone()) {
            problems.add(format_args!("{path}.encrypt_to"), problem);
        }
        let time_zone = self.time_zone.as_deref().unwrap_or("UTC");
        let timing = Schedule::new(&self.cron, time_zone, self.jitter.ms);
        let timing = timing.map_err(|(key, problem)| {
            problems.add(format_args!("{path}.{key}"), problem);
        });
        Some(SnapshotSchedule {
            name: self.name,
            selector,
            timing: timing.ok()?,
            storage: self.storage,
            keep: self.keep,
            encrypt_to: self.encrypt_to,
            alert_after_ms: self.alert_after.map(|it| it.ms),
            restore_test_within_ms: self.restore_test_within.map(|it| it.ms),
        })
    }
}
