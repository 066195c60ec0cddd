use quorate_model::{AccessRole, Kind, RestoreFailure, RestoreLevel, RestoreTest};

use super::*;
use crate::{
    api::snapshots::RestoreTestRow,
    rendered::{at, html},
    sample,
};

fn snapshot(id: &str, cluster: &str, seconds: u64, is_file: bool) -> SnapshotRow {
    SnapshotRow {
        id: id.to_owned(),
        cluster: cluster.into(),
        at: at(seconds),
        bytes: is_file.then_some(412_300_000),
        is_file,
        is_safety_copy: false,
        check: if is_file {
            SnapshotCheck::Verified
        } else {
            SnapshotCheck::InCluster
        },
        stored_in: Vec::new(),
        restore_state: RestoreState::Untested,
    }
}

fn page(access_role: AccessRole, snapshots: &[SnapshotRow]) -> String {
    let clusters = clusters(&["blue", "green"].map(sample::healthy));
    let overview = SnapshotOverview {
        snapshots: snapshots.to_vec(),
        page: snapshots.to_vec(),
        ..SnapshotOverview::default()
    };
    html(|| {
        provide_context(Some(sample::session(access_role)));
        lists(&clusters, &overview, None)
    })
}

#[test]
fn newest_snapshot_of_each_cluster_comes_first() {
    let snapshots = [
        snapshot("s-3", "blue", 30, true),
        snapshot("s-2", "green", 20, false),
        snapshot("s-1", "blue", 10, true),
    ];
    let html = page(AccessRole::Admin, &snapshots);
    let (newest, older) = html.rsplit_once("id=\"older\"").unwrap_or_default();
    for expected in ["412 MB", words::VERIFIED, words::NOT_VERIFIED] {
        assert!(newest.contains(expected), "{expected}: {newest}");
    }
    assert!(newest.contains("/q/snapshots/s-3/content") && !newest.contains("s-1"));
    assert!(older.contains("/q/snapshots/s-1/content") && !older.contains("s-3"));
    assert!(newest.contains("/q/clusters/blue/recovery?from_snapshot=s-3"));
    assert!(older.contains("/q/clusters/blue/recovery?from_snapshot=s-1"));
    assert!(!html.contains("from_snapshot=s-2"), "the cluster keeps it");
    let clusters = clusters(&["blue", "green"].map(sample::healthy));
    let overview = SnapshotOverview {
        snapshots: snapshots.to_vec(),
        ..SnapshotOverview::default()
    };
    assert_eq!(
        sentence(&clusters, &overview).0,
        "Both clusters have a snapshot."
    );
}

#[test]
fn link_to_next_page_keeps_the_cluster() {
    let clusters = clusters(&[sample::healthy("blue")]);
    let overview = SnapshotOverview {
        next: Some("s-1".to_owned()),
        ..SnapshotOverview::default()
    };
    let html = html(|| lists(&clusters, &overview, Some("blue".to_owned())));
    let link = "/q/snapshots?cluster=blue&amp;after=s-1#older";
    assert!(html.contains(link), "{html}");
}

#[test]
fn schedules_show_next_run_and_pause_button() {
    let clusters = clusters(&[sample::healthy("blue")]);
    let cluster = quorate_model::ScheduledCluster {
        name: "blue".into(),
        error: Some("no leader".to_owned()),
        to_delete: vec!["s-1".to_owned(), "s-2".to_owned()],
    };
    let schedule = quorate_model::ScheduleStatus {
        name: "every-6h".to_owned(),
        cron: "0 */6 * * *".to_owned(),
        time_zone: "UTC".to_owned(),
        jitter_ms: 0,
        tags: Vec::new(),
        clusters: vec![cluster],
        storage: vec!["backups".to_owned()],
        encrypted: true,
        keep: None,
        alert_after_ms: None,
        restore_test_within_ms: None,
        paused: false,
        next: Some(at(60)),
    };
    let overview = SnapshotOverview {
        snapshots: vec![snapshot("s-3", "blue", 30, true)],
        schedules: vec![schedule],
        ..SnapshotOverview::default()
    };
    let page = |access_role| {
        html(|| {
            provide_context(Some(sample::session(access_role)));
            lists(&clusters, &overview, None)
        })
    };
    let html = page(AccessRole::Operator);
    for expected in [
        "backups, encrypted",
        "blue: no leader",
        "2 old snapshots",
        words::PAUSE,
        "/q/snapshots/schedules/every-6h",
    ] {
        assert!(html.contains(expected), "{expected}: {html}");
    }
    assert!(!page(AccessRole::Viewer).contains("<form"));
}

