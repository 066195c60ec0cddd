//! The move from SQLite to PostgreSQL, and snapshots when another instance takes over.

use std::{fs, path::Path, time::Duration};

use quorate_control::{
    ControlError, Postgres, Retention, SnapshotLimits, everywhere, move_to_postgres,
    select_database,
};
use quorate_model::{AccessRole, Action, ChangeState, CopyState, MaintenanceEnd, MaintenanceState};
use quorate_simulated::SimulatedCluster;
use quorate_test_base::{postgres::PostgresServer, wait};

use crate::{
    audit_signed::{keys, verified},
    fixture::{Fixture, WAIT_LIMIT, promote, session_of, source},
    maintenance::request,
    snapshots::{schedule, storage},
};

/// With its data in `data`, and a storage if there is a `folder`.
async fn start(cluster: SimulatedCluster, data: &Path, folder: Option<&Path>) -> Fixture {
    Fixture::with(cluster, |settings| {
        settings.data_dir = data.to_owned();
        settings.storage = Vec::from_iter(folder.map(|folder| storage("backups", folder)));
        settings.schedules = Vec::from_iter(folder.map(|_| schedule("nightly", "backups")));
    })
    .await
}

fn new_database() -> Postgres {
    Postgres::new(&PostgresServer::shared().create_database().url_file)
}

/// Fills one block of the log, and removes it.
async fn remove_old_entries(fixture: &Fixture) {
    let control = &fixture.control;
    let log = &fixture.control.audit_log;
    for _ in 0..300 {
        log.append_benchmark_entry("old", Default::default())
            .await
            .unwrap();
    }
    let machine = control.access.command_line_operator();
    log.sign(&machine).await.unwrap();
    let retention = Retention {
        keep_days: 400,
        archive_dir: None,
    };
    let later = control.now().plus_ms(401 * 24 * 3_600_000);
    assert_eq!(log.remove_old(&retention, later).await.unwrap(), Some(256));
}

#[tokio::test(flavor = "multi_thread")]
async fn everything_continues_after_the_move() {
    let folder = tempfile::tempdir().unwrap();
    let data = folder.path().join("data");
    let fixture = start(SimulatedCluster::healthy(3, 1), &data, None).await;
    remove_old_entries(&fixture).await;
    let control = &fixture.control;
    let ada = &fixture.ada.clone();
    let admin = everywhere(&[AccessRole::Admin]);
    let hour = Duration::from_secs(3_600);
    let made = control.accounts.create(ada, "grace", admin.clone()).await;
    let session = session_of(control, &made.unwrap().0.id);
    control.sessions.insert("s1", session).await.unwrap();
    let made = control.accounts.create_token(ada, "ci", admin, hour).await;
    let token = made.unwrap().1;
    let snapshot = fixture.done(&Action::Snapshot).await;
    let open = control.maintenance.start(ada, &request("n2")).await;
    let open = open.unwrap();
    let public = keys(control).await;
    let entries = fixture.entries().await;
    let (_, cluster) = fixture.stop().await;

    let postgres = new_database();
    let moved = wait::for_some(
        "the server has let go of its files",
        WAIT_LIMIT,
        async || match move_to_postgres(&data, &postgres, |_, _| {}).await {
            Err(error) if error.to_string().contains("is running") => None,
            moved => Some(moved.unwrap()),
        },
    )
    .await;
    assert!(moved.join("quorate-audit.db").is_file());

    let fixture = start(cluster, &data, None).await;
    let control = &fixture.control;
    assert!(!data.join("quorate.db").exists() && !data.join("quorate-audit.db").exists());
    let now = fixture.entries().await;
    assert_eq!(now[..entries.len()], entries[..]);
    assert!(now.iter().any(|entry| entry.action == "database_moved"));
    assert_eq!(control.accounts.list(ada).await.unwrap()[0].name, "grace");
    assert!(control.sessions.is_valid("s1").await.unwrap());
    control
        .access
        .operator_by_token(&token, source("10.0.9.9"))
        .await
        .unwrap();
    assert_eq!(fixture.ended(&snapshot).await.outcome, snapshot.outcome);
    let id = snapshot.snapshot.unwrap();
    control.snapshots.file(ada, &id, None).await.unwrap();
    let id = open.id;
    let still_open = control.maintenance.get(ada, &id).await.unwrap();
    assert_eq!(still_open.state, MaintenanceState::Active);
    let at_once = MaintenanceEnd::FORCE;
    control.maintenance.end(ada, &id, at_once).await.unwrap();
    let promoted = fixture.done(&promote("n4")).await;
    assert_eq!(promoted.state, ChangeState::Succeeded);
    fixture.stop().await;
    let report = verified(&data, &public, &[]).await;
    assert!(report.is_complete(), "{report}");
    assert_eq!(report.removed.map(|removed| removed.upto), Some(256));
}

