//! Plans that meet other work, a surprise, or a user who interrupts them.

use std::time::Duration;

use quorate_control::ControlError;
use quorate_driver_api::{Applied, SnapshotTarget};
use quorate_model::{
    Action, ChangeState, Goal, IssueCode, MaintenanceState, Plan, PlanState, ReasonCode, Step, Verb,
};
use quorate_simulated::Fault;

use crate::{
    approvals::because,
    fixture::{Fixture, assert_ended, remove, transfer},
    maintenance::{assert_refused_for, blocked, end_at_once, grant, request},
    plans::{
        NEW_NODE, complete, current, fixture, replace, resize, sent, submit, voters, wait_for_state,
    },
};

/// A replacement of `n3` that waits at its first step, for a person to start the new node.
async fn waiting_plan(fixture: &Fixture) -> Plan {
    let plan = submit(fixture, &replace("n3")).await;
    wait_for_state(fixture, &plan, PlanState::Waiting).await
}

/// Long enough for several polls, in which a plan would take its next step.
async fn let_polls_pass() {
    tokio::time::sleep(Duration::from_secs(2)).await;
}

/// Changes the cluster without Quorate.
pub async fn change_outside(fixture: &Fixture, action: Action) {
    let revision = fixture.settled().await.revision.unwrap();
    let target = SnapshotTarget {
        file: fixture.directory.path().join("unused"),
        most_bytes: 0,
        free_bytes: |_| Ok(0),
    };
    let step = Step {
        action,
        revision,
        leader: None,
        address: None,
    };
    let applied = fixture.cluster.driver().apply(&step, &target).await;
    assert!(matches!(applied, Applied::Accepted(_)));
}

#[tokio::test]
async fn slot_is_held_between_steps_unless_paused() {
    let fixture = fixture(3, 0).await;
    let plans = &fixture.control.plans;
    let ada = &fixture.ada;
    let reason = because("shift ends");
    let plan = waiting_plan(&fixture).await;
    let Err(ControlError::Refused { checks }) = fixture.ask(ada, &transfer("n2")).await else {
        panic!("a change was accepted during a plan");
    };
    assert!(
        checks
            .iter()
            .any(|check| check.code == ReasonCode::PlanRunning)
    );
    assert_refused_for(
        &blocked(&fixture, &request("n2")).await,
        ReasonCode::PlanRunning,
    );

    plans.pause(ada, &plan.id, &reason).await.unwrap();
    fixture.cluster.spare(NEW_NODE);
    assert_ended(
        &fixture.done(&transfer("n2")).await,
        ChangeState::Succeeded,
        &[],
    );
    end_at_once(&fixture, &grant(&fixture, &request("n1")).await).await;
    let_polls_pass().await;
    assert_eq!(sent(&fixture), [Verb::Transfer]);

    plans.resume(ada, &plan.id, &reason).await.unwrap();
    complete(&fixture, &plan).await;
}

#[tokio::test]
async fn outside_membership_change_stops_the_plan() {
    let fixture = fixture(3, 1).await;
    let plan = waiting_plan(&fixture).await;
    change_outside(&fixture, remove("n4")).await;
    let stopped = wait_for_state(&fixture, &plan, PlanState::Stopped).await;
    assert!(!stopped.next_steps.is_empty());
    assert_eq!(sent(&fixture), [Verb::Remove]);
}

#[tokio::test]
async fn election_of_leaving_member_adds_a_transfer() {
    let fixture = fixture(3, 0).await;
    let plan = waiting_plan(&fixture).await;
    fixture.cluster.elect("n3");
    complete(&fixture, &plan).await;
    assert_eq!(
        sent(&fixture),
        [
            Verb::AddLearner,
            Verb::Promote,
            Verb::Transfer,
            Verb::Remove
        ]
    );
}

#[tokio::test]
async fn unknown_result_pauses_and_nothing_is_resent() {
    let fixture = fixture(4, 0).await;
    fixture
        .control
        .changes
        .set_timeout_for_tests(Duration::from_millis(1_200));
    fixture.cluster.next_change(Fault::LoseRequest);
    let plan = submit(&fixture, &resize(3, &[])).await;
    wait_for_state(&fixture, &plan, PlanState::Paused).await;
    fixture
        .wait_for_view(|view| view.issue(IssueCode::PlanPaused).is_some())
        .await;

    let (directory, cluster) = fixture.stop().await;
    let again = Fixture::again(directory, cluster).await;
    let_polls_pass().await;
    assert_eq!(current(&again, &plan).await.state, PlanState::Paused);
    assert_eq!(sent(&again), [Verb::Remove]);
}

#[tokio::test]
async fn rejected_change_stops_with_the_reason() {
    let fixture = fixture(4, 0).await;
    let code = "busy".to_owned();
    let text = "try another day".to_owned();
    fixture.cluster.next_change(Fault::Refuse { code, text });
    let plan = submit(&fixture, &resize(3, &[])).await;
    let stopped = wait_for_state(&fixture, &plan, PlanState::Stopped).await;
    assert!(stopped.outcome.unwrap().contains("try another day"));
    assert_eq!(sent(&fixture), [Verb::Remove]);
}

#[tokio::test]
async fn plan_continues_after_restart_of_quorate() {
    let fixture = fixture(3, 0).await;
    let plan = waiting_plan(&fixture).await;
    let (directory, cluster) = fixture.stop().await;
    let again = Fixture::again(directory, cluster).await;
    complete(&again, &plan).await;
    assert_eq!(voters(&again), ["n1", "n2", NEW_NODE]);
}

#[tokio::test]
async fn cancelled_plan_sends_nothing_and_cannot_resume() {
    let fixture = fixture(3, 0).await;
    let plans = &fixture.control.plans;
    let ada = &fixture.ada;
    let reason = because("wrong member");
    let plan = waiting_plan(&fixture).await;
    let cancelled = plans.cancel(ada, &plan.id, &reason).await.unwrap();
    assert_eq!(cancelled.state, PlanState::Cancelled);
    fixture.cluster.spare(NEW_NODE);
    let resumed = plans.resume(ada, &plan.id, &reason).await;
    assert!(matches!(resumed, Err(ControlError::WrongState { .. })));
    let_polls_pass().await;
    assert!(sent(&fixture).is_empty());
    grant(&fixture, &request("n2")).await;
}

#[tokio::test]
async fn cancelling_a_restart_keeps_its_member_reserved() {
    let fixture = fixture(3, 0).await;
    let plan = submit(&fixture, &Goal::restart(None)).await;
    wait_for_state(&fixture, &plan, PlanState::Waiting).await;
    let reason = because("not tonight");
    fixture
        .control
        .plans
        .cancel(&fixture.ada, &plan.id, &reason)
        .await
        .unwrap();
    // The reboot may be under way.
    let open = fixture.control.maintenance.open(&fixture.ada);
    crate::maintenance::wait_for_state(&fixture, &open[0], MaintenanceState::Ending).await;
    assert_refused_for(
        &blocked(&fixture, &request("n1")).await,
        ReasonCode::InMaintenance,
    );
}
