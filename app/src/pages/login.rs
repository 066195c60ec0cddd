//! The pages of `quorate login`: the code, the request behind it, and the result. Plain forms.

use leptos::prelude::*;
use quorate_control::{LoginRequest, Operator};
use quorate_model::{Problem, Secret};

use crate::{
    base::path,
    components::notice::{problem_notice, warning},
    static_page::{Frame, page},
    words::{access::grants, login as words, step_up::CONFIRMED},
};

pub const PATH: &str = "/device";

/// `problem` is the result of the last attempt.
#[must_use]
pub fn code_form(frame: &Frame, problem: Option<&Problem>) -> String {
    page(frame, words::TITLE, None, || {
        let notice = problem.map(|problem| match problem.status {
            404 => warning(words::WRONG_CODE, words::WRONG_CODE_HINT),
            _ => problem_notice(problem, None),
        });
        view! {
            {notice}
            <p class="sign-in-sentence">{words::ENTER_CODE}</p>
            <form class="stacked-form" method="post" action=path(PATH)>
                <div class="field">
                    <label class="field-label" for="code">{words::CODE}</label>
                    <input
                        class="input"
                        id="code"
                        name="code"
                        type="text"
                        placeholder="XXXX-XXXX"
                        maxlength="32"
                        autocomplete="off"
                        spellcheck="false"
                        autofocus=true
                        required=true
                    />
                </div>
                <button class="button button-primary" type="submit">{words::CONTINUE}</button>
            </form>
            <p class="field-hint">{words::ONLY_YOUR_OWN}</p>
        }
        .into_any()
    })
}

/// Shows nothing that the terminal could choose freely, such as its user agent.
#[must_use]
pub fn question(
    frame: &Frame,
    operator: &Operator,
    code: &Secret,
    request: &LoginRequest,
) -> String {
    let (terminal, browser) = (request.source.address(), operator.source.address());
    page(frame, words::QUESTION, None, || {
        view! {
            <p class="sign-in-sentence">{words::acts_as(&operator.actor.name)}</p>
            <dl class="facts">
                <div><dt>{words::ADDRESS}</dt><dd><code>{terminal.to_owned()}</code></dd></div>
                <div><dt>{words::REQUESTED}</dt><dd>{request.at.in_words()}</dd></div>
                <div><dt>{words::ROLES}</dt><dd>{grants(&operator.grants)}</dd></div>
            </dl>
            {(terminal != browser).then(|| warning(&words::other_address(browser), words::OTHER_ADDRESS_HINT))}
            <form class="stacked-form" method="post" action=path(PATH)>
                <input type="hidden" name="code" value=code.reveal().to_owned()/>
                <button class="button button-primary" type="submit" name="decision" value="approve">{words::APPROVE}</button>
                <button class="button" type="submit" name="decision" value="deny">{words::DENY}</button>
            </form>
        }
        .into_any()
    })
}

#[must_use]
pub fn approved(frame: &Frame) -> String {
    result(frame, words::APPROVED, words::BACK_TO_TERMINAL)
}

#[must_use]
pub fn denied(frame: &Frame) -> String {
    result(frame, words::DENIED, words::NO_ACCESS)
}

/// After a step-up for a terminal.
#[must_use]
pub fn confirmed(frame: &Frame) -> String {
    result(frame, CONFIRMED, words::BACK_TO_TERMINAL)
}

fn result(frame: &Frame, title: &str, sentence: &'static str) -> String {
    page(frame, title, None, || {
        view! {
            <p class="sign-in-sentence">{sentence}</p>
            <p><a href=path("/access?section=sessions")>{words::SESSIONS}</a></p>
        }
        .into_any()
    })
}
