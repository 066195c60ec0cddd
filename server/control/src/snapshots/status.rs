//! What the issues about snapshots depend on, updated after each change of a cluster's snapshots.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::PathBuf,
    sync::Arc,
};

use quorate_domain::snapshots::COMPARED_SIZES;
use quorate_model::{
    ClusterName, CopyState, HeldSnapshots, RestoreTest, SnapshotStatus, Timestamp,
};

use super::{histories::held_snapshots, settings::distinct_names};
use crate::{Result, Snapshot, SnapshotSchedule, Snapshots, monitor::ClusterMonitor};

/// A first failure is repeated after a minute, and not worth an alarm.
const REPORTED_ATTEMPTS: u32 = 2;
/// How long lost copies are an issue while another snapshot exists: longer than a weekend.
const LOST_REPORTED_MS: u64 = 3 * 24 * 3_600_000;
/// Without `alert_after`, a schedule is late this long after the second run that has brought no good snapshot.
const RUN_TAKES_MS: u64 = 3_600_000;

/// Snapshots in the trend of a cluster.
const RECENT: usize = 14;

/// What requests need to know of all snapshots of a cluster.
#[derive(Default)]
pub(crate) struct Summary {
    /// The newest snapshots that exist and that decisions rely on, newest first.
    pub(super) recent: Vec<Snapshot>,
    pub(super) held: Vec<HeldSnapshots>,
    /// All that the data directory should have.
    pub(super) files: Vec<PathBuf>,
    /// Newest first.
    pub(super) restore_tests: Vec<RestoreTest>,
    /// The IDs that the next run of each schedule deletes.
    pub(super) to_delete: BTreeMap<String, Vec<String>>,
}

impl Snapshots {
    pub(crate) async fn update_status(&self, monitor: &Arc<ClusterMonitor>) -> Result<()> {
        // An older status must not replace a newer one.
        let _one = self.updating.lock().await;
        let mut snapshots = self.snapshot_table.of_cluster(monitor.name()).await?;
        let tests = self.snapshot_table.restore_tests(monitor.name()).await?;
        let test_status = self.restore_test_status(monitor, &tests);
        let held = held_snapshots(&snapshots);
        let files: Vec<PathBuf> = snapshots
            .iter()
            .filter_map(|snapshot| snapshot.file.clone())
            .collect();
        // One from the future was taken while the clock was wrong, and would hide that newer ones are missing.
        let now = self.core.now();
        snapshots.retain(|snapshot| !snapshot.foreign && snapshot.at <= now);
        // A restored cluster is often smaller, so sizes of an earlier history say nothing.
        let history = |snapshot: &Snapshot| {
            snapshot
                .origin
                .as_ref()
                .map(|origin| origin.history.clone())
        };
        let present = snapshots.first().and_then(history);
        let sizes = snapshots
            .iter()
            .filter(|snapshot| history(snapshot) == present)
            .filter(|snapshot| snapshot.exists() || snapshot.lost_file().is_none())
            .filter_map(|snapshot| snapshot.bytes)
            .take(1 + COMPARED_SIZES);
        let newest = snapshots.iter().find(|snapshot| snapshot.exists());
        let copies = newest.into_iter().flat_map(|snapshot| &snapshot.copies);
        let stored = copies.filter(|copy| copy.state == CopyState::Stored);
        let mut status = SnapshotStatus {
            sizes: sizes.collect(),
            stored_in: stored.map(|copy| copy.storage.clone()).collect(),
            refused_storages: self.refused_storages(monitor, snapshots.first()),
            ..SnapshotStatus::default()
        };
        self.add_schedules(monitor, &snapshots, &mut status);
        add_lost(&snapshots, now, &mut status);
        status.unlisted = self.unlisted_storage(monitor.name(), &snapshots);
        if status.failure.is_none() {
            let mut storages = self.settings.get().storages_of(monitor.scope().get());
            let copies = snapshots
                .first()
                .into_iter()
                .flat_map(|snapshot| &snapshot.copies);
            storages.extend(copies.map(|copy| copy.storage.clone()));
            // These have an issue of their own, with other advice.
            storages.retain(|storage| !status.refused_storages.contains(storage));
            let failed = storages
                .iter()
                .find_map(|storage| failed_copy(&snapshots, storage));
            if let Some((snapshot, why)) = failed {
                status.failure = Some(why);
                status.is_copy_retried = snapshot.here;
            }
        }
        let rules = self.rules(monitor);
        let schedules = rules.settings.covering(rules.scope.get());
        let to_delete = schedules.map(|schedule| {
            (
                schedule.name.clone(),
                rules.deleted_by_next_run(schedule, &snapshots, now),
            )
        });
        let summary = Summary {
            recent: snapshots
                .iter()
                .filter(|snapshot| snapshot.exists())
                .take(RECENT)
                .cloned()
                .collect(),
            held,
            files,
            restore_tests: tests,
            to_delete: to_delete.collect(),
        };
        self.summaries
            .lock()
            .insert(monitor.name().clone(), summary);
        {
            let memory = &mut monitor.state.write().memory;
            memory.snapshots = status;
            memory.restore_tests = test_status;
            memory.last_snapshot_at = newest.map(|snapshot| snapshot.at);
        }
        monitor.tick();
        self.core.tick();
        Ok(())
    }

