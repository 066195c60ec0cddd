//! Snapshot retention, and the time of the newest snapshot.

use std::path::Path;

use quorate_control::{
    ControlError, Schedule, Snapshot, SnapshotLimits, SnapshotSchedule, StorageSettings,
};
use quorate_model::{
    AccessRole, Action, ChangeState, ClusterSelector, ClusterView, CopyState, Issue, IssueCode,
    KeepRule,
    audit::{EntryKind, Outcome},
};
use quorate_simulated::SimulatedCluster;
use quorate_test_base::wait;

use crate::fixture::{CLUSTER, Fixture, WAIT_LIMIT, person};

#[tokio::test]
async fn oldest_snapshots_are_removed_after_audit_entry() {
    let fixture = Fixture::small().await;
    fixture.control.snapshots.set_limits(SnapshotLimits {
        count: 2,
        bytes: u64::MAX,
        ..SnapshotLimits::default()
    });
    let mut taken = Vec::new();
    for _ in 0..4 {
        taken.push(fixture.done(&Action::Snapshot).await);
    }
    wait::for_some("two stay and two are gone", WAIT_LIMIT, async || {
        let listed = fixture.snapshots().await;
        let here: Vec<bool> = listed.iter().map(|snapshot| snapshot.here).collect();
        (here == [true, true, false, false]).then_some(())
    })
    .await;
    let entries = fixture.entries().await;
    let removed: Vec<_> = entries
        .iter()
        .filter(|entry| entry.action == "snapshot_removed")
        .collect();
    let of: Vec<_> = removed.iter().map(|entry| entry.change.clone()).collect();
    let oldest: Vec<_> = taken[..2]
        .iter()
        .map(|snapshot| Some(snapshot.id.clone()))
        .collect();
    assert_eq!(of, oldest, "each once, the oldest first");
    assert!(removed.iter().all(|entry| entry.kind == EntryKind::Console));
    assert!(removed.iter().all(|entry| entry.seen["sha256"].is_string()));

    let gone = taken[0].snapshot.clone().unwrap();
    assert!(
        fixture
            .control
            .snapshots
            .file(&fixture.ada, &gone, None)
            .await
            .is_err()
    );
    let newest = taken[3].snapshot.clone().unwrap();
    let file = fixture
        .control
        .snapshots
        .file(&fixture.ada, &newest, None)
        .await;
    assert!(file.unwrap().0.is_file());
}

#[tokio::test]
async fn oversized_snapshot_is_kept_while_newest() {
    let fixture = Fixture::small().await;
    fixture.control.snapshots.set_limits(SnapshotLimits {
        count: 9,
        bytes: 1,
        ..SnapshotLimits::default()
    });
    let first = fixture.done(&Action::Snapshot).await;
    let second = fixture.done(&Action::Snapshot).await;
    wait::for_some("the first is gone", WAIT_LIMIT, async || {
        let listed = fixture.snapshots().await;
        let here = |id: &Option<String>| {
            let of = listed
                .iter()
                .find(|snapshot| Some(&snapshot.id) == id.as_ref());
            of.is_some_and(|snapshot| snapshot.here)
        };
        (here(&second.snapshot) && !here(&first.snapshot)).then_some(())
    })
    .await;
}

#[tokio::test]
async fn view_shows_last_snapshot_also_after_restart() {
    let fixture = Fixture::small().await;
    assert_eq!(fixture.settled().await.last_snapshot_at, None);
    fixture.done(&Action::Snapshot).await;
    let listed = fixture.snapshots().await;
    let taken = Some(listed[0].at);
    assert_eq!(fixture.settled().await.last_snapshot_at, taken);
    let (directory, cluster) = fixture.stop().await;
    let fixture = Fixture::again(directory, cluster).await;
    assert_eq!(fixture.settled().await.last_snapshot_at, taken);
}

