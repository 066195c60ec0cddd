//! Policies: their limits, their pauses, and how their plans meet people and restarts.

use quorate_control::{ControlError, Settings};
use quorate_domain::{policy, policy::MAX_REPAIRS};
use quorate_model::{
    AccessRole, Goal, Plan, PlanRequest, PlanState, Policy, PolicyMode, PolicyState, PolicyStatus,
    Verb,
};
use quorate_simulated::{Fault, SimulatedCluster};
use quorate_test_base::wait;

use crate::{
    approvals::{HOUR_MS, approver, because, rule},
    fixture::{CLUSTER, Fixture, WAIT_LIMIT, person, settings},
    maintenance::{grant, request},
    plans::{current, replace, sent, submit, voters, wait_for_state, with_account},
    step_up::{by_password, challenge_id, move_session, rules},
};

/// Gives each cluster a policy that replaces a failed voter after one second.
fn set_policy(settings: &mut Settings, mode: PolicyMode) {
    for cluster in &mut settings.clusters {
        cluster.polling.idle = cluster.polling.active;
        cluster.registration.policy = Some(Policy {
            replace_after_ms: 1_000,
            pause_after_repair_ms: HOUR_MS,
            ..Policy::new(mode)
        });
    }
}

pub fn set_automatic(settings: &mut Settings) {
    set_policy(settings, PolicyMode::Automatic);
}

/// A policy that proposes to replace `n3` with `n4`.
async fn proposing() -> (Fixture, Plan) {
    let cluster = SimulatedCluster::healthy(3, 1);
    let fixture = Fixture::with(cluster, |settings| {
        set_policy(settings, PolicyMode::Propose)
    })
    .await;
    let fixture = with_account(fixture).await;
    fixture.cluster.kill("n3");
    let proposal = wait_for_newest(&fixture, PlanState::Proposed).await;
    (fixture, proposal)
}

async fn wait_for_newest(fixture: &Fixture, state: PlanState) -> Plan {
    wait::for_some(
        &format!("the newest plan is {state:?}"),
        WAIT_LIMIT,
        async || {
            let newest = fixture
                .control
                .plans
                .list(&fixture.ada, None, None, 1)
                .await
                .unwrap()
                .items
                .pop();
            newest.filter(|plan| plan.state == state)
        },
    )
    .await
}

pub fn status(fixture: &Fixture) -> PolicyStatus {
    let policy = fixture.control.policies.get(&fixture.ada, CLUSTER);
    policy.unwrap().status
}

async fn assert_withdrawn(fixture: &Fixture, plan: &Plan) {
    let ended = wait_for_state(fixture, plan, PlanState::Cancelled).await;
    assert!(ended.is_withdrawn, "{:?}", ended.outcome);
}

#[tokio::test]
async fn five_failures_are_repaired_three_at_a_time() {
    let clusters: Vec<SimulatedCluster> = (0..5).map(|_| SimulatedCluster::healthy(3, 1)).collect();
    let fixture = Fixture::with(clusters[0].clone(), |all| {
        for (number, cluster) in clusters.iter().enumerate().skip(1) {
            let mut other = settings(&all.data_dir, cluster).clusters;
            other[0].registration.name = format!("green-{number}").as_str().into();
            all.clusters.append(&mut other);
        }
        set_automatic(all);
    })
    .await;
    for cluster in &clusters {
        cluster.next_change(Fault::Held);
        cluster.kill("n3");
    }
    let control = &fixture.control;
    let ada = &fixture.ada;
    let repairs_within_limit = || {
        let open = control.plans.open(ada).into_iter();
        let count = open.filter(policy::is_repairing).count();
        assert!(count <= MAX_REPAIRS, "{count} repairs are open");
        count
    };
    wait::for_some(
        "two clusters wait for the other three",
        WAIT_LIMIT,
        async || {
            let waiting = control
                .policies
                .list(ada)
                .into_iter()
                .filter(|policy| policy.status.sentence.contains("three other clusters"));
            (repairs_within_limit() == MAX_REPAIRS && waiting.count() == 2).then_some(())
        },
    )
    .await;

    clusters.iter().for_each(SimulatedCluster::carry_out);
    let is_repaired = |cluster: &SimulatedCluster| {
        cluster
            .members()
            .into_iter()
            .filter(|(_, votes)| *votes)
            .map(|(id, _)| id)
            .eq(["n1", "n2", "n4"])
    };
    wait::for_some("all clusters are repaired", WAIT_LIMIT, async || {
        (repairs_within_limit() == 0 && clusters.iter().all(is_repaired)).then_some(())
    })
    .await;
}

