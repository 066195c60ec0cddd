//! The audit log: gapless, append-only, and readable with permission only.

use std::{os::unix::fs::PermissionsExt as _, path::Path};

use quorate_control::{Control, ControlError};
use quorate_database::{query, query_as};
use quorate_model::{
    AccessRole, ClusterSelector, Grant,
    audit::{AuditAction, Entry, EntryKind, Filter, Outcome},
};
use quorate_test_base::{
    stored::{Part, literal},
    wait,
};

use crate::fixture::{CLUSTER, Fixture, WAIT_LIMIT, granted, person, promote, source};

#[tokio::test]
async fn entry_numbers_are_gapless_with_concurrent_writers() {
    let fixture = Fixture::small().await;
    let second_process = Control::offline(fixture.directory.path().to_owned())
        .await
        .unwrap();
    let writers = (0..64).map(|number| {
        let control = if number % 8 == 0 {
            second_process.clone()
        } else {
            fixture.control.clone()
        };
        tokio::spawn(async move {
            for round in 0..4 {
                let peer = source(&format!("10.1.{number}.{round}"));
                control
                    .access
                    .record_refusal(AuditAction::CrossSite, "Refused.", &peer)
                    .await
                    .unwrap();
            }
        })
    });
    for writer in writers.collect::<Vec<_>>() {
        writer.await.unwrap();
    }
    let entries = fixture.entries().await;
    assert!(entries.len() >= 256);
    assert_gapless(&entries);
    assert_eq!(
        fixture.control.audit_log.size(&fixture.ada).await.unwrap(),
        u64::try_from(entries.len()).unwrap()
    );
    assert!(entries.is_sorted_by_key(|entry| entry.seq));
}

/// AU-9: the log's writer can insert and read, and nothing else.
#[tokio::test]
async fn entries_are_append_only() {
    let fixture = Fixture::small().await;
    let (row, bytes) = fixture
        .control
        .audit_log
        .entry(&fixture.ada, 1)
        .await
        .unwrap();
    let mut raw = Part::AuditLog.connect(fixture.directory.path()).await;
    let zero = literal(&[0]);
    let into = "INTO entries (seq, bytes, time, kind, action, actor, actor_name)";
    let values = |seq: u64| format!("{into} VALUES ({seq}, {zero}, 0, 'intent', '', '', '')");
    let mut attacks = vec![
        format!("UPDATE entries SET bytes = {zero} WHERE seq = 1"),
        "UPDATE entries SET seq = 77 WHERE seq = 1".to_owned(),
        "DELETE FROM entries".to_owned(),
        format!("INSERT {}", values(99)),
        format!(
            "INSERT {} ON CONFLICT (seq) DO UPDATE SET bytes = excluded.bytes",
            values(1)
        ),
    ];
    attacks.push(if quorate_test_base::postgres::is_selected() {
        "TRUNCATE entries".to_owned()
    } else {
        format!("INSERT OR REPLACE {}", values(1))
    });
    for attack in attacks {
        let refusal = query(sqlx::AssertSqlSafe(attack.clone()))
            .execute(&mut raw)
            .await
            .expect_err(&attack)
            .to_string();
        assert!(refusal.contains("audit entries"), "{attack}: {refusal}");
    }
    let (same_row, same_bytes) = fixture
        .control
        .audit_log
        .entry(&fixture.ada, 1)
        .await
        .unwrap();
    assert_eq!((row, &bytes), (same_row, &same_bytes));
}

#[tokio::test]
async fn entries_have_unique_ids_and_outcomes_have_durations() {
    let fixture = Fixture::small().await;
    fixture.done(&promote("n4")).await;
    let entries = fixture.entries().await;
    let ids: std::collections::BTreeSet<_> = entries.iter().map(|entry| entry.id.clone()).collect();
    assert_eq!(ids.len(), entries.len());
    for entry in &entries {
        let id = uuid::Uuid::parse_str(entry.id.as_deref().unwrap()).unwrap();
        assert_eq!(id.get_version_num(), 7);
        let (seconds, nanos) = id.get_timestamp().unwrap().to_unix();
        let millis = i64::try_from(seconds * 1_000 + u64::from(nanos / 1_000_000)).unwrap();
        assert_eq!(millis, entry.time.unix_ms(), "the id begins with the time");
        assert_eq!(entry.schema, Some(1));
        let outcome = entry.kind == EntryKind::Outcome;
        assert_eq!(entry.took_ms.is_some(), outcome, "{}", entry.text);
    }
    let of = |kind| entries.iter().find(|entry| entry.kind == kind).unwrap();
    let intent = of(EntryKind::Intent);
    let outcome = of(EntryKind::Outcome);
    let apart = outcome.running_ms.unwrap() - intent.running_ms.unwrap();
    assert_eq!(outcome.took_ms, Some(apart));
}

