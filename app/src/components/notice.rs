//! Notices: what happened, and what to do.

use leptos::prelude::*;
use quorate_model::Problem;

use super::{change_dialog::checks::checks, unbroken::prose};
use crate::words::{REQUEST, actions as words, sentence};

/// A warning with its advice.
#[must_use]
pub fn warning(title: &str, hint: &str) -> AnyView {
    view! {
        <div class="notice tone-warn" role="alert">
            <p class="notice-title"><strong>{title.to_owned()}</strong></p>
            <p>{prose(hint)}</p>
        </div>
    }
    .into_any()
}

/// A problem with its details, and the request ID for support. `after` follows the title and
/// explains the effect on the cluster.
#[must_use]
pub fn problem_notice(problem: &Problem, after: Option<&'static str>) -> AnyView {
    let moved: Vec<_> = problem
        .moved
        .iter()
        .map(|moved| view! { <li>{moved.clone()}</li> })
        .collect();
    let request = (!problem.request_id.is_empty()).then(
        || view! { <p class="hint">{REQUEST} " " <code>{problem.request_id.clone()}</code></p> },
    );
    view! {
        <div class="notice tone-bad" role="alert">
            <p class="notice-title">
                <strong>{sentence(&problem.title)}</strong>
                {after.map(|after| format!(" {after}"))}
            </p>
            {problem.detail.clone().map(|detail| view! { <p>{detail}</p> })}
            {(!moved.is_empty()).then(|| view! { <ul aria-label=words::WHAT_MOVED>{moved}</ul> })}
            {(!problem.checks.is_empty()).then(|| checks(&problem.checks))}
            <p>{prose(&problem.hint)}</p>
            {request}
        </div>
    }
    .into_any()
}

#[cfg(all(test, feature = "ssr"))]
mod tests {
    use super::*;
    use crate::rendered::html;

    #[test]
    fn command_in_a_hint_is_code() {
        let problem = Problem::new(409, "wrong-state", "e2 still runs.", "Run `quorate`.");
        let html = html(move || problem_notice(&problem, None));
        assert!(html.contains("<code>quorate</code>"), "{html}");
    }
}
