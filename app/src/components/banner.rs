//! The banner of a page: one fact, one consequence and one button. Causes and other ways are
//! behind "Details", which opens without scripts.

use leptos::prelude::*;

use super::{tags::Tone, unbroken::prose};
use crate::{reactive::reactive_view, words};

/// Pass texts that change as signals: a banner that is rebuilt closes its details.
#[component]
pub fn Banner(
    #[prop(into)] tone: Signal<Tone>,
    /// One sentence.
    #[prop(into)]
    fact: Signal<String>,
    /// One sentence.
    #[prop(into, optional)]
    consequence: Signal<String>,
    #[prop(optional)] details: Option<AnyView>,
    /// If the likely job is in the details, its name. It replaces "Details", as the main button.
    #[prop(into, optional)]
    job: Signal<String>,
    #[prop(optional)] button: Option<AnyView>,
    /// A further CSS class.
    #[prop(optional)]
    subject: &'static str,
) -> impl IntoView {
    let opener = move || match job.get() {
        job if job.is_empty() => ("button", words::DETAILS.to_owned()),
        job => ("button button-primary", job),
    };
    let details = details.map(|details| {
        view! {
            <details class="banner-more">
                <summary class=move || opener().0>{move || opener().1}</summary>
                <div class="banner-details">{details}</div>
            </details>
        }
    });
    let class = move || {
        let class = format!("banner {} {subject}", tone.get().class());
        class.trim_end().to_owned()
    };
    view! {
        <div class=class>
            <p class="banner-text">
                <strong>{reactive_view(move || prose(&fact.get()))}</strong>
                " "
                {reactive_view(move || prose(&consequence.get()))}
            </p>
            {details}
            {button}
        </div>
    }
    .into_any()
}
