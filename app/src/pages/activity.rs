//! What happened in all clusters: a lane for each one that had trouble, then the events of the
//! selected time. The selection and the filters are in the URL.

pub mod clock;
mod events;
mod filters;
mod follow;
mod lanes;
pub mod query;
#[cfg(all(test, feature = "ssr"))]
mod tests;

use leptos::prelude::*;
use leptos_router::hooks::use_query_map;

use self::{follow::Following, query::ActivityFilter};
use crate::{
    api,
    api::activity::ShownActivity,
    base::{BasePath, path},
    components::{
        page_head::PageHead,
        panel::Panel,
        states::{ErrorState, LoadingState},
    },
    pages::fleet::no_cluster,
    reactive::{memo, reactive_view},
    session::use_session,
    words::{ACTIVITY, activity as words},
};

#[component]
pub fn ActivityPage() -> impl IntoView {
    let parameters = use_query_map();
    let filter = memo(move || parameters.with(|map| ActivityFilter::read(|name| map.get(name))));
    let activity = Resource::new(move || filter.get(), api::activity::read);
    view! {
        <div class="page-wide">
            <Transition fallback=|| view! { <LoadingState/> }>
                {move || activity.get().map(|result| match result {
                    Ok(first) if first.clusters.is_empty() => without_clusters(),
                    Ok(first) => page(first),
                    Err(failure) => failed(failure),
                })}
            </Transition>
        </div>
    }
}

fn without_clusters() -> AnyView {
    let session = use_session();
    let sentence = no_cluster::sentence(session.as_ref());
    let next_step = no_cluster::next_step(session.as_ref());
    view! { <PageHead title=ACTIVITY sentence=sentence/> {next_step} }.into_any()
}

fn failed(failure: api::RequestFailure) -> AnyView {
    let all = path("/activity");
    view! {
        <PageHead title=ACTIVITY/>
        <ErrorState problem=failure.0/>
        <p><a class="button" href=all>{words::SHOW_ALL}</a></p>
    }
    .into_any()
}

/// The forms are built once, so that an update never replaces what the user types.
fn page(first: ShownActivity) -> AnyView {
    let BasePath(base) = use_context::<BasePath>().unwrap_or_default();
    let following = Following::start(first.clone());
    let shown = following.shown;
    let updated = |part: fn(&str, &ShownActivity) -> AnyView| {
        let base = base.clone();
        reactive_view(move || shown.with(|shown| part(&base, shown)))
    };
    let lanes = updated(lanes::lanes);
    let link = updated(filters::selection_link);
    let legend = lanes::legend();
    let clocks = filters::clocks(&base, &first);
    let ranges = filters::ranges(&base, &first);
    let time_form = filters::time_form(&base, &first);
    let cluster_form = filters::cluster_form(&base, &first);
    let events = event_panel(&base, &first, following, updated(events::end));
    let lead = memo(move || shown.with(|shown| shown.overview.lead.clone()));
    let rest = memo(move || shown.with(|shown| shown.overview.rest.clone()));
    let problem = reactive_view(move || {
        let problem = following.problem.get();
        problem.map(|problem| view! { <ErrorState problem/> })
    });
    view! {
        <PageHead title=ACTIVITY sentence=lead rest=rest>{ranges}</PageHead>
        {problem}
        <section class="panel activity-chart" aria-label=words::LANES>
            {lanes}
            <div class="activity-bar">{legend} {clocks}</div>
            <div class="activity-bar activity-forms">{time_form} {link} {cluster_form}</div>
        </section>
        {events}
    }
    .into_any()
}

fn event_panel(base: &str, first: &ShownActivity, following: Following, end: AnyView) -> AnyView {
    let filter = &first.filter;
    let title = match filter.selection(first.now) {
        Some(selection) if filter.to.is_some() => words::period(selection, filter.clock),
        Some(selection) => words::since(selection, filter.clock),
        None => words::last(filter.range).to_owned(),
    };
    let kinds = filters::kinds(base, filter);
    let list = events::list(following.shown.into(), filter.clock);
    let show_new = reactive_view(move || {
        following.waiting.with(Option::is_some).then(|| {
            view! {
                <button class="button button-primary button-small activity-new" type="button" on:click=move |_| following.show_waiting()>
                    {words::SHOW_NEW}
                </button>
            }
        })
    });
    let body = view! {
        <div
            class="activity-events"
            on:pointerenter=move |_| following.set_pointed_at(true)
            on:pointerleave=move |_| following.set_pointed_at(false)
        >
            {show_new}
            {list}
            {end}
        </div>
    }
    .into_any();
    view! { <Panel id="events" title=title aside=kinds>{body}</Panel> }.into_any()
}
