//! Failed and missing voters.

use std::collections::BTreeMap;

use quorate_model::{
    Class, ClusterView, Delay, Goal, MemberView, Purpose, Reshape, Role, ShapeChange, Timestamp,
};

use super::{CALM_MS, IN_SYNC_MS, Need, Needs, Voters, can_demote, is_known};
use crate::rules::planning::{plan, plan::Subject};

/// A repair waits this long for other voters that have failed at about the same time, in
/// milliseconds. They would otherwise stay until the pause after it has passed.
const GATHER_MS: u64 = 20_000;
/// Failed voters are not removed without a replacement if fewer would remain.
const FEWEST_VOTERS: usize = 3;

impl<'a> Needs<'a> {
    pub(super) fn replace(&self) -> Option<Need> {
        let changes = self.without_refused_groups(self.repairs(self.capped(IN_SYNC_MS)));
        let (changes, delay) = if changes.is_empty() {
            return self.without_repair();
        } else {
            (changes.clone(), self.wait_for_others(&changes))
        };
        let purpose = Purpose::Replace;
        let shape = Reshape { purpose, changes };
        Some(Need { shape, delay })
    }

    fn repairs(&self, in_sync_ms: u64) -> BTreeMap<String, ShapeChange> {
        let views = self.situation.views.iter().filter(|it| is_known(it));
        let changes = views.map(|it| {
            (
                it.group.clone().unwrap_or_default(),
                self.repair(it, in_sync_ms),
            )
        });
        changes
            .filter(|(_, it)| *it != ShapeChange::default())
            .collect()
    }

    /// One group that cannot be repaired must not keep the others from it.
    fn without_refused_groups(
        &self,
        all: BTreeMap<String, ShapeChange>,
    ) -> BTreeMap<String, ShapeChange> {
        let is_possible = |view: &ClusterView| {
            let (group, change) = all.get_key_value(view.group.as_ref()?)?;
            let own = (group.clone(), change.clone());
            let (purpose, changes) = (Purpose::Replace, BTreeMap::from([own.clone()]));
            let registration = self.situation.registration;
            let subject = Subject {
                view,
                registration,
                fleet: None,
                groups: &[],
            };
            let planned = plan::plan(
                &Goal::Reshape {
                    shape: Reshape { purpose, changes },
                },
                &subject,
            );
            planned.is_ok().then_some(own)
        };
        let possible: BTreeMap<_, _> = self
            .situation
            .views
            .iter()
            .filter_map(is_possible)
            .collect();
        if possible.is_empty() { all } else { possible }
    }

    /// The voters of all examined groups that take no part.
    fn absent(&self) -> impl Iterator<Item = &'a MemberView> + use<'a> {
        let views = self.situation.views.iter().filter(|it| is_known(it));
        let members = views.flat_map(|it| &it.members);
        members.filter(|it| it.role == Role::Voter && !it.participation.counts)
    }

    fn due_at(&self, voter: &MemberView) -> Option<Timestamp> {
        self.lost_at(voter, self.policy.replace_after_ms)
    }

    fn is_due(&self, voter: &MemberView) -> bool {
        self.due_at(voter).is_some_and(|at| at <= self.now)
    }

