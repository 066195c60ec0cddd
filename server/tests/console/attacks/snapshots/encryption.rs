//! Somebody without the secret key reads the data directory, a download or a storage.

use std::{fs, path::PathBuf, process::Command};

use quorate_test_base::wait;
use quorate_test_console::object_storage::new_identity;

use super::{CLUSTER, Machine, PLAIN_TEXT, SnapshotServer, fetch, scheduled_storage};

/// The line for a schedule, with a new identity.
fn encrypt_to(machine: &Machine) -> String {
    let key = new_identity(&machine.path("identity"));
    format!("encrypt_to = [{key:?}]")
}

fn has_plain_text(content: &[u8]) -> bool {
    let mut parts = content.windows(PLAIN_TEXT.len());
    parts.any(|part| part == PLAIN_TEXT)
}

/// The files with the content of a snapshot, in the data directory and in both storages.
fn plain_files(machine: &Machine) -> Vec<PathBuf> {
    let modes = machine.site.modes();
    let mut files: Vec<PathBuf> = modes.into_iter().map(|(file, _)| file).collect();
    for storage in ["backups", "second"] {
        let objects = fs::read_dir(machine.path(&format!("{storage}/snapshots/{CLUSTER}")));
        files.extend(
            objects
                .into_iter()
                .flatten()
                .map(|entry| entry.unwrap().path()),
        );
    }
    // The server runs in this process, so closing one of its databases here would release SQLite's locks.
    files.retain(|file| has_plain_text(&Command::new("cat").arg(file).output().unwrap().stdout));
    files
}

/// Checks that the download is the stored object, and that the identity decrypts that.
async fn assert_download_decrypts(machine: &Machine, server: &SnapshotServer, id: &str) {
    let path = format!("/api/v1/snapshots/{id}/content");
    let request = server.console.running.get(&path);
    let response = request.bearer_auth(&server.console.admin).send().await;
    let download = response.unwrap().bytes().await.unwrap().to_vec();
    assert!(download.starts_with(b"age-encryption.org/v1"));
    assert!(!has_plain_text(&download));
    assert_eq!(download, fs::read(machine.object(id, "snap.age")).unwrap());

    let identity = machine.path("identity").display().to_string();
    let arguments = [id, "--storage", "backups", "--identity", &identity];
    let (file, printed) = fetch(&machine.site.configuration(), &arguments);
    assert!(
        file.is_some_and(|content| has_plain_text(&content)),
        "{printed}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn encrypted_cluster_has_no_plain_snapshot_anywhere() {
    let machine = Machine::new();
    let encrypted = scheduled_storage("second", &encrypt_to(&machine));
    let text = format!("{encrypted}{}", scheduled_storage("backups", ""));
    let server = machine.start(&text).await;
    let schedules = &server.console.running.control.schedules;
    schedules.make_due_for_tests().await;
    wait::until("both schedules have run", wait::DEFAULT, async || {
        server.states().await == ["stored", "stored"]
    })
    .await;
    let newest = server.snapshots().await.pop().unwrap();
    let newest = newest["id"].as_str().unwrap();
    server.wait_for_retention(newest).await;
    let admin = &server.console.admin;
    server.take_as(admin, CLUSTER, Some("backups")).await;

    assert_eq!(plain_files(&machine), Vec::<PathBuf>::new());
    assert_eq!((machine.local().len(), machine.stored().len()), (3, 2));
    for id in machine.stored() {
        assert_download_decrypts(&machine, &server, &id).await;
    }
    server.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn earlier_plain_files_are_encrypted_at_next_start() {
    let machine = Machine::new();
    // The copy stays pending, and must not be completed in plain text.
    fs::remove_dir(machine.path("backups")).unwrap();
    let server = machine.start(&scheduled_storage("backups", "")).await;
    let id = server.take().await;
    assert_eq!(server.states().await, ["pending"]);
    server.stop().await;
    assert_eq!(plain_files(&machine).len(), 1);

    fs::create_dir(machine.path("backups")).unwrap();
    let text = scheduled_storage("backups", &encrypt_to(&machine));
    let server = machine.start(&text).await;
    wait::until("the copy is stored", wait::DEFAULT, async || {
        server.states().await == ["stored"]
    })
    .await;
    assert_eq!(plain_files(&machine), Vec::<PathBuf>::new());
    assert_download_decrypts(&machine, &server, &id).await;
    server.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn plain_files_without_a_row_are_encrypted_too() {
    let machine = Machine::new();
    let server = machine.start("").await;
    server.take().await;
    server.stop().await;
    fs::remove_file(machine.site.data().join("quorate.db")).unwrap();
    let [plain] = plain_files(&machine).try_into().unwrap();

    let text = scheduled_storage("backups", &encrypt_to(&machine));
    let server = machine.start(&text).await;
    wait::until("the file is replaced", wait::DEFAULT, async || {
        !plain.exists()
    })
    .await;
    assert!(plain.with_extension("snap.age").is_file());
    assert_eq!(plain_files(&machine), Vec::<PathBuf>::new());
    server.stop().await;
}
