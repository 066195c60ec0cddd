//! The way back: what an ended recovery offers, the steps of an undo, its refusals and its proof.

use quorate_domain::{plan, plan::Next, recovery, recovery::RecoverySituation};
use quorate_model::{
    Check, Goal, Kind, MachineAction, Mismatch, NodeProbe, NodeState, Plan, PlanState,
    PlanStepState, RecoveryStep as Step, StopReason,
};

use super::{
    CLUSTER_ID, MAJORITY_LOST, NOW, REVISION, Scene, executor::evidence, goal, members_at,
    positions, use_systemd,
};
use crate::{
    cluster::Process::{self, Running, Stopped},
    poll::COMMIT_INDEX,
};

const ALL: [&str; 3] = ["n1", "n2", "n3"];

fn etcd(voters: &[Process]) -> Scene {
    Scene::new(Kind::Etcd, voters, &[])
}

fn undo(id: &str, with: &[&str]) -> Goal {
    Goal::Recover {
        from: None,
        from_snapshot: None,
        undo: Some(id.to_owned()),
        with: with.iter().map(|name| (*name).to_owned()).collect(),
    }
}

fn preview(scene: &Scene, ended: &[&Plan], goal: &Goal) -> Result<Plan, Vec<Check>> {
    let ended: Vec<Plan> = ended.iter().copied().cloned().collect();
    recovery::plan(
        goal,
        &RecoverySituation {
            ended_plans: &ended,
            ..scene.situation()
        },
    )
}

#[track_caller]
fn assert_refused(scene: &Scene, ended: &[&Plan], id: &str, words: &str) {
    let checks = preview(scene, ended, &undo(id, &[])).unwrap_err();
    assert!(checks[0].text.contains(words), "{checks:?}");
}

/// The nodes of `scene` with their former data, led by n1.
fn probes(scene: &Scene) -> Vec<NodeProbe> {
    let members = recovery::members(&scene.view);
    let nodes = scene.cluster.nodes.iter().zip(&members);
    nodes
        .map(|(node, member)| NodeProbe {
            address: node.address(),
            state: if node.runs() {
                NodeState::Running
            } else {
                NodeState::Stopped
            },
            cluster_id: Some(CLUSTER_ID.to_owned()),
            id: Some(member.id.clone()),
            leader: Some(members[0].id.clone()),
            members: members.clone(),
            index: Some(COMMIT_INDEX),
            revision: Some(REVISION),
            ..NodeProbe::default()
        })
        .collect()
}

/// `plan` when the first such step is due.
fn at(mut plan: Plan, step: Step) -> Plan {
    let position = positions(&plan, &[step])[0];
    plan.steps[..position]
        .iter_mut()
        .for_each(|step| step.state = PlanStepState::Done);
    plan
}

fn cancelled(plan: Plan, id: &str, step: Step, scene: &Scene) -> Plan {
    let mut plan = Plan {
        id: id.to_owned(),
        ..at(plan, step)
    };
    plan::end(
        &mut plan,
        PlanState::Cancelled,
        String::new(),
        Some(&evidence(scene, &probes(scene))),
        NOW,
    );
    plan
}

fn restore() -> Plan {
    etcd(&[Running; 3]).plan(&goal(None, Some("new")))
}

fn offered(ended: &Plan) -> Option<&Goal> {
    let mut goals = ended.next_steps.iter().flat_map(|step| &step.plan);
    goals.find(|goal| matches!(goal, Goal::Recover { undo: Some(_), .. }))
}

/// The offered undo of a restore that was cancelled with all members stopped.
fn undo_of_restore() -> Plan {
    let down = etcd(&[Stopped; 3]);
    let first = cancelled(restore(), "first", Step::Rewrite, &down);
    preview(&down, &[&first], offered(&first).unwrap()).unwrap()
}

fn switches(plan: &Plan) -> Vec<MachineAction> {
    let steps = positions(plan, &[Step::SwitchBack]).into_iter();
    let mut actions: Vec<_> = steps
        .map(|at| plan.steps[at].machine_task.clone().unwrap().action)
        .collect();
    actions.dedup();
    actions
}

