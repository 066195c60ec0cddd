//! The field that filters a list by text.

use leptos::{ev, prelude::*};
use leptos_router::{
    NavigateOptions,
    hooks::{use_navigate, use_query_map},
};

use crate::{
    base::{path, with_query},
    reactive::memo,
    words::fleet::FILTER_SUBMIT,
};

/// A plain GET form for the parameter `q` of `page`; with scripts, the URL follows every keystroke.
/// `others` are the parameters to keep.
pub fn text_filter(
    page: &str,
    label: &'static str,
    others: Memo<Vec<(&'static str, String)>>,
) -> AnyView {
    let query = use_query_map();
    let text = memo(move || query.with(|query| query.get("q")).unwrap_or_default());
    let navigate = use_navigate();
    let action = path(page);
    let page = action.clone();
    let follow = move |event: ev::Event| {
        let text = event_target_value(&event);
        let mut pairs = Vec::from_iter((!text.is_empty()).then_some(("q", text)));
        pairs.extend(others.get_untracked());
        let options = NavigateOptions {
            // The address already has the base path.
            resolve: false,
            replace: true,
            scroll: false,
            ..Default::default()
        };
        navigate(&with_query(&page, &pairs), options);
    };
    let hidden = move || {
        let pairs = others.get().into_iter();
        pairs
            .map(|(name, value)| view! { <input type="hidden" name=name value=value/> })
            .collect_view()
    };
    view! {
        <form class="text-filter" method="get" action=action role="search" on:submit=move |event| event.prevent_default()>
            <input
                id="text-filter"
                class="input"
                type="search"
                name="q"
                autocomplete="off"
                placeholder=label
                aria-label=label
                value=text.get_untracked()
                prop:value=move || text.get()
                on:input=follow
            />
            {hidden}
            <button class="button needs-no-script" type="submit">{FILTER_SUBMIT}</button>
        </form>
    }
    .into_any()
}
