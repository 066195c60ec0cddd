//! Whether a member takes part: the leader replicates to it at the address in the configuration.
//!
//! An API that answers proves nothing. A process that came back at another address, or that is cut
//! off from the other members, still answers and keeps its old log. A voter counts towards the
//! majority only with the evidence defined here.

use quorate_model::{
    ContactReport, Divergence, Evidence, Kind, Leader, Member, MemberId, Note, Observation,
    Participation, Progress, SelfReport, Term, Timestamp,
};

use crate::{
    rules::observe::{leader, leader::active_report},
    state::Memory,
};

/// What a member and the leader report about their connection.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Connection<'a> {
    pub kind: Kind,
    pub member: &'a Member,
    /// What the member reports about itself.
    pub status: &'a SelfReport,
    /// What the leader reports about the member.
    pub progress: Option<&'a Progress>,
    /// False if this installation never reports that.
    pub has_leader_progress: bool,
    pub has_present_membership: bool,
}

impl<'a> Connection<'a> {
    pub(crate) fn new(
        observation: &'a Observation,
        member: &'a Member,
        status: &'a SelfReport,
    ) -> Self {
        Self {
            kind: observation.kind,
            member,
            status,
            progress: observation.progress.get(&member.id),
            has_present_membership: status.revision.is_some()
                && status.revision == observation.revision(),
            has_leader_progress: !observation
                .notes
                .iter()
                .any(|note| matches!(note, Note::EvidenceMissing { .. })),
        }
    }

    /// Why the agreed leader does not replicate to the member; `None` if it does, or if no leader
    /// is agreed.
    pub(crate) fn divergence(&self, leader: &Leader) -> Option<Divergence> {
        let id = &self.member.id;
        let agreed = leader.member.as_ref().filter(|agreed| *agreed != id)?;
        match leader::named_leader(id, self.status) {
            None if self.has_moved() => Some(Divergence::AddressChanged),
            None => Some(Divergence::NoLeader),
            Some(named) if named != agreed => Some(Divergence::OtherLeader),
            Some(_) if is_other_term(self.status.term, leader.term) => Some(Divergence::OtherTerm),
            Some(_) if self.has_lost_contact() => Some(Divergence::NoContact),
            Some(_) if self.is_unaware_of_vote() && self.has_present_membership => {
                Some(Divergence::StillLearner)
            }
            Some(_) if self.is_unaware_of_vote() => Some(Divergence::OldConfiguration),
            Some(_) => None,
        }
    }

    pub(crate) fn evidence(&self, leader: &Leader) -> Option<Evidence> {
        let agreed = leader.member.as_ref()?;
        if *agreed == self.member.id {
            return Some(Evidence::Leads);
        }
        if self.divergence(leader).is_some() {
            return None;
        }
        match self.contact_ms() {
            Some(_) => Some(Evidence::LeaderContact),
            None => Some(Evidence::FollowsLeader),
        }
    }

    /// Whether it takes part, by evidence from the last `milliseconds`.
    pub(crate) fn has_evidence_within(&self, leader: &Leader, milliseconds: u64) -> bool {
        let is_recent = |progress: &Progress| match progress.last_contact_ms {
            Some(age) => age <= milliseconds,
            // A backend that judges its members has not reported contact yet.
            None => progress.healthy.is_none(),
        };
        match self.evidence(leader) {
            None => false,
            Some(Evidence::Leads) => true,
            Some(_) => self.progress.is_none_or(is_recent),
        }
    }

    /// Age of the leader's last contact with the member, if that is evidence.
    pub(crate) fn contact_ms(&self) -> Option<u64> {
        match self.kind.profile().contact {
            ContactReport::FromLeader { .. } => self.progress?.last_contact_ms,
            ContactReport::FromMember { .. } | ContactReport::Unreported => None,
        }
    }

    /// The last index that the member has stored; `None` if the poll does not show it.
    pub(crate) fn stored_index(&self) -> Option<u64> {
        if self.kind.needs_index_from_leader() && self.has_leader_progress {
            return self.progress?.last_index;
        }
        self.status.last_index.filter(|_| !self.kind.is_simulated())
    }

