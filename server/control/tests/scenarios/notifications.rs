//! Notifications about a simulated cluster, to a receiver that can be unreachable.

use std::{
    collections::BTreeMap,
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, Ordering},
    },
};

use futures::future::BoxFuture;
use quorate_control::{Notification, NotificationReceiver, ReceiverSettings};
use quorate_model::{
    AccessRole, Action, ActivityQuery, ClusterSelector, Grant, Issue, IssueCode, MemberId,
    Severity, remote::DeliveryFailure,
};
use quorate_test_base::wait;

use crate::{
    fixture::{CLUSTER, Fixture, WAIT_LIMIT, granted, person},
    snapshots,
};

/// The code and the member of an issue.
pub type Subject = (IssueCode, Option<&'static str>);

pub const N2_SILENT: Subject = (IssueCode::MemberUnreachable, Some("n2"));
pub const N4_SILENT: Subject = (IssueCode::MemberUnreachable, Some("n4"));

pub struct Receiver {
    settings: ReceiverSettings,
    is_down: AtomicBool,
    accepted: Mutex<Vec<Notification>>,
}

impl Receiver {
    pub fn new() -> Arc<Self> {
        Arc::new(Self {
            settings: ReceiverSettings {
                name: "on-call".to_owned(),
                severity: Severity::Info,
                selector: ClusterSelector::all(),
                repeat_every: None,
            },
            is_down: AtomicBool::new(false),
            accepted: Mutex::default(),
        })
    }

    pub fn of_warnings_in(cluster: &str) -> Arc<Self> {
        let mut receiver = Arc::into_inner(Self::new()).unwrap();
        cluster.clone_into(&mut receiver.settings.name);
        receiver.settings.severity = Severity::Warning;
        receiver.settings.selector = ClusterSelector::new(&[cluster], &[]);
        Arc::new(receiver)
    }

    pub fn accepted(&self) -> Vec<Notification> {
        self.accepted.lock().unwrap().clone()
    }

    /// How often it received the start and the end of this issue. A rise of its severity is neither.
    pub fn reports_about(&self, subject: Subject) -> (usize, usize) {
        let (code, member) = subject;
        let accepted = self.accepted.lock().unwrap();
        let issues = accepted
            .iter()
            .flat_map(|notification| &notification.issues)
            .filter(|issue| {
                issue.issue.code == code
                    && issue.issue.member.as_ref().map(MemberId::as_str) == member
            });
        let (ended, started): (Vec<_>, Vec<_>) = issues.partition(|issue| issue.ended_at.is_some());
        let mut severities = BTreeMap::new();
        let starts = started.iter().filter(|start| {
            let known = severities.insert(start.id.clone(), start.issue.severity);
            known.is_none_or(|known| known >= start.issue.severity)
        });
        (starts.count(), ended.len())
    }

    /// In the order in which they were sent.
    pub fn severities_of(&self, (code, member): Subject) -> Vec<quorate_model::Severity> {
        let accepted = self.accepted.lock().unwrap();
        let issues = accepted
            .iter()
            .flat_map(|notification| &notification.issues);
        issues
            .map(|sent| &sent.issue)
            .filter(|issue| {
                issue.code == code && issue.member.as_ref().map(MemberId::as_str) == member
            })
            .map(|issue| issue.severity)
            .collect()
    }

    pub async fn wait_for_reports(&self, subject: Subject, firing: usize, resolved: usize) {
        wait::for_some("the receiver is notified", WAIT_LIMIT, async || {
            (self.reports_about(subject) == (firing, resolved)).then_some(())
        })
        .await;
    }
}

impl NotificationReceiver for Receiver {
    fn destination(&self) -> &str {
        "memory"
    }

    fn settings(&self) -> &ReceiverSettings {
        &self.settings
    }

    fn send<'a>(
        &'a self,
        notification: &'a Notification,
    ) -> BoxFuture<'a, Result<(), DeliveryFailure>> {
        Box::pin(async {
            if self.is_down.load(Ordering::SeqCst) {
                return Err(DeliveryFailure::unavailable("status 503".to_owned()));
            }
            self.accepted.lock().unwrap().push(notification.clone());
            Ok(())
        })
    }
}

pub async fn notify(fixture: &Fixture, receiver: &Arc<Receiver>) {
    let receiver: Arc<dyn NotificationReceiver> = receiver.clone();
    fixture
        .control
        .notifications
        .start_for_tests(receiver)
        .await;
}

/// The issue about the receiver, as an administrator sees it.
fn failure(fixture: &Fixture) -> Option<Issue> {
    fixture
        .control
        .monitor
        .console_issues(&fixture.ada)
        .into_iter()
        .find(|issue| issue.code == IssueCode::NotificationFails)
}

