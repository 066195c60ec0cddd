//! The line icons of the navigation. Elsewhere, buttons have words.

use leptos::prelude::*;

/// The outline of an icon in a square of 16 px.
pub type Outline = &'static str;

pub const FLEET: Outline = "M2.5 3h11v4h-11zM2.5 9h11v4h-11zM5 5h.01M5 11h.01";
pub const ISSUES: Outline = "M8 2.5 14 13H2zM8 6.5v3M8 11.2h.01";
pub const CHANGES: Outline = "M2.5 5.5h10M10 3l2.5 2.5L10 8M13.5 10.5h-10M6 8l-2.5 2.5L6 13";
pub const SNAPSHOTS: Outline = "M8 2.2a5.8 5.8 0 1 1 0 11.6A5.8 5.8 0 0 1 8 2.2zM8 5v3.2l2 1.2";
pub const ACTIVITY: Outline = "M1.5 8.5h3l2-5.5 3 10 2-4.5h3";
pub const AUDIT: Outline = "M3.5 2h6l3 3v9h-9zM6 8h4M6 11h4";
pub const PERSON: Outline =
    "M8 2.2a2.8 2.8 0 1 1 0 5.6 2.8 2.8 0 0 1 0-5.6zM2.8 14c.2-2.6 2.2-4 5.2-4s5 1.4 5.2 4";

#[must_use]
pub fn icon(outline: Outline) -> AnyView {
    view! {
        <svg class="icon" viewBox="0 0 16 16" width="16" height="16" aria-hidden="true">
            <path d=outline/>
        </svg>
    }
    .into_any()
}
