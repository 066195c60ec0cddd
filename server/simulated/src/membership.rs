//! How accepted changes affect the simulated cluster's membership and leadership.

use quorate_model::{Action, Member, MemberId, Role};
use tokio::time::Instant;

use super::{
    node::{Node, Running, member},
    raft::{Pending, World},
};

impl World {
    pub(super) fn carry_out(&mut self, now: Instant) {
        if self.leader().is_none() {
            return;
        }
        let due = |pending: &Pending| pending.due.is_some_and(|due| due <= now);
        let (due_changes, rest): (Vec<_>, Vec<_>) =
            std::mem::take(&mut self.pending).into_iter().partition(due);
        self.pending = rest;
        for pending in due_changes {
            self.change_membership(&pending.action);
        }
    }

    /// Applies `action` to the leader's membership, and to leadership, immediately.
    pub(super) fn change_membership(&mut self, action: &Action) {
        let Some(leader) = self.leader() else { return };
        match action {
            Action::AddLearner { address, .. } => {
                let spare = self.nodes.iter().find(|(_, node)| node.address == *address);
                if let Some((id, _)) = spare.map(|(id, node)| (id.clone(), node.clone())) {
                    let new_member = member(&id, address, Role::Learner);
                    self.rewrite(&leader, |members| {
                        if !members.iter().any(|member| member.id == new_member.id) {
                            members.push(new_member.clone());
                        }
                    });
                }
            }
            Action::Promote { member } => self.set_role(&leader, member, Role::Voter),
            Action::Demote { member } => self.set_role(&leader, member, Role::Learner),
            Action::Remove { member } => {
                self.rewrite(&leader, |members| members.retain(|each| each.id != *member));
                if *member == leader {
                    self.step_down(&leader);
                }
            }
            Action::Transfer { member } => self.transfer(&leader, member.as_ref()),
            Action::Snapshot
            | Action::Defragment { .. }
            | Action::CheckIntegrity
            | Action::Compact
            | Action::Disarm
            | Action::AcceptCluster
            | Action::Recover { .. } => {}
        }
        self.replicate();
    }

    /// Restarts `id` as the only voter. The other nodes keep their configuration.
    pub(super) fn recover_alone(&mut self, id: &str) {
        let own = MemberId::from(id);
        self.set_running(id, Running::Killed);
        self.node(id, |node| {
            node.members = vec![member(&own, &node.address, Role::Voter)]
        });
        self.revive(id);
        self.elect(&own);
    }

    fn set_role(&mut self, leader: &MemberId, id: &MemberId, role: Role) {
        self.rewrite(leader, |members| {
            for each in members.iter_mut().filter(|each| each.id == *id) {
                each.role = role;
            }
        });
        if leader == id && !role.votes() {
            self.step_down(leader);
        }
    }

    fn rewrite(&mut self, leader: &MemberId, edit: impl FnOnce(&mut Vec<Member>)) {
        self.node(leader.as_str(), |node| {
            edit(&mut node.members);
            node.last_index += 1;
        });
        // The other members must receive the entry before a leader that removed itself steps down.
        self.replicate();
    }

    fn step_down(&mut self, leader: &MemberId) {
        let now = Instant::now();
        self.node(leader.as_str(), |node| {
            node.leads = false;
            node.names_leader = None;
        });
        self.nodes.values_mut().for_each(|node| node.heard = now);
    }

    fn transfer(&mut self, leader: &MemberId, target: Option<&MemberId>) {
        let up = |node: &Node| node.running == Running::Up;
        let chosen = match target {
            Some(id) if !self.chooses_leader => Some(id.clone()),
            _ => {
                let others = self
                    .nodes
                    .iter()
                    .filter(|(id, node)| *id != leader && node.votes(id));
                others
                    .filter(|(_, node)| up(node))
                    .map(|(id, _)| id.clone())
                    .next()
            }
        };
        if let Some(id) = chosen {
            self.elect(&id);
        }
    }
}