    /// Those of the schedules, and those that only the request for the `newest` snapshot has named.
    fn refused_storages(&self, monitor: &ClusterMonitor, newest: Option<&Snapshot>) -> Vec<String> {
        let settings = self.settings.get();
        let mut names =
            SnapshotSchedule::refused_storages(&settings.schedules, &monitor.registration());
        // Otherwise the file is encrypted before the next attempt.
        if let Some(newest) = newest.filter(|newest| newest.here && self.may_hand_out(newest)) {
            let scope = monitor.scope();
            for storage in settings.storages_for(scope.get()) {
                let name = &storage.name;
                if newest.has_copy(name, CopyState::Pending) && self.is_refused(newest, name) {
                    names.push(name.clone());
                }
            }
        }
        distinct_names(&names)
    }

    /// A storage that should have snapshots of the cluster but could not be listed, and why.
    fn unlisted_storage(
        &self,
        cluster: &ClusterName,
        snapshots: &[Snapshot],
    ) -> Option<(String, String)> {
        let unlisted = self.unlisted.lock();
        let ((_, storage), error) = unlisted.iter().find(|((of, storage), _)| {
            of == cluster
                && snapshots
                    .iter()
                    .any(|snapshot| snapshot.has_copy(storage, CopyState::Stored))
        })?;
        Some((storage.clone(), error.clone()))
    }

    fn add_schedules(
        &self,
        monitor: &ClusterMonitor,
        snapshots: &[Snapshot],
        status: &mut SnapshotStatus,
    ) {
        let settings = self.settings.get();
        let now = self.core.now();
        let states = settings.states.lock();
        let mut limits = Vec::new();
        let mut default_limits = Vec::new();
        for schedule in self.settings.get().covering(monitor.scope().get()) {
            let state = states.get(&schedule.name);
            if state.is_some_and(|state| !state.is_paused) {
                status.next = least(status.next, schedule.timing.next(now));
            }
            let progress = state.and_then(|state| state.progress.get(monitor.name()));
            let since = progress
                .map(|progress| progress.since)
                .filter(|since| *since <= now);
            let good_at = newest_good(snapshots, schedule).max(since);
            limits.extend(good_at.zip(schedule.alert_after_ms));
            // Without progress, the schedule does not run for this cluster.
            if schedule.alert_after_ms.is_none() && progress.is_some() {
                default_limits.extend(good_at.and_then(|at| default_limit(schedule, at)));
            }
            let failed = progress.and_then(|progress| progress.failed.as_ref());
            let failed = failed.filter(|failed| failed.attempts >= REPORTED_ATTEMPTS);
            let error = failed.map(|failed| failed.error.clone());
            status.failure = error.or(status.failure.take());
        }
        let first_late = limits.into_iter().min_by_key(|(at, ms)| at.plus_ms(*ms));
        (status.good_at, status.alert_after_ms) = first_late.unzip();
        status.default_limit = default_limits
            .into_iter()
            .min_by_key(|(at, ms)| at.plus_ms(*ms));
    }
}

/// `good_at`, and how long after it the schedule is late. Planned times may have any distance, as over a weekend.
fn default_limit(schedule: &SnapshotSchedule, good_at: Timestamp) -> Option<(Timestamp, u64)> {
    let timing = &schedule.timing;
    let second = timing.next(timing.next(good_at)?)?;
    let limit_ms = second.since(good_at) + timing.jitter_ms() + RUN_TAKES_MS;
    Some((good_at, limit_ms))
}

