//! Behind a sign-on proxy: plain identity headers, the scope of a session, and known bypasses. Each attack
//! names its source.

mod denied;
mod forwarded;
mod known_bypasses;
mod leavers;
mod passkey;
mod trust;

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use quorate::{configuration::Configuration, identity::Identity};
use quorate_model::{
    AccessRole, AuthMethod,
    audit::{Entry, Filter},
};
use quorate_test_console::console::{Events, Form as _, Running, cookie, json as body_of};
use reqwest::RequestBuilder;
use serde_json::json;

use crate::{
    assertions::{Signer, claims},
    login::{Attempt, log_in, read_status, status},
};

const SECRET: &str = "a-secret-of-the-proxy";
const GRANTS: &str = r#"
    [[identity.grants]]
    group = "ops"
    role = "operator"
    clusters = ["*"]
    [[identity.grants]]
    group = "watchers"
    role = "viewer"
    clusters = ["*"]
    [[identity.grants]]
    user = "root"
    role = "admin"
    clusters = ["*"]
"#;

fn headers_mode(more: &str) -> (tempfile::TempDir, String) {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("secret");
    std::fs::write(&file, format!("{SECRET}\n")).unwrap();
    let text = format!(
        "[identity]\nmode = \"trusted-header\"\nuser_header = \"Remote-User\"\n\
         name_header = \"Remote-Name\"\ngroups_header = \"Remote-Groups\"\n\
         proxy_secret_header = \"X-Proxy-Secret\"\nproxy_secret_file = {:?}\n{more}\n{GRANTS}",
        file.display().to_string()
    );
    (folder, text)
}

fn identity(text: &str) -> Identity {
    let configuration = Configuration::parse(text, []).unwrap();
    configuration.identity.identity().unwrap()
}

async fn by_headers(more: &str) -> Running {
    let (_folder, text) = headers_mode(more);
    let identity = identity(&text);
    Running::with(move |settings| settings.identity = identity).await
}

const TRUST_LOCALHOST: &str = "trusted_proxies = [\"127.0.0.1\"]";

trait Said: Sized {
    /// A page request as the proxy forwards it.
    fn by_proxy(self, user: &str, groups: &str) -> Self;
}

impl Said for RequestBuilder {
    fn by_proxy(self, user: &str, groups: &str) -> Self {
        self.header("accept", "text/html")
            .header("x-proxy-secret", SECRET)
            .header("remote-user", user)
            .header("remote-groups", groups)
    }
}

async fn log(console: &Running) -> Vec<Entry> {
    let actor = console.control.access.command_line_operator();
    let page = console
        .control
        .audit_log
        .entries(&actor, &Filter::default(), 0, 1_000)
        .await;
    page.unwrap().items
}

