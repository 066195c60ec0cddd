//! The table of jobs, and the cells that the first page shares with it.

use quorate_model::{RecoveryMethod, Timestamp};

use crate::{
    Language, ReportData,
    job::{Job, JobState},
    labels::capitalized,
    layout::{Cell, Layout, TextRun},
    rows::Exception,
    sheet::{BAD, MUTED, OK, WARN},
    tables::{SMALL, about, empty, heading, notice, signed_in_user, small, user, when},
    words::Words,
};

/// Maximum number of clusters or groups whose changes a row describes, and of its remarks.
const MAX_DETAILS: usize = 4;

pub fn write(layout: &mut Layout, data: &ReportData) {
    let words = layout.words;
    heading(layout, words.jobs());
    if data.jobs.total == 0 {
        return empty(layout, data, words.no_jobs());
    }
    about(layout, words.jobs_about());
    notice(layout, data.jobs.notice(words, words.jobs()));
    layout.space(5.0);
    let columns = [
        (words.when(), 0.115),
        (words.job(), 0.405),
        (words.requested_by(), 0.2),
        (words.approved_by(), 0.16),
        (words.outcome(), 0.12),
    ];
    let row = |job: &Job| {
        let mut what = summary(words, data, job);
        what.extend(effects(words, job));
        what.extend(remarks(words, job));
        if job.outside > 0 {
            what.push(small(words.partly_outside(job.outside)));
        }
        vec![
            when(words, job.seq, job.time),
            what,
            request(words, data, job),
            approvals(words, data, job),
            result(words, job),
        ]
    };
    let rows: Vec<Vec<Cell>> = data.jobs.rows.iter().map(row).collect();
    layout.table(&columns, &rows);
}

/// The title, and what makes the job an exception.
pub fn summary(words: Words, data: &ReportData, job: &Job) -> Cell {
    let mut cell = vec![TextRun::new(title(words, job)).bold()];
    if let Some(recovery) = &job.recovery {
        let effect = match (job.state, recovery.method) {
            (JobState::Succeeded, RecoveryMethod::Survivor) => words.rebuilt_from_survivor(),
            (JobState::Succeeded, RecoveryMethod::Restore | RecoveryMethod::Rebuild) => {
                words.replaced_by_snapshot()
            }
            (JobState::Succeeded, RecoveryMethod::Undo) => words.returned_to_former_data(),
            (state, _) if state.is_final() && !recovery.may_have_replaced_data => {
                words.before_replacing()
            }
            _ => words.may_be_replaced(),
        };
        cell.push(TextRun::new(effect).coloured(BAD));
        cell.push(TextRun::new(words.source(&recovery.source)));
        let loss = recovery
            .loss
            .strip_prefix("Loses ")
            .unwrap_or(&recovery.loss);
        cell.push(TextRun::new(words.loss(loss)));
        let undone = data.undone.get(&job.id);
        cell.extend(undone.map(|time| TextRun::new(words.undone(&time.in_words())).bold()));
    }
    if !job.overridden.is_empty() {
        cell.push(TextRun::new(words.overridden(&words.list(&job.overridden))).coloured(BAD));
    } else if job.exceptions.contains(&Exception::Forced) {
        let text = match job.change {
            Some(_) => words.accepted(),
            None => words.was_forced(),
        };
        cell.push(TextRun::new(text).coloured(BAD));
    }
    if job.exceptions.contains(&Exception::Emergency) {
        cell.push(TextRun::new(words.by_emergency_access()).coloured(BAD));
    }
    cell
}

/// With the clusters that it does not name itself.
fn title(words: Words, job: &Job) -> String {
    let title = match &job.change {
        Some((action, member)) if job.title.is_empty() || words.0 != Language::English => {
            words.action_on(action, member.as_deref())
        }
        _ if job.title.is_empty() => words.untitled().to_owned(),
        _ => job.title.clone(),
    };
    let is_named =
        |cluster: &String| cluster.is_empty() || title.split(' ').any(|word| word == cluster);
    if job.effects.keys().all(is_named) {
        title
    } else {
        format!("{title} ({})", words.list(job.effects.keys()))
    }
}

