//! A recovery is not alone. Between any two polls, emptied nodes start, join, get a vote, lead, restart and
//! are removed, in every order.

use std::collections::BTreeSet;

use quorate_domain::plan::Next;
use quorate_model::{
    Kind, Member, Mismatch, NodeProbe, NodeState, RecoveryStep as Step, Role, StopReason,
};

use super::{MAJORITY_LOST, Scene, both_goals, executor::Run, goal, positions};
use crate::{cluster::Node, poll};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Stage {
    Off,
    Empty,
    /// `retry_join` has reached the leader, and the node waits for its keys.
    Joining,
    Learner,
    Voter,
    Leader,
    /// A voter that is sealed again.
    Restarted,
}

impl Stage {
    /// A sealed or silent node shows neither that it is empty nor that it has joined.
    fn shows_its_way(self) -> bool {
        !matches!(self, Self::Off | Self::Joining | Self::Restarted)
    }
}

#[derive(Clone)]
struct World {
    run: Run,
    /// Of n2 and n3.
    stages: [Stage; 2],
    has_random_ids: bool,
    /// A poll has shown the recovered leader before any other node had a vote.
    was_watched: bool,
}

impl World {
    fn is_recovered(&self) -> bool {
        self.run.probes[0].cluster_id.is_some()
    }

    fn moves(&self, stage: Stage) -> &'static [Stage] {
        match stage {
            Stage::Off => &[Stage::Empty],
            Stage::Empty if !self.is_recovered() => &[Stage::Off],
            Stage::Empty => &[Stage::Joining],
            Stage::Joining => &[Stage::Learner],
            Stage::Learner | Stage::Leader | Stage::Restarted => &[Stage::Voter],
            Stage::Voter if self.stages.contains(&Stage::Leader) => &[Stage::Restarted, Stage::Off],
            Stage::Voter => &[Stage::Leader, Stage::Restarted, Stage::Off],
        }
    }

    fn member(&self, at: usize) -> Member {
        let mut member = poll::member(&Node::empty(at + 2));
        member.role = if self.stages[at] == Stage::Learner {
            Role::Learner
        } else {
            Role::Voter
        };
        if self.has_random_ids {
            member.id = format!("random-{at}").into();
        }
        member
    }

    fn poll(&mut self) -> Next {
        let mut own = self.run.probes[0].clone();
        if self.is_recovered() {
            own.members.truncate(1);
            own.members.extend(
                (0..2)
                    .filter(|at| self.stages[*at] >= Stage::Learner)
                    .map(|at| self.member(at)),
            );
            let leader = self.stages.iter().position(|stage| *stage == Stage::Leader);
            own.leader = leader.map(|at| self.member(at).id).or(own.id.clone());
            self.was_watched |= self.stages.iter().all(|stage| *stage < Stage::Voter);
        }
        for at in 0..2 {
            let only = |state| NodeProbe {
                state,
                ..NodeProbe::default()
            };
            let probe = match self.stages[at] {
                Stage::Off => only(NodeState::Stopped),
                Stage::Empty => only(NodeState::Empty),
                Stage::Joining | Stage::Restarted => only(NodeState::Sealed),
                _ => NodeProbe {
                    id: Some(self.member(at).id),
                    ..own.clone()
                },
            };
            self.run.probes[at + 1] = NodeProbe {
                address: self.member(at).address,
                ..probe
            };
        }
        self.run.probes[0] = own;
        self.run.poll()
    }

    /// Every stage leads to every other one, so only what it has shown matters.
    fn key(&self) -> String {
        let run = &self.run;
        let plan = &self.run.plan;
        let observed = &plan.recovery.as_ref().unwrap().observed;
        let own = (run.probes[0].state, self.is_recovered());
        format!(
            "{:?}",
            (
                run.position(),
                run.change.is_some(),
                own,
                observed,
                self.stages.map(Stage::shows_its_way),
                self.was_watched
            )
        )
    }

    /// With its former ID, a node that votes or leads before any poll has shown its way there looks exactly
    /// like a former voter. Only then may the plan stop.
    fn is_ambiguous(&self, before: [Stage; 2]) -> bool {
        let has_jumped =
            (0..2).any(|at| self.stages[at] == Stage::Leader && !before[at].shows_its_way());
        !self.has_random_ids && (!self.was_watched || has_jumped)
    }

    /// All that the nodes can do until the next poll.
    fn reachable(&self) -> BTreeSet<[Stage; 2]> {
        let mut found = BTreeSet::new();
        let mut open = vec![self.stages];
        let mut world = self.clone();
        while let Some(stages) = open.pop() {
            if found.insert(stages) {
                world.stages = stages;
                open.extend(world.moves(stages[0]).iter().map(|next| [*next, stages[1]]));
                open.extend(world.moves(stages[1]).iter().map(|next| [stages[0], *next]));
            }
        }
        found
    }
}

fn start(run: Run, has_random_ids: bool) -> World {
    World {
        run,
        stages: [Stage::Off; 2],
        has_random_ids,
        was_watched: false,
    }
}

#[test]
fn nodes_that_join_by_themselves_are_never_emptied() {
    let scene = Scene::new(Kind::Openbao, &MAJORITY_LOST, &[]);
    for (goal, has_random_ids) in both_goals()
        .into_iter()
        .flat_map(|goal| [(goal.clone(), false), (goal, true)])
    {
        let mut open = vec![start(Run::new(scene.clone(), &goal), has_random_ids)];
        let mut seen = BTreeSet::new();
        let mut successes = 0;
        while let Some(before) = open.pop() {
            for stages in before.reachable() {
                let mut world = World {
                    stages,
                    ..before.clone()
                };
                let next = world.poll();
                assert!(
                    !matches!(next, Next::Reopen(_)),
                    "{next:?} at {stages:?}: {} after {}",
                    world.key(),
                    before.key()
                );
                let is_held_up = world.is_recovered()
                    && before.is_recovered()
                    && matches!(next, Next::Wait(_) | Next::Stop(_));
                let is_unproven = !world
                    .run
                    .plan
                    .recovery
                    .as_ref()
                    .unwrap()
                    .observed
                    .has_new_membership;
                if is_held_up || (before.is_recovered() && is_unproven) {
                    assert!(
                        world.is_ambiguous(before.stages),
                        "{next:?} at {stages:?}: {} after {}",
                        world.key(),
                        before.key()
                    );
                } else if next == Next::Done {
                    assert!(world.is_recovered(), "{}", world.key());
                    successes += 1;
                } else if seen.insert(world.key()) {
                    open.push(world);
                }
            }
        }
        assert!(successes > 0);
    }
}

/// They have elected the survivor before its data was rewritten, or have deposed it afterwards.
#[test]
fn former_voters_with_their_data_are_no_success_and_are_not_emptied() {
    for (step, stage) in [(Step::Unseal, Stage::Voter), (Step::Verify, Stage::Leader)] {
        let mut run = Run::new(
            Scene::new(Kind::Openbao, &MAJORITY_LOST, &[]),
            &goal(Some("n1"), None),
        );
        run.run_to(positions(&run.plan, &[step])[0]);
        run.probes[0] = run.recovered_at(&run.probes[0].address);
        let mut world = World {
            stages: [stage, Stage::Voter],
            ..start(run, false)
        };
        world.poll();
        assert_eq!(
            world.run.finish(),
            Next::Stop(StopReason::WrongResult(Mismatch::FormerMembers))
        );
    }
}
