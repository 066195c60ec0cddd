//! What a policy's open plan does when the cluster changes, and what it means for issues.

use quorate_model::{IssueCode, NextStep, StopReason, Term};

use super::*;
use crate::rules::{
    planning::plan::{Next, StepEvidence},
    view::render,
};

fn next_step(plan: &Plan, case: &Case) -> Next {
    let evidence = StepEvidence {
        view: &case.view(),
        registration: &case.cluster.registration(),
        group_table: None,
        change: None,
        maintenance: None,
        is_listening: false,
        probes: &[],
        has_upload: false,
        not_allowed: &[],
    };
    plan::next(plan, &evidence, case.cluster.at)
}

#[test]
fn late_start_spares_voter_that_has_returned() {
    let next = next_step(&due().plan(), &due().returned("n3").after(MINUTE));
    assert_eq!(next, Next::Stop(StopReason::MemberReturned));
}

#[test]
fn late_start_waits_for_a_maintenance() {
    let next = next_step(
        &due().plan(),
        &due().staged(|cluster| cluster.in_maintenance("n4")),
    );
    assert!(matches!(next, Next::Wait(_)), "{next:?}");
}

#[test]
fn plan_stops_when_its_learner_fails() {
    let case = || {
        Case::new("ab", "c")
            .with(|case| case.policy.voters = Some(3))
            .after(MINUTE)
    };
    let next = next_step(&case().plan(), &case().failed("n3"));
    assert_eq!(next, Next::Stop(StopReason::LearnerFailed));
}

#[test]
fn own_transfer_is_no_outage() {
    let case = Case::new("abc", "")
        .with(|case| case.policy.leader_zones = vec!["c".to_owned()])
        .after(MINUTE);
    let mut plan = case.plan();
    plan.state = PlanState::Running;
    for (open, is_planned) in [(plan::summary(&plan), true), (None, false)] {
        let mut cluster = case.cluster.clone();
        cluster.work.plan = open;
        cluster = cluster.says("n1", |report| report.claims_leadership = false);
        for id in ["n1", "n2", "n3"] {
            cluster = cluster.names(id, None);
        }
        cluster = cluster.later(1_000).poll();
        let is_muted = |after_ms| {
            let issues = cluster.clone().later(after_ms).view().issues;
            issues
                .iter()
                .find(|issue| issue.code == IssueCode::NoLeader)
                .unwrap()
                .muted
        };
        assert_eq!((is_muted(1_000), is_muted(6_000)), (is_planned, false));

        for id in ["n1", "n2"] {
            cluster = cluster.names(id, Some("n3"));
            cluster = cluster.says(id, |report| report.term = Some(Term(5)));
        }
        let memory = cluster.claims("n3", 5).later(1_000).poll().memory;
        assert_eq!(memory.leader, Some("n3".into()));
        assert_eq!(memory.trends.leader_changes.is_empty(), is_planned);
    }
}

#[test]
fn advice_does_not_compete_with_the_plan() {
    let case = due();
    let next_steps = |plan: Option<&str>| -> Vec<NextStep> {
        let mut state = case.cluster.state();
        state.registration.policy = Some(case.policy.clone());
        state.work.policy = Some(PolicyStatus {
            plan: plan.map(str::to_owned),
            ..case.decision().status
        });
        let issues = render(&state, case.cluster.at).issues.into_iter();
        let of_voter = issues.filter(|issue| issue.member == Some("n3".into()));
        of_voter.flat_map(|issue| issue.next_steps).collect()
    };
    let is_change = |step: &NextStep| step.action.is_some() || step.plan.is_some();
    assert!(next_steps(None).iter().any(is_change));
    let with_plan = next_steps(Some("019c"));
    assert!(!with_plan.iter().any(is_change), "{with_plan:?}");
    assert_eq!(with_plan.last(), Some(&crate::text::policy_has_plan()));
}

#[test]
fn only_a_chore_gives_way_to_a_repair() {
    let open = |case: Case, goal: Goal| {
        let plan = Plan {
            goal,
            state: PlanState::Paused,
            ..due().plan()
        };
        case.with(|case| {
            case.cluster.work.plan = plan::summary(&plan);
            case.own_plan = Some(plan);
        })
        .decision()
        .order
    };
    assert!(matches!(
        open(due(), Goal::Defragment),
        Some(Order::Withdraw(_))
    ));
    assert_eq!(
        open(due().returned("n3").after(MINUTE), Goal::Defragment),
        None
    );
    assert_eq!(
        open(
            due(),
            Goal::Replace {
                member: "n3".to_owned(),
                with: Vec::new()
            }
        ),
        None
    );

    let chore = Plan {
        goal: Goal::Defragment,
        ..due().plan()
    };
    assert_eq!(
        due().with_ended(chore, PlanState::Stopped).outcome(),
        due().outcome()
    );
}
