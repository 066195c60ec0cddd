//! Times on a page. A point in time is always UTC, always labelled, and the same on server and
//! browser. Ages keep counting while the page is not live.

use leptos::prelude::*;
use quorate_model::Timestamp;

use crate::live::use_live;

/// `2026-11-21 14:02:52`, where the column or label mentions UTC.
#[must_use]
pub fn moment(at: Timestamp) -> AnyView {
    view! {
        <time class="moment" datetime=at.to_string()>
            <span class="moment-day">{at.day()}</span>
            " "
            <span>{at.clock()}</span>
        </time>
    }
    .into_any()
}

/// `2026-11-21 14:02:52 UTC`, everywhere else.
#[must_use]
pub fn moment_utc(at: Timestamp) -> AnyView {
    view! { {moment(at)} " UTC" }.into_any()
}

/// The current age of something that was `age_ms` old in the newest document.
#[must_use]
pub fn age_now(age_ms: Signal<Option<u64>>) -> Signal<Option<u64>> {
    let silence = use_live().silence_ms;
    Signal::derive(move || age_ms.get().map(|age| age.saturating_add(silence.get())))
}
