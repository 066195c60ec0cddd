//! Verifies the user's identity before a protected action: shows the action and each available
//! method. A static page; only passkeys need a small script.

use leptos::prelude::*;
use quorate_control::step_up::{Method, PasskeyChallenge, ProtectedAction, StepUpChallenge};
use quorate_model::Problem;

use crate::{
    base::{change_path, cluster_path, path, plan_path, segment},
    components::{notice::warning, text_field::password_field},
    static_page::{Frame, page},
    words::{login, step_up as words},
};

/// Creates and uses passkeys.
pub const SCRIPT: &str = include_str!("passkey.js");

/// The content of the page.
pub struct StepUpPrompt<'a> {
    pub id: &'a str,
    pub asked: &'a StepUpChallenge,
    /// Set if a passkey can be used.
    pub challenge: Option<&'a PasskeyChallenge>,
    /// The display name of the user's sign-in provider.
    pub provider: &'a str,
    /// The result of the last attempt.
    pub problem: Option<&'a str>,
}

#[must_use]
pub fn question(frame: &Frame, question: &StepUpPrompt<'_>) -> String {
    let script = question.challenge.map(|_| SCRIPT);
    page(frame, words::TITLE, script, || asked(question))
}

fn asked(question: &StepUpPrompt<'_>) -> AnyView {
    let action = &question.asked.protected_action;
    let url = path(&format!("/step-up/{}", segment(question.id)));
    let ways: Vec<AnyView> = question
        .asked
        .methods
        .iter()
        .filter_map(|method| match method {
            Method::Passkey => question
                .challenge
                .map(|challenge| by_passkey(&url, challenge)),
            Method::Password => Some(by_password(&url)),
            Method::SignIn => Some(by_sign_in(&url, question.provider)),
        })
        .collect();
    let terminal = question.asked.terminal.as_deref();
    let none = ways.is_empty();
    let problem = question.problem.map(words::problem);
    view! {
        {problem.map(|(title, hint)| warning(title, hint))}
        <p class="sign-in-sentence">{words::ABOUT} " " <strong>{action.summary()}</strong> "."</p>
        {steps(action)}
        {request_details(action)}
        {terminal.map(|address| warning(&login::asked_by_terminal(address), login::STEP_UP_HINT))}
        {none.then(|| match question.asked.later {
            Some(from) => warning(words::NOT_YET, &words::not_yet(&from.in_words())),
            None => warning(words::NO_WAY, words::NO_WAY_HINT),
        })}
        {ways}
        <p class="field-hint">{words::GOOD_ONCE}</p>
        <p><a href=cancel_path(action)>{words::CANCEL}</a></p>
    }
    .into_any()
}

fn steps(action: &ProtectedAction) -> Option<AnyView> {
    let steps: Vec<_> = action
        .steps()
        .iter()
        .map(|step| view! { <li>{step.clone()}</li> })
        .collect();
    (!steps.is_empty()).then(|| view! { <ol class="sign-in-steps">{steps}</ol> }.into_any())
}

/// What the user entered with the request; the verification covers it as well.
fn request_details(action: &ProtectedAction) -> AnyView {
    let details = match action {
        ProtectedAction::Erase {
            subject,
            name,
            reason,
            ..
        } => vec![
            (words::PERSON, name.as_ref().or(subject.as_ref())),
            (words::REASON, Some(reason)),
        ],
        ProtectedAction::Acknowledge { reason } => vec![(words::REASON, Some(reason))],
        ProtectedAction::Change { request, .. } => vec![
            (words::REASON, Some(&request.reason)),
            (words::TICKET, request.ticket.as_ref()),
        ],
        ProtectedAction::Plan { request, .. } => vec![
            (words::REASON, Some(&request.reason)),
            (words::TICKET, request.ticket.as_ref()),
        ],
        ProtectedAction::Approve { reason, .. }
        | ProtectedAction::ApprovePlan { reason, .. }
        | ProtectedAction::ResumePlan { reason, .. } => vec![(words::REASON, reason.as_ref())],
        ProtectedAction::Download { .. }
        | ProtectedAction::Passkey { .. }
        | ProtectedAction::Link { .. } => return ().into_any(),
    };
    let details: Vec<_> = details
        .into_iter()
        .filter_map(|(term, text)| Some((term, text?.clone())))
        .map(|(term, text)| view! { <div><dt>{term}</dt><dd>{text}</dd></div> })
        .collect();
    view! { <dl class="facts">{details}</dl> }.into_any()
}

fn by_passkey(url: &str, challenge: &PasskeyChallenge) -> AnyView {
    view! {
        <form
            id="passkey"
            method="post"
            action=url.to_owned()
            data-challenge=challenge.challenge.clone()
            data-site=challenge.site.clone()
            data-credentials=challenge.credentials.join(" ")
        >
            <input type="hidden" name="method" value="passkey"/>
            {hidden(&["credential", "client_data", "authenticator_data", "signature"])}
            <button class="button button-primary" type="submit" hidden=true>{words::BY_PASSKEY}</button>
        </form>
        {failed(words::PASSKEY_FAILED, words::PASSKEY_FAILED_HINT)}
    }
    .into_any()
}

