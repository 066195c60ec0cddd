//! Sign-in at a simulated OpenID provider that can send wrong responses: the result of a valid sign-in, and
//! known attacks. Each attack is rejected and audited.

mod attacks;
mod fresh_sign_in;
mod provider;
mod renewal;
mod settings;
mod sign_out;

use std::time::Duration;

use provider::{CLIENT, Provider, SECRET, now};
use quorate::{configuration::Configuration, identity::Identity};
use quorate_model::{
    AuthMethod,
    audit::{Entry, Filter, Outcome},
};
use quorate_test_console::console::{Events, Form as _, Running, cookie};
use reqwest::Response;
use serde_json::json;

const GRANTS: &str = r#"
    denied_groups = ["left"]
    [[identity.grants]]
    group = "ops"
    role = "operator"
    clusters = ["*"]
"#;
/// The longest wait for expected events.
const SOON: Duration = Duration::from_secs(60);

/// A server with its own simulated provider.
struct OidcSetup {
    console: Running,
    provider: Provider,
}

fn configured(provider: &Provider, more: &str) -> (tempfile::TempDir, String) {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("secret");
    std::fs::write(&file, format!("{SECRET}\n")).unwrap();
    let text = format!(
        "[identity]\nmode = \"oidc\"\nissuer = {:?}\nclient_id = {CLIENT:?}\n\
         client_secret_file = {:?}\nleeway = \"5s\"\n{more}\n{GRANTS}",
        provider.issuer(),
        file.display().to_string(),
    );
    (folder, text)
}

fn identity(provider: &Provider, more: &str) -> Identity {
    let (_folder, text) = configured(provider, more);
    let configuration = Configuration::parse(&text, []).unwrap();
    configuration.identity.identity().unwrap()
}

impl OidcSetup {
    async fn start() -> Self {
        Self::with("").await
    }

    async fn with(more: &str) -> Self {
        let provider = Provider::start().await;
        let identity = identity(&provider, more);
        let console = Running::with(move |settings| settings.identity = identity).await;
        Self { console, provider }
    }

    /// Starts a sign-in. Returns the provider's URL and the browser's cookie for it.
    async fn begin(&self, next: &str) -> (String, String) {
        let path = format!("/sign-in/oidc?next={}", encoded(next));
        let response = self.console.get(&path).send().await.unwrap();
        assert_eq!(response.status(), 303);
        (location(&response), cookie(&response))
    }

    /// The URL to which the provider redirects the browser.
    async fn callback_url(&self, away: &str) -> String {
        let response = self.console.http.get(away).send().await.unwrap();
        assert_eq!(response.status(), 303);
        location(&response)
    }

    async fn follow_callback(&self, to: &str, cookie: &str) -> Response {
        let request = self.console.http.get(to).header("cookie", cookie);
        let request = request.header("sec-fetch-site", "cross-site");
        request.send().await.unwrap()
    }

    /// A complete sign-in.
    async fn sign_in(&self) -> Response {
        let (away, browser) = self.begin("/access").await;
        let back = self.callback_url(&away).await;
        self.follow_callback(&back, &browser).await
    }

    /// The session cookie of a complete sign-in.
    async fn session(&self) -> String {
        let response = self.sign_in().await;
        assert_eq!(location(&response), "/access");
        session_of(&response).expect("a session")
    }

    async fn log(&self, action: &str) -> Vec<Entry> {
        let actor = self.console.control.access.command_line_operator();
        let filter = Filter::default();
        let log = self
            .console
            .control
            .audit_log
            .entries(&actor, &filter, 0, 1_000);
        let mut entries = log.await.unwrap().items;
        entries.retain(|entry| entry.action == action);
        entries
    }

    async fn failures(&self, action: &str) -> Vec<String> {
        let entries = self.log(action).await.into_iter();
        entries
            .filter(|entry| entry.outcome == Some(Outcome::Failed))
            .map(|entry| entry.text)
            .collect()
    }

    async fn is_signed_in(&self, session: &str) -> bool {
        let page = self.console.get("/access").header("cookie", session);
        page.send().await.unwrap().status() == 200
    }
}

fn encoded(text: &str) -> String {
    url::form_urlencoded::byte_serialize(text.as_bytes()).collect()
}

fn location(response: &Response) -> String {
    let location = response
        .headers()
        .get("location")
        .expect("a place to go to");
    location.to_str().unwrap().to_owned()
}

/// The session cookie, if the response sets one.
fn session_of(response: &Response) -> Option<String> {
    let all = response.headers().get_all("set-cookie").iter();
    all.map(|set| set.to_str().unwrap().split(';').next().unwrap().to_owned())
        .find(|pair| pair.starts_with("quorate=") && !pair.ends_with('='))
}

