//! What a person has confirmed, and what the cluster shows: previews, approvals and manual steps.

use std::sync::{
    Arc,
    atomic::{AtomicBool, Ordering},
};

use quorate_control::{ControlError, Decision};
use quorate_model::{
    ChangeState, Expect, Goal, Kind, MaintenanceEnd, MaintenanceRequest, MemberState, Plan,
    PlanRequest, PlanState, Task, Verb,
};
use quorate_simulated::{DriverHooks, SimulatedCluster};

use crate::{
    approvals::{self, approver, because, rule},
    fixture::{CLUSTER, Fixture, remove},
    maintenance::{end, grant, kill, request},
    plans::{self, NEW_NODE, replace, submit, wait_for_state},
};

async fn revive(fixture: &Fixture, member: &str) {
    fixture.cluster.revive(member);
    fixture
        .wait_for_view(|view| view.member(&member.into()).unwrap().state == MemberState::InStep)
        .await;
}

/// The return of a voter makes no removal worse here, so it adds no warning.
fn four_voters() -> SimulatedCluster {
    SimulatedCluster::healthy(4, 1)
}

fn replace_with_learner(member: &str, learner: &str) -> Goal {
    Goal::Replace {
        member: member.to_owned(),
        with: vec![learner.to_owned()],
    }
}

#[track_caller]
fn assert_moved<T: std::fmt::Debug>(result: Result<T, ControlError>) {
    assert!(
        matches!(result, Err(ControlError::Moved { .. })),
        "{result:?}"
    );
}

async fn assert_contradicted(fixture: &Fixture, plan: &Plan, task: fn(&Task) -> bool, words: &str) {
    let waiting = plans::current(fixture, plan).await;
    let (at, step) = waiting.current().unwrap();
    assert!(task(&step.task), "{step:?}");
    let decision = Decision::default();
    let plans = &fixture.control.plans;
    let refused = plans.confirm(&fixture.ada, &plan.id, None, &decision).await;
    // Without the full stop, pages would raise the first letter of the member's name.
    let is_explained = matches!(
        &refused,
        Err(ControlError::WrongState { what, .. }) if what.contains(words) && what.ends_with('.')
    );
    assert!(is_explained, "{refused:?}");
    assert_eq!(plans::current(fixture, plan).await.current().unwrap().0, at);
}

#[tokio::test]
async fn removal_of_a_dead_voter_is_reviewed_again_when_it_returns() {
    let fixture = Fixture::of(four_voters()).await;
    kill(&fixture, "n3").await;
    let decided = fixture.decided(&fixture.ada, &remove("n3")).await;
    revive(&fixture, "n3").await;
    assert_moved(fixture.submit(&remove("n3"), &decided).await);
    assert!(fixture.cluster.sent().is_empty());
}

#[tokio::test]
async fn approval_does_not_cover_a_voter_that_has_returned() {
    let fixture = approvals::start(tempfile::tempdir().unwrap(), four_voters(), rule(1)).await;
    kill(&fixture, "n3").await;
    let change = fixture.ask(&fixture.ada, &remove("n3")).await.unwrap();
    assert_eq!(change.state, ChangeState::AwaitingApproval);
    revive(&fixture, "n3").await;
    let changes = &fixture.control.changes;
    assert_moved(
        changes
            .approve(&approver("bob"), &change.id.0, &because("it is dead"))
            .await,
    );
    assert!(fixture.cluster.sent().is_empty());
}

#[tokio::test]
async fn plan_for_a_dead_member_is_reviewed_again_when_it_returns() {
    let fixture = plans::fixture(3, 1).await;
    kill(&fixture, "n4").await;
    let goal = replace("n4");
    let plans = &fixture.control.plans;
    let preview = plans.preview(&fixture.ada, CLUSTER, None, &goal).await;
    let request = PlanRequest {
        digest: Some(preview.unwrap().digest),
        goal,
        group: None,
        revision: None,
        reason: "it is dead".to_owned(),
        ticket: None,
    };
    revive(&fixture, "n4").await;
    assert_moved(plans.submit(&fixture.ada, CLUSTER, &request).await);
}

#[tokio::test]
async fn approval_of_a_plan_does_not_cover_a_voter_that_has_returned() {
    let fixture = plans::with_account(approvals::fixture(rule(1)).await).await;
    kill(&fixture, "n3").await;
    let plan = submit(&fixture, &replace_with_learner("n3", "n4")).await;
    assert_eq!(plan.state, PlanState::AwaitingApproval);
    revive(&fixture, "n3").await;
    let plans = &fixture.control.plans;
    assert_moved(
        plans
            .approve(&approver("bob"), &plan.id, &because("it is dead"))
            .await,
    );
    assert!(fixture.cluster.sent().is_empty());
}

