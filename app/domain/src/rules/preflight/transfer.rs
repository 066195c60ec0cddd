//! Rules for moving leadership. A failed transfer costs one or two election timeouts without
//! writes, so the target must be able to take over at once.

use quorate_model::{IssueCode, MemberId, MemberView, ReasonCode, Release, Role};

use super::{Checks, can_choose_leader, why_not_replicating};
use crate::{
    rules::{observe::links, preflight::projected_quorum},
    text,
};

/// A voter that restarted this recently may lack the newest entries, in milliseconds.
const RESTART_GRACE_MS: u64 = 10_000;

/// A target without contact to the leader for this long is cut off, in milliseconds.
const CONTACT_HOLDS_MS: u64 = 2_000;

impl Checks<'_> {
    pub(super) fn transfer(&mut self, target: Option<&MemberId>) {
        self.check_other_voters();
        self.check_versions(target);
        match (target, can_choose_leader(self.view)) {
            (Some(target), true) => self.check_target(target),
            (Some(target), false) => {
                let text = text::target_cannot_be_chosen(self.view.backend());
                self.refuse(ReasonCode::TargetCannotBeChosen, text);
                self.check_target(target);
            }
            (None, true) => self.refuse(ReasonCode::TargetNotNamed, text::target_not_named()),
            (None, false) => {
                let text = text::target_cannot_be_chosen(self.view.backend());
                self.warn(ReasonCode::TargetChosenByBackend, text);
            }
        }
        self.check_pending_demotion();
        self.allow(
            ReasonCode::MajorityHolds,
            text::majority_untouched(&self.view.quorum),
        );
    }

    fn check_target(&mut self, id: &MemberId) {
        let Some(member) = self.find_member(id) else {
            return;
        };
        let name = member.label();
        if self.view.is_led_by(id) {
            self.refuse(ReasonCode::TargetIsLeader, text::target_is_leader(name));
            return;
        }
        if member.role != Role::Voter {
            self.refuse(ReasonCode::TargetNotVoter, text::target_not_voter(name));
        }
        if member.maintenance.is_some() {
            self.refuse(ReasonCode::InMaintenance, text::counts_as_stopped(name));
        }
        if !member.answering {
            self.refuse(ReasonCode::TargetNotSeen, text::not_taking_part(member));
            return;
        }
        self.check_target_in_sync(member);
        self.check_target_disk(member);
        self.check_target_links(id);
    }

    /// A new leader would lose each voter that it is not connected to.
    fn check_target_links(&mut self, id: &MemberId) {
        let view = self.view;
        let votes = |id| view.member(id).is_some_and(MemberView::votes);
        if let Some(link) = links::between_followers(view)
            .into_iter()
            .find(|link| link.touches(id) && votes(link.from) && votes(link.to))
        {
            self.refuse(
                ReasonCode::LinkDown,
                text::target_not_connected(
                    view.label_of(link.from),
                    view.label_of(link.to),
                    view.label_of(id),
                ),
            );
        }
    }

    /// If all followers are slow, the issue only warns: the leader must still be able to stop.
    fn check_target_disk(&mut self, target: &MemberView) {
        let view = self.view;
        let is_slow = |id: &MemberId| view.issue_about(IssueCode::DiskSlow, id).is_some();
        let is_faster = |other: &&MemberView| {
            other.votes()
                && other.is_available()
                && !view.is_led_by(&other.id)
                && !is_slow(&other.id)
        };
        if is_slow(&target.id)
            && let Some(faster) = view.members.iter().find(is_faster)
        {
            self.refuse(
                ReasonCode::OpenIssue,
                text::target_has_slow_disk(target.label(), faster.label()),
            );
        }
    }

    fn check_target_in_sync(&mut self, member: &MemberView) {
        let name = member.label();
        let limit = self.view.thresholds.lag_promote;
        match member.lag {
            None => self.refuse(ReasonCode::LagUnknown, text::lag_unknown(name)),
            Some(lag) if lag > limit => {
                self.refuse(
                    ReasonCode::TargetLagging,
                    text::too_far_behind(name, lag, limit),
                );
            }
            Some(lag) => self.allow(ReasonCode::Level, text::level(lag, limit)),
        }
        if let Some(silent) = member.last_contact_ms.filter(|ms| *ms > CONTACT_HOLDS_MS) {
            self.refuse(
                ReasonCode::TargetLagging,
                text::out_of_contact(name, silent),
            );
        }
        if !member.takes_part() {
            let why = why_not_replicating(self.view, member);
            self.refuse(ReasonCode::TargetNotSeen, text::not_replicating(name, &why));
        }
        if let Some(ago) = member.restarted_ms.filter(|ms| *ms < RESTART_GRACE_MS) {
            self.refuse(
                ReasonCode::TargetJustRestarted,
                text::target_just_restarted(name, ago),
            );
        }
    }

    /// A newer leader may have written what an older program cannot read. Without a `target`, any
    /// voter may be next.
    fn check_versions(&mut self, target: Option<&MemberId>) {
        let view = self.view;
        let leader = view.leader.member.as_ref().and_then(|id| view.member(id));
        let Some((leader, newest)) =
            leader.and_then(|leader| Some((leader, leader.version.as_ref()?)))
        else {
            return;
        };
        let candidates = view
            .members
            .iter()
            .filter(|member| target.map_or(member.votes(), |id| member.id == *id));
        let downgrade = view.downgrade_to.as_deref().and_then(Release::parse);
        let mut versions = candidates
            .filter_map(|member| Some((member, member.version.as_ref()?)))
            .filter(|(_, version)| {
                !downgrade
                    .as_ref()
                    .is_some_and(|older| older.includes(version))
            });
        if let Some((older, version)) =
            versions.find(|(_, version)| Release::parse(version) < Release::parse(newest))
        {
            let text = text::target_is_older(older.label(), version, newest);
            // A leader with damaged data is the greater danger.
            if view.is_unsafe(&leader.id) {
                self.warn(ReasonCode::TargetOlder, text)
            } else {
                self.refuse(ReasonCode::TargetOlder, text)
            }
        }
    }

    fn check_other_voters(&mut self) {
        let view = self.view;
        let has_successor = view.members.iter().any(|member| {
            member.role == Role::Voter
                && member.answering
                && member.maintenance.is_none()
                && !view.is_led_by(&member.id)
        });
        if !has_successor {
            self.refuse(ReasonCode::NoOtherVoter, text::no_other_voter());
        }
    }

    /// A leader with a pending demotion loses its vote once it no longer leads.
    fn check_pending_demotion(&mut self) {
        let view = self.view;
        let leader = view.leader.member.as_ref().and_then(|id| view.member(id));
        let Some(leader) = leader.filter(|member| member.wanted_role == Some(Role::Learner)) else {
            return;
        };
        self.warn(
            ReasonCode::RoleChangePending,
            text::role_change_follows_transfer(leader.label()),
        );
        let after = projected_quorum::without_vote(view, &leader.id);
        if !after.holds() {
            self.refuse(
                ReasonCode::QuorumWouldBeLost,
                text::quorum_would_be_lost(&after),
            );
        }
    }
}
