//! The head of the page: ring, summary, facts, actions on the whole cluster, and the key figures.

use leptos::prelude::*;
use quorate_model::{ClusterView, LeaderStatus, Timestamp, Verb, Zone};

use super::{
    action_button::{ActionButton, ButtonStyle, dialog_button, refusals, verdict},
    live_cluster::LiveCluster,
    menu::cluster_menu,
};
use crate::{
    base::cluster_path,
    components::{
        DialogSubject,
        figure_row::{Figure, figure_row},
        links::readiness_link,
        ring::{RingSize, ring, ring_members},
        tags::Tone,
    },
    live::use_live,
    reactive::{memo, reactive_view},
    session::use_session,
    words::{cluster as words, figures, groups, maintenance::MAINTENANCE, readiness::READINESS},
};

/// The changes that have a button, in the order of the buttons.
const VERBS: [Verb; 2] = [Verb::Snapshot, Verb::AddLearner];

#[component]
pub fn Head(cluster: LiveCluster) -> impl IntoView {
    let tone = memo(move || cluster.with_view(Tone::of_view).unwrap_or(Tone::Plain));
    let name = memo(move || cluster.read(|view| view.name.to_string()));
    let title = memo(move || cluster.read(ClusterView::place));
    // For a single group: links back to its program and to the list of groups.
    let program =
        memo(move || cluster.read(|view| view.group.as_ref().map(|_| view.name.to_string())));
    let sentence = memo(move || cluster.read(|view| words::first_sentence(&view.sentence)));
    let facts = memo(move || cluster.read(words::facts));
    let live = use_live();
    let clock = memo(move || {
        let age = cluster.with_view(|view| view.age_ms).flatten()?;
        let updated = live.now.get().minus_ms(age).minus_ms(live.silence_ms.get());
        Some(words::updated_at(&updated.clock()))
    });
    let [snapshot, add] = VERBS.map(|verb| {
        let offered = memo(move || cluster.read(|view| verdict(view, verb, None).is_some()));
        let appearance = ButtonStyle::Plain;
        let id = format!("act-{}", verb.as_str());
        reactive_view(move || {
            offered.get().then(|| {
                view! {
                    <ActionButton cluster verb appearance is_explained=true id=id.clone()/>
                }
            })
        })
    });
    let session = use_session();
    let refused = memo(move || cluster.read(|view| refusals(session.as_ref(), view, &VERBS)));
    // Below all buttons, so that no reason moves one.
    let why = reactive_view(move || {
        let text = refused.get();
        (!text.is_empty()).then(|| view! { <p class="why head-why needs-script">{text}</p> })
    });
    let maintenance = dialog_button(
        cluster,
        DialogSubject::Maintenance(None),
        MAINTENANCE,
        ButtonStyle::Plain,
        "act-maintenance".to_owned(),
    );
    view! {
        <header class="head cluster-head">
            {cluster_ring(cluster)}
            <div class="head-words">
                {reactive_view(move || program.get().map(|name| {
                    let path = cluster_path(&name);
                    view! {
                        <nav class="head-facts" aria-label=groups::WHERE>
                            <a href=path.clone()>{name}</a>
                            " / "
                            <a href=format!("{path}/groups")>{groups::GROUPS}</a>
                        </nav>
                    }
                }))}
                <h1 class="head-title">{move || title.get()}</h1>
                <p class="head-sentence" aria-live="polite">
                    <strong class=move || format!("verdict {}", tone.get().class())>{move || sentence.get().0}</strong>
                    " "
                    {move || sentence.get().1}
                </p>
                <p class="head-facts">
                    {move || facts.get()}
                    " · " {READINESS} ": " {reactive_view(move || readiness_link(&name.get()))}
                    {move || if clock.with(Option::is_some) { " · " } else { "" }}
                    <span class="head-clock">{move || clock.get().unwrap_or_default()}</span>
                </p>
            </div>
            <div class="head-actions">
                {vec![snapshot, maintenance, add]}
                {cluster_menu(cluster)}
                <p class="why needs-no-script">{words::ACTIONS_NEED_SCRIPTS}</p>
            </div>
            {why}
        </header>
    }
    .into_any()
}

#[must_use]
pub fn cluster_ring(cluster: LiveCluster) -> AnyView {
    let drawn = memo(move || cluster.read(|view| (ring_members(view), view.quorum.clone())));
    let tone = memo(move || cluster.with_view(Tone::of_view).unwrap_or(Tone::Plain));
    // Each group has its own ring.
    let has_ring = memo(move || cluster.read(|view| view.groups.is_none()));
    let drawing =
        move || drawn.with(|(members, quorum)| ring(members, quorum, tone.get(), RingSize::Large));
    reactive_view(move || {
        has_ring
            .get()
            .then(|| view! { <div class="cluster-ring">{reactive_view(drawing)}</div> })
    })
}

