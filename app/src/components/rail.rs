//! The navigation: links with counters, and the menu of the signed-in user.

use leptos::prelude::*;
use leptos_router::hooks::use_location;
use quorate_model::{AccessRole, Permission};

use super::{keys_switch::KeysSwitch, ring::mark, theme_switch::ThemeSwitch};
use crate::{
    base::{BasePath, path},
    live::use_live,
    reactive::{memo, reactive_view},
    session::{UserSession, use_session},
    words,
};

#[component]
pub fn Rail() -> impl IntoView {
    let state = use_live().state;
    let fleet = memo(move || state.with(|state| state.navigation.clusters));
    let issues = memo(move || state.with(|state| state.navigation.issues));
    let is_alert = memo(move || state.with(|state| state.navigation.is_alert));
    let has_warning = memo(move || state.with(|state| state.navigation.has_warning));
    let no_alert = Signal::stored(false);
    let running = memo(move || {
        let running = state.with(|state| state.navigation.running_changes);
        usize::try_from(running).unwrap_or_default()
    });
    let none = Signal::stored(0_usize);
    let session = use_session();
    let audit = session
        .as_ref()
        .is_some_and(|session| session.allows(Permission::ReadAudit));
    view! {
        <aside class="rail" aria-label=words::SIDEBAR>
            <a class="rail-brand" href=path("/")>{mark()} <span>{words::PRODUCT}</span></a>
            <nav class="rail-nav" aria-label=words::MAIN_NAVIGATION>
                <ul>
                    <RailLink to="/" outline=FLEET_ICON label=words::FLEET count=fleet is_alert=no_alert/>
                    <RailLink to="/hosts" outline=HOSTS_ICON label=words::HOSTS count=none is_alert=no_alert/>
                    <RailLink to="/issues" outline=ISSUES_ICON label=words::ISSUES count=issues is_alert has_warning/>
                    <RailLink to="/changes" outline=CHANGES_ICON label=words::CHANGES count=running is_alert=no_alert/>
                    <RailLink to="/snapshots" outline=SNAPSHOTS_ICON label=words::SNAPSHOTS count=none is_alert=no_alert/>
                    <RailLink to="/activity" outline=ACTIVITY_ICON label=words::ACTIVITY count=none is_alert=no_alert/>
                    {audit.then(|| view! { <RailLink to="/audit" outline=AUDIT_ICON label=words::AUDIT count=none is_alert=no_alert/> })}
                    <RailLink to="/access" outline=PERSON_ICON label=words::ACCESS count=none is_alert=no_alert/>
                </ul>
            </nav>
            {session.map(|session| view! { <UserMenu session/> })}
        </aside>
    }
}

#[component]
fn RailLink(
    to: &'static str,
    outline: Outline,
    label: &'static str,
    #[prop(into)] count: Signal<usize>,
    #[prop(into)] is_alert: Signal<bool>,
    #[prop(into, optional)] has_warning: Signal<bool>,
) -> impl IntoView {
    let base = use_context::<BasePath>().unwrap_or_default();
    let href = base.path(to);
    let location = use_location().pathname;
    let is_current = memo(move || {
        let path = location.get();
        let path = base.strip(&path);
        match to {
            "/" => path == "/" || path.starts_with("/clusters/"),
            "/changes" if path.starts_with("/plans/") => true,
            _ => {
                path == to
                    || path
                        .strip_prefix(to)
                        .is_some_and(|rest| rest.starts_with('/'))
            }
        }
    });
    let class = move || {
        if is_alert.get() && count.get() > 0 {
            "rail-count rail-count-alert tone-bad"
        } else if has_warning.get() {
            "rail-count rail-count-alert tone-warn"
        } else {
            "rail-count"
        }
    };
    view! {
        <li>
            <a class="rail-link" href=href aria-current=move || is_current.get().then_some("page")>
                {icon(outline)}
                <span>{label}</span>
                <span class=move || class()>{reactive_view(move || count_text(count.get()))}</span>
            </a>
        </li>
    }
}

/// `None` if there is nothing to count.
fn count_text(count: usize) -> Option<String> {
    (count > 0).then(|| count.to_string())
}

/// The signed-in user; opens to the settings of this browser and signing out.
#[component]
fn UserMenu(session: UserSession) -> impl IntoView {
    let mut roles: Vec<&str> = session
        .access_roles()
        .into_iter()
        .map(AccessRole::as_str)
        .collect();
    if roles.is_empty() {
        roles.push(words::access::NO_ROLE);
    }
    view! {
        <details class="menu user" name="menu">
            <summary>
                {icon(PERSON_ICON)}
                <span class="user-who">
                    <strong>{session.name}</strong>
                    <span class="user-role">{roles.join(", ")} " · " {words::means(session.means)}</span>
                </span>
            </summary>
            <div class="menu-list">
                <ThemeSwitch/>
                <KeysSwitch/>
                <form method="post" action=path("/sign-out")>
                    <button class="menu-item" type="submit">{words::SIGN_OUT}</button>
                </form>
            </div>
        </details>
    }
}

/// The outline of an icon in a square of 16 px.
type Outline = &'static str;

const FLEET_ICON: Outline = "M2.5 3h11v4h-11zM2.5 9h11v4h-11zM5 5h.01M5 11h.01";
const HOSTS_ICON: Outline = "M2.5 3h11v7.5h-11zM8 10.5v3M5.5 13.5h5";
const ISSUES_ICON: Outline = "M8 2.5 14 13H2zM8 6.5v3M8 11.2h.01";
const CHANGES_ICON: Outline = "M2.5 5.5h10M10 3l2.5 2.5L10 8M13.5 10.5h-10M6 8l-2.5 2.5L6 13";
const SNAPSHOTS_ICON: Outline = "M8 2.2a5.8 5.8 0 1 1 0 11.6A5.8 5.8 0 0 1 8 2.2zM8 5v3.2l2 1.2";
const ACTIVITY_ICON: Outline = "M1.5 8.5h3l2-5.5 3 10 2-4.5h3";
const AUDIT_ICON: Outline = "M3.5 2h6l3 3v9h-9zM6 8h4M6 11h4";
const PERSON_ICON: Outline =
    "M8 2.2a2.8 2.8 0 1 1 0 5.6 2.8 2.8 0 0 1 0-5.6zM2.8 14c.2-2.6 2.2-4 5.2-4s5 1.4 5.2 4";

#[must_use]
fn icon(outline: Outline) -> AnyView {
    view! {
        <svg class="icon" viewBox="0 0 16 16" width="16" height="16" aria-hidden="true">
            <path d=outline/>
        </svg>
    }
    .into_any()
}
