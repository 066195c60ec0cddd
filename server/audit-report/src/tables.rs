//! The tables: changes to clusters with before and after, changes to access, and everything that was refused
//! or failed.

use quorate_model::{AuthMethod, Timestamp, audit::Outcome};

use crate::{
    ReportData,
    layout::{Cell, Layout, TextRun},
    names::Name,
    recorded_state::{StateChange, StateField},
    report_data::MAX_OTHERS,
    rows::{ChangeRow, Difference, OtherRow, Rows},
    sheet::{BAD, Colour, OK, WARN},
    words::Words,
};

/// Size of what explains the text above it.
const SMALL: f32 = 7.2;

pub fn write(layout: &mut Layout, data: &ReportData) {
    changes(layout, data);
    let words = layout.words;
    if data.approved.total > 0 {
        others(
            layout,
            data,
            Section {
                title: words.approvals(),
                explanation: words.approvals_about(),
                if_empty: "",
                rows: &data.approved,
                last: Last::Reason,
            },
        );
    }
    others(
        layout,
        data,
        Section {
            title: words.access(),
            explanation: words.access_about(),
            if_empty: words.no_access(),
            rows: &data.access,
            last: Last::Result,
        },
    );
    others(
        layout,
        data,
        Section {
            title: words.refusals(),
            explanation: words.refusals_about(),
            if_empty: words.no_refusals(),
            rows: &data.refusals,
            last: Last::Address,
        },
    );
    others(
        layout,
        data,
        Section {
            title: words.sign_ins(),
            explanation: "",
            if_empty: words.no_sign_ins(),
            rows: &data.sign_ins,
            last: Last::Address,
        },
    );
    others(
        layout,
        data,
        Section {
            title: words.administration(),
            explanation: words.administration_about(),
            if_empty: words.no_administration(),
            rows: &data.administration,
            last: Last::Result,
        },
    );
}

fn changes(layout: &mut Layout, data: &ReportData) {
    let words = layout.words;
    heading(layout, words.changes());
    if data.changes.total == 0 {
        return empty(layout, words.no_changes());
    }
    about(layout, words.changes_about());
    // For a change that began before these entries, the approvals are in its intent and thus unknown.
    let was_not_approved =
        |row: &ChangeRow| row.approvals.is_empty() && row.without_intent.is_none();
    if data.changes.rows.iter().all(was_not_approved) {
        about(layout, words.nothing_approved());
    }
    notice(layout, data.changes.notice(words, words.changes()));
    layout.space(5.0);
    let columns = [
        (words.when(), 0.13),
        (words.change(), 0.26),
        (words.requested_by(), 0.14),
        (words.approved_by(), 0.13),
        (words.why(), 0.19),
        (words.outcome(), 0.15),
    ];
    let rows = data.changes.rows.iter().map(|row| change(words, data, row));
    let rows: Vec<Vec<Cell>> = rows.collect();
    layout.table(&columns, &rows);
}

/// A title that stays on the same page as the first row of its table.
fn heading(layout: &mut Layout, title: &str) {
    layout.heading(title, 110.0);
}

fn about(layout: &mut Layout, text: &str) {
    layout.paragraph(&TextRun::new(text).sized(9.0).muted());
}

fn empty(layout: &mut Layout, none: &str) {
    about(layout, none);
    layout.space(8.0);
}

fn notice(layout: &mut Layout, notice: Option<String>) {
    if let Some(notice) = notice {
        layout.paragraph(&TextRun::new(notice).sized(9.0).coloured(WARN));
    }
}

fn change(words: Words, data: &ReportData, row: &ChangeRow) -> Vec<Cell> {
    let title = match &row.member {
        Some(member) => words.action_on(&row.action, member),
        None => words.action(&row.action),
    };
    let mut what = vec![
        TextRun::new(title).bold(),
        TextRun::new(row.cluster.clone()),
    ];
    what.extend(difference(words, row));
    if let Some(intent) = row.without_intent {
        what.push(
            TextRun::new(words.began_before(intent))
                .sized(SMALL)
                .muted(),
        );
    }
    let mut why = vec![match &row.reason {
        Some(reason) => TextRun::new(reason.clone()),
        None => TextRun::new(words.no_reason()).muted(),
    }];
    why.extend(
        row.ticket
            .clone()
            .map(|ticket| TextRun::new(ticket).muted()),
    );
    let approvals = match row.approvals.is_empty() {
        true if row.without_intent.is_some() => vec![TextRun::new("–").muted()],
        true => vec![TextRun::new(words.nobody()).muted()],
        false => {
            let approvals = row.approvals.iter();
            approvals.flat_map(|name| user(data, name)).collect()
        }
    };
    let requester = signed_in_user(data, words, &row.actor, row.means);
    vec![
        when(words, row.seq, row.time),
        what,
        requester,
        approvals,
        why,
        outcome(words, row),
    ]
}

/// A user's name, with the identifier if others have the same name.
fn user(data: &ReportData, name: &Name) -> Cell {
    let mut cell = vec![TextRun::new(name.text.clone())];
    if data.persons.is_shared(name) {
        cell.push(TextRun::new(name.short_identifier()).sized(SMALL).muted());
    }
    cell
}

