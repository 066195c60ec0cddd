//! Attacks on sign-in, from RFC 9700 (code injection, mix-up, cross-site request forgery, open redirection),
//! RFC 9207 (issuer in the response), OpenID Connect Core 3.1.3.7 (ID token validation) and RFC 8725
//! (algorithms and token types).

use std::time::Duration;

use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD};
use quorate_model::audit::Outcome;
use quorate_test_base::wait;
use ring::hmac;
use serde_json::{Value, json};

use super::{
    OidcSetup, encoded, identity, location, parameter,
    provider::{CLIENT, Change, Lies, Sign, now},
    session_of,
};
use crate::assertions::Signer;

/// Redirect target of a rejected sign-in.
const FAILED: &str = "/sign-in?problem=sign-on-failed";
const OVER: &str = "/sign-in?problem=sign-on-over";
/// The same for a valid state: keeps the requested page.
const FAILED_ON_THE_WAY: &str = "/sign-in?problem=sign-on-failed&next=%2Faccess";

impl OidcSetup {
    async fn count(&self, reason: &str) -> usize {
        let failures = self.failures("sign_in").await;
        failures.iter().filter(|text| text.contains(reason)).count()
    }

    /// Checks that this callback is rejected, audited and creates no session.
    async fn assert_rejected(&self, to: &str, cookie: &str, page: &str, reason: &str) {
        let before = self.count(reason).await;
        let response = self.follow_callback(to, cookie).await;
        assert_eq!(response.status(), 303, "{reason}");
        assert_eq!(location(&response), page, "{reason}");
        assert!(session_of(&response).is_none(), "{reason}");
        assert_eq!(self.count(reason).await, before + 1, "{reason}");
    }

    /// Checks that a complete sign-in at a lying provider is rejected.
    async fn assert_lies_rejected(&self, lies: Lies, reason: &str) {
        *self.provider.lies() = lies;
        let (away, browser) = self.begin("/access").await;
        let back = self.callback_url(&away).await;
        self.assert_rejected(&back, &browser, FAILED_ON_THE_WAY, reason)
            .await;
    }
}

fn claims(change: impl FnMut(&mut Value) + Send + 'static) -> Lies {
    let change: Change = Box::new(change);
    Lies {
        claims: Some(change),
        ..Lies::default()
    }
}

fn with(name: &'static str, value: impl Into<Value>) -> Lies {
    let value = value.into();
    claims(move |claims| claims[name] = value.clone())
}

fn without(name: &'static str) -> Lies {
    claims(move |claims| {
        claims.as_object_mut().unwrap().remove(name);
    })
}

fn signed(sign: impl FnMut(&Signer, &Value) -> String + Send + 'static) -> Lies {
    let sign: Sign = Box::new(sign);
    Lies {
        sign: Some(sign),
        ..Lies::default()
    }
}

/// An unsigned token.
pub fn unsigned(claims: &Value) -> String {
    let part = |value: &Value| URL_SAFE_NO_PAD.encode(value.to_string());
    format!(
        "{}.{}.",
        part(&json!({ "alg": "none", "kid": "k1" })),
        part(claims)
    )
}

/// Signed with the public key as an HMAC secret.
pub fn confused(signer: &Signer, claims: &Value) -> String {
    let part = |value: &Value| URL_SAFE_NO_PAD.encode(value.to_string());
    let head = json!({ "alg": "HS256", "kid": "k1" });
    let message = format!("{}.{}", part(&head), part(claims));
    let key = hmac::Key::new(hmac::HMAC_SHA256, signer.pem().as_bytes());
    let tag = hmac::sign(&key, message.as_bytes());
    format!("{message}.{}", URL_SAFE_NO_PAD.encode(tag.as_ref()))
}

