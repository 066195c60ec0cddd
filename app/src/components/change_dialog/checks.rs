//! The results of the checks, in the preview's order: worst first.

use leptos::prelude::*;
use quorate_domain::text::level_label;
use quorate_model::{Check, Level};

use crate::{components::unbroken::prose, words::actions as words};

/// The list of checks; a symbol and a word show each result.
#[must_use]
pub fn checks(checks: &[Check]) -> AnyView {
    let items: Vec<_> = checks.iter().map(check).collect();
    view! { <ul class="checks" aria-label=words::CHECKS>{items}</ul> }.into_any()
}

/// The same with one line for the passed checks, which come last.
#[must_use]
pub fn summarized(checks: &[Check]) -> AnyView {
    let is_open = |check: &&Check| check.level != Level::Allow;
    let (open, passed) = checks.split_at(checks.iter().take_while(is_open).count());
    if passed.len() < 2 {
        return self::checks(checks);
    }
    let open: Vec<_> = open.iter().map(check).collect();
    let all: Vec<_> = passed.iter().map(check).collect();
    view! {
        <ul class="checks" aria-label=words::CHECKS>
            {open}
            <li class="check" data-level="allow">
                <span class="check-mark" aria-hidden="true">{words::level_mark(Level::Allow)}</span>
                <details>
                    <summary>{words::passed(passed.len())}</summary>
                    <ul class="checks">{all}</ul>
                </details>
            </li>
        </ul>
    }
    .into_any()
}

fn check(check: &Check) -> AnyView {
    line(check.level, &check.text)
}

/// One check.
pub fn line(result: Level, text: &str) -> AnyView {
    let level = match result {
        Level::Allow => "allow",
        Level::Warn => "warn",
        Level::Refuse => "refuse",
    };
    view! {
        <li class="check" data-level=level>
            <span class="check-mark" aria-hidden="true">{words::level_mark(result)}</span>
            <span>
                <span class="unseen">{format!("{}: ", level_label(result))}</span>
                {prose(text)}
            </span>
        </li>
    }
    .into_any()
}
