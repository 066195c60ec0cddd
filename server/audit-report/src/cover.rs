//! The title page: recoveries and other exceptions, what the report covers, whether the log is complete, and where to find what.

use quorate_model::audit::Filter;

use crate::{
    ReportContext, ReportData, exceptions,
    layout::{Anchor, Body, Cell, Layout, TextRun},
    rows::Exception,
    sheet::{BAD, Colour, INK, LINE, MARGIN, MEASURE, OK, WARN},
    words::{Words, number},
};

/// Maximum number of clusters that are named.
const MAX_CLUSTERS: usize = 8;
/// Maximum length of a filter value: the last page has it in full.
const MAX_VALUE: usize = 120;

/// How many of these exceptions fit on the page, found by trying. `layout` must be empty, and stays so.
pub fn fitting_rows(
    layout: &mut Layout,
    data: &ReportData,
    context: &ReportContext<'_>,
    rows: &[Vec<Cell>],
) -> usize {
    const MAX_ROWS: usize = 10;
    let fits = |count: &usize| {
        // Leaves room for the notice about them.
        layout.faces.uncovered = 1;
        let (first, rest) = rows.split_at(*count);
        write(layout, data, context, first, rest.len());
        let pages = layout.pages();
        layout.take();
        layout.faces.uncovered = 0;
        pages == 1
    };
    (1..=rows.len().min(MAX_ROWS)).rev().find(fits).unwrap_or(0)
}

/// `rows` are the exceptions for this page, and `more` of them follow on the next.
pub fn write(
    layout: &mut Layout,
    data: &ReportData,
    context: &ReportContext<'_>,
    rows: &[Vec<Cell>],
    more: usize,
) {
    let words = layout.words;
    layout.turn();
    layout.mark(words.title());
    head(layout, data);
    let size = context.checkpoint().size;
    let sentence = match (context.removed, data.left_out) {
        (1.., 0) => words.rest_of_log(context.removed + 1, size),
        _ => words.scope(data.shown, size),
    };
    layout.paragraph(&TextRun::new(sentence).sized(10.5));
    layout.space(10.0);
    figures(layout, data);
    layout.space(14.0);
    layout.paragraph(&TextRun::new(words.exceptions()).bold().sized(11.5));
    layout.space(2.0);
    layout.paragraph(&TextRun::new(absent_exceptions(words, data, context.filter)).sized(9.0));
    if more > 0 {
        let notice = TextRun::new(words.on_next_page(more));
        layout.paragraph(&notice.bold().sized(9.0).coloured(BAD));
    }
    exceptions::table(layout, rows);
    facts(layout, data, context);
    layout.space(8.0);
    completeness(layout, data, context);
}

/// Names the kinds that did not occur. A filter that may hide some permits no such statement.
fn absent_exceptions(words: Words, data: &ReportData, filter: &Filter) -> String {
    let others = Filter {
        from: None,
        to: None,
        cluster: None,
        ..filter.clone()
    };
    if others != Filter::default() {
        return words.filter_hides_exceptions().to_owned();
    }
    let sentence = |kind: Exception| match kind {
        Exception::Emergency if filter.cluster.is_some() => Some(words.filter_hides_sign_ins()),
        _ if data.count_of(kind) > 0 => None,
        Exception::Recovery => Some(words.no_recovery()),
        Exception::Forced => Some(words.nothing_forced()),
        Exception::Emergency => Some(words.no_emergency()),
    };
    let kinds = [Exception::Recovery, Exception::Forced, Exception::Emergency];
    let sentences: Vec<&str> = kinds.into_iter().filter_map(sentence).collect();
    sentences.join(" ")
}

fn head(layout: &mut Layout, data: &ReportData) {
    let words = layout.words;
    let page = layout.pages().saturating_sub(1);
    if let Some(sheet) = layout.sheet() {
        sheet.logo(MARGIN + 10.0, 67.0, 8.0);
    }
    let brand = TextRun::new("Quorate").bold().sized(12.0);
    layout.place(page, MARGIN + 28.0, 71.2, &brand, Anchor::Start);
    layout.y = 88.0;
    layout.paragraph(&TextRun::new(words.title()).bold().sized(24.0));
    if let (Some((_, from)), Some((_, to))) = (data.first, data.last) {
        let days = match (from.day(), to.day()) {
            (first, last) if first == last => first,
            (first, last) => words.time_from_to(&first, &last),
        };
        layout.paragraph(&TextRun::new(days).sized(12.0).muted());
    }
    layout.space(4.0);
}

