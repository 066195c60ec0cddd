//! API tokens: their grants and expiry, new tokens, revocation.

use leptos::prelude::*;
use quorate_model::Timestamp;

use super::{
    action_runner::{ActionRunner, row_button},
    grants::{GrantsInput, action_form, grants_fields, name_field, required_name},
};
use crate::{
    api::access::{Administration, TokenRow, token_create, token_revoke},
    components::{
        table::{Column, table},
        tags::{Tag, Tone},
        timestamp::moment,
    },
    words::access as words,
};

pub fn tokens(administration: &Administration, now: Timestamp, runner: ActionRunner) -> AnyView {
    let columns = [
        Column::Text(words::NAME),
        Column::Text(words::ROLES),
        Column::Text(words::STATE),
        Column::Text(words::EXPIRES),
        Column::Text(words::LAST_USED),
        Column::Actions(words::ACTIONS),
    ];
    let list = if administration.tokens.is_empty() {
        view! { <p class="panel-body field-hint">{words::NO_TOKENS}</p> }.into_any()
    } else {
        let rows = administration
            .tokens
            .iter()
            .map(|token| row(token, now, runner));
        table("ledger", words::TOKENS_TABLE, columns, rows)
    };
    let form = new_token(runner);
    view! { <div class="panel">{list} {form}</div> }.into_any()
}

fn row(token: &TokenRow, now: Timestamp, runner: ActionRunner) -> [AnyView; 6] {
    let expired = token.expires_at <= now;
    let (tone, text) = match (token.revoked, expired, token.cut) {
        (true, _, _) => (Tone::Bad, words::REVOKED),
        (false, true, _) => (Tone::Plain, words::EXPIRED),
        (false, false, true) => (Tone::Warn, words::CUT),
        (false, false, false) => (Tone::Ok, words::ACTIVE),
    };
    let last_used = token
        .last_used
        .map_or_else(|| words::NEVER.into_any(), moment);
    let revoke = (!token.revoked && !expired).then(|| revoke(token, runner));
    [
        view! { {token.name.clone()} <p class="under whole"><code>{token.id.clone()}</code></p> }
            .into_any(),
        view! { <span class="wraps">{words::grants(&token.grants)}</span> }.into_any(),
        view! { <Tag tone text/> }.into_any(),
        moment(token.expires_at),
        last_used,
        revoke.into_any(),
    ]
}

fn revoke(token: &TokenRow, runner: ActionRunner) -> AnyView {
    let id = token.id.clone();
    let name = token.name.clone();
    let revoke = Callback::new(move |()| {
        let id = id.clone();
        let done = words::token_revoked(&name);
        runner.perform(done, async move { token_revoke(id).await });
    });
    row_button(words::REVOKE, words::revoke_token(&token.name), revoke)
}

/// Parses the validity of a new token, in days.
fn days(text: &str) -> Result<u32, &'static str> {
    text.trim()
        .parse()
        .ok()
        .filter(|days| (1..=3650).contains(days))
        .ok_or(words::DAYS_WRONG)
}

fn new_token(runner: ActionRunner) -> AnyView {
    let name = RwSignal::new(String::new());
    let life = RwSignal::new(words::DAYS_DEFAULT.to_owned());
    let input = GrantsInput::of(&[]);
    let create = move || {
        let name = required_name(name)?;
        let grants = input.grants()?;
        let days = days(&life.get_untracked())?;
        let call = async move { token_create(name, grants, days).await };
        runner.perform_for_secret(words::TOKEN_ONCE, words::TOKEN_ONCE_HINT, call);
        Ok(())
    };
    let fields = view! {
        {name_field("new-token-name", name)}
        {grants_fields("new-token", input)}
        <div class="field">
            <label class="field-label" for="new-token-days">{words::DAYS}</label>
            <input
                class="input"
                id="new-token-days"
                type="number"
                min="1"
                max="3650"
                value=words::DAYS_DEFAULT
                prop:value=life
                on:input=move |event| life.set(event_target_value(&event))
            />
        </div>
    };
    view! {
        <details class="ledger-more needs-script">
            <summary class="button button-primary">{words::NEW_TOKEN}</summary>
            {action_form(fields.into_any(), words::CREATE_TOKEN, Box::new(create))}
        </details>
    }
    .into_any()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn token_validity_is_one_day_to_ten_years() {
        assert_eq!(days(" 90 "), Ok(90));
        for wrong in ["0", "3651", "-1", "a month", ""] {
            assert_eq!(days(wrong), Err(words::DAYS_WRONG));
        }
    }
}