/// Fields that the script fills.
pub(crate) fn hidden(names: &[&'static str]) -> Vec<AnyView> {
    names
        .iter()
        .map(|name| view! { <input type="hidden" name=*name/> }.into_any())
        .collect()
}

/// Shown if the browser provides no passkey or runs no scripts.
pub(crate) fn failed(title: &'static str, hint: &'static str) -> AnyView {
    view! {
        <div id="passkey-failed" hidden=true>{warning(title, hint)}</div>
        <noscript><p class="field-hint">{words::PASSKEY_SCRIPT}</p></noscript>
    }
    .into_any()
}

fn by_password(url: &str) -> AnyView {
    view! {
        <form class="stacked-form" method="post" action=url.to_owned()>
            <input type="hidden" name="method" value="password"/>
            {password_field("password", "password", words::PASSWORD)}
            <button class="button" type="submit">{words::BY_PASSWORD}</button>
        </form>
    }
    .into_any()
}

fn by_sign_in(url: &str, provider: &str) -> AnyView {
    view! {
        <p><a class="button" href=format!("{url}/sign-in")>{words::by_sign_in(provider)}</a></p>
    }
    .into_any()
}

/// The link for cancelling.
fn cancel_path(action: &ProtectedAction) -> String {
    match action {
        ProtectedAction::Change {
            cluster, request, ..
        } => match &request.group {
            Some(group) => cluster_path(&format!("{cluster}/{group}")),
            None => cluster_path(cluster.as_str()),
        },
        ProtectedAction::Approve { change, .. } => change_path(&change.0),
        ProtectedAction::Plan { cluster, .. } => cluster_path(cluster.as_str()),
        ProtectedAction::ApprovePlan { plan, .. } | ProtectedAction::ResumePlan { plan, .. } => {
            plan_path(plan)
        }
        ProtectedAction::Passkey { .. } => path("/access/passkeys"),
        ProtectedAction::Link { .. } => path("/access"),
        ProtectedAction::Erase { .. } => path("/access/erase"),
        ProtectedAction::Acknowledge { .. } => path("/audit/acknowledge"),
        ProtectedAction::Download { .. } => path("/snapshots"),
    }
}

/// The identity was verified for the download at the path `link`.
#[must_use]
pub fn download(frame: &Frame, link: &str) -> String {
    page(frame, words::CONFIRMED, None, || {
        view! {
            <p><a class="button button-primary" href=path(link)>{words::DOWNLOAD}</a></p>
            <p class="field-hint">{words::GOOD_ONCE}</p>
            <p><a href=path("/snapshots")>{words::BACK_TO_SNAPSHOTS}</a></p>
        }
        .into_any()
    })
}

/// The challenge has expired or belongs to another session.
#[must_use]
pub fn expired(frame: &Frame) -> String {
    page(frame, words::TITLE, None, || {
        view! {
            {warning(words::OVER, words::OVER_HINT)}
            <p><a href=path("/")>{crate::words::TO_FLEET}</a></p>
        }
        .into_any()
    })
}

/// The identity was verified, but the server refused the action.
#[must_use]
pub fn not_done(frame: &Frame, action: &ProtectedAction, problem: &Problem) -> String {
    page(frame, words::NOT_DONE, None, || {
        let moved: Vec<_> = problem
            .moved
            .iter()
            .map(|text| view! { <li>{text.clone()}</li> })
            .collect();
        view! {
            {warning(&problem.title, &problem.hint)}
            {(!moved.is_empty()).then(|| view! { <ul>{moved}</ul> })}
            <p><a href=cancel_path(action)>{words::BACK_TO_CLUSTER}</a></p>
        }
        .into_any()
    })
}

#[cfg(test)]
mod tests {
    use quorate_control::ChangeParameters;
    use quorate_model::Action;

    use super::*;
    use crate::base::BasePath;

    fn action() -> ProtectedAction {
        ProtectedAction::Change {
            cluster: "blue".into(),
            action: Action::Remove {
                member: "<n3>".into(),
            },
            request: Box::new(ChangeParameters {
                reason: "disk \"broken\"".to_owned(),
                ..ChangeParameters::default()
            }),
        }
    }

    fn frame() -> Frame {
        Frame {
            base: BasePath("/q".to_owned()),
            ..Frame::default()
        }
    }

    fn shown(methods: &[Method], challenge: Option<&PasskeyChallenge>) -> String {
        let asked = StepUpChallenge {
            protected_action: action(),
            methods: methods.to_vec(),
            later: None,
            terminal: None,
        };
        question(
            &frame(),
            &StepUpPrompt {
                id: "a/b",
                asked: &asked,
                challenge,
                provider: "Example",
                problem: Some("sign-in-failed"),
            },
        )
    }

    #[test]
    fn step_up_page_shows_action_and_methods() {
        let html = shown(&[Method::Password, Method::SignIn], None);
        for expected in [
            "remove &lt;n3&gt; in blue",
            "action=\"/q/step-up/a%2Fb\"",
            "href=\"/q/step-up/a%2Fb/sign-in\"",
            "Sign in again with Example",
            "Your identity was not confirmed.",
            "href=\"/q/clusters/blue\"",
        ] {
            assert!(html.contains(expected), "{expected}: {html}");
        }
        assert!(!html.contains("<script") && !html.contains("id=\"passkey\""));
        let none = shown(&[], None);
        assert!(none.contains(words::NO_WAY), "{none}");
    }

    #[test]
    fn passkey_method_includes_challenge_and_script() {
        let challenge = PasskeyChallenge {
            site: "raft.example".to_owned(),
            challenge: "Y2hhbGxlbmdl".to_owned(),
            credentials: vec!["YQ".to_owned(), "Yg".to_owned()],
        };
        let html = shown(&[Method::Passkey], Some(&challenge));
        assert!(html.contains("data-challenge=\"Y2hhbGxlbmdl\""), "{html}");
        assert!(html.contains("data-credentials=\"YQ Yg\""), "{html}");
        // Not escaped, or the script would not run.
        assert!(html.contains("(event) => {"), "{html}");
        assert!(!html.contains("type=\"password\""));
    }
}
