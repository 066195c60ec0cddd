//! The audit list's HTML.

use quorate_model::{
    ChangeId, Source,
    audit::{
        CopyStatus, DeliveryStatus, Entry, EntryKind, LogStatus, Outcome, ReportStatus, Row,
        SearchPosition,
    },
};
use serde_json::Value;

use super::{export_menu, page, query::AuditQuery};
use crate::{
    api::audit::{AuditEntry, AuditRows},
    pages::audit_entry::entry_details,
    rendered::{assert_contains, at, html, person},
    words::audit as words,
};

fn entry(seq: u64, kind: EntryKind, text: &str) -> Entry {
    Entry {
        seq,
        time: at(seq),
        kind,
        action: "promote".to_owned(),
        actor: person("admin"),
        source: Source::default(),
        cluster: Some("demo".into()),
        group: None,
        member: Some("node-4".into()),
        change: Some(ChangeId("0193-a".to_owned())),
        intent_seq: None,
        outcome: None,
        reason: Some("Third region goes live".to_owned()),
        ticket: Some("CHG-2294".to_owned()),
        text: text.to_owned(),
        seen: Value::Null,
        sent: Value::Null,
        received: Value::Null,
        origin: None,
        grants: Vec::new(),
        approvals: Vec::new(),
        running_ms: None,
        schema: None,
        writer: None,
        mapping_version: None,
        severity: None,
        category: None,
        id: None,
        took_ms: None,
        clock_synced: None,
        sealed: Vec::new(),
    }
}

fn answered(seq: u64, outcome: Outcome) -> Row {
    let intent = entry(seq, EntryKind::Intent, "Promote node-4");
    let later = Entry {
        intent_seq: Some(seq),
        outcome: Some(outcome),
        ..entry(seq + 4, EntryKind::Outcome, "node-4 is a voter")
    };
    Row {
        entry: intent,
        outcome: Some(later),
    }
}

fn signed() -> LogStatus {
    LogStatus {
        entries: 412,
        removed: 0,
        log: Some("quorate-audit/test".to_owned()),
        signed: 410,
        signed_at: Some(at(100)),
        checked_at: Some(at(0)),
        keys: vec!["quorate-audit/test+c74f20a3".to_owned()],
        copies: Vec::new(),
        reports: Vec::new(),
        deliveries: Vec::new(),
        trouble: None,
        to_acknowledge: false,
        incomplete_before: None,
    }
}

fn list(rows: Vec<Row>) -> String {
    let log = AuditRows {
        rows,
        next: Some("30".to_owned()),
        paused: None,
        size: 412,
        now: at(100),
        log_status: signed(),
        clusters: vec!["demo".to_owned()],
    };
    html(|| page(&AuditQuery::default(), &log))
}

#[test]
fn audit_row_has_intent_and_outcome() {
    let html = list(vec![answered(40, Outcome::Succeeded)]);
    insta::assert_snapshot!(html);
    assert!(html.contains(">Succeeded<"));
}

#[test]
fn shortened_log_shows_its_first_entry() {
    let mut now = signed();
    assert!(!words::signed(&now).contains("removed"));
    now.removed = 1_024;
    let expected = words::signed(&now);
    assert!(
        expected.contains("Entries 1 to 1,024 were removed"),
        "{expected}"
    );
}

#[test]
fn intent_without_outcome_is_marked() {
    let row = Row {
        entry: entry(40, EntryKind::Intent, "Promote node-4"),
        outcome: None,
    };
    assert!(list(vec![row]).contains(words::NO_OUTCOME_YET));
}

#[test]
fn unknown_outcome_is_not_shown_as_failed() {
    let html = list(vec![answered(40, Outcome::Unknown)]);
    assert!(html.contains(">Result unknown<"));
    assert!(!html.contains("tone-bad"));
}