#[test]
fn page_shows_missing_roles_once() {
    let html = page(AccessRole::Viewer, &[snapshot("s-1", "blue", 10, true)]);
    let missing = "Download: needs admin · Take now: needs operator";
    assert_eq!(html.matches(missing).count(), 1, "{html}");
    assert!(!html.contains("/q/snapshots/"), "{html}");
    assert!(!html.contains("from_snapshot"), "{html}");
    assert!(html.contains("/q/clusters/blue/recovery"), "{html}");
}

#[test]
fn page_without_snapshots_shows_how_to_take_one() {
    let html = page(AccessRole::Operator, &[]);
    assert!(html.contains("quorate ctl snapshot"), "{html}");
    assert_eq!(html.matches(words::NEVER).count(), 2, "{html}");
}

/// A test that has proved `level`, or has failed.
fn tested(
    name: &str,
    kind: Kind,
    level: Option<RestoreLevel>,
    seconds: u64,
) -> Option<RestoreTestRow> {
    let test = RestoreTest {
        cluster: name.into(),
        snapshot: Some("s-1".to_owned()),
        snapshot_at: Some(at(0)),
        at: at(seconds),
        passed: level.is_some(),
        level,
        failure: level.is_none().then_some(RestoreFailure::Damaged),
        text: format!("About {name}."),
        program: None,
        keys: Some(48_210),
        revision: None,
        is_isolated: true,
        duration_ms: 3_200,
    };
    let cluster = ClusterSummary {
        kind,
        ..sample::healthy(name)
    };
    RestoreTestRow::of(&cluster, Some(&test))
}

#[test]
fn snapshot_that_only_loads_is_not_called_restorable() {
    let names = ["keys", "sealed", "broken"];
    let clusters = clusters(&names.map(sample::healthy));
    let tests = [
        tested("keys", Kind::Etcd, Some(RestoreLevel::Loads), 30),
        tested("sealed", Kind::Openbao, Some(RestoreLevel::Loads), 20),
        tested("broken", Kind::Etcd, None, 10),
    ];
    let overview = SnapshotOverview {
        snapshots: names.map(|name| snapshot("s-1", name, 0, true)).to_vec(),
        restore_tests: tests.into_iter().flatten().collect(),
        ..SnapshotOverview::default()
    };
    let (statement, rest) = sentence(&clusters, &overview);
    assert_eq!(statement, "1 of 3 clusters can be restored.");
    assert_eq!(rest, "Test failed: broken. Passed without keys: sealed.");

    let page = |only: Option<&str>| html(|| lists(&clusters, &overview, only.map(str::to_owned)));
    assert!(
        page(None).contains("About broken."),
        "a failure comes first"
    );
    let sealed = page(Some("sealed"));
    for expected in ["Decrypts", "not proved", "48,210 keys"] {
        assert!(sealed.contains(expected), "{expected}: {sealed}");
    }
    assert!(!page(Some("keys")).contains("Decrypts"));
}

#[test]
fn safety_copy_is_labelled() {
    let mut snapshots = [
        snapshot("s-2", "blue", 20, true),
        snapshot("s-1", "blue", 10, true),
    ];
    snapshots[0].is_safety_copy = true;
    let html = page(AccessRole::Admin, &snapshots);
    assert_eq!(html.matches(words::SAFETY_COPY).count(), 1, "{html}");
}

#[test]
fn row_shows_only_the_test_of_its_own_snapshot() {
    let clusters = clusters(&[sample::healthy("blue")]);
    let table = |id: &str| {
        let test = tested("blue", Kind::Etcd, Some(RestoreLevel::Loads), 30);
        let overview = SnapshotOverview {
            snapshots: vec![snapshot(id, "blue", 20, true)],
            restore_tests: Vec::from_iter(test),
            ..SnapshotOverview::default()
        };
        html(|| newest_table(&clusters, &overview))
    };
    assert!(table("s-1").contains(words::PASSED));
    let other = table("s-2");
    assert!(!other.contains(words::PASSED), "{other}");
    assert!(other.contains(words::NOT_TESTED), "{other}");
}

#[test]
fn loss_names_its_place_and_is_red_only_if_nothing_is_left() {
    let mut row = snapshot("s-1", "blue", 10, false);
    row.check = SnapshotCheck::FileLost;
    row.stored_in = vec!["backups".to_owned()];
    let label = loss_tag(Some(&row));
    assert!(matches!(label.tone, Tone::Warn));
    assert_eq!(label.text, words::FILE_LOST);
    row.stored_in.clear();
    assert!(matches!(loss_tag(Some(&row)).tone, Tone::Bad));

    let mut clusters = clusters(&[sample::healthy("blue")]);
    clusters[0].issue = Some(IssueCode::SnapshotLost);
    let overview = SnapshotOverview::default();
    assert_eq!(sentence(&clusters, &overview).0, words::NO_SNAPSHOT_LEFT);
    let html = html(|| newest_table(&clusters, &overview));
    assert!(
        html.contains(words::NONE_LEFT) && !html.contains("tone-warn"),
        "{html}"
    );
}
