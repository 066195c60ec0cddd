//! Reports of the audit log: on request, and scheduled.

use std::{
    io::Read as _,
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, Ordering},
    },
};

use futures::future::BoxFuture;
use quorate_audit_verify::{
    manifest::hex,
    note::verifier_keys,
    verify::{self, TrustedInputs},
};
use quorate_control::{
    ControlError, Export, Format, Language, ReportFile, ReportPlan, ReportRecipient, Schedule,
};
use quorate_model::{
    Timestamp,
    audit::{Entry, Filter, Outcome, ReportStatus},
};
use quorate_test_base::{stored::state_files, wait};
use serde_json::{Value, json};

use crate::fixture::{CLUSTER, Fixture, WAIT_LIMIT, promote};

fn bytes(export: &mut Export) -> Vec<u8> {
    let mut bytes = Vec::new();
    export.content.read_to_end(&mut bytes).unwrap();
    bytes
}

async fn report(
    fixture: &Fixture,
    language: Language,
    filter: &Filter,
    upto: Option<u64>,
) -> Export {
    let control = &fixture.control;
    control
        .audit_log
        .export_in(&fixture.ada, language, Format::Pdf, filter, upto)
        .await
        .unwrap()
}

#[tokio::test]
async fn report_includes_bundle_and_is_deterministic() {
    let fixture = Fixture::small().await;
    fixture.done(&promote("n4")).await;
    let filter = Filter {
        cluster: Some(CLUSTER.to_owned()),
        ..Filter::default()
    };
    let mut first = report(&fixture, Language::English, &filter, None).await;
    let size = first.size;
    let pdf = bytes(&mut first);
    assert!(pdf.starts_with(b"%PDF-1.7"));
    let mut bundle = first.bundle.take().unwrap();
    let recorded = fixture.entries().await.pop().unwrap();
    assert_eq!(recorded.action, "audit_exported");
    assert_eq!(recorded.sent["sha256"], hex(&first.sha256));
    assert_eq!(recorded.sent["bundle_sha256"], hex(&bundle.sha256));

    let operator = fixture.control.access.command_line_operator();
    let keys = fixture
        .control
        .audit_administration
        .signing_keys(&operator)
        .await
        .unwrap()
        .join("\n");
    let keys = verifier_keys(&keys).unwrap();
    let content = bytes(&mut bundle);
    let known = TrustedInputs::of_keys(&keys);
    let verified = verify::bundle(std::io::Cursor::new(&content), known).unwrap();
    assert!(verified.holds(), "{verified}");
    assert_eq!((verified.size, verified.shown), (size, 2));

    // The log has grown since; up to the same entry the report is identical.
    let mut again = report(&fixture, Language::English, &filter, Some(size)).await;
    assert!(bytes(&mut again) == pdf);
    let mut chinese = report(&fixture, Language::Chinese, &filter, Some(size)).await;
    assert!(bytes(&mut chinese) != pdf);
    assert_ne!(chinese.name, first.name);
    assert_eq!(chinese.bundle.unwrap().sha256, bundle.sha256);
    // The report refers to a bundle that is identical to a separately exported one.
    let control = &fixture.control;
    let ada = &fixture.ada;
    let alone = control
        .audit_log
        .export(ada, Format::Bundle, &filter, Some(size))
        .await
        .unwrap();
    assert_eq!((alone.sha256, alone.name), (bundle.sha256, bundle.name));
}

