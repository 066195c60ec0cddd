//! Which members a plan takes, and what it offers after a stop.

use quorate_domain::{
    plan,
    plan::{Next, StepChange, StepEvidence},
};
use quorate_model::{
    Action, ChangeState, Deviation, Goal, IssueCode, Kind, PlanState, StopReason, Task, WaitReason,
};

use crate::{
    cases::{Case, Shape, named_voters},
    cluster::{Cluster, Joins, NEW_VERSION, Node, Process},
    faults::{Delivery, Fault},
    run::Run,
    search::{Counts, Faults, explore},
};

fn voters(kind: Kind, voters: usize) -> Cluster {
    Shape {
        voters,
        dead_voters: 0,
        learners: 0,
        dead_learners: 0,
    }
    .cluster(kind)
}

fn start(cluster: &Cluster, goal: Goal) -> Run {
    Run::start(&Case::rolling(cluster, goal)).unwrap()
}

fn finish(mut run: Run, state: PlanState) -> Run {
    while run.plan.state.is_active() {
        run.take_step().unwrap();
    }
    assert_eq!(run.plan.state, state, "{:?}", run.plan.outcome);
    run
}

fn members_after(cluster: &Cluster, goal: Goal) -> Vec<usize> {
    let run = finish(start(cluster, goal), PlanState::Succeeded);
    run.cluster.roles().into_keys().collect()
}

fn resize(voters: u32, with: &[&str], remove: &[&str]) -> Goal {
    let owned = |names: &[&str]| names.iter().copied().map(str::to_owned).collect();
    Goal::Resize {
        voters,
        with: owned(with),
        remove: owned(remove),
    }
}

fn replace(member: &str, with: &str) -> Goal {
    Goal::Replace {
        member: member.to_owned(),
        with: vec![with.to_owned()],
    }
}

fn offered(run: &Run) -> Option<Goal> {
    run.plan
        .next_steps
        .iter()
        .find_map(|step| step.plan.clone())
}

#[test]
fn old_versions_leave_first_unless_others_are_named() {
    let mut cluster = voters(Kind::Vault, 6);
    for node in &mut cluster.nodes[3..] {
        node.version = NEW_VERSION;
    }
    assert_eq!(members_after(&cluster, resize(3, &[], &[])), [4, 5, 6]);
    assert_eq!(
        members_after(&cluster, resize(3, &[], &["n4", "n5", "n6"])),
        [1, 2, 3]
    );
    assert_eq!(members_after(&cluster, resize(3, &[], &["n5"])), [1, 4, 6]);
    assert_eq!(
        members_after(&cluster, resize(4, &["n3"], &[])),
        [3, 4, 5, 6]
    );
}

#[test]
fn voter_that_has_joined_replaces_another() {
    let cluster = voters(Kind::Vault, 4);
    for with in ["n4", &cluster.nodes[3].address()] {
        assert_eq!(members_after(&cluster, replace("n2", with)), [1, 3, 4]);
    }
}

#[test]
fn contradictory_goals_are_refused() {
    let goals = [
        replace("n2", "n3"),
        replace("n2", "n3=https://10.0.0.4:7000"),
        resize(3, &[], &["n2"]),
        resize(2, &["n2"], &["n2"]),
        resize(1, &[], &["n2", "n2"]),
        resize(1, &["n2", "n3"], &[]),
        resize(2, &[], &["n9"]),
    ];
    for goal in goals {
        let case = Case::rolling(&voters(Kind::Openbao, 3), goal);
        assert!(Run::start(&case).is_err(), "{:?}", case.goal);
    }
}

#[test]
fn name_of_new_member_need_not_be_its_id() {
    for kind in [Kind::Etcd, Kind::Openbao, Kind::Vault] {
        let mut cluster = voters(kind, 3);
        cluster.stop(2);
        cluster.nodes.push(Node::empty(4));
        let goal = replace("n3", "n3=https://10.0.0.4:7000");
        assert_eq!(members_after(&cluster, goal), [1, 2, 4], "{kind:?}");
    }
}

#[test]
fn voter_that_is_back_is_not_emptied() {
    for (kind, votes, state) in [
        (Kind::Openbao, true, PlanState::Succeeded),
        (Kind::Openbao, false, PlanState::Succeeded),
        (Kind::Etcd, true, PlanState::Stopped),
    ] {
        let mut cluster = voters(kind, 3);
        cluster.stop(2);
        let mut run = start(&cluster, replace("n3", &cluster.nodes[2].address()));
        run.inject(Fault::OutsideJoin { node: 2, votes });
        let run = finish(run, state);
        assert_eq!(run.cluster.roles(), cluster.roles());
        assert_eq!(run.cluster.nodes[2].starts, 1);
        assert_eq!(run.plan.next_steps, []);
    }
}

