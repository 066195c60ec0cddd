//! All clusters and goals, up to symmetry: members in the same condition are interchangeable.

use std::collections::BTreeSet;

use quorate_model::{Goal, Kind};

use crate::cluster::{Cluster, Joins, NEW_VERSION, Node, Process};

const MAX_MEMBERS: usize = 7;
const EVACUATED_ZONE: &str = "b";

#[derive(Clone, Copy, Debug)]
pub struct Shape {
    pub voters: usize,
    pub dead_voters: usize,
    pub learners: usize,
    pub dead_learners: usize,
}

impl Shape {
    pub fn members(self) -> usize {
        self.voters + self.learners
    }

    /// The first voter leads.
    pub fn cluster(self, kind: Kind) -> Cluster {
        let node = |at: usize| {
            let is_dead =
                (self.voters - self.dead_voters..self.voters + self.dead_learners).contains(&at);
            Node {
                is_member: true,
                votes: at < self.voters,
                process: if is_dead {
                    Process::Stopped
                } else {
                    Process::Running
                },
                ..Node::empty(at + 1)
            }
        };
        let nodes = (0..self.members()).map(node).collect();
        let mut cluster = Cluster {
            kind,
            nodes,
            leader: Some(0),
            term: 1,
        };
        cluster.hold_election();
        cluster
    }
}

/// Dead voters go up to the first number that leaves no majority.
pub fn shapes(kind: Kind) -> Vec<Shape> {
    let max_learners = match kind {
        Kind::Vault => 0,
        Kind::Etcd => 1,
        // No goal here takes more than two of them.
        _ => 2,
    };
    let mut shapes = Vec::new();
    for voters in 1..=MAX_MEMBERS {
        for learners in 0..=(MAX_MEMBERS - voters).min(max_learners) {
            for dead_voters in 0..=voters.div_ceil(2) {
                let shape = |dead_learners| Shape {
                    voters,
                    dead_voters,
                    learners,
                    dead_learners,
                };
                shapes.extend((0..=learners).map(shape));
            }
        }
    }
    shapes
}

#[derive(Clone, Debug)]
pub struct Case {
    pub cluster: Cluster,
    pub goal: Goal,
    pub is_systemd: bool,
    /// The members that the goal names, which must be gone afterwards.
    leaving: Vec<usize>,
    voters_after: i64,
}

/// Who takes the votes of an evacuated zone.
#[derive(Clone, Copy)]
enum Successors {
    NewMachines,
    Learners,
}

impl Case {
    /// A goal that leaves the members as they are.
    pub fn rolling(cluster: &Cluster, goal: Goal) -> Self {
        Self {
            cluster: cluster.clone(),
            goal,
            is_systemd: false,
            leaving: Vec::new(),
            voters_after: cluster.count(Node::is_voter),
        }
    }

    pub fn replace(cluster: &Cluster, node: usize, machines: i64) -> Self {
        let (cluster, with) = with_machines(cluster, machines);
        let member = cluster.nodes[node].id().0;
        Self {
            leaving: vec![node],
            ..Self::rolling(&cluster, Goal::Replace { member, with })
        }
    }

    fn resize(cluster: &Cluster, voters_after: i64, machines: i64) -> Self {
        let (cluster, with) = with_machines(cluster, machines);
        let voters = u32::try_from(voters_after).unwrap();
        Self {
            voters_after,
            ..Self::rolling(&cluster, Goal::resize(voters, with))
        }
    }

    fn evacuate(cluster: &Cluster, leaving: &[usize], successors: Successors) -> Self {
        let mut cluster = cluster.clone();
        for node in leaving {
            cluster.nodes[*node].zone = EVACUATED_ZONE;
        }
        let lost = cluster.count(|node| node.is_voter() && node.zone == EVACUATED_ZONE);
        let spares = cluster.count(|node| is_spare(node) && node.zone != EVACUATED_ZONE);
        let (gained, machines) = match successors {
            Successors::NewMachines => (lost, lost),
            Successors::Learners => (lost.min(spares), 0),
        };
        let (cluster, with) = with_machines(&cluster, machines);
        let zone = EVACUATED_ZONE.to_owned();
        Self {
            goal: Goal::Evacuate { zone, with },
            is_systemd: false,
            leaving: leaving.to_vec(),
            voters_after: cluster.count(Node::is_voter) - lost + gained,
            cluster,
        }
    }

    /// The same goal with `retry_join` on the new machines.
    fn with_retry_join(&self, joins: Joins) -> Option<Self> {
        let mut case = self.clone();
        for node in case.cluster.nodes.iter_mut().filter(|node| !node.is_member) {
            node.joins = joins;
        }
        (case.cluster != self.cluster).then_some(case)
    }

    /// An administrator would see a safe way at once, so the planner must not refuse.
    pub fn has_obvious_plan(&self) -> bool {
        let cluster = &self.cluster;
        let voters = cluster.count(Node::is_voter);
        let is_dead = |node: &Node| node.is_voter() && !node.runs();
        let is_named = |node: &Node| self.leaving.contains(&(node.number - 1));
        let dead_staying = cluster.count(|node| is_dead(node) && !is_named(node));
        // etcd has one place for a learner.
        let keeps_learner = |node: &Node| {
            node.is_member
                && !node.votes
                && !is_named(node)
                && !self.goal.with().contains(&node.id().0)
        };
        let adds = self.goal.with().iter().any(|entry| entry.contains(':'));
        let lacks_place = cluster.kind == Kind::Etcd && adds && cluster.count(keeps_learner) > 0;
        cluster.tolerance() >= 0
            && !lacks_place
            && match self.goal {
                Goal::Restart { .. } => voters >= 3,
                Goal::Defragment => cluster.kind == Kind::Etcd && voters >= 3 && dead_staying == 0,
                Goal::Resize { .. } => dead_staying <= (voters - self.voters_after).max(0),
                _ => self.voters_after > 0 && dead_staying == 0,
            }
    }

