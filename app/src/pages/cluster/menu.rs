//! The "⋯" menu of a row, with the less common actions.

use leptos::prelude::*;
use quorate_domain::{action::Verb, cluster::MemberId, view::ClusterView};

use super::{
    action_button::{action, open_dialog, refusal, verdict},
    live_cluster::LiveCluster,
};
use crate::{
    components::open_menu::{Focus, close},
    reactive::{memo, reactive_view},
    session::use_session,
    words::cluster as words,
};

pub fn menu(
    cluster: LiveCluster,
    id: &MemberId,
    name: &str,
    leads: bool,
    verbs: Vec<Verb>,
) -> AnyView {
    let items = verbs
        .into_iter()
        .map(|verb| view! { <li>{item(cluster, id.clone(), leads, verb)}</li> });
    view! {
        <details class="menu needs-script" name="menu">
            <summary id=format!("more-{id}") aria-label=words::more_for(name)>"⋯"</summary>
            <ul class="menu-list">{items.collect_view()}</ul>
        </details>
    }
    .into_any()
}

fn item(cluster: LiveCluster, id: MemberId, leads: bool, verb: Verb) -> AnyView {
    let session = use_session();
    let press = open_dialog(cluster, action(verb, Some(&id), leads));
    let refused = memo(move || {
        let refused =
            |view: &ClusterView| refusal(session.as_ref(), view, verdict(view, verb, Some(&id))?);
        cluster.with_view(refused).flatten()
    });
    view! {
        <button
            type="button"
            class="menu-item"
            aria-disabled=move || refused.with(Option::is_some).then_some("true")
            on:click=move |_| if refused.with_untracked(Option::is_none) {
                // The item disappears with the menu, and the dialog returns the focus to its
                // opener.
                close(Focus::ToOpener);
                press();
            }
        >
            <span>{words::member_verb(verb, leads)}</span>
            {reactive_view(move || refused.get().map(|refusal| view! { <span class="why">{refusal.full}</span> }))}
        </button>
    }
    .into_any()
}
