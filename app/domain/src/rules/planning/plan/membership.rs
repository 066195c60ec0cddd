//! One planner for replacing, resizing and evacuating: some members leave, and some join.
//!
//! Members that the cluster cannot rely on leave first: they only raise the majority, and some backends
//! accept no new member before. After that, each new voter joins before an old one leaves, unless it
//! needs that one's machine.

use std::{cmp::Reverse, net::IpAddr};

use quorate_model::{
    Action, Check, ClusterView, Goal, JoinMethod, Learners, Level, MachineAction, MachineTask,
    MemberId, MemberState, MemberView, PeerAddress, ReasonCode, Release, Role, Task,
};

use super::{
    draft::{Draft, Planned, Who},
    invalid,
    machines::full_address,
    refusal, tasks,
};
use crate::{
    rules::{
        observe::zones,
        planning::{change::is_new_node_at, project::Edit},
    },
    text,
};

enum Joiner {
    Learner(MemberId),
    /// It has joined, and has its vote already.
    Voter(MemberId),
    New {
        address: String,
        name: Option<String>,
    },
}

impl Draft<'_> {
    pub(super) fn change_members(&mut self, goal: &Goal) -> Planned {
        let view = self.origin;
        let (leaving, joining) = self.members_for(goal)?;
        let promotes = match (goal, leaving.first()) {
            (Goal::Replace { .. }, Some(old)) => {
                old.votes() || view.kind.membership_rules().join.skips_learner()
            }
            _ => true,
        };
        // The steps wait for a promotion that autopilot has begun.
        for member in &mut self.view.members {
            let is_joining = joining
                .iter()
                .any(|joiner| matches!(joiner, Joiner::Learner(id) if *id == member.id));
            member
                .wanted_role
                .take_if(|role| is_joining && promotes && *role == Role::Voter);
        }
        let is_relied_on = |member: &&MemberView| member.votes() && is_reliable(view, member);
        let (mut later, mut first): (Vec<_>, Vec<_>) =
            leaving.iter().copied().partition(is_relied_on);
        first.sort_by_key(|member| (member.takes_part(), view.is_led_by(&member.id)));
        for member in first {
            self.remove(&member.id)?;
        }
        // From the end: the leader leaves last.
        later.sort_by_key(|member| !view.is_led_by(&member.id));
        let mut turns = Vec::new();
        for joiner in joining {
            let in_place = match &joiner {
                Joiner::New { address, .. } => self.predecessor(address),
                Joiner::Learner(_) | Joiner::Voter(_) => None,
            };
            let in_place = in_place.filter(|old| later.contains(old));
            later.retain(|old| Some(*old) != in_place);
            turns.push((joiner, in_place));
        }
        for (joiner, in_place) in turns {
            if let Some(old) = in_place {
                self.remove(&old.id)?;
                if let Some(removal) = self.steps.last_mut() {
                    removal.detail = text::leaves_first();
                }
                self.join(joiner, promotes)?;
            } else {
                self.join(joiner, promotes)?;
                later.pop().map_or(Ok(()), |old| self.remove(&old.id))?;
            }
        }
        while let Some(old) = later.pop() {
            self.remove(&old.id)?;
        }
        match self.registration.stateful_set() {
            Some(set) => self.scale_down(set, &leaving),
            None => leaving.iter().for_each(|member| self.keep_off(member)),
        }
        self.check_machines_first();
        self.warn_of_result();
        Ok(())
    }

    pub(super) fn warn_of_result(&mut self) {
        let before = &self.origin.quorum;
        let after = &self.view.quorum;
        let was = before.tolerates.unwrap_or(0);
        let is = after.tolerates.unwrap_or(0);
        let mut warn = |code, text| self.warnings.push(Check::new(Level::Warn, code, text));
        if is < was {
            warn(ReasonCode::ToleranceFalls, text::tolerance_falls(was, is));
        }
        if after.voters.is_multiple_of(2) {
            warn(ReasonCode::EvenVoters, text::even_number());
        }
        // A zone that the plan leaves cannot be lost any more.
        let remaining = zones::zones(&self.view);
        let mut lost = zones::survived(self.origin, &before.configs);
        lost.retain(|name| {
            let mut critical = remaining.iter().filter(|zone| !zone.survives_loss);
            critical.any(|zone| zone.name == *name)
        });
        if !lost.is_empty() {
            let text = text::zones_become_critical(&lost);
            warn(ReasonCode::ZoneBecomesCritical, text);
        }
    }

    fn remove(&mut self, id: &MemberId) -> Planned {
        self.move_leadership(id)?;
        self.require(&Action::Remove { member: id.clone() })?;
        self.push(Task::Remove, &self.who(id), None);
        self.apply(&Edit::Remove(id));
        Ok(())
    }

    fn join(&mut self, joiner: Joiner, promotes: bool) -> Planned {
        let rules = self.view.kind.membership_rules();
        let (who, id) = match joiner {
            Joiner::New { address, name } => {
                let first = self.steps.len();
                let name = name.or_else(|| self.inherited_name(&address));
                let (who, id) = self.add(address, name)?;
                self.require_emptying(first, &who.address);
                self.warn_of_host_name(&who.address);
                if !promotes && rules.learners.has_autopilot() {
                    self.warn_of_promotion(first, &who.name);
                }
                (who, id)
            }
            Joiner::Voter(id) => {
                self.push(Task::AwaitSync { as_voter: true }, &self.who(&id), None);
                return Ok(());
            }
            Joiner::Learner(id) => {
                let who = self.who(&id);
                let state = self.view.member(&id).map(|member| member.state);
                if rules.join == JoinMethod::AddThenStart && state == Some(MemberState::NotStarted)
                {
                    let address = who.address.clone();
                    self.push(Task::StartMember { address }, &who, None);
                    self.assign(self.join_task(&who.address, None));
                }
                self.apply(&Edit::Return(&id, None));
                (who, id)
            }
        };
        let as_voter = promotes && rules.join.skips_learner();
        self.push(Task::AwaitSync { as_voter }, &who, None);
        if promotes && !as_voter {
            self.require(&Action::Promote { member: id.clone() })?;
            self.push(Task::Promote, &who, None);
        }
        if promotes {
            self.apply(&Edit::Promote(&id));
        }
        Ok(())
    }

    /// On the machine of a member that leaves, an open port does not complete the step at position `first`.
    /// Whether a sealed node has data shows only where Quorate requests the join.
    fn require_emptying(&mut self, first: usize, address: &str) {
        let view = self.origin;
        let old = self.predecessor(address);
        if let (Some(old), Some(start)) = (old, self.steps.get_mut(first))
            && matches!(start.task, Task::StartNode { .. })
            && !tasks::is_built_in(self.registration)
            && (old.answering || view.kind.membership_rules().join.skips_learner())
        {
            start.needs_confirmation = true;
            start.detail = text::machine_is_reused(old.label());
        }
    }

    /// A node that joins by itself is recognized only by the addresses that it announces.
    fn warn_of_host_name(&mut self, address: &str) {
        let is_ip = |address: &str| {
            PeerAddress::host_of(address)
                .trim_matches(['[', ']'])
                .parse::<IpAddr>()
                .is_ok()
        };
        let has_only_ips = |member: &MemberView| {
            is_ip(&member.address) && member.api_address.as_deref().is_none_or(is_ip)
        };
        if self.origin.kind.membership_rules().join.may_need_unseal()
            && !is_ip(address)
            && self.origin.members.iter().all(has_only_ips)
        {
            let text = text::name_is_not_announced(address);
            self.warnings
                .push(Check::new(Level::Warn, ReasonCode::EvidenceMissing, text));
        }
    }

    /// Only its own configuration keeps a node that joins by itself from getting a vote.
    fn warn_of_promotion(&mut self, first: usize, name: &str) {
        let text = text::must_join_as_learner(name);
        if let Some(start) = self.steps.get_mut(first) {
            start.detail = format!("{text} {}", start.detail);
        }
        self.warnings
            .push(Check::new(Level::Warn, ReasonCode::EvidenceMissing, text));
    }

    /// Returns the member, and the ID that stands for it in the draft.
    pub(super) fn add(
        &mut self,
        address: String,
        name: Option<String>,
    ) -> Planned<(Who, MemberId)> {
        let rules = self.view.kind.membership_rules();
        if let Some(taken) = name.as_ref().filter(|name| {
            self.view
                .members
                .iter()
                .any(|member| member.name == **name || member.id.as_str() == *name)
        }) {
            return Err(refusal(
                ReasonCode::AlreadyMember,
                text::already_member(taken),
            ));
        }
        let id = name
            .as_deref()
            .filter(|_| rules.ids.can_be_requested())
            .map(MemberId::from);
        let action = Action::AddLearner {
            address: address.clone(),
            member: id.clone(),
        };
        let quorum = self.view.quorum.clone();
        // For a single change it is a warning. A plan would fail after it has removed a voter.
        let learner = self.view.members.iter().find(|member| !member.votes());
        if let Some(learner) = learner.filter(|_| rules.learners == Learners::OneAtATime) {
            return Err(refusal(
                ReasonCode::LearnerLimit,
                text::learner_in_the_way(self.view.backend(), learner.label()),
            ));
        }
        self.accept(super::executor::check_change(&self.view, &action), &quorum)?;
        let mut members = self.view.members.iter();
        if tasks::is_built_in(self.registration)
            && let Some(other) = members.find(|member| self.needs_place_of(member, &address))
        {
            return Err(invalid(text::machine_is_taken(&address, other.label())));
        }
        let join = self.join_task(&address, name.as_deref());
        let who = Who {
            name: name.unwrap_or_else(|| address.clone()),
            id,
            address: address.clone(),
        };
        let start_node = Task::StartNode {
            address: address.clone(),
        };
        let add = Task::AddLearner {
            address: address.clone(),
        };
        let tasks = match rules.join {
            JoinMethod::AddThenStart => [add, Task::StartMember { address }],
            JoinMethod::JoinAsVoter => [start_node, Task::Join { address }],
            JoinMethod::AddByRaftAddress
            | JoinMethod::AddByApiAddress
            | JoinMethod::AddThenUnseal => [start_node, add],
        };
        for task in tasks {
            let action = match task {
                Task::AddLearner { .. } => None,
                Task::Join { .. } => Some(MachineAction::RequestJoin {
                    leader: tasks::leader_address(self.origin).unwrap_or_default(),
                }),
                _ => Some(join.action.clone()),
            };
            self.push(task, &who, None);
            if let Some(action) = action {
                self.assign(MachineTask {
                    action,
                    ..join.clone()
                });
            }
        }
        let id = who
            .id
            .clone()
            .unwrap_or_else(|| MemberId::from(who.name.as_str()));
        self.apply(&Edit::Add {
            id: &id,
            address: &who.address,
        });
        if let Some(added) = self.view.members.iter_mut().find(|member| member.id == id) {
            let names = [id.as_str()];
            let addresses = [who.address.as_str()];
            let zone = self.registration.zone_of(&names, &addresses);
            added.zone = zone.map(str::to_owned);
            // The next new member lists it by this name.
            if rules.join == JoinMethod::AddThenStart {
                added.name = join.member.name;
            } else if let Some(pod) = self
                .registration
                .stateful_set()
                .and_then(|set| set.pod_of(&who.address))
            {
                added.name = pod;
            }
        }
        Ok((who, id))
    }
}

