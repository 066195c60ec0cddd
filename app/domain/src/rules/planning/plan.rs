//! Plans: the planner turns a goal into steps, and the executor decides what to do after each poll.
//! Both judge every step with the checks of a single change or stop.

use std::collections::BTreeMap;

use quorate_model::{
    Check, ClusterView, Goal, HostView, Level, MemberId, MemberState, Picture, PictureMember, Plan,
    PlanState, PlanStep, PlanStepState, Quorum, ReasonCode, Recovery, RecoveryStep, Registration,
    Task, Verb,
};
use sha2::{Digest, Sha256};

use crate::{
    rules::{
        observe::{groups::GroupTable, quorum::majority},
        preflight,
    },
    text,
};

mod comparison;
mod confirmation;
mod draft;
mod evidence;
mod executor;
mod machines;
mod membership;
mod pods;
mod progress;
pub mod recovery;
mod reshape;
mod review;
mod rolling;
mod task_digest;
pub(crate) mod tasks;
mod upgrade_conditions;
mod way_out;

pub use comparison::has_other_members;
pub use confirmation::{awaited_address, contradiction};
use draft::Draft;
pub use evidence::{StepChange, StepEvidence};
pub use executor::{Next, Work, next, within_time};
pub use machines::full_entry;
pub use progress::{advance, end, resume, skip, stop_outcome, summary};
pub use review::{moved_members, new_warnings, with_review};
pub use rolling::upgrade_refusals;
pub use task_digest::task_digest;
use task_digest::with_digest;

/// What a plan is made for.
#[derive(Clone, Copy, Debug)]
pub struct Subject<'a> {
    /// A cluster, one group, or a program with many groups.
    pub view: &'a ClusterView,
    pub registration: &'a Registration,
    /// Of a program: all its groups, and the views of those on its [`leaving_hosts`].
    pub group_table: Option<&'a GroupTable>,
    pub groups: &'a [ClusterView],
}

/// The hosts that `goal` takes out of a program with many groups.
#[must_use]
pub fn leaving_hosts(
    goal: &Goal,
    view: &ClusterView,
    registration: &Registration,
) -> Vec<MemberId> {
    let hosts = view.groups.iter().flat_map(|groups| &groups.hosts);
    let leaves = |host: &&HostView| match goal {
        Goal::Replace { member, .. } => host.id.as_str() == member,
        Goal::Evacuate { zone, .. } => {
            let own = registration.zone_of(&[host.id.as_str()], &[host.address.as_str()]);
            own == Some(zone.as_str())
        }
        Goal::Resize { .. }
        | Goal::Restart { .. }
        | Goal::Defragment
        | Goal::Recover { .. }
        | Goal::Reshape { .. } => false,
    };
    hosts.filter(leaves).map(|host| host.id.clone()).collect()
}

/// The steps that reach `goal`, as a preview. A recovery has a planner of its own: [`recovery::plan`].
///
/// # Errors
/// The refusals of the first step that would not be safe, or why the goal does not fit.
pub fn plan(goal: &Goal, subject: &Subject<'_>) -> Result<Plan, Vec<Check>> {
    let view = subject.view;
    if let Some(open) = view.plan.as_ref().filter(|open| open.has_started) {
        return Err(refusal(
            ReasonCode::PlanRunning,
            text::plan_is_open(&open.title),
        ));
    }
    // Each restart needs a grant.
    if view.read_only && matches!(goal, Goal::Restart { .. }) {
        return Err(refusal(ReasonCode::ReadOnly, text::read_only()));
    }
    let drafts = match subject.group_table {
        Some(group_table) => plan_program(goal, subject, group_table)?,
        None => {
            let state = preflight::check_state(view);
            if !state.is_empty() {
                return Err(state);
            }
            let mut draft = Draft::new(view, subject.registration);
            let goal = &machines::complete(goal, view, &subject.registration.hosts.deployment)?;
            match goal {
                Goal::Restart { version, expect } => draft.restart(version.as_deref(), *expect)?,
                Goal::Defragment => draft.defragment()?,
                Goal::Reshape { shape } => draft.reshape(shape)?,
                _ => draft.change_members(goal)?,
            }
            vec![draft]
        }
    };
    assemble(goal, view, drafts)
}

