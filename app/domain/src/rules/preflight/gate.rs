//! The preconditions of every action: permission to change, a recent poll, an agreed leader, a
//! working majority, and no other running change.

use quorate_model::{
    Action, Hazard, Issue, LeaderStatus, ReasonCode, RecoveryOperation, capability,
};

use super::Checks;
use crate::{rules::observe::leader::CLAIM_HOLDS_MS, text};

impl Checks<'_> {
    /// Refusals that do not depend on the action. False if there is no data to judge by.
    pub(super) fn check_preconditions(&mut self) -> bool {
        if self.view.read_only {
            self.refuse(ReasonCode::ReadOnly, text::read_only());
        }
        if self.view.observed_at.is_none() {
            self.refuse(ReasonCode::NotPolledYet, text::no_poll_yet());
            return false;
        }
        // Some backends report their capabilities, and have not if no member responds.
        let are_capabilities_known = !self.view.capabilities.is_empty();
        if are_capabilities_known {
            self.check_capability();
        }
        // A program with many groups has no leader; its snapshot fails if a group cannot be read.
        if self.view.groups.is_none() || *self.action != Action::Snapshot {
            self.check_leader();
        }
        if !are_capabilities_known {
            let text = text::capabilities_unknown(self.view.backend());
            self.refuse(ReasonCode::NotPolledYet, text);
        }
        if self.action.is_exclusive() {
            self.check_other_changes();
        }
        true
    }

    /// Sends nothing, so it needs no leader, and a read-only cluster allows it.
    pub(super) fn accept_cluster(&mut self) {
        let view = self.view;
        // While several sides take writes, that issue gives the refusal.
        let is_about_history = |it: &Issue| {
            let hazard = it.restriction.as_ref().map(|it| it.hazard);
            it.awaits_acceptance() || hazard == Some(Hazard::SeveralHistories)
        };
        if !view.issues.iter().any(is_about_history) {
            return self.refuse(ReasonCode::NotReplaced, text::not_replaced());
        }
        if let Some(age) = view.age_ms.filter(|age| *age > CLAIM_HOLDS_MS) {
            self.refuse(ReasonCode::PollTooOld, text::poll_too_old(age));
        }
        if view.running_change.is_some() {
            self.refuse(ReasonCode::ChangeRunning, text::change_running(view.kind));
        }
    }

    /// Its plan has judged the nodes. Only what goes to the leader needs one.
    pub(super) fn recover(&mut self, operation: &RecoveryOperation) {
        if self.view.read_only {
            self.refuse(ReasonCode::ReadOnly, text::read_only());
        }
        if self.action.is_exclusive() && self.view.running_change.is_some() {
            self.refuse(
                ReasonCode::ChangeRunning,
                text::change_running(self.view.kind),
            );
        }
        if matches!(
            operation,
            RecoveryOperation::Restore { .. } | RecoveryOperation::Verify
        ) {
            self.check_leader();
            self.check_issues();
        }
    }

    fn check_capability(&mut self) {
        let capability = capability::of(&self.view.capabilities, self.action.verb());
        if !capability.is_some_and(|capability| capability.supported) {
            let note = capability.and_then(|capability| capability.note.as_deref());
            self.refuse(
                ReasonCode::NotSupported,
                text::not_supported(self.view.backend(), note),
            );
        }
    }

    pub(super) fn check_leader(&mut self) {
        let view = self.view;
        if view.leader.status != LeaderStatus::Agreed {
            match view.age_ms.filter(|age| *age > CLAIM_HOLDS_MS) {
                Some(age) => self.refuse(ReasonCode::PollTooOld, text::poll_too_old(age)),
                None if view.is_silent() => {
                    self.refuse(ReasonCode::NoAgreedLeader, text::no_member_responds());
                }
                None => self.refuse(ReasonCode::NoAgreedLeader, text::no_agreed_leader()),
            }
        }
        if !view.quorum.holds() {
            self.refuse(
                ReasonCode::NoQuorum,
                text::change_without_quorum(&view.quorum),
            );
        }
    }

    fn check_other_changes(&mut self) {
        let view = self.view;
        if let Some(plan) = view.plan.as_ref().filter(|it| it.state.is_active()) {
            self.refuse(ReasonCode::PlanRunning, text::plan_running(&plan.title));
        } else if view.running_change.is_some() {
            self.refuse(ReasonCode::ChangeRunning, text::change_running(view.kind));
        }
        if view.quorum.is_joint() {
            self.refuse(ReasonCode::JointConfiguration, text::change_while_joint());
        }
    }

    /// Lists the passed checks for the reader.
    pub(super) fn add_passed_checks(&mut self) {
        let view = self.view;
        if let Some(leader) = view
            .leader
            .member
            .as_ref()
            .filter(|_| view.leader.status == LeaderStatus::Agreed)
        {
            let naming = view.leader.votes.get(leader).map_or(0, Vec::len);
            let age_ms = view.member(leader).and_then(|member| member.age_ms);
            let text = text::leader_agreed(naming, view.quorum.voters, age_ms);
            self.allow(ReasonCode::LeaderAgreed, text);
        }
        let alone = view.running_change.is_none() && !matches!(self.action, Action::Snapshot);
        if alone {
            self.allow(ReasonCode::NoOtherChange, text::no_other_change());
        }
    }
}