#[tokio::test]
async fn wait_after_repair_survives_restart_until_resumed() {
    let fixture = Fixture::with(SimulatedCluster::healthy(3, 2), set_automatic).await;
    fixture.cluster.kill("n3");
    let repair = wait_for_newest(&fixture, PlanState::Succeeded).await;
    let (directory, cluster) = fixture.stop().await;
    let again = Fixture::again_with(directory, cluster, set_automatic).await;
    again.cluster.kill("n2");
    let blocked = wait::for_some(
        "the policy waits after its repair",
        WAIT_LIMIT,
        async || Some(status(&again)).filter(|status| status.can_resume),
    )
    .await;
    assert_eq!(blocked.state, PolicyState::Blocked);
    assert_eq!(blocked.until, repair.ended_at.map(|at| at.plus_ms(HOUR_MS)));
    assert_eq!(sent(&again), [Verb::Demote, Verb::Promote]);

    let policies = &again.control.policies;
    let reason = because("two broken disks");
    policies
        .resume(&again.ada, Some(CLUSTER), &reason)
        .await
        .unwrap();
    wait::for_some("the second voter is replaced", WAIT_LIMIT, async || {
        (voters(&again) == ["n1", "n4", "n5"]).then_some(())
    })
    .await;
}

#[tokio::test]
async fn operator_pauses_the_running_plan_with_its_policy() {
    let fixture = Fixture::with(SimulatedCluster::healthy(3, 1), set_automatic).await;
    let plans = &fixture.control.plans;
    let policies = &fixture.control.policies;
    let olga = person("olga", AccessRole::Operator);
    let reason = because("wrong zone");
    fixture.cluster.next_change(Fault::Held);
    fixture.cluster.kill("n3");
    fixture.wait_until_sent().await;
    let plan = wait_for_newest(&fixture, PlanState::Running).await;
    // Operators may not demote, so they cannot control the plan itself.
    let refused = plans.pause(&olga, &plan.id, &reason).await;
    assert!(matches!(refused, Err(ControlError::NotAllowed { .. })));

    policies.pause(&olga, Some(CLUSTER), &reason).await.unwrap();
    assert_eq!(status(&fixture).state, PolicyState::Paused);
    fixture.cluster.carry_out();
    fixture.until_idle().await;
    policies
        .resume(&olga, Some(CLUSTER), &reason)
        .await
        .unwrap();
    assert_eq!(current(&fixture, &plan).await.state, PlanState::Paused);
    assert_eq!(sent(&fixture), [Verb::Demote]);

    plans.resume(&fixture.ada, &plan.id, &reason).await.unwrap();
    wait_for_state(&fixture, &plan, PlanState::Succeeded).await;
}

#[tokio::test]
async fn proposal_gives_way_to_a_plan() {
    let (fixture, proposal) = proposing().await;
    let plan = submit(&fixture, &replace("n3")).await;
    assert_withdrawn(&fixture, &proposal).await;
    // The end of the proposal must not take the person's plan off the cluster.
    let view = fixture.control.monitor.view_now(&fixture.ada, CLUSTER);
    assert_eq!(view.unwrap().plan.map(|plan| plan.id), Some(plan.id));
}

#[tokio::test]
async fn proposal_gives_way_to_maintenance() {
    let (fixture, proposal) = proposing().await;
    grant(&fixture, &request("n3")).await;
    assert_withdrawn(&fixture, &proposal).await;
}

#[tokio::test]
async fn returned_voter_ends_proposal_without_a_wait() {
    let (fixture, proposal) = proposing().await;
    fixture.cluster.revive("n3");
    assert_withdrawn(&fixture, &proposal).await;
    fixture.cluster.kill("n3");
    let next = wait_for_newest(&fixture, PlanState::Proposed).await;
    assert_ne!(next.id, proposal.id);
    assert!(sent(&fixture).is_empty());
}

