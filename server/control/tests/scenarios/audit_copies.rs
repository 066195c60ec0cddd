//! External copies of the log: streams resume, a hanging copy blocks nothing, and a copy that lags
//! too long raises an alarm and is audited.

use std::{
    sync::{
        Arc, Mutex,
        atomic::{AtomicU8, Ordering},
    },
    time::Duration,
};

use futures::future::BoxFuture;
use quorate_audit_verify::{external_copies::ExternalCopies, verify::TrustedInputs};
use quorate_control::{
    AuditSink, CopyDelivery, CopyKind, DeliveryContent, FileSink, NewestCopy, SinkSettings,
    verify_log,
};
use quorate_model::{
    Issue, IssueCode, Severity,
    audit::{AuditAction, CopyStatus},
};
use quorate_test_base::wait;

use crate::fixture::{Fixture, WAIT_LIMIT, source};

const TAKES: u8 = 0;
const REFUSES: u8 = 1;
const HANGS: u8 = 2;

/// A destination with configurable behavior.
struct TestDestination {
    settings: SinkSettings,
    does: Arc<AtomicU8>,
    given: Arc<Mutex<Vec<CopyDelivery>>>,
    /// What it reports as its content.
    kept: Mutex<Result<NewestCopy, String>>,
}

impl TestDestination {
    fn new(kind: CopyKind, does: u8) -> (Arc<Self>, Arc<AtomicU8>) {
        let mut settings = SinkSettings::new("keeper");
        settings.kind = kind;
        settings.alarm_after = Duration::from_millis(400);
        let does = Arc::new(AtomicU8::new(does));
        let destination = Self {
            settings,
            does: Arc::clone(&does),
            given: Arc::default(),
            kept: Mutex::new(Ok(NewestCopy::Empty)),
        };
        (Arc::new(destination), does)
    }

    fn numbers(&self) -> Vec<u64> {
        let given = self.given.lock().unwrap();
        given
            .iter()
            .flat_map(|delivery| match &delivery.content {
                DeliveryContent::Entries(entries) => entries.clone(),
                DeliveryContent::Checkpoint { .. } => Vec::new(),
            })
            .map(|(seq, _)| seq)
            .collect()
    }
}

impl AuditSink for TestDestination {
    fn settings(&self) -> &SinkSettings {
        &self.settings
    }

    fn store<'a>(&'a self, delivery: &'a CopyDelivery) -> BoxFuture<'a, Result<(), String>> {
        Box::pin(async move {
            match self.does.load(Ordering::SeqCst) {
                TAKES => {
                    self.given.lock().unwrap().push(delivery.clone());
                    Ok(())
                }
                REFUSES => Err("it answers 500".to_owned()),
                _ => std::future::pending().await,
            }
        })
    }

    fn newest<'a>(
        &'a self,
        _log: &'a str,
        _from: u64,
    ) -> BoxFuture<'a, Result<NewestCopy, String>> {
        let kept = self.kept.lock().unwrap().clone();
        Box::pin(async { kept })
    }
}

async fn copy(fixture: &Fixture) -> CopyStatus {
    let status = fixture
        .control
        .audit_log
        .status(&fixture.ada)
        .await
        .unwrap();
    status.copies.into_iter().next().unwrap()
}

/// An issue about Quorate itself, as an administrator sees it.
fn own(fixture: &Fixture, code: IssueCode) -> Option<Issue> {
    let found = fixture
        .control
        .monitor
        .issues(&fixture.ada)
        .into_iter()
        .find(|(cluster, issue)| cluster.is_none() && issue.code == code);
    found.map(|(_, issue)| issue)
}

async fn recorded(fixture: &Fixture, action: &str) -> usize {
    let entries = fixture.entries().await;
    entries
        .iter()
        .filter(|entry| entry.action == action)
        .count()
}

/// Adds `more` entries to the log.
async fn refusals(fixture: &Fixture, more: u8) {
    for number in 0..more {
        let peer = source(&format!("10.9.0.{number}"));
        wait::for_some("the log took it", WAIT_LIMIT, async || {
            fixture
                .control
                .access
                .record_refusal(AuditAction::CrossSite, "no", &peer)
                .await
                .ok()
        })
        .await;
    }
}

