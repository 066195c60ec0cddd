//! Acknowledges that the audit log was truncated, changed or replaced. A plain form.

use leptos::prelude::*;

use crate::{
    base::path,
    components::notice::warning,
    static_page::{Frame, page, reason_field},
    words::acknowledgement as words,
};

/// The detected issue and the form; `found` is `None` if there is nothing to acknowledge.
#[must_use]
pub fn form(frame: &Frame, found: Option<&str>, problem: Option<&str>) -> String {
    page(frame, words::TITLE, None, || {
        let body = match found {
            Some(found) => acknowledge_form(found),
            None => view! { <p class="sign-in-sentence">{words::NOTHING}</p> }.into_any(),
        };
        view! {
            {problem.map(words::problem).map(|(title, hint)| warning(title, hint))}
            {body}
            <p><a href=path("/audit")>{words::BACK}</a></p>
        }
        .into_any()
    })
}

fn acknowledge_form(found: &str) -> AnyView {
    view! {
        <p class="sign-in-sentence">{words::SENTENCE}</p>
        <dl class="facts"><div><dt>{words::FOUND}</dt><dd>{found.to_owned()}</dd></div></dl>
        <form class="stacked-form" method="post" action=path("/audit/acknowledge")>
            {reason_field(words::REASON)}
            <button class="button button-primary" type="submit">{words::ACKNOWLEDGE}</button>
        </form>
        <p class="field-hint">{words::AFTERWARDS}</p>
    }
    .into_any()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn form_shows_detected_issue_only() {
        let html = form(&Frame::default(), Some("The log <ends>."), Some("invalid"));
        assert!(html.contains("The log &lt;ends&gt;.") && html.contains("name=\"reason\""));
        assert!(html.contains("at least 3 characters"));
        let html = form(&Frame::default(), None, None);
        assert!(html.contains(words::NOTHING) && !html.contains("<form"));
    }
}
