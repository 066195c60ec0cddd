//! Plans that run to their end: their steps, their order and their audit entries.

use quorate_control::{ControlError, Operator};
use quorate_model::{
    Goal, Plan, PlanRequest, PlanState, PlanStepKind, ReasonCode, Task, Verb, audit::EntryKind,
};
use quorate_simulated::SimulatedCluster;
use quorate_test_base::wait;

use crate::{
    fixture::{CLUSTER, Fixture, WAIT_LIMIT},
    maintenance::kill,
    step_up::create_user,
};

/// The node that new members run on, and its address.
pub const NEW_NODE: &str = "n9";
const NEW_ADDRESS: &str = "10.0.0.9:7000";

/// A plan checks its requester's account before each step, so ada needs one.
pub async fn with_account(mut fixture: Fixture) -> Fixture {
    fixture.ada = create_user(&fixture.control, "ada", "s-1").await;
    fixture
}

pub async fn fixture(voters: usize, learners: usize) -> Fixture {
    with_account(Fixture::of(SimulatedCluster::healthy(voters, learners)).await).await
}

/// An upgrade needs versions with a minor number.
async fn with_release(voters: usize, learners: usize) -> Fixture {
    let cluster = SimulatedCluster::healthy(voters, learners);
    for (member, _) in cluster.members() {
        cluster.set_version(&member, "1.0");
    }
    with_account(Fixture::of(cluster).await).await
}

/// Replaces the member with a node that does not run yet.
pub fn replace(member: &str) -> Goal {
    Goal::Replace {
        member: member.to_owned(),
        with: vec![NEW_ADDRESS.to_owned()],
    }
}

pub fn resize(voters: u32, with: &[&str]) -> Goal {
    let with = with.iter().map(|name| (*name).to_owned()).collect();
    Goal::resize(voters, with)
}

async fn preview(fixture: &Fixture, goal: &Goal) -> Result<Plan, ControlError> {
    fixture
        .control
        .plans
        .preview(&fixture.ada, CLUSTER, None, goal)
        .await
}

/// Works like the dialog: previews the plan, then submits it with the previewed digest.
pub async fn submit_as(
    fixture: &Fixture,
    operator: &Operator,
    goal: &Goal,
) -> Result<Plan, ControlError> {
    let request = PlanRequest {
        goal: goal.clone(),
        group: None,
        revision: None,
        digest: Some(preview(fixture, goal).await?.digest),
        reason: "new hardware".to_owned(),
        ticket: Some("OPS-7".to_owned()),
    };
    fixture
        .control
        .plans
        .submit(operator, CLUSTER, &request)
        .await
}

pub async fn submit(fixture: &Fixture, goal: &Goal) -> Plan {
    submit_as(fixture, &fixture.ada, goal).await.unwrap()
}

pub async fn current(fixture: &Fixture, plan: &Plan) -> Plan {
    let machine = fixture.control.access.command_line_operator();
    fixture.control.plans.get(&machine, &plan.id).await.unwrap()
}

/// Fails at once if the plan ends in another state.
pub async fn wait_for_state(fixture: &Fixture, plan: &Plan, state: PlanState) -> Plan {
    let plan = wait::for_some(&format!("the plan is {state:?}"), WAIT_LIMIT, async || {
        Some(current(fixture, plan).await)
            .filter(|plan| plan.state == state || plan.state.is_final())
    })
    .await;
    assert_eq!(plan.state, state, "{:?}", plan.outcome);
    plan
}

/// Carries out each manual step once, until the plan has succeeded.
pub async fn complete(fixture: &Fixture, plan: &Plan) -> Plan {
    let mut last_step = None;
    loop {
        let plan = wait::for_some("the plan ends or needs a person", WAIT_LIMIT, async || {
            let plan = current(fixture, plan).await;
            let is_new_step = plan.current().map(|(position, _)| position) != last_step;
            (plan.state.is_final() || plan.state == PlanState::Waiting && is_new_step)
                .then_some(plan)
        })
        .await;
        if plan.state.is_final() {
            assert_eq!(plan.state, PlanState::Succeeded, "{:?}", plan.outcome);
            return plan;
        }
        let (position, step) = plan.current().unwrap();
        last_step = Some(position);
        let cluster = &fixture.cluster;
        let member = step.member.as_deref().unwrap();
        match &step.task {
            Task::StartNode { .. } => assert_eq!(cluster.spare(NEW_NODE), NEW_ADDRESS),
            Task::StopNode => cluster.kill(member),
            Task::Restart => {
                assert_ne!(cluster.leader(), Some(member.into()));
                if let Goal::Restart {
                    version: Some(version),
                    ..
                } = &plan.goal
                {
                    cluster.set_version(member, version);
                }
                cluster.restart(member);
            }
            other => panic!("no person can do {other:?}"),
        }
    }
}

/// The changes that the cluster has received.
pub fn sent(fixture: &Fixture) -> Vec<Verb> {
    fixture
        .cluster
        .sent()
        .into_iter()
        .map(|step| step.action.verb())
        .collect()
}

pub fn voters(fixture: &Fixture) -> Vec<String> {
    fixture
        .cluster
        .members()
        .into_iter()
        .filter_map(|(id, votes)| votes.then_some(id))
        .collect()
}

fn restart_order(plan: &Plan) -> Vec<&str> {
    plan.steps
        .iter()
        .filter(|step| step.task == Task::Restart)
        .filter_map(|step| step.member.as_deref())
        .collect()
}

