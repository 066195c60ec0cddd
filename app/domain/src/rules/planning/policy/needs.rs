//! How a cluster differs from its policy, most urgent first.

use std::collections::BTreeMap;

use quorate_model::{
    ClusterView, Delay, MemberId, MemberView, Policy, Purpose, Reshape, Role, ShapeChange,
    Timestamp, Verb, capability,
};

use super::{Situation, voters::Voters, watch::is_in_sync};
use crate::rules::preflight;

mod replace;

/// How long a learner must be in sync before it replaces a voter, in milliseconds.
const IN_SYNC_MS: u64 = 10_000;
/// How long the cluster must be calm before missing votes are given or leadership is moved, in
/// milliseconds. Somebody may be in the middle of a job.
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
    situation: &'a Situation<'a>,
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
        situation: &'a Situation<'a>,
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
        // Working voters and the leader are left alone while any voter has a problem.
        let is_whole = view
            .members
            .iter()
            .all(|it| !it.votes() || is_in_sync(view, it));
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
        let is_ready = |it: &&MemberView| {
            it.role == Role::Learner
                && is_in_sync(view, it)
                && self.in_sync_at(std::slice::from_ref(&it.id), milliseconds) <= self.now
        };
        let group = view.group.as_deref().unwrap_or_default();
        let pending = self.pending.and_then(|it| it.changes.get(group));
        Voters::new(
            (view, self.policy),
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
            Some(voters.change).filter(|it| !it.demote.is_empty())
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
        let busy = before.most_dispensable(|it| it.id == *id)?;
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
        let is_idle = |it: &MemberView| {
            it.requests_per_second
                .is_some_and(|it| Some(it.saturating_mul(IDLE_FACTOR)) <= busy.reads_per_second)
        };
        let learner =
            before.best_learner(|it| is_idle(it) && is_free(&it.id) && swapped(it).is_some())?;
        let until = since.plus_ms(self.policy.replace_after_ms.max(SUSTAINED_MS));
        Some(Need::new(
            Purpose::Unload,
            swapped(learner)?.change,
            self.settling(until),
        ))
    }

    fn lead(&self, view: &'a ClusterView) -> Option<Need> {
        let zones = &self.policy.leader_zones;
        let is_preferred = |it: &&MemberView| it.zone.iter().any(|zone| zones.contains(zone));
        let leader = view.member(view.leader.member.as_ref()?)?;
        if zones.is_empty() || is_preferred(&leader) {
            return None;
        }
        let calm_ms = self.capped(CALM_MS);
        let voters = view.members.iter().filter(|it| it.role == Role::Voter);
        let ready_at = |it: &MemberView| self.in_sync_at(std::slice::from_ref(&it.id), calm_ms);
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
        let learners = view.members.iter().filter(|it| !it.votes());
        let lost: Vec<_> = learners
            .filter_map(|it| Some((self.removal_at(view, it)?, &it.id)))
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
            self.policy.join_discovered && view.kind.membership_rules().adds_running_nodes();
        let mut nodes: Vec<_> = nodes.filter(|_| is_enabled).collect();
        nodes.retain(|node| !view.members.iter().any(|it| it.is_at(&node.address)));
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
    capability::of(&view.capabilities, Verb::Demote).is_some_and(|it| it.supported)
}

fn is_known(view: &ClusterView) -> bool {
    preflight::check_state(view).is_empty()
}
