//! The keyboard shortcuts of all pages. `words::palette::KEYS` lists them for the user.

use std::cell::Cell;

use leptos::{ev, prelude::*};
use wasm_bindgen::JsCast;
use web_sys::{Element, HtmlElement};

use super::keys_switch::are_shortcuts_enabled;
use crate::words::palette::HELP;

/// How long `g` waits for its second key.
const SEQUENCE_MS: f64 = 2_000.0;
/// The rows that Enter can open.
const ROWS: &str = "main tbody tr:has(a[href])";

/// Call it once: the listener lives as long as the frame, which is as long as the document.
pub fn listen(open_palette: impl Fn(&str) + 'static) {
    let sequence_ends = Cell::new(0.0);
    let _permanent = window_event_listener(ev::keydown, move |event| {
        // Chrome's autofill sends this event without a key, and reading the key would throw.
        if !event.is_instance_of::<ev::KeyboardEvent>() {
            return;
        }
        let key = event.key();
        let follows_g = event.time_stamp() < sequence_ends.replace(0.0);
        let is_command = event.ctrl_key() || event.meta_key();
        if event.alt_key() || !are_shortcuts_enabled() {
            return;
        }
        let has_dialog = find("dialog[open]:not(.member-panel)").is_some();
        match key.as_str() {
            "k" | "K" if is_command && !event.shift_key() => {
                if !has_dialog {
                    open_palette("");
                }
            }
            _ if is_command || has_dialog || is_typing() => return,
            "?" => open_palette(HELP),
            "/" => match find("main input[type=search]") {
                Some(filter) => focus(&filter),
                None => open_palette(""),
            },
            "g" => sequence_ends.set(event.time_stamp() + SEQUENCE_MS),
            "f" | "h" if follows_g => {
                let selector = if key == "f" {
                    ".rail-brand"
                } else {
                    ".rail-link[href$='/hosts']"
                };
                if let Some(link) = find(selector) {
                    link.unchecked_ref::<HtmlElement>().click();
                }
            }
            "j" | "k" => {
                if let Some(link) = adjacent_row_link(key == "j") {
                    focus(&link);
                }
            }
            _ => return,
        }
        event.prevent_default();
    });
}

fn find(selector: &str) -> Option<Element> {
    document().query_selector(selector).ok().flatten()
}

fn is_typing() -> bool {
    find(":is(input, textarea, select):focus").is_some()
}

fn focus(element: &Element) {
    let _unfocusable = element.unchecked_ref::<HtmlElement>().focus();
}

/// The link of the row below or above the focused one; without a focused row, that of the first.
fn adjacent_row_link(is_down: bool) -> Option<Element> {
    let rows = document().query_selector_all(ROWS).ok()?;
    let focused = document().active_element()?;
    let has_focus = |at: &u32| {
        rows.get(*at)
            .is_some_and(|row| row.contains(Some(&focused)))
    };
    let next = match (0..rows.length()).find(has_focus) {
        None => 0,
        Some(at) if is_down => at + 1,
        Some(at) => at.checked_sub(1)?,
    };
    let row: Element = rows.get(next)?.unchecked_into();
    row.query_selector("a[href]").ok()?
}
