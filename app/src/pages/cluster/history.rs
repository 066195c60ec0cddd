//! The activity list of a cluster or of the fleet: elections, issues, changes and snapshots on one
//! timeline.

use leptos::prelude::*;
use quorate_model::{ActivityItem, ClusterView};

use crate::{
    base::{change_path, path, segment},
    components::{panel::Panel, tags::Tone, unbroken::unbroken},
    live::use_live,
    reactive::{keyed_list, memo, reactive_view},
    words::activity as words,
};

#[component]
pub fn History() -> impl IntoView {
    let live = use_live();
    let events = memo(move || live.state.with(|state| state.events.clone()));
    let today = memo(move || live.now.get().day());
    let none = memo(move || events.with(Vec::is_empty));
    let page = path("/activity");
    let href = memo(move || live.state.with(|state| link(&page, state.cluster.as_ref())));
    let aside = view! {
        <span class="panel-aside">{words::UTC} " · " <a href=move || href.get()>{words::ALL}</a></span>
    }
    .into_any();
    view! {
        <Panel id="history" title=words::ACTIVITY aside>
            <ol class="history" tabindex="0" aria-labelledby="history-title">
                {keyed_list(
                    move || events.with(|events| events.iter().map(key).collect()),
                    move |wanted| {
                        let event = events.with_untracked(|events| {
                            events.iter().find(|event| key(event) == wanted).cloned()
                        });
                        // At midnight, the lines get their day.
                        reactive_view(move || event.as_ref().map(|event| line(event, &today.get())))
                    },
                )}
            </ol>
            {reactive_view(move || none.get().then(|| view! { <p class="history-none">{words::NO_ACTIVITY}</p> }))}
        </Panel>
    }
    .into_any()
}

/// The activity page for the open cluster or group; without one, for all clusters.
fn link(page: &str, view: Option<&ClusterView>) -> String {
    let Some(view) = view else {
        return page.to_owned();
    };
    let cluster = segment(view.name.as_str());
    match &view.group {
        Some(group) => format!("{page}?cluster={cluster}%2F{}", segment(group)),
        None => format!("{page}?cluster={cluster}"),
    }
}

/// A new timestamp makes a new line.
fn key(event: &ActivityItem) -> String {
    format!("{} {}", event.id, event.at.unix_ms())
}

pub(super) fn line(event: &ActivityItem, today: &str) -> AnyView {
    let day = event.at.day();
    // Older than today: the day above the time.
    let day = (day != today).then(|| view! { <span class="history-day">{day}</span> });
    let title = unbroken(&event.title);
    let title = match &event.change {
        Some(id) => view! { <a href=change_path(&id.0)>{title}</a> }.into_any(),
        None => title,
    };
    view! {
        <li class="history-line">
            <span class=format!("dot {}", Tone::of_activity(event.tone).class()) aria-hidden="true"></span>
            <div>
                <p>{title}</p>
                <p class="history-below">{unbroken(&event.detail)}</p>
            </div>
            <time class="history-time" datetime=event.at.to_string()>{day} {event.at.clock()}</time>
        </li>
    }
    .into_any()
}
