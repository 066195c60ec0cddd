//! What browsers see instead of every page until a restore is confirmed on the server.

use leptos::prelude::*;
use quorate_domain::text::DATA_RESTORED;

use crate::{
    components::notice::warning,
    static_page::{Frame, page},
    words::acknowledgement as words,
};

#[must_use]
pub fn notice(frame: &Frame) -> String {
    page(frame, words::SUSPENDED, None, || {
        let steps = words::CONFIRM_STEPS.map(|(text, command)| {
            view! { <p>{text} " " <code class="step-command">{command}</code></p> }
        });
        view! { {warning(DATA_RESTORED, words::CONFIRM_ON_SERVER)} {Vec::from(steps)} }.into_any()
    })
}
