//! The limits of a StatefulSet: its members are the pods from 0 without a gap, and a pod starts only after all
//! lower ones are ready. The usual planner then works with the members that follow from that.

use quorate_model::{
    ClusterView, Expect, Goal, MachineAction, MachineTask, MemberView, StatefulSet, Task,
};

use super::{
    draft::{Draft, Planned, Who},
    invalid,
    membership::one_member,
    tasks,
};
use crate::text::pods as words;

/// Far above any useful size. It bounds the list of new pods.
const MAX_PODS: u32 = 99;

/// `goal` with the pods that leave and join.
pub(super) fn complete(goal: &Goal, view: &ClusterView, set: &StatefulSet) -> Planned<Goal> {
    let number = |member: &MemberView| set.number_of(&member.address);
    if let Some(other) = view.members.iter().find(|member| number(member).is_none()) {
        return Err(invalid(words::is_no_pod(other.label(), set)));
    }
    // What the user has named must be among the pods that the plan needs.
    let require = |entries: &[String], fits: &dyn Fn(u32) -> bool, rule: String| {
        let named = |entry: &String| match one_member(view, entry) {
            Ok(member) => number(member),
            Err(_) => set.number_of(entry.rsplit('=').next()?),
        };
        entries
            .iter()
            .all(|entry| named(entry).is_some_and(fits))
            .then_some(())
            .ok_or_else(|| invalid(rule))
    };
    match goal {
        Goal::Replace { member, with } => {
            let old = one_member(view, member)?;
            let own = number(old).unwrap_or_default();
            require(
                with,
                &|named| named == own,
                words::replaced_in_place(&set.pod(own)),
            )?;
            // With `retry_join` and random IDs, the emptied pod may have joined next to its former entry.
            let successor = view
                .members
                .iter()
                .find(|other| other.id != old.id && number(other) == Some(own));
            let with = match successor {
                Some(successor) => successor.id.to_string(),
                None => new_pod(view, set, own)?,
            };
            Ok(Goal::Replace {
                member: member.clone(),
                with: vec![with],
            })
        }
        Goal::Resize {
            voters,
            with,
            remove,
        } => {
            require(
                with,
                &|named| named < *voters,
                words::sized_by_number(set, *voters),
            )?;
            require(
                remove,
                &|named| named >= *voters,
                words::sized_by_number(set, *voters),
            )?;
            let mut with = Vec::new();
            for pod in 0..MAX_PODS.min(*voters) {
                match view
                    .members
                    .iter()
                    .find(|member| number(member) == Some(pod))
                {
                    Some(member) if member.votes() => {}
                    Some(learner) => with.push(learner.id.to_string()),
                    None => with.push(new_pod(view, set, pod)?),
                }
            }
            let mut leaving: Vec<_> = view
                .members
                .iter()
                .filter(|member| number(member) >= Some(*voters))
                .collect();
            leaving.sort_by_key(|member| number(member));
            let remove = leaving.iter().map(|member| member.id.to_string()).collect();
            Ok(Goal::Resize {
                voters: *voters,
                with,
                remove,
            })
        }
        Goal::Evacuate { .. }
        | Goal::Restart {
            expect: Expect::Reboot,
            ..
        } => Err(invalid(words::has_no_machine())),
        Goal::Restart { .. } | Goal::Defragment | Goal::Recover { .. } | Goal::Reshape { .. } => {
            Ok(goal.clone())
        }
    }
}

/// The API address of the pod with this number, if Kubernetes would create it.
fn new_pod(view: &ClusterView, set: &StatefulSet, number: u32) -> Planned<String> {
    let pod = set.pod(number);
    let is_in_the_way = |member: &&MemberView| {
        !member.takes_part() && set.number_of(&member.address) < Some(number)
    };
    if let Some(lower) = view
        .members
        .iter()
        .filter(is_in_the_way)
        .min_by_key(|member| set.number_of(&member.address))
    {
        return Err(invalid(words::waits_for_lower(&pod, lower.label())));
    }
    api_address(view, set, number).ok_or_else(|| invalid(words::has_no_names()))
}

/// Like that of a member, with another number.
fn api_address(view: &ClusterView, set: &StatefulSet, number: u32) -> Option<String> {
    view.members
        .iter()
        .filter_map(|member| member.api_address.as_deref())
        .find_map(|address| Some(address.replacen(&set.pod_of(address)?, &set.pod(number), 1)))
}

impl Draft<'_> {
    /// Takes out the pods after the last member, from the highest removed one down.
    pub(super) fn scale_down(&mut self, set: &StatefulSet, removed: &[&MemberView]) {
        let number = |member: &MemberView| set.number_of(&member.address);
        let first = self
            .view
            .members
            .iter()
            .filter_map(number)
            .max()
            .map_or(0, |kept| kept + 1);
        let last = removed
            .iter()
            .filter_map(|member| number(member))
            .max()
            .unwrap_or(0);
        for pod in (first..=last.min(MAX_PODS)).rev() {
            // A pod in between may have been removed earlier.
            let member = removed.iter().find(|member| number(member) == Some(pod));
            let name = set.pod(pod);
            let api_address = api_address(self.origin, set, pod);
            let who = Who {
                name: name.clone(),
                id: member.map(|member| member.id.clone()),
                address: name.clone(),
            };
            self.push(Task::StopNode, &who, None);
            let member = tasks::member_at(&name, &name, api_address.as_deref());
            self.assign(MachineTask::new(
                "",
                member,
                MachineAction::ScaleDown { last },
            ));
        }
    }
}

#[cfg(test)]
mod tests;