#[tokio::test]
async fn approval_does_not_cover_an_upgrade_that_is_now_forbidden() {
    let mut restarts = rule(1);
    restarts.actions = vec![Verb::Transfer];
    let fixture = plans::with_account(approvals::fixture(restarts).await).await;
    let plan = submit(&fixture, &Goal::restart(Some("1.1".to_owned()))).await;
    assert_eq!(plan.state, PlanState::AwaitingApproval);
    fixture.cluster.set_version("n3", "1.2");
    let plans = &fixture.control.plans;
    assert_moved(
        plans
            .approve(&approver("bob"), &plan.id, &because("tested"))
            .await,
    );
    assert!(fixture.cluster.sent().is_empty());
}

#[tokio::test]
async fn approval_of_an_upgrade_reads_forgotten_flags_again() {
    let cluster = SimulatedCluster::healthy(3, 0);
    for (member, _) in cluster.members() {
        cluster.set_version(&member, "3.6.11");
    }
    let has_read = Arc::new(AtomicBool::new(false));
    let (in_poll, in_test) = (Arc::clone(&has_read), Arc::clone(&has_read));
    let driver = cluster.driver_with(DriverHooks {
        after_poll: Box::new(move |_, observation| {
            observation.kind = Kind::Etcd;
            let nodes = observation.nodes.iter_mut();
            for says in nodes.filter_map(|node| node.says.as_mut()) {
                says.setup.experimental_flags = in_poll.load(Ordering::SeqCst).then(Vec::new);
            }
        }),
        after_restart_test: Box::new(move |_, has_news| {
            in_test.store(true, Ordering::SeqCst);
            *has_news = true;
        }),
        ..DriverHooks::default()
    });
    let mut restarts = rule(1);
    restarts.actions = vec![Verb::Transfer];
    let fixture = Fixture::with(cluster, |settings| {
        settings.clusters[0].driver = driver;
        settings.approvals.rules = vec![restarts];
    });
    let fixture = plans::with_account(fixture.await).await;
    let plan = submit(&fixture, &Goal::restart(Some("3.7".to_owned()))).await;
    assert_eq!(plan.state, PlanState::AwaitingApproval);
    // As after a restart of Quorate.
    has_read.store(false, Ordering::SeqCst);
    let plans = &fixture.control.plans;
    let approved = plans
        .approve(&approver("bob"), &plan.id, &because("tested"))
        .await;
    assert!(approved.unwrap().state.is_active());
}

#[tokio::test]
async fn restart_is_not_confirmed_by_the_old_process_or_by_none() {
    let fixture = plans::fixture(3, 0).await;
    let plan = submit(&fixture, &Goal::restart(None)).await;
    wait_for_state(&fixture, &plan, PlanState::Waiting).await;
    let is_restart = |task: &Task| *task == Task::Restart;
    assert_contradicted(&fixture, &plan, is_restart, "n2 has not restarted").await;
    kill(&fixture, "n2").await;
    assert_contradicted(&fixture, &plan, is_restart, "n2 does not respond").await;
}

#[tokio::test]
async fn forced_end_with_a_confirmation_is_no_restart() {
    let fixture = plans::fixture(3, 0).await;
    let plan = submit(&fixture, &Goal::restart(None)).await;
    wait_for_state(&fixture, &plan, PlanState::Waiting).await;
    let how = MaintenanceEnd {
        force: true,
        ..MaintenanceEnd::CONFIRM
    };
    end(
        &fixture,
        &fixture.control.maintenance.open(&fixture.ada)[0],
        how,
    )
    .await;
    let stopped = wait_for_state(&fixture, &plan, PlanState::Stopped).await;
    assert_eq!(stopped.current().unwrap().1.task, Task::Restart);
}

#[tokio::test]
async fn start_is_not_confirmed_while_the_port_is_closed() {
    let fixture = plans::fixture(3, 0).await;
    fixture.cluster.spare(NEW_NODE);
    fixture.cluster.kill(NEW_NODE);
    let plan = submit(&fixture, &replace("n3")).await;
    wait_for_state(&fixture, &plan, PlanState::Waiting).await;
    let is_start = |task: &Task| matches!(task, Task::StartNode { .. });
    assert_contradicted(&fixture, &plan, is_start, "accepts no connections").await;
}

