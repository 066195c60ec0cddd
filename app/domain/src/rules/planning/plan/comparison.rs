//! Compares the members of a cluster with a plan. Nodes join by themselves, autopilot promotes, and people
//! help: a difference is fine if a remaining step would cause it too, whatever its cause.

use std::collections::BTreeMap;

use quorate_model::{
    ChangeState, ClusterView, Deviation, Goal, MemberId, MemberState, MemberView, Plan, PlanStep,
    PlanStepState, Role, Task,
};

use super::evidence::StepChange;
use crate::rules::planning::change::is_new_node_at;

/// Why the current step cannot simply go on.
pub(super) enum Difference<'a> {
    /// A change away from the approved end state.
    Away(Deviation),
    /// The node that the step at this position has added was emptied, and has joined with another ID.
    Rejoined(usize),
    /// A new member that may be a planned one, but has not reported its API address yet.
    Unidentified(&'a MemberView),
}

/// The members and their roles. A backend that lists connected nodes as learners has no others.
pub(super) fn roles(view: &ClusterView) -> BTreeMap<MemberId, Role> {
    let only_voters = view
        .kind
        .membership_rules()
        .learners
        .lists_connected_nodes();
    let members = view
        .members
        .iter()
        .filter(|member| member.votes() || !only_voters);
    members
        .map(|member| (member.id.clone(), member.role))
        .collect()
}

/// Whether the members have changed in a way that leads away from the end state of the plan.
#[must_use]
pub fn has_other_members(plan: &Plan, view: &ClusterView) -> bool {
    let comparison = Comparison {
        plan,
        view,
        change: None,
    };
    matches!(comparison.difference(), Some(Difference::Away(_)))
}

#[derive(Clone, Copy)]
pub(super) struct Comparison<'a> {
    pub plan: &'a Plan,
    pub view: &'a ClusterView,
    /// Of the current step.
    pub change: Option<&'a StepChange>,
}

