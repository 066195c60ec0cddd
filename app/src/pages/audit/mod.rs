//! The audit log: who did what, why, and with which result. Newest first, one row per action with
//! its latest result, filtered by conditions in the URL.

#[cfg(feature = "ssr")]
pub mod acknowledgement;
pub mod export;
pub mod filters;
pub mod log_status;
pub mod query;
pub mod rows;
#[cfg(all(test, feature = "ssr"))]
mod tests;

use leptos::prelude::*;
use leptos_router::hooks::use_query_map;

use self::{
    export::export_menu,
    filters::filters,
    log_status::{log_status, problem},
    query::AuditQuery,
    rows::rows,
};
use crate::{
    api::{self, audit_rows::AuditRows},
    base::BasePath,
    components::{
        page_head::PageHead,
        states::{EmptyState, ErrorState, LoadingState},
    },
    reactive::memo,
    words::audit as words,
};

#[component]
pub fn AuditPage() -> impl IntoView {
    let BasePath(base) = use_context::<BasePath>().unwrap_or_default();
    let parameters = use_query_map();
    let query = memo(move || parameters.with(|map| AuditQuery::read(|name| map.get(name))));
    let log = Resource::new(move || query.get(), api::audit_rows::rows);
    let sentence = memo(move || match log.get() {
        Some(Ok(log)) => words::sentence(&log.log_status, log.now),
        _ => Default::default(),
    });
    // Users who may not read the log have nothing to export.
    let export = move || {
        let is_readable = !sentence.get().0.is_empty();
        is_readable.then(|| export_menu(&base, &query.get()))
    };
    view! {
        <div class="page-wide">
            <Transition fallback=|| view! { <LoadingState/> }>
                <PageHead
                    title=words::TITLE
                    sentence=Signal::derive(move || sentence.get().0.to_owned())
                    rest=Signal::derive(move || sentence.get().1)
                >
                    {export.clone()}
                </PageHead>
                {move || log.get().map(|result| match result {
                    Ok(log) => page(&query.get(), &log),
                    Err(failure) => view! { <ErrorState problem=failure.0/> }.into_any(),
                })}
            </Transition>
        </div>
    }
}

/// Problems, filters, rows and the link to older entries.
#[must_use]
pub fn page(query: &AuditQuery, log: &AuditRows) -> AnyView {
    let BasePath(base) = use_context::<BasePath>().unwrap_or_default();
    let list = if log.rows.is_empty() {
        let all = AuditQuery::default().link(&base);
        view! {
            <EmptyState title=words::EMPTY>
                <a class="button" href=all>{words::CLEAR}</a>
            </EmptyState>
        }
        .into_any()
    } else {
        rows(&log.rows)
    };
    let older = log.next.as_deref().map(|next| {
        view! { <a class="button" rel="next" href=query.link_before(&base, next)>{words::OLDER}</a> }
    });
    let newest = query.before.map(|_| {
        view! { <a class="button" href=query.link(&base)>{words::NEWEST}</a> }
    });
    view! {
        {problem(&base, &log.log_status)}
        {log_status(&log.log_status)}
        {filters(&base, query, log)}
        {list}
        <nav class="audit-pages" aria-label=words::PAGES>{newest} {older}</nav>
    }
    .into_any()
}
