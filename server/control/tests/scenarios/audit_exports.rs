//! Exports for auditors: bundles, parts, lines and tables, and inclusion proofs.

use quorate_audit_verify::{table, tlog_proof::TlogProof};
use quorate_control::{ControlError, Format};
use quorate_model::{
    AccessRole, ClusterSelector, Grant,
    audit::{EntryKind, Filter, Outcome},
};

use crate::{
    audit_signed::{bundle, bytes, export, keys, made, with_entries},
    fixture::{CLUSTER, Fixture, granted, person, promote},
};

#[tokio::test]
async fn bundle_is_complete_signed_deterministic_and_audited() {
    let fixture = with_entries(300).await;
    let mut first = made(&fixture, Format::Bundle, &Filter::default(), None).await;
    let size = first.size;
    let sha256 = first.sha256;
    let bytes = bytes(&mut first);
    let keys = keys(&fixture.control).await;
    let report = bundle(&bytes, &keys);
    assert!(report.holds(), "{report}");
    assert_eq!((report.size, report.shown, report.hidden), (301, 301, 0));

    let recorded = fixture.entries().await.pop().unwrap();
    assert_eq!(
        (recorded.action.as_str(), recorded.kind),
        ("audit_exported", EntryKind::Access)
    );
    let hex: String = sha256.iter().map(|byte| format!("{byte:02x}")).collect();
    assert_eq!(recorded.sent["sha256"], hex);
    assert_eq!(recorded.sent["entries"], 301);

    // The log has grown by the entry about the export; up to the same checkpoint the export is
    // identical.
    let again = export(&fixture, Format::Bundle, &Filter::default(), Some(size)).await;
    assert_eq!(again, bytes);
    let everything = Filter::default();
    let none = fixture
        .control
        .audit_log
        .export(&fixture.ada, Format::Csv, &everything, Some(7));
    assert!(matches!(none.await, Err(ControlError::NotFound { .. })));
    let left: Vec<_> = std::fs::read_dir(fixture.directory.path())
        .unwrap()
        .collect();
    assert!(!left.iter().any(|entry| {
        entry
            .as_ref()
            .unwrap()
            .file_name()
            .to_string_lossy()
            .contains("export")
    }));
}

#[tokio::test]
async fn partial_bundle_has_only_hashes_of_other_entries() {
    let fixture = with_entries(20).await;
    fixture.done(&promote("n4")).await;
    let filter = Filter {
        cluster: Some(CLUSTER.to_owned()),
        ..Filter::default()
    };
    let bytes = export(&fixture, Format::Bundle, &filter, None).await;
    let report = bundle(&bytes, &keys(&fixture.control).await);
    assert!(report.holds(), "{report}");
    assert_eq!((report.shown, report.hidden), (2, 21));
    assert!(
        !bytes.windows(7).any(|window| window == b"refused"),
        "others' entries are not included"
    );
    let lines = export(&fixture, Format::Jsonl, &filter, None).await;
    assert_eq!(lines.iter().filter(|byte| **byte == b'\n').count(), 2);

    // A reader of one cluster's entries can export these, and no others.
    let grant = Grant {
        role: AccessRole::Auditor,
        selector: ClusterSelector::new(&[CLUSTER], &[]),
    };
    let dan = granted("dan", vec![grant]);
    let control = &fixture.control;
    assert!(
        control
            .audit_log
            .export(&dan, Format::Bundle, &filter, None)
            .await
            .is_ok()
    );
    let all = control
        .audit_log
        .export(&dan, Format::Bundle, &Filter::default(), None)
        .await;
    assert!(matches!(all, Err(ControlError::NotAllowed { .. })));
}

#[tokio::test]
async fn json_lines_are_exact_and_csv_has_no_formulas() {
    let fixture = with_entries(5).await;
    let filter = Filter {
        kinds: vec![EntryKind::Refusal],
        ..Filter::default()
    };
    let lines = String::from_utf8(export(&fixture, Format::Jsonl, &filter, None).await).unwrap();
    for line in lines.lines() {
        let entry: quorate_model::audit::Entry = serde_json::from_str(line).unwrap();
        let (_, stored) = fixture
            .control
            .audit_log
            .entry(&fixture.ada, entry.seq)
            .await
            .unwrap();
        assert_eq!(line, stored);
    }
    let csv = String::from_utf8(export(&fixture, Format::Csv, &filter, None).await).unwrap();
    assert!(csv.starts_with(table::HEADER));
    assert_eq!(csv.lines().count(), 6);
    assert!(csv.contains(",'=1+1 refused,"));
    assert!(!csv.contains(",=1+1"));
}

#[tokio::test]
async fn every_entry_has_its_proof() {
    let fixture = with_entries(520).await;
    let keys = keys(&fixture.control).await;
    for seq in [1, 2, 255, 256, 257, 511, 512, 513, 520, 521] {
        let (proof, entry) = fixture
            .control
            .audit_log
            .proof(&fixture.ada, seq)
            .await
            .unwrap();
        let read = TlogProof::parse(&proof).unwrap();
        assert_eq!(read.index + 1, seq);
        assert_eq!(read.check(&entry, &keys).unwrap().len(), 1);
        assert!(read.check(b"something else", &keys).is_err());
    }
    let none = fixture.control.audit_log.proof(&fixture.ada, 99_999).await;
    assert!(matches!(none, Err(ControlError::NotFound { .. })));
    let eve = person("eve", AccessRole::Viewer);
    let refused = fixture.control.audit_log.proof(&eve, 1).await;
    assert!(matches!(refused, Err(ControlError::NotAllowed { .. })));
}

#[tokio::test]
async fn filtered_export_contains_complete_rows() {
    let fixture = Fixture::small().await;
    fixture.done(&promote("n4")).await;
    assert!(fixture.ask(&fixture.ada, &promote("n4")).await.is_err());
    let changes = vec![EntryKind::Intent];
    for (kinds, outcome, expected) in [
        (
            changes.clone(),
            Some(Outcome::Succeeded),
            vec!["intent", "outcome"],
        ),
        (changes.clone(), None, vec!["intent", "outcome"]),
        (changes, Some(Outcome::Failed), vec![]),
        (
            vec![EntryKind::Refusal],
            Some(Outcome::Refused),
            vec!["refusal"],
        ),
    ] {
        let filter = Filter {
            kinds,
            outcome,
            ..Filter::default()
        };
        let listed = fixture
            .control
            .audit_log
            .rows(&fixture.ada, &filter, None, 10)
            .await
            .unwrap()
            .items
            .len();
        assert_eq!(listed == 0, expected.is_empty(), "{filter:?}");
        let text = export(&fixture, Format::Jsonl, &filter, None).await;
        let text = String::from_utf8(text).unwrap();
        let found: Vec<&str> = ["intent", "outcome", "refusal", "access", "console"]
            .into_iter()
            .filter(|kind| text.contains(&format!("\"kind\":\"{kind}\"")))
            .collect();
        assert_eq!(found, expected, "{filter:?} {text}");
    }
}