impl<'a> Comparison<'a> {
    pub(super) fn difference(self) -> Option<Difference<'a>> {
        let recorded = self.recorded()?;
        let actual = roles(self.view);
        if let Some(at) = self.rejoined() {
            return Some(Difference::Rejoined(at));
        }
        let away = |id: &MemberId| Some(Difference::Away(self.deviation(id)));
        let mut missing = recorded.keys().filter(|id| !actual.contains_key(*id));
        if let Some(id) = missing.find(|id| !self.is_planned(id, None)) {
            return away(id);
        }
        // A rolling restart must visit learners too, also where `roles` leaves them out.
        if matches!(self.plan.goal, Goal::Restart { .. })
            && self
                .view
                .kind
                .membership_rules()
                .learners
                .lists_connected_nodes()
        {
            let known = &self.plan.before.members;
            let is_new = |member: &&MemberView| known.iter().all(|other| other.id != member.id);
            if let Some(member) = self.view.members.iter().find(is_new) {
                return away(&member.id);
            }
        }
        let is_awaited = |step: &&PlanStep| {
            step.task.added_address().is_some() && self.new_member(step).is_none()
        };
        let awaited = self.remaining().filter(is_awaited).count();
        let mut unidentified = Vec::new();
        for member in &self.view.members {
            let was = recorded.get(&member.id);
            let is = actual.get(&member.id);
            if was == is || is.is_none() || self.is_planned(&member.id, Some(member.role)) {
                continue;
            }
            let may_be_awaited = was.is_none()
                && member.api_address.is_none()
                && self.view.kind.membership_rules().join.uses_api_address()
                && unidentified.len() < awaited;
            if !may_be_awaited {
                return away(&member.id);
            }
            unidentified.push(member);
        }
        unidentified.pop().map(Difference::Unidentified)
    }

    /// The member that has joined for `step`, before the step that adds it is done.
    pub(super) fn new_member(self, step: &PlanStep) -> Option<&'a MemberView> {
        let addition = self.addition(step)?;
        let address = addition.task.added_address()?;
        // A node that Quorate itself has added may announce another address.
        let is_current = self
            .plan
            .current()
            .is_some_and(|(_, current)| current == addition);
        let reported = self.change.filter(|_| is_current).and_then(|change| {
            let id = change.new_member.as_ref();
            match change.state {
                ChangeState::Succeeded => id.map(MemberId::as_str).or(addition.member.as_deref()),
                ChangeState::Failed => None,
                // An ID that was only requested proves nothing.
                _ if id == addition.member_id.as_ref() => None,
                _ => id.map(MemberId::as_str),
            }
        });
        self.unrecorded().find(|member| {
            is_new_node_at(self.view, member, address) || reported == Some(member.id.as_str())
        })
    }

    /// Whether a remaining step gives the member this role; `None` stands for its removal.
    pub(super) fn is_planned(self, id: &MemberId, role: Option<Role>) -> bool {
        let hides_learners = self
            .view
            .kind
            .membership_rules()
            .learners
            .lists_connected_nodes();
        let is_about = |step: &&PlanStep| match self.addition(step) {
            Some(_) => self.new_member(step).is_some_and(|member| member.id == *id),
            None => step.member_id.as_ref() == Some(id),
        };
        self.remaining()
            .filter(is_about)
            .any(|step| match step.task {
                // Some backends demote a voter first.
                Task::Remove => matches!(role, None | Some(Role::Learner)),
                Task::Demote => role.map_or(hides_learners, |role| role == Role::Learner),
                Task::AddLearner { .. } | Task::Join { .. } => role == Some(Role::Learner),
                Task::Promote | Task::AwaitSync { as_voter: true } => role == Some(Role::Voter),
                _ => false,
            })
    }

    /// What has happened to a member that is not as the plan needs it.
    pub(super) fn deviation(self, id: &MemberId) -> Deviation {
        let Some(member) = self.view.member(id) else {
            let known = self
                .plan
                .before
                .members
                .iter()
                .find(|member| member.id == *id);
            return Deviation::Left(
                known.map_or_else(|| id.to_string(), |member| member.name.clone()),
            );
        };
        let name = member.label().to_owned();
        let is_recorded = self
            .recorded()
            .is_some_and(|members| members.contains_key(id));
        if is_recorded || self.is_planned(id, Some(Role::Learner)) {
            return Deviation::OtherRole(name, member.role);
        }
        let address = member
            .api_address
            .as_ref()
            .unwrap_or(&member.address)
            .clone();
        Deviation::Joined { name, address }
    }

    /// Whether a member works at the address of a new one, and was down or had another role in the preview.
    /// Nobody has approved emptying it in this state.
    pub(super) fn is_back_in_place(self, member: &MemberView) -> bool {
        let has_changed = self.plan.before.members.iter().any(|before| {
            let has_worked = matches!(before.state, MemberState::InStep | MemberState::CatchingUp);
            before.id == member.id && (!has_worked || before.role != member.role)
        });
        let mut added = self
            .remaining()
            .filter_map(|step| step.task.added_address());
        has_changed
            && member.is_available()
            && !self.view.is_unsafe(&member.id)
            && added.any(|address| is_new_node_at(self.view, member, address))
    }

    fn rejoined(self) -> Option<usize> {
        self.plan.steps.iter().position(|step| {
            let is_lost = step.state == PlanStepState::Done
                && step.group == self.view.group
                && step
                    .member_id
                    .as_ref()
                    .is_some_and(|id| self.view.member(id).is_none());
            let address = step.task.added_address().filter(|_| is_lost);
            address.is_some_and(|address| {
                self.unrecorded()
                    .any(|member| is_new_node_at(self.view, member, address))
            })
        })
    }

    /// The remaining step that adds the member of `step`.
    fn addition(self, step: &PlanStep) -> Option<&'a PlanStep> {
        self.remaining()
            .find(|other| other.task.added_address().is_some() && step.brings_in_member_of(other))
    }

    pub(super) fn remaining(self) -> impl Iterator<Item = &'a PlanStep> {
        let steps = self.plan.steps.iter();
        steps.filter(move |step| step.state != PlanStepState::Done && step.group == self.view.group)
    }

    fn recorded(self) -> Option<&'a BTreeMap<MemberId, Role>> {
        self.plan
            .membership
            .get(self.view.group.as_deref().unwrap_or_default())
    }

    fn unrecorded(self) -> impl Iterator<Item = &'a MemberView> {
        let members = self.view.members.iter();
        members.filter(move |member| {
            self.recorded()
                .is_none_or(|known| !known.contains_key(&member.id))
        })
    }
}
