//! How to go on or back after a plan has stopped. Nothing is rolled back, so the way on is a new plan
//! for what remains.

use quorate_deployments::{Target, remove_snapshots};
use quorate_model::{
    Action, ChangeState, Check, ClusterView, Deployment, Goal, MachineTask, Member, MemberIds,
    MemberState, MemberView, NextStep, NodeState, Plan, PlanState, PlanStep, PlanStepState,
    ReasonCode, RecoveryStep, Registration, SourceKind, Task,
};

use super::{StepEvidence, Subject, comparison::Comparison, has_other_members};
use crate::text;

/// With a built-in deployment, each command of a plan does the whole job.
pub(super) fn way_out(plan: &Plan, evidence: &StepEvidence<'_>) -> Vec<NextStep> {
    let mut steps = next_steps(plan, evidence);
    for step in &mut steps {
        if super::tasks::is_built_in(evidence.registration)
            && !matches!(step.plan, None | Some(Goal::Defragment))
        {
            step.command = step.command.as_deref().map(text::command::with_run);
        }
    }
    steps
}

fn next_steps(plan: &Plan, evidence: &StepEvidence<'_>) -> Vec<NextStep> {
    let view = evidence.view;
    let Some((at, current)) = plan.current() else {
        let mut steps = back_to_full_size(plan, evidence);
        // Only an undo lowers the revision: a restore raises it.
        if matches!(
            (&plan.goal, &evidence.registration.hosts.deployment),
            (Goal::Recover { undo: Some(_), .. }, Deployment::Kubeadm)
        ) {
            steps.insert(0, text::pods::restart_watchers());
        }
        return steps;
    };
    if matches!(plan.goal, Goal::Reshape { .. }) {
        let may_join = matches!(current.task, Task::AddLearner { .. })
            && current.started_at.is_some()
            && view.kind.membership_rules().join.may_need_unseal();
        let abandon =
            may_join.then(|| text::abandon_join(current.member.as_deref().unwrap_or_default()));
        let resume = (!plan.is_withdrawn).then(|| text::resume_policy(&plan.cluster));
        return abandon.into_iter().chain(resume).collect();
    }
    let again = text::plan_again(&plan.goal, &plan.cluster, plan.group.as_deref());
    if let Some(recovery) = &plan.recovery {
        let is_back = |former: &&Member| {
            let mut members = view.members.iter().filter(|member| member.takes_part());
            super::recovery::has_leader(view)
                && members.any(|member| member.api_address == former.api_address)
        };
        let (back, retired): (Vec<&Member>, Vec<&Member>) =
            recovery.retired.iter().partition(is_back);
        let has_healed = recovery.was_lost
            && super::recovery::has_leader(view)
            && (!plan.has_begun_to_rewrite() || !back.is_empty());
        let retired: Vec<&str> = retired.iter().map(|member| member.label()).collect();
        // The retired pods of a StatefulSet are empty by then.
        let must_stay_off = evidence.registration.stateful_set().is_none()
            && plan.has_begun_to_rewrite()
            && !retired.is_empty();
        let warning = must_stay_off.then(|| text::keep_retired_off(&retired));
        let kept_off = super::recovery::undo::left_stopped(plan)
            .filter(|_| !has_healed && super::tasks::is_built_in(evidence.registration));
        return warning
            .into_iter()
            .chain(kept_off)
            .chain((!has_healed).then_some(again))
            .chain(super::recovery::undo::offers(plan, evidence))
            .chain(super::recovery::undo::scale_back(
                plan,
                evidence.registration,
            ))
            .chain(remove_copies(plan, at, evidence.registration))
            .collect();
    }
    if matches!(plan.goal, Goal::Restart { .. } | Goal::Defragment) {
        let ending = end_own_maintenance(plan, current, view);
        return ending.into_iter().chain([again]).collect();
    }
    let remains = Remains::of(plan, current, evidence);
    let remove = |member: &MemberView| Action::Remove {
        member: member.id.clone(),
    };
    let mut steps = Vec::new();
    let may_join = matches!(current.task, Task::AddLearner { .. } | Task::Join { .. })
        && current.started_at.is_some()
        && evidence
            .change
            .is_none_or(|change| change.state != ChangeState::Failed || change.is_unsent);
    if may_join
        && !remains.with.is_empty()
        && remains.learners.is_empty()
        && view.kind.membership_rules().join.may_need_unseal()
    {
        steps.push(text::abandon_join(
            current.member.as_deref().unwrap_or_default(),
        ));
    }
    if let Some(goal) = remains.goal(&plan.goal, view) {
        steps.extend(go_on(plan, &goal, evidence));
    } else {
        let leaving = remains.leaving.iter();
        steps.extend(
            leaving.map(|member| text::finish_by_removing(view, member.label(), remove(member))),
        );
    }
    let mut later = plan.steps.iter().skip(at);
    if later.any(|step| step.group != current.group) {
        steps.push(again);
    }
    let learners = remains.learners.iter();
    steps.extend(
        learners.map(|learner| text::go_back_by_removing(view, learner.label(), remove(learner))),
    );
    steps
}