#[tokio::test]
async fn startup_entry_reports_configuration_changes() {
    let fixture = Fixture::small().await;
    let (directory, cluster) = fixture.stop().await;
    for (version, another) in [("aa", false), ("aa", false), ("bb", true), ("bb", false)] {
        let control = wait::for_some(
            "the former console let go of its files",
            WAIT_LIMIT,
            async || {
                let mut settings = crate::fixture::settings(directory.path(), &cluster);
                settings.configuration = Some(version.to_owned());
                Control::start(settings).await.ok()
            },
        )
        .await;
        let operator = control.access.command_line_operator();
        let filter = Filter {
            kinds: vec![EntryKind::Console],
            ..Filter::default()
        };
        let all = control
            .audit_log
            .entries(&operator, &filter, 0, 100)
            .await
            .unwrap()
            .items;
        let started = all.iter().rfind(|entry| entry.action == "started").unwrap();
        assert_eq!(started.seen["configuration"], version);
        let says = started.text.contains("Its configuration has changed");
        assert_eq!(says, another, "{}", started.text);
        control.stop().await;
        drop(control);
    }
}

#[tokio::test]
async fn returns_entries_exactly_as_stored() {
    let fixture = Fixture::small().await;
    fixture.done(&promote("n4")).await;
    let mut raw = Part::AuditLog.connect(fixture.directory.path()).await;
    let stored: Vec<(i64, Vec<u8>)> = query_as("SELECT seq, bytes FROM entries ORDER BY seq")
        .fetch_all(&mut raw)
        .await
        .unwrap();
    let listed = fixture.entries().await;
    let people = quorate_control::audit_people(fixture.directory.path()).await;
    let people = people.unwrap();
    assert_eq!(stored.len(), listed.len());
    for ((seq, bytes), entry) in stored.iter().zip(&listed) {
        let (_, text) = fixture
            .control
            .audit_log
            .entry(&fixture.ada, u64::try_from(*seq).unwrap())
            .await
            .unwrap();
        assert_eq!(text.as_bytes(), bytes);
        let mut read = serde_json::from_slice::<Entry>(bytes).unwrap();
        people.open(&mut read);
        assert_eq!(&read, entry);
    }
}

#[tokio::test]
async fn text_filter_finds_person_cluster_member_and_summary() {
    let fixture = Fixture::small().await;
    let change = fixture.done(&promote("n4")).await;
    let cluster = change.cluster.as_str().to_uppercase();
    for (text, expected) in [
        ("Ada", 1),
        (cluster.as_str(), 1),
        ("n4", 1),
        ("promote n", 1),
        ("n5", 0),
        ("%", 0),
    ] {
        let filter = Filter {
            text: Some(text.to_owned()),
            change: Some(change.id.0.clone()),
            ..Filter::default()
        };
        let rows = fixture
            .control
            .audit_log
            .rows(&fixture.ada, &filter, None, 10);
        assert_eq!(rows.await.unwrap().items.len(), expected, "{text}");
    }
}

#[tokio::test]
async fn search_in_steps_finds_each_row_once() {
    let fixture = Fixture::small().await;
    for number in 0..12 {
        let text = ["A needle.", "A needle.", "Hay."][number % 3];
        let peer = source(&format!("10.1.{number}.1"));
        let access = &fixture.control.access;
        let recorded = access.record_refusal(AuditAction::CrossSite, text, &peer);
        recorded.await.unwrap();
    }
    let log = &fixture.control.audit_log;
    let filter = Filter {
        text: Some("needle".to_owned()),
        ..Filter::default()
    };
    let all = log.rows(&fixture.ada, &filter, None, 50).await.unwrap();
    assert_eq!(all.items.len(), 8);

    // With a limit of one, a step also ends because its page is full.
    for (step, limit) in [(1, 50), (2, 50), (5, 50), (5, 1)] {
        let (mut found, mut before, mut pauses) = (Vec::new(), None, 0);
        loop {
            let searched = log.search(&fixture.ada, &filter, before, step, limit);
            let (page, paused) = searched.await.unwrap();
            assert!(page.items.len() <= usize::try_from(step).unwrap());
            found.extend(page.items);
            before = match (page.next, paused) {
                (None, None) => break,
                (Some(next), None) => Some(next.parse::<u64>().unwrap()),
                (next, Some(paused)) => {
                    assert_eq!((next, paused.remaining), (None, paused.before - 1));
                    pauses += 1;
                    Some(paused.before)
                }
            };
        }
        assert_eq!(found, all.items, "{step} {limit}");
        assert!(limit == 1 || pauses >= 2, "{step}: {pauses}");
    }
}

