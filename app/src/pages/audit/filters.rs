//! The filters of the audit list: a text field, links for the common ones, and a form for the others.
//! All of them are plain HTML, so they work without scripts, and the URL can be shared.

use leptos::prelude::*;
use quorate_model::audit::Outcome;
use strum::IntoEnumIterator as _;

use super::query::{AuditQuery, KindFilter, TimeRange};
use crate::{api::audit::AuditRows, components::chip::Chip, words::audit as words};

/// `count` describes the length of the list, which grows during a search.
#[must_use]
pub fn filters(base: &str, query: &AuditQuery, log: &AuditRows, count: Memo<String>) -> AnyView {
    view! {
        <div class="audit-filters">
            {search(base, query)}
            <nav class="chips" aria-label=words::FILTER>{chips(base, query)}</nav>
            <details class="audit-more" open=query.is_detailed()>
                <summary class="button">{words::MORE_FILTERS}</summary>
                {form(base, query, log)}
            </details>
            <span class="audit-count">{move || count.get()}</span>
        </div>
    }
    .into_any()
}

fn search(base: &str, query: &AuditQuery) -> AnyView {
    view! {
        <form class="audit-search" method="get" action=format!("{base}/audit") role="search">
            <input
                class="input"
                name="q"
                type="search"
                placeholder=words::SEARCH
                aria-label=words::SEARCH_LABEL
                autocomplete="off"
                value=query.text.clone()
            />
            {hidden(query, &["q"])}
        </form>
    }
    .into_any()
}

/// The active conditions, except those that the form has fields for.
pub fn hidden(query: &AuditQuery, fields: &[&str]) -> Vec<AnyView> {
    query
        .pairs()
        .into_iter()
        .filter(|(name, _)| !fields.contains(name))
        .map(|(name, value)| view! { <input type="hidden" name=name value=value/> }.into_any())
        .collect()
}

/// Each chip links to this list with one condition set or removed.
fn chips(base: &str, query: &AuditQuery) -> Vec<AnyView> {
    let mut chips = Vec::new();
    let mut add = |label: &str, chosen: bool, change: &dyn Fn(&mut AuditQuery)| {
        let mut changed = AuditQuery {
            before: None,
            ..query.clone()
        };
        change(&mut changed);
        chips.push(chip(changed.link(base), label, chosen));
    };
    for range in [TimeRange::Today, TimeRange::Week, TimeRange::Month] {
        let chosen = query.range == range;
        let next = if chosen { TimeRange::All } else { range };
        add(words::range(range), chosen, &|query| query.range = next);
    }
    for sort in KindFilter::iter() {
        let chosen = query.sort == Some(sort);
        let next = (!chosen).then_some(sort);
        add(words::sort(sort), chosen, &|query| query.sort = next);
    }
    if let Some(actor) = &query.actor {
        add(actor, true, &|query| query.actor = None);
    }
    if query.is_narrowed() {
        add(words::CLEAR, false, &|query| *query = AuditQuery::default());
    }
    chips
}

fn chip(href: String, label: &str, chosen: bool) -> AnyView {
    view! { <Chip href=href label=label.to_owned() chosen=Signal::stored(chosen)/> }.into_any()
}

fn form(base: &str, query: &AuditQuery, log: &AuditRows) -> AnyView {
    let outcome = query.outcome.map(Outcome::as_str);
    let outcomes = Outcome::ALL.map(|outcome| {
        (
            outcome.as_str().to_owned(),
            words::outcome(outcome).to_owned(),
        )
    });
    let mut clusters = log.clusters.clone();
    let chosen = query.cluster.clone();
    clusters.extend(chosen.filter(|cluster| !log.clusters.contains(cluster)));
    let clusters: Vec<_> = clusters
        .into_iter()
        .map(|name| (name.clone(), name))
        .collect();
    view! {
        <form class="audit-form" method="get" action=format!("{base}/audit")>
            {hidden(query, &["from", "to", "cluster", "outcome"])}
            {day("from", words::FROM_DAY, query.from.clone())}
            {day("to", words::TO_DAY, query.to.clone())}
            {select("cluster", words::CLUSTER, &clusters, query.cluster.as_deref())}
            {select("outcome", words::OUTCOME, &outcomes, outcome)}
            <button class="button" type="submit">{words::SHOW}</button>
        </form>
    }
    .into_any()
}

fn select(
    name: &'static str,
    label: &'static str,
    options: &[(String, String)],
    chosen: Option<&str>,
) -> AnyView {
    let id = format!("audit-{name}");
    let option = |(value, text): &(String, String)| {
        let selected = chosen == Some(value.as_str());
        view! { <option value=value.clone() selected=selected>{text.clone()}</option> }
    };
    let options: Vec<_> = options.iter().map(option).collect();
    view! {
        <div class="field">
            <label class="field-label" for=id.clone()>{label}</label>
            <select class="input" id=id name=name>
                <option value="">{words::ANY}</option>
                {options}
            </select>
        </div>
    }
    .into_any()
}

fn day(name: &'static str, label: &'static str, value: Option<String>) -> AnyView {
    let id = format!("audit-{name}");
    view! {
        <div class="field">
            <label class="field-label" for=id.clone()>{label}</label>
            <input class="input" id=id name=name type="date" value=value/>
        </div>
    }
    .into_any()
}