#[tokio::test]
async fn dead_voter_is_removed_before_adding() {
    let fixture = fixture(3, 0).await;
    kill(&fixture, "n3").await;
    let plan = complete(&fixture, &submit(&fixture, &replace("n3")).await).await;
    assert_eq!(plan.lowest_tolerance, 0);
    assert_eq!(
        sent(&fixture),
        [Verb::Remove, Verb::AddLearner, Verb::Promote]
    );
    assert_eq!(voters(&fixture), ["n1", "n2", NEW_NODE]);
}

#[tokio::test]
async fn live_leader_is_replaced_with_each_step_audited() {
    let fixture = fixture(3, 0).await;
    let plan = complete(&fixture, &submit(&fixture, &replace("n1")).await).await;
    assert_eq!(plan.lowest_tolerance, 1);
    let verbs = [
        Verb::AddLearner,
        Verb::Promote,
        Verb::Transfer,
        Verb::Remove,
    ];
    assert_eq!(sent(&fixture), verbs);
    assert_eq!(voters(&fixture), ["n2", "n3", NEW_NODE]);

    let entries = fixture.entries().await;
    for kind in [EntryKind::Intent, EntryKind::Outcome] {
        let found: Vec<_> = entries
            .iter()
            .filter(|entry| entry.kind == kind)
            .map(|entry| (entry.action.as_str(), entry.actor.name.as_str()))
            .collect();
        let by = if kind == EntryKind::Intent {
            "ada"
        } else {
            "Quorate"
        };
        assert_eq!(found, verbs.map(|verb| (verb.as_str(), by)));
    }
    let count = |action: &str| {
        entries
            .iter()
            .filter(|entry| entry.action == action)
            .count()
    };
    let others = plan
        .steps
        .iter()
        .filter(|step| step.kind != PlanStepKind::Change);
    assert_eq!(count("plan_step_done"), others.count());
    assert_eq!((count("plan_requested"), count("plan_ended")), (1, 1));
}

#[tokio::test]
async fn growing_promotes_the_named_learners() {
    let fixture = fixture(3, 3).await;
    complete(&fixture, &submit(&fixture, &resize(5, &["n4", "n6"])).await).await;
    assert_eq!(voters(&fixture), ["n1", "n2", "n3", "n4", "n6"]);
}

#[tokio::test]
async fn shrinking_removes_dead_voter_and_keeps_leader() {
    let fixture = fixture(5, 0).await;
    kill(&fixture, "n2").await;
    complete(&fixture, &submit(&fixture, &resize(3, &[])).await).await;
    assert_eq!(sent(&fixture), [Verb::Remove, Verb::Remove]);
    assert_eq!(
        fixture.cluster.sent()[0].action.member(),
        Some(&"n2".into())
    );
    assert_eq!(fixture.cluster.leader(), Some("n1".into()));
}

#[tokio::test]
async fn evacuation_promotes_learner_of_another_zone() {
    let fixture = Fixture::with(SimulatedCluster::healthy(3, 2), |settings| {
        let zones = [
            ("n1", "a"),
            ("n2", "b"),
            ("n3", "c"),
            ("n4", "c"),
            ("n5", "d"),
        ];
        let zones = zones.map(|(member, zone)| (member.to_owned(), zone.to_owned()));
        settings.clusters[0].registration.zones = zones.into();
    });
    let fixture = with_account(fixture.await).await;
    let goal = Goal::Evacuate {
        zone: "c".to_owned(),
        with: Vec::new(),
    };
    complete(&fixture, &submit(&fixture, &goal).await).await;
    assert_eq!(voters(&fixture), ["n1", "n2", "n5"]);
    assert_eq!(fixture.cluster.members().len(), 3);
}

#[tokio::test]
async fn upgrade_orders_snapshot_broken_learner_follower_leader() {
    let fixture = with_release(3, 1).await;
    kill(&fixture, "n3").await;
    let goal = Goal::restart(Some("1.1".to_owned()));
    let plan = preview(&fixture, &goal).await.unwrap();
    assert_eq!(plan.steps[0].task, Task::Snapshot);
    assert_eq!(restart_order(&plan), ["n3", "n4", "n2", "n1"]);
    assert!(fixture.control.plans.open(&fixture.ada).is_empty());
}

#[tokio::test]
async fn reached_goal_and_foreign_address_are_refused() {
    let fixture = fixture(3, 0).await;
    let Err(ControlError::Refused { checks }) = preview(&fixture, &resize(3, &[])).await else {
        panic!("a plan without steps was accepted");
    };
    assert_eq!(checks[0].code, ReasonCode::NothingToDo);
    let foreign = preview(&fixture, &resize(4, &["192.0.2.1:7000"])).await;
    assert!(matches!(
        foreign,
        Err(ControlError::AddressNotAllowed { .. })
    ));
}

mod full {
    use super::*;

    #[tokio::test]
    async fn upgrade_takes_one_member_at_a_time() {
        let fixture = with_release(3, 0).await;
        let version = Some("1.1".to_owned());
        let plan = submit(&fixture, &Goal::restart(version)).await;
        let plan = complete(&fixture, &plan).await;
        assert_eq!(restart_order(&plan).last(), Some(&"n1"));
        assert_eq!(sent(&fixture), [Verb::Snapshot, Verb::Transfer]);
        let newest_first = fixture
            .control
            .maintenance
            .list(&fixture.ada, None, None, 10)
            .await
            .unwrap()
            .items;
        assert_eq!(newest_first.len(), 3);
        for pair in newest_first.windows(2) {
            assert!(pair[1].ended_at.unwrap() <= pair[0].granted_at.unwrap());
        }
    }
}
