//! Follows the history of a cluster: data that went back, forced recoveries, and sides that take
//! writes separately.

use std::collections::BTreeSet;

use quorate_model::{
    ForcedRecovery, Leader, LeadingNode, LogPosition, MachineAction, Member, MemberId, Membership,
    Note, Observation, PlanStep, Rollback, SelfReport, Split, Task, Timestamp,
};

use crate::{
    rules::observe::{leader::active_report, quorum::majority},
    state::{KeptOff, Lineage},
};

/// A new leader may report old figures for this long, in milliseconds.
const FIGURES_SETTLE_MS: u64 = 3_000;

/// How long the addresses of former voters are polled, in milliseconds.
const FORMER_VOTERS_POLLED_MS: u64 = 7 * 24 * 3_600_000;

/// The limit of [`Lineage::retired`].
const MOST_RETIRED: usize = 16;

impl Lineage {
    /// The history after an administrator has accepted the cluster as it is. Nodes that were left behind
    /// stay dangerous, unless the cluster `has_new_id`.
    #[must_use]
    pub fn accepted(self, has_new_id: bool) -> Self {
        let mut next = Self::default();
        if !has_new_id {
            (next.abandoned, next.earlier_ids) = (self.abandoned, self.earlier_ids);
            (next.retired, next.kept_off) = (self.retired, self.kept_off);
            match self.recovery {
                Some(recovery) if recovery.is_reversed => {
                    next.abandoned
                        .extend(self.voters.into_iter().map(|voter| voter.id));
                }
                recovery => next.recovery = recovery,
            }
        }
        next
    }

    /// The history after a recovery, which has left out the `retired` members and has resulted in the
    /// cluster `id`. Repeating it changes nothing.
    #[must_use]
    pub fn recovered(self, id: Option<String>, retired: &[Member], now: Timestamp) -> Self {
        let replaced_id = self
            .cluster_id
            .filter(|known| id.as_ref().is_some_and(|id| id != known));
        let mut earlier_ids = self.earlier_ids;
        earlier_ids.extend(replaced_id.clone());
        // An undo returns to an earlier ID.
        earlier_ids.retain(|earlier| id.as_ref() != Some(earlier));
        let voters = retired.iter().filter(|member| member.role.votes());
        let recovery = ForcedRecovery {
            at: now,
            former_voters: voters.cloned().collect(),
            cluster_id: replaced_id.or(self.recovery.and_then(|recovery| recovery.cluster_id)),
            is_reversed: false,
            groups: None,
        };
        let mut next = Self {
            cluster_id: id,
            recovery: Some(recovery).filter(|recovery| !recovery.former_voters.is_empty()),
            accepted_at: Some(now),
            earlier_ids,
            retired: self.retired,
            kept_off: self.kept_off,
            ..Self::default()
        };
        next.retire(retired);
        next
    }

    /// Follows a plan under systemd: watches the member that the step `done` has kept off, until a step
    /// that is `due` uses its machine again. Returns whether that has changed anything.
    pub fn follow_steps(
        &mut self,
        done: Option<&PlanStep>,
        due: Option<&PlanStep>,
        now: Timestamp,
    ) -> bool {
        let before = self.kept_off.clone();
        if let Some(step) = done.filter(|step| step.task == Task::StopNode)
            && let (Some(id), Some(task)) = (&step.member_id, &step.machine_task)
        {
            let mut member = task.member.clone();
            let known = self.retired.iter().find(|node| node.id == *id);
            member.api_address = member.api_address.or_else(|| known?.api_address.clone());
            self.kept_off.insert(
                0,
                KeptOff {
                    id: id.clone(),
                    member,
                    since: now,
                },
            );
            self.kept_off.truncate(MOST_RETIRED);
        }
        if let Some(task) = due.and_then(|step| step.machine_task.as_ref())
            && !task.is_check
            && !matches!(task.action, MachineAction::KeepOff | MachineAction::Retire)
        {
            self.kept_off
                .retain(|node| !node.member.host.eq_ignore_ascii_case(&task.member.host));
        }
        self.kept_off != before
    }

    fn retire(&mut self, nodes: &[Member]) {
        self.retired.retain(|known| {
            nodes
                .iter()
                .all(|node| node.api_address != known.api_address)
        });
        self.retired.splice(0..0, nodes.iter().cloned());
        self.retired.truncate(MOST_RETIRED);
    }

    /// `retired`, and the voters that are already known as dropped, also by a poll during this recovery. Those
    /// at `harmless` addresses have no former data.
    #[must_use]
    pub fn with_former_voters(&self, retired: &[Member], harmless: &[String]) -> Vec<Member> {
        let recovery = self
            .recovery
            .iter()
            .filter(|recovery| recovery.groups.is_none());
        let earlier = recovery
            .flat_map(|recovery| &recovery.former_voters)
            .filter(|voter| {
                voter
                    .api_address
                    .as_ref()
                    .is_some_and(|address| !harmless.contains(address))
                    && retired
                        .iter()
                        .all(|node| node.api_address != voter.api_address)
                    && self.voters.iter().all(|known| known.id != voter.id)
            });
        retired.iter().chain(earlier).cloned().collect()
    }