#[tokio::test]
async fn exports_one_siem_event_per_line() {
    let fixture = Fixture::small().await;
    fixture.done(&promote("n4")).await;
    let everything = Filter::default();
    let control = &fixture.control;
    let ada = &fixture.ada;
    let mut export = control
        .audit_log
        .export(ada, Format::Ocsf, &everything, None)
        .await
        .unwrap();
    let lines = String::from_utf8(bytes(&mut export)).unwrap();
    let events: Vec<Value> = lines
        .lines()
        .map(|line| serde_json::from_str(line).unwrap())
        .collect();
    assert_eq!(u64::try_from(events.len()).unwrap(), export.entries);
    let promotion = events
        .iter()
        .find(|event| event["api"]["operation"] == "promote");
    let promotion = promotion.unwrap();
    assert_eq!(promotion["class_uid"], 6003);
    // The entry itself is included, byte for byte.
    let seq = promotion["metadata"]["sequence"].as_u64().unwrap();
    let stored: Entry = serde_json::from_str(promotion["raw_data"].as_str().unwrap()).unwrap();
    assert_eq!(stored.seq, seq);
}

const STATE: &str = "audit-reports.json";

/// A daily report, due twelve hours ago, whose last one was created `days` before that.
async fn plan(fixture: &Fixture, days: u64) -> ReportPlan {
    const MINUTE: u64 = 60_000;
    const DAY: u64 = 1_440 * MINUTE;
    let epoch = Timestamp::from_unix_ms(0);
    let minutes = fixture.control.now().minus_ms(DAY / 2).since(epoch) / MINUTE;
    let made = epoch.plus_ms(minutes * MINUTE - days * DAY);
    let memory = json!({ "version": 1, "data": { "daily": { "up_to": made } } });
    let files = state_files(fixture.directory.path()).await;
    files.write(STATE, memory.to_string().into()).await.unwrap();
    let daily = format!("{} {} * * *", minutes % 60, minutes / 60 % 24);
    ReportPlan {
        name: "daily".to_owned(),
        timing: Schedule::new(&daily, "UTC", 0).unwrap(),
        format: Format::Pdf,
        language: Language::English,
        filter: Filter::default(),
        deliver_to: vec!["archive".to_owned()],
    }
}

async fn wait_for_report(
    fixture: &Fixture,
    what: &str,
    is: fn(&ReportStatus) -> bool,
) -> ReportStatus {
    wait::for_some(what, WAIT_LIMIT, async || {
        let status = fixture
            .control
            .audit_log
            .status(&fixture.ada)
            .await
            .unwrap();
        status.reports.into_iter().next().filter(is)
    })
    .await
}

async fn made(fixture: &Fixture, action: &str) -> Vec<Entry> {
    let mut entries = fixture.entries().await;
    entries.retain(|entry| entry.action == action);
    entries
}

/// Starts the plan, and returns its status and the files of its first report.
async fn first_report(fixture: &Fixture, plan: ReportPlan) -> (ReportStatus, Vec<Delivered>) {
    let got: Arc<Mutex<Vec<Delivered>>> = Arc::default();
    let archive = Arc::new(Archive {
        takes: Arc::new(AtomicBool::new(true)),
        got: Arc::clone(&got),
    });
    let log = &fixture.control.audit_log;
    log.start_reports(vec![plan], vec![archive]);
    wait::for_some("the report is delivered", WAIT_LIMIT, async || {
        made(fixture, "audit_report_delivered").await.pop()
    })
    .await;
    let shown = wait_for_report(fixture, "the report is shown", |report| {
        report.file.is_some()
    })
    .await;
    (shown, got.lock().unwrap().clone())
}

#[tokio::test]
async fn reports_continue_after_clock_was_years_ahead() {
    let fixture = Fixture::small().await;
    let plan = plan(&fixture, 3).await;
    let files = state_files(fixture.directory.path()).await;
    let years_ahead = fixture.control.now().plus_ms(5 * 365 * 86_400_000);
    let memory = json!({ "version": 1, "data": { "daily": { "up_to": years_ahead } } });
    files.write(STATE, memory.to_string().into()).await.unwrap();
    let log = &fixture.control.audit_log;
    log.start_reports(vec![plan], Vec::new());
    wait::for_some(
        "the next report begins at the last planned time",
        WAIT_LIMIT,
        async || {
            let state = files.read(STATE).await.unwrap().unwrap();
            let state: Value = serde_json::from_slice(&state).unwrap();
            let up_to: Timestamp =
                serde_json::from_value(state["data"]["daily"]["up_to"].clone()).unwrap();
            (up_to < fixture.control.now()).then_some(())
        },
    )
    .await;
}