/// For the copies of the snapshot that no task has used, and thereby removed, before the step `at`.
fn remove_copies(plan: &Plan, at: usize, registration: &Registration) -> Option<NextStep> {
    let fetches = |step: &PlanStep| {
        matches!(
            step.task,
            Task::Recover {
                step: RecoveryStep::Fetch,
                ..
            }
        )
    };
    if !plan.steps.iter().take(at + 1).any(fetches) {
        return None;
    }
    let unused: Vec<&MachineTask> = plan
        .steps
        .iter()
        .skip(at)
        .filter_map(|step| step.machine_task.as_ref())
        .filter(|task| task.action.snapshot().is_some())
        .collect();
    let first = unused.first()?;
    let command = remove_snapshots(first, &Target::of(registration));
    if first.identity.is_some() {
        return Some(NextStep::command(
            text::pods::remove_copy(&first.member.host),
            command,
        ));
    }
    let mut hosts: Vec<&str> = unused
        .iter()
        .map(|task| task.member.host.as_str())
        .collect();
    hosts.sort_unstable();
    hosts.dedup();
    Some(NextStep::command(
        text::remove_decrypted_copies(&hosts),
        command,
    ))
}

/// What the planner answers once the present plan has ended.
fn preview(goal: &Goal, evidence: &StepEvidence<'_>) -> Result<Plan, Vec<Check>> {
    let mut view = evidence.view.clone();
    (view.plan, view.running_change) = (None, None);
    let subject = Subject {
        view: &view,
        registration: evidence.registration,
        group_table: None,
        groups: &[],
    };
    let plan = super::plan(goal, &subject)?;
    let is_added = |address: &&String| {
        plan.steps
            .iter()
            .any(|step| step.task.added_address() == Some(address.as_str()))
    };
    if let Some(address) = evidence.not_allowed.iter().find(is_added) {
        return Err(super::invalid(text::not_in_join_allowed(address)));
    }
    Ok(plan)
}

/// Offers `goal` only if it passes its preview, and does not repeat what has just failed.
fn go_on(ended: &Plan, goal: &Goal, evidence: &StepEvidence<'_>) -> Option<NextStep> {
    let cluster = &ended.cluster;
    let group = evidence.view.group.as_deref();
    let command = text::plan_command(goal, cluster, group);
    let next = match preview(goal, evidence) {
        Ok(next) => next,
        Err(checks) => {
            let is_needless =
                |code| matches!(code, ReasonCode::NothingToDo | ReasonCode::AlreadyMember);
            let refusal = checks.first().filter(|check| !is_needless(check.code))?;
            return Some(text::plan_after_refusal(&refusal.text, &command));
        }
    };
    let has_failed = ended.state == PlanState::Stopped && !has_other_members(ended, evidence.view);
    let was_rejected = evidence
        .change
        .is_some_and(|change| change.state == ChangeState::Failed);
    let is_same = next
        .steps
        .iter()
        .map(|step| &step.task)
        .eq(ended.steps.iter().map(|step| &step.task));
    if has_failed && (was_rejected || is_same) {
        return Some(text::plan_after_failure(&command));
    }
    Some(text::plan_again(goal, cluster, group))
}

/// The plan after a recovery that has left fewer voters than there were.
fn back_to_full_size(plan: &Plan, evidence: &StepEvidence<'_>) -> Vec<NextStep> {
    let (Some(recovery), view) = (&plan.recovery, evidence.view) else {
        return Vec::new();
    };
    let were = recovery
        .sources
        .iter()
        .filter(|source| source.kind == SourceKind::Voter)
        .count();
    let recovered = recovery
        .members
        .iter()
        .filter(|member| member.role.votes())
        .count();
    // Emptied nodes may have joined by themselves.
    let have = view.members.iter().filter(|member| member.votes()).count();
    let missing = were.saturating_sub(have.max(recovered));
    if missing == 0 {
        return Vec::new();
    }
    let is_learner = |member: &&MemberView| !member.votes() && member.is_available();
    let learners = view
        .members
        .iter()
        .filter(is_learner)
        .map(|member| member.id.to_string());
    let mut retired: Vec<&Member> = recovery.retired.iter().collect();
    retired.sort_by_key(|member| member.role);
    let machines = retired
        .into_iter()
        .filter_map(|member| reusable(member, plan, evidence));
    let mut with: Vec<String> = learners.chain(machines).collect();
    with.resize(missing, text::SOME_ADDRESS.to_owned());
    if evidence.registration.stateful_set().is_some() {
        with.clear();
    }
    let goal = Goal::resize(u32::try_from(were).unwrap_or(u32::MAX), with);
    let mut groups: Vec<Option<&str>> = plan
        .steps
        .iter()
        .filter_map(|step| step.group.as_deref())
        .map(Some)
        .collect();
    groups.sort_unstable();
    groups.dedup();
    if groups.is_empty() && view.groups.is_none() {
        groups.push(None);
    }
    let step = |group: Option<&str>| {
        if group == view.group.as_deref() && preview(&goal, evidence).is_ok() {
            text::back_to_full_size(&goal, &plan.cluster, group)
        } else {
            text::choose_machines(&goal, &plan.cluster, group)
        }
    };
    groups.into_iter().map(step).collect()
}