#[tokio::test]
async fn stop_is_not_confirmed_while_the_removed_member_responds() {
    let fixture = plans::fixture(3, 1).await;
    let plan = submit(&fixture, &replace_with_learner("n3", "n4")).await;
    wait_for_state(&fixture, &plan, PlanState::Waiting).await;
    let is_stop = |task: &Task| *task == Task::StopNode;
    assert_contradicted(&fixture, &plan, is_stop, "n3 still runs").await;
}

#[tokio::test]
async fn maintenance_is_not_confirmed_while_its_member_is_down() {
    let fixture = Fixture::small().await;
    let request = MaintenanceRequest {
        expect: Expect::Reboot,
        ..request("n2")
    };
    let id = grant(&fixture, &request).await.id;
    kill(&fixture, "n2").await;
    let maintenance = &fixture.control.maintenance;
    let refused = maintenance
        .end(&fixture.ada, &id, MaintenanceEnd::CONFIRM)
        .await;
    assert!(
        matches!(refused, Err(ControlError::WrongState { .. })),
        "{refused:?}"
    );
    revive(&fixture, "n2").await;
    let ended = maintenance
        .end(&fixture.ada, &id, MaintenanceEnd::CONFIRM)
        .await;
    assert!(ended.unwrap().unproven().is_none());
}

#[tokio::test]
async fn cancelled_plan_has_no_advice_for_a_removal_that_did_not_happen() {
    let fixture = plans::fixture(3, 0).await;
    let plan = submit(&fixture, &replace("n3")).await;
    assert!(plan.notes.concat().contains("starts n3 again"), "{plan:#?}");
    wait_for_state(&fixture, &plan, PlanState::Waiting).await;
    let plans = &fixture.control.plans;
    let cancelled = plans
        .cancel(&fixture.ada, &plan.id, &because("not today"))
        .await;
    assert_eq!(cancelled.unwrap().notes, [""; 0]);
}

#[tokio::test]
async fn upgrade_goes_on_after_a_skipped_restart_and_says_so() {
    let cluster = SimulatedCluster::healthy(3, 0);
    for (member, _) in cluster.members() {
        cluster.set_version(&member, "1.0");
    }
    let fixture = plans::with_account(Fixture::of(cluster).await).await;
    let plan = submit(&fixture, &Goal::restart(Some("1.1".to_owned()))).await;
    let waiting = wait_for_state(&fixture, &plan, PlanState::Waiting).await;
    let (at, step) = waiting.current().unwrap();
    let plans = &fixture.control.plans;
    let reason = because("it is replaced tomorrow");
    plans
        .skip(&fixture.ada, &plan.id, None, &reason)
        .await
        .unwrap();
    let ended = plans::complete(&fixture, &plan).await;
    assert!(ended.steps[at].is_skipped);
    let sentence = format!("was skipped: {}.", step.text);
    assert!(ended.outcome.unwrap().contains(&sentence));
    let entries = fixture.entries().await;
    let entry = entries
        .iter()
        .find(|entry| entry.action == "plan_step_skipped")
        .unwrap();
    assert!(
        entry.text.contains(&sentence) && entry.actor.name == "ada",
        "{entry:?}"
    );
}

#[tokio::test]
async fn skipping_never_lets_a_second_voter_stop() {
    let fixture = plans::fixture(3, 0).await;
    let (plans, ada) = (&fixture.control.plans, &fixture.ada);
    let plan = submit(&fixture, &Goal::restart(None)).await;
    let id = wait_for_state(&fixture, &plan, PlanState::Waiting).await.id;
    let decision = Decision::default();
    let assert_refused = async |words: &str| {
        let refused = plans.skip(ada, &id, None, &decision).await;
        let is_explained =
            matches!(&refused, Err(ControlError::WrongState { what, .. }) if what.contains(words));
        assert!(is_explained, "{refused:?}");
    };
    plans
        .claim(ada, &id, Default::default(), &decision)
        .await
        .unwrap();
    assert_refused("a client carries out").await;
    plans.pause(ada, &id, &decision).await.unwrap();
    plans.resume(ada, &id, &decision).await.unwrap();

    kill(&fixture, "n2").await;
    let skipped = plans.skip(ada, &id, None, &decision).await.unwrap();
    assert_eq!(skipped.current().unwrap().1.task, Task::AwaitReturn);
    assert_refused("cannot be skipped").await;
    assert!(fixture.control.maintenance.open(ada)[0].is_granted());
}