    fn has_lost_contact(&self) -> bool {
        let age = self.progress.and_then(|progress| progress.last_contact_ms);
        age.zip(self.kind.profile().contact.lost_ms())
            .is_some_and(|(age, limit)| age > limit)
    }

    /// An etcd learner never gives up a lost leader. If it was promoted after it was cut off, only
    /// this check detects it.
    fn is_unaware_of_vote(&self) -> bool {
        let votes = self.status.voter_by_own_account;
        self.kind.ignores_lost_leader_as_learner()
            && self.member.role.votes()
            && votes == Some(false)
    }

    fn has_moved(&self) -> bool {
        let running = self.status.raft_address.as_ref();
        running.is_some_and(|running| *running != self.member.address)
    }
}

/// A voter that lacks committed entries stores others within this time, in milliseconds.
const NEW_ENTRIES_WITHIN_MS: u64 = 3_000;

/// Since when the member has not stored any of the leader's new entries, if that is longer than the
/// election timeout and its disk explain.
pub(crate) fn stalled_since(
    memory: &Memory,
    id: &MemberId,
    observation: &Observation,
) -> Option<Timestamp> {
    let (_, since) = memory.lacks_entries_since.get(id)?;
    let node = observation.nodes.iter().find(|node| node.id == *id);
    let write_ms = node
        .and_then(|node| node.says.as_ref()?.slow_disk_ms)
        .unwrap_or(0);
    let limit = NEW_ENTRIES_WITHIN_MS.max(observation.election_timeout_ms());
    (observation.taken_at.since(*since) > limit + write_ms.min(limit)).then_some(*since)
}

/// The last index that each voter has stored, if the leader has committed more. A voter whose disk is
/// full still answers heartbeats.
pub(crate) fn lacking_entries<'a>(
    observation: &'a Observation,
    leader: &Leader,
) -> impl Iterator<Item = (&'a MemberId, u64)> {
    let agreed = leader.member.clone();
    let report = observation
        .nodes
        .iter()
        .find(|node| Some(&node.id) == agreed.as_ref());
    let committed = report
        .and_then(active_report)
        .and_then(|says| says.commit_index);
    connections(observation).filter_map(move |connection| {
        let id = &connection.member.id;
        let stored = connection.stored_index();
        let stored = stored.filter(|stored| committed.is_some_and(|index| *stored < index))?;
        let follows = connection.member.role.votes() && agreed.as_ref() != Some(id);
        follows.then_some((id, stored))
    })
}

fn is_other_term(reported: Option<Term>, agreed: Option<Term>) -> bool {
    reported.is_some() && agreed.is_some() && reported != agreed
}

/// The largest age of a working contact that a driver derives from counters, in milliseconds.
const SAMPLED_CONTACT_MS: u64 = 7_000;

/// Whether the leader still has contact with a member that Quorate has not reached for `silent_ms`. A
/// report may be as old as the limit, so it counts only after a longer silence.
pub(crate) fn has_leader_contact(
    observation: &Observation,
    member: &MemberId,
    silent_ms: u64,
) -> bool {
    let progress = observation.progress.get(member);
    let age = progress.and_then(|progress| progress.last_contact_ms);
    let limit = observation
        .kind
        .profile()
        .contact
        .lost_ms()
        .unwrap_or(SAMPLED_CONTACT_MS);
    age.is_some_and(|age| age <= limit && silent_ms > 2 * limit + 1_000)
}

/// The members with a report of their own in the newest poll.
pub(crate) fn connections(observation: &Observation) -> impl Iterator<Item = Connection<'_>> {
    let members = observation
        .membership
        .iter()
        .flat_map(|membership| &membership.members);
    members.filter_map(|member| {
        let report = observation.nodes.iter().find(|node| node.id == member.id)?;
        Some(Connection::new(observation, member, active_report(report)?))
    })
}

/// A member that does not count: it does not answer, is sealed or has stopped.
#[must_use]
pub fn absent(member: &Member) -> Participation {
    Participation {
        counts: false,
        reason: None,
        evidence: None,
        evidence_age_ms: None,
        configured_address: member.address.clone(),
        running_address: None,
    }
}

#[cfg(test)]
mod tests;
