//! The start page without a cluster: how to connect the first one, or whom to ask for access.

use leptos::prelude::*;
use quorate_model::Permission;

use crate::{
    components::{panel::text_panel, states::EmptyState},
    session::UserSession,
    words::first_cluster as words,
};

/// Why there is nothing to see.
#[must_use]
pub fn sentence(session: Option<&UserSession>) -> &'static str {
    if let Some(block) = session.and_then(|session| session.block) {
        return words::blocked(block);
    }
    match session {
        Some(session) if session.grants.is_empty() => words::NO_ROLE,
        Some(session) if !session.allows(Permission::Administer) => words::NOTHING_COVERED,
        _ => words::NOTHING_CONNECTED,
    }
}

/// The next step.
#[must_use]
pub fn next_step(session: Option<&UserSession>) -> AnyView {
    let administers = |session: &UserSession| session.allows(Permission::Administer);
    match session.filter(|session| !administers(session)) {
        Some(session) => {
            let hint = match session.block {
                Some(block) => words::unblock(block).to_owned(),
                None => words::groups(&session.groups),
            };
            view! { <EmptyState title=words::ASK hint=hint/> }.into_any()
        }
        None => text_panel("connect", words::CONNECT, connect()),
    }
}

fn connect() -> AnyView {
    view! {
        <ol class="connect">
            <li><p>{words::RUN}</p> <pre tabindex="0">{words::CONNECT_COMMAND}</pre> <p>{words::WITH_HELM}</p></li>
            <li><p>{words::FOLLOW}</p></li>
            <li><p>{words::APPEARS}</p></li>
        </ol>
        <p class="connect-try">{words::TRY} " " <code>{words::TRY_COMMAND}</code></p>
    }
    .into_any()
}

#[cfg(all(test, feature = "ssr"))]
mod tests {
    use quorate_model::{AccessRole, ClusterSelector, Grant};

    use super::*;
    use crate::{rendered::html, sample};

    fn page(session: UserSession) -> (&'static str, String) {
        let text = sentence(Some(&session));
        (text, html(move || next_step(Some(&session))))
    }

    #[test]
    fn administrator_learns_how_to_connect_a_cluster() {
        let (sentence, html) = page(sample::session(AccessRole::Admin));
        assert_eq!(sentence, words::NOTHING_CONNECTED);
        assert!(html.contains("quorate connect"), "{html}");
    }

    #[test]
    fn user_without_role_learns_whom_to_ask() {
        let mut session = sample::session(AccessRole::Viewer);
        session.grants = Vec::new();
        session.groups = vec!["ops".to_owned(), "dev".to_owned()];
        let (sentence, html) = page(session);
        assert_eq!(sentence, words::NO_ROLE);
        assert!(
            html.contains(words::ASK) && html.contains("Your groups: ops, dev."),
            "{html}"
        );
        assert!(!html.contains("quorate connect"), "{html}");
    }

    #[test]
    fn role_without_matching_cluster_is_explained() {
        let mut session = sample::session(AccessRole::Admin);
        session.grants = vec![Grant {
            selector: ClusterSelector::new(&["retired"], &[]),
            ..Grant::everywhere(AccessRole::Admin)
        }];
        let (sentence, html) = page(session);
        assert_eq!(sentence, words::NOTHING_COVERED);
        assert!(html.contains(words::ASK), "{html}");
    }
}
