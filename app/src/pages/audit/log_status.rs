//! Problems of the log, and how far it is signed, copied and reported.

use leptos::prelude::*;
use quorate_model::audit::LogStatus;

use crate::words::audit as words;

/// Why the log rejects entries, with a link if an administrator has to acknowledge it.
#[must_use]
pub fn problem(base: &str, log: &LogStatus) -> Option<AnyView> {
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
pub fn log_status(log: &LogStatus) -> AnyView {
    let copies = log.copies.iter();
    let copies = copies.map(|copy| (words::is_failing(copy), words::copy(copy)));
    let reports = log.reports.iter();
    let reports = reports.map(|report| (report.error.is_some(), words::report(report)));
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