pub fn storage(name: &str, folder: &Path) -> StorageSettings {
    StorageSettings {
        name: name.to_owned(),
        url: format!("file://{}", folder.display()).parse().unwrap(),
        selector: ClusterSelector::all(),
        endpoint: None,
        region: None,
        access_key_file: None,
        secret_key_file: None,
        ca_file: None,
    }
}

/// Runs every night, and keeps two snapshots.
pub fn schedule(name: &str, storage: &str) -> SnapshotSchedule {
    SnapshotSchedule {
        name: name.to_owned(),
        selector: ClusterSelector::new(&[CLUSTER], &[]),
        timing: Schedule::new("0 0 * * *", "UTC", 0).unwrap(),
        storage: vec![storage.to_owned()],
        keep: Some(KeepRule {
            last: 2,
            ..KeepRule::default()
        }),
        encrypt_to: Vec::new(),
        allow_unencrypted: true,
        alert_after_ms: Some(3_600_000),
        restore_test_within_ms: None,
    }
}

/// With the schedule `nightly`, which keeps two snapshots in `folder`.
pub async fn scheduled(folder: &Path) -> Fixture {
    Fixture::with(SimulatedCluster::healthy(3, 1), |settings| {
        settings.storage = vec![storage("backups", folder)];
        settings.schedules = vec![schedule("nightly", "backups")];
    })
    .await
}

/// The state of the copy of each snapshot, newest first.
async fn copies(fixture: &Fixture) -> Vec<CopyState> {
    let snapshots = fixture.snapshots().await;
    snapshots
        .iter()
        .flat_map(|snapshot| &snapshot.copies)
        .map(|copy| copy.state)
        .collect()
}

async fn newest(fixture: &Fixture) -> Snapshot {
    let snapshots = fixture.snapshots().await;
    snapshots.into_iter().next().unwrap()
}

#[tokio::test]
async fn storage_keeps_what_schedule_says() {
    let folder = tempfile::tempdir().unwrap();
    let fixture = scheduled(folder.path()).await;
    for _ in 0..3 {
        let change = fixture.done(&Action::Snapshot).await;
        let outcome = change.outcome.unwrap();
        assert!(outcome.ends_with("Stored in backups."), "{outcome}");
    }
    let expected = [CopyState::Stored, CopyState::Stored, CopyState::Deleted];
    wait::for_some("the oldest copy is deleted", WAIT_LIMIT, async || {
        (copies(&fixture).await == expected).then_some(())
    })
    .await;
    let stored = std::fs::read_dir(folder.path().join("snapshots").join(CLUSTER));
    assert_eq!(stored.unwrap().count(), 4, "two snapshots with manifests");
    let entries = fixture.entries().await;
    let deleted: Vec<_> = entries
        .iter()
        .filter(|entry| entry.action == "snapshot_removed")
        .collect();
    assert_eq!(deleted.len(), 1);
    assert_eq!(deleted[0].seen["storage"], "backups");
}

#[tokio::test]
async fn preview_names_what_next_run_deletes() {
    let folder = tempfile::tempdir().unwrap();
    let fixture = scheduled(folder.path()).await;
    let preview = async || {
        let schedules = fixture.control.schedules.list(&fixture.ada).await.unwrap();
        schedules[0].clusters[0].to_delete.clone()
    };
    let run = async |count: usize| {
        fixture.control.schedules.make_due_for_tests().await;
        wait::for_some("the schedule has run", WAIT_LIMIT, async || {
            (copies(&fixture).await == vec![CopyState::Stored; count]).then_some(())
        })
        .await;
        fixture.until_idle().await;
        fixture.control.snapshots.take_inventory_for_tests().await;
        newest(&fixture).await.id
    };
    let oldest = run(1).await;
    assert!(preview().await.is_empty());
    run(2).await;
    assert_eq!(preview().await, [oldest]);
}