/// A user's name, and how they signed in.
fn signed_in_user(data: &ReportData, words: Words, name: &Name, means: AuthMethod) -> Cell {
    let mut cell = user(data, name);
    let means = words.means(means);
    // On the server, a user without a name is called "command line".
    if means != name.text {
        cell.push(TextRun::new(means).sized(SMALL).muted());
    }
    cell
}

fn when(words: Words, seq: u64, time: Timestamp) -> Cell {
    vec![
        TextRun::new(time.day()),
        TextRun::new(time.clock()).muted(),
        TextRun::new(words.entry_number(seq)).sized(SMALL).muted(),
    ]
}

fn difference(words: Words, row: &ChangeRow) -> Cell {
    let text = match &row.difference {
        Difference::Changes(changes) => {
            let member = row.member.as_deref();
            let changes = changes
                .iter()
                .map(|change| state_change(words, change, member));
            return changes
                .map(|text| TextRun::new(text).sized(SMALL).muted())
                .collect();
        }
        Difference::Unseen => words.unseen(),
        Difference::Same => words.same(),
    };
    vec![TextRun::new(text).sized(SMALL).muted()]
}

/// One difference as text. The changed `member` is already in the title of the row.
fn state_change(words: Words, change: &StateChange, member: Option<&str>) -> String {
    let role = |role: &Option<String>| role.as_ref().map(|role| words.role(role));
    let (before, after) = (&change.before, &change.after);
    let (name, before, after) = match &change.field {
        StateField::More(count) => return words.more_members(*count),
        StateField::Member(name) if member == Some(name) => {
            (words.role_label(), role(before), role(after))
        }
        StateField::Member(name) => (name.as_str(), role(before), role(after)),
        StateField::Voters => (words.voters(), before.clone(), after.clone()),
        StateField::Leader => (words.leader(), before.clone(), after.clone()),
        StateField::Tolerates => (words.tolerates(), before.clone(), after.clone()),
    };
    match (before, after) {
        (Some(before), Some(after)) => words.changed(name, &before, &after),
        (None, Some(after)) => words.added(name, &after),
        (Some(before), None) => words.removed_from(name, &before),
        (None, None) => name.to_owned(),
    }
}

const fn colour(outcome: Outcome) -> Colour {
    match outcome {
        Outcome::Succeeded => OK,
        Outcome::Failed => BAD,
        Outcome::Refused | Outcome::Unknown => WARN,
    }
}

fn result(words: Words, outcome: Option<Outcome>) -> TextRun {
    match outcome {
        Some(outcome) => {
            let word = TextRun::new(words.result(outcome)).bold();
            word.coloured(colour(outcome))
        }
        None => TextRun::new("–").muted(),
    }
}

fn outcome(words: Words, row: &ChangeRow) -> Cell {
    let Some(ending) = &row.outcome else {
        return vec![TextRun::new(words.no_outcome()).coloured(WARN)];
    };
    let entry = words.entry_number(ending.seq);
    let mut cell = vec![
        result(words, ending.outcome),
        TextRun::new(entry).sized(SMALL).muted(),
    ];
    // Only outcomes other than success are explained.
    if ending.outcome != Some(Outcome::Succeeded) {
        cell.push(TextRun::new(ending.text.clone()).sized(SMALL));
    }
    if ending.outside {
        cell.push(TextRun::new(words.outside_one()).sized(SMALL).muted());
    }
    cell
}

/// The last column of a table of single entries.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Last {
    Result,
    /// The address that the request came from.
    Address,
    Reason,
}

/// A table of entries other than changes.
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
    heading(layout, title);
    if rows.total == 0 {
        return empty(layout, if_empty);
    }
    if !explanation.is_empty() {
        about(layout, explanation);
    }
    notice(layout, rows.notice(words, title));
    layout.space(5.0);
    let last_title = match last {
        Last::Result => words.outcome(),
        Last::Address => words.from(),
        Last::Reason => words.reason(),
    };
    let columns = [
        (words.when(), 0.13),
        (words.what(), 0.5),
        (words.who(), 0.19),
        (last_title, 0.18),
    ];
    let rows = rows.rows.iter().map(|row| other(words, data, row, last));
    let rows: Vec<Vec<Cell>> = rows.collect();
    layout.table(&columns, &rows);
}

fn other(words: Words, data: &ReportData, row: &OtherRow, last: Last) -> Vec<Cell> {
    let title = match &row.member {
        Some(member) => words.action_on(&row.action, member),
        None => words.action(&row.action),
    };
    let mut what = vec![TextRun::new(title).bold()];
    what.extend(row.cluster.clone().map(TextRun::new));
    let reason = row.reason.clone().unwrap_or_else(|| "–".to_owned());
    // The text of an approved change is its title.
    if last != Last::Reason {
        what.push(TextRun::new(row.text.clone()));
        if row.reason.is_some() {
            let reason = words.named(words.reason(), &reason);
            what.push(TextRun::new(reason).sized(SMALL).muted());
        }
    }
    let address = row.from.clone().unwrap_or_else(|| "–".to_owned());
    let who = signed_in_user(data, words, &row.actor, row.means);
    vec![
        when(words, row.seq, row.time),
        what,
        who,
        vec![match last {
            Last::Result => result(words, row.outcome),
            Last::Address => TextRun::new(address).muted(),
            Last::Reason => TextRun::new(reason),
        }],
    ]
}
