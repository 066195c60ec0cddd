//! Menus are `details.menu`, so that they open without scripts. With scripts, an open menu closes on
//! Esc, on selection, and on a click anywhere else.

#[cfg(feature = "hydrate")]
use leptos::prelude::*;

/// Where the focus goes when a menu closes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Focus {
    ToOpener,
    #[cfg(feature = "hydrate")]
    Stays,
}

/// Closes an open menu on Esc and on a click outside of it. Call it once, in the layout.
#[cfg(feature = "hydrate")]
pub fn close_from_outside() {
    use leptos::ev;
    use wasm_bindgen::JsCast;

    Effect::new(|_| {
        let pressed = window_event_listener(ev::pointerdown, |event| {
            let element = event
                .target()
                .and_then(|target| target.dyn_into::<web_sys::Element>().ok());
            let menu = element.and_then(|element| element.closest("details.menu").ok().flatten());
            if menu.is_none() {
                close(Focus::Stays);
            }
        });
        let escaped = window_event_listener(ev::keydown, |event| {
            if event.key() == "Escape" {
                close(Focus::ToOpener);
            }
        });
        on_cleanup(move || {
            pressed.remove();
            escaped.remove();
        });
    });
}

#[cfg(not(feature = "hydrate"))]
pub fn close_from_outside() {}

/// Closes the open menu, if there is one.
#[cfg(feature = "hydrate")]
pub fn close(focus: Focus) {
    use wasm_bindgen::JsCast;

    let open = document()
        .query_selector("details.menu[open]")
        .ok()
        .flatten();
    let Some(menu) = open else { return };
    let _ = menu.remove_attribute("open");
    let summary = menu.query_selector("summary").ok().flatten();
    let summary = summary.and_then(|element| element.dyn_into::<web_sys::HtmlElement>().ok());
    if let Some(summary) = summary.filter(|_| focus == Focus::ToOpener) {
        let _ = summary.focus();
    }
}

#[cfg(not(feature = "hydrate"))]
pub fn close(_focus: Focus) {}
