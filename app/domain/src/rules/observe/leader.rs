//! Determines the leader without guessing: `agreed` needs the leader's own recent claim and a
//! majority of voters that name it. Followers keep naming a dead leader for seconds, so their
//! reports alone are never enough. Reports of learners never count.

use std::collections::{BTreeMap, BTreeSet};

use quorate_model::{
    ClaimDoubt, Leader, LeaderStatus, MemberId, Membership, NodeReport, Observation, SelfReport,
    Term, Timestamp,
};

use crate::rules::observe::quorum;

/// The maximum age of an answer whose claim or named leader counts, in milliseconds.
pub const CLAIM_HOLDS_MS: u64 = 2_000;

/// The leader according to `observation`, judged at `now`. `since` stays empty: one poll cannot
/// determine it.
#[must_use]
pub fn leader(observation: &Observation, now: Timestamp) -> Leader {
    let Some(membership) = &observation.membership else {
        return Leader {
            status: LeaderStatus::Unknown,
            member: None,
            term: None,
            votes: BTreeMap::new(),
            since: None,
        };
    };
    let voter_reports = voter_reports(observation, membership, now);
    let claims = claims(observation, now);
    let votes = votes(&voter_reports);
    let (status, agreed) = assess_claims(membership, &voter_reports, &claims, &votes);
    let term = match agreed {
        Some(claim) => claim.says.term,
        None => voter_reports.values().filter_map(|says| says.term).max(),
    };
    Leader {
        status,
        member: agreed.map(|claim| claim.id.clone()),
        term,
        votes,
        since: None,
    }
}

/// The only member with a valid claim to lead in this poll, judged when the poll ended: the
/// reference for lag. `None` if no member or several have one.
#[must_use]
pub fn claimant(observation: &Observation) -> Option<&NodeReport> {
    let claims = claims(observation, observation.taken_at);
    let ids: BTreeSet<&MemberId> = claims.iter().map(|claim| claim.id).collect();
    let mut ids = ids.into_iter();
    let only = ids.next().filter(|_| ids.next().is_none())?;
    observation
        .nodes
        .iter()
        .find(|node| node.id == *only && active_report(node).is_some())
}

/// A node's report about itself, if it answered and its Raft is running.
pub(crate) fn active_report(node: &NodeReport) -> Option<&SelfReport> {
    node.says
        .as_ref()
        .filter(|says| node.answered() && says.fault.is_none())
}

fn recent_report(node: &NodeReport, now: Timestamp) -> Option<&SelfReport> {
    active_report(node).filter(|_| now.since(node.at) <= CLAIM_HOLDS_MS)
}

/// Recent reports of voters, by voter.
type VoterReports<'a> = BTreeMap<&'a MemberId, &'a SelfReport>;

struct Claim<'a> {
    id: &'a MemberId,
    says: &'a SelfReport,
}

fn is_voter(membership: &Membership, id: &MemberId) -> bool {
    membership.configs.iter().flatten().any(|voter| voter == id)
}

fn voter_reports<'a>(
    observation: &'a Observation,
    membership: &Membership,
    now: Timestamp,
) -> VoterReports<'a> {
    observation
        .nodes
        .iter()
        .filter(|node| is_voter(membership, &node.id))
        .filter_map(|node| recent_report(node, now).map(|says| (&node.id, says)))
        .collect()
}

/// The valid claims, one per member: recent, with evidence of followers where the backend reports
/// it, by a voter of its own configuration, in the highest term that any voter reports.
fn claims(observation: &Observation, now: Timestamp) -> Vec<Claim<'_>> {
    let Some(membership) = &observation.membership else {
        return Vec::new();
    };
    let highest = highest_term(observation, membership);
    let found: BTreeMap<&MemberId, &SelfReport> = observation
        .nodes
        .iter()
        .filter_map(|node| recent_report(node, now).map(|says| (&node.id, says)))
        .filter(|(id, says)| {
            says.claims_leadership
                && is_followed(says)
                && says
                    .voter_by_own_account
                    .unwrap_or_else(|| is_voter(membership, id))
                && says
                    .term
                    .is_none_or(|term| highest.is_none_or(|highest| term >= highest))
        })
        .collect();
    found
        .into_iter()
        .map(|(id, says)| Claim { id, says })
        .collect()
}