impl<'a> Draft<'a> {
    fn members_for(&self, goal: &Goal) -> Planned<(Vec<&'a MemberView>, Vec<Joiner>)> {
        let view = self.origin;
        match goal {
            Goal::Replace { member, with } => {
                let old = one_member(view, member)?;
                let joining = joiners(view, with, &[old], 1)?;
                match joining.as_slice() {
                    // Of three voters, none is a spare one.
                    [Joiner::Voter(id)] if view.quorum.voters <= 3 || !old.votes() => Err(invalid(
                        text::replacement_is_no_spare(view.label_of(id), old.label()),
                    )),
                    [_] => Ok((vec![old], joining)),
                    _ => Err(invalid(text::new_members_needed(1, joining.len()))),
                }
            }
            Goal::Evacuate { zone, with } => {
                let members = view.members.iter();
                let leaving: Vec<_> = members
                    .filter(|member| member.zone.as_ref() == Some(zone))
                    .collect();
                if leaving.is_empty() {
                    return Err(invalid(text::zone_is_empty(zone)));
                }
                let voters = leaving.iter().filter(|member| member.votes()).count();
                let joining = joiners(view, with, &leaving, voters)?;
                Ok((leaving, joining))
            }
            Goal::Resize { voters: 0, .. } => Err(invalid(text::no_voter_left())),
            Goal::Resize {
                voters,
                with,
                remove,
            } => resize(
                view,
                usize::try_from(*voters).unwrap_or(usize::MAX),
                with,
                remove,
            ),
            Goal::Restart { .. }
            | Goal::Defragment
            | Goal::Recover { .. }
            | Goal::Reshape { .. } => Ok((Vec::new(), Vec::new())),
        }
    }
}

