//! The events of the selected time, newest first. The events of one plan are one row that opens.

use leptos::prelude::*;
use quorate_model::{ActivityItem, ActivityRow, ActivityTone, ClusterName};

use super::{
    clock::WallClock,
    query::{ActivityFilter, LaneRange},
};
use crate::{
    api::activity::ShownActivity,
    base::{change_path, plan_path},
    components::{links::cluster_link, tags::Tone, unbroken::unbroken},
    reactive::{keyed_list, memo, reactive_view},
    words as common,
    words::activity as words,
};

/// Rows keep their elements when new ones arrive, and with them the focus and what is open.
#[must_use]
pub fn list(shown: Signal<ShownActivity>, clock: WallClock) -> AnyView {
    let rows = keyed_list(
        move || shown.with(|shown| shown.rows.iter().map(key).collect()),
        move |wanted| {
            let current = memo(move || {
                shown.with(|shown| shown.rows.iter().find(|row| key(row) == wanted).cloned())
            });
            reactive_view(move || current.get().map(|current| row(&current, clock)))
        },
    );
    view! { <ol class="activity-rows">{rows}</ol> }.into_any()
}

/// The summary of a plan changes with each of its events.
fn key(row: &ActivityRow) -> String {
    match &row.item.plan {
        Some(plan) if !row.parts.is_empty() => format!("plan {plan}"),
        _ => row.item.id.to_string(),
    }
}

fn row(row: &ActivityRow, clock: WallClock) -> AnyView {
    let parts = (!row.parts.is_empty()).then(|| {
        let parts: Vec<AnyView> = row
            .parts
            .iter()
            .map(|part| line(part, None, clock, None))
            .collect();
        let count = words::events(parts.len());
        view! {
            <details class="activity-parts">
                <summary>{count}</summary>
                <ol>{parts}</ol>
            </details>
        }
        .into_any()
    });
    line(&row.item, row.item.plan.as_deref(), clock, parts)
}

fn line(
    item: &ActivityItem,
    plan: Option<&str>,
    clock: WallClock,
    parts: Option<AnyView>,
) -> AnyView {
    let link = match (plan, &item.change) {
        (Some(plan), _) => Some((plan_path(plan), common::plans::OPEN)),
        (None, Some(change)) => Some((change_path(&change.0), common::actions::OPEN_CHANGE)),
        (None, None) => None,
    };
    let separator = (!item.detail.is_empty()).then_some(" · ");
    let link = link.map(|(href, label)| view! { {separator} <a href=href>{label}</a> });
    let title = title(item);
    let detail = unbroken(&item.detail);
    let dot = dot(item.tone);
    let datetime = item.at.to_string();
    let shown = clock.shift(item.at);
    let time = format!("{} {}", shown.day(), shown.clock());
    view! {
        <li class="activity-row">
            <span class=dot aria-hidden="true"></span>
            <div>
                <p class="activity-title">{title}</p>
                <p class="activity-detail">{detail} {link}</p>
            </div>
            <time datetime=datetime>{time}</time>
            {parts}
        </li>
    }
    .into_any()
}

/// Dots differ in shape too.
fn dot(tone: ActivityTone) -> String {
    let shape = match tone {
        ActivityTone::Neutral => "dot-unknown",
        ActivityTone::Ok => "",
        ActivityTone::Planned => "dot-unknown activity-planned",
        ActivityTone::Warning => "dot-catching-up",
        ActivityTone::Critical => "dot-unreachable",
    };
    format!("dot {} {shape}", Tone::of_activity(tone).class())
}

/// The name of the cluster in it is a link.
fn title(item: &ActivityItem) -> AnyView {
    let parts = item.cluster.as_ref().and_then(|cluster| {
        let (before, after) = around(&item.title, cluster)?;
        let before = unbroken(before);
        let link = cluster_link(cluster);
        let after = unbroken(after);
        Some(view! { {before} <strong>{link}</strong> {after} }.into_any())
    });
    parts.unwrap_or_else(|| unbroken(&item.title))
}

/// The text before and after the name. The names of members often begin with that of their cluster.
fn around<'a>(title: &'a str, cluster: &ClusterName) -> Option<(&'a str, &'a str)> {
    let is_of_name = |letter: char| letter.is_alphanumeric() || matches!(letter, '-' | '_');
    title
        .match_indices(cluster.as_str())
        .find_map(|(at, name)| {
            let before = title.get(..at)?;
            let after = title.get(at + name.len()..)?;
            (!before.ends_with(is_of_name) && !after.starts_with(is_of_name))
                .then_some((before, after))
        })
}

/// What follows the rows: why there are none, or the links to other pages.
#[must_use]
pub fn end(base: &str, shown: &ShownActivity) -> AnyView {
    let filter = &shown.filter;
    let empty = shown.rows.is_empty().then(|| empty(base, filter));
    let newest = filter.after.map(|_| {
        let href = filter.link(base, &|_| {});
        view! { <a class="button" href=href>{words::NEWEST}</a> }
    });
    let older = shown.next.as_deref().map(|next| {
        let href = filter.link_after(base, next);
        view! { <a class="button" rel="next" href=href>{words::OLDER}</a> }
    });
    let pages = (newest.is_some() || older.is_some()).then(|| {
        view! { <nav class="panel-body panel-buttons" aria-label=words::PAGES>{newest} {older}</nav> }
    });
    view! { {empty} {pages} }.into_any()
}

fn empty(base: &str, filter: &ActivityFilter) -> AnyView {
    let text = if filter.cluster.is_some() || filter.category.is_some() {
        words::EMPTY_FILTERED
    } else {
        words::EMPTY
    };
    let everything = ActivityFilter {
        range: LaneRange::Month,
        clock: filter.clock,
        ..ActivityFilter::default()
    };
    let link = (everything != *filter).then(|| {
        let href = everything.link(base, &|_| {});
        view! { " " <a href=href>{words::SHOW_EVERYTHING}</a> }
    });
    view! { <p class="history-none">{text} " " {words::EMPTY_HINT} {link}</p> }.into_any()
}