fn add_lost(snapshots: &[Snapshot], now: Timestamp, status: &mut SnapshotStatus) {
    let mut storages = BTreeSet::new();
    let is_all_lost = !snapshots.iter().any(Snapshot::exists);
    for snapshot in snapshots {
        let lost = snapshot.copies.iter().filter(|copy| {
            let is_recent = |at| now.since(at) < LOST_REPORTED_MS;
            copy.state.is_lost() && (is_all_lost || copy.failed_at.is_some_and(is_recent))
        });
        let lost: Vec<String> = lost.map(|copy| copy.storage.clone()).collect();
        status.lost += u64::from(!lost.is_empty());
        storages.extend(lost);
    }
    status.lost_in = storages.into_iter().collect();
}

/// When the newest snapshot was taken that has reached all storages of the schedule. So a frequent schedule
/// cannot hide that the storage of another one gets nothing.
///
/// For the default limit, a snapshot of the schedule itself needs only the storages that it was meant for. It has a
/// copy for each of them, in any state; the others were added or renamed later.
fn newest_good(snapshots: &[Snapshot], schedule: &SnapshotSchedule) -> Option<Timestamp> {
    let is_good = |snapshot: &&Snapshot| {
        let may_lack_new =
            schedule.alert_after_ms.is_none() && snapshot.schedule.as_ref() == Some(&schedule.name);
        let has_reached = |storage: &String| {
            let copy = snapshot.copy(storage);
            copy.map_or(may_lack_new, |copy| copy.state == CopyState::Stored)
        };
        // Without a digest, the cluster keeps the snapshot itself.
        snapshot.sha256.is_none() || (snapshot.exists() && schedule.storage.iter().all(has_reached))
    };
    snapshots.iter().find(is_good).map(|snapshot| snapshot.at)
}

fn least<T: Ord>(one: Option<T>, other: Option<T>) -> Option<T> {
    one.into_iter().chain(other).min()
}

/// The newest snapshot for this storage if it is not stored there, and why.
fn failed_copy<'a>(snapshots: &'a [Snapshot], storage: &str) -> Option<(&'a Snapshot, String)> {
    let mut copies = snapshots
        .iter()
        .filter_map(|snapshot| Some((snapshot, snapshot.copy(storage)?)));
    // The first attempt for a newer one may still run.
    let (snapshot, newest) =
        copies.find(|(_, copy)| copy.state != CopyState::Pending || copy.error.is_some())?;
    let error = newest.error.as_ref();
    let error = error.filter(|_| newest.state == CopyState::Pending)?;
    Some((snapshot, format!("it is not stored in {storage}: {error}")))
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use quorate_model::ClusterSelector;

    use super::*;
    use crate::{Schedule, SnapshotCopy};

    fn taken(at_ms: i64, schedule: &str, copies: &[(&str, CopyState)]) -> Snapshot {
        let copies = copies.iter().map(|&(storage, state)| SnapshotCopy {
            state,
            ..SnapshotCopy::pending(storage.to_owned())
        });
        Snapshot {
            at: Timestamp::from_unix_ms(at_ms),
            schedule: Some(schedule.to_owned()),
            bytes: Some(1),
            sha256: Some("digest".to_owned()),
            here: true,
            copies: copies.collect(),
            ..Snapshot::default()
        }
    }

    #[test]
    fn new_storage_counts_from_the_first_snapshot_that_is_meant_for_it() {
        let schedule = SnapshotSchedule {
            name: "nightly".to_owned(),
            selector: ClusterSelector::new(&["blue"], &[]),
            timing: Schedule::new("0 0 * * *", "UTC", 0).unwrap(),
            storage: vec!["old".to_owned(), "new".to_owned()],
            keep: None,
            encrypt_to: Vec::new(),
            allow_unencrypted: true,
            alert_after_ms: None,
            restore_test_within_ms: None,
        };
        let old = ("old", CopyState::Stored);
        let snapshots = [
            taken(3, "hourly", &[old]),
            taken(2, "nightly", &[old, ("new", CopyState::Pending)]),
            taken(1, "nightly", &[old]),
        ];
        assert_eq!(
            newest_good(&snapshots, &schedule),
            Some(Timestamp::from_unix_ms(1))
        );
    }
}
