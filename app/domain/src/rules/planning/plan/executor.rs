//! Decides what a plan does next. It is called after each poll and after a restart, and starts nothing
//! that the step has started before.
//!
//! A step that changes members is done when its result holds, whatever its cause.

use quorate_model::{
    Action, ChangeState, Check, ClusterView, Deviation, Expect, Goal, Hazard, Hold, Issue,
    IssueCode, Level, Maintenance, MemberId, MemberState, MemberView, Plan, PlanStep, Quorum,
    ReasonCode, Release, Role, StopReason, Task, Timestamp, Unseal, Verb, WaitReason,
};

use super::{
    confirmation::still_runs,
    evidence::{StepChange, StepEvidence},
    has_other_members,
    tasks::is_built_in,
};
use crate::{
    rules::{
        planning::{
            maintenance,
            maintenance::Stop,
            plan::{
                comparison::{Comparison, Difference},
                reshape::transfer_into,
            },
        },
        preflight,
        preflight::projected_quorum,
    },
    text,
};

mod recovery;
mod undo;

/// How long a member of one of many groups must be in sync, in milliseconds. Their plan may have
/// hundreds of such steps.
const GROUP_IN_SYNC_MS: u64 = 1_000;
/// How long a removed member must not be found running, in milliseconds.
const STOPPED_MS: u64 = 3_000;
/// How often a step may move leadership, or begin a change that is then not sent.
const MAX_ATTEMPTS: u32 = 10;

/// How often, and after how many milliseconds, a transfer is requested again that the backend rejected.
const MAX_REJECTED_TRANSFERS: u32 = 3;
const REJECTED_TRANSFER_MS: u64 = 4_000;

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Next {
    Start(Work),
    Wait(WaitReason),
    /// The step's change only moved leadership, or was not sent. The step may start another one.
    Again,
    /// The step is done. It has added this member.
    Finish(Option<MemberId>),
    /// The result of the step at this position no longer holds, for example because a retired member
    /// runs again.
    Reopen(usize),
    Pause(StopReason),
    Stop(StopReason),
    Done,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Work {
    Change(Action),
    Maintenance(MemberId),
}

#[must_use]
pub fn next(plan: &Plan, evidence: &StepEvidence<'_>, now: Timestamp) -> Next {
    let Some((_, step)) = plan.current() else {
        // A person can confirm this step, which compares nothing.
        let may_be_confirmed = plan
            .steps
            .last()
            .is_some_and(|step| step.task == Task::StopNode);
        if may_be_confirmed && has_other_members(plan, evidence.view) {
            return Next::Reopen(plan.steps.len() - 1);
        }
        return Next::Done;
    };
    // The plan does not block its own steps.
    let mut view = evidence.view.clone();
    view.plan = None;
    let executor = Executor {
        plan,
        step,
        view: &view,
        evidence,
        now,
    };
    if let Some(change) = evidence.change.filter(|change| !change.state.is_final()) {
        // The change has a time limit of its own.
        return executor.while_running(change);
    }
    within_time(plan, executor.decide(), now)
}

/// Turns a wait into a stop once the current step has used up its time.
#[must_use]
pub fn within_time(plan: &Plan, next: Next, now: Timestamp) -> Next {
    let is_late = |(_, step): (usize, &PlanStep)| {
        step.started_at
            .is_some_and(|at| now.since(at) > step.timeout_ms)
    };
    match next {
        Next::Wait(reason)
            if reason != WaitReason::Settling && plan.current().is_some_and(is_late) =>
        {
            Next::Stop(StopReason::Timeout(reason))
        }
        other => other,
    }
}

/// The checks of a change. Where nodes join by themselves, those of adding a learner apply to that.
pub(super) fn check_change(view: &ClusterView, action: &Action) -> Vec<Check> {
    let mut checks = preflight::check(view, action);
    if matches!(action, Action::AddLearner { .. })
        && view.kind.membership_rules().join.skips_learner()
    {
        checks.retain(|check| check.code != ReasonCode::NotSupported);
    }
    checks
}

struct Executor<'a> {
    plan: &'a Plan,
    step: &'a PlanStep,
    view: &'a ClusterView,
    evidence: &'a StepEvidence<'a>,
    now: Timestamp,
}