#[component]
pub fn KeyFigures(cluster: LiveCluster) -> impl IntoView {
    let now = use_live().now;
    reactive_view(move || {
        let now = now.get();
        cluster.with_view(|view| {
            figure_row([
                leader(view, now),
                lag(view),
                snapshot(view, now),
                zones(view).unwrap_or_else(|| majority(view)),
            ])
        })
    })
}

fn figure(label: &'static str, value: String, note: String, tone: Tone) -> Figure {
    Figure {
        label,
        value,
        note,
        tone,
    }
}

fn leader(view: &ClusterView, now: Timestamp) -> Figure {
    let leader = &view.leader;
    if let (LeaderStatus::Agreed, Some(id)) = (leader.status, &leader.member) {
        let since = leader.since.map(|since| now.since(since));
        let note = words::leads(since, leader.term.map(|term| term.0));
        return figure(
            words::LEADER,
            view.name_of(id).to_owned(),
            note,
            Tone::Plain,
        );
    }
    let (first, rest) = words::first_sentence(&view.leader_sentence);
    let (note, tone) = match leader.status {
        LeaderStatus::Disputed => (first, Tone::Bad),
        LeaderStatus::None => (rest, Tone::Bad),
        LeaderStatus::Agreed | LeaderStatus::Unknown => (rest, Tone::Plain),
    };
    let value = words::no_leader(leader.status).to_owned();
    figure(words::LEADER, value, note, tone)
}

fn lag(view: &ClusterView) -> Figure {
    let others = || {
        view.members
            .iter()
            .filter(move |member| !view.is_led_by(&member.id))
    };
    if others().next().is_none() {
        let none = words::NONE.to_owned();
        let why = words::NO_OTHERS.to_owned();
        return figure(words::HIGHEST_LAG, none, why, Tone::Plain);
    }
    // The last known lag of a member that does not respond says nothing.
    let lags = others().filter(|member| member.answering);
    let worst = lags
        .filter_map(|member| Some((member.lag?, &member.name)))
        .max();
    let limit = view.thresholds.lag_warn;
    let value = worst.map_or(words::NOT_KNOWN.to_owned(), |(lag, _)| figures::number(lag));
    match worst {
        Some((lag, name)) if lag > limit => {
            figure(words::HIGHEST_LAG, value, name.clone(), Tone::Warn)
        }
        _ => figure(
            words::HIGHEST_LAG,
            value,
            words::warns_above(limit),
            Tone::Plain,
        ),
    }
}

fn snapshot(view: &ClusterView, now: Timestamp) -> Figure {
    let (value, note) = match view.last_snapshot_at {
        Some(at) => (figures::ago(now.since(at)), at.in_words()),
        // The snapshots of groups are listed with their program.
        None if view.group.is_some() => (words::NOT_KNOWN.to_owned(), String::new()),
        None => (words::NONE.to_owned(), words::NO_SNAPSHOT.to_owned()),
    };
    figure(words::LAST_SNAPSHOT, value, note, Tone::Plain)
}

/// `None` if no zone is known.
fn zones(view: &ClusterView) -> Option<Figure> {
    let count = view.zones.len();
    let critical = view.zones.iter().filter(|zone| !zone.survives_loss);
    let critical: Vec<String> = critical.map(|zone| zone.name.clone()).collect();
    let can_promote = |zone: &Zone| zone.survives_loss_after_promotions;
    let (value, note, tone) = match critical.as_slice() {
        _ if count == 0 => return None,
        // Then no zone is to blame.
        _ if !view.quorum.holds() => (count.to_string(), "", Tone::Plain),
        // Zones count a member in maintenance while it runs, unlike the sentence above.
        [] if !view.maintenance.is_empty() => (count.to_string(), "", Tone::Plain),
        [] => (count.to_string(), words::ANY_ZONE_MAY_FAIL, Tone::Plain),
        zones if view.zones.iter().all(can_promote) => {
            (words::critical(zones), words::PROMOTIONS_HELP, Tone::Warn)
        }
        zones => (words::critical(zones), words::ZONE_LOSS, Tone::Warn),
    };
    Some(figure(words::ZONES, value, note.to_owned(), tone))
}

fn majority(view: &ClusterView) -> Figure {
    let value = words::of(view.quorum.majority, view.quorum.voters);
    figure(
        words::MAJORITY,
        value,
        words::NEEDED.to_owned(),
        Tone::Plain,
    )
}