fn parameter(url: &str, name: &str) -> String {
    let url = url::Url::parse(url).unwrap();
    let mut pairs = url.query_pairs();
    let found = pairs.find(|(key, _)| key == name);
    found.expect(name).1.into_owned()
}

#[tokio::test(flavor = "multi_thread")]
async fn sign_in_reads_groups_and_shows_provider() {
    let setup = OidcSetup::with("provider_name = \"Example <Corp>\"").await;
    let page = setup
        .console
        .get("/sign-in?next=/access")
        .send()
        .await
        .unwrap();
    let html = page.text().await.unwrap();
    assert!(html.contains("Sign in with Example &lt;Corp&gt;"), "{html}");
    assert!(html.contains("/sign-in/oidc?next=%2Faccess") && !html.contains("type=\"password\""));

    let (away, browser) = setup.begin("/access").await;
    assert!(away.starts_with(&format!("{}/authorize?", setup.provider.issuer())));
    let expected = [
        ("response_type", "code"),
        ("client_id", CLIENT),
        ("scope", "openid profile email"),
        ("code_challenge_method", "S256"),
        (
            "redirect_uri",
            &format!("{}/sign-in/callback", setup.console.origin),
        ),
    ];
    for (name, value) in expected {
        assert_eq!(parameter(&away, name), value, "{name}");
    }
    let back = setup.callback_url(&away).await;
    let response = setup.follow_callback(&back, &browser).await;
    assert_eq!(
        (response.status().as_u16(), location(&response).as_str()),
        (303, "/access")
    );
    // The browser's cookie for the sign-in is deleted.
    let name = browser.split('=').next().unwrap();
    let mut set = response.headers().get_all("set-cookie").iter();
    let cleared = set.any(|set| {
        let set = set.to_str().unwrap();
        set.starts_with(&format!("{name}=; ")) && set.contains("Max-Age=0")
    });
    assert!(cleared, "{name}");
    let session = session_of(&response).unwrap();
    let page = setup.console.get("/access").header("cookie", &session);
    let html = page.send().await.unwrap().text().await.unwrap();
    for shown in ["anna@example.com", "OpenID Connect", "operator"] {
        assert!(html.contains(shown), "{shown}");
    }
    let entry = setup.log("sign_in").await.remove(0);
    assert_eq!(entry.outcome, Some(Outcome::Succeeded));
    assert_eq!(
        (
            entry.actor.issuer.as_str(),
            entry.actor.subject.as_str(),
            entry.actor.means
        ),
        (setup.provider.issuer(), "4711", AuthMethod::Oidc)
    );
}

/// Each request maps the groups of the sign-in to roles. Unmapped groups give no role, and without a role
/// even the cluster's existence is hidden.
#[tokio::test(flavor = "multi_thread")]
async fn roles_follow_the_group_mapping_exactly() {
    let setup = OidcSetup::start().await;
    for (groups, status) in [
        (json!(["ops"]), 200),
        (json!(["OPS", "ops,x"]), 404),
        (json!("ops"), 200),
        (json!(["ops", "left"]), 404),
        (json!([]), 404),
    ] {
        let claimed = groups.clone();
        setup.provider.lies().claims =
            Some(Box::new(move |claims| claims["groups"] = claimed.clone()));
        let session = session_of(&setup.sign_in().await).unwrap();
        let page = setup
            .console
            .get("/clusters/sim")
            .header("cookie", &session);
        let found = page.send().await.unwrap().status();
        assert_eq!(found, status, "{groups}");
    }
}

/// Thin ID tokens: the groups are in the userinfo response.
#[tokio::test(flavor = "multi_thread")]
async fn reads_userinfo_groups_of_same_subject_only() {
    let setup = OidcSetup::start().await;
    setup.provider.lies().claims = Some(Box::new(|claims| {
        let claims = claims.as_object_mut().unwrap();
        claims.remove("groups");
        claims.remove("email");
    }));
    let userinfo =
        |sub: &str| json!({ "sub": sub, "email": "anna@example.com", "groups": ["ops"] });
    setup.provider.lies().userinfo = Some(userinfo("4711"));
    let session = setup.session().await;
    let page = setup.console.get("/access").header("cookie", &session);
    let html = page.send().await.unwrap().text().await.unwrap();
    assert!(html.contains("anna@example.com") && html.contains("operator"));
    setup.provider.lies().userinfo = Some(userinfo("4712"));
    let response = setup.sign_in().await;
    let failed = "/sign-in?problem=sign-on-failed&next=%2Faccess";
    assert_eq!(location(&response), failed);
    assert!(session_of(&response).is_none());
    let failures = setup.failures("sign_in").await;
    assert!(
        failures.iter().any(|text| text.contains("another user")),
        "{failures:?}"
    );
}

