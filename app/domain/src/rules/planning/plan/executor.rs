//! Decides what a plan does next. It is called after each poll and after a restart, and starts nothing
//! that the step has started before.

use quorate_model::{
    Action, ChangeState, Check, ClusterView, Deviation, Hazard, Issue, IssueCode, Level,
    Maintenance, MemberId, MemberState, MemberView, NodeProbe, Plan, PlanStep, Quorum, ReasonCode,
    Registration, Role, StopReason, Task, Timestamp, Unseal, Verb, WaitReason,
};

use super::has_other_members;
use crate::rules::{
    observe::groups::GroupTable, planning::maintenance, preflight, preflight::projected_quorum,
};

mod membership;
mod recovery;
mod reshape;
mod restart;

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

/// What is known about the current step.
#[derive(Clone, Copy, Debug)]
pub struct Evidence<'a> {
    /// Of the step's group, if it has one.
    pub view: &'a ClusterView,
    pub registration: &'a Registration,
    pub fleet: Option<&'a GroupTable>,
    pub change: Option<&'a StepChange>,
    /// The newest maintenance of the plan, up to this step.
    pub maintenance: Option<&'a Maintenance>,
    /// For [`Task::StartNode`]: the node accepts connections.
    pub is_listening: bool,
    /// For a recovery: what its members and its retired members report now.
    pub probes: &'a [NodeProbe],
    /// For a recovery: a user has uploaded its snapshot.
    pub has_upload: bool,
    /// The addresses of the plan's new and retired members that do not match `join_allowed`.
    pub not_allowed: &'a [String],
}

/// The change that the step has started in its present attempt.
#[derive(Clone, Debug)]
pub struct StepChange {
    pub action: Action,
    pub state: ChangeState,
    /// It has ended without a request to the cluster.
    pub is_unsent: bool,
    /// It waits until a change from outside has settled, and has sent nothing yet.
    pub is_delayed: bool,
    /// It has failed because the new node is not empty.
    pub has_found_data: bool,
    /// What it waits for, or its outcome.
    pub text: Option<String>,
    /// The ID that the backend gave a new member.
    pub new_member: Option<MemberId>,
}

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
pub fn next(plan: &Plan, evidence: &Evidence<'_>, now: Timestamp) -> Next {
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
    if let Some(change) = evidence.change.filter(|it| !it.state.is_final()) {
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
    if matches!(action, Action::AddLearner { .. }) && view.kind.membership_rules().joins_as_voter {
        checks.retain(|it| it.code != ReasonCode::NotSupported);
    }
    checks
}

struct Executor<'a> {
    plan: &'a Plan,
    step: &'a PlanStep,
    view: &'a ClusterView,
    evidence: &'a Evidence<'a>,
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
        let (view, step) = (self.view, self.step);
        if let Some(recovery) = &self.plan.recovery {
            return self.recover(recovery);
        }
        let is_other_history = |it: &&Issue| {
            let hazard = it.restriction.as_ref().map(|it| it.hazard);
            it.awaits_acceptance() || hazard == Some(Hazard::SeveralHistories)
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
            Task::Snapshot => self.change(false, Action::Snapshot),
            Task::StartNode { address } => self.start_node(address),
            Task::AddLearner { address } | Task::Join { address } => self.add(address),
            // It has run, so nobody may empty it.
            Task::StartMember { .. } if self.member().is_some_and(MemberView::votes) => {
                Next::Finish(None)
            }
            Task::StartMember { .. } => finish_if(
                self.member().is_some_and(|it| it.answering),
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
                let is_learner = self.member().is_some_and(|it| !it.votes());
                self.change_of_follower(is_learner, Action::Demote { member: self.id() })
            }
            Task::LeadIn { zones } => self.lead_in(zones),
            Task::MoveLeadership => match maintenance::transfer(view, &[self.id()]) {
                Some(transfer) => self.change(false, transfer),
                None => Next::Finish(None),
            },
            Task::Remove => self.remove(),
            Task::Defragment => {
                self.change_of_follower(false, Action::Defragment { member: self.id() })
            }
            Task::StopNode => {
                let mut own = view.issues.iter().filter(|it| it.member == step.member_id);
                if own.any(|it| it.code == IssueCode::RemovedStillRunning) {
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

    /// An election may have made the member the leader since the plan was made.
    fn change_of_follower(&self, is_done: bool, action: Action) -> Next {
        let has_started = self.evidence.change.is_some_and(|it| it.action == action);
        let can_move = !has_started && self.view.quorum.voters > 1;
        match maintenance::transfer(self.view, &[self.id()]).filter(|_| can_move) {
            Some(transfer) => self.change(false, transfer),
            None => self.change(is_done, action),
        }
    }

    /// `is_done`: the cluster shows the effect of `action`.
    fn change(&self, is_done: bool, action: Action) -> Next {
        if is_done {
            return Next::Finish(None);
        }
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
        if let Some(refusal) = checks.iter().find(|it| it.level == Level::Refuse) {
            return Some(WaitReason::Refused(refusal.text.clone()));
        }
        // A step that takes nothing away may run in a cluster that has become weaker.
        let removes_working_voter = matches!(self.step.task, Task::Remove | Task::Demote)
            && self
                .member()
                .is_some_and(|it| it.votes() && it.is_available());
        let is_harmless = !removes_working_voter
            && self.view.groups.is_none()
            && during.tolerates >= self.view.quorum.tolerates;
        let is_planned = during
            .tolerates
            .is_none_or(|it| it >= self.plan.lowest_tolerance);
        (!is_harmless && !is_planned && self.plan.recovery.is_none())
            .then_some(WaitReason::LowTolerance)
    }
}