#[tokio::test]
async fn rows_join_intent_and_outcome_and_can_be_filtered() {
    let fixture = Fixture::small().await;
    let change = fixture.done(&promote("n4")).await;
    let filter = Filter {
        change: Some(change.id.0.clone()),
        ..Filter::default()
    };
    let page = fixture
        .control
        .audit_log
        .rows(&fixture.ada, &filter, None, 10)
        .await
        .unwrap();
    assert_eq!(page.items.len(), 1);
    assert_eq!(page.items[0].entry.kind, EntryKind::Intent);
    let outcome = page.items[0].outcome.as_ref().unwrap();
    assert_eq!(outcome.outcome, Some(Outcome::Succeeded));

    let (row, _) = fixture
        .control
        .audit_log
        .entry(&fixture.ada, outcome.seq)
        .await
        .unwrap();
    assert_eq!(
        row.entry.seq, page.items[0].entry.seq,
        "an outcome's page shows its intent"
    );

    for (filter, expected) in [
        (
            Filter {
                outcome: Some(Outcome::Succeeded),
                ..filter.clone()
            },
            1,
        ),
        (
            Filter {
                outcome: Some(Outcome::Failed),
                ..filter.clone()
            },
            0,
        ),
        (
            Filter {
                actor: Some("ada".to_owned()),
                ..filter.clone()
            },
            1,
        ),
        (
            Filter {
                actor: Some("bob".to_owned()),
                ..filter.clone()
            },
            0,
        ),
        (
            Filter {
                cluster: Some("green".to_owned()),
                ..Filter::default()
            },
            0,
        ),
        (
            Filter {
                kinds: vec![EntryKind::Refusal],
                ..Filter::default()
            },
            0,
        ),
        (
            Filter {
                kinds: vec![EntryKind::Outcome],
                ..Filter::default()
            },
            1,
        ),
    ] {
        let page = fixture
            .control
            .audit_log
            .rows(&fixture.ada, &filter, None, 10)
            .await
            .unwrap();
        assert_eq!(page.items.len(), expected, "{filter:?}");
    }
    let first = fixture
        .control
        .audit_log
        .rows(&fixture.ada, &Filter::default(), None, 1)
        .await
        .unwrap();
    let before = first.next.unwrap().parse().unwrap();
    let second = fixture
        .control
        .audit_log
        .rows(&fixture.ada, &Filter::default(), Some(before), 1)
        .await
        .unwrap();
    assert!(second.items[0].entry.seq < first.items[0].entry.seq);
}

#[tokio::test]
async fn reading_the_log_requires_permission() {
    let fixture = Fixture::small().await;
    let everything = Filter::default();
    for operator in [
        person("eve", AccessRole::Viewer),
        person("bob", AccessRole::Operator),
    ] {
        let read = fixture
            .control
            .audit_log
            .entries(&operator, &everything, 0, 10)
            .await;
        assert!(matches!(read, Err(ControlError::NotAllowed { .. })));
        assert!(fixture.control.audit_log.size(&operator).await.is_err());
    }
    let auditor = person("cyd", AccessRole::Auditor);
    assert!(
        fixture
            .control
            .audit_log
            .entries(&auditor, &everything, 0, 10)
            .await
            .is_ok()
    );
    let grant = Grant {
        role: AccessRole::Auditor,
        selector: ClusterSelector::new(&[CLUSTER], &[]),
    };
    let of_one = granted("dan", vec![grant]);
    assert!(
        fixture
            .control
            .audit_log
            .entries(&of_one, &everything, 0, 10)
            .await
            .is_err()
    );
    let only = Filter {
        cluster: Some(CLUSTER.to_owned()),
        ..Filter::default()
    };
    assert!(
        fixture
            .control
            .audit_log
            .entries(&of_one, &only, 0, 10)
            .await
            .is_ok()
    );
}

/// ASVS 16.4.1: untrusted text must not control lines or terminals.
#[tokio::test]
async fn untrusted_text_is_truncated_and_escaped() {
    let fixture = Fixture::small().await;
    let mut peer = source("10.0.0.66");
    peer.user_agent = Some(format!("\u{1b}[2J{}", "a".repeat(5_000)));
    let text = format!("line\nfeed \u{202e}gnp.exe {}", "b".repeat(9_000));
    fixture
        .control
        .access
        .record_refusal(AuditAction::CrossSite, &text, &peer)
        .await
        .unwrap();
    let entry = fixture.entries().await.pop().unwrap();
    assert!(!entry.text.contains('\n') && !entry.text.contains('\u{202e}'));
    assert!(entry.text.chars().count() < 2_100);
    assert!(entry.source.user_agent.unwrap().chars().count() < 300);
}

pub fn assert_gapless(entries: &[Entry]) {
    for (expected, entry) in (1..).zip(entries) {
        assert_eq!(entry.seq, expected);
    }
}

/// It counts SQLite's files.
mod sqlite {
    use super::*;

    #[tokio::test]
    async fn data_files_are_readable_by_owner_only() {
        let directory = tempfile::tempdir().unwrap();
        let data = directory.path().join("data");
        let control = Control::offline(data.clone()).await.unwrap();
        control.ready().await.unwrap();
        let mode = |path: &Path| std::fs::metadata(path).unwrap().permissions().mode() & 0o777;
        assert_eq!(mode(&data), 0o700);
        let files: Vec<_> = std::fs::read_dir(&data)
            .unwrap()
            .map(|entry| entry.unwrap().path())
            .collect();
        assert!(files.len() >= 4, "{files:?}");
        for file in files.iter().filter(|file| file.is_file()) {
            assert_eq!(mode(file), 0o600, "{file:?}");
        }
    }
}
