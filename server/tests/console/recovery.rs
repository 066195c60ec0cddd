//! Attacks by sign-in links: a link must never be weaker than the password it replaces.

use std::time::Duration;

use quorate_control::step_up::StepUpRules;
use quorate_domain::approval::Rule;
use quorate_model::{AccessRole, Action, ClusterSelector, Verb, audit::EntryKind};
use quorate_test_console::console::{Form as _, Running, cookie, json as body_of};
use reqwest::Response;
use serde_json::{Value, json};

use crate::step_up::{audit_entries_of, change_body, location, remove, rules, step_up_page};

pub const PASSWORD: &str = "kelp violin tundra";
const NEW: &str = "lantern orchid gravel";
const HOUR_MS: u64 = 3_600_000;

/// A server where removals need step-up, and promotions an approval.
async fn console() -> Running {
    let console = Running::with(|settings| {
        settings.approvals.rules = vec![Rule {
            selector: ClusterSelector::all(),
            actions: vec![Verb::Promote],
            approvals: 1,
            expires_after_ms: HOUR_MS,
            execute_within_ms: HOUR_MS,
        }];
    })
    .await;
    console.control.step_up.set_rules(rules(Verb::Remove));
    console
}

/// A signed-in browser.
pub struct Browser<'a> {
    console: &'a Running,
    pub cookie: String,
}

impl<'a> Browser<'a> {
    /// An account with a password, created on Quorate's machine.
    pub async fn with_account(console: &'a Running, name: &str, role: AccessRole) -> Self {
        let secret = console.account(name, role).await;
        let browser = Self::by_link(console, &secret).await;
        assert_eq!(browser.set_password(PASSWORD).await, "/access?password=set");
        browser
    }

    async fn by_link(console: &'a Running, link: &str) -> Self {
        let secret = link.rsplit('/').next().unwrap();
        let response = console.enter(secret).await;
        assert_eq!(location(&response), "/access?signed-in=link");
        Self {
            console,
            cookie: cookie(&response),
        }
    }

    async fn call(&self, function: &str, body: &Value) -> Response {
        let call = self.console.post(&format!("/api/ui/{function}")).json(body);
        call.header("cookie", &self.cookie).send().await.unwrap()
    }

    pub async fn post_form(&self, path: &str, fields: &[(&str, &str)]) -> Response {
        let form = self.console.post(path).form(fields);
        form.header("cookie", &self.cookie).send().await.unwrap()
    }

    /// Sets a password without the current one, like an attacker with the cookie.
    async fn set_password(&self, new: &str) -> String {
        location(&self.post_form("/password", &[("new", new)]).await)
    }

    /// Creates an account through the page. Returns its link.
    async fn create_account(&self, name: &str, role: AccessRole) -> String {
        let grants = json!([{ "role": role.as_str(), "clusters": ["*"], "tags": [] }]);
        let body = json!({ "name": name, "grants": grants });
        let made = self.call("account-create", &body).await;
        assert_eq!(made.status(), 200);
        body_of(made).await.as_str().unwrap().to_owned()
    }

    async fn request_change(&self, action: &Action) -> Response {
        let change_body = change_body(self.console, action, &self.cookie).await;
        self.call("submit", &change_body).await
    }

    /// Tries to confirm a removal by a password. Returns the response.
    async fn confirm_removal(&self, password: &str) -> Response {
        let step_up_page = step_up_page(self.request_change(&remove()).await).await;
        let answer = [("method", "password"), ("password", password)];
        self.post_form(&step_up_page, &answer).await
    }

