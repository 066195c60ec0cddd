//! Copyable text: the command line of a change, a link, a token.

use leptos::{prelude::*, task::spawn_local};

use crate::{components::unbroken::whole_ports, words::actions as words};

/// The `tabindex` of a command. With one, it is a box of limited height, which the keyboard can scroll.
#[must_use]
pub fn scroll_stop(command: &str) -> Option<&'static str> {
    const MOST_LINES: usize = 10;
    (command.lines().count() > MOST_LINES).then_some("0")
}

/// Shows a text with a copy button. `label` names it.
#[component]
pub fn Command(
    command: String,
    #[prop(default = words::SAME_AS_COMMAND)] label: &'static str,
) -> impl IntoView {
    let copy_result = RwSignal::new("");
    let text = command.clone();
    let copy = move |_| {
        let text = text.clone();
        spawn_local(async move {
            let copied = copy(&text).await;
            let _closed = copy_result.try_set(if copied {
                words::COPIED
            } else {
                words::COPY_FAILED
            });
        });
    };
    view! {
        <div class="command">
            <code class="command-text" role="group" aria-label=label tabindex=scroll_stop(&command)>{whole_ports(&command)}</code>
            <button type="button" class="quiet needs-script"
                aria-label=format!("{}: {label}", words::COPY) on:click=copy>
                {words::COPY}
            </button>
            <span class="command-said" role="status">{move || copy_result.get()}</span>
        </div>
    }
}

/// Copies `text` to the clipboard and returns whether that worked. Over plain HTTP beyond loopback,
/// browsers have no clipboard.
#[cfg(feature = "hydrate")]
pub async fn copy(text: &str) -> bool {
    use wasm_bindgen::{JsCast, JsValue};
    use web_sys::js_sys::{Function, Promise, Reflect};

    let written = || -> Option<Promise> {
        let navigator = Reflect::get(&window(), &"navigator".into()).ok()?;
        let clipboard = Reflect::get(&navigator, &"clipboard".into()).ok()?;
        let write: Function = Reflect::get(&clipboard, &"writeText".into())
            .ok()?
            .dyn_into()
            .ok()?;
        write
            .call1(&clipboard, &JsValue::from_str(text))
            .ok()?
            .dyn_into()
            .ok()
    };
    match written() {
        Some(promise) => wasm_bindgen_futures::JsFuture::from(promise).await.is_ok(),
        None => false,
    }
}

/// A server has no clipboard.
#[cfg(not(feature = "hydrate"))]
#[expect(
    clippy::unused_async,
    reason = "the browser's side waits for the clipboard"
)]
pub async fn copy(_text: &str) -> bool {
    false
}