fn effects(words: Words, job: &Job) -> Cell {
    let mut texts = Vec::new();
    for (cluster, effect) in &job.effects {
        let text = effect.sentences(words).join(" ");
        match job.effects.len() {
            _ if text.is_empty() => {}
            1 => texts.push(text),
            _ => texts.push(words.named(cluster, &text)),
        }
    }
    if texts.len() > MAX_DETAILS {
        let more = texts.split_off(MAX_DETAILS).len();
        texts.push(words.more_clusters(more));
    }
    if texts.is_empty() && job.recovery.is_none() {
        texts.extend(job.outcome.clone());
    }
    texts.into_iter().map(TextRun::new).collect()
}

/// The newest ones, because they explain the result.
pub fn remarks(words: Words, job: &Job) -> Cell {
    let earlier = job.remarks.len().saturating_sub(MAX_DETAILS);
    let mut cell = Vec::new();
    if earlier > 0 {
        cell.push(small(words.earlier_remarks(earlier)));
    }
    for remark in job.remarks.iter().skip(earlier) {
        let text = &remark.text;
        // Only the texts of Quorate itself may begin with a name, which must keep its case.
        let text = match (&remark.by, &remark.reason) {
            (Some(by), Some(reason)) => {
                format!("{} ({})", capitalized(text), words.named(by, reason))
            }
            (Some(by), None) => format!("{} ({by})", capitalized(text)),
            (None, Some(reason)) => format!("{text} ({reason})"),
            (None, None) => text.clone(),
        };
        cell.push(TextRun::new(text).sized(SMALL));
    }
    cell
}

fn request(words: Words, data: &ReportData, job: &Job) -> Cell {
    let Some(request) = &job.request else {
        return vec![TextRun::new(words.not_in_report()).muted()];
    };
    let mut cell = signed_in_user(data, words, &request.by, request.means);
    cell.extend(job.ticket.clone().map(TextRun::new));
    cell.push(match &request.reason {
        Some(reason) => TextRun::new(format!("“{reason}”")),
        None => TextRun::new(words.no_reason()).muted(),
    });
    cell
}

fn approvals(words: Words, data: &ReportData, job: &Job) -> Cell {
    let mut cell = Vec::new();
    for approval in job.approvals.values() {
        cell.extend(user(data, &approval.by));
        cell.push(later(job, approval.time));
    }
    // Last, so that a long reason cannot displace a name.
    for approval in job.approvals.values() {
        cell.extend(
            approval
                .reason
                .as_ref()
                .map(|reason| match job.approvals.len() {
                    1 => small(format!("“{reason}”")),
                    _ => small(words.named(&approval.by.text, &format!("“{reason}”"))),
                }),
        );
    }
    if cell.is_empty() {
        cell.push(no_approval(words, job));
    }
    cell
}

pub fn no_approval(words: Words, job: &Job) -> TextRun {
    let text = match (job.has_all_approvals, job.needs_approval) {
        (false, _) => words.not_in_report(),
        (true, true) => words.nobody(),
        (true, false) => words.not_required(),
    };
    TextRun::new(text).muted()
}

/// With its day, unless the job began on that day.
fn later(job: &Job, time: Timestamp) -> TextRun {
    if time.day() == job.time.day() {
        small(time.clock())
    } else {
        small(format!("{} {}", time.day(), time.clock()))
    }
}

pub fn result(words: Words, job: &Job) -> Cell {
    let (text, colour) = match job.state {
        JobState::NotStarted => (words.not_started(), MUTED),
        JobState::Unfinished => (words.unfinished(), WARN),
        JobState::Paused => (words.paused(), WARN),
        JobState::Unknown => (words.unknown(), WARN),
        JobState::Succeeded => (words.succeeded(), OK),
        JobState::Failed => (words.failed(), BAD),
        JobState::Stopped => (words.stopped(), BAD),
        JobState::Cancelled => (words.cancelled(), WARN),
        JobState::Denied => (words.denied(), WARN),
        JobState::Expired => (words.expired(), WARN),
        JobState::NotGranted => (words.not_granted(), WARN),
        JobState::EndedByForce => (words.ended_by_force(), BAD),
    };
    let mut cell = vec![TextRun::new(text).bold().coloured(colour)];
    if let Some((seq, time)) = job.decided.filter(|(seq, _)| *seq != job.seq) {
        cell.extend([later(job, time), small(words.entry_number(seq))]);
    }
    cell
}
