//! Signatures of the audit log: keys, external copies, and attacks.

use std::{
    io::Read as _,
    path::{Path, PathBuf},
    sync::Arc,
};

use quorate_audit_verify::{
    checkpoint::Signed,
    external_copies::ExternalCopies,
    note::{VerifierKey, verifier_keys},
    report::Report,
    verify::{self, TrustedInputs},
};
use quorate_control::{AuditSink, Control, ControlError, Export, FileSink, Format, verify_log};
use quorate_model::{
    AccessRole,
    audit::{AuditAction, EntryKind, Filter, LogStatus},
};
use quorate_test_base::{
    stored::{attack, edit_entry, literal},
    wait,
};

use crate::fixture::{Fixture, WAIT_LIMIT, person, promote, source};

/// Starts Quorate with `more` entries in its log in addition to those of the start.
pub async fn with_entries(more: u32) -> Fixture {
    let fixture = Fixture::small().await;
    let writers = (0..more).map(|number| {
        let control = fixture.control.clone();
        tokio::spawn(async move {
            let peer = source(&format!("10.7.{}.{}", number / 250, number % 250));
            control
                .access
                .record_refusal(AuditAction::CrossSite, "=1+1 refused", &peer)
                .await
                .unwrap();
        })
    });
    for writer in writers.collect::<Vec<_>>() {
        writer.await.unwrap();
    }
    fixture
}

pub async fn keys(control: &Control) -> Vec<VerifierKey> {
    let operator = control.access.command_line_operator();
    verifier_keys(
        &control
            .audit_administration
            .signing_keys(&operator)
            .await
            .unwrap()
            .join("\n"),
    )
    .unwrap()
}

pub async fn verified(directory: &Path, keys: &[VerifierKey], outside: &[Signed]) -> Report {
    let outside = ExternalCopies::of_checkpoints(outside);
    verify_log(directory, TrustedInputs { keys, outside })
        .await
        .unwrap()
}

/// The bytes of an export.
pub async fn export(
    fixture: &Fixture,
    format: Format,
    filter: &Filter,
    upto: Option<u64>,
) -> Vec<u8> {
    bytes(&mut made(fixture, format, filter, upto).await)
}

pub async fn made(fixture: &Fixture, format: Format, filter: &Filter, upto: Option<u64>) -> Export {
    fixture
        .control
        .audit_log
        .export(&fixture.ada, format, filter, upto)
        .await
        .unwrap()
}

pub fn bytes(export: &mut Export) -> Vec<u8> {
    let mut bytes = Vec::new();
    export.content.read_to_end(&mut bytes).unwrap();
    assert_eq!(u64::try_from(bytes.len()).unwrap(), export.bytes);
    bytes
}

pub fn bundle(bytes: &[u8], keys: &[VerifierKey]) -> Report {
    let known = TrustedInputs::of_keys(keys);
    verify::bundle(std::io::Cursor::new(bytes), known).unwrap()
}

pub async fn log_status(control: &Control) -> LogStatus {
    let operator = control.access.command_line_operator();
    control.audit_log.status(&operator).await.unwrap()
}

#[tokio::test]
async fn signs_log_while_running_and_at_shutdown() {
    let fixture = with_entries(300).await;
    let signed = wait::for_some("everything is signed", WAIT_LIMIT, async || {
        let now = log_status(&fixture.control).await;
        (now.signed == now.entries).then_some(now)
    })
    .await;
    assert_eq!(signed.entries, 301);
    assert_eq!(signed.trouble, None);
    let keys = keys(&fixture.control).await;
    assert_eq!(signed.keys, [keys[0].key().to_string()]);
    assert_eq!(signed.log.as_deref(), Some(keys[0].key().name.as_str()));
    fixture.control.stop().await;

    let report = verified(fixture.directory.path(), &keys, &[]).await;
    assert!(report.holds(), "{report}");
    assert_eq!(
        (report.size, report.unsigned),
        (302, 0),
        "the stop is signed, too"
    );
    let other =
        VerifierKey::parse("PeterNeumann+c74f20a3+ARpc2QcUPDhMQegwxbzhKqiBfsVkmqq/LDE4izWy10TW");
    let report = verified(fixture.directory.path(), &[other.unwrap()], &[]).await;
    assert!(!report.holds());
}

/// AU-9(3): entries changed, removed or moved, and all checkpoints deleted.
#[tokio::test]
async fn tampered_log_is_detected_and_blocks_changes() {
    let edit = edit_entry(270, "=1+1", "=9+9");
    let empty = literal(b"{}");
    let unsign =
        format!("DELETE FROM checkpoints; UPDATE entries SET bytes = {empty} WHERE seq = 3");
    for (statements, words) in [
        (edit.as_str(), "does not match: one of the first"),
        ("DELETE FROM entries WHERE seq > 290", "are missing"),
        ("DELETE FROM entries WHERE seq = 280", "is in the place of"),
        (
            "UPDATE entries SET seq = 9999 WHERE seq = 285; UPDATE entries SET seq = 285 WHERE seq = 286;
             UPDATE entries SET seq = 286 WHERE seq = 9999",
            "is in the place of",
        ),
        (unsign.as_str(), "this log was never signed"),
    ] {
        let fixture = with_entries(300).await;
        fixture.control.stop().await;
        let keys = keys(&fixture.control).await;
        attack(fixture.directory.path(), statements).await;
        let report = verified(fixture.directory.path(), &keys, &[]).await;
        assert!(!report.holds(), "{statements}");
        assert!(report.to_string().contains(words), "{report}");
    }
}