/// One of the instances of `postgres`, with the rule that its configuration sets.
async fn instance(
    cluster: SimulatedCluster,
    data: &Path,
    postgres: &Postgres,
    folder: Option<&Path>,
) -> Fixture {
    select_database(data, Some(postgres)).unwrap();
    let fixture = start(cluster, data, folder).await;
    fixture.control.snapshots.set_limits(SnapshotLimits {
        needs_storage: true,
        ..SnapshotLimits::default()
    });
    fixture
}

#[tokio::test(flavor = "multi_thread")]
async fn snapshot_without_any_storage_is_refused() {
    let data = tempfile::tempdir().unwrap();
    let postgres = new_database();
    let fixture = instance(
        SimulatedCluster::healthy(3, 1),
        data.path(),
        &postgres,
        None,
    )
    .await;
    let refused = fixture.ask(&fixture.ada, &Action::Snapshot).await;
    let Err(ControlError::Invalid { hint, .. }) = refused else {
        panic!("{refused:?}");
    };
    assert!(hint.contains("[[storage]]"), "{hint}");
}

#[tokio::test(flavor = "multi_thread")]
async fn stored_snapshot_survives_the_loss_of_its_instance() {
    let [first, second, backups] = [(); 3].map(|()| tempfile::tempdir().unwrap());
    let postgres = new_database();
    let folder = Some(backups.path());
    let fixture = instance(
        SimulatedCluster::healthy(3, 1),
        first.path(),
        &postgres,
        folder,
    )
    .await;
    let taken = fixture.done(&Action::Snapshot).await;
    let (_, cluster) = fixture.stop().await;
    let key = |data: &Path| data.join("audit.key");
    fs::copy(key(first.path()), key(second.path())).unwrap();
    fs::remove_dir_all(first.path().join("snapshots")).unwrap();

    let fixture = instance(cluster, second.path(), &postgres, folder).await;
    let snapshots = &fixture.control.snapshots;
    snapshots.take_inventory_for_tests().await;
    snapshots.repeat_copies_for_tests().await.unwrap();
    let id = taken.snapshot.unwrap();
    let kept = snapshots.get(&fixture.ada, &id).await.unwrap();
    assert!(kept.exists() && !kept.here);
    assert_eq!(kept.copies[0].state, CopyState::Stored);
    assert_eq!(kept.copies[0].error, None);
    let entries = fixture.entries().await;
    let is_loss = |action: &str| matches!(action, "snapshots_lost" | "snapshot_removed");
    assert!(!entries.iter().any(|entry| is_loss(&entry.action)));

    // As if the first instance had ended in the middle of the upload.
    let interrupt = r#"UPDATE snapshots SET document = replace(document, '"stored"', '"pending"')"#;
    postgres
        .connect()
        .await
        .unwrap()
        .script(interrupt)
        .await
        .unwrap();
    snapshots.repeat_copies_for_tests().await.unwrap();
    let stuck = snapshots.get(&fixture.ada, &id).await.unwrap();
    let error = stuck.copies[0].error.clone().unwrap();
    assert!(error.contains("another instance"), "{error}");
}
