//! The navigation: links with counters, and the menu of the signed-in user.

use leptos::prelude::*;
use leptos_router::hooks::use_location;
use quorate_model::{AccessRole, Permission};

use super::{
    icon::{self, Outline},
    keys_switch::KeysSwitch,
    ring::mark,
    theme_switch::ThemeSwitch,
};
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
                    <RailLink to="/" outline=icon::FLEET label=words::FLEET count=fleet is_alert=no_alert/>
                    <RailLink to="/issues" outline=icon::ISSUES label=words::ISSUES count=issues is_alert has_warning/>
                    <RailLink to="/changes" outline=icon::CHANGES label=words::CHANGES count=running is_alert=no_alert/>
                    <RailLink to="/snapshots" outline=icon::SNAPSHOTS label=words::SNAPSHOTS count=none is_alert=no_alert/>
                    <RailLink to="/activity" outline=icon::ACTIVITY label=words::ACTIVITY count=none is_alert=no_alert/>
                    {audit.then(|| view! { <RailLink to="/audit" outline=icon::AUDIT label=words::AUDIT count=none is_alert=no_alert/> })}
                    <RailLink to="/access" outline=icon::PERSON label=words::ACCESS count=none is_alert=no_alert/>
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
                {icon::icon(outline)}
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
                {icon::icon(icon::PERSON)}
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