fn plan_program<'a>(
    goal: &Goal,
    subject: &Subject<'a>,
    group_table: &GroupTable,
) -> Result<Vec<Draft<'a>>, Vec<Check>> {
    let leaving = leaving_hosts(goal, subject.view, subject.registration);
    match goal {
        Goal::Restart { version: None, .. } => {
            let mut draft = Draft::new(subject.view, subject.registration);
            draft.restart_hosts(group_table, goal.expect())?;
            Ok(vec![draft])
        }
        Goal::Restart { .. } => Err(invalid(text::versions_unknown())),
        Goal::Resize { .. } | Goal::Defragment | Goal::Recover { .. } => {
            Err(invalid(text::goal_needs_group()))
        }
        Goal::Replace { .. } | Goal::Evacuate { .. } if leaving.is_empty() => {
            Err(invalid(text::no_such_host()))
        }
        Goal::Replace { .. } | Goal::Evacuate { .. } | Goal::Reshape { .. } => {
            let plan_group = |view: &'a ClusterView| {
                let mut draft = Draft::new(view, subject.registration);
                let in_group = |checks: Vec<Check>| {
                    let name = |check: Check| Check {
                        text: text::in_group(
                            view.group.as_deref().unwrap_or_default(),
                            &check.text,
                        ),
                        ..check
                    };
                    checks.into_iter().map(name).collect::<Vec<_>>()
                };
                let planned = match goal {
                    Goal::Reshape { shape } => draft.reshape(shape),
                    _ => draft.change_members(goal),
                };
                planned.map_err(in_group)?;
                Ok(draft)
            };
            let mut drafts = subject
                .groups
                .iter()
                .map(plan_group)
                .collect::<Result<Vec<_>, Vec<Check>>>()?;
            drafts.retain(|draft| !draft.steps.is_empty());
            if matches!(goal, Goal::Reshape { .. }) {
                // The digest must not depend on the order in which the groups were read.
                drafts.sort_by_key(|draft| &draft.origin.group);
            }
            Ok(drafts)
        }
    }
}

fn assemble(goal: &Goal, view: &ClusterView, drafts: Vec<Draft<'_>>) -> Result<Plan, Vec<Check>> {
    // The pictures show the group that has the least to spare.
    let weakest = drafts.iter().min_by_key(|draft| draft.lowest);
    let Some(weakest) = weakest.filter(|draft| !draft.steps.is_empty()) else {
        return Err(refusal(ReasonCode::NothingToDo, text::nothing_to_do()));
    };
    let registration = weakest.registration;
    let lowest_tolerance = weakest.lowest;
    let before = picture(weakest.origin, weakest.origin);
    let after = picture(&weakest.view, weakest.origin);
    let mut steps = Vec::new();
    let mut checks = Vec::new();
    let mut membership = BTreeMap::new();
    for draft in drafts {
        let key = draft.origin.group.clone().unwrap_or_default();
        membership.insert(key, comparison::roles(draft.origin));
        for warning in draft.warnings {
            if !checks.contains(&warning) {
                checks.push(warning);
            }
        }
        for step in draft.steps {
            // A new host starts once for all its groups.
            let is_same = |other: &PlanStep| other.task == step.task;
            if !matches!(step.task, Task::StartNode { .. }) || !steps.iter().any(is_same) {
                steps.push(step);
            }
        }
    }
    let mut notes = text::plan_notes(goal, view, registration, &steps);
    let unchecked = checks.extract_if(.., |check: &mut Check| check.code == ReasonCode::NotChecked);
    notes.extend(unchecked.map(|check| check.text).max_by_key(String::len));
    Ok(with_digest(Plan {
        notes,
        digest_basis: digest_basis(view, goal, &steps, &(&membership, lowest_tolerance)),
        checks,
        before,
        after,
        lowest_tolerance,
        membership,
        ..proposed(goal, view, steps)
    }))
}

fn assemble_recovery(
    goal: &Goal,
    view: &ClusterView,
    registration: &Registration,
    steps: Vec<PlanStep>,
    recovery: Recovery,
) -> Plan {
    let voters = recovery.members.iter().filter(|member| member.role.votes());
    let voters: Vec<MemberId> = voters.map(|member| member.id.clone()).collect();
    let count = u32::try_from(voters.len()).unwrap_or(u32::MAX);
    let members = recovery.members.iter().map(|member| PictureMember {
        id: member.id.clone(),
        name: member.label().to_owned(),
        role: member.role,
        state: MemberState::InStep,
        zone: member.zone.clone(),
        changed: true,
        in_maintenance: false,
    });
    let after = Picture {
        quorum: Quorum {
            voters: count,
            answering: count,
            participating: count,
            majority: majority(count),
            tolerates: Some(i64::from(count) - i64::from(majority(count))),
            configs: vec![voters],
        },
        members: members.collect(),
        leader: None,
    };
    // Not the scripts: an inspection changes them.
    let tasks: Vec<_> = steps.iter().map(|step| &step.machine_task).collect();
    with_digest(Plan {
        digest_basis: digest_basis(
            view,
            goal,
            &steps,
            &(&recovery.members, tasks, &registration.hosts.deployment),
        ),
        after,
        recovery: Some(Box::new(recovery)),
        ..proposed(goal, view, steps)
    })
}