async fn wait_until_synced(fixture: &Fixture) -> CopyStatus {
    wait::for_some("the copy has everything", WAIT_LIMIT, async || {
        let status = fixture
            .control
            .audit_log
            .status(&fixture.ada)
            .await
            .unwrap();
        let copy = status.copies.into_iter().next()?;
        (copy.reaches == status.entries && copy.error.is_none()).then_some(copy)
    })
    .await
}

#[tokio::test]
async fn entry_stream_resumes_after_last_entry() {
    let fixture = Fixture::small().await;
    let (destination, _) = TestDestination::new(CopyKind::Entries, TAKES);
    refusals(&fixture, 5).await;
    let destinations: Vec<Arc<dyn AuditSink>> = vec![destination.clone()];
    fixture
        .control
        .audit_log
        .start_copies(destinations)
        .await
        .unwrap();
    wait_until_synced(&fixture).await;
    // The second delivery must continue where the first one ended.
    refusals(&fixture, 1).await;
    let first = wait_until_synced(&fixture).await.reaches;
    fixture.control.stop().await;
    let before = destination.numbers();
    assert!(before.len() >= usize::try_from(first).unwrap());
    assert!(
        (1..).zip(&before).all(|(number, seq)| number == *seq),
        "{before:?}"
    );

    let directory = fixture.directory;
    let cluster = fixture.cluster;
    drop(fixture.control);
    let fixture = Fixture::again(directory, cluster).await;
    let (destination, _) = TestDestination::new(CopyKind::Entries, TAKES);
    let destinations: Vec<Arc<dyn AuditSink>> = vec![destination.clone()];
    fixture
        .control
        .audit_log
        .start_copies(destinations)
        .await
        .unwrap();
    wait_until_synced(&fixture).await;
    let after = destination.numbers();
    let begins = after[0];
    assert!(
        begins > 1 && begins <= before[before.len() - 1] + 1,
        "{before:?} {after:?}"
    );
    assert!(
        (begins..).zip(&after).all(|(number, seq)| number == *seq),
        "{after:?}"
    );
}

/// OpenBao's documentation of audit devices: a receiver that hangs must not block the log.
#[tokio::test]
async fn hanging_copy_blocks_nothing_and_alarms_until_synced() {
    let fixture = Fixture::small().await;
    let (destination, does) = TestDestination::new(CopyKind::Checkpoints, HANGS);
    fixture
        .control
        .audit_log
        .start_copies(vec![destination])
        .await
        .unwrap();
    refusals(&fixture, 20).await;
    let alarm = wait::for_some("it is an alarm", WAIT_LIMIT, async || {
        let copy = copy(&fixture).await;
        copy.alarm.then_some(copy)
    })
    .await;
    assert!(alarm.behind > 0);
    let found = wait::for_some("the issue is listed", WAIT_LIMIT, async || {
        own(&fixture, IssueCode::AuditCopyBehind)
    })
    .await;
    assert!(found.text.contains("keeper"), "{}", found.text);
    assert_eq!(found.severity, Severity::Critical);
    let again = own(&fixture, IssueCode::AuditCopyBehind);
    assert_eq!(again.map(|issue| issue.since), Some(found.since));
    wait::for_some("the alarm is on record", WAIT_LIMIT, async || {
        (recorded(&fixture, "audit_copy_behind").await == 1).then_some(())
    })
    .await;
    assert_eq!(recorded(&fixture, "audit_copy_caught_up").await, 0);
    does.store(TAKES, Ordering::SeqCst);
    // The delivery times out and is repeated.
    wait_until_synced(&fixture).await;
    wait::for_some("the issue has ended", WAIT_LIMIT, async || {
        let late = own(&fixture, IssueCode::AuditCopyBehind);
        let fails = own(&fixture, IssueCode::AuditCopyFails);
        late.or(fails).is_none().then_some(())
    })
    .await;
    wait::for_some(
        "that it has caught up is on record",
        WAIT_LIMIT,
        async || (recorded(&fixture, "audit_copy_caught_up").await > 0).then_some(()),
    )
    .await;
}

