//! Runs recoveries with a person who follows the plan, and with the usual mistakes.

use quorate_domain::{
    plan,
    plan::{Next, StepChange, StepEvidence, Work},
    recovery,
};
use quorate_model::{
    Action, ChangeState, Goal, Kind, NodeProbe, NodeState, Plan, RecoveryOperation,
    RecoveryStep as Step, StopReason, Task, Timestamp, WaitReason,
};

use super::{
    CLUSTER_ID, KINDS, MAJORITY_LOST, NOW, REVISION, Scene, both_goals, goal, has_seal, is_one_of,
    positions,
    scripts::{commands, option, value},
    use_systemd,
};
use crate::{
    cluster::{Node, Process::Running},
    poll::{self, COMMIT_INDEX},
};

/// Changes what a recovered node reports.
type Mistake = fn(&mut NodeProbe);

#[derive(Clone)]
pub(super) struct Run {
    pub(super) plan: Plan,
    /// What the polls show until the new cluster is adopted, and afterwards.
    scene: Scene,
    recovered: Scene,
    pub(super) probes: Vec<NodeProbe>,
    pub(super) change: Option<StepChange>,
    now: Timestamp,
    mistake: Mistake,
    has_differing_data: bool,
    has_dead_address: bool,
    /// The person does nothing.
    is_idle: bool,
}

impl Run {
    pub(super) fn new(scene: Scene, goal: &Goal) -> Self {
        let plan = scene.plan(goal);
        let cluster = &scene.cluster;
        let planned = plan.recovery.iter().flat_map(|recovery| &recovery.members);
        let planned = planned.map(|member| Node {
            process: Running,
            votes: member.role.votes(),
            ..cluster.nodes[cluster.find(&member.id)].clone()
        });
        let probes = cluster.nodes.iter().map(|node| NodeProbe {
            address: node.address(),
            state: if node.runs() {
                NodeState::Running
            } else {
                NodeState::Stopped
            },
            ..NodeProbe::default()
        });
        Self {
            recovered: Scene::of(cluster.kind, planned.collect()),
            probes: probes.collect(),
            plan,
            scene,
            change: None,
            now: NOW,
            mistake: |_| (),
            has_differing_data: false,
            has_dead_address: false,
            is_idle: false,
        }
    }

    /// Every method on every backend.
    fn all() -> Vec<Self> {
        let mut runs = Vec::new();
        for kind in KINDS {
            let lost = Scene::new(kind, &MAJORITY_LOST, &[Running]);
            runs.extend(both_goals().map(|goal| Self::new(lost.clone(), &goal)));
            let unit = lost.edited(use_systemd);
            runs.extend(both_goals().map(|goal| Self::new(unit.clone(), &goal)));
            runs.push(Self::new(
                Scene::new(kind, &[Running; 3], &[]),
                &goal(None, Some("latest")),
            ));
        }
        runs
    }

    pub(super) fn position(&self) -> usize {
        self.plan
            .current()
            .map_or(self.plan.steps.len(), |(at, _)| at)
    }

    pub(super) fn run_to(&mut self, position: usize) {
        for _ in 0..100 {
            if self.position() == position {
                return;
            }
            self.poll();
        }
        panic!("stuck: {:?}", self.plan);
    }

    /// Returns the last decision.
    pub(super) fn finish(&mut self) -> Next {
        for _ in 0..100 {
            let next = self.poll();
            if self.plan.state.is_final() {
                return next;
            }
        }
        panic!("stuck: {:?}", self.plan);
    }

    pub(super) fn poll(&mut self) -> Next {
        self.now = self.now.plus_ms(6_000);
        let is_adopted = self.position() > positions(&self.plan, &[Step::Adopt])[0];
        let scene = if is_adopted {
            &self.recovered
        } else {
            &self.scene
        };
        let evidence = StepEvidence {
            view: &scene.view,
            registration: &scene.state.registration,
            group_table: None,
            change: self.change.as_ref(),
            maintenance: None,
            is_listening: !self.has_dead_address,
            probes: &self.probes,
            has_upload: false,
            not_allowed: &[],
        };
        let next = plan::next(&self.plan, &evidence, self.now);
        plan::advance(&mut self.plan, &next, &evidence, self.now);
        let is_asked = next == Next::Wait(WaitReason::Person) && !self.is_idle;
        let step = self.plan.current().map(|(_, step)| step.clone());
        if is_asked && step.as_ref().is_some_and(|step| step.needs_confirmation) {
            plan::advance(&mut self.plan, &Next::Finish(None), &evidence, self.now);
        }
        match &next {
            Next::Start(Work::Change(action)) => self.send(action),
            Next::Again | Next::Finish(_) | Next::Reopen(_) => self.change = None,
            _ => {}
        }
        if let Some(Task::Recover {
            step,
            address: Some(address),
        }) = step.filter(|_| is_asked).map(|step| step.task)
        {
            self.carry_out(step, &address);
        }
        next
    }