/// After a sign-in in another window, this window's sign-in page redirects to the requested page.
#[tokio::test(flavor = "multi_thread")]
async fn signed_in_user_is_redirected_to_next_page() {
    let setup = OidcSetup::start().await;
    let session = setup.session().await;
    for (requested, expected) in [
        (
            "?next=%2Fclusters%2Fsim%3Ffrom%3Dhere",
            "/clusters/sim?from=here",
        ),
        ("?problem=sign-on-over&next=%2Faccess", "/access"),
        ("", "/"),
        ("?next=%2F%2Fevil.example", "/"),
        ("?next=https%3A%2F%2Fevil.example", "/"),
        ("?next=%2Fsign-in", "/"),
    ] {
        let page = setup.console.get(&format!("/sign-in{requested}"));
        let page = page.header("cookie", &session).send().await.unwrap();
        assert_eq!(
            (page.status().as_u16(), location(&page).as_str()),
            (303, expected)
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn session_and_stream_end_with_id_token_without_refresh_token() {
    let setup = OidcSetup::start().await;
    setup.provider.lies().omits_refresh_token = true;
    setup.provider.lies().claims = Some(Box::new(|claims| claims["exp"] = (now() + 5).into()));
    let session = setup.session().await;
    let open = setup
        .console
        .get("/events?page=fleet")
        .header("cookie", &session);
    let mut events = Events::of(open.timeout(SOON).send().await.unwrap());
    assert_eq!(events.next().await.unwrap().name, "snapshot");
    let mut last = String::new();
    while let Some(event) = events.next().await {
        last = event.name;
    }
    assert_eq!(last, "signed-out");
    assert!(!setup.is_signed_in(&session).await);
}

/// No provider token or code is readable in the data directory or in a URL of Quorate.
#[tokio::test(flavor = "multi_thread")]
async fn stores_no_provider_token_code_or_secret() {
    let setup = OidcSetup::start().await;
    let session = setup.session().await;
    assert!(setup.is_signed_in(&session).await);
    let out = setup.console.post("/sign-out").header("cookie", &session);
    let html = out.form(&[]).send().await.unwrap().text().await.unwrap();
    let requested = setup.provider.redeemed().remove(0);
    let mut stored = vec![("the page".to_owned(), html.into_bytes())];
    let mut folders = vec![setup.console.data.path().to_owned()];
    while let Some(folder) = folders.pop() {
        for found in std::fs::read_dir(folder).unwrap() {
            let path = found.unwrap().path();
            if path.is_dir() {
                folders.push(path);
            } else if let Ok(bytes) = std::fs::read(&path) {
                stored.push((path.display().to_string(), bytes));
            }
        }
    }
    assert!(
        stored
            .iter()
            .any(|(_, bytes)| contains(bytes, "anna@example.com"))
    );
    for secret in [
        "eyJ",
        "the-access-token",
        "the-refresh-token",
        SECRET,
        &requested["code"],
        &requested["code_verifier"],
    ] {
        for (location, bytes) in &stored {
            assert!(!contains(bytes, secret), "{secret} in {location}");
        }
    }
}

fn contains(bytes: &[u8], text: &str) -> bool {
    bytes
        .windows(text.len())
        .any(|part| part == text.as_bytes())
}

#[tokio::test(flavor = "multi_thread")]
async fn oidc_disables_local_sign_in_but_not_tokens() {
    let setup = OidcSetup::start().await;
    let console = &setup.console;
    let secret = console
        .account("local", quorate_model::AccessRole::Admin)
        .await;
    let link = console.post(&format!("/sign-in/link/{secret}")).form(&[]);
    let form = console
        .post("/sign-in")
        .form(&[("name", "local"), ("password", "x")]);
    let password = console.post("/password").form(&[("new", "x")]);
    for request in [link, form, password] {
        let response = request.send().await.unwrap();
        assert_eq!(response.status(), 404);
        assert!(response.headers().get("set-cookie").is_none());
    }
    for name in [
        "remote-user",
        "x-forwarded-user",
        "x-pomerium-jwt-assertion",
        "authorization",
    ] {
        let request = console.get("/access").header(name, "Bearer anna");
        assert_eq!(request.send().await.unwrap().status(), 303, "{name}");
    }
    let token = console.token(quorate_model::AccessRole::Viewer).await;
    let rest = console.get("/api/v1/clusters").bearer_auth(&token);
    assert_eq!(rest.send().await.unwrap().status(), 200);
}