#[tokio::test]
async fn recovered_copy_receives_all_entries_after_one_alarm() {
    let fixture = Fixture::small().await;
    let (destination, does) = TestDestination::new(CopyKind::Entries, REFUSES);
    let destinations: Vec<Arc<dyn AuditSink>> = vec![destination.clone()];
    fixture
        .control
        .audit_log
        .start_copies(destinations)
        .await
        .unwrap();
    wait::for_some("it fails", WAIT_LIMIT, async || {
        let error = copy(&fixture).await.error;
        error.filter(|error| error.contains("500"))
    })
    .await;
    refusals(&fixture, 3).await;
    does.store(TAKES, Ordering::SeqCst);
    let reaches = wait_until_synced(&fixture).await.reaches;
    assert_eq!(recorded(&fixture, "audit_copy_failed").await, 1);
    let numbers = destination.numbers();
    let all: Vec<u64> = (1..=reaches).collect();
    assert_eq!(numbers[..all.len()], all);
}

#[tokio::test]
async fn copy_is_not_written_before_its_content_is_read() {
    let fixture = Fixture::small().await;
    let (destination, _) = TestDestination::new(CopyKind::Checkpoints, TAKES);
    *destination.kept.lock().unwrap() = Err("it is unreachable".to_owned());
    let destinations: Vec<Arc<dyn AuditSink>> = vec![destination.clone()];
    fixture
        .control
        .audit_log
        .start_copies(destinations)
        .await
        .unwrap();
    refusals(&fixture, 3).await;
    wait::for_some("it is on record that it fails", WAIT_LIMIT, async || {
        (recorded(&fixture, "audit_copy_failed").await == 1).then_some(())
    })
    .await;
    assert!(destination.given.lock().unwrap().is_empty());
    *destination.kept.lock().unwrap() = Ok(NewestCopy::Empty);
    wait_until_synced(&fixture).await;
    assert!(!destination.given.lock().unwrap().is_empty());
}

#[tokio::test]
async fn full_remote_disk_only_fails_that_copy() {
    let fixture = Fixture::small().await;
    // Every write to this file fails with "disk full".
    let full = FileSink::new("/dev/full".into());
    fixture
        .control
        .audit_log
        .start_copies(vec![Arc::new(full)])
        .await
        .unwrap();
    wait::for_some("it fails", WAIT_LIMIT, async || copy(&fixture).await.error).await;
    refusals(&fixture, 3).await;
    assert!(fixture.control.ready().await.is_ok());
}

#[tokio::test]
async fn entries_copied_to_file_reveal_replacement() {
    let fixture = Fixture::small().await;
    let elsewhere = tempfile::tempdir().unwrap();
    let file = elsewhere.path().join("entries");
    let mut settings = SinkSettings::new("keeper");
    settings.kind = CopyKind::Entries;
    let destination = FileSink::with(file.clone(), settings);
    refusals(&fixture, 4).await;
    fixture
        .control
        .audit_log
        .start_copies(vec![Arc::new(destination)])
        .await
        .unwrap();
    wait_until_synced(&fixture).await;
    fixture.control.stop().await;
    let kept = std::fs::read_to_string(&file).unwrap();
    let held = async |kept: &str| {
        let outside = ExternalCopies::of_reader("copy".to_owned(), kept.as_bytes());
        let known = TrustedInputs { keys: &[], outside };
        verify_log(fixture.directory.path(), known).await.unwrap()
    };
    let report = held(&kept).await;
    assert!(report.faults().is_empty(), "{report}");
    let other = kept.replacen("cross_site", "cross_sitf", 1);
    assert_ne!(other, kept);
    let report = held(&other).await;
    assert!(
        report
            .to_string()
            .contains("differs from its external copy"),
        "{report}"
    );
    // A genuine copy does not hide another one.
    let report = held(&format!("{other}{kept}")).await;
    assert_eq!(report.faults().len(), 1, "{report}");
    // The copy has more entries than the log: the newest were deleted here.
    let more = format!("{kept}{{\"seq\":400,\"text\":\"later\"}}\n");
    let report = held(&more).await;
    assert!(report.to_string().contains("are missing"), "{report}");
}