impl Executor<'_> {
    fn id(&self) -> MemberId {
        self.step.member_id.clone().unwrap_or_default()
    }

    fn member(&self) -> Option<&MemberView> {
        self.view.member(self.step.member_id.as_ref()?)
    }

    fn decide(&self) -> Next {
        let view = self.view;
        let step = self.step;
        if let Some(recovery) = &self.plan.recovery {
            return self.recover(recovery);
        }
        let is_other_history = |issue: &&Issue| {
            let hazard = issue
                .restriction
                .as_ref()
                .map(|restriction| restriction.hazard);
            issue.awaits_acceptance() || hazard == Some(Hazard::SeveralHistories)
        };
        if let Some(issue) = view.issues.iter().find(is_other_history) {
            return Next::Stop(StopReason::OtherHistory(issue.text.clone()));
        }
        let doubt = preflight::check_state(view).into_iter().next();
        if let Some(doubt) = doubt.filter(|_| view.groups.is_none()) {
            // Without a quorum, unsealing is the way out.
            let unseal = self.unseal().filter(|_| step.task == Task::AwaitReturn);
            return Next::Wait(unseal.unwrap_or(WaitReason::Refused(doubt.text)));
        }
        if let Some(next) = self.follow_members() {
            return next;
        }
        if let Some(next) = self.held_back().or_else(|| self.without_failure()) {
            return next;
        }
        let finish_if = |is_done: bool, otherwise| {
            if is_done {
                Next::Finish(None)
            } else {
                Next::Wait(otherwise)
            }
        };
        match &step.task {
            Task::Snapshot => self.change(Action::Snapshot),
            Task::Check => {
                let joined = self.comparison().new_member(step).or_else(|| self.member());
                finish_if(
                    joined.is_some_and(|member| member.answering),
                    WaitReason::Person,
                )
            }
            Task::StartNode { address } => self.start_node(address),
            Task::AddLearner { address } | Task::Join { address } => self.add(address),
            // It has run, so nobody may empty it.
            Task::StartMember { .. } if self.member().is_some_and(MemberView::votes) => {
                Next::Finish(None)
            }
            Task::StartMember { .. } => finish_if(
                self.member().is_some_and(|member| member.answering),
                WaitReason::Person,
            ),
            Task::AwaitSync { .. } if self.gets_unplanned_vote() => {
                let name = view.label_of(&self.id()).to_owned();
                Next::Stop(StopReason::Deviation(Deviation::OtherRole(
                    name,
                    Role::Voter,
                )))
            }
            Task::AwaitSync { as_voter } => {
                let has_role = !as_voter || self.member().is_some_and(MemberView::votes);
                let needed_ms = if view.group.is_some() {
                    GROUP_IN_SYNC_MS
                } else {
                    view.kind.profile().in_sync_ms
                };
                if has_role && maintenance::is_back(&self.id(), view, None) {
                    finish_if(self.has_held(needed_ms), WaitReason::Settling)
                } else {
                    Next::Wait(self.unseal().unwrap_or(WaitReason::NotInSync))
                }
            }
            Task::Promote => self.promote(),
            Task::Demote => {
                let is_learner = self.member().is_some_and(|member| !member.votes());
                let demote = Action::Demote { member: self.id() };
                self.transfer_before(&demote)
                    .unwrap_or_else(|| self.change_unless(is_learner, demote))
            }
            Task::LeadIn { zones } => self.lead_in(zones),
            Task::MoveLeadership => match maintenance::transfer(view, &[self.id()]) {
                Some(transfer) => self.change(transfer),
                None => Next::Finish(None),
            },
            Task::Remove => self.remove(),
            Task::Defragment => self.change_of_follower(Action::Defragment { member: self.id() }),
            Task::StopNode => {
                if step.needs_confirmation || still_runs(step, view) {
                    Next::Wait(WaitReason::Person)
                } else {
                    finish_if(self.has_held(STOPPED_MS), WaitReason::Settling)
                }
            }
            Task::Reserve | Task::Restart => self.restart(),
            Task::AwaitReturn => self.await_return(),
            Task::Recover { .. } => Next::Stop(StopReason::OtherMembers),
        }
    }

    fn has_held(&self, milliseconds: u64) -> bool {
        let since = self.step.holds_since;
        since.is_some_and(|since| self.now.since(since) >= milliseconds)
    }

    fn unseal(&self) -> Option<WaitReason> {
        let sealed = self.member().filter(|member| {
            member.state == MemberState::Sealed && member.unseal != Some(Unseal::Automatic)
        });
        let address = sealed?.api_address.clone()?;
        Some(WaitReason::Unseal { address })
    }

    fn change_of_follower(&self, action: Action) -> Next {
        self.transfer_before(&action)
            .unwrap_or_else(|| self.change(action))
    }

    /// An election may have made the member the leader since the plan was made.
    fn transfer_before(&self, action: &Action) -> Option<Next> {
        let has_started = self
            .evidence
            .change
            .is_some_and(|change| change.action == *action);
        let can_move = !has_started && self.view.quorum.voters > 1;
        maintenance::transfer(self.view, &[self.id()])
            .filter(|_| can_move)
            .map(|transfer| self.change(transfer))
    }

    /// `is_done`: the cluster shows the effect of `action`.
    fn change_unless(&self, is_done: bool, action: Action) -> Next {
        if is_done {
            Next::Finish(None)
        } else {
            self.change(action)
        }
    }

    fn change(&self, action: Action) -> Next {
        let Some(change) = self.evidence.change else {
            let checks = check_change(self.view, &action);
            let quorum = projected_quorum::during(self.view, &action);
            let obstacle = self.obstacle(&checks, &quorum);
            return obstacle.map_or(Next::Start(Work::Change(action)), Next::Wait);
        };
        let outcome = change.text.clone().unwrap_or_default();
        let is_transfer = matches!(change.action, Action::Transfer { .. });
        let has_moved = change.state == ChangeState::Succeeded || !self.view.is_led_by(&self.id());
        match change.state {
            _ if (change.is_unsent || (is_transfer && has_moved))
                && self.step.attempt < MAX_ATTEMPTS =>
            {
                Next::Again
            }
            // It has had no effect, and the next leader may only have been too recently started.
            ChangeState::Failed if is_transfer && self.step.attempt < MAX_REJECTED_TRANSFERS => {
                if self.has_held(REJECTED_TRANSFER_MS) {
                    Next::Again
                } else {
                    Next::Wait(WaitReason::Settling)
                }
            }
            ChangeState::Succeeded if is_transfer => Next::Stop(StopReason::ChangeFailed(outcome)),
            ChangeState::Succeeded if matches!(action.verb(), Verb::Promote | Verb::Demote) => {
                Next::Stop(StopReason::Deviation(
                    self.comparison().deviation(&self.id()),
                ))
            }
            ChangeState::Succeeded => Next::Finish(None),
            ChangeState::Unknown => Next::Pause(StopReason::UnknownResult(outcome)),
            _ => Next::Stop(StopReason::ChangeFailed(outcome)),
        }
    }

    fn obstacle(&self, checks: &[Check], during: &Quorum) -> Option<WaitReason> {
        if let Some(refusal) = checks.iter().find(|check| check.level == Level::Refuse) {
            return Some(WaitReason::Refused(refusal.text.clone()));
        }
        // A step that takes nothing away may run in a cluster that has become weaker.
        let removes_working_voter = matches!(self.step.task, Task::Remove | Task::Demote)
            && self
                .member()
                .is_some_and(|member| member.votes() && member.is_available());
        let is_harmless = !removes_working_voter
            && self.view.groups.is_none()
            && during.tolerates >= self.view.quorum.tolerates;
        let is_planned = during
            .tolerates
            .is_none_or(|failures| failures >= self.plan.lowest_tolerance);
        (!is_harmless && !is_planned && self.plan.recovery.is_none())
            .then_some(WaitReason::LowTolerance)
    }
}

