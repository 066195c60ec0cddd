//! Figures: number of entries by user, place in the report and cluster.

use crate::{
    ReportData,
    layout::{Anchor, Layout, TextRun},
    names::{Name, Tally},
    sheet::{ACCENT_SOFT, Colour, INK, MARGIN, MEASURE, MUTED},
    words::{Words, number},
};

/// Maximum number of listed users, and of clusters.
const MAX_USERS: usize = 16;
const MAX_CLUSTERS: usize = 8;
const GAP: f32 = 28.0;
const ROW: f32 = 16.0;
/// Width of an identifier next to its name.
const IDENTIFIER: f32 = 80.0;

/// A name and its number of entries.
struct Bar {
    name: String,
    /// Distinguishes users with the same name.
    identifier: Option<String>,
    colour: Colour,
    count: u64,
}

impl Bar {
    const fn new(name: String, colour: Colour, count: u64) -> Self {
        Self {
            name,
            identifier: None,
            colour,
            count,
        }
    }
}

pub fn write(layout: &mut Layout, data: &ReportData) {
    let words = layout.words;
    let users = ranked(words, &data.persons, MAX_USERS);
    let clusters = ranked(words, &data.clusters, MAX_CLUSTERS);
    // Bars do not continue on another page. The places and their title are as high as six of them.
    let rows = u16::try_from(users.len().max(clusters.len() + 6)).unwrap_or(u16::MAX);
    layout.heading(
        &words.appendix("D", words.summary()),
        30.0 + ROW * f32::from(rows),
    );
    layout.space(8.0);
    let width = (MEASURE - GAP) / 2.0;
    let (top, right) = (layout.y, MARGIN + width + GAP);
    bars(layout, MARGIN, width, words.by_person(), &users);
    let left_end = layout.y;
    layout.y = top;
    bars(layout, right, width, words.by_place(), &places(words, data));
    layout.space(8.0);
    bars(layout, right, width, words.by_cluster(), &clusters);
    layout.y = layout.y.max(left_end) + 6.0;
}

/// They add up to all entries of the report.
fn places(words: Words, data: &ReportData) -> [Bar; 3] {
    [
        (words.jobs(), data.in_jobs),
        (words.other_tables(), data.in_tables()),
        (words.routine(), data.counted()),
    ]
    .map(|(name, count)| Bar::new(name.to_owned(), INK, count))
}

fn ranked(words: Words, tally: &Tally, limit: usize) -> Vec<Bar> {
    let (names, others) = tally.ranked(limit);
    let bar = |(name, count): (&Name, u64)| {
        if name.text.is_empty() {
            Bar::new(words.not_signed_in().to_owned(), MUTED, count)
        } else if tally.is_namesake_on_server(name) {
            Bar {
                identifier: Some(words.on_server().to_owned()),
                ..Bar::new(name.text.clone(), INK, count)
            }
        } else {
            Bar {
                identifier: tally.is_shared(name).then(|| name.short_identifier()),
                ..Bar::new(name.text.clone(), INK, count)
            }
        }
    };
    let mut bars: Vec<Bar> = names.into_iter().map(bar).collect();
    if others > 0 {
        bars.push(Bar::new(words.others().to_owned(), MUTED, others));
    }
    bars
}

fn bars(layout: &mut Layout, x: f32, width: f32, title: &str, bars: &[Bar]) {
    layout.paragraph_in(x, width, &TextRun::new(title).bold().sized(9.5));
    layout.space(4.0);
    let highest = bars.iter().map(|bar| bar.count).max().unwrap_or(0);
    if bars.is_empty() {
        let none = layout.words.none();
        layout.paragraph_in(x, width, &TextRun::new(none).sized(8.5).muted());
    }
    let page = layout.pages().saturating_sub(1);
    for bar in bars {
        let top = layout.y;
        if let Some(sheet) = layout.sheet() {
            let length = width * part(bar.count, highest);
            sheet.ground(x, top, length, ROW - 3.0, ACCENT_SOFT);
        }
        let name = TextRun::new(bar.name.clone()).sized(8.5);
        let identifier = bar.identifier.clone();
        let identifier = identifier.map(|identifier| TextRun::new(identifier).sized(7.0).muted());
        // A long name leaves room for the identifier.
        let (mut end, mut room) = (x + 5.0, width - 50.0);
        if identifier.is_some() {
            room -= IDENTIFIER;
        }
        for run in [Some(name.coloured(bar.colour)), identifier] {
            let Some(run) = run else { break };
            let line = layout.lines(&run, room, 1).into_iter().next();
            if let (Some(line), Some(sheet)) = (line, layout.sheet()) {
                sheet.text(end, top + 9.6, &line, run.size, run.colour);
                end += line.width(run.size) + 5.0;
            }
            room = IDENTIFIER;
        }
        let count = TextRun::new(number(bar.count)).bold().sized(8.5);
        layout.place(page, x + width - 5.0, top + 9.6, &count, Anchor::End);
        layout.y = top + ROW;
    }
    layout.space(8.0);
}

/// Computed in thousandths, so that rounding does not differ between machines.
fn part(count: u64, highest: u64) -> f32 {
    let thousandths = count.saturating_mul(1000).checked_div(highest).unwrap_or(0);
    f32::from(u16::try_from(thousandths).unwrap_or(1000)) / 1000.0
}
