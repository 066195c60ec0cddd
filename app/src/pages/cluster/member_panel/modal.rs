//! The server renders the panel as an open dialog, which needs no scripts. This makes it modal, so
//! that the browser keeps the focus inside and returns it afterwards.

use leptos::{ev, html, prelude::*};
use wasm_bindgen::JsCast;
use web_sys::HtmlElement;

pub(super) fn attach(panel: NodeRef<html::Dialog>) {
    let show = move || {
        let dialog = panel.try_get_untracked().flatten();
        if let Some(dialog) = dialog.filter(|_| find(".member-panel:modal").is_none()) {
            dialog.set_open(false);
            let _stays_closed = dialog.show_modal();
        }
    };
    Effect::new(move |_| {
        panel.with(|_| ());
        // By then, the element is part of the document.
        request_animation_frame(show);
    });
    // Not `click`, which also follows a text selection that ends on the backdrop.
    let pressed = window_event_listener(ev::mousedown, |event| {
        if event.target() == find(".member-panel").map(Into::into) {
            event.prevent_default();
            dismiss();
        }
    });
    on_cleanup(move || pressed.remove());
}

/// Closes the panel as its link does, which also changes the URL.
pub(super) fn dismiss() {
    if let Some(link) = find("#member-close") {
        link.click();
    }
}

/// Escape closes an open menu first.
pub(super) fn keep_open_for_menu(event: &ev::KeyboardEvent) {
    if event.key() == "Escape" && find("details.menu[open]").is_some() {
        event.prevent_default();
    }
}

/// A panel that was opened by its URL has no opener, so its row gets the focus.
pub(super) fn return_focus(panel: NodeRef<html::Dialog>) {
    if let Some(dialog) = panel.get_untracked() {
        dialog.close();
    }
    if find("main :focus:not(.member-panel *)").is_none()
        && let Some(row) = find(".members-name [aria-current]")
    {
        let _unfocusable = row.focus();
    }
}

fn find(selector: &str) -> Option<HtmlElement> {
    let element = document().query_selector(selector).ok().flatten();
    element.map(JsCast::unchecked_into)
}
