//! Enables or disables the keyboard shortcuts, like `/` for the filter; stored in this browser.
//! Speech input can trigger such shortcuts unintentionally.

use leptos::prelude::*;

use crate::words;

#[cfg(feature = "hydrate")]
const STORED_AS: &str = "quorate-single-keys";

#[component]
pub fn KeysSwitch() -> impl IntoView {
    let on = RwSignal::new(true);
    Effect::new(move |_| on.set(are_shortcuts_enabled()));
    view! {
        <label class="menu-item shortcuts needs-script">
            <input
                type="checkbox"
                prop:checked=on
                on:change=move |event| {
                    let checked = event_target_checked(&event);
                    on.set(checked);
                    store(checked);
                }
            />
            {words::SHORTCUTS}
        </label>
    }
}

/// The stored choice; enabled by default.
#[cfg(feature = "hydrate")]
#[must_use]
pub fn are_shortcuts_enabled() -> bool {
    storage()
        .is_none_or(|storage| storage.get_item(STORED_AS).ok().flatten().as_deref() != Some("off"))
}

#[cfg(not(feature = "hydrate"))]
#[must_use]
pub fn are_shortcuts_enabled() -> bool {
    true
}

#[cfg(feature = "hydrate")]
fn store(on: bool) {
    if let Some(storage) = storage() {
        // Without storage, the choice lasts until the page is closed.
        let _ = storage.set_item(STORED_AS, if on { "on" } else { "off" });
    }
}

#[cfg(not(feature = "hydrate"))]
fn store(_on: bool) {}

#[cfg(feature = "hydrate")]
fn storage() -> Option<web_sys::Storage> {
    window().local_storage().ok().flatten()
}