/// The highest term that any voter reported in this poll. Terms never decrease, so even an old
/// report invalidates a claim with a lower term.
fn highest_term(observation: &Observation, membership: &Membership) -> Option<Term> {
    observation
        .nodes
        .iter()
        .filter(|node| is_voter(membership, &node.id))
        .filter_map(|node| active_report(node)?.term)
        .max()
}

fn is_followed(says: &SelfReport) -> bool {
    let longest = says.election_timeout_ms.unwrap_or(CLAIM_HOLDS_MS);
    says.quorum_evidence_ms.is_none_or(|age| age < longest)
}

/// Why `named_leader` is not accepted as the leader.
pub(crate) fn claim_doubt(
    observation: &Observation,
    named: &MemberId,
    now: Timestamp,
) -> ClaimDoubt {
    let mut nodes = observation.nodes.iter().filter(|node| node.id == *named);
    let Some(says) = nodes.find_map(|node| recent_report(node, now)) else {
        return ClaimDoubt::Silent;
    };
    let highest = observation
        .membership
        .as_ref()
        .and_then(|membership| highest_term(observation, membership));
    if says
        .term
        .is_some_and(|term| highest.is_some_and(|highest| term < highest))
    {
        return ClaimDoubt::Superseded;
    }
    match (says.claims_leadership, is_followed(says)) {
        (false, _) => ClaimDoubt::NoClaim,
        (true, false) => ClaimDoubt::Unproven,
        (true, true) => ClaimDoubt::TooFew,
    }
}

/// The leader that a voter names; one that claims to lead names itself.
pub(crate) fn named_leader<'a>(id: &'a MemberId, says: &'a SelfReport) -> Option<&'a MemberId> {
    says.names_leader
        .as_ref()
        .or(says.claims_leadership.then_some(id))
}

fn votes(voter_reports: &VoterReports<'_>) -> BTreeMap<MemberId, Vec<MemberId>> {
    let mut votes: BTreeMap<MemberId, Vec<MemberId>> = BTreeMap::new();
    for (id, says) in voter_reports {
        if let Some(name) = named_leader(id, says) {
            votes.entry(name.clone()).or_default().push((*id).clone());
        }
    }
    votes
}

fn assess_claims<'a>(
    membership: &Membership,
    voter_reports: &VoterReports<'_>,
    claims: &'a [Claim<'a>],
    votes: &BTreeMap<MemberId, Vec<MemberId>>,
) -> (LeaderStatus, Option<&'a Claim<'a>>) {
    match claims {
        [_, _, ..] => return (LeaderStatus::Disputed, None),
        [claim] if is_backed(membership, voter_reports, claim) => {
            return (LeaderStatus::Agreed, Some(claim));
        }
        _ => {}
    }
    let status = if !quorum::quorum(membership, |id| voter_reports.contains_key(id)).holds() {
        LeaderStatus::Unknown
    } else if votes.len() > 1 {
        LeaderStatus::Disputed
    } else {
        LeaderStatus::None
    };
    (status, None)
}

/// A majority of the voters in every configuration, including itself, names it in its term.
fn is_backed(membership: &Membership, voter_reports: &VoterReports<'_>, claim: &Claim<'_>) -> bool {
    let names_it = |id: &MemberId| {
        voter_reports.get(id).is_some_and(|says| {
            named_leader(id, says) == Some(claim.id)
                && (says.term.is_none()
                    || claim.says.term.is_none()
                    || says.term == claim.says.term)
        })
    };
    is_voter(membership, claim.id)
        && names_it(claim.id)
        && quorum::quorum(membership, names_it).holds()
}

#[cfg(test)]
mod tests;
