//! Retention: after old entries were removed, the rest still proves everything it did before.

use std::sync::Arc;

use quorate_audit_verify::{checkpoint::Signed, verify};
use quorate_control::{AuditSink, Control, ControlError, FileSink, Format, Retention};
use quorate_model::{
    AccessRole, Timestamp,
    audit::{EntryKind, Filter},
};
use quorate_test_base::{
    stored::{Part, attack, literal},
    wait,
};

use crate::{
    audit_signed::{bundle, export, keys, log_status, outside, verified, with_entries},
    fixture::{Fixture, WAIT_LIMIT, person, promote},
};

const DAY_MS: u64 = 24 * 60 * 60 * 1_000;

fn policy() -> Retention {
    Retention {
        keep_days: 400,
        archive_dir: None,
    }
}

/// A time at which every existing entry is too old.
fn later(control: &Control) -> Timestamp {
    control.now().plus_ms(401 * DAY_MS)
}

async fn removed(fixture: &Fixture, policy: &Retention) -> Option<u64> {
    let control = &fixture.control;
    let machine = control.access.command_line_operator();
    control.audit_log.sign(&machine).await.unwrap();
    let removed = control.audit_log.remove_old(policy, later(control)).await;
    removed.unwrap()
}

/// Waits until the external copy has this many entries.
async fn wait_for_copy(fixture: &Fixture, size: u64) {
    wait::for_some("the copy has caught up", WAIT_LIMIT, async || {
        let now = log_status(&fixture.control).await;
        let copy = now.copies.first();
        copy.is_some_and(|copy| copy.reaches >= size).then_some(())
    })
    .await;
}

async fn first(fixture: &Fixture) -> u64 {
    fixture.entries().await.first().unwrap().seq
}

#[tokio::test]
async fn remaining_entries_and_old_checkpoints_verify_after_removal() {
    let elsewhere = tempfile::tempdir().unwrap();
    let (file, sinks) = outside(elsewhere.path());
    let fixture = with_entries(300).await;
    fixture.control.audit_log.start_copies(sinks).await.unwrap();
    let machine = fixture.control.access.command_line_operator();
    fixture.control.audit_log.sign(&machine).await.unwrap();
    wait_for_copy(&fixture, 301).await;
    for number in 0..300 {
        let text = format!("entry {number}");
        fixture
            .control
            .audit_log
            .append_benchmark_entry(&text, Default::default())
            .await
            .unwrap();
    }
    // At first no entry is old; then all are, up to the last complete block that the copy has.
    let now = fixture.control.now();
    assert_eq!(
        fixture
            .control
            .audit_log
            .remove_old(&policy(), now)
            .await
            .unwrap(),
        None
    );
    fixture.control.audit_log.sign(&machine).await.unwrap();
    wait_for_copy(&fixture, 601).await;
    assert_eq!(removed(&fixture, &policy()).await, Some(512));
    assert_eq!(removed(&fixture, &policy()).await, None);

    assert_eq!(first(&fixture).await, 513);
    let entries = fixture.entries().await;
    let recorded = entries
        .iter()
        .find(|entry| entry.action == "audit_entries_removed");
    let recorded = recorded.unwrap();
    assert_eq!(
        (recorded.kind, recorded.sent["upto"].as_u64()),
        (EntryKind::Console, Some(512))
    );
    assert_eq!(
        (
            recorded.sent["from"].as_u64(),
            recorded.sent["count"].as_u64()
        ),
        (Some(1), Some(512))
    );
    let public = keys(&fixture.control).await;
    for seq in [513, 600] {
        let (proof, entry) = fixture
            .control
            .audit_log
            .proof(&fixture.ada, seq)
            .await
            .unwrap();
        let proof = quorate_audit_verify::tlog_proof::TlogProof::parse(&proof).unwrap();
        assert!(proof.check(&entry, &public).is_ok(), "{seq}");
    }
    let gone = fixture.control.audit_log.proof(&fixture.ada, 5).await;
    assert!(matches!(gone, Err(ControlError::NotFound { .. })));
    let part = export(&fixture, Format::Bundle, &Filter::default(), None).await;
    let report = bundle(&part, &public);
    assert!(report.holds(), "{report}");
    assert_eq!(
        report
            .removed
            .as_ref()
            .map(|removed| (removed.upto, removed.entry)),
        Some((512, recorded.seq))
    );
    // A partial export without the removal entries still verifies.
    let refusals = Filter {
        kinds: vec![EntryKind::Console],
        ..Filter::default()
    };
    let report = bundle(
        &export(&fixture, Format::Bundle, &refusals, None).await,
        &public,
    );
    assert!(report.holds(), "{report}");
    // So does a bundle that ends before the removal was recorded.
    let before = export(&fixture, Format::Bundle, &Filter::default(), Some(301)).await;
    assert!(bundle(&before, &public).holds());

    // After a restart Quorate compares the log with the copies and finds it intact.
    fixture.control.stop().await;
    let kept = Signed::all(&std::fs::read_to_string(&file).unwrap()).unwrap();
    assert!(kept.iter().any(|signed| signed.checkpoint.size < 400));
    let report = verified(fixture.directory.path(), &public, &kept).await;
    assert!(report.holds(), "{report}");
    assert!(
        report
            .to_string()
            .contains("entries 1 to 512 were deleted by retention"),
        "{report}"
    );
    let directory = fixture.directory;
    let cluster = fixture.cluster;
    drop(fixture.control);
    let fixture = Fixture::again(directory, cluster).await;
    fixture
        .control
        .audit_log
        .start_copies(outside(elsewhere.path()).1)
        .await
        .unwrap();
    fixture.settled().await;
    fixture.done(&promote("n4")).await;
    assert_eq!(log_status(&fixture.control).await.trouble, None);
    fixture.control.stop().await;

    // Removed entries cannot be replaced: every root covers their hashes.
    let forged = format!(
        "UPDATE leaves SET hashes = {} WHERE block = 0",
        literal(&[0; 8192])
    );
    attack(fixture.directory.path(), &forged).await;
    assert!(
        !verified(fixture.directory.path(), &public, &[])
            .await
            .holds()
    );
    attack(
        fixture.directory.path(),
        "DELETE FROM leaves WHERE block = 0",
    )
    .await;
    let report = verified(fixture.directory.path(), &public, &[])
        .await
        .to_string();
    assert!(report.contains("from 1 on are incomplete"), "{report}");
}