#[tokio::test]
async fn earlier_history_is_held_until_it_is_released() {
    let fixture = Fixture::small().await;
    fixture.cluster.write(100);
    let is_applied = |view: &ClusterView| {
        view.members
            .iter()
            .all(|member| member.applied_index >= Some(200))
    };
    fixture.wait_for_view(is_applied).await;
    let lost = fixture.done(&Action::Snapshot).await.snapshot.unwrap();
    let (directory, _lost) = fixture.stop().await;
    let fixture = Fixture::again(directory, SimulatedCluster::healthy(3, 1)).await;
    let snapshots = &fixture.control.snapshots;
    let ada = &fixture.ada;
    snapshots.set_limits(SnapshotLimits {
        count: 1,
        ..SnapshotLimits::default()
    });
    fixture.settled().await;
    let files = async || {
        snapshots.take_inventory_for_tests().await;
        fixture
            .snapshots()
            .await
            .into_iter()
            .map(|snapshot| (snapshot.here, snapshot.held))
            .collect::<Vec<_>>()
    };
    let first = fixture.done(&Action::Snapshot).await.outcome.unwrap();
    assert!(first.contains("restored or rebuilt"), "{first}");
    fixture.done(&Action::Snapshot).await;
    assert_eq!(files().await, [(true, false), (false, false), (true, true)]);
    // The size of the earlier history is not compared with those of the present one.
    assert_eq!(fixture.settled().await.snapshots.sizes.len(), 2);

    let present = newest(&fixture).await.origin.unwrap().history;
    assert!(
        snapshots
            .release(ada, CLUSTER, &present, "old")
            .await
            .is_err()
    );
    assert_eq!(snapshots.held(ada)[0].history, lost);
    snapshots.release(ada, CLUSTER, &lost, "old").await.unwrap();
    assert_eq!(
        files().await,
        [(true, false), (false, false), (false, false)]
    );
    let entries = fixture.entries().await;
    let released = entries
        .iter()
        .find(|entry| entry.action == "snapshots_released");
    assert_eq!(released.unwrap().sent["history"], lost);
}

#[tokio::test]
async fn failed_deletion_is_in_audit_log() {
    let folder = tempfile::tempdir().unwrap();
    let fixture = scheduled(folder.path()).await;
    let oldest = fixture.done(&Action::Snapshot).await.snapshot.unwrap();
    // Not even root can delete a folder as a file.
    let object = format!("snapshots/{CLUSTER}/{oldest}.snap.age");
    std::fs::create_dir(folder.path().join(object)).unwrap();
    for _ in 0..2 {
        fixture.done(&Action::Snapshot).await;
    }
    wait::for_some("the failure is recorded", WAIT_LIMIT, async || {
        fixture.entries().await.into_iter().find(|entry| {
            entry.action == "snapshot_removed" && entry.outcome == Some(Outcome::Failed)
        })
    })
    .await;
    assert_eq!(copies(&fixture).await[2], CopyState::Deleting);
}

#[tokio::test]
async fn storage_that_is_named_twice_gets_one_copy() {
    let folder = tempfile::tempdir().unwrap();
    let fixture = scheduled(folder.path()).await;
    let mut request = fixture.decided(&fixture.ada, &Action::Snapshot).await;
    request.storage = Some(vec!["backups".to_owned(); 2]);
    let change = fixture.submit(&Action::Snapshot, &request).await.unwrap();
    assert_eq!(fixture.ended(&change).await.state, ChangeState::Succeeded);
    assert_eq!(copies(&fixture).await, [CopyState::Stored]);
}

pub async fn issue(fixture: &Fixture, code: IssueCode) -> Issue {
    let of = |view: &ClusterView| view.issues.iter().find(|issue| issue.code == code).cloned();
    let view = fixture.wait_for_view(|view| of(view).is_some()).await;
    of(&view).unwrap()
}