    async fn approve(&self, change: &str) -> String {
        let actor = self.console.control.access.command_line_operator();
        let found = self
            .console
            .control
            .changes
            .get(&actor, change)
            .await
            .unwrap();
        let digest = found.approvals.unwrap().digest;
        let decision = [("decision", "approve"), ("digest", digest.as_str())];
        location(
            &self
                .post_form(&format!("/changes/{change}/decision"), &decision)
                .await,
        )
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn stolen_session_cannot_create_sign_in_link() {
    let console = console().await;
    let attacker = Browser::with_account(&console, "admin", AccessRole::Admin).await;
    let refused = attacker
        .call("account-link", &json!({ "name": "admin" }))
        .await;
    assert_eq!(refused.status(), 403);
    assert_eq!(body_of(refused).await["code"], "another-person-needed");
    let entry = audit_entries_of(&console, "link_created")
        .await
        .pop()
        .unwrap();
    assert_eq!(entry.kind, EntryKind::Refusal);
    assert_eq!(entry.actor.name, "admin");
    // The session cannot set another password either, which would pass step-up.
    let without = attacker.set_password(NEW).await;
    assert_eq!(without, "/access?problem=sign-in-failed");
}

#[tokio::test(flavor = "multi_thread")]
async fn sign_in_link_requires_step_up_and_delays_password() {
    let console = console().await;
    let mut ada = Browser::with_account(&console, "ada", AccessRole::Admin).await;
    Browser::with_account(&console, "bob", AccessRole::Admin).await;
    let response = ada.call("account-link", &json!({ "name": "bob" })).await;
    let step_up_page = step_up_page(response).await;
    let proof = |password| [("method", "password"), ("password", password)];
    let wrong = ada.post_form(&step_up_page, &proof(NEW)).await;
    assert!(location(&wrong).ends_with("problem=sign-in-failed"));
    let made = ada.post_form(&step_up_page, &proof(PASSWORD)).await;
    assert_eq!(made.status(), 200);
    ada.cookie = cookie(&made);
    let html = made.text().await.unwrap();
    let (_, link) = html.split_once("/sign-in/link/").expect("a link");
    let link = link.split('<').next().unwrap();

    let bob = Browser::by_link(&console, link).await;
    assert_eq!(bob.set_password(NEW).await, "/access?password=set");
    // Only once: a later copy of this session cannot set another password.
    let again = bob.set_password("ferry marble onion").await;
    assert_eq!(again, "/access?problem=sign-in-failed");
    let waits = bob.confirm_removal(NEW).await;
    assert!(
        location(&waits).ends_with("problem=invalid"),
        "{}",
        location(&waits)
    );
    let page = console.get(&location(&waits)).header("cookie", &bob.cookie);
    let html = page.send().await.unwrap().text().await.unwrap();
    assert!(html.contains("You can use it here from"), "{html}");
    assert!(console.cluster.sent().is_empty());
    // Ada's own password still works.
    assert!(location(&ada.confirm_removal(PASSWORD).await).starts_with("/changes/"));
}

#[tokio::test(flavor = "multi_thread")]
async fn new_admin_cannot_step_up_immediately() {
    let console = console().await;
    let attacker = Browser::with_account(&console, "admin", AccessRole::Admin).await;
    let link = attacker.create_account("eve", AccessRole::Admin).await;
    let eve = Browser::by_link(&console, &link).await;
    assert_eq!(eve.set_password(PASSWORD).await, "/access?password=set");
    let refused = eve.confirm_removal(PASSWORD).await;
    assert!(location(&refused).ends_with("problem=invalid"));
    // Adding a passkey instead does not bypass the delay.
    let passkey = eve
        .post_form("/access/passkeys", &[("name", "laptop")])
        .await;
    assert!(
        location(&passkey).starts_with("/step-up/"),
        "{}",
        location(&passkey)
    );
    assert!(console.cluster.sent().is_empty());
    console.control.step_up.set_rules(StepUpRules {
        link_wait: Duration::ZERO,
        ..rules(Verb::Remove)
    });
    let confirmed = eve.confirm_removal(PASSWORD).await;
    assert!(
        location(&confirmed).starts_with("/changes/"),
        "{}",
        location(&confirmed)
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn approvals_by_requester_created_accounts_do_not_count() {
    let console = console().await;
    let admin = Browser::with_account(&console, "admin", AccessRole::Admin).await;
    let vera = Browser::with_account(&console, "vera", AccessRole::Approver).await;
    let dana = admin.create_account("dana", AccessRole::Approver).await;
    let dana = Browser::by_link(&console, &dana).await;
    let otto = admin.create_account("otto", AccessRole::Operator).await;
    let otto = Browser::by_link(&console, &otto).await;
    let promote = Action::Promote {
        member: "n4".into(),
    };
    // Changes requested by the same person, directly and through another of their accounts.
    for asks in [&admin, &otto] {
        let accepted = asks.request_change(&promote).await;
        assert_eq!(accepted.status(), 200);
        let change = body_of(accepted).await["id"].as_str().unwrap().to_owned();
        let refused = dana.approve(&change).await;
        let expected = format!("/changes/{change}?problem=another-person-needed");
        assert_eq!(refused, expected);
        let entry = audit_entries_of(&console, "approve").await.pop().unwrap();
        assert_eq!(entry.kind, EntryKind::Refusal);
        assert_eq!(entry.actor.name, "dana");
        assert!(console.cluster.sent().is_empty());
        let actor = console.control.access.command_line_operator();
        let taken_back = quorate_control::Decision::default();
        if asks.cookie == admin.cookie {
            let cancelled = console
                .control
                .changes
                .cancel(&actor, &change, &taken_back)
                .await;
            cancelled.unwrap();
        } else {
            assert_eq!(vera.approve(&change).await, format!("/changes/{change}"));
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn opening_sign_in_link_only_shows_confirmation() {
    let console = console().await;
    let admin = Browser::with_account(&console, "admin", AccessRole::Admin).await;
    let secret = console.account("anna", AccessRole::Viewer).await;
    let path = format!("/sign-in/link/{secret}");
    let opened = console.get(&path).header("cookie", &admin.cookie);
    let opened = opened.header("sec-fetch-site", "cross-site").send().await;
    let opened = opened.unwrap();
    assert_eq!(opened.status(), 200);
    assert!(opened.headers().get("set-cookie").is_none());
    let html = opened.text().await.unwrap();
    assert!(html.contains("signs you in as anna"), "{html}");
    assert!(html.contains("signed in as admin"), "{html}");
    assert!(!html.contains(&secret), "{html}");
    for site in ["cross-site", "same-site", "none"] {
        let button = console.call("POST", &path).header("cookie", &admin.cookie);
        let button = button.header("sec-fetch-site", site).form(&[]);
        assert_eq!(button.send().await.unwrap().status(), 403, "{site}");
    }
    let page = console.get("/access").header("cookie", &admin.cookie);
    assert_eq!(page.send().await.unwrap().status(), 200);
    Browser::by_link(&console, &path).await;
}
