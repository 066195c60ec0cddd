//! The checks that openraft does not make before a change.
//!
//! Pure functions of the leader's own view. openraft promotes a dead learner, transfers leadership
//! to a node that cannot lead, and writes an entry for a change that changes nothing; each rule prevents one of
//! these.

use std::collections::BTreeSet;

use crate::{
    Refusal,
    view::leader_hint,
    wire::{GroupView, Role, State, Verb},
};

/// The maximum age of an acknowledgement, in heartbeat intervals, to count as an answer.
const FRESH_INTERVALS: u64 = 3;

/// Thresholds of the rules.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Limits {
    pub promote_lag: u64,
    pub transfer_lag: u64,
    /// How long ago the change was requested. Only members that answered since then count as alive:
    /// a node that died a moment before the request still looks fresh.
    pub since_request_ms: u64,
}

/// Checks the conditions of every change: this node leads with a quorum, and no other change runs.
pub(crate) fn leading(view: &GroupView, expected_revision: Option<&str>) -> Result<(), Refusal> {
    if let Some(fault) = &view.fault {
        return Err(Refusal::stopped(fault));
    }
    if view.state != State::Leader {
        return Err(Refusal::not_leader(leader_hint(view)));
    }
    if view
        .quorum_evidence_ms
        .is_none_or(|age| age > view.election_timeout_ms)
    {
        return Err(Refusal::no_quorum());
    }
    let revision = view.membership.revision.as_str();
    if expected_revision.is_some_and(|expected| expected != revision) {
        return Err(Refusal::moved(revision));
    }
    if view.membership.configs.len() > 1 {
        return Err(Refusal::in_progress(
            "A joint configuration is in force; one change at a time.",
        ));
    }
    if !view.membership.committed {
        return Err(Refusal::in_progress(
            "The last membership change is not committed yet.",
        ));
    }
    Ok(())
}

/// Checks that `verb` on `member` changes something and does not cost the quorum.
pub(crate) fn allows(
    view: &GroupView,
    verb: Verb,
    member: &str,
    limits: Limits,
) -> Result<(), Refusal> {
    match verb {
        Verb::AddLearner => check_add(view, member),
        Verb::Promote => check_promote(view, member, limits),
        Verb::Demote => check_demote(view, member, limits),
        Verb::Remove => check_remove(view, member, limits),
        Verb::Transfer => check_transfer(view, member, limits),
        Verb::Snapshot => Ok(()),
    }
}

fn check_add(view: &GroupView, member: &str) -> Result<(), Refusal> {
    if role(view, member).is_some() {
        return Err(Refusal::rule(
            "already-member",
            format!("{member} is a member already."),
        ));
    }
    if view.burned.iter().any(|burned| burned == member) {
        let text = format!("{member} was a member once; an id is never used again.");
        return Err(Refusal::rule("id-burned", text));
    }
    Ok(())
}

fn check_promote(view: &GroupView, member: &str, limits: Limits) -> Result<(), Refusal> {
    match role(view, member) {
        None => return Err(Refusal::unknown_member(member)),
        Some(Role::Learner) => {}
        Some(_) => {
            return Err(Refusal::rule(
                "already-voter",
                format!("{member} votes already."),
            ));
        }
    }
    check_answered(view, member, limits)?;
    check_in_sync(view, member, limits.promote_lag)?;
    let mut voters = voters(view);
    voters.insert(member);
    check_majority(view, &voters, limits)
}

fn check_demote(view: &GroupView, member: &str, limits: Limits) -> Result<(), Refusal> {
    match role(view, member) {
        None => return Err(Refusal::unknown_member(member)),
        Some(Role::Learner) => {
            return Err(Refusal::rule(
                "not-a-voter",
                format!("{member} does not vote."),
            ));
        }
        Some(_) => {}
    }
    check_losing_vote(view, member, limits)
}

fn check_remove(view: &GroupView, member: &str, limits: Limits) -> Result<(), Refusal> {
    match role(view, member) {
        None => Err(Refusal::unknown_member(member)),
        Some(Role::Learner) => Ok(()),
        Some(_) => check_losing_vote(view, member, limits),
    }
}

fn check_losing_vote(view: &GroupView, member: &str, limits: Limits) -> Result<(), Refusal> {
    if member == view.member {
        let text = format!("{member} leads; hand leadership to another voter first.");
        return Err(Refusal::rule("is-leader", text));
    }
    let mut voters = voters(view);
    voters.remove(member);
    if voters.is_empty() {
        return Err(Refusal::rule(
            "last-voter",
            format!("{member} is the last voter."),
        ));
    }
    check_majority(view, &voters, limits)
}

fn check_transfer(view: &GroupView, member: &str, limits: Limits) -> Result<(), Refusal> {
    match role(view, member) {
        None => return Err(Refusal::unknown_member(member)),
        Some(Role::Voter) => {}
        Some(_) => {
            let text = format!("{member} does not vote and cannot lead.");
            return Err(Refusal::rule("not-a-voter", text));
        }
    }
    if member == view.member {
        return Err(Refusal::rule(
            "already-leader",
            format!("{member} leads already."),
        ));
    }
    check_answered(view, member, limits)?;
    check_in_sync(view, member, limits.transfer_lag)
}

fn role(view: &GroupView, member: &str) -> Option<Role> {
    view.membership
        .members
        .iter()
        .find(|m| m.id == member)
        .map(|m| m.role)
}

fn voters(view: &GroupView) -> BTreeSet<&str> {
    let members = view.membership.members.iter();
    members
        .filter(|m| m.role != Role::Learner)
        .map(|m| m.id.as_str())
        .collect()
}

fn has_answered(view: &GroupView, member: &str, limits: Limits) -> bool {
    let fresh = view.heartbeat_interval_ms.saturating_mul(FRESH_INTERVALS);
    let limit = fresh.min(limits.since_request_ms);
    let contact = || view.progress.get(member)?.last_contact_ms;
    member == view.member || contact().is_some_and(|age| age < limit)
}

fn check_answered(view: &GroupView, member: &str, limits: Limits) -> Result<(), Refusal> {
    if has_answered(view, member, limits) {
        return Ok(());
    }
    let contact = view
        .progress
        .get(member)
        .and_then(|progress| progress.last_contact_ms);
    let text = match contact {
        Some(age) => format!("{member} has not answered the leader for {age} ms."),
        None => format!("{member} has never answered this leader."),
    };
    Err(Refusal::rule("not-heard", text))
}

fn check_in_sync(view: &GroupView, member: &str, limit: u64) -> Result<(), Refusal> {
    let matched = view
        .progress
        .get(member)
        .and_then(|progress| progress.matched_index);
    let (Some(matched), Some(last)) = (matched, view.last_index) else {
        let text = format!("Nothing of the log is known to be at {member}.");
        return Err(Refusal::rule("not-level", text));
    };
    let lag = last.saturating_sub(matched);
    if lag <= limit {
        return Ok(());
    }
    let text = format!("{member} is {lag} entries behind; at most {limit} are allowed.");
    Err(Refusal::rule("not-level", text))
}

fn check_majority(
    view: &GroupView,
    voters: &BTreeSet<&str>,
    limits: Limits,
) -> Result<(), Refusal> {
    let answering = voters
        .iter()
        .filter(|member| has_answered(view, member, limits))
        .count();
    let majority = voters.len() / 2 + 1;
    if answering >= majority {
        return Ok(());
    }
    let text = format!(
        "Afterwards {} would vote and {answering} answer; {majority} are needed.",
        voters.len()
    );
    Err(Refusal::rule("majority-at-risk", text))
}

#[cfg(test)]
mod tests;
