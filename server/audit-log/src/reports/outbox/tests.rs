//! A report that is recreated while its previous version is being delivered.

#![allow(clippy::unwrap_used)]

use super::{file_entry, *};

/// Queues a report with one file.
fn queue_report(folder: &Path, content: &[u8]) {
    std::fs::create_dir_all(folder).unwrap();
    std::fs::write(folder.join("daily.pdf"), content).unwrap();
    let delivery = DeliveryManifest {
        report: "daily".to_owned(),
        due: Timestamp::default(),
        files: vec![file_entry(folder, "daily.pdf", "application/pdf").unwrap()],
        folder: PathBuf::new(),
    };
    std::fs::write(folder.join(MANIFEST_FILE), delivery.encode().unwrap()).unwrap();
}

#[tokio::test]
async fn recreated_delivery_survives_removal_of_old_one() {
    let directory = tempfile::tempdir().unwrap();
    let folder = outbox_of(directory.path(), "archive").join("1-daily");
    queue_report(&folder, b"first");
    let old = read_manifest(&folder).unwrap();
    assert_eq!(is_undeliverable(&folder).await, Ok(false));
    queue_report(&folder, b"second");
    assert!(matches!(old.files().await, Err(OutboxError::Broken(_))));
    assert_eq!(is_undeliverable(&folder).await, Ok(false));
    old.remove().await;
    let recreated = read_manifest(&folder).unwrap();
    assert!(recreated.files().await.is_ok());

    std::fs::write(folder.join("daily.pdf"), b"changed").unwrap();
    assert_eq!(is_undeliverable(&folder).await, Ok(true));
    recreated.remove().await;
    assert!(!folder.exists());
    assert_eq!(
        is_undeliverable(&folder).await,
        Ok(false),
        "nothing is there"
    );
}