#[tokio::test]
async fn refuses_to_write_to_log_that_contradicts_checkpoint() {
    let edit = edit_entry(30, "=1+1", "=9+9");
    for (statements, words) in [
        (
            "DELETE FROM entries WHERE seq > 20",
            "the newest are missing",
        ),
        (edit.as_str(), "the log was changed"),
    ] {
        let fixture = with_entries(40).await;
        let (directory, cluster) = fixture.stop().await;
        attack(directory.path(), statements).await;
        let fixture = Fixture::again(directory, cluster).await;
        fixture.settled().await;
        let refused = fixture.ask(&fixture.ada, &promote("n4")).await.unwrap_err();
        let problem = refused.problem();
        assert_eq!(problem.code, "audit-unavailable");
        assert!(problem.hint.contains(words), "{problem:?}");
        assert!(fixture.cluster.sent().is_empty());
        assert!(fixture.control.ready().await.is_err());
        let shown = log_status(&fixture.control).await.trouble.unwrap();
        assert!(shown.contains(words), "{shown}");
        assert!(!fixture.entries().await.is_empty(), "reading goes on");
        fixture.control.stop().await;
    }
}

#[tokio::test]
async fn entry_changed_at_runtime_is_detected_by_next_start() {
    let fixture = with_entries(600).await;
    let (directory, cluster) = fixture.stop().await;
    // Far before the newest checkpoint's last block, where only a complete check finds it.
    attack(directory.path(), &edit_entry(9, "=1+1", "=9+9")).await;
    let Fixture {
        control,
        directory: _kept,
        ..
    } = Fixture::again(directory, cluster).await;
    let trouble = wait::for_some("the change is found", WAIT_LIMIT, async || {
        log_status(&control).await.trouble
    })
    .await;
    assert!(trouble.contains("the log was changed"), "{trouble}");
    let ready = control.ready().await;
    assert!(matches!(ready, Err(ControlError::AuditUnavailable { .. })));
    control.stop().await;
}

pub fn outside(directory: &Path) -> (PathBuf, Vec<Arc<dyn AuditSink>>) {
    let file = directory.join("outside.checkpoints");
    let sink: Arc<dyn AuditSink> = Arc::new(FileSink::new(file.clone()));
    (file, vec![sink])
}

/// The newest entries were deleted, with their checkpoints: brandonrc/mobula#59.
#[tokio::test]
async fn external_copy_is_complete_and_reveals_truncation() {
    let elsewhere = tempfile::tempdir().unwrap();
    let (file, sinks) = outside(elsewhere.path());
    let fixture = with_entries(20).await;
    fixture.control.audit_log.start_copies(sinks).await.unwrap();
    let now = wait::for_some("the copy has caught up", WAIT_LIMIT, async || {
        let now = log_status(&fixture.control).await;
        now.copies
            .first()
            .is_some_and(|copy| copy.behind == 0 && copy.reaches == 21)
            .then_some(now)
    })
    .await;
    assert!(!now.copies[0].alarm);
    fixture.control.stop().await;
    let keys = keys(&fixture.control).await;
    let kept = Signed::all(&std::fs::read_to_string(&file).unwrap()).unwrap();
    assert_eq!(kept.last().unwrap().checkpoint.size, 22, "the stop, too");
    assert!(
        verified(fixture.directory.path(), &keys, &kept)
            .await
            .holds()
    );

    // The attacker deletes the newest entries and every checkpoint that covers them.
    let directory = fixture.directory;
    let cluster = fixture.cluster;
    drop(fixture.control);
    let cut = "DELETE FROM entries WHERE seq > 1; DELETE FROM checkpoints WHERE size > 1;
               DELETE FROM copies";
    attack(directory.path(), cut).await;
    assert!(
        verified(directory.path(), &keys, &[]).await.holds(),
        "the log alone cannot reveal it"
    );
    let report = verified(directory.path(), &keys, &kept).await;
    assert!(report.to_string().contains("are missing"), "{report}");

    // Quorate finds it at every start, and appends nothing to the copy that proves it.
    let before = std::fs::read_to_string(&file).unwrap();
    let mut directory = directory;
    let mut cluster = cluster;
    for _ in 0..2 {
        let fixture = Fixture::again(directory, cluster).await;
        let control = fixture.control;
        directory = fixture.directory;
        cluster = fixture.cluster;
        control
            .audit_log
            .start_copies(outside(elsewhere.path()).1)
            .await
            .unwrap();
        let trouble = log_status(&control).await.trouble.unwrap();
        assert!(trouble.contains("it reaches entry 22"), "{trouble}");
        assert!(control.ready().await.is_err());
        control.stop().await;
        assert_eq!(std::fs::read_to_string(&file).unwrap(), before);
    }
}