/// How long a node that has started gets to join by itself, in milliseconds. It tries every two seconds.
const JOINS_WITHIN_MS: u64 = 3_000;
/// How long a node that has joined may report that it is sealed, and no address, in milliseconds. It has
/// its keys, and waits for the leader's data.
const ARRIVES_WITHIN_MS: u64 = 20_000;

impl Executor<'_> {
    fn comparison(&self) -> Comparison<'_> {
        Comparison {
            plan: self.plan,
            view: self.view,
            change: self.evidence.change,
        }
    }

    /// What the changes of others mean for the plan; `None` if the step can go on.
    fn follow_members(&self) -> Option<Next> {
        Some(match self.comparison().difference()? {
            Difference::Away(deviation) => Next::Stop(StopReason::Deviation(deviation)),
            Difference::Rejoined(at) => Next::Reopen(at),
            Difference::Unidentified(member) => {
                let is_late = self
                    .step
                    .started_at
                    .is_some_and(|at| self.now.since(at) > ARRIVES_WITHIN_MS);
                let text = if is_late && member.lag.is_none() {
                    text::joined_but_unreached(member.label(), &member.address, is_late)
                } else {
                    text::waits_for_api_address(member.label())
                };
                Next::Wait(WaitReason::Progress(Some(text)))
            }
        })
    }

    /// Unsealing a new node is what makes it join, so it is asked for only while the checks pass.
    fn while_running(&self, change: &StepChange) -> Next {
        let progress = Next::Wait(WaitReason::Progress(change.text.clone()));
        let Action::AddLearner { address, .. } = &change.action else {
            return progress;
        };
        let may_wait_for_keys = self.view.kind.membership_rules().join.may_need_unseal()
            && change.text.is_some()
            && !change.is_delayed;
        if !may_wait_for_keys || !preflight::check_state(self.view).is_empty() {
            return progress;
        }
        let comparison = self.comparison();
        match comparison.difference() {
            Some(Difference::Away(deviation)) => Next::Stop(StopReason::Deviation(deviation)),
            None | Some(Difference::Rejoined(_))
                if comparison.new_member(self.step).is_none()
                    && preflight::refusal_while_running(self.view, &change.action).is_none() =>
            {
                Next::Wait(WaitReason::Unseal {
                    address: address.clone(),
                })
            }
            _ => progress,
        }
    }

    /// With `retry_join` and auto-unseal, the start is what makes a node join, so the checks apply to it.
    fn start_node(&self, address: &str) -> Next {
        // A removed node that is still connected may be listed as a learner.
        let may_be_old = self.step.needs_confirmation
            && self
                .view
                .kind
                .membership_rules()
                .learners
                .lists_connected_nodes();
        let joined = self.comparison().new_member(self.step);
        if joined.is_some_and(|member| member.votes() || !may_be_old) {
            return Next::Finish(None);
        }
        let may_join = self.view.kind.membership_rules().join.may_need_unseal();
        // Under systemd, the script stops and empties whatever runs there.
        if !self.evidence.is_listening || is_built_in(self.evidence.registration) {
            let checks = check_change(self.view, &self.addition(address));
            let obstacle = self
                .obstacle(&checks, &self.view.quorum)
                .filter(|_| may_join);
            Next::Wait(obstacle.unwrap_or(WaitReason::Person))
        } else if self.step.needs_confirmation {
            Next::Wait(WaitReason::OldData)
        } else if may_join && !self.has_held(JOINS_WITHIN_MS) {
            Next::Wait(WaitReason::Settling)
        } else if self.view.kind.membership_rules().join.skips_learner()
            && self.view.issue(IssueCode::FormerVoterRunning).is_some()
        {
            // The next step asks for its keys, and Quorate sends no request that would find its data.
            Next::Wait(WaitReason::OldData)
        } else {
            Next::Finish(None)
        }
    }

    fn addition(&self, address: &str) -> Action {
        Action::AddLearner {
            address: address.to_owned(),
            member: self.step.member_id.clone(),
        }
    }

    fn add(&self, address: &str) -> Next {
        let rules = self.view.kind.membership_rules();
        // A node that is only connected still has to be added.
        let is_member = |member: &&MemberView| {
            !rules.learners.lists_connected_nodes()
                || member.state != MemberState::Unconfirmed
                || self.has_succeeded(Verb::AddLearner)
        };
        if let Some(member) = self.comparison().new_member(self.step).filter(is_member) {
            // The next step would ask for its keys again.
            if rules.join.may_need_unseal()
                && !member.answering
                && !self.has_held(ARRIVES_WITHIN_MS)
            {
                return Next::Wait(WaitReason::Settling);
            }
            return Next::Finish(Some(member.id.clone()));
        }
        if let Some(next) = self.after_start() {
            return next;
        }
        match (self.change(self.addition(address)), &self.step.task) {
            (Next::Start(_), Task::Join { .. }) => Next::Wait(WaitReason::Person),
            // Succeeded, but no longer a member.
            (Next::Finish(_), _) => {
                Next::Stop(StopReason::Deviation(Deviation::Left(address.to_owned())))
            }
            (other, _) => other,
        }
    }

    /// What the start of the new node means for the step that adds it; `None` if that can go on.
    fn after_start(&self) -> Option<Next> {
        let (at, start) = self.plan.steps.iter().enumerate().find(|(_, step)| {
            matches!(step.task, Task::StartNode { .. }) && step.brings_in_member_of(self.step)
        })?;
        let is_built_in = is_built_in(self.evidence.registration);
        match self.evidence.change {
            // A confirmation has ended the start, without the time to join by itself.
            None => {
                let since = self.step.started_at.unwrap_or(self.now);
                let is_early = is_built_in && self.now.since(since) < JOINS_WITHIN_MS;
                is_early.then_some(Next::Wait(WaitReason::Progress(None)))
            }
            Some(change) if !change.has_found_data => None,
            // The data may be the leader's already.
            Some(_) if is_built_in && !self.has_held(JOINS_WITHIN_MS) => {
                Some(Next::Wait(WaitReason::Settling))
            }
            // The script empties a node once for each plan, so another run cannot help.
            Some(_) if is_built_in && (start.claimed || start.attempt > 0) => None,
            Some(_) => (self.step.attempt < MAX_ATTEMPTS).then_some(Next::Reopen(at)),
        }
    }

    /// Whether autopilot is about to give the member a vote that the plan does not.
    fn gets_unplanned_vote(&self) -> bool {
        self.member().is_some_and(|member| {
            member.wanted_role == Some(Role::Voter)
                && !self.comparison().is_planned(&member.id, member.wanted_role)
        })
    }

    fn promote(&self) -> Next {
        let votes = self.member().is_some_and(MemberView::votes);
        if let Some(unseal) = self.unseal().filter(|_| !votes) {
            return Next::Wait(unseal);
        }
        if let Some(member) = self
            .member()
            .filter(|member| !votes && member.wanted_role == Some(Role::Voter))
        {
            return Next::Wait(WaitReason::Progress(Some(text::waits_for_autopilot(
                self.view,
                member.label(),
            ))));
        }
        self.change_unless(votes, Action::Promote { member: self.id() })
    }

    fn remove(&self) -> Next {
        // A removed node that is still connected may be listed as a learner.
        let Some(member) = self.member().filter(|_| !self.has_succeeded(Verb::Remove)) else {
            return Next::Finish(None);
        };
        // An emptied node with a fixed ID takes its own place. The plan would remove it, and empty it again.
        if self.evidence.change.is_none() && self.comparison().is_back_in_place(member) {
            let rules = self.view.kind.membership_rules();
            if rules.ids.can_be_reused()
                && (member.votes() || !rules.learners.lists_connected_nodes())
            {
                return Next::Finish(None);
            }
            if member.votes() {
                return Next::Stop(StopReason::MemberReturned);
            }
        }
        self.change_of_follower(Action::Remove { member: self.id() })
    }

    fn has_succeeded(&self, verb: Verb) -> bool {
        self.evidence.change.is_some_and(|change| {
            change.state == ChangeState::Succeeded && change.action.verb() == verb
        })
    }
}

