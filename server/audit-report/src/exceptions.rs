//! Recoveries, forced actions and emergency access: on the first page, and in a chapter if they do not fit there.

use crate::{
    ReportData,
    job::Job,
    job_table,
    layout::{Cell, Layout, TextRun},
    rows::{Exception, OtherRow},
    tables,
    words::Words,
};

/// Recoveries first, and each kind by time.
pub fn rows(words: Words, data: &ReportData) -> Vec<Vec<Cell>> {
    let jobs = data.exceptional_jobs.rows.iter();
    let jobs = jobs.map(|job| {
        (
            (job.exceptions.first().copied(), job.seq),
            of_job(words, data, job),
        )
    });
    let events = data.exceptional_events.rows.iter();
    let events = events.map(|row| ((row.exception, row.seq), of_event(words, data, row)));
    let mut all: Vec<_> = jobs.chain(events).collect();
    all.sort_by_key(|(order, _)| *order);
    all.into_iter().map(|(_, row)| row).collect()
}

fn of_job(words: Words, data: &ReportData, job: &Job) -> Vec<Cell> {
    let mut what = job_table::summary(words, data, job);
    // They name who has ended it by force.
    if job.exceptions.contains(&Exception::Forced) {
        what.extend(job_table::remarks(words, job));
    }
    let mut requester = match &job.request {
        Some(request) => tables::user(data, &request.by),
        None => vec![TextRun::new(words.not_in_report()).muted()],
    };
    requester.extend(job.ticket.clone().map(tables::small));
    let approvals = job.approvals.values();
    let mut approvers: Cell = approvals
        .flat_map(|approval| tables::user(data, &approval.by))
        .collect();
    if approvers.is_empty() {
        approvers.push(job_table::no_approval(words, job));
    }
    vec![
        tables::when(words, job.seq, job.time),
        what,
        requester,
        approvers,
        job_table::result(words, job),
    ]
}

fn of_event(words: Words, data: &ReportData, row: &OtherRow) -> Vec<Cell> {
    vec![
        tables::when(words, row.seq, row.time),
        tables::event(words, row),
        tables::signed_in_user(data, words, &row.actor, row.means),
        vec![TextRun::new(words.not_required()).muted()],
        vec![tables::result(words, row.outcome)],
    ]
}

pub fn table(layout: &mut Layout, rows: &[Vec<Cell>]) {
    let words = layout.words;
    let columns = [
        (words.when(), 0.115),
        (words.what(), 0.505),
        (words.who(), 0.135),
        (words.approved_by(), 0.125),
        (words.outcome(), 0.12),
    ];
    layout.space(5.0);
    layout.table(&columns, rows);
}

/// The rows that the first page has no room for.
pub fn write_rest(layout: &mut Layout, data: &ReportData, rows: &[Vec<Cell>]) {
    if rows.is_empty() {
        return;
    }
    let words = layout.words;
    tables::heading(layout, words.more_exceptions());
    tables::notice(layout, data.exceptional_jobs.notice(words, words.jobs()));
    tables::notice(layout, data.exceptional_events.notice(words, words.what()));
    table(layout, rows);
}
