//! The head of the page: ring, summary, facts, and actions on the whole cluster.

use leptos::prelude::*;
use quorate_model::{ClusterView, Verb};

use super::{
    action_button::{ActionButton, ButtonStyle, dialog_button, refusals, verdict},
    live_cluster::LiveCluster,
    menu::cluster_menu,
};
use crate::{
    base::cluster_path,
    components::{
        Subject,
        ring::{RingSize, ring, ring_members},
        tags::Tone,
    },
    live::use_live,
    reactive::{memo, reactive_view},
    session::use_session,
    words::{cluster as words, groups, maintenance::MAINTENANCE},
};

/// The changes that have a button, in the order of the buttons.
const VERBS: [Verb; 5] = [
    Verb::CheckIntegrity,
    Verb::Compact,
    Verb::Disarm,
    Verb::Snapshot,
    Verb::AddLearner,
];

#[component]
pub fn Head(cluster: LiveCluster) -> impl IntoView {
    let drawn = memo(move || cluster.read(|view| (ring_members(view), view.quorum.clone())));
    let tone = memo(move || cluster.with_view(Tone::of_view).unwrap_or(Tone::Plain));
    // Each group has its own ring.
    let many = memo(move || cluster.read(|view| view.groups.is_some()));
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
    let [check, compact, disarm, snapshot, add] = VERBS.map(|verb| {
        let offered = memo(move || cluster.read(|view| verdict(view, verb, None).is_some()));
        let (appearance, id) = match verb {
            Verb::AddLearner => (ButtonStyle::Primary, "act-add-learner".to_owned()),
            _ => (ButtonStyle::Plain, format!("act-{}", verb.as_str())),
        };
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
        Subject::Maintenance(None),
        MAINTENANCE,
        ButtonStyle::Plain,
        "act-maintenance".to_owned(),
    );
    view! {
        <header class="head cluster-head">
            {reactive_view(move || (!many.get()).then(|| view! {
                <div class="cluster-ring">
                    {reactive_view(move || drawn.with(|(members, quorum)| ring(members, quorum, tone.get(), RingSize::Large)))}
                </div>
            }))}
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
                    {move || clock.get().map(|clock| format!(" · {clock}")).unwrap_or_default()}
                </p>
            </div>
            <div class="head-actions">
                {vec![check, compact, disarm, snapshot, maintenance, add]}
                {cluster_menu(cluster)}
                <p class="why needs-no-script">{words::ACTIONS_NEED_SCRIPTS}</p>
            </div>
            {why}
        </header>
    }
    .into_any()
}
