//! How to go on or back after a plan has stopped. Nothing is rolled back, so the way on is a new plan
//! for what remains.

use crate::text;
use crate::types::{
    Action, ClusterView, Goal, Member, MemberView, NextStep, Plan, PlanStep, PlanStepState,
    SourceKind, Task,
};

const UUID_LENGTH: usize = 36;

pub(super) fn way_out(plan: &Plan, view: &ClusterView) -> Vec<NextStep> {
    let Some((at, current)) = plan.current() else {
        return back_to_full_size(plan, view);
    };
    if matches!(plan.goal, Goal::Reshape { .. }) {
        let may_join = matches!(current.task, Task::AddLearner { .. })
            && current.started_at.is_some()
            && view.kind.membership_rules().joins_sealed;
        let abandon =
            may_join.then(|| text::abandon_join(current.member.as_deref().unwrap_or_default()));
        let resume = (!plan.is_withdrawn).then(|| text::resume_policy(&plan.cluster));
        return abandon.into_iter().chain(resume).collect();
    }
    let again = text::plan_again(&plan.goal, &plan.cluster, plan.group.as_deref());
    if let Some(recovery) = &plan.recovery {
        let has_healed =
            recovery.was_lost && !plan.has_begun_to_rewrite() && super::recovery::has_leader(view);
        let retired: Vec<&str> = recovery.retired.iter().map(|it| it.name.as_str()).collect();
        let must_stay_off = plan.has_begun_to_rewrite() && !retired.is_empty();
        let warning = must_stay_off.then(|| text::keep_retired_off(&retired));
        return warning
            .into_iter()
            .chain((!has_healed).then_some(again))
            .collect();
    }
    if matches!(plan.goal, Goal::Restart { .. } | Goal::Defragment) {
        let ending = end_own_maintenance(plan, current, view);
        return ending.into_iter().chain([again]).collect();
    }
    let remains = Remains::of(plan, current, view);
    let remove = |it: &MemberView| Action::Remove {
        member: it.id.clone(),
    };
    let mut steps = Vec::new();
    let may_join = matches!(current.task, Task::AddLearner { .. } | Task::Join { .. })
        && current.started_at.is_some();
    if may_join && remains.learners.is_empty() && view.kind.membership_rules().joins_sealed {
        steps.push(text::abandon_join(
            current.member.as_deref().unwrap_or_default(),
        ));
    }
    if let Some(goal) = remains.goal(&plan.goal, view) {
        let group = current.group.as_deref();
        steps.push(text::plan_again(&goal, &plan.cluster, group));
    } else {
        let leaving = remains.leaving.iter();
        steps.extend(leaving.map(|it| text::finish_by_removing(view, &it.name, remove(it))));
    }
    let mut later = plan.steps.iter().skip(at);
    if later.any(|it| it.group != current.group) {
        steps.push(again);
    }
    let learners = remains.learners.iter();
    steps.extend(learners.map(|it| text::go_back_by_removing(view, &it.name, remove(it))));
    steps
}

/// The plan after a recovery that has left fewer voters than there were.
fn back_to_full_size(plan: &Plan, view: &ClusterView) -> Vec<NextStep> {
    let Some(recovery) = &plan.recovery else {
        return Vec::new();
    };
    let rules = view.kind.membership_rules();
    let have = recovery.members.iter().filter(|it| it.role.votes()).count();
    let were = recovery
        .sources
        .iter()
        .filter(|it| it.kind == SourceKind::Voter)
        .count();
    let mut retired: Vec<&Member> = recovery.retired.iter().collect();
    retired.sort_by_key(|it| it.role);
    let address = |it: &&Member| match rules.adds_by_api_address {
        // An ID that the node has generated is lost with its data.
        true if it.id.as_str().len() == UUID_LENGTH => it.api_address.clone(),
        true => Some(format!("{}={}", it.id, it.api_address.as_ref()?)),
        false => Some(it.address.clone()),
    };
    let reusable = retired
        .iter()
        .filter(|_| !rules.refuses_former_ids)
        .filter_map(address);
    let goal = Goal::Resize {
        voters: u32::try_from(were).unwrap_or(u32::MAX),
        with: reusable.take(were.saturating_sub(have)).collect(),
    };
    let mut groups: Vec<Option<&str>> = plan
        .steps
        .iter()
        .filter_map(|it| it.group.as_deref())
        .map(Some)
        .collect();
    groups.sort_unstable();
    groups.dedup();
    if groups.is_empty() && view.groups.is_none() {
        groups.push(None);
    }
    let smaller = groups.into_iter().filter(|_| were > have);
    smaller
        .map(|group| text::back_to_full_size(&goal, &plan.cluster, group))
        .collect()
}

