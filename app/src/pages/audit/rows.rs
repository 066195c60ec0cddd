//! The rows of the audit list: one per action, with its latest result.

use leptos::prelude::*;
use quorate_model::audit::{Entry, EntryKind, Outcome, Row};

use crate::{
    components::{
        links::{cluster_link, entry_link},
        table::{Column, table},
        tags::{Tag, Tone},
        timestamp::moment,
    },
    words::{self as common, audit as words, figures},
};

#[must_use]
pub fn rows(rows: &[Row]) -> AnyView {
    let columns = [
        Column::Text(words::ENTRY),
        Column::Text(words::TIME_UTC),
        Column::Text(words::WHO),
        Column::Text(words::WHAT),
        Column::Text(words::CLUSTER),
        Column::Text(words::OUTCOME),
        Column::Text(words::TICKET),
    ];
    let rows = rows.iter().map(row);
    let table = table("ledger audit-rows", words::TABLE, columns, rows);
    view! { <div class="panel">{table}</div> }.into_any()
}

fn row(row: &Row) -> [AnyView; 7] {
    let entry = &row.entry;
    let reason = entry.reason.clone();
    let reason = reason.map(|reason| view! { <p class="under">{reason}</p> });
    let who = view! {
        <strong>{name(entry)}</strong>
        {means(entry).map(|means| view! { <p class="under whole">{means}</p> })}
    };
    [
        entry_link(entry.seq, figures::number(entry.seq)),
        moment(entry.time),
        who.into_any(),
        view! { <p class="wraps">{entry.text.clone()}</p> {reason} }.into_any(),
        entry.cluster.as_ref().map(cluster_link).into_any(),
        outcome(row).into_any(),
        entry.ticket.clone().into_any(),
    ]
}

/// The name of the actor; for an unidentified one, the address.
#[must_use]
pub fn name(entry: &Entry) -> String {
    if !entry.actor.name.is_empty() {
        return entry.actor.name.clone();
    }
    entry
        .source
        .peer
        .clone()
        .unwrap_or_else(|| words::NOTHING.to_owned())
}

/// How the actor signed in; `None` if the name says the same.
#[must_use]
pub fn means(entry: &Entry) -> Option<&'static str> {
    let means = common::means(entry.actor.means);
    (!means.eq_ignore_ascii_case(&entry.actor.name)).then_some(means)
}

/// The result of the action; `None` for an event that has none.
#[must_use]
pub fn outcome(row: &Row) -> Option<AnyView> {
    let last = row.outcome.as_ref().unwrap_or(&row.entry);
    let (tone, text) = match (last.outcome, row.entry.kind) {
        (Some(outcome), _) => (tone(outcome), words::outcome(outcome)),
        _ if row.entry.action == "approval_requested" => (Tone::Warn, words::APPROVAL_REQUESTED),
        (None, EntryKind::Intent) => (Tone::Warn, words::NO_OUTCOME_YET),
        (None, EntryKind::Refusal) => (Tone::Bad, words::outcome(Outcome::Refused)),
        (None, EntryKind::Outcome | EntryKind::Access | EntryKind::Console) => return None,
    };
    Some(view! { <Tag tone text/> }.into_any())
}

/// The colour of an outcome.
#[must_use]
pub const fn tone(outcome: Outcome) -> Tone {
    match outcome {
        Outcome::Succeeded => Tone::Ok,
        Outcome::Failed | Outcome::Refused => Tone::Bad,
        Outcome::Unknown => Tone::Warn,
    }
}