#[test]
fn failed_plan_is_not_offered_again() {
    for fault in [Fault::NextChange(Delivery::Rejected), Fault::Dies(1)] {
        let mut run = Run::start(&Case::replace(&voters(Kind::Etcd, 3), 2, 1)).unwrap();
        run.inject(fault);
        let run = finish(run, PlanState::Stopped);
        assert_eq!(offered(&run), None, "{fault:?}");
        assert!(run.plan.next_steps[0].text.contains("ctl replace model n3"));
    }
}

#[test]
fn offered_plan_finishes_an_interrupted_one() {
    let mut run = Run::start(&Case::replace(&voters(Kind::Openbao, 3), 2, 1)).unwrap();
    while run.plan.current().unwrap().1.task != Task::Promote {
        run.take_step().unwrap();
    }
    run.inject(Fault::OutsideAdd);
    let run = finish(run, PlanState::Stopped);
    assert_eq!(
        members_after(&run.cluster, offered(&run).unwrap()),
        [1, 2, 4, 5]
    );
}

#[test]
fn name_does_not_stand_for_the_approved_address() {
    for kind in [Kind::Openbao, Kind::Raftadmin] {
        let mut cluster = voters(kind, 3);
        cluster.nodes.push(Node::empty(4));
        let address = cluster.nodes[3].address();
        let mut run = start(&cluster, replace("n3", &format!("n5={address}")));
        run.take_step().unwrap();
        run.inject(Fault::OutsideAdd);
        let view = run.view();
        let member = run.plan.steps[1].member_id.clone();
        for state in [ChangeState::Failed, ChangeState::Unknown] {
            let change = StepChange {
                action: Action::AddLearner {
                    address: address.clone(),
                    member: member.clone(),
                },
                state,
                is_unsent: false,
                is_delayed: false,
                has_found_data: false,
                text: None,
                new_member: member.clone(),
            };
            let evidence = StepEvidence {
                change: Some(&change),
                ..run.evidence(&view)
            };
            let next = plan::next(&run.plan, &evidence, run.now);
            assert!(
                matches!(
                    next,
                    Next::Stop(StopReason::Deviation(Deviation::Joined { .. }))
                ),
                "{kind:?} {state:?}: {next:?}"
            );
        }
    }
}

#[test]
fn outcome_names_why_a_member_cannot_join() {
    let mut cluster = voters(Kind::Etcd, 3);
    cluster.stop(2);
    let mut run = Run::start(&Case::replace(&cluster, 2, 1)).unwrap();
    run.now = run.now.plus_ms(60_000);
    let mut view = run.view();
    let step = &run.plan.steps[0];
    let issue = view
        .issues
        .iter_mut()
        .find(|issue| issue.member == step.member_id)
        .unwrap();
    (issue.code, issue.text) = (IssueCode::MemberCannotJoin, "The cause.".to_owned());
    let outcome = plan::stop_outcome(
        &StopReason::Timeout(WaitReason::NotInSync),
        step,
        Some(&view),
    );
    assert!(outcome.contains("The cause."), "{outcome}");
}

#[test]
fn member_that_runs_with_its_data_is_emptied_before_it_joins() {
    for kind in [Kind::Openbao, Kind::Vault] {
        let mut cluster = voters(kind, 3);
        cluster.nodes[2].process = Process::Sealed;
        let run = start(&cluster, replace("n3", &cluster.nodes[2].address()));
        let run = finish(run, PlanState::Succeeded);
        let node = &run.cluster.nodes[2];
        assert!(node.is_voter() && node.starts == 1, "{kind:?}: {node:?}");
    }
}

#[test]
fn sealed_former_vault_voter_needs_a_confirmation() {
    let mut run = start(
        &voters(Kind::Vault, 2),
        resize(3, &["https://10.0.0.3:7000"], &[]),
    );
    run.plan.steps[0].holds_since = Some(run.now.minus_ms(60_000));
    let mut view = run.view();
    assert_eq!(
        plan::next(&run.plan, &run.evidence(&view), run.now),
        Next::Finish(None)
    );
    view.issues[0].code = IssueCode::FormerVoterRunning;
    let mut plan = run.plan.clone();
    let evidence = run.evidence(&view);
    for _ in 0..2 {
        let next = plan::next(&plan, &evidence, run.now);
        plan::advance(&mut plan, &next, &evidence, run.now);
        assert_eq!(plan.state, PlanState::Waiting);
        assert!(plan.steps[0].needs_confirmation);
    }
}

#[test]
fn host_name_among_ip_addresses_gets_a_warning() {
    for (with, warns) in [
        ("https://bao-4.example:7000", true),
        ("https://10.0.0.4:7000", false),
    ] {
        let checks = start(&voters(Kind::Openbao, 3), replace("n3", with))
            .plan
            .checks;
        assert_eq!(
            checks.iter().any(|check| check.text.contains("api_addr")),
            warns,
            "{checks:?}"
        );
    }
}