#[tokio::test]
async fn failing_copy_is_audited_and_lags() {
    let elsewhere = tempfile::tempdir().unwrap();
    let sink: Arc<dyn AuditSink> =
        Arc::new(FileSink::new(elsewhere.path().join("missing").join("file")));
    let fixture = with_entries(2).await;
    fixture
        .control
        .audit_log
        .start_copies(vec![sink])
        .await
        .unwrap();
    let now = wait::for_some("it is behind", WAIT_LIMIT, async || {
        let now = log_status(&fixture.control).await;
        now.copies
            .first()
            .is_some_and(|copy| copy.error.is_some())
            .then_some(now)
    })
    .await;
    assert!(now.copies[0].behind > 0);
    let recorded = wait::for_some("it is on record", WAIT_LIMIT, async || {
        let entries = fixture.entries().await;
        entries
            .into_iter()
            .find(|entry| entry.action == "audit_copy_failed")
    })
    .await;
    assert_eq!(recorded.kind, EntryKind::Console);
    // Quorate still works; the copy lags, not the log.
    assert!(fixture.ask(&fixture.ada, &promote("n4")).await.is_ok());
}

#[tokio::test]
async fn copies_of_another_log_are_not_accepted() {
    let elsewhere = tempfile::tempdir().unwrap();
    let (file, sinks) = outside(elsewhere.path());
    let other = with_entries(1).await;
    other.control.audit_log.start_copies(sinks).await.unwrap();
    other.control.stop().await;
    let fixture = with_entries(1).await;
    fixture
        .control
        .audit_log
        .start_copies(outside(elsewhere.path()).1)
        .await
        .unwrap();
    // Comparing it with the log before the first copy finds it; nothing is copied there.
    for _ in 0..2 {
        let now = log_status(&fixture.control).await;
        let error = now.copies[0].error.clone().unwrap_or_default();
        assert!(error.contains("another log"), "{error}");
        assert_eq!(now.trouble, None);
        fixture.control.stop().await;
    }
    let kept = std::fs::read_to_string(&file).unwrap();
    let logs: std::collections::BTreeSet<String> = Signed::all(&kept)
        .unwrap()
        .into_iter()
        .map(|signed| signed.checkpoint.origin)
        .collect();
    assert_eq!(logs.len(), 1, "{kept}");
}

#[tokio::test]
async fn old_key_signs_its_successor_on_rotation() {
    let fixture = with_entries(3).await;
    let control = &fixture.control;
    let machine = control.access.command_line_operator();
    let old = keys(control).await;
    assert!(matches!(
        control
            .audit_administration
            .retire_key(&machine, &old[0].key().to_string())
            .await,
        Err(ControlError::Invalid { .. })
    ));
    let added = control
        .audit_administration
        .add_key(&machine)
        .await
        .unwrap();
    assert_eq!(keys(control).await.len(), 2);
    control
        .audit_administration
        .retire_key(&machine, &old[0].key().to_string())
        .await
        .unwrap();
    fixture.done(&promote("n4")).await;
    let new = keys(control).await;
    assert_eq!(new[0].to_string(), added);
    let bytes = export(&fixture, Format::Bundle, &Filter::default(), None).await;
    let report = bundle(&bytes, &old);
    assert!(report.holds(), "{report}");
    assert_eq!(report.signers, [new[0].key().to_string()]);
    assert!(
        report.to_string().contains("confirmed by the previous key"),
        "{report}"
    );
    assert!(bundle(&bytes, &new).holds());
    let actions: Vec<String> = fixture
        .entries()
        .await
        .into_iter()
        .map(|entry| entry.action)
        .collect();
    for action in ["audit_key_added", "audit_key_retired"] {
        assert!(
            actions.iter().any(|recorded| recorded == action),
            "{actions:?}"
        );
    }
    let bob = person("bob", AccessRole::Operator);
    assert!(control.audit_administration.add_key(&bob).await.is_err());
    control.stop().await;
    assert!(verified(fixture.directory.path(), &old, &[]).await.holds());
}

#[tokio::test]
async fn log_that_was_never_signed_gets_first_key() {
    let fixture = with_entries(300).await;
    let (directory, cluster) = fixture.stop().await;
    let unsign = "DELETE FROM blocks; DELETE FROM checkpoints; DELETE FROM keys;
                  DELETE FROM copies; DELETE FROM people";
    attack(directory.path(), unsign).await;
    std::fs::remove_file(directory.path().join("audit.key")).unwrap();
    let Fixture {
        control, directory, ..
    } = Fixture::again(directory, cluster).await;
    control.stop().await;
    let report = verified(directory.path(), &keys(&control).await, &[]).await;
    assert!(report.holds(), "{report}");
    assert_eq!(report.size, 304);
}

/// With PostgreSQL, the log has no file, and an instance without the key does not become active.
mod sqlite;

mod postgresql;
