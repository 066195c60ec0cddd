//! `[snapshots]`: how many snapshots are kept in the data directory, and the schedules.

use quorate_clock::TimeSpan;
use quorate_control::{Recipients, Schedule, SnapshotLimits, SnapshotSchedule, StorageSettings};
use quorate_model::{DAY_MS, KeepRule};
use serde::Deserialize;

use super::{
    ConfiguredCluster, KeyErrors, audit::is_plain_name, megabytes, selector, selector::WithoutKeys,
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
    keep: Option<KeepSection>,
    encrypt_to: Vec<String>,
    allow_unencrypted: bool,
    alert_after: Option<TimeSpan>,
    restore_test_within: Option<TimeSpan>,
}

/// Unlike a [`KeepRule`] in a response, it refuses unknown keys.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct KeepSection {
    last: u64,
    daily: u64,
    weekly: u64,
    monthly: u64,
}

impl From<KeepSection> for KeepRule {
    fn from(keep: KeepSection) -> Self {
        Self {
            last: keep.last,
            daily: keep.daily,
            weekly: keep.weekly,
            monthly: keep.monthly,
        }
    }
}

impl SnapshotsSection {
    pub fn limits(&self, needs_storage: bool, errors: &mut KeyErrors) -> SnapshotLimits {
        if self.keep == Some(0) {
            let message = "expected 1 or more";
            errors.add("snapshots.keep", message);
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
        clusters: &[ConfiguredCluster],
        storages: &[StorageSettings],
        errors: &mut KeyErrors,
    ) -> Vec<SnapshotSchedule> {
        let names = self.schedules.iter().map(|schedule| schedule.name.as_str());
        errors.check_unique("snapshots.schedules", names);
        let mut schedules: Vec<SnapshotSchedule> = Vec::new();
        for (index, section) in self.schedules.into_iter().enumerate() {
            let path = format!("snapshots.schedules[{index}]");
            if !is_plain_name(&section.name) {
                let message = "expected letters, digits, - and _, like \"every-6h\"";
                errors.add(format_args!("{path}.name"), message);
            }
            schedules.extend(section.schedule(&path, clusters, storages, errors));
        }
        for cluster in clusters {
            let own = schedules
                .iter()
                .filter(|schedule| cluster.is_selected_by(&schedule.selector));
            let valid =
                own.filter(|schedule| Recipients::parse(schedule.encrypt_to.clone()).is_ok());
            let keys = valid.flat_map(|schedule| schedule.encrypt_to.clone());
            if let Err(message) = Recipients::parse(keys.collect()) {
                let name = cluster.name();
                let message =
                    format!("all keys in encrypt_to of \"{name}\" apply together: {message}");
                errors.add(format_args!("snapshots.schedules"), message);
            }
        }
        schedules
    }
}

/// With PostgreSQL. Such snapshots would go to the first storage, where no rule of the schedule deletes them.
pub fn require_storages(
    schedules: &[SnapshotSchedule],
    clusters: &[ConfiguredCluster],
    errors: &mut KeyErrors,
) {
    for schedule in schedules
        .iter()
        .filter(|schedule| schedule.storage.is_empty())
    {
        let mut covered = clusters
            .iter()
            .filter(|cluster| cluster.is_selected_by(&schedule.selector));
        if covered.any(|cluster| {
            !cluster
                .registration
                .kind
                .profile()
                .snapshots
                .is_in_cluster()
        }) {
            let message = format!(
                "\"{}\" has no storage; with [database], snapshots need one that all instances can reach",
                schedule.name
            );
            errors.add("snapshots.schedules", message);
        }
    }
}

impl ScheduleSection {
    fn schedule(
        self,
        path: &str,
        clusters: &[ConfiguredCluster],
        storages: &[StorageSettings],
        errors: &mut KeyErrors,
    ) -> Option<SnapshotSchedule> {
        let selector = selector::read(
            path,
            self.clusters,
            self.tags,
            WithoutKeys::Rejected,
            clusters,
            errors,
        );
        for name in &self.storage {
            let Some(storage) = storages.iter().find(|storage| storage.name == *name) else {
                let message = format!("there is no [[storage]] block named \"{name}\"");
                errors.add(format_args!("{path}.storage"), message);
                continue;
            };
            let scheduled = clusters
                .iter()
                .filter(|cluster| cluster.is_selected_by(&selector));
            for cluster in scheduled.filter(|cluster| !cluster.is_selected_by(&storage.selector)) {
                let message = format!(
                    "\"{name}\" is not for the cluster \"{}\"; change clusters or tags of the \
                     schedule or of the storage",
                    cluster.name()
                );
                errors.add(format_args!("{path}.storage"), message);
            }
        }
        errors.check_span(format_args!("{path}.jitter"), self.jitter, 0..=DAY_MS);
        if self.keep == Some(KeepSection::default()) {
            let message = "expected a number above 0 for last, daily, weekly or monthly";
            errors.add(format_args!("{path}.keep"), message);
        }
        for (key, span) in [
            ("alert_after", self.alert_after),
            ("restore_test_within", self.restore_test_within),
        ] {
            if span.is_some_and(|span| span.ms == 0) {
                errors.add(format_args!("{path}.{key}"), "expected a duration above 0");
            }
        }
        if let Err(message) = Recipients::parse(self.encrypt_to.clone()) {
            errors.add(format_args!("{path}.encrypt_to"), message);
        }
        let time_zone = self.time_zone.as_deref().unwrap_or("UTC");
        let timing = Schedule::new(&self.cron, time_zone, self.jitter.ms);
        let timing = timing.map_err(|(key, message)| {
            errors.add(format_args!("{path}.{key}"), message);
        });
        Some(SnapshotSchedule {
            name: self.name,
            selector,
            timing: timing.ok()?,
            storage: self.storage,
            keep: self.keep.map(KeepRule::from),
            encrypt_to: self.encrypt_to,
            allow_unencrypted: self.allow_unencrypted,
            alert_after_ms: self.alert_after.map(|span| span.ms),
            restore_test_within_ms: self.restore_test_within.map(|span| span.ms),
        })
    }
}
