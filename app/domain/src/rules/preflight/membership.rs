//! Rules for adding, promoting, demoting and removing members.

use quorate_model::{
    Action, IssueCode, LeaderStatus, Learners, Level, MemberId, MemberIds, MemberState, MemberView,
    PeerAddress, ReasonCode, Role,
};

use super::{Checks, pending_demotion, projected_quorum, required_voters, why_not_replicating};
use crate::{
    rules::observe::{lag::is_growing, zones},
    text,
};

/// A learner without contact to the leader for this long is not promoted, in milliseconds. Some
/// backends hear from a healthy follower only every five seconds.
const CONTACT_HOLDS_MS: u64 = 10_000;

impl Checks<'_> {
    pub(super) fn add_learner(&mut self, address: &str, id: Option<&MemberId>) {
        let mut confirmed = self
            .view
            .members
            .iter()
            .filter(|member| !self.may_be_no_member(member));
        let existing = confirmed.find(|member| id == Some(&member.id) || member.is_at(address));
        if let Some(member) = existing {
            let what = if id == Some(&member.id) {
                member.id.as_str()
            } else {
                address
            };
            self.refuse(ReasonCode::AlreadyMember, text::already_member(what));
        }
        let rules = self.view.kind.membership_rules();
        let backend = self.view.kind.title();
        // Callers that only ask whether adding is available pass no address; then no ID is missing
        // yet.
        if rules.ids == MemberIds::Required && id.is_none() && !address.is_empty() {
            let text = text::id_not_given(self.view.backend());
            self.refuse(ReasonCode::IdNotGiven, text);
        }
        let is_away = |member: &&MemberView| {
            member.votes() && (!member.participation.counts || member.maintenance.is_some())
        };
        // Without a leader or a majority, survivors do not count either. The preconditions refuse that.
        let is_working =
            self.view.leader.status == LeaderStatus::Agreed && self.view.quorum.holds();
        let away = self
            .view
            .members
            .iter()
            .find(is_away)
            .filter(|_| is_working);
        if let Some(away) = away.filter(|_| rules.learners == Learners::OneAtATime) {
            let text = text::needs_all_voters(backend, away);
            self.refuse(ReasonCode::ClusterUnhealthy, text);
        }
        self.check_local_voters(address);
        if let Some(client_port) = rules.client_port {
            self.check_peer_port(address, client_port);
        }
        let mut learners = self.view.members.iter().filter(|member| !member.votes());
        if let Some(learner) = learners
            .next()
            .filter(|_| rules.learners == Learners::OneAtATime)
        {
            let text = text::learner_limit(backend, learner.label());
            self.warn(ReasonCode::LearnerLimit, text);
        }
        if rules.ids == MemberIds::ChosenByNode {
            return self.check_displacement(away);
        }
        self.allow(
            ReasonCode::MajorityHolds,
            text::majority_untouched(&self.view.quorum),
        );
    }

    /// The ID of a new node is unknown until it joins. A clone of a voter takes that voter's place,
    /// and cannot vote until it has caught up. `away`: a voter that does not take part.
    fn check_displacement(&mut self, away: Option<&MemberView>) {
        let view = self.view;
        let mut voters = view.members.iter().filter(|member| member.votes());
        let is_fatal =
            voters.any(|voter| !projected_quorum::during_absence(view, &voter.id).holds());
        match away.filter(|_| is_fatal) {
            Some(away) => {
                let text = text::displacement_ends_majority(away);
                self.refuse(ReasonCode::MayDisplaceVoter, text);
            }
            None => {
                let text = text::may_displace_voter(view.backend(), is_fatal);
                self.warn(ReasonCode::MayDisplaceVoter, text);
            }
        }
    }

    /// OpenZiti lists connected controllers as learners. Adding one shows whether it is a member;
    /// adding a member again changes nothing there.
    fn may_be_no_member(&self, member: &MemberView) -> bool {
        let only_connected = self
            .view
            .kind
            .membership_rules()
            .learners
            .lists_connected_nodes()
            && !member.votes();
        member.state == MemberState::Unconfirmed && (member.answering || only_connected)
    }

    /// A new member on another machine would dial itself instead of such a voter.
    fn check_local_voters(&mut self, address: &str) {
        let is_local = |address: &str| {
            address
                .split(',')
                .all(|url| PeerAddress::of(url).is_local())
        };
        if address.is_empty() || is_local(address.trim()) {
            return;
        }
        let view = self.view;
        if let Some(voter) = view
            .members
            .iter()
            .find(|member| member.votes() && is_local(&member.address))
            && let Some(repair) = text::of_backend(view.kind).local_address_repair(voter)
        {
            let issue = text::local_raft_address(voter.label(), &voter.address, Vec::new()).text;
            self.refuse(ReasonCode::LocalRaftAddress, format!("{issue} {repair}"));
        }
    }

    /// etcd accepts any peer address. A learner with a wrong one never joins and blocks the only learner
    /// slot.
    fn check_peer_port(&mut self, address: &str, client_port: u16) {
        let entered = PeerAddress::of(address.trim());
        let Some(port) = entered.port else { return };
        let voters = || self.view.members.iter().filter(|member| member.votes());
        let peers: Vec<PeerAddress<'_>> = voters()
            .flat_map(|member| member.address.split(','))
            .map(PeerAddress::of)
            .collect();
        if peers.iter().any(|peer| peer.port == Some(port)) {
            return;
        }
        let usual = peers.first().and_then(|first| first.port);
        let usual = usual.filter(|_| peers.iter().all(|peer| peer.port == usual));
        let mut clients = voters().filter_map(|member| member.api_address.as_deref());
        let is_client_port =
            port == client_port || clients.any(|client| PeerAddress::of(client).port == Some(port));
        // A second member on the same machine needs its own port.
        let shares_host = peers.iter().any(|peer| peer.host == entered.host);
        if is_client_port || (usual.is_some() && !shares_host) {
            let text = text::unusual_peer_port(self.view.kind.title(), port, usual, is_client_port);
            self.warn(ReasonCode::UnusualPeerPort, text);
        }
    }

    pub(super) fn promote(&mut self, id: &MemberId) {
        let Some(member) = self.find_member(id) else {
            return;
        };
        if member.votes() {
            if !self.cancels_pending_role(member, Role::Voter) {
                let text = text::already_in_role(member.label(), Role::Voter);
                self.refuse(ReasonCode::AlreadyVoter, text);
            }
            return;
        }
        self.check_pending_roles(member);
        self.check_learner_in_sync(member);
        self.check_removal_before_add(member);
        self.check_voter_change();
    }

    pub(super) fn demote(&mut self, id: &MemberId) {
        let Some(member) = self.find_member(id) else {
            return;
        };
        if !member.votes() {
            if !self.cancels_pending_role(member, Role::Learner) {
                let text = text::already_in_role(member.label(), Role::Learner);
                self.refuse(ReasonCode::AlreadyLearner, text);
            }
            return;
        }
        self.check_pending_roles(member);
        self.check_vote_loss(member);
        self.check_removal_before_add(member);
        // Backends accept this last step towards a single voter without a warning.
        if self.view.quorum.voters == 2 {
            self.refuse(ReasonCode::LastVoter, text::one_voter_left(member.label()));
        }
        self.check_voter_change();
    }

    pub(super) fn remove(&mut self, id: &MemberId) {
        let Some(member) = self.find_member(id) else {
            return;
        };
        if !member.answering {
            let text = text::removes_silent_member(member.label());
            self.warn(ReasonCode::RemovesSilentMember, text);
        }
        if member.votes() {
            self.check_pending_roles(member);
            self.check_vote_loss(member);
            self.check_voter_change();
        } else {
            self.allow(
                ReasonCode::MajorityHolds,
                text::majority_untouched(&self.view.quorum),
            );
        }
        let mut learners = self.view.members.iter().filter(|other| !other.votes());
        if !learners.any(|other| other.id != *id) && !self.is_repair() {
            self.warn(ReasonCode::NoSpare, text::no_spare());
        }
    }

    /// The opposite of a pending role change cancels it.
    fn cancels_pending_role(&mut self, member: &MemberView, role: Role) -> bool {
        let Some(wanted) = member.wanted_role.filter(|wanted| *wanted != role) else {
            return false;
        };
        self.warn(
            ReasonCode::RoleChangePending,
            text::cancels_role_change(member.label(), wanted),
        );
        true
    }

    /// Pending role changes alter the voters without the operator noticing.
    fn check_pending_roles(&mut self, member: &MemberView) {
        let view = self.view;
        let removing = matches!(self.action, Action::Remove { .. });
        for other in &view.members {
            let Some(wanted) = other.wanted_role else {
                continue;
            };
            if other.id != member.id {
                let text = text::other_role_change_is_pending(other.label(), wanted);
                self.refuse(ReasonCode::RoleChangePending, text);
            } else if !removing {
                let text = text::role_change_is_pending(other.label(), wanted, view.backend());
                self.refuse(ReasonCode::RoleChangePending, text);
            }
        }
    }

    fn check_learner_in_sync(&mut self, member: &MemberView) {
        let name = member.label();
        let limit = self.view.thresholds.lag_promote;
        if member.state == MemberState::Unconfirmed {
            self.refuse(ReasonCode::MemberUnconfirmed, text::not_taking_part(member));
        } else if !member.answering {
            self.refuse(ReasonCode::MemberNotSeen, text::not_taking_part(member));
        } else if let Some(silent) = member.last_contact_ms.filter(|ms| *ms > CONTACT_HOLDS_MS) {
            self.refuse(
                ReasonCode::MemberNotSeen,
                text::out_of_contact(name, silent),
            );
        } else if !member.takes_part() {
            let why = why_not_replicating(self.view, member);
            self.refuse(ReasonCode::MemberNotSeen, text::not_replicating(name, &why));
        }
        match member.lag {
            None => self.refuse(ReasonCode::LagUnknown, text::lag_unknown(name)),
            Some(lag) if lag > limit => {
                self.refuse(
                    ReasonCode::TooFarBehind,
                    text::too_far_behind(name, lag, limit),
                );
            }
            Some(lag) => self.allow(ReasonCode::Level, text::level(lag, limit)),
        }
        if is_growing(&member.lag_history, member.lag) {
            self.warn(ReasonCode::LagGrowing, text::lag_growing(name));
        }
    }

    /// OpenZiti changes a role with two log entries: it removes the member and adds it again. For a
    /// voter, the configuration in between is the one that must hold afterwards too. The remaining
    /// risk is that the second half fails, which is certain if the member cannot be reached.
    fn check_removal_before_add(&mut self, member: &MemberView) {
        if !self.view.kind.removes_before_adding() {
            return;
        }
        let backend = self.view.backend();
        if member.votes() && !member.answering {
            let text = text::silent_member_cannot_rejoin(backend, member.label());
            self.refuse(ReasonCode::MemberNotSeen, text);
        }
        let text = text::removed_then_added(backend, member.label());
        self.warn(ReasonCode::RemovedThenAdded, text);
    }

    fn check_vote_loss(&mut self, member: &MemberView) {
        let view = self.view;
        // Leadership cannot be transferred away from a member with an unusable address.
        let must_leave = matches!(self.action, Action::Remove { .. })
            && view.issues.iter().any(|issue| {
                issue.code == IssueCode::LocalRaftAddress && issue.makes_unsafe(&member.id)
            });
        if view.is_led_by(&member.id) {
            if must_leave {
                self.warn(ReasonCode::IsLeader, text::removes_leader(member.label()));
            } else {
                self.refuse(ReasonCode::IsLeader, text::transfer_first(member.label()));
            }
        }
        // Removing a dead or an unsafe voter is the way out of such a state.
        let is_relied_on = member.is_available() && !view.is_unsafe(&member.id);
        let mut voters = view.members.iter().filter(|member| member.votes());
        if let Some(other) = voters.find(|voter| view.is_unsafe(&voter.id))
            && is_relied_on
            && !projected_quorum::keeps_safe_majority(view, self.action)
        {
            let text = text::majority_would_be_unsafe(other.label());
            self.refuse(ReasonCode::QuorumWouldBeLost, text);
        }
        if view.quorum.voters <= 1 {
            self.refuse(ReasonCode::LastVoter, text::last_voter(member.label()));
        }
        let Some(zone) = &member.zone else { return };
        let mut others_in_zone = view
            .members
            .iter()
            .filter(|other| other.id != member.id && other.votes())
            .filter(|other| other.zone.as_ref() == Some(zone));
        let zones_matter = view.members.iter().any(|other| {
            other
                .zone
                .as_ref()
                .is_some_and(|elsewhere| elsewhere != zone)
        });
        if zones_matter && others_in_zone.next().is_none() && !self.is_repair() {
            let text = text::last_of_zone(member.label(), zone);
            self.warn(ReasonCode::LastVoterOfZone, text);
        }
    }
}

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
        // Taking the vote from an unsafe or a flapping member is a repair.
        if let Action::Demote { member } | Action::Remove { member } = self.action
            && !self.view.is_unsafe(member)
            && self
                .view
                .issue_about(IssueCode::MemberFlapping, member)
                .is_none()
        {
            self.check_weak_voters(member);
        }
        self.allow(ReasonCode::MajorityHolds, text::majority_holds(&after));
        let was = before.tolerates.unwrap_or(0);
        let is = after.tolerates.unwrap_or(0);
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
        let lost: Vec<&str> = was
            .iter()
            .copied()
            .filter(|zone| !is.contains(zone))
            .collect();
        if !lost.is_empty() {
            let text = text::zones_become_critical(&lost);
            self.warn(ReasonCode::ZoneBecomesCritical, text);
        }
        let gained: Vec<&str> = is
            .iter()
            .copied()
            .filter(|zone| !was.contains(zone))
            .collect();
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
        let names: Vec<&str> = unproven.map(|id| self.view.label_of(id)).collect();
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
            .filter(|member| member.votes() && member.maintenance.is_some());
        for member in reserved.filter(|member| gone != Some(&member.id)) {
            self.push_about(
                member.id.as_str(),
                level,
                ReasonCode::InMaintenance,
                text::counts_as_stopped(member.label()),
            );
        }
        let others = projected_quorum::non_replicating_voters(view);
        for member in others.filter(|member| gone != Some(&member.id)) {
            let text = text::not_replicating(member.label(), &why_not_replicating(view, member));
            let code = ReasonCode::MemberNotReplicating;
            self.push_about(member.id.as_str(), level, code, text);
        }
    }
}
