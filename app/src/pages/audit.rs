//! The audit log: who did what, why, and with which result. Newest first, one row per action with
//! its latest result, filtered by conditions in the URL.

#[cfg(feature = "ssr")]
pub mod acknowledgement;
pub mod filters;
mod progress;
pub mod query;
pub mod rows;
#[cfg(all(test, feature = "ssr"))]
mod tests;

use filters::hidden;
use leptos::prelude::*;
use leptos_router::hooks::use_query_map;
use quorate_model::audit::LogStatus;

use self::{filters::filters, progress::search_progress, query::AuditQuery, rows::rows};
use crate::{
    api::{self, audit::AuditRows},
    base::BasePath,
    components::{
        page_head::PageHead,
        states::{EmptyState, ErrorState, LoadingState},
    },
    reactive::{memo, reactive_view},
    words::audit as words,
};

#[component]
pub fn AuditPage() -> impl IntoView {
    let BasePath(base) = use_context::<BasePath>().unwrap_or_default();
    let parameters = use_query_map();
    let query = memo(move || parameters.with(|map| AuditQuery::read(|name| map.get(name))));
    let log = Resource::new(move || query.get(), |query| api::audit::rows(query, false));
    // Not a memo, which would read `log` outside the `Transition`.
    let sentence = Signal::derive(move || match log.get() {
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
                    // Untracked, or a search would continue the previous list with the new query.
                    Ok(log) => page(&query.get_untracked(), &log),
                    Err(failure) => view! { <ErrorState problem=failure.0/> }.into_any(),
                })}
            </Transition>
        </div>
    }
}

/// Issues, filters, rows and the link to older entries.
#[must_use]
pub fn page(query: &AuditQuery, log: &AuditRows) -> AnyView {
    let BasePath(base) = use_context::<BasePath>().unwrap_or_default();
    let found = RwSignal::new(log.clone());
    let count = memo(move || found.with(|log| words::listed(log.rows.len(), log.next.is_some())));
    let progress = log.paused.as_ref().map(|paused| {
        let whole = query.link_with_step(&base, u64::MAX);
        search_progress(query.clone(), found, paused.remaining, whole)
    });
    let entries = {
        let (base, query) = (base.clone(), query.clone());
        reactive_view(move || found.with(|log| list(&base, &query, log)))
    };
    view! {
        {log_issues(&base, &log.log_status)}
        {log_status(&log.log_status)}
        {filters(&base, query, log, count)}
        {progress}
        {entries}
    }
    .into_any()
}

fn list(base: &str, query: &AuditQuery, log: &AuditRows) -> AnyView {
    let found = if !log.rows.is_empty() {
        rows(&log.rows)
    } else if log.paused.is_some() {
        ().into_any()
    } else {
        let all = AuditQuery::default().link(base);
        view! {
            <EmptyState title=words::EMPTY>
                <a class="button" href=all>{words::CLEAR}</a>
            </EmptyState>
        }
        .into_any()
    };
    let older = log.next.as_deref().map(|next| {
        view! { <a class="button" rel="next" href=query.link_before(base, next)>{words::OLDER}</a> }
    });
    let newest = query.before.map(|_| {
        view! { <a class="button" href=query.link(base)>{words::NEWEST}</a> }
    });
    view! {
        {found}
        <nav class="audit-pages" aria-label=words::PAGES>{newest} {older}</nav>
    }
    .into_any()
}

/// Why the log rejects entries, with a link if an administrator has to acknowledge it.
#[must_use]
fn log_issues(base: &str, log: &LogStatus) -> Option<AnyView> {
    let why = log.trouble.as_deref()?;
    let acknowledge = log.to_acknowledge.then(|| {
        let page = format!("{base}/audit/acknowledge");
        view! { <p><a class="button" href=page rel="external">{words::ACKNOWLEDGE}</a></p> }
    });
    let notice = view! {
        <div class="notice tone-bad" role="alert">
            <p>{words::trouble(why)}</p>
            {acknowledge}
        </div>
    };
    Some(notice.into_any())
}

/// Closed unless something fails: the page's first sentence has the summary.
#[must_use]
fn log_status(log: &LogStatus) -> AnyView {
    let copies = log
        .copies
        .iter()
        .map(|copy| (words::is_failing(copy), words::copy(copy)));
    let reports = log
        .reports
        .iter()
        .map(|report| (report.error.is_some(), words::report(report)));
    let deliveries = log.deliveries.iter().map(|delivery| {
        let is_failing = delivery.error.is_some() || delivery.set_aside > 0;
        (is_failing, words::delivery(delivery))
    });
    let no_copies = log.copies.is_empty().then(|| words::NO_COPIES.to_owned());
    let signatures = [Some(words::signed(log)), no_copies].into_iter().flatten();
    let signatures = signatures.map(|text| (false, text));
    let lines = signatures.chain(copies).chain(reports).chain(deliveries);
    let lines: Vec<(bool, String)> = lines.collect();
    let is_failing = lines.iter().any(|(is_failing, _)| *is_failing);
    let lines: Vec<AnyView> = lines
        .into_iter()
        .map(|(is_failing, text)| {
            view! { <li class=is_failing.then_some("audit-alarm")>{text}</li> }.into_any()
        })
        .collect();
    view! {
        <details class="audit-more audit-status" open=is_failing>
            <summary>{words::STATUS}</summary>
            <ul>{lines}</ul>
        </details>
    }
    .into_any()
}

/// Exports the entries that the list shows, with the conditions of `query`.
///
/// The form is plain HTML: the server sends a file, and the page stays open.
#[must_use]
fn export_menu(base: &str, query: &AuditQuery) -> AnyView {
    let formats: Vec<AnyView> = words::FILES
        .into_iter()
        .map(
            |words::ExportChoice {
                 format,
                 label,
                 purpose,
             }| {
                view! {
                    <button class="menu-item" type="submit" name="format" value=format>
                        <span>{label}</span>
                        <span class="why">{purpose}</span>
                    </button>
                }
                .into_any()
            },
        )
        .collect();
    view! {
        <details class="menu audit-export" name="menu">
            <summary class="button-primary">{words::EXPORT}</summary>
            <form class="menu-list" method="post" action=format!("{base}/audit/exports")>
                {hidden(query, &[])}
                {formats}
                {options()}
            </form>
        </details>
    }
    .into_any()
}

fn options() -> AnyView {
    let languages: Vec<AnyView> = words::LANGUAGES
        .into_iter()
        .map(|(value, name)| view! { <option value=value>{name}</option> }.into_any())
        .collect();
    view! {
        <details class="audit-more">
            <summary>{words::FILE_OPTIONS}</summary>
            <div class="field">
                <label class="field-label" for="export-language">{words::REPORT_LANGUAGE}</label>
                <select class="input" id="export-language" name="language">{languages}</select>
            </div>
            <div class="field">
                <label class="field-label" for="export-size">{words::UP_TO}</label>
                <input
                    class="input"
                    id="export-size"
                    name="size"
                    inputmode="numeric"
                    aria-describedby="export-size-hint"
                />
                <p class="field-hint" id="export-size-hint">{words::UP_TO_HINT}</p>
            </div>
        </details>
    }
    .into_any()
}
