//! The browser's entry point. It only calls the app.

use wasm_bindgen::{JsValue, prelude::wasm_bindgen};

#[wasm_bindgen]
pub fn hydrate(base: String, done: JsValue) {
    quorate_app::hydrate(base, done);
}
