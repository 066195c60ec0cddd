//! States of a page without content: empty, loading, or failed.

use leptos::prelude::*;
use leptos_router::hooks::use_location;
use quorate_model::Problem;

use super::unbroken::prose;
use crate::words;

/// An empty list that is not an error: what it means, and what to do.
#[component]
pub fn EmptyState(
    #[prop(into)] title: String,
    #[prop(into, optional)] hint: String,
    #[prop(optional)] children: Option<Children>,
) -> impl IntoView {
    view! {
        <div class="blank">
            <p class="blank-title">{title}</p>
            <p class="blank-hint">{hint}</p>
            {children.map(|children| children())}
        </div>
    }
}

/// What happened, what it means, what to do, and the request ID for support.
#[component]
pub fn ErrorState(problem: Problem) -> impl IntoView {
    let request = (!problem.request_id.is_empty()).then(|| {
        view! { <p class="blank-request">{words::REQUEST} " " <code>{problem.request_id}</code></p> }
    });
    view! {
        <div class="blank blank-error" role="alert">
            <p class="blank-title">{words::sentence(&problem.title)}</p>
            {problem.detail.map(|detail| view! { <p class="blank-detail">{detail}</p> })}
            <p class="blank-hint">{prose(&problem.hint)}</p>
            {request}
        </div>
    }
}

/// Loading. The text names what the page waits for.
#[component]
pub fn LoadingState(#[prop(into, optional)] text: Option<String>) -> impl IntoView {
    let text = text.unwrap_or_else(|| words::LOADING.to_owned());
    view! {
        <div class="blank blank-loading" aria-busy="true">
            <p class="blank-hint">{text} "…"</p>
        </div>
    }
}

/// A part of the program that could not be loaded: the page has another version than the server, or
/// the server does not answer. The rest of the page still works.
#[component]
pub fn OutOfDate(
    /// The ID of the title, for elements that it labels.
    #[prop(optional)]
    heading: Option<&'static str>,
) -> impl IntoView {
    view! {
        <div class="blank blank-error" role="alert">
            <p class="blank-title" id=heading>{words::PART_MISSING}</p>
            <p class="blank-hint">{words::PART_MISSING_HINT}</p>
            <Reload/>
        </div>
    }
}

/// Reloads the current URL.
#[component]
pub fn Reload() -> impl IntoView {
    let to = current_url();
    view! { <a class="button" href=move || to() rel="external">{words::RELOAD}</a> }
}

/// The current URL with its query.
pub fn current_url() -> impl Fn() -> String + Copy {
    let location = use_location();
    let pathname = location.pathname;
    let search = location.search;
    move || {
        let path = pathname.get();
        match search.get() {
            search if search.is_empty() => path,
            search => format!("{path}?{search}"),
        }
    }
}
