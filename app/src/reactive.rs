//! Leptos' reactive building blocks with boxed closures. Each closure has a type of its own, so without
//! the box the browser's program would have a copy of Leptos' code for each use.

use std::sync::{Arc, Mutex};

use leptos::prelude::*;

/// A part of a page that is rebuilt whenever a signal that it reads changes. Like `{move || …}` in
/// a view, but all uses share the same code. For elements: text does not need it.
pub fn reactive_view<T: IntoView + 'static>(
    mut build: impl FnMut() -> T + Send + 'static,
) -> AnyView {
    let build: Arc<Mutex<dyn FnMut() -> AnyView + Send>> =
        Arc::new(Mutex::new(move || build().into_any()));
    build.into_any()
}

/// A value derived from signals that notifies subscribers only if it changes. Like `Memo::new`, but
/// all uses of one type share the same code.
pub fn memo<T: PartialEq + Send + Sync + 'static>(
    derive: impl Fn() -> T + Send + Sync + 'static,
) -> Memo<T> {
    let derive: Box<dyn Fn() -> T + Send + Sync> = Box::new(derive);
    Memo::new(move |_| derive())
}

/// A view for each key, in order: created when its key first appears, removed with it. Like
/// `<For>`, but all lists share the same code.
pub fn keyed_list(
    keys: impl Fn() -> Vec<String> + Send + 'static,
    view: impl Fn(String) -> AnyView + Send + Sync + 'static,
) -> AnyView {
    let keys: Box<dyn Fn() -> Vec<String> + Send> = Box::new(keys);
    let view: Arc<dyn Fn(String) -> AnyView + Send + Sync> = Arc::new(view);
    let all = ForProps::builder()
        .each(keys)
        .key(String::clone)
        .children(move |key| view(key))
        .build();
    For(all).into_any()
}