#[tokio::test]
async fn snapshot_issues_end_after_next_snapshot() {
    let folder = tempfile::tempdir().unwrap();
    let storage = folder.path().join("backups");
    let fixture = scheduled(&storage).await;
    // The folder is not mounted.
    fixture.control.schedules.make_due_for_tests().await;
    let fails = issue(&fixture, IssueCode::SnapshotFails).await;
    assert!(fails.text.contains("not stored in backups"), "{fails:?}");
    let commands: Vec<_> = fails
        .next_steps
        .iter()
        .map(|step| step.command.as_deref())
        .collect();
    assert_eq!(commands, [Some("sudo quorate check")]);
    let late = issue(&fixture, IssueCode::SnapshotLate).await;
    let step = late.next_steps[0].action.clone().unwrap();
    assert_eq!(step, Action::Snapshot);

    std::fs::create_dir(&storage).unwrap();
    fixture.until_idle().await;
    fixture.done(&step).await;
    fixture
        .wait_for_view(|view| {
            let ended = [IssueCode::SnapshotFails, IssueCode::SnapshotLate];
            !view.issues.iter().any(|issue| ended.contains(&issue.code))
        })
        .await;
    // The first snapshot is stored too, as soon as Quorate tries again.
    let snapshots = &fixture.control.snapshots;
    snapshots.repeat_copies_for_tests().await.unwrap();
    assert_eq!(
        copies(&fixture).await,
        [CopyState::Stored, CopyState::Stored]
    );
    let last = fixture.entries().await.pop().unwrap();
    assert_eq!(last.action, "snapshot_stored");
}

#[tokio::test]
async fn working_schedule_does_not_hide_failing_one() {
    let folder = tempfile::tempdir().unwrap();
    let fixture = Fixture::with(SimulatedCluster::healthy(3, 1), |settings| {
        let not_mounted = folder.path().join("remote");
        settings.storage = vec![
            storage("local", folder.path()),
            storage("remote", &not_mounted),
        ];
        settings.schedules = vec![schedule("rare", "remote"), schedule("often", "local")];
    })
    .await;
    fixture.control.schedules.make_due_for_tests().await;
    wait::for_some("both have run", WAIT_LIMIT, async || {
        (copies(&fixture).await == [CopyState::Stored, CopyState::Pending]).then_some(())
    })
    .await;
    assert_eq!(newest(&fixture).await.schedule.as_deref(), Some("often"));
    let codes: Vec<_> = fixture
        .wait_for_view(|view| view.snapshots.stored_in == ["local"])
        .await
        .issues
        .iter()
        .map(|issue| issue.code)
        .collect();
    assert_eq!(codes, [IssueCode::SnapshotLate, IssueCode::SnapshotFails]);
}

#[tokio::test]
async fn paused_schedule_runs_after_it_is_resumed() {
    let folder = tempfile::tempdir().unwrap();
    let fixture = scheduled(folder.path()).await;
    let schedules = &fixture.control.schedules;
    let ada = &fixture.ada;
    let viewer = person("vera", AccessRole::Viewer);
    let denied = schedules.set_paused(&viewer, "nightly", true, "").await;
    assert!(matches!(denied, Err(ControlError::NotAllowed { .. })));
    schedules
        .set_paused(ada, "nightly", true, "")
        .await
        .unwrap();
    schedules.make_due_for_tests().await;
    assert!(schedules.list(ada).await.unwrap()[0].paused);

    // A run on request works during the pause, and belongs to the user.
    let runs = schedules.start(ada, "nightly", "before an upgrade").await;
    let id = runs.unwrap()[0].change.clone().unwrap();
    let change = fixture.control.changes.get(ada, &id.0).await.unwrap();
    assert_eq!(fixture.ended(&change).await.state, ChangeState::Succeeded);
    assert_eq!(change.requested_by.name, "ada");
    assert_eq!(copies(&fixture).await.len(), 1);
    let denied = schedules
        .start(&viewer, "nightly", "curious")
        .await
        .unwrap();
    assert!(denied[0].change.is_none() && denied[0].error.is_some());

    schedules
        .set_paused(ada, "nightly", false, "")
        .await
        .unwrap();
    wait::for_some("the missed run is made up for", WAIT_LIMIT, async || {
        (copies(&fixture).await.len() == 2).then_some(())
    })
    .await;
    let snapshot = newest(&fixture).await;
    let change = fixture.control.changes.get(ada, &snapshot.change.0).await;
    assert_eq!(change.unwrap().requested_by.name, "Schedule nightly");
    let entries = fixture.entries().await;
    let actions: Vec<&str> = entries
        .iter()
        .filter(|entry| entry.kind == EntryKind::Access)
        .map(|entry| entry.action.as_str())
        .collect();
    assert_eq!(actions, ["schedule_paused", "schedule_resumed"]);
}