    /// For a program: adds the recovery of one of its groups.
    pub fn add_recovered_group(&mut self, group: &str, recovery: &ForcedRecovery) {
        let own = self.recovery.get_or_insert_with(|| ForcedRecovery {
            at: recovery.at,
            former_voters: Vec::new(),
            cluster_id: None,
            is_reversed: false,
            groups: Some(BTreeSet::new()),
        });
        if let Some(groups) = &mut own.groups {
            groups.insert(group.to_owned());
        }
        self.add_former_voters(&recovery.former_voters, recovery.at);
    }

    /// Adds voters that a recovery at `at` has dropped. A program and its groups learn them from each other.
    pub fn add_former_voters(&mut self, voters: &[Member], at: Timestamp) {
        for voter in voters {
            let recovery = self.recovery.get_or_insert(ForcedRecovery {
                at,
                former_voters: Vec::new(),
                cluster_id: None,
                is_reversed: false,
                groups: None,
            });
            recovery.at = recovery.at.max(at);
            if recovery
                .former_voters
                .iter()
                .all(|known| known.id != voter.id)
            {
                recovery.former_voters.push(voter.clone());
            }
        }
    }

    /// `is_continuous`: the previous poll is recent and had an agreed leader, so Raft itself has made
    /// any change since.
    pub(crate) fn update(
        &mut self,
        observation: &Observation,
        leader: &Leader,
        is_continuous: bool,
    ) {
        self.forget_former_voters(observation);
        self.follow_leader(observation, leader, is_continuous);
        self.follow_split(observation, leader);
    }

    fn follow_leader(&mut self, observation: &Observation, leader: &Leader, is_continuous: bool) {
        let membership = observation.membership.as_ref();
        let membership = membership.filter(|_| !observation.membership_remembered);
        let report = observation
            .nodes
            .iter()
            .find(|node| Some(&node.id) == leader.member.as_ref());
        let Some(membership) = membership else {
            return;
        };
        let Some(report) = report else {
            return self.add_unknown_voters(membership);
        };
        // It is unknown which side continues the history.
        if !sides(observation).is_empty() || self.is_reversed_by(&report.id, membership) {
            return;
        }
        let Some(says) = active_report(report) else {
            return;
        };
        self.abandoned.retain(|id| membership.member(id).is_some());
        // A forced recovery needs an election.
        let is_same_term =
            says.term.is_some() && says.term == self.highest.and_then(|highest| highest.term);
        self.follow_voters(membership, observation, is_continuous || is_same_term);
        self.follow_position(says, observation);
    }

    /// Quorate may first see voters during an outage, and a forced recovery drops these too.
    fn add_unknown_voters(&mut self, membership: &Membership) {
        if self.recovery.is_some() {
            return;
        }
        for voter in membership.voters() {
            if self.voters.iter().all(|known| known.id != voter.id) {
                self.voters.push(voter.clone());
            }
        }
    }

    fn follow_split(&mut self, observation: &Observation, leader: &Leader) {
        let sides = sides(observation);
        // One member with another ID leaves the known cluster intact.
        let is_intact = leader.member.is_some()
            && matches!(sides.as_slice(), [one, other] if one.cluster_id != other.cluster_id);
        let now = observation.taken_at;
        let is_reversed = self
            .recovery
            .as_ref()
            .is_some_and(|recovery| recovery.is_reversed);
        if is_reversed || (!sides.is_empty() && !is_intact) {
            let split = self.split.get_or_insert(Split {
                since: now,
                is_confirmed: false,
            });
            split.is_confirmed |= is_reversed || now.since(split.since) >= FIGURES_SETTLE_MS;
        } else {
            self.split.take_if(|split| !split.is_confirmed);
        }
    }

    fn forget_former_voters(&mut self, observation: &Observation) {
        self.kept_off.retain(|node| {
            let is_emptied = observation.notes.iter().any(|note| {
                matches!(note, Note::FormerVoter { address, has_data: Some(false) }
                    if node.member.api_address.as_ref() == Some(address))
            });
            !is_emptied && observation.taken_at.since(node.since) <= FORMER_VOTERS_POLLED_MS
        });
        let Some(recovery) = self
            .recovery
            .as_mut()
            .filter(|recovery| !recovery.is_reversed)
        else {
            return;
        };
        for note in &observation.notes {
            if let Note::FormerVoter {
                address,
                has_data: Some(false),
            } = note
            {
                let former = &mut recovery.former_voters;
                former.retain(|voter| voter.api_address.as_ref() != Some(address));
            }
        }
        let age_ms = observation.taken_at.since(recovery.at);
        if recovery.former_voters.is_empty() || age_ms > FORMER_VOTERS_POLLED_MS {
            self.recovery = None;
        }
    }