    fn send(&mut self, action: &Action) {
        assert!(self.change.is_none(), "{action:?} is sent twice");
        let mut state = ChangeState::Succeeded;
        if let Action::Recover { operation } = action {
            match operation {
                RecoveryOperation::Restore { .. } => {
                    self.probes = self
                        .probes
                        .iter()
                        .map(|probe| self.recovered_at(&probe.address))
                        .collect();
                }
                RecoveryOperation::Verify if self.has_differing_data => state = ChangeState::Failed,
                _ => {}
            }
        }
        self.change = Some(StepChange {
            is_delayed: false,
            has_found_data: false,
            action: action.clone(),
            state,
            is_unsent: false,
            text: None,
            new_member: None,
        });
    }

    fn carry_out(&mut self, step: Step, address: &str) {
        let only = |state| NodeProbe {
            address: address.to_owned(),
            state,
            ..NodeProbe::default()
        };
        let probe = match step {
            Step::Check | Step::Reach => return,
            Step::Empty => only(NodeState::Empty),
            Step::Retire | Step::Stop => only(NodeState::Stopped),
            _ if step != Step::Unseal && has_seal(self.scene.cluster.kind) => {
                only(NodeState::Sealed)
            }
            _ => self.recovered_at(address),
        };
        self.probes[self.scene.cluster.at(address)] = probe;
    }

    pub(super) fn recovered_at(&self, address: &str) -> NodeProbe {
        let cluster = &self.recovered.cluster;
        let is_etcd = cluster.kind == Kind::Etcd;
        let mut probe = NodeProbe {
            address: address.to_owned(),
            state: NodeState::Running,
            cluster_id: Some(CLUSTER_ID.to_owned()),
            id: Some(cluster.nodes[cluster.at(address)].id()),
            leader: Some(cluster.nodes[0].id()),
            members: cluster.nodes.iter().map(poll::member).collect(),
            index: Some(if is_etcd { 7 } else { COMMIT_INDEX + 1 }),
            ..NodeProbe::default()
        };
        // The result follows from the printed script, not from what the plan expects.
        let scripts = commands(&self.plan, &[Step::Rewrite]);
        let snapshot = self
            .scene
            .snapshots
            .iter()
            .find(|snapshot| scripts.concat().contains(&snapshot.sha256));
        if is_etcd {
            let token = value(scripts[0], "JOB");
            probe.cluster_id = Some(recovery::cluster_id_of(&probe.members, token));
            let bump: u64 = value(scripts[0], "REVISION_BUMP").parse().unwrap();
            probe.revision = Some(
                bump + snapshot
                    .and_then(|snapshot| snapshot.origin.revision)
                    .unwrap_or(REVISION),
            );
        } else if cluster.kind == Kind::Agent {
            let source = snapshot.map(|snapshot| format!(":{}", snapshot.sha256));
            probe.recoveries = vec![format!(
                "{}{}",
                option(scripts[0], "--recovery-id"),
                source.unwrap_or_default()
            )];
        }
        (self.mistake)(&mut probe);
        probe
    }

    /// Lets the lost members return, at each step before the first one that replaces data.
    fn healed_at_each_step(mut self) -> Vec<Self> {
        let mut whole = self.clone();
        let nodes = self.scene.cluster.nodes.iter();
        let nodes = nodes.map(|node| Node {
            process: Running,
            ..node.clone()
        });
        whole.recovered = Scene::of(self.scene.cluster.kind, nodes.collect());
        whole.mistake = |probe| probe.cluster_id = Some(CLUSTER_ID.to_owned());
        let probes: Vec<_> = self
            .probes
            .iter()
            .map(|probe| whole.recovered_at(&probe.address))
            .collect();
        let rewrite = positions(&self.plan, &[Step::Rewrite, Step::Empty])[0];
        let heal = |position: usize| {
            self.run_to(position);
            Self {
                scene: whole.recovered.clone(),
                probes: probes.clone(),
                ..self.clone()
            }
        };
        (0..rewrite).map(heal).collect()
    }
}

