//! The way back from a recovery: what it may have changed, what its end offers, and the plan that undoes it.

use std::collections::BTreeSet;

use quorate_deployments::{Target, script};
use quorate_model::{
    ChangeState, Check, ClusterView, Goal, Level, MachineAction, MachineTask, Member, MemberState,
    NextStep, NodeState, Plan, PlanState, PlanStep, PlanStepState, ReasonCode, Recovery,
    RecoveryMethod, RecoveryObservations, RecoveryProcedure, RecoveryProof, RecoveryStep as Step,
    Registration, Task, WayBack,
};

use super::{RecoverySituation, has_leader, start_checks, steps::STEP_TIMEOUT_MS, survivors};
use crate::{
    rules::planning::plan::{StepEvidence, assemble_recovery, invalid, refusal, tasks},
    text::{self, undo as words},
};

/// The way back of a new recovery. After an unfinished attempt, it leads to the cluster before that one.
pub(super) fn way_back(situation: &RecoverySituation<'_>) -> WayBack {
    let view = situation.view;
    let lineage = &situation.state.memory.lineage;
    if situation.group_table.is_some() {
        return WayBack::default();
    }
    if let Some((earlier, way_back)) = latest(situation)
        && way_back.has_stopped
        && !has_begun(earlier, &[Step::Verify])
        && !has_leader(view)
        && lineage.highest.map(|led| led.at) <= earlier.ended_at
    {
        return way_back;
    }
    let absent = view
        .members
        .iter()
        .filter(|member| !member.answering && member.state != MemberState::Sealed);
    let has_index = view.kind.recovery_procedure() != RecoveryProcedure::ProgramCommand;
    WayBack {
        members: survivors::members(view),
        absent: absent.map(|member| member.id.clone()).collect(),
        cluster_id: lineage.cluster_id.clone(),
        index: lineage
            .highest
            .and_then(|led| led.index)
            .filter(|_| has_index),
        revision: lineage.highest.and_then(|led| led.revision),
        ..WayBack::default()
    }
}

/// Records the snapshot of the current step, if nothing has changed before it. It has the ID of its change.
pub(crate) fn remember_snapshot(plan: &mut Plan, evidence: &StepEvidence<'_>) {
    let id = plan
        .current()
        .filter(|(at, step)| {
            is_one_of(step, &[Step::Save]) || (*at == 0 && step.task == Task::Snapshot)
        })
        .and_then(|(_, step)| step.change.clone());
    if let (Some(id), Some(recovery)) = (id, &mut plan.recovery)
        && !recovery.way_back.has_stopped
        && evidence
            .change
            .is_some_and(|change| change.state == ChangeState::Succeeded)
    {
        recovery.way_back.snapshot = Some(id.0);
    }
}

fn is_one_of(step: &PlanStep, wanted: &[Step]) -> bool {
    matches!(&step.task, Task::Recover { step, .. } if wanted.contains(step))
}

/// Quorate does not see when a person begins a step, so it counts from when it is due.
fn begun<'a>(plan: &'a Plan, wanted: &'a [Step]) -> impl Iterator<Item = &'a PlanStep> {
    let due = plan.current().map_or(plan.steps.len(), |(at, _)| at);
    plan.steps
        .iter()
        .enumerate()
        .filter(move |(at, step)| (*at <= due && due > 0) || step.started_at.is_some())
        .map(|(_, step)| step)
        .filter(|step| is_one_of(step, wanted))
}

fn has_begun(plan: &Plan, wanted: &[Step]) -> bool {
    begun(plan, wanted).next().is_some()
}