    /// Whether former voters have taken over. That lasts as long as their configuration does, even if
    /// leadership moves on.
    fn is_reversed_by(&mut self, leader: &MemberId, membership: &Membership) -> bool {
        let Some(recovery) = &mut self.recovery else {
            return false;
        };
        let is_former = |id: &MemberId| recovery.former_voters.iter().any(|voter| voter.id == *id);
        recovery.is_reversed = is_former(leader)
            || (recovery.is_reversed && membership.voters().any(|voter| is_former(&voter.id)));
        recovery.is_reversed
    }

    fn follow_voters(
        &mut self,
        membership: &Membership,
        observation: &Observation,
        is_continuous: bool,
    ) {
        let has_left = |former: &Member| {
            let is_it =
                |member: &Member| member.id == former.id || member.address == former.address;
            !membership.members.iter().any(is_it)
        };
        let before = std::mem::replace(&mut self.voters, membership.voters().cloned().collect());
        let needed = majority(u32::try_from(before.len()).unwrap_or(u32::MAX));
        let mut former: Vec<Member> = before.into_iter().filter(has_left).collect();
        self.retire(&former);
        self.retired.retain(|node| {
            membership.members.iter().all(|member| {
                member.address != node.address && member.api_address != node.api_address
            })
        });
        self.kept_off.retain(|node| {
            membership.members.iter().all(|member| {
                node.member.raft_address.as_ref() != Some(&member.address)
                    && node.member.api_address != member.api_address
            })
        });
        let is_majority = u32::try_from(former.len()).is_ok_and(|left| left >= needed.max(1));
        if let Some(recovery) = &mut self.recovery {
            recovery.former_voters.retain(has_left);
        }
        if is_majority && !is_continuous {
            former.extend(
                self.recovery
                    .take()
                    .into_iter()
                    .flat_map(|recovery| recovery.former_voters),
            );
            self.recovery = Some(ForcedRecovery {
                at: observation.taken_at,
                former_voters: former,
                cluster_id: None,
                is_reversed: false,
                groups: None,
            });
        }
    }

    /// Every leader has all entries that were ever applied (Raft, section 5.4), and terms only rise.
    fn follow_position(&mut self, says: &SelfReport, observation: &Observation) {
        let mut now = LogPosition {
            at: observation.taken_at,
            term: says.term,
            index: says.applied_index,
            revision: says.data_revision,
        };
        let Some(highest) = self.highest else {
            self.highest = Some(now);
            return;
        };
        let is_lower = |now: Option<u64>, before: Option<u64>| now.is_some() && now < before;
        let term = |position: LogPosition| position.term.map(|term| term.0);
        let went_back = is_lower(term(now), term(highest))
            || is_lower(says.last_index, highest.index)
            || is_lower(now.revision, highest.revision);
        if went_back {
            let first = *self.suspected.get_or_insert(now);
            if now.at.since(first.at) < FIGURES_SETTLE_MS {
                return;
            }
            self.rollback = Some(Rollback {
                from: highest,
                to: first,
            });
        } else if now.revision.is_none()
            && self
                .suspected
                .is_some_and(|suspected| is_lower(suspected.revision, highest.revision))
        {
            // A busy member reports its revision in some polls only.
            return;
        } else {
            now.term = now.term.max(highest.term);
            now.index = now.index.max(highest.index);
            now.revision = now.revision.max(highest.revision);
        }
        self.suspected = None;
        self.highest = Some(now);
    }
}

/// The leaders that take writes separately from each other; empty if there is one history.
///
/// A deposed leader that has not noticed it yet is no side: it and its successor are voters of each
/// other. Neither is the leader of a cluster that never had anything to do with this one.
pub(crate) fn sides(observation: &Observation) -> Vec<&LeadingNode> {
    let leaders = observation.notes.iter().find_map(|note| match note {
        Note::SeveralLeaders { leaders } => Some(leaders.as_slice()),
        _ => None,
    });
    let leaders = leaders.unwrap_or_default();
    let was_member = |node: &LeadingNode| member_at(observation, node).is_some();
    let are_separate = |one: &LeadingNode, other: &LeadingNode| {
        let id = &one.member.id;
        let other_id = &other.member.id;
        if one.cluster_id == other.cluster_id {
            id == other_id || !one.voters.contains(other_id) || !other.voters.contains(id)
        } else {
            was_member(one) && was_member(other)
        }
    };
    let is_side = |one: &&LeadingNode| {
        let mut others = leaders.iter().filter(|other| other != one);
        others.any(|other| are_separate(one, other))
    };
    leaders.iter().filter(is_side).collect()
}

/// The member of the known cluster on whose machine this node runs.
pub(crate) fn member_at<'a>(
    observation: &'a Observation,
    node: &LeadingNode,
) -> Option<&'a Member> {
    let mut members = observation
        .membership
        .iter()
        .flat_map(|membership| &membership.members);
    members.find(|member| {
        member.address == node.member.address
            || (member.name == node.member.name
                && member.api_address.as_ref() == Some(&node.address))
    })
}

#[cfg(test)]
mod tests;