#[tokio::test(flavor = "multi_thread")]
async fn rejects_invalid_id_tokens() {
    let setup = OidcSetup::start().await;
    let issuer = setup.provider.issuer().to_owned();
    for (lies, reason) in [
        (with("nonce", "of-another-sign-in"), "nonce"),
        (without("nonce"), "nonce"),
        (with("iss", "https://other.example"), "another issuer"),
        (with("iss", format!("{issuer}/")), "another issuer"),
        (with("aud", "another-client"), "another audience"),
        (with("aud", json!([CLIENT, "another-client"])), "azp"),
        (with("azp", "another-client"), "azp"),
        (with("exp", now() - 60), "expired"),
        (without("exp"), "lacks a required claim"),
        (without("sub"), "lacks a required claim"),
        (without("iat"), "lacks a required claim"),
        (with("nbf", now() + 3_600), "is not valid yet"),
        (with("iat", now() + 3_600), "is not valid yet"),
        (with("groups", json!([{ "name": "ops" }])), "invalid value"),
        (with("sub", "a\u{202e}b"), "invalid value"),
        (
            signed(|_, claims| unsigned(claims)),
            "algorithm that is not allowed",
        ),
        (signed(confused), "algorithm that is not allowed"),
        (
            signed(|_, claims| Signer::new("k1").token(claims)),
            "signature of the JWT is wrong",
        ),
        (
            signed(|_, claims| Signer::new("k2").token(claims)),
            "does not have",
        ),
        // A logout token has the same audience and key.
        (
            claims(|claims| {
                claims["events"] = json!({
                    "http://schemas.openid.net/event/backchannel-logout": {}
                })
            }),
            "another type",
        ),
        (
            signed(|signer, claims| {
                let head = json!({ "alg": "ES256", "kid": "k1", "typ": "logout+jwt" });
                signer.token_with(&head, claims)
            }),
            "another type",
        ),
    ] {
        setup.assert_lies_rejected(lies, reason).await;
    }
    *setup.provider.lies() = Lies::default();
    setup.session().await;
}

/// Mix-up attack: the browser returns the response of another provider.
#[tokio::test(flavor = "multi_thread")]
async fn rejects_response_of_other_issuer_before_code_exchange() {
    let setup = OidcSetup::start().await;
    for issuer in [None, Some("https://other.example".to_owned())] {
        let lies = Lies {
            answer_issuer: Some(issuer),
            ..Lies::default()
        };
        setup
            .assert_lies_rejected(lies, "names another issuer")
            .await;
    }
    assert!(setup.provider.redeemed().is_empty());
}

#[tokio::test(flavor = "multi_thread")]
async fn state_works_once_in_the_initiating_browser() {
    let setup = OidcSetup::start().await;
    let (away, browser) = setup.begin("/access").await;
    let back = setup.callback_url(&away).await;
    let response = setup.follow_callback(&back, &browser).await;
    let session = session_of(&response).unwrap();
    setup
        .assert_rejected(&back, &browser, OVER, "already completed")
        .await;
    assert!(setup.is_signed_in(&session).await);

    let (others, others_browser) = setup.begin("/access").await;
    let others = setup.callback_url(&others).await;
    setup
        .assert_rejected(&others, "", OVER, "another browser")
        .await;
    // Another browser's cookie under the name that this state uses.
    let (away, browser) = setup.begin("/access").await;
    let back = setup.callback_url(&away).await;
    let name = browser.split_once('=').unwrap().0;
    let value = others_browser.split_once('=').unwrap().1;
    let stolen = format!("{name}={value}");
    setup
        .assert_rejected(&back, &stolen, OVER, "another browser")
        .await;
    // Duplicate parameters: neither value may win.
    let (away, browser) = setup.begin("/access").await;
    let back = setup.callback_url(&away).await;
    let twice = format!("{browser}; {name}=x; {browser}");
    setup
        .assert_rejected(&back, &twice, OVER, "another browser")
        .await;
    // Both attempts used up their state, so the original browsers come too late.
    setup
        .assert_rejected(&others, &others_browser, OVER, "already completed")
        .await;
    setup
        .assert_rejected(&back, &browser, OVER, "already completed")
        .await;

    let made_up = format!(
        "{}/sign-in/callback?code=c&state=made-up",
        setup.console.origin
    );
    setup
        .assert_rejected(&made_up, "", OVER, "not started here")
        .await;
    let without = format!("{}/sign-in/callback?code=c", setup.console.origin);
    setup
        .assert_rejected(&without, "", OVER, "not started here")
        .await;
    let (away, browser) = setup.begin("/access").await;
    let state = parameter(&away, "state");
    let twice = format!(
        "{}/sign-in/callback?code=c&state={state}&state={state}",
        setup.console.origin
    );
    setup
        .assert_rejected(&twice, &browser, FAILED, "response is not valid")
        .await;
}