#[tokio::test]
async fn lost_file_is_an_issue_until_it_returns() {
    let fixture = Fixture::small().await;
    let id = fixture.done(&Action::Snapshot).await.snapshot.unwrap();
    let found = fixture.control.snapshots.file(&fixture.ada, &id, None);
    let (file, _) = found.await.unwrap();
    let content = std::fs::read(&file).unwrap();
    std::fs::write(&file, content.to_ascii_uppercase()).unwrap();
    assert!(!newest(&fixture).await.exists());
    let lost = issue(&fixture, IssueCode::SnapshotLost).await;
    assert!(lost.text.contains("in the data directory"), "{lost:?}");

    std::fs::remove_file(&file).unwrap();
    let (directory, cluster) = fixture.stop().await;
    let fixture = Fixture::again(directory, cluster).await;
    assert_eq!(copies(&fixture).await, [CopyState::Missing]);
    issue(&fixture, IssueCode::SnapshotLost).await;
    assert_eq!(fixture.settled().await.last_snapshot_at, None);

    std::fs::write(&file, content).unwrap();
    assert!(newest(&fixture).await.here);
    fixture
        .wait_for_view(|view| view.issue(IssueCode::SnapshotLost).is_none())
        .await;
    let entries = fixture.entries().await;
    let losses = entries
        .iter()
        .filter(|entry| entry.action == "snapshots_lost");
    assert_eq!(losses.count(), 1);
}

#[tokio::test]
async fn schedule_without_alert_after_is_late_after_two_missed_runs() {
    let fixture = Fixture::with(SimulatedCluster::healthy(3, 1), |settings| {
        settings.schedules = vec![SnapshotSchedule {
            storage: Vec::new(),
            alert_after_ms: None,
            ..schedule("nightly", "")
        }];
    })
    .await;
    let schedules = &fixture.control.schedules;
    let paused = schedules.set_paused(&fixture.ada, "nightly", true, "");
    paused.await.unwrap();
    assert_eq!(fixture.settled().await.issue(IssueCode::SnapshotLate), None);
    schedules.make_due_for_tests().await;
    let late = issue(&fixture, IssueCode::SnapshotLate).await;
    let step = late.next_steps[0].action.clone().unwrap();
    fixture.done(&step).await;
    fixture
        .wait_for_view(|view| view.issue(IssueCode::SnapshotLate).is_none())
        .await;
}

