//! The preconditions of every action: permission to change, a recent poll, an agreed leader, a
//! working majority, and no other running change.

use super::{Checks, ReasonCode};
use crate::rules::observe::leader::CLAIM_HOLDS_MS;
use crate::text;
use crate::types::{Action, FindingCode, LeaderStatus, capability};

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
        self.check_capability();
        self.check_leader();
        if self.action.is_exclusive() {
            self.check_other_changes();
        }
        true
    }

    /// Sends nothing, so it needs no leader, and a read-only cluster allows it.
    pub(super) fn accept_cluster(&mut self) {
        let view = self.view;
        let Some(replaced) = view.finding(FindingCode::ClusterReplaced) else {
            return self.refuse(ReasonCode::NotReplaced, text::not_replaced());
        };
        if let Some(age) = view.age_ms.filter(|age| *age > CLAIM_HOLDS_MS) {
            self.refuse(ReasonCode::PollTooOld, text::poll_too_old(age));
        }
        if view.running_change.is_some() {
            self.refuse(ReasonCode::ChangeRunning, text::change_running());
        }
        let text = text::accepting_new_cluster(view.name.as_str(), &replaced.text);
        self.warn(ReasonCode::OtherCluster, text);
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

    fn check_leader(&mut self) {
        let view = self.view;
        if view.leader.status != LeaderStatus::Agreed {
            match view.age_ms.filter(|age| *age > CLAIM_HOLDS_MS) {
                Some(age) => self.refuse(ReasonCode::PollTooOld, text::poll_too_old(age)),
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
        if view.running_change.is_some() {
            self.refuse(ReasonCode::ChangeRunning, text::change_running());
        }
        if view.quorum.is_joint() {
            self.refuse(ReasonCode::JointConfiguration, text::change_while_joint());
        }
        self.check_membership_views();
        if let Some(unhealthy) = view.finding(FindingCode::BackendUnhealthy) {
            let text = text::of_backend(view.kind).unhealthy_warning(&unhealthy.text);
            self.warn(ReasonCode::BackendUnhealthy, text);
        }
    }

    /// If a voter has a different membership, a change of voters is a guess, unless that voter is
    /// the one to remove. Other differences only cause a warning.
    fn check_membership_views(&mut self) {
        let view = self.view;
        let target = self.action.member();
        let differing = view
            .findings
            .iter()
            .filter(|finding| finding.code == FindingCode::ViewsDiffer)
            .filter_map(|finding| view.member(finding.member.as_ref()?));
        let (mut blocking, mut minor) = (Vec::new(), Vec::new());
        for member in differing {
            let is_blocking = member.votes() && target != Some(&member.id);
            if is_blocking {
                &mut blocking
            } else {
                &mut minor
            }
            .push(member.name.as_str());
        }
        if !blocking.is_empty() {
            self.refuse(
                ReasonCode::ViewsDiffer,
                text::change_while_views_differ(&blocking),
            );
        }
        if !minor.is_empty() {
            self.warn(
                ReasonCode::ViewsDiffer,
                text::change_while_views_differ(&minor),
            );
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