fn to_before(plan: &Plan) -> MachineAction {
    let task = plan.steps.iter().find_map(|step| step.machine_task.clone());
    MachineAction::SwitchBack {
        to_before: task.unwrap().job,
    }
}

#[test]
fn each_phase_covers_all_members_before_the_next() {
    let plan = undo_of_restore();
    let phases = [Step::Check, Step::Stop, Step::SwitchBack, Step::Start];
    for phase in phases {
        assert_eq!(members_at(&plan, &[phase]), ALL);
    }
    assert!(
        phases
            .iter()
            .flat_map(|phase| positions(&plan, &[*phase]))
            .is_sorted()
    );
    assert!(plan.checks[0].text.contains("restored cluster are lost"));
}

#[test]
fn without_a_rewrite_only_stopped_members_are_started() {
    let scene = etcd(&[Stopped, Running, Running]);
    let first = cancelled(restore(), "first", Step::Stop, &scene);
    let plan = preview(&scene, &[&first], offered(&first).unwrap()).unwrap();
    assert_eq!(members_at(&plan, &[Step::Start]), ["n1"]);
    assert!(positions(&plan, &[Step::Stop, Step::SwitchBack, Step::Adopt]).is_empty());
    assert_refused(&etcd(&[Running; 3]), &[&first], "first", "run again");
}

#[test]
fn cancelled_restore_names_the_members_kept_off() {
    let plan = etcd(&[Running; 3])
        .edited(use_systemd)
        .plan(&goal(None, Some("new")));
    let down = etcd(&[Stopped; 3]).edited(use_systemd);
    let ended = cancelled(plan, "first", Step::Rewrite, &down);
    let text = &ended.next_steps[0].text;
    let rewritten = members_at(&ended, &[Step::Rewrite]);
    for name in ALL {
        assert_eq!(text.contains(name), rewritten[0] != name, "{text}");
    }
}

#[test]
fn stopped_survivor_without_quorum_gets_its_start_command() {
    let plan = etcd(&MAJORITY_LOST).plan(&goal(Some("n1"), None));
    let ended = cancelled(plan, "first", Step::Stop, &etcd(&[Stopped; 3]));
    let mut commands = ended.next_steps.iter().flat_map(|step| &step.command);
    assert!(commands.any(|command| command.contains("systemctl start n1")));
}

#[test]
fn second_attempt_and_cancelled_undo_keep_the_way_back() {
    let down = etcd(&[Stopped; 3]);
    let first = cancelled(restore(), "first", Step::Rewrite, &down);
    let second = preview(&down, &[&first], &first.goal).unwrap();
    let second = cancelled(second, "second", Step::Rewrite, &down);
    assert_refused(&down, &[&second, &first], "first", "--undo second");
    let back = preview(&down, &[&second, &first], offered(&second).unwrap()).unwrap();
    assert_eq!(switches(&back), [to_before(&second), to_before(&first)]);

    let mut back = cancelled(back, "back", Step::Start, &down);
    let again = preview(&down, &[&back, &second, &first], offered(&back).unwrap()).unwrap();
    assert_eq!(switches(&again), switches(&back));
    back.state = PlanState::Succeeded;
    assert_refused(&down, &[&back, &second, &first], "second", "already");
}

#[test]
fn lost_cluster_returns_only_with_a_majority() {
    let lost = Scene::new(Kind::Openbao, &MAJORITY_LOST, &[]);
    let first = cancelled(
        lost.plan(&goal(Some("n1"), None)),
        "first",
        Step::Unseal,
        &lost,
    );
    assert_refused(&lost, &[&first], "first", "no quorum");
    assert_eq!(offered(&first), Some(&undo("first", &["n2", "n3"])));
    let plan = preview(&lost, &[&first], &undo("first", &["n3"])).unwrap();
    let starts = positions(&plan, &[Step::Start]).into_iter();
    let order: Vec<_> = starts
        .filter_map(|at| plan.steps[at].member.as_deref())
        .collect();
    assert_eq!(order, ["n3", "n1"]);
}

