//! Who may start a plan, and how long the requester's rights last.

use std::time::Duration;

use quorate_control::{ControlError, Decision, Operator, everywhere};
use quorate_model::{AccessRole, Plan, PlanState, Verb, audit::EntryKind};

use crate::{
    approvals::{self, because, rule},
    fixture::{Fixture, granted, person, source},
    plans::{
        NEW_NODE, complete, current, fixture, replace, sent, submit, submit_as, wait_for_state,
        with_account,
    },
    step_up::{by_password, challenge_id, create_user, move_session, proofs, rules},
};

/// A plan of ada whose promotion and removal need an approval, and a user who can give it.
async fn awaiting_approval() -> (Fixture, Plan, Operator) {
    let fixture = with_account(approvals::fixture(rule(1)).await).await;
    let plan = submit(&fixture, &replace("n3")).await;
    assert_eq!(plan.state, PlanState::AwaitingApproval);
    (fixture, plan, approvals::approver("bob"))
}

/// Starts a plan as `requester`, and returns when it waits at its first step.
async fn waiting_plan(fixture: &Fixture, requester: &Operator) -> Plan {
    let plan = submit_as(fixture, requester, &replace("n3")).await.unwrap();
    wait_for_state(fixture, &plan, PlanState::Waiting).await
}

async fn assert_stops_before_next_change(fixture: &Fixture, plan: &Plan) {
    fixture.cluster.spare(NEW_NODE);
    let stopped = wait_for_state(fixture, plan, PlanState::Stopped).await;
    assert!(stopped.outcome.is_some());
    assert!(sent(fixture).is_empty());
}

#[tokio::test]
async fn plan_needs_the_permission_of_every_step() {
    let fixture = fixture(3, 0).await;
    // Operators may add and promote, but not remove.
    let olga = person("olga", AccessRole::Operator);
    let refused = submit_as(&fixture, &olga, &replace("n3")).await;
    assert!(matches!(refused, Err(ControlError::NotAllowed { .. })));
    let plan = waiting_plan(&fixture, &fixture.ada).await;
    let refused = fixture
        .control
        .plans
        .cancel(&olga, &plan.id, &because("not mine"))
        .await;
    assert!(matches!(refused, Err(ControlError::NotAllowed { .. })));
}

#[tokio::test]
async fn one_approval_by_another_user_covers_all_steps() {
    let (fixture, plan, bob) = awaiting_approval().await;
    let plans = &fixture.control.plans;
    let reason = because("checked the steps");
    let ada_as_approver = Operator {
        grants: everywhere(&[AccessRole::Admin, AccessRole::Approver]),
        ..fixture.ada.clone()
    };
    let control = &fixture.control;
    let grants = ada_as_approver.grants.clone();
    let machine = control.access.command_line_operator();
    control
        .accounts
        .set_grants(&machine, "ada", grants)
        .await
        .unwrap();
    let own = plans.approve(&ada_as_approver, &plan.id, &reason).await;
    assert!(matches!(own, Err(ControlError::OwnRequest)), "{own:?}");
    plans.approve(&bob, &plan.id, &reason).await.unwrap();
    complete(&fixture, &plan).await;
    assert_eq!(
        sent(&fixture),
        [Verb::AddLearner, Verb::Promote, Verb::Remove]
    );
    let entries = fixture.entries().await;
    assert_eq!(
        entries
            .iter()
            .filter(|entry| entry.action == "plan_approved")
            .count(),
        1
    );
}

#[tokio::test]
async fn one_step_up_covers_all_steps() {
    let fixture = fixture(3, 0).await;
    let control = &fixture.control;
    control.step_up.set_rules(rules());
    let challenge = challenge_id(submit_as(&fixture, &fixture.ada, &replace("n3")).await);
    assert!(control.plans.open(&fixture.ada).is_empty());
    let passed = by_password(&fixture, &fixture.ada, &challenge).await;
    let ada = move_session(control, &fixture.ada, "s-2").await;
    let (proof, action) = control.step_up.prove(&ada, passed).await.unwrap();
    let plan = control
        .plans
        .submit_with_proof(&ada, proof.clone(), &action)
        .await
        .unwrap();
    complete(&fixture, &plan).await;
    assert_eq!(proofs(&fixture).await.len(), 1);
    assert!(
        control
            .plans
            .submit_with_proof(&ada, proof, &action)
            .await
            .is_err()
    );
}

#[tokio::test]
async fn plan_outlives_the_session() {
    let fixture = fixture(3, 0).await;
    let bob = create_user(&fixture.control, "bob", "bob-1").await;
    let plan = waiting_plan(&fixture, &bob).await;
    assert!(fixture.control.sessions.sign_out("bob-1").await.unwrap());
    complete(&fixture, &plan).await;
    let actors: Vec<_> = fixture
        .story()
        .await
        .into_iter()
        .filter(|entry| entry.kind == EntryKind::Intent)
        .map(|entry| entry.actor.name)
        .collect();
    assert_eq!(actors, ["bob"; 3]);
}

#[tokio::test]
async fn plan_stops_when_the_account_is_disabled() {
    let fixture = fixture(3, 0).await;
    let bob = create_user(&fixture.control, "bob", "bob-1").await;
    let plan = waiting_plan(&fixture, &bob).await;
    fixture
        .control
        .accounts
        .disable(&fixture.ada, "bob")
        .await
        .unwrap();
    assert_stops_before_next_change(&fixture, &plan).await;
}

