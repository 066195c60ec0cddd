//! What can go wrong between two steps, and what an outside actor can do there.

use std::collections::BTreeSet;

use quorate_model::{Action, Goal, Kind, Plan, PlanStep, PlanStepKind, Task};

use crate::cluster::{Cluster, Node, Process};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// For good. A new member then never starts.
    Dies(usize),
    Returns(usize),
    IsElected(usize),
    /// A node that the plan does not name joins.
    OutsideAdd,
    /// A machine of the plan joins before its turn.
    OutsideJoin {
        node: usize,
        votes: bool,
    },
    /// A new member is emptied, and joins again with another ID.
    OutsideRejoin(usize),
    /// It is down until the plan waits.
    OutsideRestart(usize),
    OutsideRemove(usize),
    OutsidePromote(usize),
    NextChange(Delivery),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Delivery {
    NotSent,
    Rejected,
    RequestLost,
    ResponseLost,
}

impl Fault {
    /// Whether it leaves `cluster` no further from `end`, so that the plan must go on.
    pub fn leads_to(self, cluster: &Cluster, end: &Cluster) -> bool {
        match self {
            Self::OutsideJoin { node, votes } => {
                // etcd has one place for a learner, and the order of the steps is fixed.
                let is_next = cluster.nodes[..node]
                    .iter()
                    .all(|node| node.is_member || node.is_removed);
                if votes {
                    end.nodes[node].is_voter()
                } else {
                    is_next || cluster.kind != Kind::Etcd
                }
            }
            Self::OutsidePromote(node) => end.nodes[node].is_voter() && cluster.nodes[node].runs(),
            // OpenZiti shows no difference between this and a demotion.
            Self::OutsideRemove(node)
                if cluster.kind == Kind::Openziti && cluster.nodes[node].runs() =>
            {
                false
            }
            Self::OutsideRemove(node) => end.nodes[node].is_removed,
            Self::OutsideRejoin(_) | Self::OutsideRestart(_) => true,
            Self::OutsideAdd
            | Self::Dies(_)
            | Self::Returns(_)
            | Self::IsElected(_)
            | Self::NextChange(_) => false,
        }
    }

    pub fn inject(self, cluster: &mut Cluster) {
        match self {
            Self::Dies(node) => {
                cluster.stop(node);
                cluster.nodes[node].is_broken = true;
            }
            Self::Returns(node) => {
                cluster.start(node);
                cluster.unseal(node);
            }
            Self::IsElected(node) => cluster.elect(node),
            Self::OutsideAdd => {
                let node = cluster.nodes.len();
                cluster.nodes.push(Node::empty(node + 1));
                cluster.add(node);
                Self::Returns(node).inject(cluster);
            }
            Self::OutsideJoin { node, votes } => {
                Self::Returns(node).inject(cluster);
                cluster.add(node);
                (
                    cluster.nodes[node].votes,
                    cluster.nodes[node].is_catching_up,
                ) = (votes, false);
            }
            Self::OutsideRejoin(node) => {
                cluster.add(node);
                cluster.nodes[node].has_new_id = true;
            }
            Self::OutsideRestart(node) => cluster.stop(node),
            Self::OutsideRemove(node) => {
                let member = cluster.nodes[node].id();
                cluster.apply(&Action::Remove { member }).unwrap();
            }
            Self::OutsidePromote(node) => cluster.nodes[node].votes = true,
            Self::NextChange(_) => {}
        }
        cluster.hold_election();
    }
}

/// The faults before the current step. Of the nodes that are in the same condition and play the same part
/// in the rest of the plan, one stands for all.
pub fn possible(cluster: &Cluster, plan: &Plan) -> Vec<Fault> {
    let Some((position, step)) = plan.current() else {
        return Vec::new();
    };
    let mut faults = vec![Fault::OutsideAdd];
    let mut known = BTreeSet::new();
    for (at, node) in cluster.nodes.iter().enumerate() {
        let names = [node.id().0, node.address()];
        let is_about = |step: &PlanStep| {
            step.member
                .as_ref()
                .is_some_and(|name| names.contains(name))
        };
        let part = (is_about(step), plan.steps[position..].iter().any(is_about));
        let is_new = plan
            .goal
            .with()
            .iter()
            .any(|entry| entry.ends_with(&node.address()));
        let leads = cluster.leader == Some(at);
        if node.is_removed
            || !known.insert((
                leads,
                node.is_member,
                node.votes,
                node.runs(),
                part,
                is_new.then_some(at),
            ))
        {
            continue;
        }
        let is_follower = node.is_member && !leads;
        let can_join =
            !node.is_member && (cluster.kind != Kind::Etcd || cluster.check_add(at, None).is_ok());
        let has_random_id = is_new && matches!(cluster.kind, Kind::Openbao | Kind::Vault);
        let changes_members = !matches!(plan.goal, Goal::Restart { .. } | Goal::Defragment);
        let candidates = [
            (
                Fault::OutsideJoin {
                    node: at,
                    votes: false,
                },
                can_join,
            ),
            (
                Fault::OutsideJoin {
                    node: at,
                    votes: true,
                },
                can_join,
            ),
            (
                Fault::OutsideRejoin(at),
                is_follower && has_random_id && node.process != Process::Stopped,
            ),
            (
                Fault::OutsideRestart(at),
                node.is_member && node.runs() && changes_members,
            ),
            (Fault::Dies(at), true),
            (
                Fault::Returns(at),
                is_follower && node.process == Process::Stopped,
            ),
            (Fault::IsElected(at), is_follower && node.can_acknowledge()),
            (Fault::OutsideRemove(at), is_follower),
            (Fault::OutsidePromote(at), is_follower && !node.votes),
        ];
        faults.extend(
            candidates
                .into_iter()
                .filter_map(|(fault, applies)| applies.then_some(fault)),
        );
    }
    if step.kind == PlanStepKind::Change || step.task == Task::Reserve {
        let deliveries = [
            Delivery::NotSent,
            Delivery::Rejected,
            Delivery::RequestLost,
            Delivery::ResponseLost,
        ];
        faults.extend(deliveries.map(Fault::NextChange));
    }
    faults
}