/// How `--with` names the machine of a retired member. One that was silent before the recovery and is
/// silent now may no longer exist.
fn reusable(retired: &Member, plan: &Plan, evidence: &StepEvidence<'_>) -> Option<String> {
    let rules = evidence.view.kind.membership_rules();
    let api_address = retired.api_address.as_ref()?;
    let responds = evidence
        .probes
        .iter()
        .any(|probe| probe.address == *api_address && probe.state != NodeState::Stopped);
    let has_responded = plan.before.members.iter().any(|member| {
        member.id == retired.id
            && matches!(
                member.state,
                MemberState::InStep | MemberState::CatchingUp | MemberState::Sealed
            )
    });
    let has_joined = evidence
        .view
        .members
        .iter()
        .any(|member| member.is_at(&retired.address));
    if rules.ids == MemberIds::SingleUse || has_joined || !(responds || has_responded) {
        return None;
    }
    let address = if rules.join.uses_api_address() {
        api_address
    } else {
        &retired.address
    };
    // An ID that the node has generated is lost with its data.
    if retired.id.is_generated(&retired.name) {
        return Some(address.clone());
    }
    Some(format!("{}={address}", retired.name))
}

fn end_own_maintenance(plan: &Plan, current: &PlanStep, view: &ClusterView) -> Option<NextStep> {
    let own = view.maintenance.iter().find(|reservation| {
        Some(&reservation.member) == current.member_id.as_ref()
            && plan
                .steps
                .iter()
                .any(|step| step.maintenance.as_ref() == Some(&reservation.id))
    })?;
    Some(text::end_maintenance(view.label_of(&own.member), &own.id))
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
    fn of(plan: &'a Plan, current: &PlanStep, evidence: &StepEvidence<'a>) -> Self {
        let view = evidence.view;
        let comparison = Comparison {
            plan,
            view,
            change: evidence.change,
        };
        let in_group = || plan.steps.iter().filter(|step| step.group == current.group);
        let mut remains = Self::default();
        let is_back = |member: &MemberView| member.votes() && comparison.is_back_in_place(member);
        for step in in_group() {
            match step.task {
                Task::Remove if step.state != PlanStepState::Done => {
                    let member = step.member_id.as_ref().and_then(|id| view.member(id));
                    remains
                        .leaving
                        .extend(member.filter(|member| !is_back(member)));
                }
                Task::AwaitSync { .. } => {
                    let mut own = in_group().filter(|other| other.member == step.member);
                    let address = own.find_map(|other| other.task.added_address());
                    let recorded = step.member_id.as_ref().and_then(|id| view.member(id));
                    // The member that leaves may have the same ID.
                    let recorded = recorded.filter(|member| !remains.leaving.contains(member));
                    let back = view.members.iter().find(|member| {
                        address.is_some_and(|address| member.is_at(address)) && is_back(member)
                    });
                    remains.add_node(
                        step,
                        address,
                        comparison.new_member(step).or(recorded).or(back),
                    );
                }
                _ => {}
            }
        }
        remains
    }

    /// `address` is `None` for a member that was there before the plan.
    fn add_node(&mut self, step: &PlanStep, address: Option<&str>, member: Option<&'a MemberView>) {
        match (member, address, &step.member) {
            (Some(member), ..) if member.votes() => {}
            (Some(member), ..) => {
                self.with.push(member.id.to_string());
                self.learners.extend(address.map(|_| member));
            }
            (None, Some(address), Some(name)) if name != address => {
                self.with.push(format!("{name}={address}"));
            }
            (None, address, _) => self.with.extend(address.map(str::to_owned)),
        }
    }

    /// `None` if only removals remain.
    fn goal(&self, original: &Goal, view: &ClusterView) -> Option<Goal> {
        let with = self.with.clone();
        match (original, self.leaving.first()) {
            (&Goal::Resize { voters, .. }, _) => Some(Goal::Resize {
                voters,
                with,
                remove: self
                    .leaving
                    .iter()
                    .map(|member| member.id.to_string())
                    .collect(),
            }),
            (Goal::Evacuate { zone, .. }, Some(_)) => Some(Goal::Evacuate {
                zone: zone.clone(),
                with,
            }),
            _ if with.is_empty() => None,
            (_, Some(old)) => Some(Goal::Replace {
                member: old.id.to_string(),
                with,
            }),
            (_, None) => Some(Goal::resize(
                view.quorum.voters + u32::try_from(with.len()).unwrap_or(0),
                with,
            )),
        }
    }
}
