//! Chooses who gets a vote and who loses one.

use std::cmp::Reverse;

use quorate_model::{Action, ClusterView, Level, MemberId, MemberView, Policy, Role, ShapeChange};

use crate::rules::{observe::quorum::majority, preflight};

/// The voters of a cluster while a change is put together.
#[derive(Clone)]
pub(super) struct Voters<'a> {
    view: &'a ClusterView,
    policy: &'a Policy,
    /// What the open proposal changes. It stays the best choice while only the load differs.
    pending: Option<&'a ShapeChange>,
    voters: Vec<&'a MemberView>,
    learners: Vec<&'a MemberView>,
    pub change: ShapeChange,
}

impl<'a> Voters<'a> {
    /// `learners`: those that may get a vote.
    pub(super) fn new(
        view: &'a ClusterView,
        policy: &'a Policy,
        pending: Option<&'a ShapeChange>,
        learners: Vec<&'a MemberView>,
    ) -> Self {
        Self {
            view,
            policy,
            pending,
            voters: view
                .members
                .iter()
                .filter(|member| member.votes())
                .collect(),
            learners,
            change: ShapeChange::default(),
        }
    }

    pub(super) fn count(&self) -> usize {
        self.voters.len()
    }

    /// Members without a zone count as one zone.
    fn in_zone_of(&self, member: &MemberView) -> usize {
        self.voters
            .iter()
            .filter(|voter| voter.zone == member.zone)
            .count()
    }

    /// The number of voters in each zone, highest first. Of two with the same sum, the smaller is safer.
    pub(super) fn concentration(&self) -> Vec<usize> {
        let mut counts: Vec<usize> = self
            .voters
            .iter()
            .map(|voter| self.in_zone_of(voter))
            .collect();
        counts.sort_by_key(|count| Reverse(*count));
        counts
    }

    pub(super) fn survives_any_zone(&self) -> bool {
        let fullest = self.concentration().first().copied().unwrap_or(0);
        let number = |count: usize| u32::try_from(count).unwrap_or(u32::MAX);
        number(self.count() - fullest) >= majority(number(self.count()))
    }

    pub(super) fn has_voter_in_leader_zone(&self) -> bool {
        self.voters
            .iter()
            .any(|voter| self.is_in_leader_zone(voter))
    }

    fn is_in_leader_zone(&self, member: &MemberView) -> bool {
        member
            .zone
            .as_ref()
            .is_some_and(|zone| self.policy.leader_zones.contains(zone))
    }

    fn is_pending(&self, id: &MemberId) -> bool {
        self.pending
            .is_some_and(|change| change.promote.contains(id) || change.demote.contains(id))
    }

    /// Of those that `fits`: one in the zone with the fewest voters, then the least loaded.
    pub(super) fn best_learner(
        &self,
        fits: impl Fn(&MemberView) -> bool,
    ) -> Option<&'a MemberView> {
        let is_refused = |learner: &MemberView| {
            let member = learner.id.clone();
            preflight::worst(&preflight::check(self.view, &Action::Promote { member }))
                == Level::Refuse
        };
        let fitting = self
            .learners
            .iter()
            .copied()
            .filter(|learner| fits(learner));
        fitting.min_by_key(|learner| {
            (
                !self.is_pending(&learner.id),
                is_refused(learner),
                self.in_zone_of(learner),
                !self.is_in_leader_zone(learner),
                learner.requests_per_second.unwrap_or(0),
            )
        })
    }

    /// Of those that `fits`: one in the zone with the most voters, then the busiest. Never the leader.
    pub(super) fn most_dispensable(
        &self,
        fits: impl Fn(&MemberView) -> bool,
    ) -> Option<&'a MemberView> {
        let may_leave =
            |voter: &&MemberView| voter.role == Role::Voter && !self.view.is_led_by(&voter.id);
        let fitting = self
            .voters
            .iter()
            .copied()
            .filter(may_leave)
            .filter(|voter| fits(voter));
        fitting.max_by_key(|voter| {
            (
                self.in_zone_of(voter),
                self.is_pending(&voter.id),
                !self.is_in_leader_zone(voter),
                voter.requests_per_second.unwrap_or(0),
            )
        })
    }

    pub(super) fn promote(&mut self, learner: &'a MemberView) {
        self.learners.retain(|other| other.id != learner.id);
        self.voters.push(learner);
        self.change.promote.push(learner.id.clone());
    }

    pub(super) fn demote(&mut self, voter: &MemberView) {
        self.voters.retain(|other| other.id != voter.id);
        self.change.demote.push(voter.id.clone());
    }

    pub(super) fn remove(&mut self, voter: &MemberView) {
        self.voters.retain(|other| other.id != voter.id);
        self.change.remove.push(voter.id.clone());
    }

    /// Moves votes from the fullest zone to the emptiest, while that makes them more even.
    pub(super) fn spread(&mut self) {
        let has_zone = |member: &MemberView| member.zone.is_some();
        while let Some(voter) = self.most_dispensable(has_zone)
            && let Some(learner) = self.best_learner(|learner| {
                has_zone(learner) && self.in_zone_of(learner) + 1 < self.in_zone_of(voter)
            })
        {
            self.demote(voter);
            self.promote(learner);
        }
    }
}
