//! The access page's HTML.

use leptos::prelude::*;
use quorate_model::{AccessRole, AuthMethod, Grant};

use super::{Section, action_runner::ActionRunner, content};
use crate::{
    api::access::{
        AccessPageData, AccountRow, Administration, ExternalUserRow, SessionRow, ShownOnce,
        TokenRow,
    },
    rendered::{at, html, person},
    words::access as words,
};

fn access(administration: Option<Administration>) -> AccessPageData {
    AccessPageData {
        me: person("admin"),
        grants: vec![Grant::everywhere(AccessRole::Admin)],
        needs_current_password: false,
        sessions: vec![session("admin", true), session("auditor-1", false)],
        administration,
        now: at(0),
    }
}

fn session(account: &str, current: bool) -> SessionRow {
    SessionRow {
        is_login: false,
        hash: "9f86d081".to_owned(),
        account: account.to_owned(),
        created_at: at(0),
        last_seen: at(5),
        expires_at: at(28_800),
        peer: Some("127.0.0.1".to_owned()),
        user_agent: Some("<b>Browser</b>".to_owned()),
        current,
    }
}

fn administration() -> Administration {
    let account = |name: &str, disabled| AccountRow {
        name: name.to_owned(),
        grants: vec![Grant::everywhere(AccessRole::Viewer)],
        disabled,
        is_invited: false,
        has_password: true,
        created_at: at(0),
        last_sign_in: None,
    };
    let token = TokenRow {
        id: "t-41".to_owned(),
        name: "ops-bot".to_owned(),
        grants: vec![Grant::everywhere(AccessRole::Operator)],
        created_at: at(0),
        expires_at: at(86_400),
        last_used: None,
        revoked: false,
        cut: false,
    };
    Administration {
        accounts: vec![account("admin", false), account("viewer-1", true)],
        external_users: Vec::new(),
        tokens: vec![token],
        clusters: vec!["demo".to_owned()],
    }
}

fn page(section: Section, access: &AccessPageData) -> String {
    html(|| {
        let runner = ActionRunner::new(Callback::new(|()| ()));
        content(section, access, runner)
    })
}

#[test]
fn non_administrators_see_the_missing_role() {
    for section in [Section::People, Section::Tokens] {
        let html = page(section, &access(None));
        assert!(html.contains(words::NEEDS_ADMIN), "{html}");
        assert!(!html.contains("<table"), "{html}");
    }
}

#[test]
fn administrators_see_accounts_and_tokens() {
    let access = access(Some(administration()));
    let people = page(Section::People, &access);
    assert!(people.contains("viewer-1") && people.contains("Enable viewer-1"));
    let tokens = page(Section::Tokens, &access);
    assert!(tokens.contains("ops-bot") && tokens.contains("operator on all clusters"));
}

#[test]
fn people_tab_offers_a_new_account_before_erasing() {
    let html = page(Section::People, &access(Some(administration())));
    let tag = |text: &str| {
        html.lines()
            .find(|line| line.contains(text))
            .unwrap_or_default()
    };
    assert!(tag(words::NEW_ACCOUNT).contains("button-primary"), "{html}");
    let erase = tag("/access/erase");
    assert!(erase.contains("<a ") && !erase.contains("button"), "{html}");
}

#[test]
fn reduced_token_is_not_shown_as_active() {
    let mut shown = administration();
    let whole = page(Section::Tokens, &access(Some(shown.clone())));
    shown.tokens[0].cut = true;
    shown.tokens[0].grants.clear();
    let cut = page(Section::Tokens, &access(Some(shown)));
    assert!(cut.contains(words::CUT) && !whole.contains(words::CUT));
    assert!(cut.contains(words::NO_ROLE));
}

#[test]
fn users_cannot_disable_themselves() {
    let people = page(Section::People, &access(Some(administration())));
    assert!(!people.contains("Disable admin"));
}

#[test]
fn administrators_can_disable_other_external_users() {
    let user = |name: &str, is_caller: bool| ExternalUserRow {
        id: format!("id-of-{name} (https://id.example)"),
        name: name.to_owned(),
        grants: Vec::new(),
        is_disabled: false,
        needs_sign_in: !is_caller,
        is_caller,
        seen_at: at(0),
    };
    let mut shown = administration();
    shown.external_users = vec![user("anna", false), user("bob", true)];
    let html = page(Section::People, &access(Some(shown)));
    assert!(html.contains("Disable anna") && !html.contains("Disable bob"));
    assert!(html.contains("id-of-anna") && html.contains(words::NEEDS_SIGN_IN));
}

#[test]
fn own_session_ends_by_signing_out() {
    let html = page(Section::Sessions, &access(None));
    assert!(html.contains(&words::end_session_of("auditor-1")));
    assert!(!html.contains(&words::end_session_of("admin")));
}

#[test]
fn program_name_is_escaped() {
    let html = page(Section::Sessions, &access(None));
    assert!(html.contains("&lt;b&gt;Browser") && !html.contains("<b>Browser"));
}

#[test]
fn setting_a_password_comes_first_after_a_one_time_link() {
    let mut access = access(None);
    access.needs_current_password = true;
    let usual = page(Section::You, &access);
    assert!(usual.find(words::YOUR_ACCOUNT) < usual.find(words::CHANGE_PASSWORD));
    access.me.means = AuthMethod::SignInLink;
    access.needs_current_password = false;
    let first = page(Section::You, &access);
    assert!(first.find(words::SET_PASSWORD) < first.find(words::YOUR_ACCOUNT));
    assert!(first.contains("button-primary"), "{first}");
}

#[test]
fn section_is_read_from_the_url() {
    assert_eq!(Section::parse(None), Section::You);
    assert_eq!(Section::parse(Some("tokens")), Section::Tokens);
    assert_eq!(Section::parse(Some("none")), Section::You);
}

#[test]
fn one_time_secret_is_not_printed() {
    assert_eq!(format!("{:?}", ShownOnce("qt_x".to_owned())), "***");
}
