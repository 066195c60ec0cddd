//! What is wrong and what to do about it, one sentence each. This file: issues about the whole
//! cluster.

use quorate_model::{NextStep, Observation, Quorum, Statement};

use super::listed;

mod advice;
mod connectivity;
mod history;
mod latent;
mod leadership;
mod members;
mod restore_tests;
mod snapshots;
mod states;
mod warnings;

pub use advice::*;
pub use connectivity::*;
pub use history::*;
pub(crate) use latent::*;
pub use leadership::*;
pub use members::*;
pub use restore_tests::*;
pub use snapshots::*;
pub use states::*;
pub use warnings::*;

fn say(text: impl Into<String>, step: &str) -> Statement {
    Statement::new(text, vec![NextStep::manual(step)])
}

/// The display name of the program that a cluster runs on.
#[must_use]
pub fn backend(observation: &Observation) -> String {
    match &observation.program {
        Some(program) if observation.kind.profile().is_named_by_program => program.clone(),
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