#[tokio::test]
async fn store_rejects_removal_beyond_declared_range() {
    let fixture = with_entries(600).await;
    assert_eq!(removed(&fixture, &policy()).await, Some(512));
    fixture.control.stop().await;
    let public = keys(&fixture.control).await;
    let path = fixture.directory.path();
    let mut raw = Part::AuditLog.connect(path).await;
    for statement in [
        "DELETE FROM entries WHERE seq = 513",
        "DELETE FROM removals",
        "DELETE FROM leaves",
        "UPDATE leaves SET hashes = hashes",
    ] {
        let refusal = raw.script(statement).await.expect_err(statement);
        assert!(refusal.to_string().contains(" never "), "{refusal}");
    }
    drop(raw);
    // Without the triggers, and without the entry about the removal.
    attack(path, "DELETE FROM entries WHERE seq <= 520").await;
    let report = verified(path, &public, &[]).await;
    assert!(!report.holds(), "{report}");
}

#[tokio::test]
async fn hold_keeps_entries_until_released() {
    let fixture = with_entries(600).await;
    let control = &fixture.control;
    let vera = person("vera", AccessRole::Viewer);
    let refused = control
        .audit_administration
        .add_hold(&vera, None, None, "case 12")
        .await;
    assert!(matches!(refused, Err(ControlError::NotAllowed { .. })));
    let now = control.now();
    let backwards =
        control
            .audit_administration
            .add_hold(&fixture.ada, Some(now), Some(now), "case 12");
    assert!(matches!(backwards.await, Err(ControlError::Invalid { .. })));
    let hold = control
        .audit_administration
        .add_hold(&fixture.ada, None, None, "case 12")
        .await
        .unwrap();
    assert_eq!(
        control
            .audit_administration
            .holds(&fixture.ada)
            .await
            .unwrap(),
        std::slice::from_ref(&hold)
    );
    assert_eq!(removed(&fixture, &policy()).await, None);
    control
        .audit_administration
        .release_hold(&fixture.ada, &hold.id, "closed")
        .await
        .unwrap();
    let gone = control
        .audit_administration
        .release_hold(&fixture.ada, &hold.id, "closed")
        .await;
    assert!(matches!(gone, Err(ControlError::NotFound { .. })));
    assert_eq!(removed(&fixture, &policy()).await, Some(512));
    let actions: Vec<String> = fixture
        .entries()
        .await
        .into_iter()
        .map(|entry| entry.action)
        .collect();
    for action in ["audit_hold_added", "audit_hold_released"] {
        assert!(
            actions.iter().any(|recorded| recorded == action),
            "{actions:?}"
        );
    }
}

#[tokio::test]
async fn uncopied_entries_are_not_removed() {
    let elsewhere = tempfile::tempdir().unwrap();
    let missing = elsewhere.path().join("missing").join("file");
    let sink: Arc<dyn AuditSink> = Arc::new(FileSink::new(missing));
    let fixture = with_entries(600).await;
    fixture
        .control
        .audit_log
        .start_copies(vec![sink])
        .await
        .unwrap();
    assert_eq!(
        removed(&fixture, &policy()).await,
        None,
        "it was copied nowhere"
    );
}

#[tokio::test]
async fn entries_are_archived_before_removal() {
    let fixture = with_entries(300).await;
    let folder = tempfile::tempdir().unwrap();
    let policy = Retention {
        archive_dir: Some(folder.path().join("missing")),
        ..policy()
    };
    let machine = fixture.control.access.command_line_operator();
    fixture.control.audit_log.sign(&machine).await.unwrap();
    let when = later(&fixture.control);
    let refused = fixture.control.audit_log.remove_old(&policy, when).await;
    assert!(
        matches!(refused, Err(ControlError::File { .. })),
        "{refused:?}"
    );
    assert_eq!(first(&fixture).await, 1, "nothing goes without it");
    let policy = Retention {
        archive_dir: Some(folder.path().to_owned()),
        ..policy
    };
    assert_eq!(removed(&fixture, &policy).await, Some(256));
    let entries = fixture.entries().await;
    let recorded = entries
        .iter()
        .find(|entry| entry.action == "audit_entries_removed")
        .unwrap();
    let name = recorded.sent["archive"].as_str().unwrap();
    let bytes = std::fs::read(folder.path().join(name)).unwrap();
    let report = bundle(&bytes, &keys(&fixture.control).await);
    assert!(report.holds(), "{report}");
    assert!(report.shown >= 256);
    // The archive contains no keys, so a later erasure covers it too.
    let mut opened = Vec::new();
    let none = quorate_audit_verify::personal::People::default();
    verify::read(std::io::Cursor::new(&bytes), &none, &mut opened).unwrap();
    assert!(!String::from_utf8(opened).unwrap().contains("10.7.0.1"));
    let people = quorate_control::audit_people(fixture.directory.path())
        .await
        .unwrap();
    let mut opened = Vec::new();
    verify::read(std::io::Cursor::new(&bytes), &people, &mut opened).unwrap();
    assert!(String::from_utf8(opened).unwrap().contains("10.7.0.1"));
}
