//! The frame of every page: skip link, navigation, top line, the page, the change dialog.

use leptos::prelude::*;
use leptos_router::hooks::use_location;

use super::{
    change_dialog::ChangeDialog, open_menu, rail::Rail, states::Reload, top_line::TopLine,
};
use crate::{
    base::BasePath,
    live::{emergency_notice, use_live},
    reactive::{memo, reactive_view},
    session::use_session,
    title, words,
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
                {framed.then(|| view! { <TopLine/> <UpgradeNotice/> <EmergencyNotice/> })}
                <main class="content" id="content" tabindex="-1">{children()}</main>
            </div>
            {framed.then(|| view! { <ChangeDialog/> })}
        </div>
    }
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
    let text = emergency_notice(true);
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