    fn repair(&self, view: &'a ClusterView, in_sync_ms: u64) -> ShapeChange {
        let mut voters = self.voters(view, in_sync_ms);
        let wanted = self.wanted_voters(view);
        let mut failed: Vec<&MemberView> = view.members.iter().collect();
        failed.retain(|it| it.role == Role::Voter && self.is_due(it));
        // A backend that demotes by removing and adding cannot add a member that is down.
        let keeps_members = can_demote(view) && !view.kind.membership_rules().removes_before_adding;
        let retire = |voters: &mut Voters<'a>, voter: &MemberView| {
            if keeps_members {
                voters.demote(voter)
            } else {
                voters.remove(voter)
            }
        };
        for is_own_zone_only in [true, false] {
            failed.retain(|voter| {
                let mut after = voters.clone();
                retire(&mut after, voter);
                let fits = |it: &MemberView| {
                    !is_own_zone_only || it.zone.is_some() && it.zone == voter.zone
                };
                if after.count() < wanted {
                    let Some(learner) = after.best_learner(fits) else {
                        return true;
                    };
                    after.promote(learner);
                }
                voters = after;
                false
            });
        }
        // Without a learner, a failed voter stays: it may return, and removing it gains nothing soon.
        for voter in &failed {
            let has_expired = self
                .removal_at(view, voter)
                .is_some_and(|at| at <= self.now);
            if has_expired && voters.count() > FEWEST_VOTERS {
                voters.remove(voter);
            }
        }
        grown(voters, wanted).change
    }

    fn wait_for_others(&self, changes: &BTreeMap<String, ShapeChange>) -> Option<Delay> {
        let due = self.absent().filter_map(|it| self.due_at(it));
        let first = due.filter(|at| *at <= self.now).min();
        let only_promotes = changes
            .values()
            .all(|it| it.demote.is_empty() && it.remove.is_empty());
        let Some(first) = first.filter(|_| !only_promotes) else {
            let calm_at = self
                .situation
                .watch
                .unchanged_since
                .plus_ms(self.capped(CALM_MS));
            // It would start the pause that the next repair then waits for.
            let failing = self.absent().filter_map(|it| self.due_at(it)).max();
            return self.settling(failing.map_or(calm_at, |at| at.max(calm_at)));
        };
        let last = first.plus_ms(GATHER_MS);
        let is_close =
            |it: &MemberView| self.due_at(it).is_none_or(|at| self.now < at && at <= last);
        let is_incomplete =
            self.absent().any(is_close) || !self.situation.views.iter().all(is_known);
        self.settling(last).filter(|_| is_incomplete)
    }

    /// What is wrong with the voters if nothing can be changed now.
    fn without_repair(&self) -> Option<Need> {
        let soon = self.repairs(0);
        if !soon.is_empty() {
            let purpose = Purpose::Replace;
            let shape = Reshape {
                purpose,
                changes: soon,
            };
            let learners: Vec<_> = shape
                .members(|it| &it.promote)
                .into_iter()
                .cloned()
                .collect();
            let until = self.in_sync_at(&learners, self.capped(IN_SYNC_MS));
            let delay = Some(Delay::Settling(until));
            return Some(Need { shape, delay });
        }
        let mut change = ShapeChange::default();
        let first = self
            .absent()
            .min_by_key(|it| (self.due_at(it).is_none(), self.due_at(it)));
        let delay = match first.map(|it| (it, self.due_at(it))) {
            Some((voter, None)) => Delay::Unconfirmed(voter.name.clone()),
            Some((_, Some(at))) if at > self.now => Delay::MayReturn(at),
            None if !self.lacks_voters() => return None,
            Some(_) | None => Delay::NoLearner,
        };
        change.demote.extend(first.map(|it| it.id.clone()));
        Some(Need::new(Purpose::Replace, change, Some(delay)))
    }

    fn lacks_voters(&self) -> bool {
        let is_short = |voters: u32| self.policy.voters.is_some_and(|wanted| voters < wanted);
        let cluster = self.situation.cluster;
        match self.situation.fleet {
            Some(fleet) => fleet
                .rows()
                .any(|it| it.class == Class::ReducedTolerance || it.voters.is_some_and(is_short)),
            None => {
                cluster.members.iter().filter(|it| it.votes()).count() < self.wanted_voters(cluster)
            }
        }
    }
}

/// Gives the missing votes to learners. An even number tolerates no more failures than the odd one
/// below it, so it is accepted only as a step that costs nothing.
fn grown(mut voters: Voters<'_>, wanted: usize) -> Voters<'_> {
    let mut accepted = voters.clone();
    while voters.count() < wanted
        && let Some(learner) = voters.best_learner(|_| true)
    {
        voters.promote(learner);
        let is_as_safe = voters.survives_any_zone() || !accepted.survives_any_zone();
        if !voters.count().is_multiple_of(2) || voters.count() > FEWEST_VOTERS && is_as_safe {
            accepted = voters.clone();
        }
    }
    accepted
}
