//! The top line: the current location, the command palette, and whether the page is live.

use leptos::prelude::*;
use leptos_router::hooks::use_location;

use crate::{
    base::BasePath,
    components::{palette::palette, states::current_url},
    live::{Connection, use_live},
    reactive::{memo, reactive_view},
    title,
    words::{self, figures},
};

/// From this age on, data counts as old: a cluster on the screen is polled much more often.
const OLD_MS: u64 = 10_000;

#[component]
pub fn TopLine() -> impl IntoView {
    view! {
        <header class="top">
            <Breadcrumbs/>
            {palette()}
            <LiveState/>
        </header>
    }
}

#[component]
fn Breadcrumbs() -> impl IntoView {
    let base = use_context::<BasePath>().unwrap_or_default();
    let location = use_location().pathname;
    let breadcrumbs = move || {
        let path = location.get();
        let (parent, current) = breadcrumbs(base.strip(&path));
        let parent = parent.map(|(to, label)| {
            view! { <a href=base.path(to)>{label}</a> <span class="top-slash" aria-hidden="true">"/"</span> }
        });
        view! { {parent} <span class="top-here">{current}</span> }
    };
    view! { <nav class="top-crumbs" aria-label=words::BREADCRUMBS>{reactive_view(breadcrumbs)}</nav> }
}

/// The parent page, if there is one, and this page.
fn breadcrumbs(path: &str) -> (Option<(&'static str, &'static str)>, String) {
    let current = title::name_of_path(path).unwrap_or_else(|| words::NOT_FOUND.to_owned());
    let parent = match path
        .trim_matches('/')
        .split_once('/')
        .map(|(first, _)| first)
    {
        Some("clusters") => Some(("/", words::FLEET)),
        Some("changes" | "plans") => Some(("/changes", words::CHANGES)),
        Some("audit") => Some(("/audit", words::AUDIT)),
        _ => None,
    };
    (parent, current)
}

/// Whether the page is live, and the age of its data once it is old. Screen readers do not announce
/// it: the age changes all the time.
#[component]
fn LiveState() -> impl IntoView {
    let live = use_live();
    let current = current_url();
    let age = memo(move || {
        let view_age = live
            .state
            .with(|state| state.cluster.as_ref().and_then(|view| view.age_ms));
        let age = view_age.unwrap_or(0).saturating_add(live.silence_ms.get());
        (age >= OLD_MS).then(|| figures::ago(age))
    });
    let class = move || match live.connection.get() {
        Connection::Live if age.with(Option::is_none) => "live live-ok",
        Connection::Still | Connection::Opening => "live live-still",
        Connection::Live | Connection::Reconnecting => "live live-warn",
        Connection::SignedOut | Connection::Unreachable => "live live-bad",
    };
    let text = move || {
        let status = match live.connection.get() {
            Connection::Still => return words::as_of(&live.now.get_untracked().clock()),
            Connection::Opening => words::CONNECTING,
            Connection::Live => words::LIVE,
            Connection::Reconnecting => words::RECONNECTING,
            Connection::SignedOut => words::SIGNED_OUT,
            Connection::Unreachable => words::CONSOLE_UNREACHABLE,
        };
        words::live_status(status, age.get())
    };
    let recovery_link = move || match live.connection.get() {
        Connection::Still => Some((current(), words::RELOAD)),
        // Quorate or its proxy asks for the sign-in and returns to this page.
        Connection::SignedOut => Some((current(), words::SIGN_IN_AGAIN)),
        _ => None,
    };
    view! {
        <p class=move || class()>
            <span class="live-dot" aria-hidden="true"></span>
            <span class="live-text">{move || text()}</span>
            {reactive_view(move || recovery_link().map(|(to, label)| view! { " " <a href=to rel="external">{label}</a> }))}
        </p>
    }
}
