//! Active sessions, with a button to end each.

use leptos::prelude::*;
use quorate_model::Timestamp;

use super::action_runner::{ActionRunner, row_button};
use crate::{
    api::access::{SessionRow, session_end},
    components::{
        table::{Column, table},
        tags::{Tag, Tone},
        timestamp::moment,
    },
    words::{access as words, audit::NOTHING, device},
};

pub fn sessions(sessions: &[SessionRow], now: Timestamp, runner: ActionRunner) -> AnyView {
    let columns = [
        Column::Text(words::ACCOUNT),
        Column::Text(words::FROM),
        Column::Text(words::BEGAN),
        Column::Text(words::LAST_SEEN),
        Column::Text(words::ENDS),
        Column::Actions(words::ACTIONS),
    ];
    let open = sessions.iter().filter(|session| session.expires_at > now);
    let open: Vec<_> = open.collect();
    let list = if open.is_empty() {
        view! { <p class="panel-body field-hint">{words::NO_SESSIONS}</p> }.into_any()
    } else {
        let rows = open.into_iter().map(|session| row(session, runner));
        table("ledger", words::SESSIONS_TABLE, columns, rows)
    };
    view! { <div class="panel">{list}</div> }.into_any()
}

fn row(session: &SessionRow, runner: ActionRunner) -> [AnyView; 6] {
    let current = session
        .current
        .then(|| view! { <Tag tone=Tone::Ok text=words::THIS_SESSION/> });
    let peer = session.peer.clone().unwrap_or_else(|| NOTHING.to_owned());
    let device = if session.is_login {
        Some(words::COMMAND_LINE.to_owned())
    } else {
        session.user_agent.as_deref().map(device::name)
    };
    // The user's own session ends by signing out.
    let end = (!session.current).then(|| end(session, runner));
    [
        view! { {session.account.clone()} " " {current} }.into_any(),
        view! { <code>{peer}</code> <p class="under">{device}</p> }.into_any(),
        moment(session.created_at),
        moment(session.last_seen),
        moment(session.expires_at),
        end.into_any(),
    ]
}

fn end(session: &SessionRow, runner: ActionRunner) -> AnyView {
    let hash = session.hash.clone();
    let account = session.account.clone();
    let end = Callback::new(move |()| {
        let hash = hash.clone();
        let done = words::session_ended(&account);
        runner.perform(done, async move { session_end(hash).await });
    });
    row_button(words::END, words::end_session_of(&session.account), end)
}
