//! Issues about a cluster whose history is not the known one.

use quorate_model::{
    Action, GuideSection, LeadingNode, LogPosition, NextStep, Rollback, Statement, Timestamp,
};

use super::advice;
use crate::text::{grouped, listed};

#[must_use]
pub fn data_went_back(rollback: &Rollback) -> Statement {
    let Rollback { from, to } = rollback;
    let figure = |name: &str, of: fn(&LogPosition) -> Option<u64>| {
        let (from, to) = of(from).zip(of(to)).filter(|(from, to)| to < from)?;
        Some(format!("{name} {} from {}", grouped(to), grouped(from)))
    };
    let figure = figure("revision", |position| position.revision)
        .or_else(|| figure("index", |position| position.index))
        .or_else(|| figure("term", |position| Some(position.term?.0)))
        .unwrap_or_else(|| "an earlier state".to_owned());
    Statement::new(
        format!(
            "The data went back to {figure}. The cluster was restored or has lost data, and writes from before {} may be missing.",
            to.at.in_words()
        ),
        vec![
            NextStep::guided(advice::keep_newer_data(), GuideSection::TheDataWentBack),
            NextStep::manual(advice::restart_clients()),
            NextStep::change(advice::accept_present_state(), Action::AcceptCluster),
        ],
    )
}

/// It is unknown whether the `sealed` ones have data. There is one next step for each, in this order.
#[must_use]
pub fn former_voters_running(with_data: &[&str], sealed: &[&str]) -> Statement {
    let mut next_steps = Vec::new();
    let (names, state) = if with_data.is_empty() {
        (sealed, "sealed, so Quorate cannot see whether there is")
    } else {
        next_steps.extend(
            with_data
                .iter()
                .map(|name| NextStep::manual(advice::stop_former_voters(&[name]))),
        );
        (with_data, "running with")
    };
    for name in sealed {
        next_steps.push(NextStep::manual(advice::stop_or_unseal_former_voter(name)));
    }
    let (subject, is) = match names.len() {
        1 => ("Former voter", "is"),
        _ => ("Former voters", "are"),
    };
    Statement::new(
        format!(
            "{subject} {} {is} {state} data from before the forced recovery. With that data, former voters can elect their own leader, without the newer writes.",
            listed(names)
        ),
        next_steps,
    )
}

pub(crate) fn removed_runs_again(name: &str, address: &str, is_certain: bool) -> Statement {
    let (state, advice) = if is_certain {
        ("It has its old data.", format!("Stop {name}."))
    } else {
        (
            "Quorate cannot see whether it has its old data.",
            format!("Stop {name}, unless you have emptied it for a new use."),
        )
    };
    Statement::new(
        format!("{name} was removed and must stay off, but {address} accepts connections. {state}"),
        vec![NextStep::manual(advice)],
    )
}

pub(crate) fn run_on(advice: &str, host: &str) -> String {
    format!("{advice} To keep it off, run the command on {host}.")
}

pub(crate) fn retired_in_other_cluster(name: &str) -> String {
    format!(
        "Stop {name} now: it has left this cluster, and clients that reach it get other data. If its machine has a new purpose, remove it from the seeds instead."
    )
}

pub(crate) fn stop_former_side(name: &str) -> String {
    format!("If you keep the recovered side, stop {name}.")
}

#[must_use]
pub fn own_cluster(name: &str, next_steps: Vec<NextStep>) -> Statement {
    Statement::new(
        format!(
            "{name} leads a cluster of its own. It was initialized as a new cluster, and clients that reach it get other data."
        ),
        next_steps,
    )
}

/// Several leaders take writes at the same time.
#[must_use]
pub fn cluster_split(sides: &[&LeadingNode]) -> Statement {
    let describe = |side: &&LeadingNode| {
        let voters = match side.voters.len() {
            0 => "a cluster".to_owned(),
            1 => "itself only".to_owned(),
            voters => format!("{voters} voters"),
        };
        let index = side
            .index
            .map(|index| format!(", at index {}", grouped(index)));
        let name = side.member.label();
        let address = &side.address;
        format!(
            "{name} at {address} leads {voters}{}",
            index.unwrap_or_default()
        )
    };
    let mut sides: Vec<String> = sides.iter().map(describe).collect();
    sides.sort();
    Statement::new(
        format!(
            "The cluster has split: {} separate clusters take writes. {}. Each may have writes that the others lack.",
            sides.len(),
            sides.join("; ")
        ),
        vec![
            NextStep::manual(advice::save_every_side()),
            NextStep::guided(advice::keep_one_side(), GuideSection::TheClusterHasSplit),
        ],
    )
}

/// `recovered`: the voters of the side that was recovered at `at`.
#[must_use]
pub fn recovery_reversed(recovered: &[&str], at: Timestamp) -> Statement {
    let has = if recovered.len() == 1 { "has" } else { "have" };
    Statement::new(
        format!(
            "The cluster has split: former voters have taken over. Only {} {has} the writes that followed the forced recovery at {}, and the new leader may overwrite them at any moment. Snapshots since then also have them.",
            listed(recovered),
            at.in_words()
        ),
        vec![
            NextStep::manual(advice::keep_data_of(recovered)),
            NextStep::manual(advice::save_every_side()),
            NextStep::guided(advice::keep_one_side(), GuideSection::TheClusterHasSplit),
            NextStep::change(advice::accept_present_state(), Action::AcceptCluster),
        ],
    )
}

#[must_use]
pub fn abandoned_member(name: &str, next_steps: Vec<NextStep>) -> Statement {
    Statement::new(
        format!(
            "{name} has the data of the side that was not accepted. Do not start it with this data: it could stop the other members, or serve other values."
        ),
        next_steps,
    )
}

/// At most one side of a split is left. `stopped` is empty if the members of the others are unknown.
#[must_use]
pub fn split_ended(since: Timestamp, stopped: &[&str]) -> Statement {
    Statement::new(
        format!(
            "The cluster has split, and a side has stopped. Its data may have the only copy of writes since {}.",
            since.in_words()
        ),
        vec![
            NextStep::guided(
                advice::keep_stopped_side(stopped),
                GuideSection::TheClusterHasSplit,
            ),
            NextStep::change(advice::accept_present_state(), Action::AcceptCluster),
        ],
    )
}