/// `result`: what else an approval is given for.
fn digest_basis(
    view: &ClusterView,
    goal: &Goal,
    steps: &[PlanStep],
    result: &impl serde::Serialize,
) -> String {
    // Who leads now decides only whether a step is listed: leadership is moved whenever it has to be.
    let steps = steps
        .iter()
        .filter(|step| step.task != Task::MoveLeadership);
    let tasks: Vec<_> = steps
        .map(|step| (&step.task, &step.group, &step.member, &step.member_id))
        .collect();
    let bound = serde_json::to_vec(&(&view.name, goal, tasks, result)).unwrap_or_default();
    let digest = Sha256::digest(bound);
    digest.iter().map(|byte| format!("{byte:02x}")).collect()
}

/// A preview that changes nothing yet.
fn proposed(goal: &Goal, view: &ClusterView, steps: Vec<PlanStep>) -> Plan {
    Plan {
        id: String::new(),
        cluster: view.name.clone(),
        group: view.group.clone(),
        goal: goal.clone(),
        title: text::plan_title(goal, view),
        state: PlanState::Proposed,
        waiting_for: None,
        outcome: None,
        next_steps: Vec::new(),
        notes: Vec::new(),
        steps,
        digest: String::new(),
        digest_basis: String::new(),
        checks: Vec::new(),
        before: picture(view, view),
        after: picture(view, view),
        lowest_tolerance: 0,
        membership: BTreeMap::new(),
        command: text::plan_command(goal, &view.name, view.group.as_deref()),
        requested_by: None,
        resumed_by: None,
        reason: String::new(),
        ticket: None,
        created_at: None,
        ended_at: None,
        needs_approval: None,
        approvals: None,
        recovery: None,
        is_withdrawn: false,
    }
}

/// The changes that a plan may make. It needs the permission, the approvals and the step-up of each.
#[must_use]
pub fn verbs(plan: &Plan) -> Vec<Verb> {
    verbs_of(plan.steps.iter())
}

/// The [`verbs`] of the steps that are not done.
#[must_use]
pub fn remaining_verbs(plan: &Plan) -> Vec<Verb> {
    verbs_of(
        plan.steps
            .iter()
            .filter(|step| step.state != PlanStepState::Done),
    )
}

fn verbs_of<'a>(steps: impl Iterator<Item = &'a PlanStep>) -> Vec<Verb> {
    let of_step = |step: &PlanStep| -> &'static [Verb] {
        match step.task {
            Task::Snapshot => &[Verb::Snapshot],
            Task::AddLearner { .. } => &[Verb::AddLearner],
            Task::Join { .. } => &[Verb::AddLearner, Verb::Promote],
            Task::Promote => &[Verb::Promote],
            Task::Demote => &[Verb::Transfer, Verb::Demote],
            Task::MoveLeadership | Task::LeadIn { .. } | Task::Reserve => &[Verb::Transfer],
            Task::Remove => &[Verb::Transfer, Verb::Remove],
            Task::Defragment => &[Verb::Transfer, Verb::Defragment],
            Task::Recover {
                step: RecoveryStep::KeepRole,
                ..
            } => &[Verb::Promote, Verb::Demote],
            Task::Recover {
                step: RecoveryStep::Disarm,
                ..
            } => &[Verb::Disarm],
            Task::Recover { .. } => &[Verb::Recover],
            Task::Check
            | Task::StartNode { .. }
            | Task::StartMember { .. }
            | Task::AwaitSync { .. }
            | Task::StopNode
            | Task::Restart
            | Task::AwaitReturn => &[],
        }
    };
    let mut verbs: Vec<Verb> = steps.flat_map(of_step).copied().collect();
    verbs.sort();
    verbs.dedup();
    verbs
}

/// Members that are not in `origin`, or have another role there, are marked.
fn picture(view: &ClusterView, origin: &ClusterView) -> Picture {
    let members = view.members.iter().map(|member| {
        let before = origin.member(&member.id);
        PictureMember {
            changed: before.is_none_or(|before| before.role != member.role),
            ..PictureMember::of(member)
        }
    });
    Picture {
        quorum: view.quorum.clone(),
        members: members.collect(),
        leader: view.leader.member.clone(),
    }
}

fn refusal(code: ReasonCode, text: String) -> Vec<Check> {
    vec![Check::new(Level::Refuse, code, text)]
}

fn invalid(text: String) -> Vec<Check> {
    refusal(ReasonCode::InvalidGoal, text)
}
