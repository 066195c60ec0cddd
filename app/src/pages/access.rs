//! Who may do what, in four sections: the user's own account, people, API tokens, sessions.

mod accounts;
mod action_runner;
#[cfg(feature = "ssr")]
pub mod erasure;
mod external_users;
mod grants;
#[cfg(feature = "ssr")]
pub mod passkeys;
mod password;
mod sessions;
#[cfg(all(test, feature = "ssr"))]
mod tests;
mod tokens;

use leptos::prelude::*;
use leptos_router::hooks::use_query_map;
use quorate_model::Grant;

use self::{
    accounts::accounts, action_runner::ActionRunner, external_users::external_users,
    sessions::sessions, tokens::tokens,
};
use crate::{
    api::{self, access::AccessPageData},
    base::{path, with_query},
    components::{
        page_head::PageHead,
        panel::{Panel, text_panel},
        states::{EmptyState, ErrorState, LoadingState},
    },
    reactive::memo,
    session::{Proxied, SignOn, use_session},
    words::{self as common, access as words, first_cluster},
};

/// A part of the page, with its own URL.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Section {
    You,
    People,
    Tokens,
    Sessions,
}

impl Section {
    /// Each with its value in the URL and its label.
    const ALL: [(Self, &'static str, &'static str); 4] = [
        (Self::You, "", words::YOU),
        (Self::People, "people", words::PEOPLE),
        (Self::Tokens, "tokens", words::TOKENS),
        (Self::Sessions, "sessions", words::SESSIONS),
    ];

    fn parse(value: Option<&str>) -> Self {
        let found = Self::ALL
            .into_iter()
            .find(|(_, name, _)| value == Some(*name));
        found.map_or(Self::You, |(section, ..)| section)
    }
}

#[component]
pub fn AccessPage() -> impl IntoView {
    let parameters = use_query_map();
    let section = memo(move || {
        parameters.with(|parameters| Section::parse(parameters.get("section").as_deref()))
    });
    let access = Resource::new(|| (), |()| api::access::read());
    let runner = ActionRunner::new(Callback::new(move |()| access.refetch()));
    let block = use_session().and_then(|session| session.block);
    let sentence = move || match (access.get(), block) {
        (Some(Ok(access)), Some(block)) if access.grants.is_empty() => {
            first_cluster::blocked(block).to_owned()
        }
        (Some(Ok(access)), _) => words::sentence(&access.grants),
        _ => String::new(),
    };
    view! {
        <Transition fallback=|| view! { <LoadingState/> }>
            <PageHead title=common::ACCESS sentence=Signal::derive(sentence)/>
        </Transition>
        <nav class="segments access-sections" aria-label=words::SECTIONS>{tabs(section)}</nav>
        {password::result(parameters)}
        <action_runner::ActionStatus runner/>
        <Transition>
            {move || access.get().map(|access| match access {
                Ok(access) => content(section.get(), &access, runner),
                Err(failure) => view! { <ErrorState problem=failure.0/> }.into_any(),
            })}
        </Transition>
    }
}

fn tabs(current: Memo<Section>) -> Vec<AnyView> {
    let tab = |(section, value, label): (Section, &str, &'static str)| {
        let value = (!value.is_empty()).then(|| ("section", value.to_owned()));
        let to = with_query(&path("/access"), value.as_slice());
        let is_current = move || (current.get() == section).then_some("page");
        view! { <a href=to aria-current=move || is_current()>{label}</a> }.into_any()
    };
    Section::ALL.into_iter().map(tab).collect()
}

fn content(section: Section, access: &AccessPageData, runner: ActionRunner) -> AnyView {
    let administration = access.administration.as_ref();
    let needs_admin =
        || view! { <EmptyState title=words::NEEDS_ADMIN hint=words::NEEDS_ADMIN_HINT/> }.into_any();
    let content = match section {
        Section::You => return you(access),
        Section::People => administration.map_or_else(needs_admin, |administration| {
            view! {
                {external_users(&administration.external_users, runner)}
                {accounts(administration, &access.me.name, runner)}
                <p class="hint">{people_hint()}</p>
                <p class="hint">{words::ERASE_WHEN} " " <a href=path("/access/erase") rel="external">{words::ERASE}</a></p>
            }
            .into_any()
        }),
        Section::Tokens => {
            administration.map_or_else(needs_admin, |administration| tokens(administration, access.now, runner))
        }
        Section::Sessions => sessions(&access.sessions, access.now, runner),
    };
    view! {
        {content}
        <p class="field-hint needs-no-script">{words::SCRIPTS_NEEDED}</p>
    }
    .into_any()
}

/// How a colleague gets access.
fn people_hint() -> &'static str {
    let Proxied(is_proxied) = use_context::<Proxied>().unwrap_or_default();
    let SignOn(provider) = use_context::<SignOn>().unwrap_or_default();
    if is_proxied || provider.is_some() {
        words::PEOPLE_BY_SIGN_ON
    } else {
        words::PEOPLE_BY_ACCOUNT
    }
}

/// The user's own account. Without a password, setting one comes first.
fn you(access: &AccessPageData) -> AnyView {
    let passkeys = view! {
        <p>{words::PASSKEYS_SENTENCE}</p>
        <p><a class="button" href=path("/access/passkeys") rel="external">{words::MANAGE_PASSKEYS}</a></p>
    };
    let passkeys = text_panel("passkeys", words::PASSKEYS, passkeys.into_any());
    let password = password::panel(access);
    let account = own_account(access);
    let (left, right) = if password::is_missing(access) {
        (vec![password, passkeys], vec![account])
    } else {
        (vec![account], vec![password, passkeys])
    };
    view! { <div class="columns"><div>{left}</div><div>{right}</div></div> }.into_any()
}

fn own_account(access: &AccessPageData) -> AnyView {
    let body = view! {
        <dl class="facts">
            <div><dt>{words::NAME}</dt><dd>{access.me.name.clone()}</dd></div>
            <div><dt>{words::IDENTIFIED_BY}</dt><dd>{common::means(access.me.means)}</dd></div>
            <div><dt>{words::MY_ROLES}</dt><dd>{roles(&access.grants)}</dd></div>
        </dl>
    };
    view! { <Panel id="you" title=words::YOUR_ACCOUNT>{body}</Panel> }.into_any()
}

/// Each grant with the permissions of its role.
fn roles(grants: &[Grant]) -> AnyView {
    if grants.is_empty() {
        return words::NO_ROLE.into_any();
    }
    let items: Vec<_> = grants
        .iter()
        .map(|grant| {
            view! {
                <li>
                    <strong>{words::grant(grant)}</strong>
                    <p class="under">{words::role_permissions(grant.role)}</p>
                </li>
            }
        })
        .collect();
    view! { <ul class="stacked">{items}</ul> }.into_any()
}