#[test]
fn link_leads_to_older_entries() {
    assert!(list(vec![answered(40, Outcome::Failed)]).contains("href=\"/q/audit?before=30\""));
}

#[test]
fn empty_audit_list_offers_to_clear_filters() {
    let html = list(Vec::new());
    assert!(html.contains(words::EMPTY) && html.contains(words::CLEAR));
}

/// A step of a search that has paused at the entry `before`.
fn step(rows: Vec<Row>, before: u64) -> AuditRows {
    AuditRows {
        rows,
        next: None,
        paused: Some(SearchPosition {
            before,
            day: "2026-08-03".to_owned(),
            remaining: before - 1,
        }),
        size: 412,
        now: at(100),
        log_status: signed(),
        clusters: Vec::new(),
    }
}

#[test]
fn paused_search_does_not_claim_no_match() {
    let query = AuditQuery {
        text: Some("needle".to_owned()),
        ..AuditQuery::default()
    };
    let html = html(|| page(&query, &step(Vec::new(), 301)));
    let sentence = "Searched back to 2026-08-03: 0 found so far, 300 entries not searched yet.";
    assert_contains(&html, &[sentence, "/q/audit?q=needle&amp;step="]);
    assert!(!html.contains(words::EMPTY), "{html}");
}

#[test]
fn search_ends_when_the_page_is_full() {
    let rows = |count| vec![answered(40, Outcome::Succeeded); count];
    let mut found = step(rows(30), 300);
    found.append(step(rows(19), 200));
    assert!(found.paused.is_some() && found.next.is_none());
    found.append(step(rows(2), 100));
    assert_eq!(found.rows.len(), 51);
    assert_eq!((found.paused, found.next.as_deref()), (None, Some("100")));
}

#[test]
fn event_without_result_has_no_tag() {
    let row = Row {
        entry: entry(40, EntryKind::Console, "Quorate 1.2.0 started."),
        outcome: None,
    };
    assert!(!list(vec![row]).contains("class=\"tag"));
}

#[test]
fn audit_list_escapes_names_and_reasons() {
    let hostile = "<img src=x onerror=alert(1)>";
    let mut row = answered(40, Outcome::Refused);
    row.entry.actor.name = hostile.to_owned();
    row.entry.reason = Some(hostile.to_owned());
    row.entry.text = hostile.to_owned();
    row.entry.cluster = Some(hostile.into());
    let html = list(vec![row]);
    assert!(!html.contains("<img"));
    assert!(html.contains("/q/clusters/%3Cimg"));
}

/// The page's HTML with this status of the log.
fn shown(status: &LogStatus) -> String {
    let log = AuditRows {
        rows: Vec::new(),
        next: None,
        paused: None,
        size: 412,
        now: at(100),
        log_status: status.clone(),
        clusters: Vec::new(),
    };
    html(|| page(&AuditQuery::default(), &log))
}

#[test]
fn export_uses_the_filters_of_the_list() {
    let query = AuditQuery {
        cluster: Some("vault-eu".to_owned()),
        ..AuditQuery::default()
    };
    let html = html(|| export_menu("", &query));
    for expected in [
        "name=\"cluster\" value=\"vault-eu\"",
        "action=\"/audit/exports\"",
        "value=\"zip\"",
        "name=\"language\"",
    ] {
        assert!(html.contains(expected), "{expected}: {html}");
    }
}

#[test]
fn audit_page_shows_signatures_and_missing_copies() {
    let html = shown(&signed());
    assert!(html.contains("Signed up to entry 410"), "{html}");
    assert!(html.contains(words::NO_COPIES));
    assert!(!html.contains("role=\"alert\""));
}