/// The way back of `plan`, with what it may have done itself. `None` if there is nothing to return from.
fn after(plan: &Plan) -> Option<WayBack> {
    let recovery = plan.recovery.as_deref()?;
    let mut way_back = recovery.way_back.clone();
    let mut moves = begun(plan, &[Step::Retire, Step::Empty, Step::Rewrite]);
    if let Some(task) = moves.find_map(|step| step.machine_task.as_ref()) {
        way_back.jobs.insert(0, task.job.clone());
    }
    way_back.has_stopped |= !way_back.jobs.is_empty() || has_begun(plan, &[Step::Stop]);
    if plan.has_begun_to_rewrite() {
        let RecoveryObservations {
            emptied, joined, ..
        } = &recovery.observed;
        let may_have_joined = recovery.retired.iter().filter(|member| {
            member
                .api_address
                .as_ref()
                .is_some_and(|address| emptied.contains(address) || joined.contains(address))
        });
        for node in recovery.members.iter().chain(may_have_joined) {
            if !is_among(node, &way_back.rewritten) {
                way_back.rewritten.push(node.clone());
            }
        }
    }
    (way_back.has_stopped || has_begun(plan, &[Step::Restore])).then_some(way_back)
}

fn latest<'a>(situation: &RecoverySituation<'a>) -> Option<(&'a Plan, WayBack)> {
    situation
        .ended_plans
        .iter()
        .find_map(|plan| Some((plan, after(plan)?)))
}

/// By address, because a recovery may change the IDs.
fn is_among(node: &Member, nodes: &[Member]) -> bool {
    nodes
        .iter()
        .any(|other| other.api_address == node.api_address)
}

fn is_named(member: &Member, name: &str) -> bool {
    member.name == name || member.label() == name
}

fn responds(view: &ClusterView, member: &Member) -> bool {
    view.member(&member.id)
        .is_some_and(|member| member.answering)
}

/// The members that return: those that ran before, those that run now, and those in `with`.
fn returning(way_back: &WayBack, view: &ClusterView, with: &[String]) -> Vec<Member> {
    let mut members = way_back.members.clone();
    members.retain(|member| {
        !way_back.absent.contains(&member.id)
            || responds(view, member)
            || with.iter().any(|name| is_named(member, name))
    });
    members
}

fn is_majority(members: &[Member], way_back: &WayBack) -> bool {
    let voters = |members: &[Member]| members.iter().filter(|member| member.role.votes()).count();
    2 * voters(members) > voters(&way_back.members)
}

/// The names of the former members that are not among `members`.
fn left_out(members: &[Member], way_back: &WayBack) -> Vec<String> {
    let others = way_back
        .members
        .iter()
        .filter(|member| !members.contains(member));
    others.map(|member| member.name.clone()).collect()
}

/// Names the members that `plan` has stopped, and that none of its later steps has touched.
pub(crate) fn left_stopped(plan: &Plan) -> Option<NextStep> {
    let may_run = |stop: &PlanStep| {
        begun(plan, &[Step::Empty, Step::Rewrite, Step::Start])
            .any(|step| step.member == stop.member)
    };
    let names: Vec<String> = begun(plan, &[Step::Stop])
        .filter(|stop| stop.state == PlanStepState::Done && !may_run(stop))
        .filter_map(|stop| stop.member.clone())
        .collect();
    (!names.is_empty()).then(|| words::left_stopped(&names))
}

/// The command that ends the temporary scaling of a rebuild. After half an undo, the pods must stay off.
pub(crate) fn scale_back(plan: &Plan, registration: &Registration) -> Option<NextStep> {
    let set = registration.stateful_set()?;
    let emptying = begun(plan, &[Step::Empty]).find_map(|step| step.machine_task.clone())?;
    let start = MachineTask {
        action: MachineAction::Start,
        ..emptying
    };
    let command = script(&start, &Target::of(registration)).paste();
    (!has_begun(plan, &[Step::Unseal]))
        .then(|| NextStep::command(text::pods::scale_back(set), command))
}

