//! The controls of the activity page. All of them are links and plain forms, so they work without
//! scripts, and the URL can be shared.

use leptos::prelude::*;
use strum::IntoEnumIterator as _;

use super::{
    clock::WallClock,
    query::{ActivityFilter, EventCategory, LaneRange},
};
use crate::{api::activity::ShownActivity, reactive::reactive_view, words::activity as words};

/// The page stays where it is scrolled to.
fn choice(class: Option<&'static str>, href: String, label: String, is_chosen: bool) -> AnyView {
    let current = is_chosen.then_some("true");
    view! { <a class=class href=href aria-current=current data-noscroll="">{label}</a> }.into_any()
}

#[must_use]
pub fn ranges(base: &str, shown: &ShownActivity) -> AnyView {
    let filter = &shown.filter;
    let length_ms = filter.lanes(shown.now).length_ms();
    let link = |range: LaneRange| {
        let is_chosen = match filter.range {
            LaneRange::Selection => range == LaneRange::Selection,
            _ => range.length_ms() == length_ms,
        };
        let href = filter.link_to_range(base, range, shown.now);
        choice(None, href, words::range(range).to_owned(), is_chosen)
    };
    let is_offered = |range: &LaneRange| *range != LaneRange::Selection || filter.from.is_some();
    let offered = LaneRange::iter().filter(is_offered);
    let links: Vec<AnyView> = offered.map(link).collect();
    view! { <nav class="segments" aria-label=words::RANGE>{links}</nav> }.into_any()
}

#[must_use]
pub fn kinds(base: &str, filter: &ActivityFilter) -> AnyView {
    let chip = |category: Option<EventCategory>| {
        let href = filter.link(base, &|query| query.category = category);
        let label = category.map_or(words::ALL_KINDS, words::category);
        let is_chosen = filter.category == category;
        choice(Some("chip"), href, label.to_owned(), is_chosen)
    };
    let mut chips = vec![chip(None)];
    chips.extend(EventCategory::iter().map(|category| chip(Some(category))));
    view! { <nav class="chips" aria-label=words::KINDS>{chips}</nav> }.into_any()
}

/// UTC, the time of the link that was opened, and the local time, which only the browser knows.
#[must_use]
pub fn clocks(base: &str, shown: &ShownActivity) -> AnyView {
    let local = RwSignal::new(None::<WallClock>);
    let at = shown.filter.listed(shown.now).to;
    Effect::new(move |_| local.set(WallClock::of_browser(at)));
    let base = base.to_owned();
    let filter = shown.filter.clone();
    let links = reactive_view(move || {
        let local = local.get().filter(|clock| *clock != WallClock::UTC);
        let mut clocks = vec![WallClock::UTC, filter.clock];
        clocks.extend(local);
        clocks.dedup();
        let link = |clock: WallClock| {
            let label = if local == Some(clock) {
                format!("{} ({})", words::LOCAL_TIME, clock.name())
            } else {
                clock.name()
            };
            let href = filter.link(&base, &|query| query.clock = clock);
            choice(None, href, label, clock == filter.clock)
        };
        clocks.into_iter().map(link).collect::<Vec<AnyView>>()
    });
    view! { <nav class="segments" aria-label=words::CLOCK>{links}</nav> }.into_any()
}

/// Leaves a selection; without one, selects what the page shows, for a link to share.
#[must_use]
pub fn selection_link(base: &str, shown: &ShownActivity) -> AnyView {
    let filter = &shown.filter;
    let (href, label) = match filter.from {
        Some(_) => {
            let href = filter.link(base, &|query| (query.from, query.to) = (None, None));
            (href, words::BACK_TO_NOW)
        }
        None => {
            let href = filter.link_to(base, filter.listed(shown.now));
            (href, words::LINK_TO_TIME)
        }
    };
    choice(Some("quiet"), href, label.to_owned(), false)
}

#[must_use]
pub fn time_form(base: &str, shown: &ShownActivity) -> AnyView {
    let filter = &shown.filter;
    let period = shown.filter.listed(shown.now);
    let from = time_field("from", words::FROM, filter.clock.field(period.from));
    let to = time_field("to", words::TO, filter.clock.field(period.to));
    let mut fields = hidden(filter, &["from", "to"]);
    fields.extend([from, to]);
    form(base, fields, words::SELECT_TIME)
}

#[must_use]
pub fn cluster_form(base: &str, shown: &ShownActivity) -> AnyView {
    let chosen = shown.filter.cluster.as_ref();
    // A group is not among the clusters.
    let group = chosen.filter(|name| !shown.clusters.contains(name));
    let option = |name: &String| {
        let value = name.clone();
        let text = name.clone();
        let selected = chosen == Some(name);
        view! { <option value=value selected=selected>{text}</option> }.into_any()
    };
    let options: Vec<AnyView> = shown.clusters.iter().chain(group).map(option).collect();
    let select = view! {
        <div class="field">
            <label class="field-label" for="activity-cluster">{words::CLUSTER}</label>
            <select class="input" id="activity-cluster" name="cluster">
                <option value="">{words::ALL_CLUSTERS}</option>
                {options}
            </select>
        </div>
    };
    let mut fields = hidden(&shown.filter, &["cluster"]);
    fields.push(select.into_any());
    form(base, fields, words::FILTER)
}

fn form(base: &str, fields: Vec<AnyView>, submit: &'static str) -> AnyView {
    let action = format!("{base}/activity");
    view! {
        <form method="get" action=action>
            {fields}
            <button class="button" type="submit">{submit}</button>
        </form>
    }
    .into_any()
}

/// The active conditions, except those that the form has fields for.
fn hidden(filter: &ActivityFilter, fields: &[&str]) -> Vec<AnyView> {
    filter
        .pairs()
        .into_iter()
        .filter(|(name, _)| !fields.contains(name))
        .map(|(name, value)| view! { <input type="hidden" name=name value=value/> }.into_any())
        .collect()
}

/// The property replaces what the user has typed when a link selects another time.
fn time_field(name: &'static str, label: &'static str, value: String) -> AnyView {
    let id = format!("activity-{name}");
    let target = format!("activity-{name}");
    let current = value.clone();
    view! {
        <div class="field">
            <label class="field-label" for=target>{label}</label>
            <input class="input" id=id name=name type="datetime-local" step="1" value=value prop:value=current/>
        </div>
    }
    .into_any()
}
