//! The "⋯" menus of a row and of the cluster, with the less common actions.

use leptos::prelude::*;
use quorate_model::{ClusterView, Goal, MemberId, Verb, capability};

use super::{
    action_button::{action, open_dialog, refusal, verdict},
    live_cluster::LiveCluster,
};
use crate::{
    components::{
        DialogSubject,
        links::recovery_link,
        open_menu::{Focus, close},
    },
    reactive::{memo, reactive_view},
    session::use_session,
    words::{cluster as words, maintenance::MAINTENANCE, plans},
};

pub fn menu(
    cluster: LiveCluster,
    id: &MemberId,
    name: &str,
    leads: bool,
    verbs: Vec<Verb>,
    element_id: String,
) -> AnyView {
    let mut items: Vec<AnyView> = verbs
        .into_iter()
        .map(|verb| item(cluster, Some(id.clone()), leads, verb))
        .collect();
    let maintenance = DialogSubject::Maintenance(Some(id.clone()));
    items.push(dialog_item(cluster, maintenance, MAINTENANCE));
    items.push(plan_item(cluster, replace(id.to_string())));
    list(element_id, name, items)
}

/// The plans that fit the cluster, and its rare changes.
pub fn cluster_menu(cluster: LiveCluster) -> AnyView {
    let offered = memo(move || {
        cluster.read(|view| {
            let mut verbs = vec![Verb::CheckIntegrity, Verb::Compact, Verb::Disarm];
            verbs.retain(|verb| verdict(view, *verb, None).is_some());
            (view.place(), goals(view), verbs)
        })
    });
    reactive_view(move || {
        let (name, goals, verbs) = offered.get();
        let items = goals.into_iter().map(|goal| plan_item(cluster, goal));
        let mut items: Vec<AnyView> = items.collect();
        items.extend(
            verbs
                .into_iter()
                .map(|verb| item(cluster, None, false, verb)),
        );
        items.push(recovery_link(&name, "menu-item", plans::RECOVERY));
        list("cluster-menu".to_owned(), &name, items)
    })
}

/// The plans that the menu and the command palette offer.
#[must_use]
pub fn goals(view: &ClusterView) -> Vec<Goal> {
    let has_groups = view.groups.is_some();
    let mut goals = vec![Goal::restart(None), replace(String::new())];
    if !has_groups {
        goals.push(Goal::resize(view.quorum.voters, Vec::new()));
    }
    if has_groups || view.zones.len() > 1 {
        goals.push(Goal::Evacuate {
            zone: String::new(),
            with: Vec::new(),
        });
    }
    if capability::of(&view.capabilities, Verb::Defragment)
        .is_some_and(|capability| capability.supported)
    {
        goals.push(Goal::Defragment);
    }
    goals
}

const fn replace(member: String) -> Goal {
    Goal::Replace {
        member,
        with: Vec::new(),
    }
}

fn list(id: String, name: &str, items: Vec<AnyView>) -> AnyView {
    let items = items.into_iter().map(|item| view! { <li>{item}</li> });
    view! {
        <details class="menu needs-script" name="menu">
            <summary id=id aria-label=words::more_for(name)>"⋯"</summary>
            <ul class="menu-list">{items.collect_view()}</ul>
        </details>
    }
    .into_any()
}

fn plan_item(cluster: LiveCluster, goal: Goal) -> AnyView {
    let label = plans::goal(&goal);
    dialog_item(cluster, DialogSubject::Plan(goal), label)
}

fn dialog_item(cluster: LiveCluster, subject: DialogSubject, label: &'static str) -> AnyView {
    let open = open_dialog(cluster, subject);
    let press = move |_| {
        close(Focus::ToOpener);
        open();
    };
    view! { <button type="button" class="menu-item" on:click=press>{label}</button> }.into_any()
}

fn item(cluster: LiveCluster, id: Option<MemberId>, leads: bool, verb: Verb) -> AnyView {
    let session = use_session();
    let Some(action) = action(verb, id.as_ref(), leads) else {
        return ().into_any();
    };
    let press = open_dialog(cluster, DialogSubject::Change(action));
    let refused = memo(move || {
        let refused =
            |view: &ClusterView| refusal(session.as_ref(), view, verdict(view, verb, id.as_ref())?);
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
