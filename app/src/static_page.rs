//! Static pages: forms and text that only the server renders. The browser's program does not
//! contain them.

use leptos::prelude::*;
use leptos_router::{components::Router, location::RequestUrl};
use quorate_model::Problem;

use crate::{
    assets::Assets,
    base::{BasePath, cluster_path, path},
    components::{notice::problem_notice, rail::Rail, ring::mark},
    initial_data::InitialData,
    live::Live,
    shell::escaped,
    theme::Theme,
    words,
};

/// The context of a static page.
#[derive(Clone, Debug, Default)]
pub struct Frame {
    pub base: BasePath,
    pub assets: Assets,
    pub theme: Theme,
    /// The nonce of the page's own script; the content security policy contains it.
    pub nonce: String,
}

/// The whole document. `body` finds the base path in its context; `script` is a module of this
/// program, never external text.
#[must_use]
pub fn page(
    frame: &Frame,
    title: &str,
    script: Option<&'static str>,
    body: impl FnOnce() -> AnyView,
) -> String {
    document(frame, title, script, || {
        view! {
            <main id="content" class="sign-in still">
                <p class="sign-in-brand">{mark()} <span>{words::PRODUCT}</span></p>
                <h1 class="head-title">{title.to_owned()}</h1>
                {body()}
            </main>
        }
        .into_any()
    })
}

/// Like [`page`], with the navigation of the signed-in user. It lies below the page of `place`, a
/// cluster or `cluster/group`. `body` has the heading.
#[must_use]
pub fn page_of_cluster(
    frame: &Frame,
    initial: InitialData,
    place: &str,
    title: &str,
    script: Option<&'static str>,
    body: impl FnOnce() -> AnyView,
) -> String {
    document(frame, title, script, || {
        let parent = cluster_path(place);
        provide_context(RequestUrl::new(&parent));
        provide_context(initial.session);
        provide_context(Live::new(initial.state, None, initial.now));
        let slash = || view! { <span class="top-slash" aria-hidden="true">"/"</span> };
        view! {
            <div class="frame frame-still">
                <a class="skip" href="#content">{words::SKIP_TO_CONTENT}</a>
                <Router><Rail/></Router>
                <div class="stage">
                    <header class="top">
                        <nav class="top-crumbs" aria-label=words::BREADCRUMBS>
                            <a href=path("/")>{words::FLEET}</a> {slash()}
                            <a href=parent>{place.to_owned()}</a> {slash()}
                            <span class="top-here">{title.to_owned()}</span>
                        </nav>
                    </header>
                    <main class="content" id="content" tabindex="-1">{body()}</main>
                </div>
            </div>
        }
        .into_any()
    })
}

fn document(
    frame: &Frame,
    title: &str,
    script: Option<&'static str>,
    body: impl FnOnce() -> AnyView,
) -> String {
    let owner = Owner::new();
    owner.set();
    owner.with(|| {
        provide_context(frame.base.clone());
        let assets = &frame.assets;
        let theme = (frame.theme != Theme::System).then(|| frame.theme.as_str());
        let whole = format!("{title} · {}", words::PRODUCT);
        let script = script.map(|script| {
            view! { <script type="module" nonce=frame.nonce.clone() inner_html=script></script> }
        });
        let document = view! {
            <html lang="en" data-theme=theme>
                <head>
                    <meta charset="utf-8"/>
                    <meta name="viewport" content="width=device-width, initial-scale=1"/>
                    <meta name="color-scheme" content="light dark"/>
                    <title inner_html=escaped(&whole)></title>
                    <link rel="stylesheet" href=path(&assets.style)/>
                    <link rel="icon" type="image/svg+xml" href=path(&assets.icon)/>
                </head>
                <body>
                    {body()}
                    {script}
                </body>
            </html>
        };
        format!("<!DOCTYPE html>{}", document.into_any().to_html())
    })
}

/// The recovery guide. `html` is a document of this program, never external text.
#[must_use]
pub fn guide(frame: &Frame, html: String) -> String {
    page(frame, words::GUIDE, None, || {
        view! {
            <p><a href=path("/issues")>{words::BACK_TO_ISSUES}</a></p>
            <article class="guide" inner_html=html></article>
        }
        .into_any()
    })
}

/// Why a request has failed, in full. `back` is the path of the page to return to.
#[must_use]
pub fn failure(frame: &Frame, title: &str, problem: &Problem, back: &str) -> String {
    page(frame, title, None, || {
        view! {
            {problem_notice(problem, None)}
            <p><a class="button" href=path(back)>{words::BACK}</a></p>
        }
        .into_any()
    })
}

/// A required text field of at most `longest` characters.
#[must_use]
pub fn text_field(name: &'static str, label: &'static str, longest: u16) -> AnyView {
    field(name, label, longest.into(), FieldRule::Required, "")
}

/// The reason for the audit log.
#[must_use]
pub fn reason_field(label: &'static str) -> AnyView {
    field(
        "reason",
        label,
        words::actions::REASON_LIMIT,
        FieldRule::Reason,
        "",
    )
}

/// What the browser requires of a field.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum FieldRule {
    Optional,
    Required,
    /// At least three characters that are not blanks.
    Reason,
}

/// A text field of at most `longest` characters that contains `value` at first.
#[must_use]
pub fn field(
    name: &'static str,
    label: &str,
    longest: usize,
    rule: FieldRule,
    value: &str,
) -> AnyView {
    let is_reason = rule == FieldRule::Reason;
    let is_required = rule != FieldRule::Optional;
    let value = (!value.is_empty()).then(|| value.to_owned());
    view! {
        <div class="field">
            <label class="field-label" for=name>{label.to_owned()}</label>
            <input
                class="input"
                id=name
                name=name
                type="text"
                value=value
                pattern=is_reason.then_some(words::REASON_PATTERN)
                title=is_reason.then_some(words::REASON_LEAST)
                maxlength=longest.to_string()
                autocomplete="off"
                required=is_required
            />
        </div>
    }
    .into_any()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn static_page_is_complete_and_escaped() {
        let frame = Frame {
            base: BasePath("/q".to_owned()),
            nonce: "n-1".to_owned(),
            ..Frame::default()
        };
        let html = page(&frame, "<b>Title", Some("go()"), || {
            view! { <p>"<script>x</script>"</p> }.into_any()
        });
        assert!(
            html.starts_with("<!DOCTYPE html><html lang=\"en\""),
            "{html}"
        );
        assert!(
            html.contains("&lt;b>Title") && html.contains("&lt;b&gt;Title"),
            "{html}"
        );
        assert!(html.contains("&lt;script&gt;x"), "{html}");
        assert!(html.contains("href=\"/q/assets/quorate.css\""), "{html}");
        assert_eq!(html.matches("<script").count(), 1, "{html}");
        assert!(html.contains("nonce=\"n-1\""), "{html}");
        assert!(!html.contains("wasm"), "{html}");
        let without = page(&frame, "T", None, || ().into_any());
        assert!(!without.contains("<script"), "{without}");
    }
}
