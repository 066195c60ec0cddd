//! The user's own password: a plain form that works without scripts.

use leptos::prelude::*;
use leptos_router::params::ParamsMap;
use quorate_domain::password::{LONGEST, SHORTEST};
use quorate_model::AuthMethod;

use crate::{
    api::access::AccessPageData,
    base::path,
    components::{panel::Panel, text_field::password_field},
    words::{self as common, access as words},
};

/// The result of the form, from the URL.
pub fn result(parameters: Memo<ParamsMap>) -> impl IntoView {
    move || {
        let parameters = parameters.get();
        if let Some(code) = parameters.get("problem") {
            let (title, hint) = words::password_problem(&code);
            return view! {
                <div class="notice tone-bad" role="alert">
                    <p class="notice-title"><strong>{title}</strong></p>
                    <p>{hint}</p>
                </div>
            }
            .into_any();
        }
        if parameters.get("password").as_deref() == Some("set") {
            return view! {
                <div class="notice tone-ok" role="status">
                    <p class="notice-title"><strong>{words::PASSWORD_SAVED}</strong></p>
                    <p><a href=path("/")>{common::TO_FLEET}</a></p>
                </div>
            }
            .into_any();
        }
        ().into_any()
    }
}

/// Whether the user signed in with a one-time link and has set no password since.
pub fn is_missing(access: &AccessPageData) -> bool {
    access.me.means == AuthMethod::SignInLink && !access.needs_current_password
}

/// The form. Only Quorate's own accounts have a password.
pub fn panel(access: &AccessPageData) -> AnyView {
    if !matches!(
        access.me.means,
        AuthMethod::Password | AuthMethod::SignInLink
    ) {
        return ().into_any();
    }
    let (title, sentence, button) = if is_missing(access) {
        (
            words::SET_PASSWORD,
            words::SET_PASSWORD_SENTENCE,
            "button button-primary",
        )
    } else {
        (words::CHANGE_PASSWORD, words::ENDS_OTHERS, "button")
    };
    let current = access
        .needs_current_password
        .then(|| password_field("current-password", "current", words::CURRENT_PASSWORD));
    let form = view! {
        <form class="panel-body stacked-form" method="post" action=path("/password")>
            <p>{sentence}</p>
            // Password managers expect the name next to the password.
            <input type="text" name="name" value=access.me.name.clone() autocomplete="username" disabled=true hidden=true/>
            {current}
            <div class="field">
                <label class="field-label" for="new-password">{words::NEW_PASSWORD}</label>
                <input
                    class="input"
                    id="new-password"
                    name="new"
                    type="password"
                    autocomplete="new-password"
                    minlength=SHORTEST.to_string()
                    maxlength=LONGEST.to_string()
                    required=true
                    aria-describedby="password-rule"
                />
                <p class="field-hint" id="password-rule">{words::password_rule()}</p>
            </div>
            <button class=button type="submit">{words::SAVE}</button>
        </form>
    };
    view! { <Panel id="password" title=title>{form}</Panel> }.into_any()
}