fn lost_runs() -> impl Iterator<Item = Run> {
    Run::all()
        .into_iter()
        .filter(|run| run.scene.cluster.leader.is_none())
}

/// The executor has no state of its own, so it continues at any step if the stored plan is complete.
#[test]
fn recovery_succeeds_from_the_stored_plan_and_offers_the_former_size() {
    for mut run in Run::all() {
        for position in 1..=run.plan.steps.len() {
            run.run_to(position);
            let stored = serde_json::to_string(&run.plan).unwrap();
            assert_eq!(serde_json::from_str::<Plan>(&stored).unwrap(), run.plan);
        }
        assert_eq!(run.finish(), Next::Done);
        for goal in run.plan.next_steps.iter().flat_map(|step| &step.plan) {
            for lost in run.scene.cluster.nodes.iter().filter(|node| !node.runs()) {
                assert!(!goal.with().concat().contains(&lost.address()), "{goal:?}");
            }
        }
        let offered = run.plan.next_steps.iter();
        let offered = offered.filter(|step| {
            step.command
                .as_ref()
                .unwrap_or(&step.text)
                .contains("--voters 3")
        });
        let is_smaller = run.recovered.cluster.nodes.len() < 3;
        assert_eq!(offered.count(), usize::from(is_smaller), "{:?}", run.plan);
    }
}

#[test]
fn wrong_result_stops_the_plan_before_it_is_adopted() {
    for run in Run::all() {
        // With `retry_join`, new machines may take the places of the three retired ones.
        let lists_another: Mistake =
            if has_seal(run.scene.cluster.kind) && run.scene.cluster.leader.is_none() {
                |probe| {
                    probe
                        .members
                        .extend((6..=9).map(|number| poll::member(&Node::empty(number))))
                }
            } else {
                |probe| probe.members.push(poll::member(&Node::empty(9)))
            };
        let is_from_snapshot = run.plan.goal != goal(Some("n1"), None);
        let mut mistakes = vec![lists_another];
        match run.scene.cluster.kind {
            Kind::Etcd => {
                mistakes.push(|probe| probe.cluster_id = Some(CLUSTER_ID.to_owned()));
                mistakes.push(|probe| probe.revision = Some(REVISION));
                mistakes.push(|probe| probe.cluster_id = Some("of an earlier recovery".to_owned()));
                mistakes.push(|probe| probe.cluster_id = None);
                mistakes.push(|probe| probe.revision = probe.revision.map(|own| own - 1));
                if is_from_snapshot {
                    mistakes.push(|probe| probe.revision = probe.revision.map(|own| own + 1));
                }
            }
            Kind::Agent => {
                mistakes.push(|probe| probe.recoveries.clear());
                mistakes.push(|probe| probe.recoveries[0].push('0'));
                if is_from_snapshot {
                    mistakes.push(|probe| {
                        probe.recoveries[0] = probe.recoveries[0].split(':').take(1).collect()
                    });
                }
            }
            _ => {
                mistakes.push(|probe| probe.cluster_id = Some("another".to_owned()));
                mistakes.push(|probe| probe.index = Some(1));
            }
        }
        let planned = &run.plan.recovery.as_ref().unwrap().members;
        // A single node that is built from a snapshot has the address of its own configuration.
        if planned.len() > 1 || run.plan.goal == goal(Some("n1"), None) {
            mistakes.push(|probe| probe.members[0].address = "localhost:2380".to_owned());
        }
        if planned.len() > 1 {
            mistakes.push(|probe| probe.members.truncate(1));
            mistakes.push(|probe| probe.cluster_id = Some(probe.address.clone()));
        }
        for (number, mistake) in mistakes.into_iter().enumerate() {
            let mut run = Run {
                mistake,
                ..run.clone()
            };
            let next = run.finish();
            let is_found = matches!(next, Next::Stop(StopReason::WrongResult(_)));
            assert!(is_found, "mistake {number}: {next:?} in {:?}", run.plan);
            assert!(is_one_of(
                run.plan.current().unwrap().1,
                &[Step::AwaitLeader]
            ));
            let offered = run
                .plan
                .next_steps
                .iter()
                .find(|step| step.plan.is_some())
                .unwrap();
            assert_eq!(offered.plan.as_ref(), Some(&run.plan.goal));
        }
    }
}

