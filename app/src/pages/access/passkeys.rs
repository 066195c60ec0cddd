//! A user's passkeys: list, add, remove. A static page with plain forms; only creating a passkey
//! needs a small script.

use leptos::prelude::*;
use quorate_control::step_up::{Passkey, PasskeyCreationOptions};

use crate::{
    base::{path, segment},
    components::{notice::warning, timestamp::moment},
    pages::step_up::{SCRIPT, failed, hidden},
    static_page::{Frame, page, text_field},
    words::step_up as words,
};

/// The content of the list.
pub struct PasskeyList<'a> {
    pub passkeys: &'a [Passkey],
    /// Whether browsers support passkeys at this address.
    pub possible: bool,
    /// The result of the last action.
    pub done: Option<&'a str>,
    pub problem: Option<&'a str>,
}

#[must_use]
pub fn list(frame: &Frame, list: &PasskeyList<'_>) -> String {
    page(frame, words::PASSKEYS, None, || content(list))
}

fn content(list: &PasskeyList<'_>) -> AnyView {
    let done = match list.done {
        Some("added") => Some(words::ADDED),
        Some("removed") => Some(words::REMOVED),
        _ => None,
    };
    let problem = list.problem.map(words::passkey_problem);
    let items: Vec<_> = list.passkeys.iter().map(item).collect();
    let form = if list.possible {
        form()
    } else {
        warning(words::NOT_POSSIBLE, words::NOT_POSSIBLE_HINT)
    };
    view! {
        <p class="sign-in-sentence">{words::PASSKEYS_SENTENCE}</p>
        {done.map(|text| view! { <p class="notice tone-ok" role="status">{text}</p> })}
        {problem.map(|(title, hint)| warning(title, hint))}
        {if items.is_empty() {
            view! { <p class="field-hint">{words::NONE}</p> }.into_any()
        } else {
            view! { <ul class="stacked" aria-label=words::PASSKEYS_TABLE>{items}</ul> }.into_any()
        }}
        {form}
        <p><a href=path("/access")>{words::BACK_TO_ACCESS}</a></p>
    }
    .into_any()
}

fn item(passkey: &Passkey) -> AnyView {
    let used = match passkey.last_used {
        Some(at) => view! { {words::USED_AT} " " {moment(at)} }.into_any(),
        None => words::NEVER_USED.into_any(),
    };
    let whose = (!passkey.own).then(|| format!(" {}", words::of(&passkey.person)));
    view! {
        <li>
            <strong>{passkey.name.clone()}</strong> {whose}
            <p class="under">{words::ADDED_AT} " " {moment(passkey.created_at)} ", " {used}</p>
            <form method="post" action=path("/access/passkeys/remove")>
                <input type="hidden" name="id" value=passkey.id.clone()/>
                <button
                    class="button button-small"
                    type="submit"
                    aria-label=words::remove(&passkey.name)
                >
                    {words::REMOVE}
                </button>
            </form>
        </li>
    }
    .into_any()
}

fn form() -> AnyView {
    view! {
        <form class="stacked-form" method="post" action=path("/access/passkeys")>
            {text_field("name", words::NAME, 64)}
            <button class="button button-primary" type="submit">{words::ADD}</button>
        </form>
    }
    .into_any()
}

/// The page that creates the passkey with the pending ID `id`.
#[must_use]
pub fn creation(frame: &Frame, id: &str, offer: &PasskeyCreationOptions) -> String {
    page(frame, words::ADD, Some(SCRIPT), || {
        let kinds: Vec<String> = offer.kinds.iter().map(ToString::to_string).collect();
        view! {
            <p class="sign-in-sentence">{words::making(&offer.name)}</p>
            <form
                id="passkey"
                method="post"
                action=path(&format!("/access/passkeys/new/{}", segment(id)))
                data-challenge=offer.challenge.clone()
                data-site=offer.site.clone()
                data-user=offer.user.clone()
                data-user-name=offer.user_name.clone()
                data-kinds=kinds.join(" ")
                data-credentials=offer.credentials.join(" ")
            >
                {hidden(&["client_data", "authenticator_data"])}
                <button class="button button-primary" type="submit" hidden=true>{words::MAKE}</button>
            </form>
            {failed(words::NOT_MADE, words::NOT_MADE_HINT)}
            <p><a href=path("/access/passkeys")>{words::CANCEL}</a></p>
        }
        .into_any()
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rendered::at;

    #[test]
    fn passkey_list_names_and_removes_keys() {
        let passkey = |name: &str, own: bool| Passkey {
            id: format!("id-{name}"),
            name: name.to_owned(),
            person: "ada".to_owned(),
            own,
            created_at: at(0),
            last_used: None,
        };
        let passkeys = [passkey("<laptop>", true), passkey("phone", false)];
        let shown = |possible: bool| {
            let content = PasskeyList {
                passkeys: &passkeys,
                possible,
                done: Some("removed"),
                problem: None,
            };
            list(&Frame::default(), &content)
        };
        let html = shown(true);
        for expected in [
            "&lt;laptop&gt;",
            "of ada",
            "value=\"id-phone\"",
            "action=\"/access/passkeys/remove\"",
            words::REMOVED,
            words::NEVER_USED,
        ] {
            assert!(html.contains(expected), "{expected}: {html}");
        }
        assert!(!html.contains("<script"));
        assert!(shown(false).contains(words::NOT_POSSIBLE));
    }

    #[test]
    fn passkey_page_shows_browser_requirements() {
        let offer = PasskeyCreationOptions {
            site: "raft.example".to_owned(),
            challenge: "Yw".to_owned(),
            user: "dQ".to_owned(),
            user_name: "ada \"A\"".to_owned(),
            name: "laptop".to_owned(),
            kinds: vec![-7, -8, -257],
            credentials: Vec::new(),
        };
        let html = creation(&Frame::default(), "make-1", &offer);
        assert!(html.contains("data-kinds=\"-7 -8 -257\""), "{html}");
        assert!(
            html.contains("data-user-name=\"ada &quot;A&quot;\""),
            "{html}"
        );
        assert!(
            html.contains("action=\"/access/passkeys/new/make-1\""),
            "{html}"
        );
    }
}