/// The next steps back, for a recovery that has not reached its end.
pub(crate) fn offers(plan: &Plan, evidence: &StepEvidence<'_>) -> Vec<NextStep> {
    let Some(way_back) = after(plan) else {
        return Vec::new();
    };
    let is_undo = matches!(plan.goal, Goal::Recover { undo: Some(_), .. });
    let mut steps = Vec::new();
    if way_back.has_stopped && !way_back.members.is_empty() && !is_undo {
        steps = offer_former_data(plan, &way_back, evidence);
    }
    if !way_back.rewritten.is_empty() || has_begun(plan, &[Step::Restore]) {
        steps.extend(way_back.snapshot.map(|id| words::offer_snapshot(plan, id)));
    }
    steps
}

fn offer_former_data(
    plan: &Plan,
    way_back: &WayBack,
    evidence: &StepEvidence<'_>,
) -> Vec<NextStep> {
    let members = returning(way_back, evidence.view, &[]);
    let mut absent = left_out(&members, way_back);
    let has_quorum = is_majority(&members, way_back);
    if !way_back.rewritten.is_empty() {
        absent.retain(|_| !has_quorum);
        return vec![words::offer_former_data(plan, absent)];
    }
    // The poll may be older than the stop.
    let is_stopped = |member: &&Member| {
        evidence.probes.iter().any(|probe| {
            member.api_address.as_ref() == Some(&probe.address) && probe.state == NodeState::Stopped
        }) || begun(plan, &[Step::Stop])
            .any(|step| step.claimed && step.member_id.as_ref() == Some(&member.id))
    };
    let is_retired =
        |name: &String| begun(plan, &[Step::Retire]).any(|step| step.member.as_ref() == Some(name));
    let stopped: Vec<&Member> = members
        .iter()
        .filter(|member| !way_back.absent.contains(&member.id))
        .filter(is_stopped)
        .collect();
    let mut steps = Vec::new();
    if has_quorum {
        steps.extend((!stopped.is_empty()).then(|| words::offer_start(plan, Vec::new())));
        absent.retain(is_retired);
    } else {
        // No plan could end with a leader, but running survivors let the cluster heal.
        let target = Target::of(evidence.registration);
        for member in stopped {
            let jobs = way_back.jobs.iter().filter(|_| is_retired(&member.name));
            for action in jobs
                .map(|job| switch_back(job))
                .chain([MachineAction::Start])
            {
                let task = MachineTask::new(&job_after(plan), tasks::member_of(member), action);
                let task = tasks::placed(
                    task,
                    tasks::identity_of(evidence.view),
                    evidence.registration,
                );
                steps.push(words::offer_script(&task, &script(&task, &target)));
            }
        }
    }
    steps.extend((!absent.is_empty()).then(|| words::offer_start(plan, absent)));
    steps
}

fn job_after(latest: &Plan) -> String {
    format!("undo-{}", latest.id)
}

fn switch_back(job: &str) -> MachineAction {
    MachineAction::SwitchBack {
        to_before: job.to_owned(),
    }
}

/// The way back from the recovery `id` if it is still open, and the last plan on that way.
fn find<'a>(id: &str, situation: &RecoverySituation<'a>) -> Result<(&'a Plan, WayBack), String> {
    if !situation.has_server {
        return Err(words::needs_server());
    }
    let ended = situation.ended_plans;
    let undone = ended
        .iter()
        .find(|plan| plan.id == id && plan.recovery.is_some());
    let undone = undone.ok_or_else(|| words::no_such_recovery(id))?;
    let (own, (latest, way_back)) = after(undone)
        .zip(latest(situation))
        .ok_or_else(words::has_changed_nothing)?;
    if matches!(latest.goal, Goal::Recover { undo: Some(_), .. })
        && latest.state == PlanState::Succeeded
    {
        return Err(words::is_undone(&latest.id));
    }
    let changes_members = |step: &PlanStep| {
        step.state != PlanStepState::Pending
            && (step.task.added_address().is_some()
                || matches!(step.task, Task::Remove | Task::StartNode { .. }))
    };
    let mut later = ended.iter().take_while(|plan| plan.id != id);
    let snapshot = own.snapshot.as_deref();
    if own != way_back {
        Err(words::is_not_latest(&latest.id, snapshot))
    } else if !own.has_stopped {
        Err(words::has_moved_nothing(snapshot))
    } else if own.members.is_empty() {
        Err(words::has_no_members(snapshot))
    } else if later.any(|plan| plan.steps.iter().any(changes_members))
        || has_other_members(&own, situation)
    {
        Err(words::has_other_members(snapshot))
    } else {
        Ok((latest, way_back))
    }
}

