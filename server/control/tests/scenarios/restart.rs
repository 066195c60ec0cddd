//! Quorate crashes during a change: the state after its restart.

use std::{path::Path, time::Duration};

use quorate_control::{Control, ControlError};
use quorate_model::{
    AccessRole, Action, Change, ChangeState,
    audit::{Entry, EntryKind, Outcome},
};
use quorate_simulated::{Fault, SimulatedCluster};
use quorate_test_base::{
    stored::{accept, refuse},
    wait,
};

use crate::fixture::{Fixture, WAIT_LIMIT, assert_ended, person, promote, settings};

/// Quorate on its own runtime, so that it can crash at any moment.
pub struct CrashingServer {
    runtime: tokio::runtime::Runtime,
}

impl CrashingServer {
    pub fn new() -> Self {
        let runtime = tokio::runtime::Builder::new_multi_thread()
            .worker_threads(1)
            .enable_all()
            .build()
            .unwrap();
        Self { runtime }
    }

    /// Starts Quorate, submits a change, and waits until the backend received it.
    pub async fn submit_change(
        &self,
        directory: &Path,
        cluster: &SimulatedCluster,
        action: Action,
    ) -> Change {
        let settings = settings(directory, cluster);
        let cluster = cluster.clone();
        self.runtime
            .spawn(async move {
                let control = Control::start(settings).await.unwrap();
                let directory = tempfile::tempdir().unwrap();
                let ada = person("ada", AccessRole::Admin);
                let fixture = Fixture {
                    control,
                    cluster,
                    directory,
                    ada,
                };
                fixture.settled().await;
                let change = fixture.ask(&fixture.ada, &action).await.unwrap();
                fixture.wait_until_sent().await;
                change
            })
            .await
            .unwrap()
    }

    /// Like [`CrashingServer::submit_change`], but waits until the change has ended, which the store cannot save.
    async fn ends_unsaved(
        &self,
        directory: &Path,
        cluster: &SimulatedCluster,
        action: Action,
    ) -> Change {
        let settings = settings(directory, cluster);
        let cluster = cluster.clone();
        let path = directory.to_owned();
        self.runtime
            .spawn(async move {
                let fixture = Fixture {
                    control: Control::start(settings).await.unwrap(),
                    cluster,
                    directory: tempfile::tempdir().unwrap(),
                    ada: person("ada", AccessRole::Admin),
                };
                fixture.settled().await;
                refuse(&path, "UPDATE", "changes").await;
                let change = fixture.ask(&fixture.ada, &action).await.unwrap();
                fixture.ended(&change).await
            })
            .await
            .unwrap()
    }

    /// Aborts all tasks immediately.
    pub async fn crash(self) {
        let runtime = self.runtime;
        let end = move || runtime.shutdown_timeout(Duration::from_secs(5));
        tokio::task::spawn_blocking(end).await.unwrap();
    }
}

async fn started(fixture: &Fixture) -> Vec<Entry> {
    fixture
        .entries()
        .await
        .into_iter()
        .filter(|entry| entry.action == "started")
        .collect()
}

#[tokio::test]
async fn open_change_is_verified_after_restart_and_never_resent() {
    let cluster = SimulatedCluster::healthy(3, 1);
    let directory = tempfile::tempdir().unwrap();
    cluster.apply_after(Duration::from_secs(3_600));
    let doomed = CrashingServer::new();
    let change = doomed
        .submit_change(directory.path(), &cluster, promote("n4"))
        .await;
    doomed.crash().await;

    let fixture = Fixture::again(directory, cluster).await;
    let taken_up = fixture
        .control
        .changes
        .get(&fixture.ada, &change.id.0)
        .await
        .unwrap();
    assert!(!taken_up.state.is_final());
    fixture.cluster.carry_out();
    let change = fixture.ended(&change).await;
    assert_ended(&change, ChangeState::Succeeded, &["n4 is now a voter"]);
    assert!(change.outcome.unwrap().contains("restart"));
    assert_eq!(fixture.cluster.sent().len(), 1);
    let starts = started(&fixture).await;
    assert!(starts[0].seen.is_null(), "nothing was before the first");
    assert_eq!(starts[1].seen["stopped"], false);
    assert!(
        starts[1].text.contains("was not stopped properly before"),
        "{}",
        starts[1].text
    );
    let story = fixture.story().await;
    assert_eq!(story.len(), 2);
    assert_eq!(
        (story[0].kind, story[1].kind),
        (EntryKind::Intent, EntryKind::Outcome)
    );
    assert_eq!(story[1].intent_seq, Some(story[0].seq));
}

#[tokio::test]
async fn change_without_response_or_evidence_ends_unknown() {
    let cluster = SimulatedCluster::healthy(3, 1);
    let directory = tempfile::tempdir().unwrap();
    cluster.next_change(Fault::Slow(Duration::from_secs(3_600)));
    let doomed = CrashingServer::new();
    let change = doomed
        .submit_change(directory.path(), &cluster, promote("n4"))
        .await;
    doomed.crash().await;

    let fixture = Fixture::again(directory, cluster).await;
    fixture
        .control
        .changes
        .set_timeout_for_tests(Duration::from_secs(1));
    let change = fixture.ended(&change).await;
    assert_ended(
        &change,
        ChangeState::Unknown,
        &["restarted", "not confirmed"],
    );
    assert_eq!(fixture.cluster.sent().len(), 1);
    let last = fixture.story().await.pop().unwrap();
    assert_eq!(
        (last.kind, last.outcome),
        (EntryKind::Outcome, Some(Outcome::Unknown))
    );
    // The slot is free again.
    let again = fixture.done(&promote("n4")).await;
    assert_ended(&again, ChangeState::Succeeded, &[]);
}

