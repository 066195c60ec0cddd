//! Rules for changes of the members' stores.

use quorate_model::{IssueCode, MemberId, ReasonCode};

use super::Checks;
use crate::{rules::preflight::projected_quorum, text};

impl Checks<'_> {
    /// The member does not answer meanwhile, so the majority must hold without it. Only if the cluster is
    /// too small for that, a store that runs full is worse than a short interruption.
    pub(super) fn defragment(&mut self, id: &MemberId) {
        let Some(member) = self.find_member(id) else {
            return;
        };
        if !member.answering {
            self.refuse(ReasonCode::MemberNotSeen, text::not_taking_part(member));
            return;
        }
        if let Some(blocked) = self.view.issue(IssueCode::MemberNotServing) {
            self.refuse(ReasonCode::OpenIssue, blocked.text.clone());
        }
        let meanwhile = projected_quorum::during_absence(self.view, id);
        if !meanwhile.holds() {
            let text = text::quorum_lost_meanwhile(&member.name, &meanwhile);
            if self.view.quorum.voters < 3 && self.is_space_needed() {
                self.warn(ReasonCode::QuorumWouldBeLost, text)
            } else {
                self.refuse(ReasonCode::QuorumWouldBeLost, text)
            }
            return;
        }
        self.allow(
            ReasonCode::MajorityHolds,
            text::majority_holds_meanwhile(&meanwhile),
        );
        if self.view.is_led_by(id) {
            self.warn(ReasonCode::LeaderLast, text::leader_last(&member.name));
        }
    }

    fn is_space_needed(&self) -> bool {
        let is_about_space =
            |code| matches!(code, IssueCode::StoreNearlyFull | IssueCode::BackendAlarm);
        let mut issues = self.view.issues.iter();
        issues.any(|issue| is_about_space(issue.code))
    }

    pub(super) fn compact(&mut self) {
        self.warn(ReasonCode::OldRevisionsLost, text::old_revisions_lost());
    }

    /// The alarm returns with the next write unless there is space.
    pub(super) fn disarm(&mut self) {
        let view = self.view;
        if view.issue(IssueCode::BackendAlarm).is_none() {
            self.refuse(ReasonCode::NoAlarm, text::no_alarm());
        }
        if let Some(full) = view.members.iter().find(|member| member.store_full) {
            self.refuse(ReasonCode::StoreFull, text::store_still_full(&full.name));
        }
    }
}