/// Whether the cluster has neither its former members, nor only nodes that an undo would stop.
fn has_other_members(way_back: &WayBack, situation: &RecoverySituation<'_>) -> bool {
    let view = situation.view;
    let present = survivors::members(view);
    let ids = |members: &[Member]| {
        members
            .iter()
            .map(|member| member.id.clone())
            .collect::<BTreeSet<_>>()
    };
    let is_former_cluster = view.kind.recovery_procedure() == RecoveryProcedure::RebuildVoters
        && situation.state.memory.lineage.cluster_id == way_back.cluster_id;
    let is_restored = !is_former_cluster
        && present
            .iter()
            .all(|member| is_among(member, &way_back.rewritten));
    !present.is_empty() && !is_restored && ids(&present) != ids(&way_back.members)
}

/// The plan that undoes the recovery `id`.
pub(super) fn plan(
    goal: &Goal,
    id: &str,
    situation: &RecoverySituation<'_>,
) -> Result<Plan, Vec<Check>> {
    let view = situation.view;
    let (latest, way_back) = find(id, situation).map_err(invalid)?;
    let is_unknown = |name: &&String| {
        way_back
            .members
            .iter()
            .all(|member| !is_named(member, name))
    };
    if let Some(name) = goal.with().iter().find(is_unknown) {
        return Err(invalid(words::no_former_member(name)));
    }
    let mut members = returning(&way_back, view, goal.with());
    let absent = left_out(&members, &way_back);
    if !is_majority(&members, &way_back) {
        return Err(invalid(words::no_quorum(
            &absent,
            way_back.snapshot.as_deref(),
        )));
    }
    if let Some(member) = members.iter().find(|member| member.api_address.is_none()) {
        return Err(invalid(words::no_api_address(&member.name)));
    }
    let is_rewritten = !way_back.rewritten.is_empty();
    if !is_rewritten && members.iter().all(|member| responds(view, member)) {
        return Err(refusal(ReasonCode::NothingToDo, words::all_run(&absent)));
    }
    // An empty node would join a restored leader, and then look like a former member. So those start last.
    members.sort_by_key(|member| is_among(member, &way_back.rewritten));
    let mut checks = start_checks(situation);
    let mut warn = |code, text| checks.push(Check::new(Level::Warn, code, text));
    if is_rewritten {
        warn(
            ReasonCode::LosesWrites,
            words::loses_writes(has_leader(view)),
        );
        if way_back.members.len() == 1
            && view.kind.recovery_procedure() != RecoveryProcedure::RebuildVoters
        {
            warn(ReasonCode::NotChecked, words::has_weak_proof());
        }
    }
    if !absent.is_empty() {
        warn(ReasonCode::OpenIssue, words::stay_down(&absent));
    }
    let recovery = result(id, members, way_back);
    if let Some(node) = recovery.retired.first()
        && situation.state.registration.stateful_set().is_some()
    {
        return Err(invalid(text::pods::cannot_keep_off(node.label())));
    }
    let steps = Steps {
        situation,
        job: job_after(latest),
        list: Vec::new(),
    }
    .of(&recovery);
    Ok(Plan {
        checks,
        ..assemble_recovery(goal, view, &situation.state.registration, steps, recovery)
    })
}