/// The number of rows in the most important tables.
fn figures(layout: &mut Layout, data: &ReportData) {
    const HEIGHT: f32 = 44.0;
    const GAP: f32 = 14.0;
    let words = layout.words;
    let figures = [
        (data.count_of(Exception::Recovery), words.recoveries(), BAD),
        (
            data.count_of(Exception::Forced),
            words.forced_actions(),
            BAD,
        ),
        (
            data.count_of(Exception::Emergency),
            words.emergency_actions(),
            BAD,
        ),
        (data.jobs.total, words.jobs(), INK),
        (data.access.total, words.access(), INK),
    ];
    let (top, width) = (layout.y, (MEASURE - 4.0 * GAP) / 5.0);
    for ((count, label, colour), column) in figures.into_iter().zip([0.0, 1.0, 2.0, 3.0, 4.0]) {
        let colour = if count == 0 { INK } else { colour };
        let x = MARGIN + (width + GAP) * column;
        if let Some(sheet) = layout.sheet() {
            sheet.ground(x, top, width, 0.8, LINE);
        }
        layout.y = top + 7.0;
        let count = TextRun::new(number(count))
            .bold()
            .sized(19.0)
            .coloured(colour);
        layout.paragraph_in(x, width, &count);
        let label = TextRun::new(label).sized(8.5).muted();
        layout.paragraph_in(x, width, &label);
    }
    layout.y = top + HEIGHT;
}

fn facts(layout: &mut Layout, data: &ReportData, context: &ReportContext<'_>) {
    let words = layout.words;
    let (shown, more) = data.clusters.ranked(MAX_CLUSTERS);
    let mut clusters: Vec<&str> = shown.iter().map(|(name, _)| name.text.as_str()).collect();
    clusters.sort_unstable();
    if more > 0 {
        clusters.push(words.others());
    }
    if clusters.is_empty() {
        clusters.push(words.none());
    }
    let period = match (data.first, data.last) {
        (Some((_, from)), Some((_, to))) => {
            let from = format!("{} {}", from.day(), from.clock());
            words.time_from_to(&from, &to.in_words())
        }
        _ => words.none().to_owned(),
    };
    let mut facts = vec![
        (words.clusters(), clusters.join(", ")),
        (words.period(), period),
        (
            words.filter(),
            filter_text(words, context.filter).join("; "),
        ),
    ];
    if !context.made_by.is_empty() {
        facts.push((words.made_by(), context.made_by.to_owned()));
    }
    facts.push((words.log(), context.checkpoint().origin.clone()));
    let facts: Vec<(TextRun, Vec<TextRun>)> = facts
        .into_iter()
        .map(|(name, value)| {
            let name = TextRun::new(name).sized(9.0).muted();
            (name, vec![TextRun::new(value).sized(9.0)])
        })
        .collect();
    layout.facts(MARGIN, &facts);
}

/// The filter as readable text.
fn filter_text(words: Words, filter: &Filter) -> Vec<String> {
    let mut all = Vec::new();
    all.extend(filter.from.map(|time| words.since_time(&time.in_words())));
    all.extend(filter.to.map(|time| words.before_time(&time.in_words())));
    for (name, value) in [
        (words.cluster(), &filter.cluster),
        (words.person(), &filter.actor),
        (words.change_id(), &filter.change),
        (words.text(), &filter.text),
    ] {
        let value = value.as_ref().map(|value| beginning(value));
        all.extend(value.map(|value| words.named(name, &value)));
    }
    if !filter.kinds.is_empty() {
        let kinds: Vec<&str> = filter.kinds.iter().map(|kind| words.kind(*kind)).collect();
        all.push(words.named(words.kinds(), &kinds.join(", ")));
    }
    if let Some(outcome) = filter.outcome {
        all.push(words.named(words.outcome(), words.ended(outcome)));
    }
    if all.is_empty() {
        all.push(words.no_filter().to_owned());
    }
    all
}

fn beginning(value: &str) -> String {
    match value.char_indices().nth(MAX_VALUE) {
        Some((at, _)) => format!("{}…", value.get(..at).unwrap_or_default()),
        None => value.to_owned(),
    }
}