/// How often a backend that chooses the next leader may choose one in another zone.
const MAX_STEP_DOWNS: u32 = 3;
/// How long such a leader stays before the next attempt, in milliseconds.
const LEADS_MS: u64 = 15_000;

impl Executor<'_> {
    /// A maintenance may have begun between the decision and the start. Waiting for a learner that has
    /// failed would hide that the cluster lacks a voter.
    fn held_back(&self) -> Option<Next> {
        let is_due =
            matches!(self.plan.goal, Goal::Reshape { .. }) && self.evidence.change.is_none();
        if !is_due {
            None
        } else if self.step.task == Task::Promote
            && self
                .member()
                .is_some_and(|member| member.is_lost && !member.votes())
        {
            Some(Next::Stop(StopReason::LearnerFailed))
        } else {
            let reason = || WaitReason::Refused(text::policy_hold(&Hold::Maintenance));
            (!self.view.maintenance.is_empty()).then(|| Next::Wait(reason()))
        }
    }

    /// An approval may come long after the decision, so the failure is checked again before the change.
    fn without_failure(&self) -> Option<Next> {
        let is_due = self.step.needs_failure && self.evidence.change.is_none();
        let member = self.member().filter(|member| is_due && !member.is_lost)?;
        if self.step.task == Task::Demote && !member.votes() {
            return None;
        }
        Some(if member.takes_part() {
            Next::Stop(StopReason::MemberReturned)
        } else {
            Next::Wait(WaitReason::FailureUnconfirmed)
        })
    }

    fn lead_in(&self, zones: &[String]) -> Next {
        let Some(transfer) = transfer_into(self.view, zones) else {
            return Next::Finish(None);
        };
        let Some(change) = self.evidence.change else {
            return self.change(transfer);
        };
        match (self.step.attempt + 1 < MAX_STEP_DOWNS, change.state) {
            (true, _) if self.has_held(LEADS_MS) => Next::Again,
            (true, _) => Next::Wait(WaitReason::Settling),
            (false, ChangeState::Succeeded) => Next::Stop(StopReason::LeaderElsewhere),
            (false, _) => Next::Stop(StopReason::ChangeFailed(
                change.text.clone().unwrap_or_default(),
            )),
        }
    }
}