#[tokio::test]
async fn missed_scheduled_report_is_created_once() {
    let fixture = Fixture::small().await;
    let (shown, got) = first_report(&fixture, plan(&fixture, 3).await).await;
    assert_eq!(shown.error, None);
    assert!(shown.next > fixture.control.now());
    let file = shown.file.unwrap();
    assert!(
        file.starts_with("daily-") && file.ends_with(".pdf"),
        "{file}"
    );
    let (_, pdf) = got.iter().find(|(name, _)| *name == file).unwrap();
    assert!(pdf.starts_with(b"%PDF"));
    let names: Vec<String> = got.into_iter().map(|(name, _)| name).collect();
    assert_eq!(names.len(), 3, "{names:?}");
    assert!(names.contains(&format!("{file}.manifest")), "{names:?}");
    assert!(names.iter().any(|name| name.ends_with(".tar")), "{names:?}");

    let entries = made(&fixture, "audit_report_made").await;
    assert_eq!(entries.len(), 1, "one over all three days");
    let sent = &entries[0].sent;
    let time = |name: &str| Timestamp::parse(sent["filter"][name].as_str().unwrap()).unwrap();
    assert_eq!(time("to").since(time("from")), 3 * 86_400_000);
    assert_eq!(sent["file"], file.as_str());
}

#[tokio::test]
async fn scheduled_zip_report_holds_its_bundle() {
    let fixture = Fixture::small().await;
    let mut plan = plan(&fixture, 1).await;
    plan.format = Format::Zip;
    let (shown, got) = first_report(&fixture, plan).await;
    let file = shown.file.unwrap();
    assert!(file.ends_with(".zip"), "{file}");
    let mut names: Vec<String> = got.into_iter().map(|(name, _)| name).collect();
    names.sort();
    assert_eq!(names, [file.as_str(), &format!("{file}.manifest")]);
}

#[tokio::test]
async fn unwritable_report_is_audited_once_and_shown() {
    let fixture = Fixture::small().await;
    let not_a_folder = fixture.directory.path().join("audit-outbox");
    std::fs::write(not_a_folder, "").unwrap();
    let plan = plan(&fixture, 1).await;
    fixture
        .control
        .audit_log
        .start_reports(vec![plan], Vec::new());
    let shown = wait_for_report(&fixture, "the failure is shown", |report| {
        report.error.is_some()
    })
    .await;
    assert_eq!(shown.file, None);
    assert!(shown.error.unwrap().contains("audit-outbox"));
    assert_eq!(made(&fixture, "audit_report_failed").await.len(), 1);
    assert_eq!(made(&fixture, "audit_report_made").await.len(), 0);
}

/// File name and bytes of a delivery.
type Delivered = (String, Vec<u8>);

/// A recipient that rejects everything until `refuses` is cleared.
struct Archive {
    takes: Arc<AtomicBool>,
    got: Arc<Mutex<Vec<Delivered>>>,
}

impl ReportRecipient for Archive {
    fn name(&self) -> &str {
        "archive"
    }

    fn deliver<'a>(&'a self, file: &'a ReportFile) -> BoxFuture<'a, Result<(), String>> {
        Box::pin(async move {
            if !self.takes.load(Ordering::SeqCst) {
                return Err("it answers 503".to_owned());
            }
            let bytes = std::fs::read(&file.path).map_err(|error| error.to_string())?;
            assert_eq!(u64::try_from(bytes.len()).unwrap(), file.bytes);
            self.got.lock().unwrap().push((file.name.clone(), bytes));
            Ok(())
        })
    }
}

