//! Step-up in the browser: a removal is requested, confirmed on a separate page, and continues with a new
//! session id. For local accounts; other modes are tested with their own modules.

use quorate::configuration::Configuration;
use quorate_control::step_up::{Method, RelyingParty, StepUpRules};
use quorate_model::{
    AccessRole, Action, Verb,
    audit::{Entry, Filter, Outcome},
};
use quorate_test_base::{
    authenticator::{Answer, Authenticator, Said, text},
    wait,
};
use quorate_test_console::console::{CLUSTER, Form as _, Running, cookie, json as body_of};
use reqwest::Response;
use serde_json::{Value, json};

use crate::login::LoginChange;

const PASSWORD: &str = "kelp violin tundra";
pub const ORIGIN: &str = "https://raft.example";
pub const HOST: &str = "raft.example";

pub fn rules(verb: Verb) -> StepUpRules {
    StepUpRules {
        verbs: vec![verb],
        site: Some(RelyingParty {
            origin: ORIGIN.to_owned(),
            id: HOST.to_owned(),
        }),
        ..StepUpRules::default()
    }
}

pub fn location(response: &Response) -> String {
    let location = response.headers().get("location").expect("a place");
    location.to_str().unwrap().to_owned()
}

/// The request that the dialog sends for `action`, based on the current state.
pub async fn change_body(console: &Running, action: &Action, key: &str) -> Value {
    let actor = console.control.access.command_line_operator();
    let preview = console
        .control
        .changes
        .preview(&actor, CLUSTER, action)
        .await;
    json!({ "change": {
        "cluster": CLUSTER, "action": action, "fingerprint": preview.unwrap().fingerprint,
        "reason": "disk is broken", "ticket": null, "key": key,
    } })
}

pub fn remove() -> Action {
    Action::Remove {
        member: "n4".into(),
    }
}

/// The step-up page to which a rejected request is redirected.
pub async fn step_up_page(response: Response) -> String {
    assert_eq!(response.status(), 403);
    let problem = body_of(response).await;
    assert_eq!(problem["code"], "step-up-needed", "{problem}");
    let location = problem["step_up"].as_str().expect("a place").to_owned();
    assert!(location.starts_with("/step-up/"), "{location}");
    location
}

pub async fn audit_entries_of(console: &Running, action: &str) -> Vec<Entry> {
    let actor = console.control.access.command_line_operator();
    let everything = Filter::default();
    let log = console
        .control
        .audit_log
        .entries(&actor, &everything, 0, 1_000);
    let mut entries = log.await.unwrap().items;
    entries.retain(|entry| entry.action == action);
    entries
}

/// The value of an attribute in a page's form.
pub fn attribute(html: &str, name: &str) -> String {
    let start = format!("{name}=\"");
    let rest = html
        .split_once(&start)
        .unwrap_or_else(|| panic!("{name}: {html}"));
    rest.1.split('"').next().unwrap().to_owned()
}

