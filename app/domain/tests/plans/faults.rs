//! What can go wrong between two steps.

use std::collections::BTreeSet;

use quorate_domain::{
    action::Action,
    plan::{Plan, PlanStep, PlanStepKind, Task},
};

use crate::cluster::{Cluster, Node, Process};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// For good. A new member then never starts.
    Dies(usize),
    Returns(usize),
    IsElected(usize),
    OutsideAdd,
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
    pub fn changes_members(self) -> bool {
        matches!(
            self,
            Self::OutsideAdd | Self::OutsideRemove(_) | Self::OutsidePromote(_)
        )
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
    let (mut faults, mut known) = (vec![Fault::OutsideAdd], BTreeSet::new());
    for (at, node) in cluster.nodes.iter().enumerate() {
        let names = [node.id().0, node.address()];
        let is_about = |step: &PlanStep| step.member.as_ref().is_some_and(|it| names.contains(it));
        let part = (is_about(step), plan.steps[position..].iter().any(is_about));
        let leads = cluster.leader == Some(at);
        if node.is_removed || !known.insert((leads, node.is_member, node.votes, node.runs(), part))
        {
            continue;
        }
        let is_follower = node.is_member && !leads;
        let candidates = [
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
