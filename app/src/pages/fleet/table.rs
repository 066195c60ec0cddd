//! The table of clusters. It has only the rows that the user has scrolled to, because hundreds of
//! rows would make every update slow.

use leptos::{ev, prelude::*};

use super::{query::FleetQuery, row::ClusterRow};
use crate::{
    base::path,
    reactive::{keyed_list, memo, reactive_view},
    words::fleet as words,
};

/// The number of rows at first: more than a screen shows.
const ROWS: usize = 40;
/// How many rows are added at a time. More would block the page while it scrolls.
const MORE_ROWS: usize = 10;

/// `shown` has the names of the clusters, in order.
pub fn table(shown: Memo<Vec<String>>, query: Memo<FleetQuery>) -> AnyView {
    let total = memo(move || shown.with(Vec::len));
    let limit = RwSignal::new(if query.get_untracked().all {
        usize::MAX
    } else {
        ROWS
    });
    let rows = move || shown.with(|names| names.iter().take(limit.get()).cloned().collect());
    let has_more = memo(move || limit.get() < total.get());
    add_rows_while_scrolling(limit);
    view! {
        <div class="panel fleet-panel">
            // Screen readers announce the position in the whole table.
            <table class="fleet" aria-rowcount=move || (total.get() + 1).to_string()>
                <caption class="unseen">{words::CAPTION}</caption>
                <thead>
                    <tr>
                        <th scope="col">{words::CLUSTER}</th>
                        <th scope="col">{words::LEADER}</th>
                        <th scope="col">{words::TOLERATES}</th>
                        <th scope="col">{words::ISSUE}</th>
                        <th scope="col" class="num">{words::LAG}</th>
                        <th scope="col" class="num">{words::LAG_15_MIN}</th>
                    </tr>
                </thead>
                <tbody>
                    {keyed_list(rows, |name| view! { <ClusterRow name/> }.into_any())}
                </tbody>
            </table>
            {reactive_view(move || has_more.get().then(|| more(limit, total, query)))}
            {reactive_view(move || (total.get() == 0).then(|| view! {
                <p class="fleet-none">{words::NONE_MATCH} " " <a href=path("/")>{words::SHOW_ALL}</a></p>
            }))}
        </div>
    }
    .into_any()
}

/// The end of the rows so far. The link also works without scripts.
fn more(limit: RwSignal<usize>, total: Memo<usize>, query: Memo<FleetQuery>) -> AnyView {
    let all = query.get_untracked().with_all_rows().address(&path("/"));
    let add = move |event: ev::MouseEvent| {
        event.prevent_default();
        add_rows(limit);
    };
    view! {
        <p class="fleet-none" id="fleet-more">
            {move || words::shown(limit.get(), total.get())} " "
            <a href=all on:click=add>{words::SHOW_MORE}</a>
        </p>
    }
    .into_any()
}

fn add_rows(limit: RwSignal<usize>) {
    // The user may have left the page.
    limit.try_update(|limit| *limit = limit.saturating_add(MORE_ROWS));
}

#[cfg(not(feature = "hydrate"))]
fn add_rows_while_scrolling(_: RwSignal<usize>) {}

/// Adds rows when the end of the table comes near.
#[cfg(feature = "hydrate")]
fn add_rows_while_scrolling(limit: RwSignal<usize>) {
    Effect::new(move |_| {
        let handle = window_event_listener(ev::scroll, move |_| {
            let end = document().get_element_by_id("fleet-more");
            let is_near = |end: web_sys::Element| {
                end.get_bounding_client_rect().top() < 2.0 * screen_height()
            };
            if end.is_some_and(is_near) {
                // The browser computes the layout in this task, which is enough work for it.
                set_timeout(move || add_rows(limit), std::time::Duration::ZERO);
            }
        });
        on_cleanup(move || handle.remove());
    });
}

#[cfg(feature = "hydrate")]
fn screen_height() -> f64 {
    let height = window().inner_height().ok();
    height.and_then(|height| height.as_f64()).unwrap_or(0.0)
}

/// The clusters whose rows are on the screen, as a value for a URL.
#[cfg(feature = "hydrate")]
pub fn rows_on_screen() -> String {
    let mut names = String::new();
    let first = document().query_selector("[data-cluster]");
    let mut row = first.ok().flatten();
    while let Some(element) = row {
        let place = element.get_bounding_client_rect();
        if place.top() > screen_height() {
            break;
        }
        if let Some(name) = element.get_attribute("data-cluster")
            && place.bottom() > 0.0
        {
            names.push_str(&crate::base::segment(&name));
            names.push(',');
        }
        row = element.next_element_sibling();
    }
    names
}