pub fn made(answer: &Answer) -> [(&'static str, String); 2] {
    [
        ("client_data", text(&answer.client_data)),
        ("authenticator_data", text(&answer.authenticator_data)),
    ]
}

pub fn used(device: &Authenticator, answer: &Answer) -> Vec<(&'static str, String)> {
    let mut fields = vec![
        ("method", "passkey".to_owned()),
        ("credential", text(&device.credential)),
        ("signature", text(&answer.signature)),
    ];
    fields.extend(made(answer));
    fields
}

pub fn fields<'a>(owned: &'a [(&'static str, String)]) -> Vec<(&'a str, &'a str)> {
    let pairs = owned.iter();
    pairs.map(|(name, value)| (*name, value.as_str())).collect()
}

/// A user who is signed in with a password, on a server that requires step-up for removals.
struct Browser {
    console: Running,
    cookie: String,
}

impl Browser {
    async fn start() -> Self {
        let console = Running::start().await;
        console.control.step_up.set_rules(rules(Verb::Remove));
        let cookie = console.session(AccessRole::Admin).await;
        let set = console.post("/password").header("cookie", &cookie);
        let set = set.form(&[("new", PASSWORD)]).send().await.unwrap();
        assert_eq!(location(&set), "/access?password=set");
        Self { console, cookie }
    }

    async fn request_removal(&self, key: &str) -> Response {
        let change_body = change_body(&self.console, &remove(), key).await;
        let request = self.console.post("/api/ui/submit").json(&change_body);
        request.header("cookie", &self.cookie).send().await.unwrap()
    }

    async fn get(&self, path: &str) -> Response {
        let request = self.console.get(path).header("cookie", &self.cookie);
        request.send().await.unwrap()
    }

    async fn post_form(&self, path: &str, fields: &[(&str, &str)]) -> Response {
        let request = self.console.post(path).header("cookie", &self.cookie);
        request.form(fields).send().await.unwrap()
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn password_confirms_removal_and_rotates_session() {
    let mut browser = Browser::start().await;
    let step_up_page = step_up_page(browser.request_removal("k-1").await).await;
    let page = browser.get(&step_up_page).await;
    assert_eq!(page.status(), 200);
    let policy = page.headers()["content-security-policy"].to_str().unwrap();
    assert!(policy.contains("script-src 'self' 'nonce-"), "{policy}");
    let html = page.text().await.unwrap();
    for expected in ["remove n4 in sim", "disk is broken", "type=\"password\""] {
        assert!(html.contains(expected), "{expected}: {html}");
    }
    assert!(!html.contains("<script"), "{html}");

    let password = |password| [("method", "password"), ("password", password)];
    let wrong = browser
        .post_form(&step_up_page, &password("not this one"))
        .await;
    assert_eq!(
        location(&wrong),
        format!("{step_up_page}?problem=sign-in-failed")
    );
    let html = browser.get(&location(&wrong)).await.text().await.unwrap();
    assert!(html.contains("Your identity was not confirmed."), "{html}");
    assert!(browser.console.cluster.sent().is_empty());

    let before = browser.cookie.clone();
    let right = browser.post_form(&step_up_page, &password(PASSWORD)).await;
    assert_eq!(right.status(), 303);
    let change = location(&right);
    assert!(change.starts_with("/changes/"), "{change}");
    browser.cookie = cookie(&right);
    assert_ne!(browser.cookie, before);
    assert_eq!(browser.get(&change).await.status(), 200);
    // The old id gives no access: the response is a sign-in page or, for a moment, a retry with the new id.
    let old = browser.console.get("/access").header("cookie", &before);
    let old = old.send().await.unwrap().status();
    assert!(old == 303 || old == 307, "{old}");
    // The step-up request is finished for every user.
    assert_eq!(browser.get(&step_up_page).await.status(), 404);
    wait::until("the member is gone", wait::DEFAULT, async || {
        let entries = audit_entries_of(&browser.console, "remove").await;
        entries
            .iter()
            .any(|entry| entry.outcome == Some(Outcome::Succeeded))
    })
    .await;
    let proofs = audit_entries_of(&browser.console, "step_up").await;
    let outcomes: Vec<_> = proofs.iter().map(|entry| entry.outcome).collect();
    assert_eq!(outcomes, [Some(Outcome::Failed), Some(Outcome::Succeeded)]);
}

async fn add_passkey(browser: &mut Browser) -> Authenticator {
    let mut device = Authenticator::new(b"device-1");
    let origin = Said::at(ORIGIN, HOST);
    let begun = browser
        .post_form("/access/passkeys", &[("name", "my laptop")])
        .await;
    // Users with a password confirm with it first.
    let ask = location(&begun);
    assert!(ask.starts_with("/step-up/"), "{ask}");
    let proved = [("method", "password"), ("password", PASSWORD)];
    let proved = browser.post_form(&ask, &proved).await;
    browser.cookie = cookie(&proved);
    let making = location(&proved);
    assert!(making.starts_with("/access/passkeys/new/"), "{making}");
    let html = browser.get(&making).await.text().await.unwrap();
    assert_eq!(attribute(&html, "data-site"), HOST);
    let answer = device.makes(&attribute(&html, "data-challenge"), &origin);
    let fields_made = made(&answer);
    let added = browser.post_form(&making, &fields(&fields_made)).await;
    assert_eq!(location(&added), "/access/passkeys?done=added");
    let html = browser.get("/access/passkeys").await.text().await.unwrap();
    assert!(html.contains("my laptop"), "{html}");
    device
}

#[tokio::test(flavor = "multi_thread")]
async fn passkey_confirms_for_login() {
    let mut browser = Browser::start().await;
    let mut device = add_passkey(&mut browser).await;
    let change = LoginChange::ask(&browser.console, &browser.cookie, &remove()).await;
    let page = &change.step_up_page;
    let html = browser.get(page).await.text().await.unwrap();
    let answer = device.signs(&attribute(&html, "data-challenge"), &Said::at(ORIGIN, HOST));
    let signed = used(&device, &answer);
    assert_eq!(
        browser.post_form(page, &fields(&signed)).await.status(),
        200
    );
    assert!(browser.console.cluster.sent().is_empty());
    assert_eq!(change.repeat().await, 202);
}

#[tokio::test(flavor = "multi_thread")]
async fn added_passkey_confirms_a_removal() {
    let mut browser = Browser::start().await;
    let mut device = add_passkey(&mut browser).await;
    let origin = Said::at(ORIGIN, HOST);

    let step_up_page = step_up_page(browser.request_removal("k-1").await).await;
    let html = browser.get(&step_up_page).await.text().await.unwrap();
    let answer = device.signs(&attribute(&html, "data-challenge"), &origin);
    let mut wrong = used(&device, &answer);
    wrong[2].1 = text(b"not a signature");
    let refused = browser.post_form(&step_up_page, &fields(&wrong)).await;
    assert_eq!(
        location(&refused),
        format!("{step_up_page}?problem=sign-in-failed")
    );
    // The challenge is used up, so even the right signature comes too late.
    let right = used(&device, &answer);
    let late = browser.post_form(&step_up_page, &fields(&right)).await;
    assert!(location(&late).ends_with("problem=sign-in-failed"));
    let html = browser.get(&step_up_page).await.text().await.unwrap();
    let answer = device.signs(&attribute(&html, "data-challenge"), &origin);
    let right = used(&device, &answer);
    let done = browser.post_form(&step_up_page, &fields(&right)).await;
    assert!(
        location(&done).starts_with("/changes/"),
        "{}",
        location(&done)
    );
    browser.cookie = cookie(&done);

    let id = attribute(
        &browser.get("/access/passkeys").await.text().await.unwrap(),
        "name=\"id\" value",
    );
    let removed = browser
        .post_form("/access/passkeys/remove", &[("id", &id)])
        .await;
    assert_eq!(location(&removed), "/access/passkeys?done=removed");
}

#[tokio::test(flavor = "multi_thread")]
async fn step_up_rejects_tokens_and_refers_to_page() {
    let console = Running::start().await;
    console.control.step_up.set_rules(rules(Verb::Remove));
    let token = console.token(AccessRole::Admin).await;
    let actor = console.control.access.command_line_operator();
    let preview = console
        .control
        .changes
        .preview(&actor, CLUSTER, &remove())
        .await;
    let body = json!({
        "action": "remove", "member": "n4", "reason": "test",
        "fingerprint": preview.unwrap().fingerprint,
    });
    let path = format!("/api/v1/clusters/{CLUSTER}/changes");
    let request = console.call("POST", &path).bearer_auth(&token).json(&body);
    let response = request.send().await.unwrap();
    assert_eq!(response.status(), 403);
    let problem = body_of(response).await;
    assert_eq!(problem["code"], "step-up-needed");
    assert!(problem["hint"].as_str().unwrap().contains("page"));
    assert!(problem.get("step_up").is_none());
    assert!(console.cluster.sent().is_empty());
}

#[tokio::test(flavor = "multi_thread")]
async fn cross_site_request_starts_no_step_up() {
    let browser = Browser::start().await;
    let step_up_page = step_up_page(browser.request_removal("k-1").await).await;
    let form = [("method", "password"), ("password", PASSWORD)];
    for (method, path, site) in [
        ("POST", step_up_page.clone(), "cross-site"),
        ("POST", step_up_page.clone(), "same-site"),
        ("GET", format!("{step_up_page}/sign-in"), "cross-site"),
        ("POST", "/access/passkeys".to_owned(), "cross-site"),
        ("POST", "/access/passkeys/remove".to_owned(), "cross-site"),
    ] {
        let request = browser.console.call(method, &path);
        let request = request
            .header("cookie", &browser.cookie)
            .header("sec-fetch-site", site);
        let response = request.form(&form).send().await.unwrap();
        assert_eq!(response.status(), 403, "{method} {path} {site}");
    }
    assert!(browser.console.cluster.sent().is_empty());
}

#[test]
fn step_up_settings_are_parsed_and_validated() {
    let read =
        |text: &str| Configuration::parse(text, []).map(|configuration| configuration.step_up);
    assert_eq!(read("").unwrap(), StepUpRules::default());
    let usual = read("[identity.step_up]").unwrap();
    assert_eq!(usual.verbs, [Verb::Demote, Verb::Remove, Verb::Recover]);
    assert!(usual.approvals && !usual.tokens);
    assert_eq!(usual.methods, Method::ALL);
    let own = read(
        "[identity.step_up]\nactions = [\"transfer\"]\nmethods = [\"passkey\"]\ntokens = true",
    );
    let own = own.unwrap();
    assert_eq!(own.verbs, [Verb::Transfer]);
    assert_eq!(own.methods, [Method::Passkey]);
    assert!(own.tokens && !own.approvals);
    for (wrong, expected) in [
        ("actions = [\"erase\"]", "identity.step_up.actions"),
        ("methods = [\"sms\"]", "identity.step_up.methods"),
        ("methods = []", "is empty"),
        ("method = [\"passkey\"]", "unknown key"),
    ] {
        let error = read(&format!("[identity.step_up]\n{wrong}")).unwrap_err();
        assert!(error.to_string().contains(expected), "{wrong}: {error}");
    }
}