/// Highlighted, because everything else depends on it.
fn completeness(layout: &mut Layout, data: &ReportData, context: &ReportContext<'_>) {
    const SIDE: f32 = 14.0;
    let words = layout.words;
    let colour: Colour = match data.incomplete_before {
        Some(_) => WARN,
        None => OK,
    };
    let statements = statements(words, data, context, layout.faces.uncovered);
    let statements: Vec<(TextRun, Vec<TextRun>)> = statements
        .into_iter()
        .map(|(name, texts)| {
            let texts = texts.into_iter().map(|text| TextRun::new(text).sized(9.0));
            (TextRun::new(name).bold().sized(9.0), texts.collect())
        })
        .collect();
    let (page, top) = (layout.pages(), layout.y);
    let title = TextRun::new(words.completeness()).bold().sized(11.5);
    layout.paragraph_in(MARGIN + SIDE, MEASURE - SIDE, &title);
    layout.space(5.0);
    layout.facts(MARGIN + SIDE, &statements);
    let bottom = layout.y - 4.0;
    if layout.pages() == page
        && let Some(sheet) = layout.sheet()
    {
        sheet.ground(MARGIN, top, 2.4, bottom - top, colour);
    }
}

/// What was checked, and everything that is missing, each with its reason.
fn statements(
    words: Words,
    data: &ReportData,
    context: &ReportContext<'_>,
    uncovered: u64,
) -> Vec<(&'static str, Vec<String>)> {
    let size = context.checkpoint().size;
    let first = context.removed + 1;
    let mut entries = vec![match data.incomplete_before {
        Some(entry) => words.incomplete_before(entry),
        None => words.all_are_here(first, size),
    }];
    if data.left_out > 0 {
        entries.push(words.left_out(data.left_out));
    }
    if context.filter.cluster.is_some() {
        entries.push(words.without_cluster().to_owned());
    }
    entries.push(words.after_it(size));
    let mut all = vec![(words.complete(), entries)];
    if context.removed > 0 {
        all.push((words.deleted(), vec![words.removed(context.removed)]));
    }
    let verified = words.verified_at(&context.signed_at.in_words());
    all.push((words.verified(), vec![verified]));
    all.push((words.copies(), vec![copies(words, context)]));
    let tables = tables(words, data, uncovered);
    if !tables.is_empty() {
        all.push((words.tables(), tables));
    }
    all
}

fn copies(words: Words, context: &ReportContext<'_>) -> String {
    if context.copies.is_empty() {
        return words.no_copies().to_owned();
    }
    let copies = context.copies.iter();
    let copies: Vec<String> = copies
        .map(|copy| words.copy(&copy.name, copy.entries, &copy.at.day()))
        .collect();
    words.copied(&copies.join(", "))
}

/// What the tables leave out.
fn tables(words: Words, data: &ReportData, uncovered: u64) -> Vec<String> {
    let mut all = Vec::new();
    if data.counted() > 0 {
        all.push(words.unlisted(data.counted()));
    }
    if data.outside > 0 {
        all.push(words.outside(data.outside));
    }
    all.extend(data.jobs.notice(words, words.jobs()));
    for (table, title) in [
        (&data.access, words.access()),
        (&data.refusals, words.refusals()),
        (&data.sign_ins, words.sign_ins()),
        (&data.administration, words.administration()),
    ] {
        all.extend(table.notice(words, title));
    }
    if data.cut > 0 {
        all.push(words.cut(data.cut));
    }
    if uncovered > 0 {
        all.push(words.uncovered(uncovered));
    }
    all
}

/// The chapters and their pages, if there is room for them.
pub fn contents(layout: &mut Layout, body: &Body) {
    const ROW: f32 = 14.0;
    let words = layout.words;
    let rows = f32::from(u16::try_from(body.marks.len()).unwrap_or(u16::MAX));
    if layout.room() < 44.0 + rows * ROW {
        return;
    }
    layout.space(20.0);
    let title = TextRun::new(words.contents()).bold().sized(11.5);
    layout.paragraph(&title);
    layout.space(4.0);
    // The cover comes before them.
    let before = layout.pages();
    let page = before.saturating_sub(1);
    for (title, at) in &body.marks {
        let baseline = layout.y + 10.0;
        let title = TextRun::new(title.clone()).sized(9.0);
        layout.place(page, MARGIN, baseline, &title, Anchor::Start);
        let number = TextRun::new((before + at + 1).to_string()).sized(9.0);
        layout.place(page, MARGIN + MEASURE, baseline, &number, Anchor::End);
        layout.y += ROW;
        let y = layout.y - 1.0;
        if let Some(sheet) = layout.sheet() {
            sheet.rule(MARGIN, y, MEASURE, LINE);
        }
    }
}
