//! The tables of single entries, such as changes to access and refusals, and the cells that all tables share.

use quorate_model::{
    AuthMethod, Timestamp,
    audit::{AuditAction, Outcome},
};

use crate::{
    ReportData,
    layout::{Cell, Layout, TextRun},
    names::Name,
    report_data::MAX_OTHERS,
    rows::{OtherRow, Rows},
    sheet::{BAD, Colour, OK, WARN},
    words::{Words, number},
};

/// Size of what explains the text above it.
pub const SMALL: f32 = 7.2;

pub fn write(layout: &mut Layout, data: &ReportData) {
    let words = layout.words;
    for section in [
        Section {
            title: words.access(),
            explanation: words.access_about(),
            if_empty: words.no_access(),
            rows: &data.access,
            last: Last::Result,
        },
        Section {
            title: words.administration(),
            explanation: words.administration_about(),
            if_empty: words.no_administration(),
            rows: &data.administration,
            last: Last::Result,
        },
        Section {
            title: &words.appendix("A", words.refusals()),
            explanation: words.refusals_about(),
            if_empty: words.no_refusals(),
            rows: &data.refusals,
            last: Last::Address,
        },
        Section {
            title: &words.appendix("B", words.sign_ins()),
            explanation: "",
            if_empty: words.no_sign_ins(),
            rows: &data.sign_ins,
            last: Last::Address,
        },
    ] {
        others(layout, data, section);
    }
    routine(layout, data);
}

fn routine(layout: &mut Layout, data: &ReportData) {
    let words = layout.words;
    heading(layout, &words.appendix("C", words.routine()));
    if data.routine.is_empty() {
        return empty(layout, data, words.no_administration());
    }
    about(layout, words.routine_about());
    layout.space(5.0);
    let mut rows: Vec<Vec<Cell>> = Vec::new();
    for (action, count) in &data.routine {
        let label = if action == AuditAction::Snapshot.as_str() {
            words.scheduled_snapshot().to_owned()
        } else {
            words.action(action)
        };
        let texts = [label, number(count.times), number(count.entries)];
        rows.push(texts.map(|text| vec![TextRun::new(text)]).into());
    }
    layout.table(
        &[
            (words.what(), 0.63),
            (words.times(), 0.19),
            (words.complete(), 0.18),
        ],
        &rows,
    );
}

pub fn small(text: String) -> TextRun {
    TextRun::new(text).sized(SMALL).muted()
}

/// A title that stays on the same page as the first row of its table.
pub fn heading(layout: &mut Layout, title: &str) {
    layout.heading(title, 110.0);
}

pub fn about(layout: &mut Layout, text: &str) {
    layout.paragraph(&TextRun::new(text).sized(9.0).muted());
}

pub fn empty(layout: &mut Layout, data: &ReportData, none: &str) {
    let none = if data.is_selective {
        layout.words.none_matches()
    } else {
        none
    };
    about(layout, none);
    layout.space(8.0);
}

pub fn notice(layout: &mut Layout, notice: Option<String>) {
    if let Some(notice) = notice {
        layout.paragraph(&TextRun::new(notice).sized(9.0).coloured(WARN));
    }
}

/// A user's name, with the identifier if others have the same name.
pub fn user(data: &ReportData, name: &Name) -> Cell {
    let mut cell = vec![TextRun::new(name.text.clone())];
    if data.persons.is_shared(name) {
        cell.push(TextRun::new(name.short_identifier()).sized(SMALL).muted());
    }
    cell
}

/// A user's name, and how they signed in.
pub fn signed_in_user(data: &ReportData, words: Words, name: &Name, means: AuthMethod) -> Cell {
    let mut cell = user(data, name);
    let means = words.means(means);
    // On the server, a user without a name is called "command line".
    if means != name.text {
        cell.push(TextRun::new(means).sized(SMALL).muted());
    }
    cell
}

pub fn when(words: Words, seq: u64, time: Timestamp) -> Cell {
    vec![
        TextRun::new(time.day()),
        TextRun::new(time.clock()).muted(),
        TextRun::new(words.entry_number(seq)).sized(SMALL).muted(),
    ]
}

const fn colour(outcome: Outcome) -> Colour {
    match outcome {
        Outcome::Succeeded => OK,
        Outcome::Failed => BAD,
        Outcome::Refused | Outcome::Unknown => WARN,
    }
}

pub fn result(words: Words, outcome: Option<Outcome>) -> TextRun {
    match outcome {
        Some(outcome) => {
            let word = TextRun::new(words.result(outcome)).bold();
            word.coloured(colour(outcome))
        }
        None => TextRun::new("–").muted(),
    }
}

/// The last column of a table of single entries.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Last {
    Result,
    /// The address that the request came from.
    Address,
}

/// A table of entries that are no part of a job.
struct Section<'a> {
    title: &'a str,
    explanation: &'a str,
    if_empty: &'a str,
    rows: &'a Rows<OtherRow, MAX_OTHERS>,
    last: Last,
}

fn others(layout: &mut Layout, data: &ReportData, section: Section) {
    let Section {
        title,
        explanation,
        if_empty,
        rows,
        last,
    } = section;
    let words = layout.words;
    if rows.total == 0 {
        layout.heading(title, 20.0);
        return empty(layout, data, if_empty);
    }
    heading(layout, title);
    if !explanation.is_empty() {
        about(layout, explanation);
    }
    notice(layout, rows.notice(words, title));
    layout.space(5.0);
    let last_title = match last {
        Last::Result => words.outcome(),
        Last::Address => words.from(),
    };
    let columns = [
        (words.when(), 0.115),
        (words.what(), 0.515),
        (words.who(), 0.19),
        (last_title, 0.18),
    ];
    let rows = rows.rows.iter().map(|row| other(words, data, row, last));
    let rows: Vec<Vec<Cell>> = rows.collect();
    layout.table(&columns, &rows);
}

pub fn event(words: Words, row: &OtherRow) -> Cell {
    let title = words.action_on(&row.action, row.member.as_deref());
    let title = match &row.cluster {
        Some(cluster) => format!("{title} ({cluster})"),
        None => title,
    };
    let mut cell = vec![TextRun::new(title).bold(), TextRun::new(row.text.clone())];
    cell.extend(
        row.reason
            .as_ref()
            .map(|reason| small(words.named(words.reason(), reason))),
    );
    cell
}

fn other(words: Words, data: &ReportData, row: &OtherRow, last: Last) -> Vec<Cell> {
    let address = row.from.clone().unwrap_or_else(|| "–".to_owned());
    let who = signed_in_user(data, words, &row.actor, row.means);
    vec![
        when(words, row.seq, row.time),
        event(words, row),
        who,
        vec![match last {
            Last::Result => result(words, row.outcome),
            Last::Address => TextRun::new(address).muted(),
        }],
    ]
}
