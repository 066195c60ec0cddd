//! Object storage on moto's server, which simulates the store but checks signatures, conditions and locks
//! with AWS's own library.

use quorate_audit_log::{
    copies::{AuditSink as _, CopyDelivery, CopyKind, DeliveryContent, NewestCopy, SinkSettings},
    reports::{ReportFile, ReportRecipient as _},
};
use quorate_audit_sinks::{Lock, LockMode, ObjectStorage, ObjectStorageSettings, TlsCredentials};
use quorate_model::Secret;
use quorate_test_base::{process, tools};
use sha2::{Digest as _, Sha256};
use url::Url;

use crate::{checkpoint, program::Program};

struct Store {
    _program: Program,
    endpoint: Url,
    key_id: String,
    secret: String,
}

impl Store {
    fn start() -> Self {
        let script = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/receivers/storage.py");
        let mut command = process::command("python3");
        command.arg(script).env("PYTHONPATH", tools::path("moto"));
        let (program, line) = Program::start(command);
        let words: Vec<&str> = line.split(' ').collect();
        let [port, key_id, secret] = words.as_slice() else {
            panic!("{line}");
        };
        Self {
            _program: program,
            endpoint: Url::parse(&format!("http://127.0.0.1:{port}")).unwrap(),
            key_id: (*key_id).to_owned(),
            secret: (*secret).to_owned(),
        }
    }

    fn settings(&self, bucket: &str) -> ObjectStorageSettings {
        ObjectStorageSettings {
            sink: SinkSettings::new("archive"),
            endpoint: self.endpoint.clone(),
            bucket: bucket.to_owned(),
            prefix: "console 1/".to_owned(),
            region: "us-east-1".to_owned(),
            key_id: self.key_id.clone(),
            secret: Secret::new(self.secret.clone()),
            only_new: true,
            lock: None,
            tls: TlsCredentials::default(),
        }
    }
}

#[tokio::test]
async fn objects_are_stored_once_under_descriptive_keys() {
    let store = tokio::task::spawn_blocking(Store::start).await.unwrap();
    let objects = ObjectStorage::new(store.settings("audit")).unwrap();
    objects.diagnose().await.unwrap();
    let log = "quorate-audit/test";
    assert_eq!(objects.newest(log, 0).await.unwrap(), NewestCopy::Empty);
    for size in [9, 7, 10] {
        let note = format!("the note over {size}\n");
        objects.store(&checkpoint(size, &note)).await.unwrap();
    }
    // The same content is accepted again; other content under its key is rejected.
    objects
        .store(&checkpoint(9, "the note over 9\n"))
        .await
        .unwrap();
    let other = objects
        .store(&checkpoint(9, "another\n"))
        .await
        .unwrap_err();
    assert!(other.contains("it is a different one"), "{other}");
    let newest = objects.newest(log, 8).await.unwrap();
    assert_eq!(
        newest,
        NewestCopy::Checkpoint("the note over 10\n".to_owned())
    );
    assert_eq!(
        objects.newest(log, 11).await.unwrap(),
        NewestCopy::Empty,
        "none reaches as far"
    );

    let entries = CopyDelivery {
        content: DeliveryContent::Entries(vec![(8, b"{\"seq\":8}".to_vec())]),
        ..checkpoint(8, "")
    };
    objects.store(&entries).await.unwrap();
    let mut of_entries = store.settings("audit");
    of_entries.sink.kind = CopyKind::Entries;
    let of_entries = ObjectStorage::new(of_entries).unwrap();
    let newest = of_entries.newest(log, 0).await.unwrap();
    assert_eq!(Some(newest), NewestCopy::last_entry("{\"seq\":8}"));
    // After a restore, the log continues at a lower number. Upload times count whole seconds.
    tokio::time::sleep(std::time::Duration::from_millis(1_100)).await;
    objects.store(&checkpoint(8, "restored\n")).await.unwrap();
    let newest = objects.newest(log, 0).await.unwrap();
    assert_eq!(newest, NewestCopy::Checkpoint("restored\n".to_owned()));
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("report");
    std::fs::write(&path, b"a report").unwrap();
    let file = ReportFile {
        report: "board".to_owned(),
        name: "board-2026-12-01.pdf".to_owned(),
        media: "application/pdf".to_owned(),
        bytes: 8,
        sha256: Sha256::digest(b"a report").into(),
        path,
    };
    objects.deliver(&file).await.unwrap();
    objects.deliver(&file).await.unwrap();
    let mut locked = store.settings("locked");
    locked.lock = Some(Lock {
        mode: LockMode::Compliance,
        days: 30,
    });
    let locked = ObjectStorage::new(locked).unwrap();
    locked.store(&checkpoint(7, "locked\n")).await.unwrap();

    let mut stranger = store.settings("audit");
    stranger.secret = Secret::new("not the secret");
    let stranger = ObjectStorage::new(stranger).unwrap();
    let error = stranger.store(&checkpoint(11, "x\n")).await.unwrap_err();
    assert!(error.contains("403"), "{error}");
    assert!(!error.contains("not the secret"), "{error}");
    // A write-only key returns no data, which is not an error.
    assert_eq!(
        stranger.newest(log, 0).await.unwrap(),
        NewestCopy::WriteOnly
    );
    assert!(stranger.is_write_only().await && !objects.is_write_only().await);
    let missing = ObjectStorage::new(store.settings("nowhere")).unwrap();
    let error = missing.store(&checkpoint(7, "x\n")).await.unwrap_err();
    assert!(
        error.contains("404") && error.contains("NoSuchBucket"),
        "{error}"
    );
}
