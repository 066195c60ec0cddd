//! The steps that change members. Each is done when its result holds, whoever has caused it.

use quorate_model::{
    Action, ChangeState, Deviation, IssueCode, MemberState, MemberView, PlanStep, Role, StopReason,
    Task, Verb, WaitReason,
};

use super::{Executor, MAX_ATTEMPTS, Next, StepChange, check_change};
use crate::{
    rules::{
        planning::{
            change::is_new_node_at,
            plan::comparison::{Comparison, Difference},
        },
        preflight,
    },
    text,
};

/// How long a node that has started gets to join by itself, in milliseconds. It tries every two seconds.
const JOINS_WITHIN_MS: u64 = 3_000;
/// How long a node that has joined may report that it is sealed, and no address, in milliseconds. It has
/// its keys, and waits for the leader's data.
const ARRIVES_WITHIN_MS: u64 = 20_000;

impl Executor<'_> {
    pub(super) fn comparison(&self) -> Comparison<'_> {
        Comparison {
            plan: self.plan,
            view: self.view,
            change: self.evidence.change,
        }
    }

    /// What the changes of others mean for the plan; `None` if the step can go on.
    pub(super) fn follow_members(&self) -> Option<Next> {
        Some(match self.comparison().difference()? {
            Difference::Away(deviation) => Next::Stop(StopReason::Deviation(deviation)),
            Difference::Rejoined(at) => Next::Reopen(at),
            Difference::Unidentified(member) => {
                let is_late = self
                    .step
                    .started_at
                    .is_some_and(|at| self.now.since(at) > ARRIVES_WITHIN_MS);
                let text = if is_late && member.lag.is_none() {
                    text::joined_but_unreached(&member.name, &member.address)
                } else {
                    text::waits_for_api_address(&member.name)
                };
                Next::Wait(WaitReason::Progress(Some(text)))
            }
        })
    }

    /// Unsealing a new node is what makes it join, so it is asked for only while the checks pass.
    pub(super) fn while_running(&self, change: &StepChange) -> Next {
        let progress = Next::Wait(WaitReason::Progress(change.text.clone()));
        let Action::AddLearner { address, .. } = &change.action else {
            return progress;
        };
        let may_wait_for_keys = self.view.kind.membership_rules().joins_sealed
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
    pub(super) fn start_node(&self, address: &str) -> Next {
        if self.comparison().new_member(self.step).is_some() {
            return Next::Finish(None);
        }
        let may_join = self.view.kind.membership_rules().joins_sealed;
        if !self.evidence.is_listening {
            let checks = check_change(self.view, &self.addition(address));
            let obstacle = self
                .obstacle(&checks, &self.view.quorum)
                .filter(|_| may_join);
            Next::Wait(obstacle.unwrap_or(WaitReason::Person))
        } else if self.step.needs_confirmation {
            Next::Wait(WaitReason::OldData)
        } else if may_join && !self.has_held(JOINS_WITHIN_MS) {
            Next::Wait(WaitReason::Settling)
        } else if self.view.kind.membership_rules().joins_as_voter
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

    pub(super) fn add(&self, address: &str) -> Next {
        let rules = self.view.kind.membership_rules();
        // A node that is only connected still has to be added.
        let is_member = |member: &&MemberView| {
            !rules.lists_connected_nodes
                || member.state != MemberState::Unconfirmed
                || self.has_succeeded(Verb::AddLearner)
        };
        if let Some(member) = self.comparison().new_member(self.step).filter(is_member) {
            // The next step would ask for its keys again.
            if rules.joins_sealed && !member.answering && !self.has_held(ARRIVES_WITHIN_MS) {
                return Next::Wait(WaitReason::Settling);
            }
            return Next::Finish(Some(member.id.clone()));
        }
        let is_start = |step: &PlanStep| {
            matches!(step.task, Task::StartNode { .. }) && step.brings_in_member_of(self.step)
        };
        if self
            .evidence
            .change
            .is_some_and(|change| change.has_found_data)
            && self.step.attempt < MAX_ATTEMPTS
            && let Some(start) = self.plan.steps.iter().position(is_start)
        {
            return Next::Reopen(start);
        }
        match (self.change(false, self.addition(address)), &self.step.task) {
            (Next::Start(_), Task::Join { .. }) => Next::Wait(WaitReason::Person),
            // Succeeded, but no longer a member.
            (Next::Finish(_), _) => {
                Next::Stop(StopReason::Deviation(Deviation::Left(address.to_owned())))
            }
            (other, _) => other,
        }
    }

    /// Whether autopilot is about to give the member a vote that the plan does not.
    pub(super) fn gets_unplanned_vote(&self) -> bool {
        self.member().is_some_and(|member| {
            member.wanted_role == Some(Role::Voter)
                && !self.comparison().is_planned(&member.id, member.wanted_role)
        })
    }

    pub(super) fn promote(&self) -> Next {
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
        self.change(votes, Action::Promote { member: self.id() })
    }

    pub(super) fn remove(&self) -> Next {
        // A removed node that is still connected may be listed as a learner.
        let Some(member) = self.member().filter(|_| !self.has_succeeded(Verb::Remove)) else {
            return Next::Finish(None);
        };
        // An emptied node with a fixed ID takes its own place. The plan would remove it, and empty it again.
        let mut added = self
            .comparison()
            .remaining()
            .filter_map(|step| step.task.added_address());
        if member.is_available()
            && !self.view.is_unsafe(&member.id)
            && self.evidence.change.is_none()
            && added.any(|address| is_new_node_at(self.view, member, address))
        {
            if self.may_have_rejoined(member) {
                return Next::Finish(None);
            }
            if member.votes() {
                return Next::Stop(StopReason::MemberReturned);
            }
        }
        self.change_of_follower(false, Action::Remove { member: self.id() })
    }

    /// Whether a member that works was down or had another role in the preview, and can keep its ID when emptied.
    fn may_have_rejoined(&self, member: &MemberView) -> bool {
        let rules = self.view.kind.membership_rules();
        let gets_new_id = rules.refuses_former_ids || rules.starts_after_adding;
        let is_member = member.votes() || !rules.lists_connected_nodes;
        let has_changed = self.plan.before.members.iter().any(|before| {
            let has_worked = matches!(before.state, MemberState::InStep | MemberState::CatchingUp);
            before.id == member.id && (!has_worked || before.role != member.role)
        });
        !gets_new_id && is_member && has_changed
    }

    fn has_succeeded(&self, verb: Verb) -> bool {
        self.evidence.change.is_some_and(|change| {
            change.state == ChangeState::Succeeded && change.action.verb() == verb
        })
    }
}