pub(super) fn one_member<'a>(view: &'a ClusterView, name: &str) -> Planned<&'a MemberView> {
    match view.members_matching(name).as_slice() {
        [member] => Ok(member),
        others => Err(invalid(text::not_one_member(name, others.len()))),
    }
}

/// The members that leave and join so that `size` voters remain. Voters in `with` stay.
fn resize<'a>(
    view: &'a ClusterView,
    size: usize,
    with: &[String],
    remove: &[String],
) -> Planned<(Vec<&'a MemberView>, Vec<Joiner>)> {
    let mut leaving = Vec::new();
    for name in remove {
        let member = one_member(view, name)?;
        if leaving.contains(&member) {
            return Err(invalid(text::named_twice(name)));
        }
        leaving.push(member);
    }
    let mut staying: Vec<&MemberView> = view.members.iter().collect();
    staying.retain(|member| member.votes() && !leaving.contains(member));
    let needed = size.saturating_sub(staying.len());
    let mut joining = Vec::new();
    let mut kept = Vec::new();
    for joiner in joiners(view, with, &leaving, needed)? {
        match joiner {
            Joiner::Voter(id) => kept.push(id),
            other => joining.push(other),
        }
    }
    if joining.len() != needed || kept.len() > size {
        return Err(invalid(text::new_members_needed(needed, joining.len())));
    }
    leaving.extend(surplus(view, staying, &kept, size));
    Ok((leaving, joining))
}

