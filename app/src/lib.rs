//! The web interface: pages, components, and the server functions they call.
//!
//! The server renders the views (feature `ssr`), and the browser hydrates them (feature `hydrate`).
//! All decisions about a cluster are in `quorate_domain`, none are here.

#![recursion_limit = "256"]
// In a view, the macro boxes `move || named()`, which then shares its code with all closures of the
// same result type. `named` itself would get code of its own.
#![allow(clippy::redundant_closure)]

#[cfg(all(test, not(feature = "ssr")))]
compile_error!(
    "pages are tested as the server renders them: cargo test -p quorate-app --features ssr"
);

pub mod api;
pub mod app;
pub mod assets;
pub mod base;
pub mod components;
pub mod initial_data;
pub mod lazy_part;
pub mod live;
pub mod pages;
pub mod palette_entry;
mod reactive;
#[cfg(all(test, feature = "ssr"))]
mod rendered;
#[cfg(test)]
mod sample;
#[cfg(feature = "ssr")]
mod search;
pub mod session;
#[cfg(feature = "ssr")]
pub mod shell;
#[cfg(feature = "ssr")]
pub mod static_page;
pub mod theme;
pub mod title;
pub mod words;

#[cfg(feature = "hydrate")]
mod stream;

/// Hydrates the server-rendered page below `base`, once the part of the program that it needs is
/// loaded. Then calls the JavaScript function `done` of `start.js` with whether that has worked.
#[cfg(feature = "hydrate")]
pub fn hydrate(base: String, done: wasm_bindgen::JsValue) {
    use wasm_bindgen::{JsCast as _, JsValue};

    wasm_bindgen_futures::spawn_local(async move {
        let result = hydrate_page(base).await;
        let done: web_sys::js_sys::Function = done.unchecked_into();
        let _never_throws = done.call1(&JsValue::NULL, &JsValue::from_bool(result.is_ok()));
    });
}

#[cfg(feature = "hydrate")]
async fn hydrate_page(base: String) -> Result<(), lazy_part::PartNotLoaded> {
    // Without a signed-in user there is no navigation, and only forms.
    let rail = leptos::prelude::document().query_selector(".rail");
    if !rail.is_ok_and(|rail| rail.is_some()) {
        return Ok(());
    }
    let location = leptos::prelude::window().location();
    let path = location.pathname().unwrap_or_default();
    let query = location.search().unwrap_or_default();
    // Server functions are called by their path from the root unless a server URL is set.
    let _already_set = server_fn::client::try_set_server_url(String::leak(base.clone()));
    pages::lazy_pages::load(base::BasePath(base).strip(&path), &query).await?;
    leptos::mount::hydrate_body(app::App);
    Ok(())
}
