//! A second click for a form's button whose effect cannot be undone. It works without scripts.

use leptos::prelude::*;

/// Shows `label`, and after a click the `effect` with the `button` that submits the form.
#[must_use]
pub fn ask_first(label: &'static str, effect: &'static str, button: AnyView) -> AnyView {
    view! {
        <details class="menu ask-first" name="menu">
            <summary class="button">{label} "…"</summary>
            <div class="menu-list"><p>{effect}</p> {button}</div>
        </details>
    }
    .into_any()
}
