//! The steps of a policy's plan. Failed members leave first: they only raise the majority. A working
//! voter loses its vote after a learner has got one.

use quorate_model::{Action, ClusterView, Level, MemberId, Purpose, Reshape, Role, Task};

use super::{
    draft::{Draft, Planned, Who},
    invalid,
};
use crate::{
    rules::{planning::project::Edit, preflight},
    text,
};

impl Draft<'_> {
    pub(super) fn reshape(&mut self, shape: &Reshape) -> Planned {
        let Some(change) = shape
            .changes
            .get(self.origin.group.as_deref().unwrap_or_default())
        else {
            return Ok(());
        };
        let mut working = change.demote.iter();
        if shape.purpose == Purpose::Replace {
            working.try_for_each(|id| self.retire(Task::Demote, id))?;
        }
        change
            .remove
            .iter()
            .try_for_each(|id| self.retire(Task::Remove, id))?;
        for id in &change.promote {
            self.change_role(Task::Promote, id)?;
            working
                .next()
                .map_or(Ok(()), |id| self.change_role(Task::Demote, id))?;
        }
        working.try_for_each(|id| self.change_role(Task::Demote, id))?;
        for address in &change.join {
            self.add(address.clone(), None)?;
            // Discovery has found it running.
            self.steps
                .retain(|step| !matches!(step.task, Task::StartNode { .. }));
        }
        if !change.leader_zones.is_empty() {
            self.lead_in(&change.leader_zones)?;
        }
        self.warn_of_result();
        Ok(())
    }

    fn retire(&mut self, task: Task, id: &MemberId) -> Planned {
        if !self.view.member(id).is_some_and(|member| member.is_lost) {
            return Err(invalid(text::failure_unconfirmed(self.view.label_of(id))));
        }
        self.change_role(task, id)?;
        if let Some(step) = self.steps.last_mut() {
            step.needs_failure = true;
        }
        Ok(())
    }

    fn change_role(&mut self, task: Task, id: &MemberId) -> Planned {
        let member = id.clone();
        let (action, edit) = match task {
            Task::Promote => (Action::Promote { member }, Edit::Promote(id)),
            Task::Demote => (Action::Demote { member }, Edit::Demote(id)),
            _ => (Action::Remove { member }, Edit::Remove(id)),
        };
        self.require(&action)?;
        self.push(task, &self.who(id), None);
        self.apply(&edit);
        Ok(())
    }

    fn lead_in(&mut self, zones: &[String]) -> Planned {
        let leader = self.view.leader.member.clone().unwrap_or_default();
        let Some(action) = transfer_into(&self.view, zones) else {
            return Ok(());
        };
        self.require(&action)?;
        // Who leads now is no part of the plan.
        self.push(
            Task::LeadIn {
                zones: zones.to_vec(),
            },
            &Who::default(),
            None,
        );
        let mut preferred = self.view.members.iter().filter(|member| {
            member
                .zone
                .as_ref()
                .is_some_and(|zone| zones.contains(zone))
        });
        let likely = preferred
            .find(|member| member.votes())
            .map(|member| member.id.clone());
        self.lead_elsewhere(&leader, action.member().or(likely.as_ref()));
        Ok(())
    }
}

/// The transfer that may bring leadership into `zones`, best zone first; `None` if it is there, or no
/// voter is.
pub(super) fn transfer_into(view: &ClusterView, zones: &[String]) -> Option<Action> {
    let in_zones = zones.iter().flat_map(|zone| {
        let members = view.members.iter();
        members
            .filter(move |member| member.role == Role::Voter && member.zone.as_ref() == Some(zone))
    });
    if in_zones.clone().any(|member| view.is_led_by(&member.id)) {
        return None;
    }
    let transfers = in_zones.map(|voter| Action::Transfer {
        member: preflight::can_choose_leader(view).then(|| voter.id.clone()),
    });
    transfers
        .min_by_key(|transfer| preflight::worst(&preflight::check(view, transfer)) == Level::Refuse)
}