#[test]
fn members_with_differing_data_are_no_success() {
    for mut run in Run::all() {
        run.has_differing_data = true;
        assert!(matches!(
            run.finish(),
            Next::Stop(StopReason::ChangeFailed(_))
        ));
    }
}

#[test]
fn retired_member_that_returns_holds_up_every_later_step_until_it_is_off() {
    for mut run in lost_runs() {
        let retire = positions(&run.plan, &[Step::Retire])[0];
        let node = run
            .scene
            .cluster
            .find(run.plan.steps[retire].member_id.as_ref().unwrap());
        for position in retire + 1..run.plan.steps.len() {
            run.run_to(position);
            (run.probes[node].state, run.is_idle) = (NodeState::Running, true);
            assert_eq!(run.poll(), Next::Reopen(retire), "{:?}", run.plan);
            assert_eq!(run.poll(), Next::Wait(WaitReason::Person));
            assert_eq!(run.position(), retire);
            run.is_idle = false;
            run.run_to(position);
        }
        assert_eq!(run.finish(), Next::Done);
    }
}

#[test]
fn plan_stops_if_the_cluster_heals_before_the_rewrite() {
    for mut run in lost_runs().flat_map(Run::healed_at_each_step) {
        assert_eq!(run.poll(), Next::Stop(StopReason::Healed), "{:?}", run.plan);
        for step in &run.plan.next_steps {
            let cleans_up = step.plan.is_none() && step.text.contains("remove its decrypted copy");
            assert!(
                cleans_up || matches!(step.plan, Some(Goal::Recover { undo: Some(_), .. })),
                "only starting the stopped members and cleaning up are offered: {step:?}"
            );
        }
    }
}

#[test]
fn cluster_that_changes_after_its_proof_is_not_adopted() {
    for mut run in Run::all() {
        run.run_to(positions(&run.plan, &[Step::Adopt])[0]);
        run.probes[0].cluster_id = Some("another".to_owned());
        assert!(
            matches!(run.finish(), Next::Stop(StopReason::WrongResult(_))),
            "{:?}",
            run.plan
        );
    }
}

#[test]
fn dead_raft_address_is_no_success() {
    for kind in KINDS {
        let mut run = Run::new(
            Scene::new(kind, &MAJORITY_LOST, &[]),
            &goal(Some("n1"), None),
        );
        run.run_to(positions(&run.plan, &[Step::Reach])[0]);
        (run.has_dead_address, run.is_idle) = (true, true);
        assert_eq!(run.poll(), Next::Wait(WaitReason::Person));
    }
}

#[test]
fn node_that_was_never_empty_is_not_rebuilt() {
    let mut run = Run::new(
        Scene::new(Kind::Openbao, &MAJORITY_LOST, &[]),
        &goal(None, Some("latest")),
    );
    let empty = positions(&run.plan, &[Step::Empty])[0];
    run.run_to(empty);
    (run.probes[0], run.is_idle) = (run.recovered_at(&run.probes[0].address), true);
    assert_eq!(run.poll(), Next::Wait(WaitReason::Person));
    assert!(!run.plan.steps[empty].needs_confirmation);
}

#[test]
fn unit_that_is_stopped_or_empty_needs_a_confirmation() {
    let scene = Scene::new(Kind::Openbao, &MAJORITY_LOST, &[]).edited(use_systemd);
    for (step, state) in [
        (Step::Empty, NodeState::Empty),
        (Step::Stop, NodeState::Stopped),
    ] {
        let mut run = Run::new(scene.clone(), &goal(None, Some("latest")));
        run.run_to(positions(&run.plan, &[step])[0]);
        run.is_idle = true;
        for (state, is_contradicted) in [(NodeState::Sealed, true), (state, false)] {
            run.probes[0].state = state;
            assert_eq!(run.poll(), Next::Wait(WaitReason::Person), "{step:?}");
            let evidence = evidence(&scene, &run.probes);
            assert_eq!(
                plan::contradiction(&run.plan, &evidence, None).is_some(),
                is_contradicted,
                "{step:?}"
            );
        }
    }
}

pub fn evidence<'a>(scene: &'a Scene, probes: &'a [NodeProbe]) -> StepEvidence<'a> {
    StepEvidence {
        view: &scene.view,
        registration: &scene.state.registration,
        group_table: None,
        change: None,
        maintenance: None,
        is_listening: false,
        probes,
        has_upload: false,
        not_allowed: &[],
    }
}
