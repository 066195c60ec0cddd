//! The frame of every page: skip link, navigation, top line, the page, the change dialog.

use leptos::prelude::*;
use leptos_router::hooks::use_location;

use super::{change_dialog::ChangeDialog, open_menu, rail::Rail, states::Reload};
use crate::{
    base::BasePath,
    components::{palette::palette, states::current_url},
    live::{StreamState, open_emergency_notice, use_live},
    reactive::{memo, reactive_view},
    session::use_session,
    title, words,
    words::figures,
};

#[component]
pub fn Layout(children: Children) -> impl IntoView {
    follow_page();
    open_menu::close_from_outside();
    let framed = use_session().is_some();
    let frame = if framed { "frame" } else { "frame frame-bare" };
    view! {
        <div class=frame>
            <a class="skip" href="#content">{words::SKIP_TO_CONTENT}</a>
            {framed.then(|| view! { <Rail/> })}
            <div class="stage">
                {framed.then(|| view! { <TopLine/> <OutageNotice/> <UpgradeNotice/> <EmergencyNotice/> })}
                <main class="content" id="content" tabindex="-1">{children()}</main>
            </div>
            {framed.then(|| view! { <ChangeDialog/> })}
        </div>
    }
}

/// Says what is away while the page gets no updates.
#[component]
pub fn OutageNotice() -> impl IntoView {
    let live = use_live();
    reactive_view(move || {
        let StreamState::Away(outage) = live.connection.get() else {
            return None;
        };
        let heard = live
            .now
            .get_untracked()
            .minus_ms(live.silence_ms.get_untracked());
        Some(view! {
            <p class="notice notice-upgraded tone-warn" role="alert">
                <strong>{words::outage(outage).1}</strong> " " {words::frozen_at(&heard.clock())}
            </p>
        })
    })
}

/// Shows a notice if the event stream reports another build than this page has.
#[component]
fn UpgradeNotice() -> impl IntoView {
    let state = use_live().state;
    let own = state.with_untracked(|state| state.navigation.build.clone());
    let upgraded = memo(move || state.with(|state| state.navigation.build != own));
    reactive_view(move || {
        upgraded.get().then(|| {
            view! {
                <p class="notice notice-upgraded tone-warn" role="status">
                    {words::UPGRADED} " " <Reload/>
                </p>
            }
        })
    })
}

/// Shows a notice while somebody is signed in through the emergency socket.
#[component]
fn EmergencyNotice() -> impl IntoView {
    let text = open_emergency_notice();
    reactive_view(move || {
        text.get().map(
            |text| view! { <p class="notice notice-upgraded tone-bad" role="alert">{text}</p> },
        )
    })
}

/// Keeps the title and the live document in sync with the current page.
fn follow_page() {
    let base = use_context::<BasePath>().unwrap_or_default();
    let path = use_location().pathname;
    Effect::new(move |_| {
        let path = path.get();
        document().set_title(&title::of_path(base.strip(&path)));
    });
    #[cfg(feature = "hydrate")]
    crate::stream::follow();
}

/// From this age on, data counts as old: a cluster on the screen is polled much more often.
const OLD_MS: u64 = 10_000;

/// The current location, the command palette, and whether the page is live.
#[component]
fn TopLine() -> impl IntoView {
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
    let state = use_live().state;
    let cluster = memo(move || state.with(|state| Some(state.cluster.as_ref()?.name.to_string())));
    let work = memo(move || state.with(|state| title::of_work(&location.read(), state)));
    let breadcrumbs = move || {
        let path = location.get();
        let current = work
            .get()
            .or_else(|| title::name_of_path(base.strip(&path)));
        let current = current.unwrap_or_else(|| words::NOT_FOUND.to_owned());
        let parents = parents(base.strip(&path), cluster.get()).into_iter().map(|(to, label)| {
            view! { <a href=base.path(&to)>{label}</a> <span class="top-slash" aria-hidden="true">"/"</span> }
        });
        view! { {parents.collect_view()} <span class="top-here">{current}</span> }
    };
    view! { <nav class="top-crumbs" aria-label=words::BREADCRUMBS>{reactive_view(breadcrumbs)}</nav> }
}

/// The path and the name of each page above this one.
fn parents(path: &str, cluster: Option<String>) -> Vec<(String, String)> {
    let link = |to: &str, name: &str| (to.to_owned(), name.to_owned());
    let (section, _) = path.trim_matches('/').split_once('/').unwrap_or_default();
    match (section, cluster) {
        ("clusters", _) => {
            let cluster =
                title::readiness_cluster(path).map(|name| (format!("/clusters/{name}"), name));
            std::iter::once(link("/", words::FLEET))
                .chain(cluster)
                .collect()
        }
        ("plans", Some(name)) => vec![link("/", words::FLEET), (format!("/clusters/{name}"), name)],
        ("changes" | "plans", _) => vec![link("/changes", words::CHANGES)],
        ("hosts", _) => vec![link("/hosts", words::HOSTS)],
        ("audit", _) => vec![link("/audit", words::AUDIT)],
        _ => Vec::new(),
    }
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
        let is_away = matches!(live.connection.get(), StreamState::Away(_));
        (is_away || age >= OLD_MS).then(|| figures::ago(age))
    });
    let class = move || match live.connection.get() {
        StreamState::Live if age.with(Option::is_none) => "live live-ok",
        StreamState::Still | StreamState::Opening => "live live-still",
        StreamState::Live | StreamState::Reconnecting => "live live-warn",
        StreamState::SignedOut | StreamState::Away(_) => "live live-bad",
    };
    let text = move || {
        let status = match live.connection.get() {
            StreamState::Still => return words::as_of(&live.now.get_untracked().clock()),
            StreamState::Opening => words::CONNECTING,
            StreamState::Live => words::LIVE,
            StreamState::Reconnecting => words::RECONNECTING,
            StreamState::SignedOut => words::SIGNED_OUT,
            StreamState::Away(outage) => words::outage(outage).0,
        };
        words::live_status(status, age.get())
    };
    let recovery_link = move || match live.connection.get() {
        StreamState::Still => Some((current(), words::RELOAD)),
        // Quorate or its proxy asks for the sign-in and returns to this page.
        StreamState::SignedOut => Some((current(), words::SIGN_IN_AGAIN)),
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
