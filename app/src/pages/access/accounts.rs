//! Accounts: their grants, new accounts, sign-in links.

use leptos::prelude::*;

use super::{
    action_runner::{ActionRunner, absolute_url, row_button},
    grants::{GrantsInput, action_form, grants_fields, name_field, required_name},
};
use crate::{
    api::access::{
        AccountRow, Administration, account_create, account_disable, account_grants, account_link,
    },
    components::{
        table::{Column, table},
        tags::{Tag, Tone},
        timestamp::moment,
    },
    words::access as words,
};

/// `me` is the caller's own name: users cannot disable themselves or create a link for themselves.
pub fn accounts(administration: &Administration, me: &str, runner: ActionRunner) -> AnyView {
    let columns = [
        Column::Text(words::ACCOUNT),
        Column::Text(words::ROLES),
        Column::Text(words::STATE),
        Column::Text(words::CREATED),
        Column::Text(words::LAST_SIGN_IN),
        Column::Actions(words::ACTIONS),
    ];
    let rows = administration.accounts.iter().enumerate();
    let rows = rows.map(|(index, account)| row(index, account, me, runner));
    let table = table("ledger", words::ACCOUNTS_TABLE, columns, rows);
    let form = new_account(runner);
    view! { <div class="panel">{table} {form}</div> }.into_any()
}

fn row(index: usize, account: &AccountRow, me: &str, runner: ActionRunner) -> [AnyView; 6] {
    let (tone, text) = match (account.disabled, account.has_password) {
        (true, _) => (Tone::Bad, words::DISABLED),
        (false, true) => (Tone::Ok, words::ACTIVE),
        (false, false) => (Tone::Warn, words::NO_PASSWORD),
    };
    let last_sign_in = account
        .last_sign_in
        .map_or_else(|| words::NEVER.into_any(), moment);
    [
        account.name.clone().into_any(),
        view! { <span class="wraps">{words::grants(&account.grants)}</span> }.into_any(),
        view! { <Tag tone text/> }.into_any(),
        moment(account.created_at),
        last_sign_in,
        actions(index, account, me, runner),
    ]
}

fn actions(index: usize, account: &AccountRow, me: &str, runner: ActionRunner) -> AnyView {
    let others = (account.name != me).then(|| {
        let name = account.name.clone();
        let hint = if account.is_invited {
            words::INVITATION_HINT
        } else {
            words::LINK_ONCE_HINT
        };
        let link = Callback::new(move |()| {
            let name = name.clone();
            let call = async move { account_link(name).await.map(absolute_url) };
            runner.perform_for_secret(words::LINK_ONCE, hint, call);
        });
        view! {
            {row_button(words::NEW_LINK, words::new_link_for(&account.name), link)}
            {disable_button(&account.name, &account.name, account.disabled, runner)}
        }
    });
    view! {
        <div class="row-actions">{others}</div>
        {set_roles(index, account, runner)}
    }
    .into_any()
}

/// `id` names the person for the server, and `name` for the reader.
pub fn disable_button(id: &str, name: &str, disabled: bool, runner: ActionRunner) -> AnyView {
    let (id, name) = (id.to_owned(), name.to_owned());
    let (label, text) = if disabled {
        (words::enable_account(&name), words::ENABLE)
    } else {
        (words::disable_account(&name), words::DISABLE)
    };
    let toggle = Callback::new(move |()| {
        let id = id.clone();
        let done = words::account_set(&name, !disabled);
        runner.perform(done, async move { account_disable(id, !disabled).await });
    });
    row_button(text, label, toggle)
}

fn set_roles(index: usize, account: &AccountRow, runner: ActionRunner) -> AnyView {
    let input = GrantsInput::of(&account.grants);
    let name = account.name.clone();
    let save = move || {
        let name = name.clone();
        let grants = input.grants()?;
        let done = words::roles_set(&name);
        runner.perform(done, async move { account_grants(name, grants).await });
        Ok(())
    };
    let fields = grants_fields(&format!("account-{index}"), input);
    view! {
        <details class="row-more">
            <summary class="button button-small" aria-label=words::set_roles_of(&account.name)>{words::SET_ROLES}</summary>
            {action_form(fields, words::SAVE_ROLES, Box::new(save))}
        </details>
    }
    .into_any()
}

fn new_account(runner: ActionRunner) -> AnyView {
    let name = RwSignal::new(String::new());
    let input = GrantsInput::of(&[]);
    let create = move || {
        let name = required_name(name)?;
        let grants = input.grants()?;
        let call = async move { account_create(name, grants).await.map(absolute_url) };
        runner.perform_for_secret(words::LINK_ONCE, words::INVITATION_HINT, call);
        Ok(())
    };
    let fields = view! {
        {name_field("new-account-name", name)}
        {grants_fields("new-account", input)}
    };
    view! {
        <details class="ledger-more needs-script">
            <summary class="button button-primary">{words::NEW_ACCOUNT}</summary>
            {action_form(fields.into_any(), words::CREATE_ACCOUNT, Box::new(create))}
        </details>
    }
    .into_any()
}
