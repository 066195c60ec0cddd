//! Changes that need approval: their preview, their run and their withdrawal.

use std::time::Duration;

use quorate_control::{ChangeParameters, Control, ControlError, Decision, Operator, everywhere};
use quorate_domain::approval::Rule;
use quorate_model::{
    AccessRole, Action, Change, ChangeState, ClusterSelector, StepState, Verb, audit::EntryKind,
};
use quorate_simulated::SimulatedCluster;
use quorate_test_base::wait;

use crate::fixture::{
    CLUSTER, Fixture, WAIT_LIMIT, assert_ended, person, promote, settings, source,
};

pub const HOUR_MS: u64 = 3_600_000;

pub fn rule(approvals: u32) -> Rule {
    Rule {
        selector: ClusterSelector::new(&["*"], &["test"]),
        actions: vec![Verb::Promote, Verb::Remove],
        approvals,
        expires_after_ms: HOUR_MS,
        execute_within_ms: HOUR_MS,
    }
}

pub async fn fixture(rule: Rule) -> Fixture {
    let directory = tempfile::tempdir().unwrap();
    start(directory, SimulatedCluster::healthy(3, 1), rule).await
}

/// Starts Quorate with an approval rule, once the previous process has released its files.
pub async fn start(directory: tempfile::TempDir, cluster: SimulatedCluster, rule: Rule) -> Fixture {
    // A late response must not look like a degraded cluster.
    cluster.status_timeout(Duration::from_millis(1_000));
    let control = wait::for_some("the console starts", WAIT_LIMIT, async || {
        let mut settings = settings(directory.path(), &cluster);
        settings.approvals.rules = vec![rule.clone()];
        match Control::start(settings).await {
            Ok(control) => Some(control),
            Err(ControlError::AlreadyRunning { .. }) => None,
            Err(other) => panic!("{other}"),
        }
    })
    .await;
    let fixture = Fixture {
        control,
        cluster,
        directory,
        ada: person("ada", AccessRole::Admin),
    };
    fixture.settled().await;
    fixture
}

pub fn approver(name: &str) -> Operator {
    person(name, AccessRole::Approver)
}

pub fn because(reason: &str) -> Decision {
    Decision {
        reason: reason.to_owned(),
        digest: None,
    }
}

/// A change requested by ada that waits for approval.
pub async fn request_change(fixture: &Fixture) -> Change {
    let change = fixture.ask(&fixture.ada, &promote("n4")).await.unwrap();
    assert_eq!(change.state, ChangeState::AwaitingApproval);
    change
}

pub async fn approve_as(
    fixture: &Fixture,
    operator: &Operator,
    change: &Change,
) -> Result<Change, ControlError> {
    let word = because("looked at it");
    fixture
        .control
        .changes
        .approve(operator, &change.id.0, &word)
        .await
}

pub async fn actions(fixture: &Fixture) -> Vec<String> {
    fixture
        .entries()
        .await
        .into_iter()
        .filter(|entry| entry.change.is_some())
        .map(|entry| entry.action)
        .collect()
}

#[tokio::test]
async fn change_runs_once_when_enough_users_approve() {
    let fixture = fixture(rule(2)).await;
    let dana = approver("dana");
    let erin = approver("erin");
    let change = request_change(&fixture).await;
    let approvals = change.approvals.clone().unwrap();
    assert_eq!((approvals.needed, approvals.given.len()), (2, 0));
    assert_eq!(change.steps[0].state, StepState::Running);
    assert_eq!(change.intent_seq, None, "nothing is about to be sent");
    // The slot is free, and the cluster is not shown as changing.
    let view = fixture
        .control
        .monitor
        .view(&fixture.ada, CLUSTER)
        .await
        .unwrap();
    assert_eq!(view.running_change, None);
    assert_eq!(fixture.control.changes.running(&fixture.ada), 0);
    assert_eq!(
        fixture.control.changes.running(&dana),
        1,
        "it waits for her"
    );

    let once = approve_as(&fixture, &dana, &change).await.unwrap();
    assert_eq!(once.state, ChangeState::AwaitingApproval);
    assert!(once.waiting_for.unwrap().contains("1 of 2"));
    assert_eq!(fixture.control.changes.running(&dana), 0);
    assert!(fixture.cluster.sent().is_empty());

    let twice = approve_as(&fixture, &erin, &change).await.unwrap();
    assert_eq!(twice.id, change.id);
    let ended = fixture.ended(&change).await;
    assert_ended(&ended, ChangeState::Succeeded, &["n4 is now a voter"]);
    assert_eq!(fixture.cluster.sent().len(), 1);
    assert!(ended.steps.iter().all(|step| step.state == StepState::Done));
    assert_eq!(
        actions(&fixture).await,
        [
            "approval_requested",
            "approved",
            "approved",
            "promote",
            "promote"
        ]
    );
    let story = fixture.story().await;
    let intent = &story[0];
    assert_eq!(intent.kind, EntryKind::Intent);
    assert_eq!(intent.actor.name, "ada", "in the name of who asked");
    let words: Vec<(&str, &str)> = intent
        .approvals
        .iter()
        .map(|given| (given.by.name.as_str(), given.reason.as_str()))
        .collect();
    assert_eq!(words, [("dana", "looked at it"), ("erin", "looked at it")]);
    // The proof was consumed.
    let again = approve_as(&fixture, &approver("finn"), &change).await;
    assert!(matches!(again, Err(ControlError::NotWaiting { .. })));
    assert_eq!(fixture.cluster.sent().len(), 1);
}