fn end_own_maintenance(plan: &Plan, current: &PlanStep, view: &ClusterView) -> Option<NextStep> {
    let own = view.maintenance.iter().find(|it| {
        let mut steps = plan.steps.iter();
        Some(&it.member) == current.member_id.as_ref()
            && steps.any(|step| step.maintenance.as_ref() == Some(&it.id))
    })?;
    Some(text::end_maintenance(view.name_of(&own.member), &own.id))
}

/// What a change of membership has not done yet, in the group of its current step.
#[derive(Default)]
struct Remains<'a> {
    /// Members that are still to be removed.
    leaving: Vec<&'a MemberView>,
    /// Nodes that do not vote yet, as `--with` names them.
    with: Vec<String>,
    /// Those of them that the plan has added.
    learners: Vec<&'a MemberView>,
}

impl<'a> Remains<'a> {
    fn of(plan: &Plan, current: &PlanStep, view: &'a ClusterView) -> Self {
        let in_group = || plan.steps.iter().filter(|it| it.group == current.group);
        let mut remains = Self::default();
        for step in in_group() {
            match step.task {
                Task::Remove if step.state != PlanStepState::Done => {
                    let member = step.member_id.as_ref().and_then(|id| view.member(id));
                    remains.leaving.extend(member);
                }
                Task::AwaitSync { .. } => {
                    let mut own = in_group().filter(|it| it.member == step.member);
                    let address = own.find_map(|it| match &it.task {
                        Task::AddLearner { address } | Task::Join { address } => Some(address),
                        _ => None,
                    });
                    remains.add_node(step, address, view);
                }
                _ => {}
            }
        }
        remains
    }

    /// `address` is `None` for a member that was there before the plan.
    fn add_node(&mut self, step: &PlanStep, address: Option<&String>, view: &'a ClusterView) {
        let member = match &step.member_id {
            Some(id) => view.member(id),
            None => address.and_then(|at| view.members.iter().find(|it| it.is_at(at))),
        };
        match (member, address, &step.member_id) {
            (Some(member), ..) if member.votes() => {}
            (Some(member), ..) => {
                self.with.push(member.id.to_string());
                self.learners.extend(address.map(|_| member));
            }
            (None, Some(address), Some(id)) if step.member.as_deref() == Some(id.as_str()) => {
                self.with.push(format!("{id}={address}"));
            }
            (None, address, _) => self.with.extend(address.cloned()),
        }
    }

    /// `None` if only removals remain.
    fn goal(&self, original: &Goal, view: &ClusterView) -> Option<Goal> {
        let with = self.with.clone();
        match (original, self.leaving.first()) {
            (&Goal::Resize { voters, .. }, _) => Some(Goal::Resize { voters, with }),
            (Goal::Evacuate { zone, .. }, Some(_)) => Some(Goal::Evacuate {
                zone: zone.clone(),
                with,
            }),
            _ if with.is_empty() => None,
            (_, Some(old)) => Some(Goal::Replace {
                member: old.id.to_string(),
                with,
            }),
            (_, None) => Some(Goal::Resize {
                voters: view.quorum.voters + u32::try_from(with.len()).unwrap_or(0),
                with,
            }),
        }
    }
}