#[test]
fn openziti_upgrade_stops_for_a_new_learner() {
    let mut run = start(
        &voters(Kind::Openziti, 3),
        Goal::restart(Some(NEW_VERSION.to_owned())),
    );
    run.inject(Fault::OutsideAdd);
    let run = finish(run, PlanState::Stopped);
    let run = finish(
        start(&run.cluster, offered(&run).unwrap()),
        PlanState::Succeeded,
    );
    assert_eq!(run.cluster.count(|node| node.version == NEW_VERSION), 4);
}

#[test]
fn plan_with_an_address_that_is_not_allowed_is_not_offered() {
    let mut run = Run::start(&Case::replace(&voters(Kind::Etcd, 3), 2, 1)).unwrap();
    let view = run.view();
    for not_allowed in [Vec::new(), vec![run.cluster.nodes[3].address()]] {
        let evidence = StepEvidence {
            not_allowed: &not_allowed,
            ..run.evidence(&view)
        };
        let mut plan = run.plan.clone();
        plan::end(
            &mut plan,
            PlanState::Cancelled,
            String::new(),
            Some(&evidence),
            run.now,
        );
        let step = &plan.next_steps[0];
        assert_eq!(step.plan.is_some(), not_allowed.is_empty(), "{step:?}");
        assert_eq!(step.text.contains("join_allowed"), step.plan.is_none());
    }
}

#[test]
fn named_voters_leave_and_stay_with_any_fault() {
    for case in named_voters(&voters(Kind::Vault, 4)) {
        explore(
            &case,
            Run::start(&case).unwrap(),
            Faults::One,
            &mut Counts::default(),
        )
        .unwrap();
    }
}

fn under_systemd(cluster: &Cluster, goal: Goal) -> Case {
    let mut case = Case::rolling(cluster, goal);
    case.is_systemd = true;
    case
}

#[test]
fn member_is_replaced_on_its_own_machine() {
    for (kind, joins) in [
        (Kind::Etcd, Joins::OnRequest),
        (Kind::Openbao, Joins::OnRequest),
        (Kind::Openbao, Joins::WhenUnsealed),
        (Kind::Openbao, Joins::AtStart),
        (Kind::Vault, Joins::OnRequest),
        (Kind::Vault, Joins::AtStart),
    ] {
        for (at, process) in [
            (0, Process::Running),
            (2, Process::Running),
            (2, Process::Stopped),
        ] {
            let mut cluster = voters(kind, 3);
            (cluster.nodes[at].joins, cluster.nodes[at].process) = (joins, process);
            let name = cluster.nodes[at].id().0;
            let goal = replace(&name, &format!("10.0.0.{}", at + 1));
            for case in [
                Case::rolling(&cluster, goal.clone()),
                under_systemd(&cluster, goal),
            ] {
                let run = finish(Run::start(&case).unwrap(), PlanState::Succeeded);
                let node = &run.cluster.nodes[at];
                assert!(node.can_acknowledge() && node.starts == 1, "{case:?}");
                assert_eq!(run.plan.lowest_tolerance, 0);
                assert_eq!(run.plan.steps[0].task == Task::Check, case.is_systemd);
                let mut tasks = run
                    .plan
                    .steps
                    .iter()
                    .filter_map(|step| step.machine_task.as_ref());
                assert!(tasks.all(|task| task.member.name == name), "{case:?}");
            }
        }
    }
}

#[test]
fn healthy_member_stays_if_another_one_fails_first() {
    let case = under_systemd(&voters(Kind::Openbao, 3), replace("n3", "n3"));
    let mut run = Run::start(&case).unwrap();
    run.inject(Fault::Dies(1));
    assert!(finish(run, PlanState::Stopped).cluster.nodes[2].can_acknowledge());
}

#[test]
fn bare_host_gets_scheme_and_port_of_the_members() {
    for kind in [Kind::Etcd, Kind::Openbao] {
        for (with, expected) in [
            ("h4.example", Some("https://h4.example:7000")),
            ("n4=10.0.0.4", Some("https://10.0.0.4:7000")),
            ("fd00::4", Some("https://[fd00::4]:7000")),
            ("h4;x", None),
        ] {
            for goal in [replace("n3", with), resize(4, &[with], &[])] {
                let run = Run::start(&Case::rolling(&voters(kind, 3), goal));
                let mut steps = run.iter().flat_map(|run| &run.plan.steps);
                assert_eq!(steps.find_map(|step| step.task.added_address()), expected);
            }
        }
    }
}

#[test]
fn unit_runs_one_member_whatever_the_port() {
    let plan = |with| {
        Run::start(&under_systemd(
            &voters(Kind::Openbao, 3),
            replace("n3", with),
        ))
    };
    assert!(plan("https://10.0.0.2:7100").is_err());
    let steps = plan("https://10.0.0.3:7100").unwrap().plan.steps;
    assert_eq!(steps[1].task, Task::Remove);
    assert!(steps.iter().all(|step| step.task != Task::StopNode));
}
