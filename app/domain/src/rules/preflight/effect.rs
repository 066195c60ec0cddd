//! The effect of a voter change on the majority.

use quorate_model::{Action, Level, MemberId, ReasonCode};

use super::{Checks, pending_demotion, required_voters, why_not_replicating};
use crate::{
    rules::{observe::zones, preflight::projected_quorum},
    text,
};

impl Checks<'_> {
    /// Refuses what loses the majority, and warns of what reduces tolerance.
    pub(super) fn check_voter_change(&mut self) {
        let before = &self.view.quorum;
        let after = projected_quorum::after(self.view, self.action);
        if after.voters == 0 {
            // The last voter would go; another check refuses that.
            return;
        }
        if !after.holds() {
            self.refuse(
                ReasonCode::QuorumWouldBeLost,
                text::quorum_would_be_lost(&after),
            );
            self.list_non_replicating(Level::Refuse);
            return;
        }
        self.allow(ReasonCode::MajorityHolds, text::majority_holds(&after));
        let (was, is) = (before.tolerates.unwrap_or(0), after.tolerates.unwrap_or(0));
        if is < was {
            self.warn(ReasonCode::ToleranceFalls, text::tolerance_falls(was, is));
        }
        if is == 0 {
            let text = if self.is_repair() && was == 0 {
                text::no_failure_tolerated_until_replaced()
            } else {
                text::no_failure_tolerated()
            };
            self.warn(ReasonCode::NoTolerance, text);
        }
        if after.voters.is_multiple_of(2) && !self.is_repair() {
            self.warn(ReasonCode::EvenVoters, text::even_number());
        }
        self.check_zones(&after.configs);
        self.list_non_replicating(Level::Warn);
    }

    fn check_zones(&mut self, after: &[Vec<MemberId>]) {
        let view = self.view;
        let was = zones::survived(view, &view.quorum.configs);
        let is = zones::survived(view, after);
        let lost: Vec<&str> = was.iter().copied().filter(|it| !is.contains(it)).collect();
        if !lost.is_empty() {
            let text = text::zones_become_critical(&lost);
            self.warn(ReasonCode::ZoneBecomesCritical, text);
        }
        let gained: Vec<&str> = is.iter().copied().filter(|it| !was.contains(it)).collect();
        if !gained.is_empty() {
            let text = text::survives_zone_loss(&gained);
            self.allow(ReasonCode::SurvivesZoneLoss, text);
        }
    }

    /// Refuses if too few voters are proven to take part, or if the next leader is not.
    pub(super) fn check_proven_voters(&mut self, proven: &[MemberId]) {
        let mut counted = proven.to_vec();
        counted.extend(self.view.leader.member.clone());
        let after = match pending_demotion(self.view, self.action) {
            Some(leader) => projected_quorum::without_vote_with(self.view, leader, proven),
            None => projected_quorum::after_with(self.view, self.action, &counted),
        };
        let unproven = required_voters(self.view, self.action);
        let unproven = unproven.iter().filter(|id| !proven.contains(id));
        let names: Vec<&str> = unproven.map(|id| self.view.name_of(id)).collect();
        let is_refused = match self.action {
            // A transfer does not change the voters, so only the target had to be proven.
            Action::Transfer {
                member: Some(target),
            } => !proven.contains(target),
            Action::Promote { member } => !counted.contains(member) || !after.holds(),
            _ => !after.holds(),
        };
        if is_refused {
            self.refuse(ReasonCode::QuorumWouldBeLost, text::not_proven(&names));
        }
    }

    /// Names the voters that run but do not count.
    fn list_non_replicating(&mut self, level: Level) {
        let view = self.view;
        let gone = self.action.member();
        let reserved = view
            .members
            .iter()
            .filter(|it| it.votes() && it.maintenance.is_some());
        for member in reserved.filter(|member| gone != Some(&member.id)) {
            self.push(
                level,
                ReasonCode::InMaintenance,
                text::counts_as_stopped(&member.name),
            );
        }
        let others = projected_quorum::non_replicating_voters(view);
        for member in others.filter(|member| gone != Some(&member.id)) {
            let text = text::not_replicating(&member.name, &why_not_replicating(view, member));
            self.push(level, ReasonCode::MemberNotReplicating, text);
        }
    }
}
