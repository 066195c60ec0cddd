//! What is wrong and what to do about it, one sentence each. This file: issues about the whole
//! cluster.

use quorate_model::{ClaimDoubt, NextStep, Observation, Quorum, Statement};

use super::listed;
use crate::text::who_names_whom;

mod advice;
mod connectivity;
mod headline;
mod latent;
mod lineage;
mod members;
mod restore_tests;
mod snapshots;
mod warnings;

pub use advice::*;
pub use connectivity::*;
pub use headline::*;
pub(crate) use latent::*;
pub use lineage::*;
pub use members::*;
pub use restore_tests::*;
pub use snapshots::*;
pub use warnings::*;

fn say(text: impl Into<String>, step: &str) -> Statement {
    Statement::new(text, vec![NextStep::manual(step)])
}

/// The display name of the program that a cluster runs on.
#[must_use]
pub fn backend(observation: &Observation) -> String {
    match &observation.program {
        Some(program) if observation.kind.is_named_by_program() => program.clone(),
        _ => observation.kind.title().to_owned(),
    }
}

/// Why voters do not take part.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Absent {
    Silent,
    Sealed,
    NotStarted,
    /// It was added, and its process has never joined.
    NeverRan,
    /// The process runs, but its Raft has stopped.
    Stopped,
    NotReplicating,
    Unknown,
}

/// `causes`: the names of the missing voters for each cause.
#[must_use]
pub fn no_quorum(
    quorum: &Quorum,
    causes: &[(Absent, Vec<&str>)],
    next_steps: Vec<NextStep>,
) -> Statement {
    let causes: Vec<String> = causes
        .iter()
        .map(|(cause, names)| {
            let one = names.len() == 1;
            let words = match cause {
                Absent::Silent if one => "does not respond",
                Absent::Silent => "do not respond",
                Absent::Sealed if one => "is sealed",
                Absent::Sealed => "are sealed",
                Absent::NotStarted if one => "has no data",
                Absent::NotStarted => "have no data",
                Absent::NeverRan if one => "has not started yet",
                Absent::NeverRan => "have not started yet",
                Absent::Stopped if one => "no longer runs Raft",
                Absent::Stopped => "no longer run Raft",
                Absent::NotReplicating if one => "runs but does not replicate",
                Absent::NotReplicating => "run but do not replicate",
                Absent::Unknown if one => "does not report its state",
                Absent::Unknown => "do not report their state",
            };
            format!("{} {words}", listed(names))
        })
        .collect();
    Statement::new(
        format!(
            "No quorum: {}. Writes fail until {} of {} voters are replicating.",
            causes.join("; "),
            quorum.majority,
            quorum.voters
        ),
        next_steps,
    )
}

/// `seed`: a seed that never led to a member, and why. The reason ends a sentence.
#[must_use]
pub fn nobody_answers(seed: Option<(&str, &str)>, next_steps: Vec<NextStep>) -> Statement {
    let text = match seed {
        Some((address, why)) => format!("No voter responds. {address}: {why}."),
        None => "No voter responds.".to_owned(),
    };
    Statement::new(text, next_steps)
}

#[must_use]
pub fn tolerance_none(next_steps: Vec<NextStep>) -> Statement {
    Statement::new("One more failure stops the cluster.", next_steps)
}

#[must_use]
pub fn even_voters(voters: u32) -> Statement {
    say(
        format!(
            "{voters} voters are no safer than {}.",
            voters.saturating_sub(1)
        ),
        match voters {
            2 => "Add one more voter.",
            _ => "Add one voter or remove one.",
        },
    )
}

#[must_use]
pub fn joint_configuration() -> Statement {
    say(
        "A change of voters is in progress. Until it is complete, both the old and the new voters need a majority.",
        "Wait a few seconds. No other change is possible until then.",
    )
}

/// `text` is the backend's own report.
#[must_use]
pub fn backend_unhealthy(text: &str, next_steps: Vec<NextStep>) -> Statement {
    Statement::new(text, next_steps)
}

/// `is_trailing`: the log is the reason. Autopilot compares the leader's index with ones that are
/// seconds old.
#[must_use]
pub fn unhealthy_members(
    names: &[&str],
    is_trailing: bool,
    next_steps: Vec<NextStep>,
) -> Statement {
    let why = if is_trailing {
        ": max_trailing_logs is probably too small for the current write load"
    } else {
        ""
    };
    let text = format!("Autopilot reports {} as unhealthy{why}.", listed(names));
    Statement::new(text, next_steps)
}

/// An alarm of the program itself, which stays until it is disarmed.
#[must_use]
pub fn backend_alarm(names: &[&str], alarm: &str, next_steps: Vec<NextStep>) -> Statement {
    let name = match names {
        [] => "a member".to_owned(),
        names => listed(names),
    };
    let text = match alarm {
        "NOSPACE" => {
            format!("The store of {name} is full (alarm NOSPACE). The cluster rejects writes.")
        }
        "CORRUPT" => format!(
            "The data of {name} differs from the other members (alarm CORRUPT). The cluster rejects writes."
        ),
        other => format!("Alarm on {name}: {other}."),
    };
    Statement::new(text, next_steps)
}

/// `words` are the backend's own; `names` is empty if they are about the whole cluster.
#[must_use]
pub fn backend_error(backend: &str, names: &[&str], words: &str) -> Statement {
    let place = match names {
        [] => String::new(),
        names => format!(" on {}", listed(names)),
    };
    Statement::new(
        format!(
            "{backend} reports a problem{place} that Quorate does not know: \"{}\".",
            words.trim_end_matches('.')
        ),
        vec![NextStep::manual(check_log())],
    )
}

/// `why` ends a sentence.
#[must_use]
pub fn evidence_missing(what: &str, why: &str) -> Statement {
    Statement::new(format!("Quorate cannot read {what}: {why}."), Vec::new())
}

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
    pub(crate) claim_problem: ClaimDoubt,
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
        ClaimDoubt::Silent => format!(
            "{by} still {verb} {name}, which does not respond. Writes fail until a leader is elected."
        ),
        ClaimDoubt::Superseded => format!(
            "{by} still {verb} {name}, but there is a newer term. Writes fail until a leader is elected."
        ),
        ClaimDoubt::NoClaim => {
            format!("{by} {verb} {name}, which does not claim to be the leader.")
        }
        ClaimDoubt::Unproven => format!(
            "{by} {verb} {name}, which has not confirmed its majority within an election timeout."
        ),
        ClaimDoubt::TooFew => format!(
            "{name} claims to be the leader, but only {} {verb} it.",
            listed(&named.by)
        ),
    };
    let text = format!("No confirmed leader. {why}");
    match named.claim_problem {
        // The others have reached it. It may have been elected, and failed to take over.
        ClaimDoubt::NoClaim => Statement::new(text, find_leader),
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
