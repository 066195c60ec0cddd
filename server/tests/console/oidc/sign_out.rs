//! Sign-out at Quorate, at the provider, and by back-channel logout.

use quorate_model::{AuthMethod, audit::Outcome};
use quorate_test_console::console::{Events, Form as _};
use serde_json::{Value, json};

use super::{
    OidcSetup, SOON,
    attacks::{confused, unsigned},
    location,
    provider::{CLIENT, now},
};
use crate::{
    assertions::Signer,
    login::{log_in, read_status},
};

impl OidcSetup {
    pub(super) async fn send_logout_token(&self, token: &str) -> u16 {
        let request = self.console.call("POST", "/back-channel-logout");
        let response = request
            .form(&[("logout_token", token)])
            .send()
            .await
            .unwrap();
        assert!(response.headers().get("set-cookie").is_none());
        response.status().as_u16()
    }

    /// The provider's logout token for the session with this name.
    pub(super) fn logout_token_for(&self, sid: &str) -> String {
        let mut claims = self.provider.logout(&format!("of {sid}"));
        claims["sid"] = sid.into();
        claims.as_object_mut().unwrap().remove("sub");
        self.provider.logout_token(&claims)
    }

    async fn session_with_sid(&self, sid: &str) -> String {
        let sid = sid.to_owned();
        self.provider.lies().claims =
            Some(Box::new(move |claims| claims["sid"] = sid.clone().into()));
        self.session().await
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn back_channel_logout_ends_session_and_streams() {
    let setup = OidcSetup::start().await;
    let session = setup.session().await;
    let open = setup
        .console
        .get("/events?page=fleet")
        .header("cookie", &session);
    let mut events = Events::of(open.timeout(SOON).send().await.unwrap());
    assert_eq!(events.next().await.unwrap().name, "snapshot");
    let token = setup.provider.logout_token(&setup.provider.logout("j-1"));
    assert_eq!(setup.send_logout_token(&token).await, 200);
    let mut last = String::new();
    while let Some(event) = events.next().await {
        last = event.name;
    }
    assert_eq!(last, "signed-out");
    assert!(!setup.is_signed_in(&session).await);
    let entry = setup.log("sign_out").await.remove(0);
    assert_eq!(entry.outcome, Some(Outcome::Succeeded));
    assert_eq!(
        (entry.actor.subject.as_str(), entry.actor.means),
        ("4711", AuthMethod::Oidc)
    );
    assert!(entry.text.contains("Sessions ended: 1"), "{}", entry.text);
    // A replayed token does not end the newer session.
    let session = setup.session().await;
    assert_eq!(setup.send_logout_token(&token).await, 400);
    assert!(setup.is_signed_in(&session).await);
    let failures = setup.failures("sign_out").await;
    assert!(
        failures.iter().any(|text| text.contains("already used")),
        "{failures:?}"
    );
}

/// OpenID Connect Back-Channel Logout 1.0, 2.7: a sign-in under way has no session yet that could be ended.
#[tokio::test(flavor = "multi_thread")]
async fn back_channel_logout_cancels_sign_in_under_way() {
    let setup = OidcSetup::start().await;
    let (away, browser) = setup.begin("/access").await;
    let back = setup.callback_url(&away).await;
    let token = setup.provider.logout_token(&setup.provider.logout("j-1"));
    assert_eq!(setup.send_logout_token(&token).await, 200);
    let refused = setup.follow_callback(&back, &browser).await;
    let to = location(&refused);
    assert!(to.starts_with("/sign-in?problem=sign-on-over"), "{to}");
    assert!(super::session_of(&refused).is_none());
    let actor = setup.console.control.access.command_line_operator();
    let open = setup.console.control.access.sessions(&actor).await.unwrap();
    assert!(open.is_empty(), "{open:?}");
    let failures = setup.failures("sign_in").await;
    assert!(
        failures
            .iter()
            .any(|text| text.contains("signed out at the provider"))
    );
    // A sign-in that starts afterwards is not affected.
    let session = setup.session().await;
    assert!(setup.is_signed_in(&session).await);
}

#[tokio::test(flavor = "multi_thread")]
async fn back_channel_logout_ends_only_its_session() {
    let setup = OidcSetup::start().await;
    let first = setup.session_with_sid("s-1").await;
    let second = setup.session_with_sid("s-2").await;
    assert_eq!(
        setup
            .send_logout_token(&setup.logout_token_for("s-1"))
            .await,
        200
    );
    assert!(!setup.is_signed_in(&first).await && setup.is_signed_in(&second).await);
    // The logout of another user has no effect.
    let mut claims = setup.provider.logout("j-2");
    claims["sub"] = "4712".into();
    assert_eq!(
        setup
            .send_logout_token(&setup.provider.logout_token(&claims))
            .await,
        200
    );
    assert!(setup.is_signed_in(&second).await);
}

/// OpenID Connect Back-Channel Logout 2.6; better-auth#9304, thunderid#5434.
#[tokio::test(flavor = "multi_thread")]
async fn rejects_invalid_logout_tokens() {
    let setup = OidcSetup::start().await;
    let session = setup.session().await;
    let provider = &setup.provider;
    let with = |name: &str, value: Value| {
        let mut claims = provider.logout("j");
        claims[name] = value;
        provider.logout_token(&claims)
    };
    let without = |name: &str| {
        let mut claims = provider.logout("j");
        claims.as_object_mut().unwrap().remove(name);
        provider.logout_token(&claims)
    };
    let whole = provider.logout("j");
    let id_token = json!({
        "iss": provider.issuer(), "aud": CLIENT, "sub": "4711", "sid": "s-1", "jti": "j",
        "iat": now(), "exp": now() + 600, "nonce": "n",
    });
    let typed = |typ: &str| {
        let head = json!({ "alg": "ES256", "kid": "k1", "typ": typ });
        provider.signer().token_with(&head, &whole)
    };
    for (token, reason) in [
        (provider.signer().token(&id_token), "another type"),
        (typed("at+jwt"), "another type"),
        (with("nonce", "n".into()), "another type"),
        (without("events"), "another type"),
        (with("events", json!({})), "another type"),
        (
            with(
                "events",
                json!(["http://schemas.openid.net/event/backchannel-logout"]),
            ),
            "another type",
        ),
        (
            with("iss", "https://other.example".into()),
            "another issuer",
        ),
        (with("aud", "another-client".into()), "another audience"),
        (with("exp", (now() - 60).into()), "expired"),
        (with("iat", (now() + 3_600).into()), "is not valid yet"),
        (with("iat", (now() - 7_200).into()), "expired"),
        (without("iat"), "lacks a required claim"),
        (without("exp"), "lacks a required claim"),
        (without("jti"), "lacks a required claim"),
        (without("sub"), "lacks a required claim"),
        (with("sub", 4711.into()), "invalid value"),
        (unsigned(&whole), "algorithm that is not allowed"),
        (
            confused(provider.signer(), &whole),
            "algorithm that is not allowed",
        ),
        (
            Signer::new("k1").token(&whole),
            "signature of the JWT is wrong",
        ),
        ("x".to_owned(), "invalid value"),
    ] {
        let count = async || {
            let failures = setup.failures("sign_out").await;
            failures.iter().filter(|text| text.contains(reason)).count()
        };
        let before = count().await;
        assert_eq!(setup.send_logout_token(&token).await, 400, "{reason}");
        assert_eq!(count().await, before + 1, "{reason}");
    }
    let form = setup
        .console
        .call("POST", "/back-channel-logout")
        .form(&[("token", "x")]);
    assert_eq!(form.send().await.unwrap().status(), 400);
    assert!(setup.is_signed_in(&session).await);
    // None of these tokens used up the `jti`.
    assert_eq!(
        setup
            .send_logout_token(&provider.logout_token(&whole))
            .await,
        200
    );
    assert!(!setup.is_signed_in(&session).await);
}

#[tokio::test(flavor = "multi_thread")]
async fn sign_out_redirects_to_provider_without_id_token() {
    let setup = OidcSetup::start().await;
    let session = setup.session().await;
    let out = setup.console.post("/sign-out").header("cookie", &session);
    let response = out.form(&[]).send().await.unwrap();
    assert_eq!(response.status(), 200);
    let html = response.text().await.unwrap();
    let issuer = setup.provider.issuer();
    let back: String = url::form_urlencoded::byte_serialize(
        format!("{}/sign-in", setup.console.origin).as_bytes(),
    )
    .collect();
    let location = format!(
        "{issuer}/leave?theme=%22dark%22&amp;client_id={CLIENT}&amp;post_logout_redirect_uri={back}"
    );
    assert!(
        html.contains(&format!("content=\"0; url={location}\"")),
        "{html}"
    );
    assert!(html.contains(&format!("href=\"{location}\"")), "{html}");
    assert!(!setup.is_signed_in(&session).await);
    let entry = setup.log("sign_out").await.remove(0);
    assert_eq!(
        (entry.actor.subject.as_str(), entry.actor.means),
        ("4711", AuthMethod::Oidc)
    );
    let again = setup
        .console
        .call("POST", "/sign-out")
        .header("sec-fetch-site", "cross-site");
    assert_eq!(again.form(&[]).send().await.unwrap().status(), 403);
}

#[tokio::test(flavor = "multi_thread")]
async fn page_notes_missing_provider_sign_out() {
    let setup = OidcSetup::start().await;
    setup.provider.lies().discovery = Some(json!({ "end_session_endpoint": null }));
    let session = setup.session().await;
    let out = setup.console.post("/sign-out").header("cookie", &session);
    let response = out.form(&[]).send().await.unwrap();
    assert_eq!(
        location(&response),
        "/sign-in?problem=sign-out-at-the-provider"
    );
    let page = setup
        .console
        .get(&location(&response))
        .send()
        .await
        .unwrap();
    assert!(
        page.text()
            .await
            .unwrap()
            .contains("not of your sign-in provider")
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn back_channel_logout_ends_login() {
    let setup = OidcSetup::start().await;
    let address = &setup.console.address;
    let token = log_in(address, &setup.session_with_sid("s-1").await).await;
    for (sid, expected) in [("s-2", 200), ("s-1", 401)] {
        assert_eq!(
            setup.send_logout_token(&setup.logout_token_for(sid)).await,
            200
        );
        assert_eq!(read_status(address, &token).await, expected);
    }
}
