//! The document around the app: head, theme, and the tags that start the browser code.
//!
//! Leptos' own hydration tags repeat the nonce in a `crossorigin` attribute, where any script on
//! the page can read it. Here it is in `nonce` attributes only.

use axum::http::request::Parts;
use leptos::{nonce::use_nonce, prelude::*};
use leptos_router::location::RequestUrl;

use crate::{
    app::App, assets::Assets, base::BasePath, initial_data::InitialData,
    pages::lazy_pages::PagePart, theme::Theme, title, words,
};

const START: &str = include_str!("start.js");

/// The name in `part!` of the part with the change dialog.
const DIALOG_PART: &str = "opened";

/// The whole document. The page's data, an [`InitialData`], must already be in context, so that the
/// HTML is complete without scripts. Routes must be rendered with `SsrMode::Async`.
#[must_use]
pub fn shell() -> impl IntoView {
    let initial = use_context::<InitialData>().unwrap_or_default();
    let base = BasePath(initial.base);
    let path = requested_path(&base);
    document(&base, &path, initial.theme, initial.session.is_some())
}

/// The router matches below the base path; a proxy may have removed the base already.
fn requested_path(base: &BasePath) -> String {
    let Some(parts) = use_context::<Parts>() else {
        return "/".to_owned();
    };
    let inside = base.strip(parts.uri.path()).to_owned();
    let query = parts
        .uri
        .query()
        .map(|query| format!("?{query}"))
        .unwrap_or_default();
    provide_context(RequestUrl::new(&base.path(&format!("{inside}{query}"))));
    inside
}

fn document(base: &BasePath, path: &str, theme: Theme, is_signed_in: bool) -> AnyView {
    let assets = use_context::<Assets>().unwrap_or_default();
    let theme = (theme != Theme::System).then_some(theme.as_str());
    // The sign-in form is not hydrated.
    let part = PagePart::of_path(path).filter(|_| is_signed_in);
    let start = start_script(base, &assets, part);
    view! {
        <!DOCTYPE html>
        <html lang="en" data-theme=theme>
            <head>
                <meta charset="utf-8"/>
                <meta name="viewport" content="width=device-width, initial-scale=1"/>
                <meta name="color-scheme" content="light dark"/>
                <meta name="description" content=words::DESCRIPTION/>
                <title inner_html=escaped(&title::of_path(path))></title>
                {styles(base, &assets, is_signed_in)}
                // Otherwise the browser asks for it only once it lays out the text.
                <link rel="preload" href=base.path(&assets.font) r#as="font" r#type="font/woff2" crossorigin="anonymous"/>
                <link rel="icon" type="image/svg+xml" href=base.path(&assets.icon)/>
                <link rel="manifest" href=base.path(&assets.manifest) crossorigin="use-credentials"/>
                <link rel="modulepreload" href=base.path(&assets.script) crossorigin="anonymous"/>
                <link rel="modulepreload" href=base.path(&assets.part_loader) crossorigin="anonymous"/>
                // With `async`, it listens for clicks before the first button is drawn.
                <script type="module" r#async=true nonce=use_nonce()>{start}</script>
            </head>
            <body>
                <App/>
                <p id="start-status" class="start-status" aria-live="polite"></p>
            </body>
        </html>
    }
    .into_any()
}

/// With its styles inside, a page shows after one round trip instead of two. They have to be compressed for each
/// response, so a page that anybody can request only links them.
fn styles(base: &BasePath, assets: &Assets, is_signed_in: bool) -> AnyView {
    if !is_signed_in {
        return view! { <link rel="stylesheet" href=base.path(&assets.style)/> }.into_any();
    }
    // The style sheet names the fonts relative to its own file.
    let in_assets = format!("url(\"{}", base.path("/assets/"));
    let text = assets.style_text.replace("url(\"", &in_assets);
    view! { <style nonce=use_nonce() inner_html=text></style> }.into_any()
}

/// Text for an element that does not support comments: it would display the renderer's markers.
pub(crate) fn escaped(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;")
}

/// `start.js`, after the object `page` with its files and texts.
fn start_script(base: &BasePath, assets: &Assets, part: Option<PagePart>) -> String {
    let files_of = |name: &str| -> Vec<String> {
        let files = assets.parts.get(name).into_iter().flatten();
        files.map(|file| base.path(file)).collect()
    };
    let page_files = part.map(|part| files_of(part.into())).unwrap_or_default();
    let notice = format!(
        "<p class=\"notice tone-warn\" role=\"alert\">{} {} <a href=\"\">{}</a></p>",
        words::NOT_STARTED,
        words::PART_MISSING_HINT,
        words::RELOAD
    );
    let page = serde_json::json!({
        "base": base.0,
        "script": base.path(&assets.script),
        "wasm": base.path(&assets.wasm),
        "pageFiles": page_files,
        "dialogFiles": files_of(DIALOG_PART),
        "waiting": words::CLICK_WAITS,
        "pressAgain": words::PRESS_AGAIN,
        "failed": words::CLICK_FAILED,
        "notice": notice,
    });
    // No text may close the script element.
    let page = page.to_string().replace('<', "\\u003c");
    let lines = START.lines().map(str::trim);
    let code: Vec<&str> = lines.filter(|line| !line.starts_with("//")).collect();
    format!("const page={page};{}", code.join("\n"))
}
