//! Results of restore tests: what is accepted and kept, and the issues that follow.

use quorate_control::{ControlError, Settings, SnapshotSchedule};
use quorate_model::{
    AccessRole, Action, IssueCode,
    IssueCode::{RestoreTestFailed, RestoreTestOverdue},
    RestoreFailure, RestoreLevel, RestoreTest, Timestamp,
    audit::Outcome,
};
use quorate_simulated::SimulatedCluster;

use crate::{
    fixture::{CLUSTER, Fixture, person},
    snapshots::{issue, schedule},
};

/// It claims that the snapshot is from 1970.
pub fn passed(snapshot: &str) -> RestoreTest {
    RestoreTest {
        cluster: CLUSTER.into(),
        snapshot: Some(snapshot.to_owned()),
        snapshot_at: Some(Timestamp::default()),
        at: Timestamp::default(),
        passed: true,
        level: Some(RestoreLevel::Loads),
        failure: None,
        text: "The snapshot loads.".to_owned(),
        program: Some("etcd 3.6.14".to_owned()),
        keys: Some(53),
        revision: Some(70),
        is_isolated: true,
        duration_ms: 3_200,
    }
}

fn damaged(snapshot: &str) -> RestoreTest {
    RestoreTest {
        passed: false,
        level: None,
        failure: Some(RestoreFailure::Damaged),
        text: "The checksum differs.".to_owned(),
        ..passed(snapshot)
    }
}

async fn report(fixture: &Fixture, test: RestoreTest) -> Result<RestoreTest, ControlError> {
    let timer = person("timer", AccessRole::Maintainer);
    let snapshots = &fixture.control.snapshots;
    snapshots.report_restore_test(&timer, CLUSTER, test).await
}

async fn listed(fixture: &Fixture) -> Vec<RestoreTest> {
    let snapshots = &fixture.control.snapshots;
    snapshots
        .restore_tests(&fixture.ada, CLUSTER)
        .await
        .unwrap()
}

async fn until_ended(fixture: &Fixture, code: IssueCode) {
    fixture
        .wait_for_view(|view| view.issue(code).is_none())
        .await;
}

/// Requires a test every 8 days.
fn require_tests(settings: &mut Settings) {
    settings.schedules = vec![SnapshotSchedule {
        storage: Vec::new(),
        restore_test_within_ms: Some(8 * 24 * 3_600_000),
        ..schedule("nightly", "")
    }];
}

#[tokio::test]
async fn failed_restore_test_is_issue_until_one_passes() {
    let fixture = Fixture::small().await;
    let first = fixture.done(&Action::Snapshot).await.snapshot.unwrap();
    let failed = report(&fixture, damaged(&first)).await.unwrap();
    let (directory, cluster) = fixture.stop().await;
    let fixture = Fixture::again(directory, cluster).await;
    fixture.settled().await;
    let issue = issue(&fixture, RestoreTestFailed).await;
    assert!(
        issue.text.ends_with("the snapshot is damaged."),
        "{issue:?}"
    );

    let step = issue.next_steps[1].action.clone().unwrap();
    let second = fixture.done(&step).await.snapshot.unwrap();
    let good = report(&fixture, passed(&second)).await.unwrap();
    until_ended(&fixture, RestoreTestFailed).await;
    let snapshots = fixture.snapshots().await;
    assert_eq!(good.snapshot_at, Some(snapshots[0].at));
    assert!(good.at >= snapshots[0].at, "{good:?}");
    let tests: Vec<_> = snapshots
        .into_iter()
        .map(|snapshot| snapshot.restore_test)
        .collect();
    assert_eq!(tests, [Some(good), Some(failed)]);

    let entries: Vec<_> = fixture
        .entries()
        .await
        .into_iter()
        .filter(|entry| entry.action == "restore_test")
        .collect();
    let outcomes: Vec<_> = entries.iter().map(|entry| entry.outcome).collect();
    assert_eq!(outcomes, [Some(Outcome::Failed), Some(Outcome::Succeeded)]);
    assert_eq!(entries[0].received["snapshot"], first);
    assert_eq!(entries[0].actor.name, "timer");
}

#[tokio::test]
async fn only_test_of_recent_snapshot_ends_overdue_issue() {
    let fixture = Fixture::with(SimulatedCluster::healthy(3, 1), require_tests).await;
    // Otherwise, a scheduled snapshot would run next to that of the test. Pausing also saves the state.
    let schedules = &fixture.control.schedules;
    let pause = || schedules.set_paused(&fixture.ada, "nightly", true, "");
    pause().await.unwrap();
    schedules.make_due_for_tests().await;
    pause().await.unwrap();
    let (directory, cluster) = fixture.stop().await;
    let fixture = Fixture::again_with(directory, cluster, require_tests).await;
    fixture.settled().await;

    report(&fixture, passed("from-1970")).await.unwrap();
    let view = fixture.control.monitor.view(&fixture.ada, CLUSTER).await;
    let issue = view.unwrap().issue(RestoreTestOverdue).cloned().unwrap();
    assert!(issue.text.contains("for 31 d"), "{issue:?}");
    let step = issue.next_steps[0].action.clone().unwrap();
    let recent = fixture.done(&step).await.snapshot.unwrap();
    report(&fixture, passed(&recent)).await.unwrap();
    until_ended(&fixture, RestoreTestOverdue).await;
}

#[tokio::test]
async fn rejects_contradictions_and_unsafe_texts() {
    let fixture = Fixture::small().await;
    let edits: [fn(&mut RestoreTest); 10] = [
        |report| report.cluster = "green".into(),
        |report| report.passed = false,
        |report| report.failure = Some(RestoreFailure::WrongKey),
        |report| report.level = None,
        |report| report.snapshot = None,
        |report| report.snapshot_at = Timestamp::parse("2999-01-01T00:00:00Z"),
        |report| report.text.clear(),
        |report| report.text = "x".repeat(2_001),
        |report| report.program = Some("etcd\u{202e}".to_owned()),
        |report| report.snapshot = Some("a\nb".to_owned()),
    ];
    for edit in edits {
        let mut test = passed("s-1");
        edit(&mut test);
        let answer = report(&fixture, test.clone()).await;
        assert!(
            answer.is_err_and(|error| error.problem().code == "invalid"),
            "{test:?}"
        );
    }
    assert_eq!(listed(&fixture).await, []);
}

#[tokio::test]
async fn many_failures_keep_last_passed_test() {
    let fixture = Fixture::small().await;
    report(&fixture, passed("older")).await.unwrap();
    let good = report(&fixture, passed("good")).await.unwrap();
    for number in 0..101 {
        report(&fixture, damaged(&number.to_string()))
            .await
            .unwrap();
    }
    let tests = listed(&fixture).await;
    assert_eq!(tests.len(), 101);
    assert_eq!(tests[0].snapshot.as_deref(), Some("100"));
    assert_eq!(tests[100], good);
}