#[tokio::test]
async fn preview_shows_required_approvals_and_approvers() {
    let fixture = fixture(rule(2)).await;
    let machine = fixture.control.access.command_line_operator();
    for (name, role) in [("dana", AccessRole::Approver), ("vera", AccessRole::Viewer)] {
        fixture
            .control
            .accounts
            .create(&machine, name, everywhere(&[role]))
            .await
            .unwrap();
    }
    let action = promote("n4");
    let preview = fixture
        .control
        .changes
        .preview(&fixture.ada, CLUSTER, &action)
        .await
        .unwrap();
    let needed = preview.approvals.unwrap();
    assert_eq!(needed.needed, 2);
    assert_eq!(needed.from, ["dana"]);
    assert!(preview.notes.iter().any(|note| note.contains("dana")));
    assert!(preview.steps[0].rest.contains("2 other people"));
    // Actions without a rule need no approval.
    let action = Action::Snapshot;
    let preview = fixture
        .control
        .changes
        .preview(&fixture.ada, CLUSTER, &action)
        .await;
    assert_eq!(preview.unwrap().approvals, None);
    assert_ended(&fixture.done(&action).await, ChangeState::Succeeded, &[]);
}

/// A token with the role approver, created by `operator`.
pub async fn token(fixture: &Fixture, operator: &Operator, name: &str) -> Operator {
    let life = Duration::from_secs(3_600);
    let grants = everywhere(&[AccessRole::Approver]);
    let made = fixture
        .control
        .accounts
        .create_token(operator, name, grants, life)
        .await;
    let (_token, secret) = made.unwrap();
    fixture
        .control
        .access
        .operator_by_token(&secret, source("10.0.0.2"))
        .await
        .unwrap()
}

#[tokio::test]
async fn requester_withdraws_change_and_repeat_returns_it() {
    let fixture = fixture(rule(1)).await;
    let decided = fixture.decided(&fixture.ada, &promote("n4")).await;
    let request = ChangeParameters {
        idempotency_key: Some("k-1".to_owned()),
        ..decided
    };
    let action = promote("n4");
    let ask = || {
        let control = &fixture.control;
        control
            .changes
            .submit(&fixture.ada, CLUSTER, &action, &request)
    };
    let change = ask().await.unwrap();
    assert_eq!(ask().await.unwrap().id, change.id);
    let operator = person("olga", AccessRole::Operator);
    let answer = fixture
        .control
        .changes
        .cancel(&operator, &change.id.0, &because(""))
        .await;
    assert!(matches!(answer, Err(ControlError::NotAllowed { .. })));
    let taken = fixture
        .control
        .changes
        .cancel(&fixture.ada, &change.id.0, &because("not needed"))
        .await
        .unwrap();
    assert_ended(&taken, ChangeState::Cancelled, &["ada"]);
    let again = fixture
        .control
        .changes
        .cancel(&fixture.ada, &change.id.0, &because(""))
        .await;
    assert!(matches!(again, Err(ControlError::NotWaiting { .. })));
    assert!(fixture.cluster.sent().is_empty());
}