#[tokio::test]
async fn plain_text_reaches_only_the_storages_of_the_schedule_that_allows_it() {
    let folders = [(); 3].map(|()| tempfile::tempdir().unwrap());
    let names = ["allowed", "scheduled", "requested"];
    let fixture = Fixture::with(SimulatedCluster::healthy(3, 1), |settings| {
        let storages = names.iter().zip(&folders);
        let storages = storages.map(|(name, folder)| storage(name, folder.path()));
        settings.storage = storages.collect();
        let strict = SnapshotSchedule {
            allow_unencrypted: false,
            ..schedule("strict", "scheduled")
        };
        let of_other_cluster = SnapshotSchedule {
            selector: ClusterSelector::new(&["other"], &[]),
            ..schedule("other", "requested")
        };
        settings.schedules = vec![schedule("lax", "allowed"), strict, of_other_cluster];
    })
    .await;
    let before = issue(&fixture, IssueCode::SnapshotUnencrypted).await;
    assert!(before.text.contains("in scheduled,"), "{before:?}");

    let mut request = fixture.decided(&fixture.ada, &Action::Snapshot).await;
    request.storage = Some(names.map(str::to_owned).to_vec());
    let change = fixture.submit(&Action::Snapshot, &request).await.unwrap();
    assert_eq!(fixture.ended(&change).await.state, ChangeState::Succeeded);
    let snapshots = &fixture.control.snapshots;
    snapshots.repeat_copies_for_tests().await.unwrap();
    let has_objects =
        |folder: &tempfile::TempDir| folder.path().join("snapshots").join(CLUSTER).exists();
    assert_eq!(folders.each_ref().map(has_objects), [true, false, false]);
    assert!(newest(&fixture).await.here);
    let view = fixture.settled().await;
    assert_eq!(view.snapshots.refused_storages, ["scheduled", "requested"]);
    assert_eq!(view.issue(IssueCode::SnapshotFails), None);
}

/// Only SQLite has backups.
mod sqlite {
    use quorate_control::{BackupTarget, Restore, RestoreOptions};

    use super::*;

    #[tokio::test]
    async fn restore_of_quorate_loses_only_snapshots_without_a_stored_copy() {
        let folder = tempfile::tempdir().unwrap();
        let fixture = scheduled(folder.path()).await;
        let mut request = fixture.decided(&fixture.ada, &Action::Snapshot).await;
        request.storage = Some(Vec::new());
        let only_local = fixture.submit(&Action::Snapshot, &request).await.unwrap();
        fixture.ended(&only_local).await;
        fixture.until_idle().await;
        fixture.done(&Action::Snapshot).await;
        assert_eq!(copies(&fixture).await, [CopyState::Stored]);
        let backup = folder.path().join("backup.tar.gz");
        let save = |mut content: std::fs::File| -> std::io::Result<()> {
            std::io::copy(&mut content, &mut std::fs::File::create(&backup)?).map(drop)
        };
        let target = BackupTarget::File(&backup, &save);
        let created = fixture.control.backups.create(&fixture.ada, target, None);
        created.await.unwrap();
        let mut files = Vec::new();
        for snapshot in fixture.snapshots().await {
            let found = fixture
                .control
                .snapshots
                .file(&fixture.ada, &snapshot.id, None);
            files.push(found.await.unwrap().0);
        }
        let (_lost_machine, cluster) = fixture.stop().await;
        for file in files {
            std::fs::remove_file(file).unwrap();
        }

        let directory = tempfile::tempdir().unwrap();
        let options = RestoreOptions {
            keys: None,
            accepts_log_faults: false,
            has_policies: false,
            named_time: None,
        };
        let restore = Restore::begin(directory.path()).await.unwrap();
        let source = std::fs::File::open(&backup).unwrap();
        Box::pin(restore.finish(source, options)).await.unwrap();
        let mut fixture = Fixture::again_with(directory, cluster, |settings| {
            settings.storage = vec![storage("backups", folder.path())];
            settings.schedules = vec![schedule("nightly", "backups")];
        })
        .await;
        // All other access is suspended.
        fixture.ada = fixture.control.access.command_line_operator();
        let view = fixture.wait_for_view(|view| view.snapshots.lost > 0).await;
        assert_eq!(view.snapshots.lost, 1);
        let snapshots = fixture.snapshots().await;
        let exist: Vec<bool> = snapshots.iter().map(Snapshot::exists).collect();
        assert_eq!(exist, [true, false]);
    }
}