async fn recorded(console: &Running, action: &str) -> Vec<Entry> {
    let entries = log(console).await;
    entries
        .into_iter()
        .filter(|entry| entry.action == action)
        .collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn unsigned_identity_is_labelled_unsigned() {
    let console = by_headers(TRUST_LOCALHOST).await;
    let page = console
        .get("/access")
        .by_proxy("anna", "ops")
        .header("remote-name", "Anna A");
    let response = page.send().await.unwrap();
    assert_eq!(response.status(), 200);
    let html = response.text().await.unwrap();
    for shown in ["Anna A", "Unsigned identity", "operator"] {
        assert!(html.contains(shown), "{shown}");
    }
    let entries = recorded(&console, "sign_in").await;
    let actor = &entries[0].actor;
    assert_eq!(
        (actor.issuer.as_str(), actor.subject.as_str()),
        ("trusted-header", "anna")
    );
    assert_eq!(actor.means, AuthMethod::TrustedHeader);
    assert!(entries[0].text.contains("unsigned"), "{}", entries[0].text);
}

#[tokio::test(flavor = "multi_thread")]
async fn e5_user_without_role_sees_whom_to_ask() {
    let console = by_headers(TRUST_LOCALHOST).await;
    let page = console.get("/").by_proxy("nina", "sales,support");
    let html = page.send().await.unwrap().text().await.unwrap();
    for shown in [
        "You have no role.",
        "Ask an administrator",
        "Your groups: sales, support.",
    ] {
        assert!(html.contains(shown), "{shown}");
    }
    assert!(!html.contains("[[clusters]]"));
}

/// Caddy GHSA-7r4p-vjf4-gxv4: a header that the proxy does not set may come from the client. Without a group
/// header the user has no groups, and none are cached from an earlier request (Grafana's `sync_ttl`).
#[tokio::test(flavor = "multi_thread")]
async fn roles_follow_groups_of_each_request() {
    let console = by_headers(TRUST_LOCALHOST).await;
    let first = console
        .get("/")
        .by_proxy("anna", "ops, watchers")
        .send()
        .await
        .unwrap();
    let cookie = cookie(&first);
    // 400 means permitted: the request is stale on purpose.
    let ask = async |groups: Option<&str>| {
        let mut request = console
            .post("/api/ui/submit")
            .header("cookie", &cookie)
            .header("x-proxy-secret", SECRET)
            .header("remote-user", "anna");
        if let Some(groups) = groups {
            request = request.header("remote-groups", groups);
        }
        let change_body = json!({ "change": {
            "cluster": "sim", "action": { "action": "promote", "member": "n4" },
            "fingerprint": "stale", "reason": "test", "ticket": null, "key": "k",
        } });
        request.json(&change_body).send().await.unwrap().status()
    };
    assert_eq!(ask(Some("ops")).await, 400);
    for groups in [
        None,
        Some(""),
        Some("watchers"),
        Some("OPS"),
        Some("ops2"),
        Some("x|ops"),
    ] {
        assert_eq!(ask(groups).await, 403, "{groups:?}");
    }
    assert_eq!(ask(Some("ops")).await, 400);
}

#[tokio::test(flavor = "multi_thread")]
async fn deny_list_overrides_all_grants() {
    let console = by_headers(&format!(
        "{TRUST_LOCALHOST}\ndenied_groups = [\"left\"]\ndenied_users = [\"eve\"]"
    ))
    .await;
    for (user, groups, status) in [
        ("anna", "ops", 200),
        ("anna", "ops,left", 403),
        ("eve", "ops", 403),
        ("bob", "", 403),
    ] {
        let page = console
            .get("/clusters/sim")
            .by_proxy(user, groups)
            .send()
            .await
            .unwrap();
        let is_visible = page.status() == 200;
        assert_eq!(
            is_visible,
            status == 200,
            "{user} {groups}: {}",
            page.status()
        );
    }
}

/// ASVS 7.1; Gitea rebinds the session when the asserted user changes.
#[tokio::test(flavor = "multi_thread")]
async fn session_is_bound_to_the_proxy_identity() {
    let console = by_headers(TRUST_LOCALHOST).await;
    let response = console
        .get("/")
        .by_proxy("anna", "ops")
        .send()
        .await
        .unwrap();
    let annas = cookie(&response);
    let again = console
        .get("/")
        .by_proxy("anna", "ops")
        .header("cookie", &annas);
    assert!(
        again
            .send()
            .await
            .unwrap()
            .headers()
            .get("set-cookie")
            .is_none()
    );
    // The cookie alone gives no access.
    let alone = console
        .get("/")
        .header("cookie", &annas)
        .send()
        .await
        .unwrap();
    assert_eq!(alone.status(), 303);
    assert_eq!(alone.headers()["location"], "/sign-in");
    // Another user with the same cookie gets a new session.
    let bob = console
        .get("/")
        .by_proxy("bob", "ops")
        .header("cookie", &annas);
    let bobs = cookie(&bob.send().await.unwrap());
    assert_ne!(annas, bobs);
    let changed = recorded(&console, "identity_changed").await;
    assert_eq!(changed.len(), 1);
    assert!(
        changed[0].text.contains("anna") && changed[0].text.contains("bob"),
        "{}",
        changed[0].text
    );
    // Anna's session has ended and is not resumed.
    let again = console
        .get("/")
        .by_proxy("anna", "ops")
        .header("cookie", &annas);
    assert_ne!(cookie(&again.send().await.unwrap()), annas);
}

/// ASVS 7.2.4: the proxy may assert other groups with each request.
#[tokio::test(flavor = "multi_thread")]
async fn changed_roles_rotate_the_session_id() {
    let console = by_headers(TRUST_LOCALHOST).await;
    let page = async |groups: &str, cookie: &str| {
        let page = console.get("/").by_proxy("anna", groups);
        page.header("cookie", cookie).send().await.unwrap()
    };
    let first = cookie(&page("watchers", "").await);
    // Another order, or an additional group without a role, changes nothing.
    let same = page("everybody,watchers", &first).await;
    assert!(same.headers().get("set-cookie").is_none());
    let second = cookie(&page("watchers,ops", &first).await);
    assert_ne!(first, second);
    let same = page("ops,watchers", &second).await;
    assert!(same.headers().get("set-cookie").is_none());
    assert_eq!(recorded(&console, "session_renewed").await.len(), 1);
    // It remains one session.
    assert_eq!(recorded(&console, "sign_in").await.len(), 1);
    let actor = console.control.access.command_line_operator();
    assert_eq!(
        console.control.access.sessions(&actor).await.unwrap().len(),
        1
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn proxy_mode_disables_local_sign_in_but_not_tokens() {
    let console = by_headers(TRUST_LOCALHOST).await;
    let secret = console.account("local", AccessRole::Admin).await;
    let link = console.enter(&secret).await;
    let form = console
        .post("/sign-in")
        .form(&[("name", "local"), ("password", "x")]);
    let password = console
        .post("/password")
        .by_proxy("anna", "ops")
        .form(&[("new", "x")]);
    for response in [
        link,
        form.send().await.unwrap(),
        password.send().await.unwrap(),
    ] {
        assert_eq!(response.status(), 404);
        assert!(response.headers().get("set-cookie").is_none());
        assert_eq!(body_of(response).await["code"], "not-in-this-mode");
    }
    let page = console
        .get("/sign-in")
        .send()
        .await
        .unwrap()
        .text()
        .await
        .unwrap();
    assert!(page.contains("sign-on proxy") && !page.contains("type=\"password\""));
    let token = console.token(AccessRole::Viewer).await;
    // Works with any headers that a proxy adds.
    let rest = console
        .get("/api/v1/clusters")
        .by_proxy("anna", "ops")
        .bearer_auth(&token);
    assert_eq!(rest.send().await.unwrap().status(), 200);
    let out = console
        .post("/sign-out")
        .by_proxy("anna", "ops")
        .form(&[])
        .send()
        .await
        .unwrap();
    assert_eq!(
        out.headers()["location"],
        "/sign-in?problem=sign-out-at-the-proxy"
    );
}

/// Grafana GHSA-cmf4-h3xc-jw8w, gitea#26703: behind a proxy every request is authenticated, including those
/// caused by other sites.
#[tokio::test(flavor = "multi_thread")]
async fn rejects_cross_site_request_behind_proxy() {
    let console = by_headers(TRUST_LOCALHOST).await;
    for site in ["cross-site", "same-site"] {
        let post = console
            .call("POST", "/sign-out")
            .header("sec-fetch-site", site);
        let response = post.by_proxy("anna", "ops").form(&[]).send().await.unwrap();
        assert_eq!(response.status(), 403);
    }
    let post = console
        .call("POST", "/sign-out")
        .by_proxy("anna", "ops")
        .form(&[]);
    assert_eq!(post.send().await.unwrap().status(), 403);
    assert!(!recorded(&console, "cross_site").await.is_empty());
}

#[tokio::test(flavor = "multi_thread")]
async fn stream_ends_when_its_assertion_expires() {
    let signer = Signer::new("k1");
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("jwks.json");
    std::fs::write(&file, json!({ "keys": [signer.jwk()] }).to_string()).unwrap();
    let identity = identity(&format!(
        "[identity]\nmode = \"jwt-header\"\npreset = \"generic\"\nheader = \"X-Assertion\"\n\
         issuer = \"issuer\"\naudience = \"console\"\nleeway = \"0s\"\njwks_file = {:?}\n{GRANTS}",
        file.display().to_string()
    ));
    let console = Running::with(move |settings| settings.identity = identity).await;
    let now = SystemTime::now()
        .duration_since(UNIX_EPOCH)
        .unwrap()
        .as_secs();
    let mut short = claims(now);
    short["exp"] = (now + 3).into();
    let token = signer.token(&short);
    let open = console
        .get("/events?page=fleet")
        .header("x-assertion", &token);
    let mut events = Events::of(open.send().await.unwrap());
    assert_eq!(events.next().await.unwrap().name, "snapshot");
    let rest = async { while events.next().await.is_some() {} };
    tokio::time::timeout(Duration::from_secs(15), rest)
        .await
        .expect("the stream's end");
    let again = console
        .get("/events?page=fleet")
        .header("x-assertion", &token);
    let again = again.send().await.unwrap();
    assert_eq!(again.status(), 401);
    assert_eq!(body_of(again).await["code"], "identity-expired");
    let page = console
        .get("/access")
        .header("x-assertion", signer.token(&claims(now)));
    let html = page.send().await.unwrap().text().await.unwrap();
    assert!(html.contains("Sign-on proxy") && html.contains("anna@example.com"));
}

#[tokio::test(flavor = "multi_thread")]
async fn login_loses_groups_and_gains_none() {
    let console = by_headers(&format!("{TRUST_LOCALHOST}\ndenied_groups = [\"left\"]")).await;
    let visit = async |groups: &str| {
        console
            .get("/device")
            .by_proxy("anna", groups)
            .send()
            .await
            .unwrap()
    };
    let log_in = async |groups: &str| {
        let attempt = Attempt::start(&console.address).await;
        let approval = attempt.approval(&cookie(&visit(groups).await));
        assert_eq!(status(approval.by_proxy("anna", groups)).await, 200);
        attempt.token().await
    };
    // 409: permitted, but outdated.
    let promote = |token: &str| {
        let body =
            json!({ "action": "promote", "member": "n4", "revision": "stale", "reason": "test" });
        status(
            console
                .call("POST", "/api/v1/clusters/sim/changes")
                .bearer_auth(token)
                .json(&body),
        )
    };
    let watcher = log_in("watchers").await;
    let operator = log_in("watchers,ops").await;
    assert_eq!(promote(&operator).await, 409);
    assert_eq!(promote(&watcher).await, 403);
    visit("watchers").await;
    assert_eq!(promote(&operator).await, 403);
    visit("watchers,ops,left").await;
    assert_eq!(promote(&operator).await, 401);
}

#[tokio::test(flavor = "multi_thread")]
async fn local_login_ends_when_proxy_takes_over() {
    let console = Running::start().await;
    let token = log_in(&console.address, &console.session(AccessRole::Admin).await).await;
    let (_folder, text) = headers_mode(TRUST_LOCALHOST);
    let parts = console.stopped().await;
    let console = Running::on(parts, |settings| settings.identity = identity(&text)).await;
    assert_eq!(read_status(&console.address, &token).await, 401);
}
