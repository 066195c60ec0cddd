//! People who use single sign-on, with a button to disable each.

use leptos::prelude::*;

use super::{accounts::disable_button, action_runner::ActionRunner};
use crate::{
    api::access::ExternalUserRow,
    components::{
        table::{Column, table},
        tags::{Tag, Tone},
        timestamp::moment,
    },
    words::access as words,
};

/// `None` if nobody has used single sign-on.
pub fn external_users(users: &[ExternalUserRow], runner: ActionRunner) -> Option<AnyView> {
    if users.is_empty() {
        return None;
    }
    let columns = [
        Column::Text(words::NAME),
        Column::Text(words::ROLES),
        Column::Text(words::STATE),
        Column::Text(words::LAST_SEEN),
        Column::Actions(words::ACTIONS),
    ];
    let rows = users.iter().map(|user| row(user, runner));
    let table = table("ledger", words::EXTERNAL_USERS_TABLE, columns, rows);
    Some(view! { <div class="panel">{table}</div> }.into_any())
}

fn row(user: &ExternalUserRow, runner: ActionRunner) -> [AnyView; 5] {
    let (tone, text) = match (user.is_disabled, user.needs_sign_in) {
        (true, _) => (Tone::Bad, words::DISABLED),
        (false, true) => (Tone::Warn, words::NEEDS_SIGN_IN),
        (false, false) => (Tone::Ok, words::ACTIVE),
    };
    let disable =
        (!user.is_caller).then(|| disable_button(&user.id, &user.name, user.is_disabled, runner));
    [
        view! { {user.name.clone()} <p class="under wraps">{user.id.clone()}</p> }.into_any(),
        view! { <span class="wraps">{words::grants(&user.grants)}</span> }.into_any(),
        view! { <Tag tone text/> }.into_any(),
        moment(user.seen_at),
        view! { <div class="row-actions">{disable}</div> }.into_any(),
    ]
}
