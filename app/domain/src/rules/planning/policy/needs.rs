//! How a cluster differs from its policy, most urgent first.

use std::collections::BTreeMap;

use quorate_model::{
    Class, ClusterView, Delay, Goal, MemberId, MemberView, Policy, Purpose, Reshape, Role,
    ShapeChange, Timestamp, Verb, capability,
};

use super::{PolicySituation, voters::Voters, watch::is_in_sync};
use crate::rules::{
    planning::{plan, plan::Subject},
    preflight,
};

/// How long a learner must be in sync before it replaces a voter, in milliseconds.
const IN_SYNC_MS: u64 = 10_000;
/// How long the cluster must be calm before missing votes are given or leadership is moved, in
/// milliseconds. Somebody may be in the middle of their work.
const CALM_MS: u64 = 30_000;
/// The shortest load that counts as sustained, in milliseconds: several readings of the metrics.
const SUSTAINED_MS: u64 = 20_000;
/// A learner is idle if a busy voter serves this many times its requests.
const IDLE_FACTOR: u64 = 10;

pub(super) struct Need {
    /// With a delay, only what is known so far.
    pub shape: Reshape,
    pub delay: Option<Delay>,
}

pub(super) struct Needs<'a> {
    situation: &'a PolicySituation<'a>,
    policy: &'a Policy,
    pending: Option<&'a Reshape>,
    now: Timestamp,
}

impl Need {
    fn new(purpose: Purpose, change: ShapeChange, delay: Option<Delay>) -> Self {
        let changes = BTreeMap::from([(String::new(), change)]);
        Self {
            shape: Reshape { purpose, changes },
            delay,
        }
    }
}

impl<'a> Needs<'a> {
    pub(super) const fn new(
        situation: &'a PolicySituation<'a>,
        pending: Option<&'a Reshape>,
        now: Timestamp,
    ) -> Self {
        Self {
            situation,
            policy: situation.policy,
            pending,
            now,
        }
    }

    pub(super) fn all(&self) -> Vec<Need> {
        let mut needs: Vec<Need> = self.replace().into_iter().collect();
        let view = self.situation.cluster;
        if view.groups.is_some() {
            return needs;
        }
        // Working voters and the leader are left alone while any voter has an issue.
        let is_whole = view
            .members
            .iter()
            .all(|member| !member.votes() || is_in_sync(view, member));
        needs.extend(self.join());
        needs.extend(is_whole.then(|| self.balance(view)).flatten());
        needs.extend(is_whole.then(|| self.lead(view)).flatten());
        needs.extend(is_whole.then(|| self.unload(view)).flatten());
        needs.extend(self.clean_up(view));
        needs
    }

    /// No wait is longer than the one for a failed voter.
    fn capped(&self, milliseconds: u64) -> u64 {
        milliseconds.min(self.policy.replace_after_ms)
    }

    fn settling(&self, until: Timestamp) -> Option<Delay> {
        (until > self.now).then_some(Delay::Settling(until))
    }

    /// When all these members will have been in sync for `milliseconds`.
    fn in_sync_at(&self, members: &[MemberId], milliseconds: u64) -> Timestamp {
        let since = |id| self.situation.watch.in_sync_since.get(id).copied();
        let latest = members.iter().map(|id| since(id).unwrap_or(self.now)).max();
        latest.unwrap_or_default().plus_ms(milliseconds)
    }

