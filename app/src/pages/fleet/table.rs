//! The table of clusters. It has only the rows that the user has scrolled to, because hundreds of
//! rows would make every update slow.

use std::collections::BTreeSet;

use leptos::{ev, prelude::*};
use quorate_domain::view::risk_order;
use quorate_model::{ClusterSummary, LeaderStatus};

use super::query::FleetQuery;
use crate::{
    base::{cluster_path, path},
    components::{
        links::readiness_link,
        ring::{RingSize, groups_ring, ring},
        spark::spark,
        tags::Tone,
        unbroken::unbroken,
    },
    live::use_live,
    reactive::{keyed_list, memo, reactive_view},
    words::{cluster::first_sentence, figures, fleet as words, readiness},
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
                        <th scope="col">{readiness::READY}</th>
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

#[component]
pub fn ClusterRow(name: String) -> impl IntoView {
    let state = use_live().state;
    let href = cluster_path(&name);
    let score = readiness_link(&name);
    let wanted = name.clone();
    let id = name.clone();
    let cluster = memo(move || {
        state.with(|state| {
            // They are sorted by name.
            let place = state
                .fleet
                .binary_search_by(|cluster| cluster.name.as_str().cmp(&wanted));
            place.ok().and_then(|at| state.fleet.get(at).cloned())
        })
    });
    let of = move |cell: fn(&ClusterSummary) -> AnyView| {
        move || cluster.with(|cluster| cluster.as_ref().map(cell))
    };
    view! {
        <tr data-cluster=id>
            <th scope="row" class="fleet-cluster">
                <div class="fleet-name">
                    {of(|cluster| drawn(cluster, RingSize::Small))}
                    <a href=href>{name}</a>
                    <span class="under">{of(|cluster| cluster.title.clone().into_any())}</span>
                </div>
            </th>
            <td class="fleet-leader"><span class="fleet-label">{words::LEADER} " "</span>{of(|cluster| unbroken(&leader(cluster)))}</td>
            <td class="fleet-tolerance">{of(tolerance)}</td>
            <td class="fleet-issue">{of(issue)}</td>
            <td class="fleet-ready"><span class="fleet-label">{readiness::READINESS} " "</span>{score}</td>
            <td class="num fleet-lag"><span class="fleet-label">{words::LAG} " "</span>{of(|cluster| lag(cluster).into_any())}</td>
            <td class="num fleet-spark">{of(|cluster| spark(&cluster.lag_history, line(cluster), Some(words::lag_label(&cluster.lag_history))))}</td>
        </tr>
    }
}

/// The ring of a cluster. A program with many groups has no voters of its own.
pub fn drawn(cluster: &ClusterSummary, size: RingSize) -> AnyView {
    let tone = Tone::of_summary(cluster);
    if words::has_groups(cluster) {
        return groups_ring(tone, size);
    }
    ring(&cluster.members, &cluster.quorum, tone, size)
}

/// The leader's name, or why there is none.
pub fn leader(cluster: &ClusterSummary) -> String {
    let named = cluster.leader.member.as_ref();
    let named = named.map(|id| cluster.name_of(id).to_owned());
    match (cluster.leader.status, named) {
        (LeaderStatus::Agreed, Some(name)) => name,
        (LeaderStatus::Disputed, _) => words::DISPUTED.to_owned(),
        (LeaderStatus::None, _) => words::NO_LEADER.to_owned(),
        _ if words::has_groups(cluster) => words::LEADER_OF_EACH.to_owned(),
        _ => words::LEADER_UNKNOWN.to_owned(),
    }
}

fn tolerance(cluster: &ClusterSummary) -> AnyView {
    let (label, text) = words::tolerance(cluster);
    let label = label.map(|label| view! { <span class="fleet-label">{label} " "</span> });
    view! { <span class=format!("tag {}", Tone::of_summary(cluster).class())>{label} {text}</span> }
        .into_any()
}

fn line(cluster: &ClusterSummary) -> Tone {
    match Tone::of_summary(cluster) {
        Tone::Ok => Tone::Plain,
        tone => tone,
    }
}

fn issue(cluster: &ClusterSummary) -> AnyView {
    match cluster.issues.first() {
        Some(issue) => unbroken(&first_sentence(&issue.text).0),
        None => view! { <span class="fleet-nothing">{words::NO_ISSUE}</span> }.into_any(),
    }
}

fn lag(cluster: &ClusterSummary) -> String {
    cluster
        .worst_lag
        .map_or_else(|| words::LAG_UNKNOWN.to_owned(), figures::number)
}

/// The cluster names in the order of the last sort.
///
/// It stays the same while the page is open; the user can sort again.
#[derive(Clone, Copy)]
pub struct RowOrder(RwSignal<Vec<String>>);

impl RowOrder {
    /// The order of the live state: clusters that tolerate the fewest failures first.
    #[must_use]
    pub fn from_live_state() -> Self {
        let names = use_live().state.with_untracked(|state| names(&state.fleet));
        Self(RwSignal::new(names))
    }

    pub fn sort_again(&self, fleet: &[ClusterSummary]) {
        self.0.set(names(fleet));
    }

    /// Whether sorting again would change the order of the existing rows.
    #[must_use]
    pub fn is_outdated(&self, fleet: &[ClusterSummary]) -> bool {
        let now = names(fleet);
        let current = self.0.with(|current| in_order_of(current, &now));
        current != now
    }

    /// The names to show, in order.
    #[must_use]
    pub fn shown(&self, query: &FleetQuery, fleet: &[ClusterSummary]) -> Vec<String> {
        let matching: Vec<String> = fleet
            .iter()
            .filter(|cluster| query.matches(cluster))
            .map(|cluster| cluster.name.0.clone())
            .collect();
        if query.by_name {
            let mut names = matching;
            names.sort();
            return names;
        }
        self.0.with(|current| in_order_of(current, &matching))
    }
}

/// The names, most at risk first.
fn names(fleet: &[ClusterSummary]) -> Vec<String> {
    let mut rows: Vec<&ClusterSummary> = fleet.iter().collect();
    rows.sort_by_key(|cluster| risk_order(cluster));
    rows.into_iter()
        .map(|cluster| cluster.name.0.clone())
        .collect()
}

/// `names` in the order of `current`; names that are not in `current` come last, in their own order.
pub fn in_order_of(current: &[String], names: &[String]) -> Vec<String> {
    let (known, wanted): (BTreeSet<_>, BTreeSet<_>) =
        (current.iter().collect(), names.iter().collect());
    let existing = current.iter().filter(|name| wanted.contains(name));
    let new = names.iter().filter(|name| !known.contains(name));
    existing.chain(new).cloned().collect()
}

#[cfg(test)]
mod tests {
    use super::in_order_of;

    fn names(text: &str) -> Vec<String> {
        text.chars().map(String::from).collect()
    }

    #[test]
    fn keeps_order_and_appends_new_rows() {
        assert_eq!(in_order_of(&names("cab"), &names("abcd")), names("cabd"));
        assert_eq!(in_order_of(&names("cab"), &names("ba")), names("ab"));
        assert_eq!(in_order_of(&[], &names("ba")), names("ba"));
    }
}