#[tokio::test]
async fn approval_starts_no_plan_of_a_removed_policy() {
    let set_rule = |settings: &mut Settings| settings.approvals.rules = vec![rule(1)];
    let fixture = Fixture::with(SimulatedCluster::healthy(3, 1), |settings| {
        set_automatic(settings);
        set_rule(settings);
    })
    .await;
    fixture.cluster.kill("n3");
    let plan = wait_for_newest(&fixture, PlanState::AwaitingApproval).await;
    let (directory, cluster) = fixture.stop().await;
    let again = Fixture::again_with(directory, cluster, set_rule).await;
    again.settled().await;
    let bob = approver("bob");
    let reason = because("checked the steps");
    // It does not matter whether the plan ends before or after its approval.
    let _approved = again.control.plans.approve(&bob, &plan.id, &reason).await;
    wait::for_some("the plan ends", WAIT_LIMIT, async || {
        current(&again, &plan).await.state.is_final().then_some(())
    })
    .await;
    assert!(sent(&again).is_empty());
}

#[tokio::test]
async fn proposal_of_a_removed_policy_is_withdrawn() {
    let (fixture, proposal) = proposing().await;
    let (directory, cluster) = fixture.stop().await;
    assert_withdrawn(&Fixture::again(directory, cluster).await, &proposal).await;
}

#[tokio::test]
async fn person_cannot_request_a_shape_that_nobody_proposes() {
    let (fixture, proposal) = proposing().await;
    let plans = &fixture.control.plans;
    let ada = &fixture.ada;
    let mut shape = policy::shape_of(&proposal).unwrap().clone();
    for change in shape.changes.values_mut() {
        change.promote.clear();
    }
    let request = PlanRequest {
        goal: Goal::Reshape { shape },
        group: None,
        revision: fixture.settled().await.revision.map(|revision| revision.0),
        digest: None,
        reason: "only the demotion".to_owned(),
        ticket: None,
    };
    let previewed = plans.preview(ada, CLUSTER, None, &request.goal).await;
    assert!(matches!(previewed, Err(ControlError::Invalid { .. })));
    let submitted = plans.submit(ada, CLUSTER, &request).await;
    assert!(
        matches!(submitted, Err(ControlError::WrongState { .. })),
        "{submitted:?}"
    );
    assert_eq!(plans.open(ada), [proposal]);
}

#[tokio::test]
async fn starting_a_proposal_needs_step_up() {
    let (fixture, proposal) = proposing().await;
    let control = &fixture.control;
    let reason = because("n3 has a broken disk");
    control.step_up.set_rules(rules());
    let confirmed = control
        .plans
        .confirm(&fixture.ada, &proposal.id, None, &reason);
    let challenge = challenge_id(confirmed.await);
    let state = current(&fixture, &proposal).await.state;
    assert_eq!(state, PlanState::Proposed);

    let passed = by_password(&fixture, &fixture.ada, &challenge).await;
    let ada = move_session(control, &fixture.ada, "s-2").await;
    let (proof, action) = control.step_up.prove(&ada, passed).await.unwrap();
    let started = control.plans.submit_with_proof(&ada, proof, &action);
    assert_eq!(started.await.unwrap().id, proposal.id);
    let plan = wait_for_state(&fixture, &proposal, PlanState::Succeeded).await;
    assert_eq!(plan.requested_by.unwrap().name, "ada");
    assert_eq!(voters(&fixture), ["n1", "n2", "n4"]);
}

#[tokio::test]
async fn request_for_a_plan_does_not_delay_a_repair() {
    let fixture = Fixture::with(SimulatedCluster::healthy(3, 1), |settings| {
        set_automatic(settings);
        settings.approvals.rules = vec![rule(1)];
        settings.approvals.rules[0].actions = vec![Verb::AddLearner];
    })
    .await;
    let request = submit(&fixture, &replace("n2")).await;
    assert_eq!(request.state, PlanState::AwaitingApproval);
    fixture.cluster.kill("n3");
    wait_for_newest(&fixture, PlanState::Succeeded).await;
}
