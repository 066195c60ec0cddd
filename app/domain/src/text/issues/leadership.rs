//! Issues about a missing or unconfirmed leader.

use quorate_model::{ClaimProblem, NextStep, Statement};

use super::{say, wait_for_election};
use crate::text::{listed, who_names_whom};

#[must_use]
pub fn no_leader(next_steps: Vec<NextStep>) -> Statement {
    Statement::new(
        "No leader. Writes fail until the members elect one.",
        next_steps,
    )
}

/// Nodes answer, but only a leader would report the membership.
#[must_use]
pub fn membership_unreported() -> Statement {
    say(
        "No leader responds, and no other node reports the membership.",
        &wait_for_election(),
    )
}

/// A member that is named as the leader but not confirmed.
#[derive(Clone, Debug)]
pub(crate) struct Named<'a> {
    pub(crate) name: &'a str,
    pub(crate) by: Vec<String>,
    /// All voters that answer name it.
    pub(crate) by_all: bool,
    pub(crate) claim_problem: ClaimProblem,
}

/// Only one member is named as leader, and that does not confirm it. The text says that writes fail
/// only if that member can no longer lead. `find_leader` is the advice for a cluster without a leader.
#[must_use]
pub(crate) fn leader_unconfirmed(named: &Named<'_>, find_leader: Vec<NextStep>) -> Statement {
    let name = named.name;
    let by = if named.by_all {
        "All responding voters".to_owned()
    } else {
        listed(&named.by)
    };
    let verb = if named.by.len() == 1 && !named.by_all {
        "reports"
    } else {
        "report"
    };
    let why = match named.claim_problem {
        ClaimProblem::Silent => format!(
            "{by} still {verb} {name}, which does not respond. Writes fail until a leader is elected."
        ),
        ClaimProblem::Superseded => format!(
            "{by} still {verb} {name}, but there is a newer term. Writes fail until a leader is elected."
        ),
        ClaimProblem::NoClaim => {
            format!("{by} {verb} {name}, which does not claim to be the leader.")
        }
        ClaimProblem::Unproven => format!(
            "{by} {verb} {name}, which has not confirmed its majority within an election timeout."
        ),
        ClaimProblem::TooFew => format!(
            "{name} claims to be the leader, but only {} {verb} it.",
            listed(&named.by)
        ),
    };
    let text = format!("No confirmed leader. {why}");
    match named.claim_problem {
        // The others have reached it. It may have been elected, and failed to take over.
        ClaimProblem::NoClaim => Statement::new(text, find_leader),
        _ => say(text, &wait_for_election()),
    }
}

/// `names`: each member named as leader, with the members that name it.
#[must_use]
pub fn leader_disputed(names: &[(String, Vec<String>)]) -> Statement {
    say(who_names_whom(names), &wait_for_election())
}

#[must_use]
pub fn leader_unknown() -> Statement {
    say(
        "Leader unknown. Too few voters responded within two seconds.",
        "Reduce the load on the members, or the latency between them and Quorate.",
    )
}