#[test]
fn audit_page_shows_write_errors_and_lagging_copies() {
    let copy = CopyStatus {
        name: "file /mnt/audit".to_owned(),
        reaches: 300,
        at: Some(at(90)),
        behind: 110,
        alarm: true,
        error: None,
        handed_over: false,
    };
    let html = shown(&LogStatus {
        copies: vec![copy],
        trouble: Some("The disk with the audit log is full.".to_owned()),
        ..signed()
    });
    assert!(html.contains("role=\"alert\""));
    assert!(html.contains("The disk with the audit log is full."));
    let expected = "file /mnt/audit: 110 entries missing. Last entry: 300";
    assert!(html.contains(expected), "{html}");
    assert!(html.contains("audit-alarm"));
}

#[test]
fn doubted_log_links_to_acknowledgement() {
    let html = shown(&LogStatus {
        trouble: Some("The log ends at entry 20.".to_owned()),
        to_acknowledge: true,
        ..signed()
    });
    assert!(html.contains("href=\"/q/audit/acknowledge\""), "{html}");
    let html = shown(&LogStatus {
        incomplete_before: Some(31),
        ..signed()
    });
    assert!(
        html.contains("Entries before entry 31 are missing"),
        "{html}"
    );
    assert!(!shown(&signed()).contains("acknowledge"));
}

#[test]
fn audit_page_shows_undelivered_reports() {
    let copy = CopyStatus {
        name: "siem: syslog logs.example:6514".to_owned(),
        reaches: 410,
        at: Some(at(90)),
        behind: 0,
        alarm: false,
        error: None,
        handed_over: true,
    };
    let delivery = DeliveryStatus {
        to: "archive".to_owned(),
        waiting: 2,
        error: Some("it answers 500".to_owned()),
        ..DeliveryStatus::default()
    };
    let aside = DeliveryStatus {
        to: "board".to_owned(),
        set_aside: 1,
        ..DeliveryStatus::default()
    };
    let html = shown(&LogStatus {
        copies: vec![copy],
        deliveries: vec![delivery, aside],
        ..signed()
    });
    for expected in [
        "everything sent (entry 410, 2026-11-21 14:01:30 UTC), delivery is not confirmed",
        "Reports to archive: failing (it answers 500), 2 reports waiting",
        "Reports to board: nothing to deliver. 1 report cannot be delivered",
    ] {
        assert!(html.contains(expected), "{expected}: {html}");
    }
    assert_eq!(html.matches("audit-alarm").count(), 2, "{html}");
}

#[test]
fn scheduled_reports_show_status_and_errors() {
    let report = |name: &str, error: Option<&str>| ReportStatus {
        name: name.to_owned(),
        next: at(86_400),
        last: Some(at(60)),
        file: Some(format!("{name}-2026-11-21.pdf")),
        error: error.map(str::to_owned),
    };
    let html = shown(&LogStatus {
        reports: vec![
            report("daily", None),
            report("board", Some("the folder is full")),
        ],
        ..signed()
    });
    for expected in [
        "Report daily: daily-2026-11-21.pdf is ready. Next report: 2026-11-22",
        "Report board: failing (the folder is full). Next report: 2026-11-22",
    ] {
        assert!(html.contains(expected), "{expected}: {html}");
    }
}

#[test]
fn entry_shows_id_duration_and_clock_status() {
    let mut row = answered(40, Outcome::Succeeded);
    if let Some(outcome) = &mut row.outcome {
        outcome.id = Some("0193-own".to_owned());
        outcome.took_ms = Some(4_100);
        outcome.clock_synced = Some(false);
    }
    let found = AuditEntry {
        row,
        stored: "{}".to_owned(),
    };
    let page = |seq: &'static str| html(|| entry_details(&found, seq));
    let outcome = page("44");
    for expected in ["0193-own", "4.1 s", words::clock(false)] {
        assert!(outcome.contains(expected), "{expected}: {outcome}");
    }
    // Missing fields are left out.
    let intent = page("40");
    for absent in [words::TOOK, words::CLOCK, words::ENTRY_ID] {
        let term = format!("<dt>{absent}</dt>");
        assert!(!intent.contains(&term), "{absent}: {intent}");
    }
}
