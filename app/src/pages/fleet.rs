//! The start page: all clusters, with their issues and fault tolerance.

use leptos::prelude::*;
use leptos_router::hooks::use_query_map;
use quorate_domain::view::needs_attention;

use crate::{
    base::path,
    components::{
        chip::Chip,
        figure_row::{Figure, figure_row},
        page_head::PageHead,
        states::LoadingState,
        tags::Tone,
        text_filter::text_filter,
    },
    live::{PageState, use_live},
    pages::cluster::history::History,
    reactive::{memo, reactive_view},
    session::use_session,
    words::{self as common, fleet as words},
};

mod banner;
mod cluster_card;
pub mod no_cluster;
pub mod query;
pub mod table;

use cluster_card::cluster_card;
use query::FleetQuery;
use table::{RowOrder, table};

/// So few clusters are shown with all their members.
const MAX_CARDS: usize = 2;
/// More tags and kinds than this are only found by typing.
const CHIPS: usize = 8;

#[component]
pub fn FleetPage() -> impl IntoView {
    let state = use_live().state;
    let session = use_session();
    let reason = no_cluster::sentence(session.as_ref());
    let sentence = memo(move || {
        state.with(|state| match state.fleet.as_slice() {
            _ if state.is_fleet_loading() => Default::default(),
            [] => (reason.to_owned(), String::new()),
            fleet => words::sentence(fleet),
        })
    });
    let count = memo(move || state.with(|state| state.fleet.len()));
    let loading = memo(move || state.with(PageState::is_fleet_loading));
    view! {
        <PageHead
            title=common::FLEET
            sentence=Signal::derive(move || sentence.get().0)
            rest=Signal::derive(move || sentence.get().1)
        />
        {banner::banner(state)}
        {reactive_view(move || match count.get() {
            _ if loading.get() => view! { <LoadingState/> }.into_any(),
            0 => no_cluster::next_step(session.as_ref()),
            1..=MAX_CARDS => view! { <Cards/> }.into_any(),
            _ => view! { <Clusters/> }.into_any(),
        })}
    }
    .into_any()
}

/// Each cluster with its members.
#[component]
fn Cards() -> impl IntoView {
    let state = use_live().state;
    let fleet = memo(move || {
        let mut fleet = state.with(|state| state.fleet.clone());
        // No card shows them, and they change all the time.
        for cluster in &mut fleet {
            cluster.age_ms = None;
            cluster.lag_history.clear();
        }
        fleet
    });
    let in_banner = memo(move || state.with(banner::covered_clusters));
    let cards = move || {
        let in_banner = in_banner.get();
        fleet.with(|fleet| {
            fleet
                .iter()
                .map(|cluster| cluster_card(cluster, !in_banner.contains(&cluster.name)))
                .collect_view()
        })
    };
    view! {
        <div class="fleet-columns">
            <div class="fleet-main">{reactive_view(cards)}</div>
            <History/>
        </div>
    }
    .into_any()
}

/// What an administrator wants to know first.
fn figures(state: &PageState) -> AnyView {
    let running = state.navigation.running_changes;
    let (at_risk, degraded) = words::at_risk_and_degraded(&state.fleet);
    let (lag, place) = words::highest_lag(&state.fleet);
    let tone = |clusters: usize, tone: Tone| if clusters > 0 { tone } else { Tone::Plain };
    let mut tones = state.fleet.iter().map(Tone::of_summary);
    let worst = if tones.any(|tone| tone == Tone::Bad) {
        Tone::Bad
    } else {
        Tone::Warn
    };
    figure_row([
        Figure {
            label: words::AT_RISK,
            value: at_risk.to_string(),
            note: words::at_risk_note(at_risk).to_owned(),
            tone: tone(at_risk, worst),
        },
        Figure {
            label: words::DEGRADED,
            value: degraded.to_string(),
            note: words::degraded_note(degraded).to_owned(),
            tone: tone(degraded, Tone::Warn),
        },
        Figure {
            label: words::OPEN_WORK,
            value: running.to_string(),
            note: words::open_work_note(&state.events, running),
            tone: Tone::Plain,
        },
        Figure {
            label: words::HIGHEST_LAG,
            value: lag,
            note: place,
            tone: Tone::Plain,
        },
    ])
}

#[component]
fn Clusters() -> impl IntoView {
    let state = use_live().state;
    let params = use_query_map();
    let query = memo(move || params.with(FleetQuery::of));
    let order = RowOrder::from_live_state();
    let shown = memo(move || {
        let query = query.get();
        state.with(|state| order.shown(&query, &state.fleet))
    });
    view! {
        {reactive_view(move || state.with(figures))}
        <div class="fleet-bar">
            {text_filter("/", words::FILTER, memo(move || query.get().without_text().pairs()))}
            <FilterChips query/>
            <SortButton order/>
        </div>
        <div class="fleet-columns">
            <div class="fleet-main">{table(shown, query)}</div>
            <History/>
        </div>
    }
}

#[component]
fn FilterChips(query: Memo<FleetQuery>) -> impl IntoView {
    let state = use_live().state;
    let home = path("/");
    let issues = memo(move || {
        let count = state.with(|state| state.fleet.iter().filter(|c| needs_attention(c)).count());
        u64::try_from(count).unwrap_or_default()
    });
    let facets = memo(move || state.with(|state| query::facets(&state.fleet, CHIPS)));
    let to = move |change: fn(FleetQuery) -> FleetQuery| {
        let home = home.clone();
        Signal::derive(move || change(query.get()).address(&home))
    };
    let home = path("/");
    let facet_chips =
        move || {
            let home = home.clone();
            facets.get().into_iter().map(|(facet, count)| {
            let home = home.clone();
            let toggled = facet.clone();
            let selected = facet.clone();
            view! {
                <Chip
                    href=Signal::derive(move || query.get().toggled(&toggled).address(&home))
                    label=facet.label().to_owned()
                    count=count
                    chosen=Signal::derive(move || query.with(|query| query.holds(&selected)))
                />
            }
        }).collect_view()
        };
    view! {
        <nav class="chips" aria-label=words::FILTERS>
            <Chip
                href=to(FleetQuery::by_tolerance)
                label=words::BY_TOLERANCE.to_owned()
                chosen=Signal::derive(move || !query.get().by_name)
            />
            <Chip
                href=to(FleetQuery::by_name)
                label=words::BY_NAME.to_owned()
                chosen=Signal::derive(move || query.get().by_name)
            />
            <Chip
                href=to(FleetQuery::issues_toggled)
                label=words::WITH_ISSUES.to_owned()
                count=issues
                chosen=Signal::derive(move || query.get().issues)
            />
            {facet_chips}
        </nav>
    }
}

/// Rows keep their positions while the page is open; this button sorts them again.
#[component]
fn SortButton(order: RowOrder) -> impl IntoView {
    let state = use_live().state;
    let moved = memo(move || state.with(|state| order.is_outdated(&state.fleet)));
    view! {
        <div class="fleet-order" aria-live="polite">
            {move || moved.get().then(|| view! {
                <button type="button" class="chip chip-news" on:click=move |_| order.sort_again(&state.get_untracked().fleet)>
                    {words::NEW_ORDER}
                </button>
            })}
        </div>
    }
}
