//! The last page: how to check the report with the bundle, and what that proves.

use quorate_audit_verify::manifest::hex;
use quorate_model::{Timestamp, audit::Filter};

use crate::{
    BundleFile, ReportContext, ReportData,
    layout::{Anchor, Layout, TextRun},
    sheet::{MARGIN, MEASURE},
};

/// Height of the chapter with one key. It starts on a new page only if it does not fit below the last table,
/// so that no page is almost empty.
const HEIGHT: f32 = 465.0;
const KEY: f32 = 12.0;

pub fn write(layout: &mut Layout, data: &ReportData, context: &ReportContext<'_>) {
    let words = layout.words;
    let keys = f32::from(u16::try_from(context.keys.len()).unwrap_or(u16::MAX));
    layout.heading(words.verification(), HEIGHT + 2.0 * keys * KEY);
    text(layout, words.about_bundle());
    let BundleFile { name, sha256 } = context.bundle;
    step(layout, "1", words.get_key());
    let (file, check, compare) = match context.package {
        Some(package) => (
            package,
            words.run_package_check(),
            words.unpack_and_compare(),
        ),
        None => (name.as_str(), words.run_check(), words.compare()),
    };
    step(layout, "2", check);
    layout.verbatim(&format!("quorate audit verify {file} --key keys.txt"));
    step(layout, "3", compare);
    layout.verbatim(&format!("sha256sum {name}\n{}  {name}", hex(sha256)));
    layout.subheading(words.proves());
    text(
        layout,
        match (data.left_out, data.incomplete_before) {
            (0, None) => words.proves_whole(),
            _ => words.proves_part(),
        },
    );
    text(layout, words.proves_not());
    layout.subheading(words.details());
    details(layout, context);
}

fn text(layout: &mut Layout, text: &str) {
    layout.paragraph(&TextRun::new(text).sized(9.0));
    layout.space(4.0);
}

fn step(layout: &mut Layout, number: &str, text: &str) {
    const INDENT: f32 = 14.0;
    let (page, top) = (layout.pages().saturating_sub(1), layout.y);
    let number = TextRun::new(number).bold().sized(9.0);
    layout.place(
        page,
        MARGIN,
        top + number.size * 1.04,
        &number,
        Anchor::Start,
    );
    let text = TextRun::new(text).sized(9.0);
    layout.paragraph_in(MARGIN + INDENT, MEASURE - INDENT, &text);
    layout.space(4.0);
}

fn details(layout: &mut Layout, context: &ReportContext<'_>) {
    let words = layout.words;
    let keys: Vec<String> = context.keys.iter().map(ToString::to_string).collect();
    let option = |(name, value): (&str, String)| {
        let quoted = value.replace('\'', "'\\''");
        format!(" --{name} '{quoted}'")
    };
    let options: String = conditions(context.filter).into_iter().map(option).collect();
    let (size, name) = (context.checkpoint().size, &context.bundle.name);
    let again = format!("quorate audit export --data DIR --size {size}{options} --out {name}");
    for (label, text) in [
        (words.checkpoint(), context.note.trim_end()),
        (words.public_keys(), keys.join("\n").as_str()),
        (words.again(), again.as_str()),
    ] {
        layout.paragraph(&TextRun::new(label).sized(8.5).muted());
        layout.space(2.0);
        layout.verbatim(text);
    }
}

/// The conditions of the filter, by the names of the command-line options.
fn conditions(filter: &Filter) -> Vec<(&'static str, String)> {
    let time = |time: Option<Timestamp>| time.map(|time| time.to_string());
    let single = [
        ("from", time(filter.from)),
        ("to", time(filter.to)),
        ("cluster", filter.cluster.clone()),
        ("actor", filter.actor.clone()),
        ("change", filter.change.clone()),
        ("text", filter.text.clone()),
    ];
    let kinds = filter.kinds.iter();
    let kinds = kinds.map(|kind| ("kind", Some(kind.as_str().to_owned())));
    let outcome = filter.outcome.map(|outcome| outcome.as_str().to_owned());
    let all = single
        .into_iter()
        .chain(kinds)
        .chain([("outcome", outcome)]);
    all.filter_map(|(name, value)| Some((name, value?)))
        .collect()
}