impl Executor<'_> {
    fn restart(&self) -> Next {
        let id = self.id();
        let own = self.evidence.maintenance;
        let own =
            own.filter(|maintenance| maintenance.members.iter().any(|member| member.id == id));
        let is_granted = own.is_some_and(Maintenance::is_granted);
        let is_reserving = self.step.task == Task::Reserve;
        if is_reserving && is_granted {
            return Next::Finish(None);
        }
        if !is_reserving {
            if let Some(next) = own.and_then(|own| self.after_proof(own)) {
                return next;
            }
            if !is_granted {
                return Next::Stop(StopReason::MaintenanceEnded);
            }
        }
        let stop = Stop {
            members: std::slice::from_ref(&id),
            maintenance: own.map(|maintenance| maintenance.id.as_str()),
            may_transfer: true,
            ..Stop::default()
        };
        // Another member may fail between the grant and the restart.
        let verdict = maintenance::check(self.view, self.evidence.group_table, &stop);
        let is_running = self.member().is_none_or(MemberView::takes_part);
        let obstacle = match self.obstacle(&verdict.checks, &verdict.during.quorum) {
            Some(WaitReason::LowTolerance) if !is_running => None,
            None if is_running && !is_reserving && self.is_below_plan(&verdict.during.quorum) => {
                Some(WaitReason::LowTolerance)
            }
            other => other,
        };
        match obstacle {
            Some(reason) => Next::Wait(reason),
            // A new grant would discard the proof of the running command.
            None if self.step.claimed => Next::Wait(WaitReason::Person),
            // After an election, repeating the request moves leadership away again.
            None if is_reserving || maintenance::transfer(self.view, stop.members).is_some() => {
                Next::Start(Work::Maintenance(id))
            }
            None => Next::Wait(WaitReason::Person),
        }
    }

    /// `None` while the member still has to be restarted.
    fn after_proof(&self, own: &Maintenance) -> Option<Next> {
        let is_released = own.released_at.is_some();
        if own.unproven().is_some() || (own.request.expect == Expect::Nothing && !is_released) {
            return None;
        }
        if self.step.claimed && !is_released {
            // The command may restart it once more.
            let text = text::waits_for_command(self.view.label_of(&self.id()));
            let progress = WaitReason::Progress(Some(text));
            return Some(Next::Wait(progress));
        }
        match self.judge_version() {
            // A crash is no upgrade.
            Next::Stop(_) if !is_released => None,
            // The poll may be older than the restart.
            Next::Stop(_) if own.is_granted() => {
                Some(Next::Wait(self.unseal().unwrap_or(WaitReason::NotInSync)))
            }
            // It may have crashed again, and be waiting for the new version.
            Next::Wait(WaitReason::NotInSync) if !is_released => None,
            next => Some(next),
        }
    }

    /// The present tolerance is no measure here: it counts the reserved member as stopped already.
    fn is_below_plan(&self, during: &Quorum) -> bool {
        let votes = self.member().is_none_or(MemberView::votes);
        votes
            && during
                .tolerates
                .is_some_and(|failures| failures < self.plan.lowest_tolerance)
    }

    fn await_return(&self) -> Next {
        if let Some(open) = self
            .evidence
            .maintenance
            .filter(|maintenance| maintenance.ended_at.is_none())
        {
            let progress = WaitReason::Progress(open.waiting_for.clone());
            return Next::Wait(self.unseal().unwrap_or(progress));
        }
        // A maintenance also ends by force.
        if !maintenance::is_back(&self.id(), self.view, self.evidence.group_table) {
            return Next::Wait(self.unseal().unwrap_or(WaitReason::NotInSync));
        }
        if self.plan.follows_skipped_step() {
            return Next::Finish(None);
        }
        self.judge_version()
    }

    fn judge_version(&self) -> Next {
        let Goal::Restart {
            version: Some(wanted),
            ..
        } = &self.plan.goal
        else {
            return Next::Finish(None);
        };
        let is_wanted =
            |version| Release::parse(wanted).is_some_and(|release| release.includes(version));
        match self.member().and_then(|member| member.version.as_deref()) {
            Some(version) if is_wanted(version) => Next::Finish(None),
            Some(version) => Next::Stop(StopReason::OtherVersion(version.to_owned())),
            None => Next::Wait(self.unseal().unwrap_or(WaitReason::NotInSync)),
        }
    }
}
