//! A button for a change on pages that show several clusters.

use leptos::{prelude::*, task::spawn_local};
use quorate_domain::permission::missing;
use quorate_model::{ClusterName, Permission, Verb};

use super::{
    DialogSubject, DialogTarget,
    open_menu::{Focus, close},
};
use crate::{
    api,
    base::cluster_path,
    live::Topic,
    session::use_session,
    words::cluster::{disabled, needs},
};

/// Loads the cluster and opens the dialog. Without the permission, the button shows the role that the
/// user needs. `label` is the accessible name; it contains `text`.
#[must_use]
pub fn change_button(
    cluster: &ClusterName,
    tags: &[String],
    subject: DialogSubject,
    text: &str,
    label: String,
) -> AnyView {
    change_button_with_class(cluster, tags, subject, text, label, "button button-small")
}

#[must_use]
pub fn change_button_with_class(
    cluster: &ClusterName,
    tags: &[String],
    subject: DialogSubject,
    text: &str,
    label: String,
    class: &'static str,
) -> AnyView {
    let permission = match &subject {
        DialogSubject::Change(action) => Permission::Act(action.verb()),
        DialogSubject::Maintenance(_) | DialogSubject::HostMaintenance(_) => Permission::Maintain,
        // The plan of an issue replaces a member.
        DialogSubject::Plan(_) => Permission::Act(Verb::Remove),
    };
    let session = use_session();
    let grants = session
        .as_ref()
        .map(|session| session.grants.as_slice())
        .unwrap_or_default();
    let missing = missing(grants, permission, Some((cluster, tags)));
    let is_refused = missing.is_some();
    let (text, label) = match missing {
        Some(why) => {
            let text = disabled(text, &needs(permission));
            (text.clone(), format!("{text}. {why}"))
        }
        None => (text.to_owned(), label),
    };
    let target = use_context::<DialogTarget>();
    let name = cluster.0.clone();
    let page = cluster_path(cluster.as_str());
    let is_loading = RwSignal::new(false);
    let press = move |_| {
        if is_refused || is_loading.get_untracked() {
            return;
        }
        // In a menu, the button disappears, and the dialog returns the focus to the menu's opener.
        close(Focus::ToOpener);
        is_loading.set(true);
        let name = name.clone();
        let page = page.clone();
        let subject = subject.clone();
        let pressed_on = page_path();
        spawn_local(async move {
            let loaded = api::page::load(Topic::Cluster { name }).await;
            // Fails if a live update has rebuilt the button. The click still counts.
            let _rebuilt = is_loading.try_set(false);
            // The user has left the page.
            if page_path() != pressed_on {
                return;
            }
            match (target, loaded.ok().and_then(|state| state.cluster)) {
                (Some(target), Some(view)) => target.set(Some((view, subject))),
                // The cluster's page shows what is wrong. If that fails too, the browser says so.
                _ => drop(window().location().set_href(&page)),
            }
        });
    };
    view! {
        <button
            type="button"
            class=format!("{class} needs-script")
            aria-label=label
            aria-disabled=is_refused.then_some("true")
            aria-busy=move || is_loading.get().then_some("true")
            on:click=press
        >
            {text}
        </button>
    }
    .into_any()
}

fn page_path() -> Option<String> {
    window().location().pathname().ok()
}
