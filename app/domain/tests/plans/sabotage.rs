//! The checker must catch plans and executors that are unsafe on purpose.

use quorate_domain::{
    plan,
    plan::{Next, Work},
};
use quorate_model::{Action, Goal, Kind, StopReason, Task, WaitReason};

use crate::{
    cases::{Case, Shape},
    run::Run,
    search::{Counts, Faults, explore},
};

const THREE_VOTERS: Shape = Shape {
    voters: 3,
    dead_voters: 0,
    learners: 0,
    dead_learners: 0,
};

fn replacement() -> Case {
    Case::replace(&THREE_VOTERS.cluster(Kind::Agent), 1, 1)
}

#[track_caller]
fn assert_caught(case: &Case, faults: Faults, expected: &str, sabotage: impl FnOnce(&mut Run)) {
    let mut run = Run::start(case).unwrap();
    sabotage(&mut run);
    let violation = explore(case, run, faults, &mut Counts::default()).unwrap_err();
    assert!(violation.contains(expected), "{violation}");
}

#[test]
fn catches_restart_that_ignores_a_new_failure() {
    let case = Case::rolling(&THREE_VOTERS.cluster(Kind::Agent), Goal::restart(None));
    assert_caught(&case, Faults::One, "loses the majority", |run| {
        run.executor = |plan, evidence, now| {
            let restarts = plan
                .current()
                .is_some_and(|(_, step)| step.task == Task::Restart);
            match plan::next(plan, evidence, now) {
                Next::Wait(_) if restarts => Next::Wait(WaitReason::Person),
                other => other,
            }
        };
    });
}

#[test]
fn catches_removal_before_the_new_voter_joins() {
    assert_caught(&replacement(), Faults::None, "less tolerance", |run| {
        run.plan.steps.sort_by_key(|step| step.task != Task::Remove);
        run.executor = |plan, evidence, now| match plan::next(plan, evidence, now) {
            Next::Wait(WaitReason::LowTolerance) => Next::Start(Work::Change(Action::Remove {
                member: "n2".into(),
            })),
            other => other,
        };
    });
}

#[test]
fn catches_change_repeated_after_unknown_result() {
    assert_caught(&replacement(), Faults::One, "sent twice", |run| {
        run.executor = |plan, evidence, now| match plan::next(plan, evidence, now) {
            Next::Pause(_) => Next::Again,
            other => other,
        };
    });
}

#[test]
fn catches_plan_that_lacks_a_step() {
    assert_caught(
        &replacement(),
        Faults::None,
        "without reaching its goal",
        |run| {
            run.plan
                .steps
                .retain(|step| !matches!(step.task, Task::Remove | Task::StopNode));
        },
    );
}

#[test]
fn catches_stop_for_an_early_join() {
    assert_caught(&replacement(), Faults::One, "towards its goal", |run| {
        run.executor = |plan, evidence, now| match plan::next(plan, evidence, now) {
            Next::Finish(Some(_)) if evidence.change.is_none() => {
                Next::Stop(StopReason::MemberReturned)
            }
            other => other,
        };
    });
}

#[test]
fn catches_success_with_a_stranger() {
    assert_caught(
        &replacement(),
        Faults::One,
        "without reaching its goal",
        |run| {
            run.executor = |plan, evidence, now| {
                let mut view = evidence.view.clone();
                view.members.retain(|member| member.name != "n5");
                plan::next(
                    plan,
                    &plan::StepEvidence {
                        view: &view,
                        ..*evidence
                    },
                    now,
                )
            };
        },
    );
}

#[test]
fn catches_request_to_empty_an_early_member() {
    assert_caught(&replacement(), Faults::One, "empty or retire", |run| {
        run.executor = |plan, evidence, now| match plan.current() {
            Some((0, _)) if evidence.view.member(&"n4".into()).is_some() => {
                Next::Wait(WaitReason::Person)
            }
            _ => plan::next(plan, evidence, now),
        };
    });
}
