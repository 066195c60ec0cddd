//! A filter link. Its state is in the URL, so it works without scripts.

use leptos::prelude::*;

use crate::reactive::reactive_view;

#[component]
pub fn Chip(
    #[prop(into)] href: Signal<String>,
    #[prop(into)] label: Signal<String>,
    /// Shown after the label.
    #[prop(into, optional)]
    count: MaybeProp<u64>,
    #[prop(into)] chosen: Signal<bool>,
) -> impl IntoView {
    view! {
        <a class="chip" href=move || href.get() aria-current=move || chosen.get().then_some("true")>
            {move || label.get()}
            {reactive_view(move || count.get().map(|count| view! { " " <span class="chip-count">{count.to_string()}</span> }))}
        </a>
    }
}