    pub fn is_reached_in(&self, cluster: &Cluster) -> bool {
        let has_all =
            |holds: fn(&Node) -> bool| cluster.count(|node| node.is_member && !holds(node)) == 0;
        let is_done = match &self.goal {
            Goal::Restart {
                version: Some(_), ..
            } => has_all(|node| node.version == NEW_VERSION),
            Goal::Restart { version: None, .. } => has_all(|node| node.starts > 0),
            Goal::Defragment => has_all(|node| !node.votes || node.defragmentations == 1),
            _ => cluster.count(|node| !node.is_member && !node.is_removed) == 0,
        };
        let may_return =
            cluster.count(|node| node.is_removed && !node.is_member && !node.is_kept_off) > 0;
        is_done
            && !(self.is_systemd && may_return)
            && cluster.count(Node::is_voter) == self.voters_after
            && self
                .leaving
                .iter()
                .all(|index| cluster.nodes[*index].is_removed)
    }
}

fn is_spare(node: &Node) -> bool {
    node.is_member && !node.votes && node.runs()
}

/// Adds empty machines, and returns how a goal names them.
fn with_machines(cluster: &Cluster, count: i64) -> (Cluster, Vec<String>) {
    let mut cluster = cluster.clone();
    let mut with = Vec::new();
    for _ in 0..count {
        let node = Node::empty(cluster.nodes.len() + 1);
        with.push(match cluster.kind {
            Kind::Raftadmin => format!("{}={}", node.id(), node.address()),
            _ => node.address(),
        });
        cluster.nodes.push(node);
    }
    (cluster, with)
}

/// The sets of members that can share a zone: a third of the cluster, but at least two.
fn zones(cluster: &Cluster) -> Vec<Vec<usize>> {
    let size = cluster.nodes.len();
    let members_of = |mask: usize| {
        (0..size)
            .filter(|at| (mask >> at) & 1 == 1)
            .collect::<Vec<_>>()
    };
    let condition = |at: &usize| {
        (
            *at == 0,
            cluster.nodes[*at].votes,
            cluster.nodes[*at].runs(),
        )
    };
    let mut known = BTreeSet::new();
    (1..1_usize << size)
        .map(members_of)
        .filter(|zone| zone.len() <= size.div_ceil(3).max(2))
        .filter(|zone| known.insert(zone.iter().map(condition).collect::<Vec<_>>()))
        .collect()
}

/// Goals that name the leader to leave, and a voter to stay.
pub fn named_voters(cluster: &Cluster) -> Vec<Case> {
    let voters = cluster.count(Node::is_voter);
    if voters < 3 || cluster.count(Node::can_acknowledge) < voters {
        return Vec::new();
    }
    let member = cluster.nodes[0].id().0;
    let with = vec![cluster.nodes[1].id().0];
    let mut goals = vec![Goal::Resize {
        voters: u32::try_from(voters - 1).unwrap(),
        with: with.clone(),
        remove: vec![member.clone()],
    }];
    if voters > 3 {
        goals.push(Goal::Replace { member, with });
    }
    let case = |goal| Case {
        leaving: vec![0],
        voters_after: voters - 1,
        ..Case::rolling(cluster, goal)
    };
    goals.into_iter().map(case).collect()
}

/// A dead voter is replaced on its own machine.
fn reused_machine(cluster: &Cluster, joins: Joins) -> Option<Case> {
    let mut cluster = cluster.clone();
    let node = cluster
        .nodes
        .iter_mut()
        .find(|node| node.is_voter() && !node.runs())?;
    node.joins = joins;
    let goal = Goal::Replace {
        member: node.id().0,
        with: vec![node.address()],
    };
    Some(Case::rolling(&cluster, goal))
}

pub fn cases(cluster: &Cluster) -> Vec<Case> {
    let upgrade = Goal::restart(Some(NEW_VERSION.to_owned()));
    let rolling = [Goal::restart(None), upgrade, Goal::Defragment];
    let mut cases = Vec::from(rolling.map(|goal| Case::rolling(cluster, goal)));
    let voters = cluster.count(Node::is_voter);
    let spares = cluster.count(is_spare);
    for difference in [1, 2] {
        cases.push(Case::resize(cluster, voters + difference, difference));
        if spares >= difference {
            cases.push(Case::resize(cluster, voters + difference, 0));
        }
        if voters > difference {
            cases.push(Case::resize(cluster, voters - difference, 0));
        }
    }
    for zone in zones(cluster) {
        let has_voter = zone.iter().any(|index| cluster.nodes[*index].votes);
        cases.push(Case::evacuate(cluster, &zone, Successors::Learners));
        if let [node] = zone[..] {
            cases.push(Case::replace(cluster, node, 1));
            if has_voter && spares > 0 {
                cases.push(Case::replace(cluster, node, 0));
            }
        } else if has_voter {
            cases.push(Case::evacuate(cluster, &zone, Successors::NewMachines));
        }
    }
    let ways: &[Joins] = match cluster.kind {
        Kind::Openbao => &[Joins::WhenUnsealed, Joins::AtStart],
        Kind::Vault => &[Joins::AtStart],
        _ => &[],
    };
    for case in cases.clone() {
        cases.extend(ways.iter().filter_map(|joins| case.with_retry_join(*joins)));
    }
    cases.extend(
        ways.iter()
            .filter_map(|joins| reused_machine(cluster, *joins)),
    );
    cases.extend(named_voters(cluster));
    cases
}