#[tokio::test]
async fn restart_between_start_and_end_repeats_nothing() {
    let fixture = Fixture::small().await;
    let receiver = Receiver::new();
    notify(&fixture, &receiver).await;
    fixture.cluster.kill("n2");
    receiver.wait_for_reports(N2_SILENT, 1, 0).await;

    let (directory, cluster) = fixture.stop().await;
    let fixture = Fixture::again(directory, cluster).await;
    notify(&fixture, &receiver).await;
    // Whatever the restart repeats would arrive together with this.
    fixture.cluster.kill("n4");
    receiver.wait_for_reports(N4_SILENT, 1, 0).await;
    assert_eq!(receiver.reports_about(N2_SILENT), (1, 0));
    fixture.cluster.revive("n2");
    receiver.wait_for_reports(N2_SILENT, 1, 1).await;
    assert_eq!(receiver.reports_about(N4_SILENT), (1, 0));
}

#[tokio::test]
async fn unreachable_receiver_gets_one_summary() {
    let fixture = Fixture::small().await;
    let receiver = Receiver::new();
    receiver.is_down.store(true, Ordering::SeqCst);
    notify(&fixture, &receiver).await;
    fixture.cluster.kill("n2");
    let found = wait::for_some("the failure is an issue", WAIT_LIMIT, async || {
        failure(&fixture)
    })
    .await;
    assert!(found.text.contains("on-call"), "{}", found.text);
    assert!(found.hint.is_some_and(|hint| hint.contains("status 503")));
    let viewer = person("bob", AccessRole::Viewer);
    let shown = fixture.control.monitor.console_issues(&viewer);
    assert!(shown.iter().all(|issue| issue.hint.is_none()), "{shown:?}");
    let selector = ClusterSelector::new(&[CLUSTER], &[]);
    let limited = granted(
        "bob",
        vec![Grant {
            role: AccessRole::Viewer,
            selector,
        }],
    );
    let monitor = &fixture.control.monitor;
    let query = ActivityQuery {
        limit: 100,
        ..ActivityQuery::default()
    };
    let seen = wait::for_some("the failure is an event", WAIT_LIMIT, async || {
        let events = format!(
            "{:?}",
            monitor.activity(&limited, &query).await.unwrap().items
        );
        events.contains("Cannot deliver").then_some(events)
    })
    .await;
    let seen = format!("{seen} {:?}", monitor.console_issues(&limited));
    assert!(!seen.contains("on-call"), "{seen}");

    fixture.cluster.revive("n2");
    fixture
        .wait_for_view(|view| {
            view.issues
                .iter()
                .all(|issue| issue.member != Some("n2".into()))
        })
        .await;
    fixture.cluster.kill("n4");
    fixture
        .wait_for_view(|view| {
            view.issues
                .iter()
                .any(|issue| issue.member == Some("n4".into()))
        })
        .await;
    receiver.is_down.store(false, Ordering::SeqCst);
    receiver.wait_for_reports(N4_SILENT, 1, 0).await;
    wait::for_some("the issue is resolved", WAIT_LIMIT, async || {
        failure(&fixture).is_none().then_some(())
    })
    .await;
    let accepted = receiver.accepted.lock().unwrap();
    assert!(
        accepted.iter().any(|notification| notification.missed > 0),
        "{accepted:?}"
    );
    drop(accepted);
    assert_eq!(receiver.reports_about(N2_SILENT), (0, 0));
}

#[tokio::test]
async fn missing_snapshots_are_reported_until_the_next_one() {
    let folder = tempfile::tempdir().unwrap();
    // The folder is not mounted.
    let storage = folder.path().join("backups");
    let fixture = snapshots::scheduled(&storage).await;
    let receiver = Receiver::new();
    notify(&fixture, &receiver).await;
    fixture.control.schedules.make_due_for_tests().await;
    let issues = [IssueCode::SnapshotFails, IssueCode::SnapshotLate];
    for code in issues {
        receiver.wait_for_reports((code, None), 1, 0).await;
    }
    std::fs::create_dir(&storage).unwrap();
    fixture.until_idle().await;
    fixture.done(&Action::Snapshot).await;
    for code in issues {
        receiver.wait_for_reports((code, None), 1, 1).await;
    }
}

#[tokio::test]
async fn readiness_follows_deliveries_and_failures() {
    let fixture = Fixture::small().await;
    let receiver = Receiver::new();
    receiver.is_down.store(true, Ordering::SeqCst);
    notify(&fixture, &receiver).await;
    let (checks, ada) = (&fixture.control.readiness, &fixture.ada);
    let name = fixture.control.monitor.rows(ada)[0].name.to_string();
    let before = wait::for_some("a score", WAIT_LIMIT, async || {
        checks.score(ada, &name).filter(|score| score.ready > 0)
    })
    .await;
    fixture.cluster.kill("n2");
    wait::until("the score falls", WAIT_LIMIT, async || {
        checks.score(ada, &name).unwrap().ready < before.ready
    })
    .await;
    for expected in ["on-call did not accept", "on-call accepted"] {
        wait::until(expected, WAIT_LIMIT, async || {
            checks.of_cluster(ada, &name).await.unwrap().items[6]
                .text
                .starts_with(expected)
        })
        .await;
        receiver.is_down.store(false, Ordering::SeqCst);
    }

    let mut stranger = person("bob", AccessRole::Viewer);
    stranger.grants.clear();
    assert_eq!(checks.score(&stranger, &name), None);
    assert!(checks.of_cluster(&stranger, &name).await.is_err());
}
