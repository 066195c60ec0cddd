//! The steps that only the plans of policies have.

use quorate_model::{ChangeState, Goal, Hold, StopReason, Task, WaitReason};

use super::{Executor, Next};
use crate::{rules::planning::plan::reshape::transfer_into, text};

/// How often a backend that chooses the next leader may choose one in another zone.
const MAX_STEP_DOWNS: u32 = 3;
/// How long such a leader stays before the next attempt, in milliseconds.
const LEADS_MS: u64 = 15_000;

impl Executor<'_> {
    /// A maintenance may have begun between the decision and the start. Waiting for a learner that has
    /// failed would hide that the cluster lacks a voter.
    pub(super) fn held_back(&self) -> Option<Next> {
        let is_due =
            matches!(self.plan.goal, Goal::Reshape { .. }) && self.evidence.change.is_none();
        if !is_due {
            None
        } else if self.step.task == Task::Promote
            && self.member().is_some_and(|it| it.is_lost && !it.votes())
        {
            Some(Next::Stop(StopReason::LearnerFailed))
        } else {
            let reason = || WaitReason::Refused(text::policy_hold(&Hold::Maintenance));
            (!self.view.maintenance.is_empty()).then(|| Next::Wait(reason()))
        }
    }

    /// An approval may come long after the decision, so the failure is checked again before the change.
    pub(super) fn without_failure(&self) -> Option<Next> {
        let is_due = self.step.needs_failure && self.evidence.change.is_none();
        let member = self.member().filter(|it| is_due && !it.is_lost)?;
        if self.step.task == Task::Demote && !member.votes() {
            return None;
        }
        Some(if member.takes_part() {
            Next::Stop(StopReason::MemberReturned)
        } else {
            Next::Wait(WaitReason::FailureUnconfirmed)
        })
    }

    pub(super) fn lead_in(&self, zones: &[String]) -> Next {
        let Some(transfer) = transfer_into(self.view, zones) else {
            return Next::Finish(None);
        };
        let Some(change) = self.evidence.change else {
            return self.change(false, transfer);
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