#[tokio::test]
async fn plan_stops_when_the_token_is_revoked() {
    let fixture = fixture(3, 0).await;
    let control = &fixture.control;
    let ada = &fixture.ada;
    let grants = everywhere(&[AccessRole::Admin]);
    let life = Duration::from_secs(3_600);
    let (_, secret) = control
        .accounts
        .create_token(ada, "robot", grants, life)
        .await
        .unwrap();
    let robot = control
        .access
        .operator_by_token(&secret, source("10.0.0.2"))
        .await
        .unwrap();
    let plan = waiting_plan(&fixture, &robot).await;
    control.accounts.revoke_token(ada, "robot").await.unwrap();
    assert_stops_before_next_change(&fixture, &plan).await;
}

#[tokio::test]
async fn resuming_needs_step_up_and_changes_the_actor() {
    let fixture = fixture(3, 0).await;
    let control = &fixture.control;
    let ada = &fixture.ada;
    let reason = because("go on");
    let bob = create_user(control, "bob", "bob-1").await;
    let grants = everywhere(&[AccessRole::Admin]);
    let life = Duration::from_secs(3_600);
    let (_, secret) = control
        .accounts
        .create_token(&bob, "robot", grants, life)
        .await
        .unwrap();
    let robot = control
        .access
        .operator_by_token(&secret, source("10.0.0.2"))
        .await
        .unwrap();
    let plan = waiting_plan(&fixture, ada).await;
    control.step_up.set_rules(rules());
    control
        .plans
        .pause(&robot, &plan.id, &reason)
        .await
        .unwrap();

    let refused = control.plans.resume(&robot, &plan.id, &reason).await;
    assert!(
        matches!(refused, Err(ControlError::StepUpNeeded { ask: None })),
        "{refused:?}"
    );
    let challenge = challenge_id(control.plans.resume(&bob, &plan.id, &reason).await);
    assert_eq!(current(&fixture, &plan).await.state, PlanState::Paused);
    let passed = by_password(&fixture, &bob, &challenge).await;
    let bob = move_session(control, &bob, "bob-2").await;
    let (proof, action) = control.step_up.prove(&bob, passed).await.unwrap();
    assert!(action.steps().concat().contains("10.0.0.9"), "{action:?}");
    control
        .plans
        .resume_with_proof(&bob, proof, &action)
        .await
        .unwrap();
    complete(&fixture, &plan).await;
    let actors: Vec<_> = fixture
        .story()
        .await
        .into_iter()
        .filter(|entry| entry.kind == EntryKind::Intent)
        .map(|entry| entry.actor.name)
        .collect();
    assert_eq!(actors, ["bob"; 3]);
}

#[tokio::test]
async fn approver_who_resumes_needs_another_approval() {
    let (fixture, plan, _) = awaiting_approval().await;
    let bob = granted(
        "bob",
        everywhere(&[AccessRole::Admin, AccessRole::Approver]),
    );
    let plans = &fixture.control.plans;
    let reason = because("checked");
    plans.approve(&bob, &plan.id, &reason).await.unwrap();
    for (operator, state) in [
        (&fixture.ada, PlanState::Running),
        (&bob, PlanState::AwaitingApproval),
    ] {
        plans.pause(operator, &plan.id, &reason).await.unwrap();
        let resumed = plans.resume(operator, &plan.id, &reason).await.unwrap();
        assert_eq!(resumed.state, state);
    }
    let own = plans.approve(&bob, &plan.id, &reason).await;
    assert!(matches!(own, Err(ControlError::OwnRequest)), "{own:?}");
}

#[tokio::test]
async fn approved_plan_waits_for_the_one_that_runs() {
    let (fixture, first, bob) = awaiting_approval().await;
    let second = submit(&fixture, &replace("n2")).await;
    let plans = &fixture.control.plans;
    let reason = because("checked");
    plans.approve(&bob, &first.id, &reason).await.unwrap();
    let approved = plans.approve(&bob, &second.id, &reason).await.unwrap();
    assert_eq!(approved.state, PlanState::AwaitingApproval);
    assert_eq!(fixture.settled().await.plan.unwrap().id, first.id);
    plans
        .cancel(&fixture.ada, &first.id, &reason)
        .await
        .unwrap();
    wait_for_state(&fixture, &second, PlanState::Waiting).await;
}

#[tokio::test]
async fn commands_reject_another_digest() {
    let fixture = fixture(3, 0).await;
    let plans = &fixture.control.plans;
    let ada = &fixture.ada;
    let id = waiting_plan(&fixture, ada).await.id;
    let wrong = Decision {
        reason: String::new(),
        digest: Some("00".to_owned()),
    };
    let mut answers = vec![
        plans.claim(ada, &id, Default::default(), &wrong).await,
        plans.confirm(ada, &id, None, &wrong).await,
        plans.skip(ada, &id, None, &wrong).await,
        plans.pause(ada, &id, &wrong).await,
        plans.cancel(ada, &id, &wrong).await,
    ];
    plans.pause(ada, &id, &because("")).await.unwrap();
    answers.push(plans.resume(ada, &id, &wrong).await);
    for answer in answers {
        assert!(
            matches!(answer, Err(ControlError::Invalid { .. })),
            "{answer:?}"
        );
    }
}