#[tokio::test]
async fn queued_report_survives_restart_and_arrives_unchanged() {
    let fixture = Fixture::small().await;
    let plan = plan(&fixture, 1).await;
    let takes = Arc::new(AtomicBool::new(false));
    let got = Arc::default();
    let archive = || -> Vec<Arc<dyn ReportRecipient>> {
        vec![Arc::new(Archive {
            takes: Arc::clone(&takes),
            got: Arc::clone(&got),
        })]
    };
    let plans = vec![plan.clone()];
    let control = &fixture.control;
    control.audit_log.start_reports(plans.clone(), archive());
    let shown = wait_for_report(&fixture, "the report is queued", |report| {
        report.file.is_some()
    })
    .await;
    let file = shown.file.unwrap();
    wait::for_some("the delivery fails", WAIT_LIMIT, async || {
        let status = control.audit_log.status(&fixture.ada).await.unwrap();
        let delivery = status.deliveries.into_iter().next()?;
        let fails = delivery.error.is_some_and(|error| error.contains("503"));
        (fails && delivery.waiting == 1).then_some(())
    })
    .await;

    let outbox = fixture.directory.path().join("audit-outbox/archive");
    let folder = std::fs::read_dir(outbox).unwrap().next().unwrap().unwrap();
    let mut queued = std::collections::BTreeMap::new();
    for entry in std::fs::read_dir(folder.path()).unwrap() {
        let entry = entry.unwrap();
        let name = entry.file_name().into_string().unwrap();
        queued.insert(name, std::fs::read(entry.path()).unwrap());
    }

    let (directory, cluster) = fixture.stop().await;
    let fixture = Fixture::again(directory, cluster).await;
    takes.store(true, Ordering::SeqCst);
    fixture.control.audit_log.start_reports(plans, archive());
    wait::for_some("it arrived", WAIT_LIMIT, async || {
        let status = fixture
            .control
            .audit_log
            .status(&fixture.ada)
            .await
            .unwrap();
        let delivery = status.deliveries.into_iter().next()?;
        (delivery.waiting == 0 && delivery.last.is_some()).then_some(())
    })
    .await;
    let got = got.lock().unwrap().clone();
    assert_eq!(got.len(), 3, "the report, its digests, its bundle");
    assert_eq!(got.last().unwrap().0, file, "the report itself comes last");
    let delivered = made(&fixture, "audit_report_delivered").await;
    assert_eq!(delivered.len(), 1);
    assert_eq!(delivered[0].sent["to"], "archive");
    for (name, bytes) in &got {
        assert!(*bytes == queued[name], "{name}");
    }
    assert_eq!(made(&fixture, "audit_delivery_failed").await.len(), 1);
    let made = made(&fixture, "audit_report_made").await;
    assert_eq!(made.len(), 1);
    assert_eq!(
        made[0].sent["sha256"],
        delivered[0].sent["files"][0]["sha256"]
    );
}

#[tokio::test]
async fn modified_queued_report_is_quarantined() {
    let fixture = Fixture::small().await;
    let plan = plan(&fixture, 1).await;
    // Two older reports are queued already: one with a missing file, one with an unreadable
    // manifest.
    let outbox = fixture.directory.path().join("audit-outbox/archive");
    for (name, manifest) in [
        (
            "00000000000001-lost",
            json!({ "report": "lost", "due": fixture.control.now().minus_ms(1), "files": [{
                "name": "lost.pdf", "media": "application/pdf", "bytes": 1, "sha256": "00" }] }),
        ),
        ("00000000000002-torn", json!("no manifest")),
    ] {
        std::fs::create_dir_all(outbox.join(name)).unwrap();
        std::fs::write(
            outbox.join(name).join("delivery.json"),
            json!({ "version": 1, "data": manifest }).to_string(),
        )
        .unwrap();
    }
    let got: Arc<Mutex<Vec<Delivered>>> = Arc::default();
    let archive = Arc::new(Archive {
        takes: Arc::new(AtomicBool::new(true)),
        got: Arc::clone(&got),
    });
    let control = &fixture.control;
    control.audit_log.start_reports(vec![plan], vec![archive]);
    let status = wait::for_some("the new one arrived", WAIT_LIMIT, async || {
        let status = control.audit_log.status(&fixture.ada).await.unwrap();
        let delivery = status.deliveries.into_iter().next()?;
        (delivery.last.is_some() && delivery.waiting == 0).then_some(delivery)
    })
    .await;
    assert_eq!((status.set_aside, status.error), (2, None));
    assert_eq!(got.lock().unwrap().len(), 3);
    let aside = made(&fixture, "audit_report_set_aside").await;
    assert_eq!(aside.len(), 2);
    let lost = aside
        .iter()
        .find(|entry| entry.sent["report"] == "lost")
        .unwrap();
    assert_eq!(lost.outcome, Some(Outcome::Failed));
    assert!(lost.text.contains("lost.pdf was lost"), "{}", lost.text);
    for name in ["00000000000001-lost", "00000000000002-torn"] {
        assert!(outbox.join(".aside").join(name).is_dir(), "{name} is kept");
        assert!(!outbox.join(name).exists());
    }
    let recorded = control.monitor.issues(&fixture.ada);
    let recorded: Vec<&str> = recorded
        .iter()
        .map(|(_, issue)| issue.code.as_str())
        .collect();
    assert!(recorded.contains(&"audit-report-fails"), "{recorded:?}");
}