#[tokio::test]
async fn audited_outcome_missing_in_store_is_not_audited_again() {
    let cluster = SimulatedCluster::healthy(3, 1);
    let directory = tempfile::tempdir().unwrap();
    let doomed = CrashingServer::new();
    let change = doomed
        .ends_unsaved(directory.path(), &cluster, promote("n4"))
        .await;
    doomed.crash().await;
    accept(directory.path(), "changes").await;

    let fixture = Fixture::again(directory, cluster).await;
    let again = fixture.ended(&change).await;
    assert_ended(&again, ChangeState::Succeeded, &["n4 is now a voter"]);
    let story = fixture.story().await;
    let [_, outcome] = story.as_slice() else {
        panic!("two entries: {story:#?}")
    };
    assert_eq!(again.outcome_seq, Some(outcome.seq));
    assert_eq!(again.outcome, change.outcome);
    assert_eq!(fixture.cluster.sent().len(), 1);
    // The slot is free again.
    let next = fixture.done(&crate::fixture::demote("n4")).await;
    assert_ended(&next, ChangeState::Succeeded, &[]);
}

#[tokio::test]
async fn second_process_cannot_use_same_data_directory() {
    let fixture = Fixture::small().await;
    let second = Control::start(settings(fixture.directory.path(), &fixture.cluster)).await;
    assert!(matches!(second, Err(ControlError::AlreadyRunning { .. })));
}

#[tokio::test]
async fn shutdown_waits_for_audit_entries_and_events_persist() {
    let fixture = Fixture::small().await;
    let change = fixture.done(&promote("n4")).await;
    fixture.cluster.kill("n3");
    fixture
        .wait_for_view(|view| {
            view.issues
                .iter()
                .any(|f| f.member.as_ref().is_some_and(|m| m.as_str() == "n3"))
        })
        .await;
    // More events than the cache holds, so they are read from the store.
    wait::for_some("the leader is in the store", WAIT_LIMIT, async || {
        let events = fixture
            .control
            .monitor
            .events(&fixture.ada, None, 201)
            .await
            .unwrap();
        events
            .iter()
            .any(|event| matches!(event.what, quorate_model::EventKind::LeaderFound { .. }))
            .then_some(())
    })
    .await;
    let (directory, cluster) = fixture.stop().await;
    let fixture = Fixture::again(directory, cluster).await;
    let kept = fixture
        .control
        .changes
        .get(&fixture.ada, &change.id.0)
        .await
        .unwrap();
    assert_eq!(kept.state, ChangeState::Succeeded);
    let actions: Vec<String> = fixture
        .entries()
        .await
        .into_iter()
        .map(|entry| entry.action)
        .collect();
    assert_eq!(
        actions.iter().filter(|action| *action == "started").count(),
        2
    );
    assert_eq!(
        actions.iter().filter(|action| *action == "stopped").count(),
        1
    );
    let again = started(&fixture).await.pop().unwrap();
    assert_eq!(again.seen["stopped"], true);
    assert_eq!(again.seen["last_entry"], again.seq - 1);
    fixture.settled().await;
    let events = fixture
        .control
        .monitor
        .events(&fixture.ada, None, 100)
        .await
        .unwrap();
    let elections = events
        .iter()
        .filter(|event| event.what.activity_kind() == quorate_model::ActivityKind::Leader);
    assert_eq!(
        elections.count(),
        1,
        "a restart is no election: {events:#?}"
    );
}

#[tokio::test]
async fn last_membership_is_shown_when_no_node_responds() {
    let fixture = Fixture::small().await;
    let (directory, cluster) = fixture.stop().await;
    for id in ["n1", "n2", "n3", "n4"] {
        cluster.kill(id);
    }
    let fixture = Fixture::again(directory, cluster).await;
    let view = fixture
        .wait_for_view(|view| view.observed_at.is_some())
        .await;
    assert_eq!(view.members.len(), 4);
    assert_eq!(view.verdict, quorate_model::Verdict::Unknown);
}

/// Only files can be lost one without the other.
mod sqlite {
    use super::*;

    #[tokio::test]
    async fn open_intent_without_change_closes_as_unknown() {
        let cluster = SimulatedCluster::healthy(3, 1);
        let directory = tempfile::tempdir().unwrap();
        cluster.apply_after(Duration::from_secs(3_600));
        let doomed = CrashingServer::new();
        doomed
            .submit_change(directory.path(), &cluster, promote("n4"))
            .await;
        doomed.crash().await;
        cluster.carry_out();
        // The store is lost, but not the audit log.
        for ending in ["", "-wal", "-shm"] {
            let _absent =
                std::fs::remove_file(directory.path().join(format!("quorate.db{ending}")));
        }
        let fixture = Fixture::again(directory, cluster).await;
        let closed = wait::for_some("the intent is closed", WAIT_LIMIT, async || {
            fixture
                .story()
                .await
                .into_iter()
                .find(|entry| entry.kind == EntryKind::Outcome)
        })
        .await;
        assert_eq!(closed.intent_seq, Some(fixture.story().await[0].seq));
        assert!(
            closed.text.contains("Current state: n4 is a voter"),
            "{}",
            closed.text
        );
        assert_eq!(fixture.cluster.sent().len(), 1);
    }
}