/// Code injection: a foreign code does not match this sign-in's verifier. If a provider ignores verifiers,
/// the nonce does not match (above).
#[tokio::test(flavor = "multi_thread")]
async fn rejects_injected_authorization_code() {
    let setup = OidcSetup::start().await;
    let (victims, _) = setup.begin("/access").await;
    let victims = setup.callback_url(&victims).await;
    let (away, browser) = setup.begin("/access").await;
    let state = parameter(&away, "state");
    let issuer = encoded(setup.provider.issuer());
    let to = |code: &str| {
        let origin = &setup.console.origin;
        format!("{origin}/sign-in/callback?code={code}&state={state}&iss={issuer}")
    };
    let code = parameter(&victims, "code");
    setup
        .assert_rejected(&to(&code), &browser, FAILED_ON_THE_WAY, "invalid_grant")
        .await;
    let redirect = parameter(&away, "redirect_uri");
    let nonce = parameter(&away, "nonce");
    let code = setup.provider.foreign_code(&nonce, &redirect);
    let (away, browser) = setup.begin("/access").await;
    let state = parameter(&away, "state");
    let to = format!(
        "{}/sign-in/callback?code={code}&state={state}&iss={issuer}",
        setup.console.origin
    );
    setup
        .assert_rejected(&to, &browser, FAILED_ON_THE_WAY, "invalid_grant")
        .await;
    for failure in setup.failures("sign_in").await {
        assert!(!failure.contains("a detail"), "{failure}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn provider_error_is_audited_and_not_echoed() {
    let setup = OidcSetup::start().await;
    let issuer = encoded(setup.provider.issuer());
    for (error, reason) in [
        (
            "access_denied",
            "the provider responded with access_denied.",
        ),
        (
            "%3Cscript%3E",
            "the provider responded with an unknown error.",
        ),
    ] {
        let (away, browser) = setup.begin("/access").await;
        let state = parameter(&away, "state");
        let to = format!(
            "{}/sign-in/callback?error={error}&error_description=x&state={state}&iss={issuer}",
            setup.console.origin
        );
        let page = "/sign-in?problem=sign-on-denied&next=%2Faccess";
        setup.assert_rejected(&to, &browser, page, reason).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn rejects_open_redirect_and_cross_site_sign_in() {
    let setup = OidcSetup::start().await;
    for next in [
        "//evil.example",
        "https://evil.example/",
        "/\\evil.example",
        "/sign-in/oidc",
    ] {
        let (away, browser) = setup.begin(next).await;
        assert!(!away.contains("evil"), "{away}");
        let back = setup.callback_url(&away).await;
        assert_eq!(
            location(&setup.follow_callback(&back, &browser).await),
            "/",
            "{next}"
        );
    }
    for site in ["cross-site", "same-site"] {
        let request = setup
            .console
            .get("/sign-in/oidc")
            .header("sec-fetch-site", site);
        let response = request.send().await.unwrap();
        assert_eq!(response.status(), 403, "{site}");
        assert!(response.headers().get("set-cookie").is_none());
    }
}

/// Session fixation: knowing the old cookie gives no access to the new session.
#[tokio::test(flavor = "multi_thread")]
async fn sign_in_replaces_the_previous_session() {
    let setup = OidcSetup::start().await;
    let first = setup.session().await;
    *setup.provider.lies() = with("sub", "4712");
    let (away, browser) = setup.begin("/access").await;
    let back = setup.callback_url(&away).await;
    let both = format!("{browser}; {first}");
    let second = session_of(&setup.follow_callback(&back, &both).await).unwrap();
    assert_ne!(first, second);
    assert!(!setup.is_signed_in(&first).await && setup.is_signed_in(&second).await);
    let changed = setup.log("identity_changed").await;
    assert_eq!(changed.len(), 1);
    assert_eq!(changed[0].outcome, Some(Outcome::Succeeded));
    assert!(changed[0].text.contains("4711"), "{}", changed[0].text);
}

#[tokio::test(flavor = "multi_thread")]
async fn rejects_discovery_of_other_or_insecure_issuer() {
    let setup = OidcSetup::start().await;
    for (wrong, reason) in [
        (
            json!({ "token_endpoint": "http://id.example/token" }),
            "response is not valid",
        ),
        (
            json!({ "jwks_uri": "http://id.example/keys" }),
            "response is not valid",
        ),
        (
            json!({ "issuer": "https://other.example" }),
            "another issuer",
        ),
    ] {
        setup.provider.lies().discovery = Some(wrong);
        let identity = identity(&setup.provider, "");
        let found = identity.oidc().unwrap().diagnose().await;
        let found = found.unwrap_err().to_string();
        assert!(found.contains(reason), "{found}");
    }
    let response = setup.console.get("/sign-in/oidc").send().await.unwrap();
    assert_eq!(location(&response), FAILED);
    assert!(response.headers().get("set-cookie").is_none());
    assert_eq!(setup.count("another issuer").await, 1);
    // Discovery is fetched again, but not for each request.
    setup.provider.lies().discovery = None;
    wait::until("the provider is asked again", wait::DEFAULT, async || {
        tokio::time::sleep(Duration::from_millis(500)).await;
        let response = setup.console.get("/sign-in/oidc").send().await.unwrap();
        response.headers().get("set-cookie").is_some()
    })
    .await;
}