fn is_reliable(view: &ClusterView, member: &MemberView) -> bool {
    member.is_available() && !view.is_unsafe(&member.id)
}

/// The members that `with` names, learners first because a backend may have only one place for them.
/// Without `with`, up to `wanted` learners that are in sync.
fn joiners(
    view: &ClusterView,
    with: &[String],
    leaving: &[&MemberView],
    wanted: usize,
) -> Planned<Vec<Joiner>> {
    let stays = |member: &&MemberView| leaving.iter().all(|other| other.id != member.id);
    if with.is_empty() {
        let learners = view
            .members
            .iter()
            .filter(stays)
            .filter(|member| !member.votes());
        let ready = learners
            .filter(|learner| learner.state == MemberState::InStep && is_reliable(view, learner));
        return Ok(ready
            .take(wanted)
            .map(|learner| Joiner::Learner(learner.id.clone()))
            .collect());
    }
    let mut joining = Vec::new();
    let mut seen = Vec::new();
    for entry in with {
        let (name, address) = match entry.split_once('=') {
            Some(("", _)) => return Err(invalid(text::no_learner_or_address(entry))),
            Some((name, address)) => (Some(name.to_owned()), address),
            None => (None, entry.as_str()),
        };
        let named = one_member(view, entry).ok().filter(stays);
        let address = match named {
            Some(member) => member.address.clone(),
            None => full_address(view, leaving, address)
                .ok_or_else(|| invalid(text::no_learner_or_address(entry)))?,
        };
        let mut staying = view.members.iter().filter(stays);
        let known = named.or_else(|| staying.find(|member| is_new_node_at(view, member, &address)));
        let key = known.map_or_else(|| address.clone(), |member| member.id.to_string());
        if seen.contains(&key) {
            return Err(invalid(text::named_twice(entry)));
        }
        seen.push(key);
        joining.push(match known {
            Some(voter) if voter.votes() && !voter.takes_part() => {
                return Err(refusal(
                    ReasonCode::MemberNotSeen,
                    text::not_taking_part(voter),
                ));
            }
            Some(voter) if voter.votes() => Joiner::Voter(voter.id.clone()),
            Some(learner) => Joiner::Learner(learner.id.clone()),
            None => Joiner::New { address, name },
        });
    }
    joining.sort_by_key(|joiner| matches!(joiner, Joiner::New { .. }));
    Ok(joining)
}

/// The voters that leave so that `size` remain: broken ones, then those with the oldest version, then
/// those of the fullest zone.
fn surplus<'a>(
    view: &ClusterView,
    mut staying: Vec<&'a MemberView>,
    kept: &[MemberId],
    size: usize,
) -> Vec<&'a MemberView> {
    let release = |member: &MemberView| member.version.as_deref().and_then(Release::parse);
    let newest = view.members.iter().filter_map(release).max();
    let mut leaving = Vec::new();
    while staying.len() > size {
        let zones: Vec<_> = staying.iter().map(|member| member.zone.clone()).collect();
        staying.sort_by_key(|member| {
            let in_zone = zones.iter().filter(|zone| **zone == member.zone).count();
            (
                !kept.contains(&member.id),
                Reverse(is_reliable(view, member)),
                Reverse(release(member).or_else(|| newest.clone())),
                in_zone,
                !view.is_led_by(&member.id),
            )
        });
        leaving.extend(staying.pop());
    }
    leaving
}