fn result(id: &str, members: Vec<Member>, way_back: WayBack) -> Recovery {
    let mut retired = way_back.rewritten.clone();
    retired.retain(|node| !is_among(node, &members));
    for node in &mut retired {
        // A leader with the ID of a retired node would count as a takeover.
        if members.iter().any(|member| member.id == node.id) {
            node.id = node.api_address.as_deref().unwrap_or_default().into();
        }
    }
    Recovery {
        method: RecoveryMethod::Undo,
        sources: vec![words::source(id, &way_back)],
        source: id.to_owned(),
        basis: words::basis(id),
        was_lost: false,
        members,
        retired,
        cluster_id: way_back.cluster_id.clone(),
        lowest_index: way_back.index,
        lowest_revision: way_back.revision,
        first_revision: None,
        proof: RecoveryProof::FormerData,
        observed: RecoveryObservations::default(),
        way_back,
    }
}

struct Steps<'a> {
    situation: &'a RecoverySituation<'a>,
    job: String,
    list: Vec<PlanStep>,
}

impl Steps<'_> {
    /// Nothing stops before all machines are checked, and nothing starts before all are switched. If no data
    /// was rewritten, the members that run go on.
    fn of(mut self, recovery: &Recovery) -> Vec<PlanStep> {
        let view = self.situation.view;
        let way_back = &recovery.way_back;
        let is_rewritten = !way_back.rewritten.is_empty();
        let mut members = recovery.members.clone();
        members.retain(|member| is_rewritten || !responds(view, member));
        if is_rewritten && has_leader(view) {
            let leader = survivors::members(view)
                .into_iter()
                .find(|member| view.is_led_by(&member.id));
            self.list.push(new_step(Step::Save, leader.as_ref()));
        }
        for job in &way_back.jobs {
            self.for_each(Step::Check, &members, &switch_back(job));
        }
        if !way_back.jobs.is_empty() {
            self.for_each(Step::Stop, &recovery.retired, &MachineAction::KeepOff);
            self.for_each(Step::Stop, &members, &MachineAction::KeepOff);
        }
        for job in &way_back.jobs {
            self.for_each(Step::SwitchBack, &members, &switch_back(job));
        }
        self.for_each(Step::Start, &members, &MachineAction::Start);
        if view.kind.recovery_procedure().has_seal() {
            self.for_each(
                Step::Unseal,
                &members,
                &MachineAction::Unseal { migrates: false },
            );
        }
        self.list.push(new_step(Step::AwaitLeader, None));
        if is_rewritten {
            self.list.push(new_step(Step::Adopt, None));
        }
        self.list.push(new_step(Step::Verify, None));
        let (text, detail) = text::snapshot_of_result();
        self.list.push(PlanStep {
            text,
            detail,
            ..PlanStep::new(Task::Snapshot, STEP_TIMEOUT_MS)
        });
        self.list
    }

    fn for_each(&mut self, step: Step, members: &[Member], action: &MachineAction) {
        let registration = &self.situation.state.registration;
        for member in members {
            let task = MachineTask {
                is_check: step == Step::Check,
                ..MachineTask::new(&self.job, tasks::member_of(member), action.clone())
            };
            let mut own = PlanStep {
                needs_confirmation: step.needs_confirmation()
                    || (step == Step::Stop && tasks::is_built_in(registration)),
                ..new_step(step, Some(member))
            };
            tasks::assign(&mut own, task, self.situation.view, registration);
            self.list.push(own);
        }
    }
}

fn new_step(step: Step, member: Option<&Member>) -> PlanStep {
    let (text, detail) = words::step(step, member.map_or("", Member::label));
    let address = member.and_then(|member| member.api_address.clone());
    PlanStep {
        text,
        detail: detail.to_owned(),
        member: member.map(|member| member.name.clone()),
        member_id: member.map(|member| member.id.clone()),
        ..PlanStep::new(Task::Recover { step, address }, STEP_TIMEOUT_MS)
    }
}
