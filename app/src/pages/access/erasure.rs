//! Erases a person from the audit log: name and reason, then a preview of what becomes unreadable
//! and what stays. A static page with plain forms; another page verifies the user's identity.

use leptos::prelude::*;
use quorate_control::{ErasedPerson, ErasurePreview, RetentionHold};

use crate::{
    base::path,
    components::notice::warning,
    static_page::{Frame, page, reason_field, text_field},
    words::erasure as words,
};

/// The person and the reason, as entered.
pub struct ErasureRequest<'a> {
    /// `name` or `subject`.
    pub by: &'a str,
    pub whom: &'a str,
    pub reason: &'a str,
}

/// The form, with the active holds and the result of the last attempt.
#[must_use]
pub fn form(
    frame: &Frame,
    holds: &[RetentionHold],
    done: Option<&str>,
    problem: Option<&str>,
) -> String {
    page(frame, words::TITLE, None, || {
        let done = done.map(|code| match code {
            "postgresql" => words::IN_POSTGRES,
            "unsettled" => words::UNSETTLED,
            _ => words::DONE,
        });
        view! {
            <p class="sign-in-sentence">{words::SENTENCE}</p>
            {done.map(|text| view! { <p class="notice tone-ok" role="status">{text}</p> })}
            {problem.map(words::problem).map(|(title, hint)| warning(title, hint))}
            {search_form()}
            {hold_list(holds)}
            <p><a href=path("/access")>{crate::words::step_up::BACK_TO_ACCESS}</a></p>
        }
        .into_any()
    })
}

fn search_form() -> AnyView {
    view! {
        <form class="stacked-form" method="post" action=path("/access/erase")>
            <div class="field">
                <label class="field-label" for="by">{words::BY}</label>
                <select class="input" id="by" name="by">
                    <option value="name">{words::BY_NAME}</option>
                    <option value="subject">{words::BY_SUBJECT}</option>
                </select>
            </div>
            {text_field("whom", words::WHOM, 256)}
            {reason_field(words::REASON)}
            <button class="button" type="submit">{words::PREVIEW}</button>
        </form>
    }
    .into_any()
}

fn hold_list(holds: &[RetentionHold]) -> Option<AnyView> {
    if holds.is_empty() {
        return None;
    }
    let items: Vec<_> = holds
        .iter()
        .map(|hold| {
            let from = hold.from.map(|from| from.in_words());
            let to = hold.to.map(|to| to.in_words());
            let text = words::hold(from.as_deref(), to.as_deref(), &hold.reason);
            view! { <li>{text}</li> }
        })
        .collect();
    Some(
        view! { <section class="notes"><h2>{words::HOLDS}</h2><ul>{items}</ul></section> }
            .into_any(),
    )
}

/// The preview, and the button that erases, unless a hold prevents it.
#[must_use]
pub fn preview(frame: &Frame, request: &ErasureRequest<'_>, found: &ErasurePreview) -> String {
    page(frame, words::TITLE, None, || {
        let people: Vec<_> = found
            .people
            .iter()
            .map(
                |ErasedPerson {
                     issuer,
                     subject,
                     name,
                 }| {
                    let text = words::person(issuer, subject, name);
                    view! { <p>{text}</p> }
                },
            )
            .collect();
        let stays: Vec<_> = words::STAYING
            .iter()
            .map(|text| view! { <p>{*text}</p> })
            .collect();
        let go = match found.held {
            Some(seq) => {
                view! { <p class="notice tone-warn" role="alert">{words::held(seq)}</p> }.into_any()
            }
            None => confirm(request),
        };
        view! {
            <dl class="facts">
                <div><dt>{words::PEOPLE}</dt><dd class="stacked">{people}</dd></div>
                <div><dt>{words::BECOMES}</dt><dd>{words::entries(found.entries)}</dd></div>
                <div><dt>{words::STAYS}</dt><dd class="stacked">{stays}</dd></div>
                <div><dt>{words::GIVEN_REASON}</dt><dd>{request.reason.to_owned()}</dd></div>
            </dl>
            {go}
            <p><a href=path("/access/erase")>{words::BACK}</a></p>
        }
        .into_any()
    })
}

fn confirm(request: &ErasureRequest<'_>) -> AnyView {
    view! {
        <form method="post" action=path("/access/erase")>
            <input type="hidden" name="by" value=request.by.to_owned()/>
            <input type="hidden" name="whom" value=request.whom.to_owned()/>
            <input type="hidden" name="reason" value=request.reason.to_owned()/>
            <button class="button button-primary" type="submit" name="confirmed" value="yes">
                {words::ERASE}
            </button>
        </form>
    }
    .into_any()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::BasePath;

    fn frame() -> Frame {
        Frame {
            base: BasePath("/q".to_owned()),
            ..Frame::default()
        }
    }

    fn shown(held: Option<u64>) -> String {
        let request = ErasureRequest {
            by: "name",
            whom: "<anna>",
            reason: "letter \"7\"",
        };
        let found = ErasurePreview {
            people: vec![
                ErasedPerson {
                    issuer: "local".to_owned(),
                    subject: "0193".to_owned(),
                    name: "<anna>".to_owned(),
                },
                ErasedPerson {
                    issuer: "none".to_owned(),
                    subject: "unauthenticated".to_owned(),
                    name: "<anna>".to_owned(),
                },
            ],
            entries: 1_200,
            held,
        };
        preview(&frame(), &request, &found)
    }

    #[test]
    fn erasure_preview_lists_deleted_and_kept_data() {
        let html = shown(None);
        for expected in [
            "&lt;anna&gt; (local/0193)",
            "as entered at sign-in",
            "in 1,200 entries",
            "manual or scheduled backups",
            "action=\"/q/access/erase\"",
            "name=\"confirmed\"",
        ] {
            assert!(html.contains(expected), "{expected}: {html}");
        }
        assert!(!html.contains("<anna>") && !html.contains("<script"));
    }

    #[test]
    fn erasure_is_blocked_by_a_hold() {
        let html = shown(Some(41));
        assert!(html.contains("legal hold protects entry 41"), "{html}");
        assert!(!html.contains("<form"), "{html}");
    }

    #[test]
    fn erasure_form_shows_last_result() {
        let html = form(&frame(), &[], None, Some("not-found"));
        assert!(html.contains("No encrypted data was found"), "{html}");
        assert!(!html.contains(words::HOLDS));
        assert!(form(&frame(), &[], Some("erased"), None).contains(words::DONE));
    }

    #[test]
    fn result_on_postgresql_names_the_copies_on_other_instances() {
        let html = form(&frame(), &[], Some("postgresql"), None);
        let advice = "other instances: delete moved-to-postgresql";
        assert!(html.contains(advice), "{html}");
    }
}