/// A recipient that rejects the files of one report.
struct SelectiveRecipient;

impl ReportRecipient for SelectiveRecipient {
    fn name(&self) -> &str {
        "archive"
    }

    fn deliver<'a>(&'a self, file: &'a ReportFile) -> BoxFuture<'a, Result<(), String>> {
        Box::pin(async move {
            match file.report.as_str() {
                "large" => Err("it answers 413".to_owned()),
                _ => Ok(()),
            }
        })
    }
}

#[tokio::test]
async fn rejected_report_does_not_block_later_ones() {
    let fixture = Fixture::small().await;
    let plan = plan(&fixture, 1).await;
    let own = fixture
        .directory
        .path()
        .join("audit-outbox/archive/00000000000001-large");
    std::fs::create_dir_all(&own).unwrap();
    let file = b"x";
    std::fs::write(own.join("large.pdf"), file).unwrap();
    let manifest = json!({ "report": "large", "due": fixture.control.now().minus_ms(1), "files": [{
        "name": "large.pdf", "media": "application/pdf", "bytes": 1,
        "sha256": "2d711642b726b04401627ca9fbac32f5c8530fb1903cc4db02258717921a4881" }] });
    std::fs::write(
        own.join("delivery.json"),
        json!({ "version": 1, "data": manifest }).to_string(),
    )
    .unwrap();
    let control = &fixture.control;
    control
        .audit_log
        .start_reports(vec![plan], vec![Arc::new(SelectiveRecipient)]);
    let status = wait::for_some("the later one arrived", WAIT_LIMIT, async || {
        let status = control.audit_log.status(&fixture.ada).await.unwrap();
        let delivery = status.deliveries.into_iter().next()?;
        (delivery.last.is_some() && delivery.error.is_some()).then_some(delivery)
    })
    .await;
    assert_eq!((status.waiting, status.set_aside), (1, 0));
    assert!(status.error.unwrap().contains("413"));
    assert!(own.is_dir(), "it is tried again");
}

/// It limits the size of the log's file.
mod sqlite {
    use super::*;

    #[tokio::test]
    async fn report_is_withheld_when_audit_entry_fails() {
        let fixture = Fixture::small().await;
        // A signed checkpoint exists; only the space for a new entry is missing.
        let operator = fixture.control.access.command_line_operator();
        fixture.control.audit_log.sign(&operator).await.unwrap();
        crate::audit_failures::fill_up(&fixture).await;
        let everything = Filter::default();
        for format in Format::ALL {
            let refused = fixture
                .control
                .audit_log
                .export(&fixture.ada, format, &everything, None)
                .await;
            assert!(
                matches!(refused, Err(ControlError::AuditUnavailable { .. })),
                "{refused:?}"
            );
        }
    }
}