#[test]
fn new_machines_stay_off_and_retired_members_return() {
    let goal = Goal::Recover {
        from: None,
        from_snapshot: Some("new".to_owned()),
        undo: None,
        with: vec!["n9=https://n9.example:2380".to_owned()],
    };
    let down = etcd(&[Stopped; 3]);
    let first = cancelled(
        etcd(&[Running; 3]).plan(&goal),
        "first",
        Step::Rewrite,
        &down,
    );
    let plan = preview(&down, &[&first], offered(&first).unwrap()).unwrap();
    assert_eq!(members_at(&plan, &[Step::Stop]), ["n1", "n2", "n3", "n9"]);
    assert_eq!(members_at(&plan, &[Step::Start]), ALL);
}

#[test]
fn undo_is_refused_where_it_cannot_work() {
    let healthy = etcd(&[Running; 3]);
    assert_refused(&healthy, &[], "first", "cancel it first");
    let early = cancelled(restore(), "first", Step::Check, &healthy);
    assert_eq!(offered(&early), None);
    assert_refused(&healthy, &[&early], "first", "nothing to undo");
    let late = cancelled(restore(), "first", Step::Verify, &healthy);
    assert_refused(
        &etcd(&[Running; 4]),
        &[&late],
        "first",
        "members have changed",
    );

    let bao = Scene::new(Kind::Openbao, &[Running; 3], &[]);
    let by_api = cancelled(
        bao.plan(&goal(None, Some("new"))),
        "first",
        Step::Verify,
        &bao,
    );
    assert_eq!(offered(&by_api), None);
    assert_refused(&bao, &[&by_api], "first", "--from-snapshot");
}

/// The decision at `step`, once the probes have been the same for a minute.
fn decision(step: Step, mistake: fn(&mut [NodeProbe])) -> Next {
    let scene = etcd(&[Running; 3]);
    let mut probes = probes(&scene);
    mistake(&mut probes);
    let mut plan = at(undo_of_restore(), step);
    plan.steps
        .iter_mut()
        .for_each(|step| step.holds_since = Some(NOW));
    plan::next(&plan, &evidence(&scene, &probes), NOW.plus_ms(60_000))
}

#[test]
fn only_the_former_data_passes_the_proof() {
    assert_eq!(decision(Step::AwaitLeader, |_| ()), Next::Finish(None));
    for next in [
        decision(Step::AwaitLeader, |probes| {
            probes[2].cluster_id = Some("restored".to_owned())
        }),
        decision(Step::AwaitLeader, |probes| probes[0].members.truncate(1)),
        decision(Step::AwaitLeader, |probes| probes[0].index = Some(8)),
        decision(Step::Adopt, |probes| probes[0].revision = Some(1)),
        decision(Step::Start, |probes| probes[0].state = NodeState::Empty),
    ] {
        assert!(
            matches!(
                next,
                Next::Stop(StopReason::WrongResult(Mismatch::NotSwitchedBack(_)))
            ),
            "{next:?}"
        );
    }
    assert!(matches!(
        decision(Step::AwaitLeader, |probes| probes[0].index = None),
        Next::Wait(_)
    ));
}

#[test]
fn member_that_runs_again_holds_up_the_switch() {
    let stop = positions(&undo_of_restore(), &[Step::Stop])[0];
    assert_eq!(decision(Step::SwitchBack, |_| ()), Next::Reopen(stop));
}

#[test]
fn cancelled_restore_offers_to_remove_unused_copies() {
    let scene = etcd(&[Running; 3]);
    for (step, has_copies) in [
        (Step::Save, false),
        (Step::Fetch, true),
        (Step::Rewrite, true),
        (Step::AwaitLeader, false),
    ] {
        let ended = cancelled(restore(), "first", step, &scene);
        let task = ended
            .steps
            .iter()
            .find_map(|step| step.machine_task.as_ref());
        let remove = format!("sudo rm -rf /var/tmp/quorate-{}", task.unwrap().job);
        let mut commands = ended.next_steps.iter().flat_map(|step| &step.command);
        assert_eq!(
            commands.any(|command| *command == remove),
            has_copies,
            "{step:?}"
        );
    }
}