    /// With the learners that have been in sync for `milliseconds`.
    fn voters(&self, view: &'a ClusterView, milliseconds: u64) -> Voters<'a> {
        let is_ready = |member: &&MemberView| {
            member.role == Role::Learner
                && is_in_sync(view, member)
                && self.in_sync_at(std::slice::from_ref(&member.id), milliseconds) <= self.now
        };
        let group = view.group.as_deref().unwrap_or_default();
        let pending = self.pending.and_then(|shape| shape.changes.get(group));
        Voters::new(
            view,
            self.policy,
            pending,
            view.members.iter().filter(is_ready).collect(),
        )
    }

    fn wanted_voters(&self, view: &ClusterView) -> usize {
        let before_repair = || self.situation.restraint.voters_before_interruption(view);
        let wanted = self.policy.voters.or_else(before_repair);
        usize::try_from(wanted.unwrap_or(view.quorum.voters)).unwrap_or(usize::MAX)
    }

    /// When the member will have been lost for `milliseconds`; `None` unless the leader reports it now.
    fn lost_at(&self, member: &MemberView, milliseconds: u64) -> Option<Timestamp> {
        let since = self.situation.watch.lost_since.get(&member.id);
        Some(since.filter(|_| member.is_lost)?.plus_ms(milliseconds))
    }

    /// Two programs that remove members would surprise each other.
    fn removal_at(&self, view: &ClusterView, member: &MemberView) -> Option<Timestamp> {
        let after_ms = self
            .policy
            .remove_after_ms
            .filter(|_| view.removes_after_ms.is_none() && view.group.is_none());
        self.lost_at(member, after_ms?)
    }

    fn balance(&self, view: &'a ClusterView) -> Option<Need> {
        let after_ms = self.policy.replace_after_ms;
        let with_learners = |in_sync_ms| {
            let mut voters = self.voters(view, in_sync_ms);
            while voters.count() > self.wanted_voters(view) {
                voters.demote(voters.most_dispensable(|_| true)?);
            }
            if self.policy.spread {
                voters.spread();
            }
            Some(voters.change).filter(|change| !change.demote.is_empty())
        };
        let change = with_learners(after_ms).or_else(|| with_learners(0))?;
        let unchanged_at = self.situation.watch.unchanged_since.plus_ms(after_ms);
        let relied_on = [view.quorum.configs.concat(), change.promote.clone()].concat();
        let until = self.in_sync_at(&relied_on, after_ms).max(unchanged_at);
        // A removal cannot be undone, so a policy never removes a member that works.
        let impossible = (!can_demote(view)).then_some(Delay::CannotDemote);
        let delay = self.settling(until).or(impossible);
        Some(Need::new(Purpose::Balance, change, delay))
    }

    fn unload(&self, view: &'a ClusterView) -> Option<Need> {
        let (id, since) = self.situation.watch.busy.as_ref()?;
        let is_free = |id: &MemberId| !self.situation.restraint.has_swapped(id, self.now);
        if !self.policy.unload_voters || !can_demote(view) || !is_free(id) {
            return None;
        }
        let before = self.voters(view, self.policy.replace_after_ms);
        let busy = before.most_dispensable(|voter| voter.id == *id)?;
        let swapped = |learner: &MemberView| {
            let mut after = before.clone();
            after.demote(busy);
            after.promote(view.member(&learner.id)?);
            let keeps_leader_zone =
                after.has_voter_in_leader_zone() || !before.has_voter_in_leader_zone();
            let is_known = learner.zone.is_some() || busy.zone.is_none();
            (is_known && keeps_leader_zone && after.concentration() <= before.concentration())
                .then_some(after)
        };
        let is_idle = |member: &MemberView| {
            member
                .requests_per_second
                .is_some_and(|rate| Some(rate.saturating_mul(IDLE_FACTOR)) <= busy.reads_per_second)
        };
        let learner = before.best_learner(|learner| {
            is_idle(learner) && is_free(&learner.id) && swapped(learner).is_some()
        })?;
        let until = since.plus_ms(self.policy.replace_after_ms.max(SUSTAINED_MS));
        Some(Need::new(
            Purpose::Unload,
            swapped(learner)?.change,
            self.settling(until),
        ))
    }

    fn lead(&self, view: &'a ClusterView) -> Option<Need> {
        let zones = &self.policy.leader_zones;
        let is_preferred = |member: &&MemberView| {
            member
                .zone
                .as_ref()
                .is_some_and(|zone| zones.contains(zone))
        };
        let leader = view.member(view.leader.member.as_ref()?)?;
        if zones.is_empty() || is_preferred(&leader) {
            return None;
        }
        let calm_ms = self.capped(CALM_MS);
        let voters = view
            .members
            .iter()
            .filter(|member| member.role == Role::Voter);
        let ready_at =
            |member: &MemberView| self.in_sync_at(std::slice::from_ref(&member.id), calm_ms);
        let has_led_at = view.leader.since.unwrap_or_default().plus_ms(calm_ms);
        let delay = match voters.filter(is_preferred).map(ready_at).min() {
            Some(ready_at) => self.settling(ready_at.max(has_led_at)),
            None => Some(Delay::NoVoterInZone),
        };
        let change = ShapeChange {
            leader_zones: zones.clone(),
            ..ShapeChange::default()
        };
        Some(Need::new(Purpose::Lead, change, delay))
    }

    fn clean_up(&self, view: &ClusterView) -> Option<Need> {
        let learners = view.members.iter().filter(|member| !member.votes());
        let lost: Vec<_> = learners
            .filter_map(|learner| Some((self.removal_at(view, learner)?, &learner.id)))
            .collect();
        let (first, _) = *lost.iter().min()?;
        let due = lost.iter().filter(|(at, _)| *at <= first.max(self.now));
        let change = ShapeChange {
            remove: due.map(|(_, id)| (*id).clone()).collect(),
            ..ShapeChange::default()
        };
        let delay = (first > self.now).then_some(Delay::MayReturn(first));
        Some(Need::new(Purpose::CleanUp, change, delay))
    }

    /// One need for each node.
    fn join(&self) -> Vec<Need> {
        let view = self.situation.cluster;
        let nodes = self.situation.new_nodes.iter();
        let is_enabled =
            self.policy.join_discovered && view.kind.membership_rules().join.adds_running_nodes();
        let mut nodes: Vec<_> = nodes.filter(|_| is_enabled).collect();
        nodes.retain(|node| {
            !view
                .members
                .iter()
                .any(|member| member.is_at(&node.address))
        });
        let need = |node: &super::NewNode| {
            let change = ShapeChange {
                join: vec![node.address.clone()],
                ..ShapeChange::default()
            };
            Need::new(Purpose::Join, change, None)
        };
        nodes.into_iter().map(need).collect()
    }
}

fn can_demote(view: &ClusterView) -> bool {
    capability::of(&view.capabilities, Verb::Demote).is_some_and(|capability| capability.supported)
}

fn is_known(view: &ClusterView) -> bool {
    preflight::check_state(view).is_empty()
}

/// A repair waits this long for other voters that have failed at about the same time, in
/// milliseconds. They would otherwise stay until the pause after it has passed.
const GATHER_MS: u64 = 20_000;
/// Failed voters are not removed without a replacement if fewer would remain.
const FEWEST_VOTERS: usize = 3;

impl<'a> Needs<'a> {
    fn replace(&self) -> Option<Need> {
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
        let views = self.situation.views.iter().filter(|view| is_known(view));
        let changes = views.map(|view| {
            (
                view.group.clone().unwrap_or_default(),
                self.repair(view, in_sync_ms),
            )
        });
        changes
            .filter(|(_, change)| *change != ShapeChange::default())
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
            let purpose = Purpose::Replace;
            let changes = BTreeMap::from([own.clone()]);
            let registration = self.situation.registration;
            let subject = Subject {
                view,
                registration,
                group_table: None,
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
        let views = self.situation.views.iter().filter(|view| is_known(view));
        let members = views.flat_map(|view| &view.members);
        members.filter(|member| member.role == Role::Voter && !member.participation.counts)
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
        failed.retain(|member| member.role == Role::Voter && self.is_due(member));
        // A backend that demotes by removing and adding cannot add a member that is down.
        let keeps_members = can_demote(view) && !view.kind.removes_before_adding();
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
                let fits = |learner: &MemberView| {
                    !is_own_zone_only || learner.zone.is_some() && learner.zone == voter.zone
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
        let due = self.absent().filter_map(|member| self.due_at(member));
        let first = due.filter(|at| *at <= self.now).min();
        let only_promotes = changes
            .values()
            .all(|change| change.demote.is_empty() && change.remove.is_empty());
        let Some(first) = first.filter(|_| !only_promotes) else {
            let calm_at = self
                .situation
                .watch
                .unchanged_since
                .plus_ms(self.capped(CALM_MS));
            // It would start the pause that the next repair then waits for.
            let failing = self.absent().filter_map(|member| self.due_at(member)).max();
            return self.settling(failing.map_or(calm_at, |at| at.max(calm_at)));
        };
        let last = first.plus_ms(GATHER_MS);
        let is_close = |member: &MemberView| {
            self.due_at(member)
                .is_none_or(|at| self.now < at && at <= last)
        };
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
                .members(|change| &change.promote)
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
            .min_by_key(|member| (self.due_at(member).is_none(), self.due_at(member)));
        let delay = match first.map(|member| (member, self.due_at(member))) {
            Some((voter, None)) => Delay::Unconfirmed(voter.label().to_owned()),
            Some((_, Some(at))) if at > self.now => Delay::MayReturn(at),
            None if !self.lacks_voters() => return None,
            Some(_) | None => Delay::NoLearner,
        };
        change.demote.extend(first.map(|member| member.id.clone()));
        Some(Need::new(Purpose::Replace, change, Some(delay)))
    }

    fn lacks_voters(&self) -> bool {
        let is_short = |voters: u32| self.policy.voters.is_some_and(|wanted| voters < wanted);
        let cluster = self.situation.cluster;
        match self.situation.group_table {
            Some(group_table) => group_table.rows().any(|row| {
                row.class == Class::ReducedTolerance || row.voters.is_some_and(is_short)
            }),
            None => {
                cluster
                    .members
                    .iter()
                    .filter(|member| member.votes())
                    .count()
                    < self.wanted_voters(cluster)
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
