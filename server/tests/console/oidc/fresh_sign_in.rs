//! Step-up by a fresh sign-in: requested as such, and accepted only as such.

use quorate_model::{Action, Verb, audit::Outcome};
use quorate_test_console::console::{Events, cookie};

use super::{OidcSetup, SOON, location, parameter, provider::now, session_of};
use crate::{
    login::{LoginChange, read_status},
    step_up::{change_body, rules, step_up_page},
};

fn transfer() -> Action {
    Action::Transfer {
        member: Some("n2".into()),
    }
}

impl OidcSetup {
    /// A signed-in user whose transfer waits for step-up: session and step-up page.
    async fn begin_step_up(&self) -> (String, String) {
        self.console
            .control
            .step_up
            .set_rules(rules(Verb::Transfer));
        let session = self.session().await;
        let change_body = change_body(&self.console, &transfer(), "k-1").await;
        let request = self.console.post("/api/ui/submit").json(&change_body);
        let request = request.header("cookie", &session);
        let step_up_page = step_up_page(request.send().await.unwrap()).await;
        (session, step_up_page)
    }

    /// Goes to the provider. Returns the callback URL and the browser's cookies.
    async fn sign_in_again(&self, session: &str, step_up_page: &str) -> (String, String) {
        let path = format!("{step_up_page}/sign-in");
        let away = self.console.get(&path).header("cookie", session);
        let away = away.send().await.unwrap();
        let to = location(&away);
        let browser = cookie(&away);
        assert_eq!(parameter(&to, "prompt"), "login");
        assert_eq!(parameter(&to, "max_age"), "0");
        (
            self.callback_url(&to).await,
            format!("{session}; {browser}"),
        )
    }

    /// The provider starts a new session with these groups for the fresh sign-in.
    fn set_fresh_sign_in(&self, groups: &'static [&'static str]) {
        self.provider.lies().claims = Some(Box::new(move |claims| {
            claims["auth_time"] = now().into();
            claims["sid"] = "s-2".into();
            claims["groups"] = groups.into();
        }));
    }

    fn set_auth_time(&self, auth_time: Option<u64>) {
        self.provider.lies().claims = Some(Box::new(move |claims| match auth_time {
            Some(at) => claims["auth_time"] = at.into(),
            None => {
                claims.as_object_mut().unwrap().remove("auth_time");
            }
        }));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn fresh_sign_in_confirms_the_change() {
    let setup = OidcSetup::start().await;
    let (session, step_up_page) = setup.begin_step_up().await;
    let page = setup.console.get(&step_up_page).header("cookie", &session);
    let html = page.send().await.unwrap().text().await.unwrap();
    assert!(html.contains("Sign in again with"), "{html}");
    assert!(!html.contains("type=\"password\""), "{html}");
    // `auth_time` is set when the token is signed, which can be later on a busy machine.
    setup.provider.lies().claims = Some(Box::new(|claims| claims["auth_time"] = now().into()));
    let (back, cookies) = setup.sign_in_again(&session, &step_up_page).await;
    let done = setup.follow_callback(&back, &cookies).await;
    assert!(
        location(&done).starts_with("/changes/"),
        "{}",
        location(&done)
    );
    let after = session_of(&done).expect("a new session id");
    assert_ne!(after, session);
    assert!(setup.is_signed_in(&after).await && !setup.is_signed_in(&session).await);
    let proof = setup.log("step_up").await.pop().unwrap();
    assert_eq!(proof.outcome, Some(Outcome::Succeeded));
    assert_eq!(proof.seen["method"], "sign-in");
    assert!(proof.seen["auth_time"].is_u64(), "{}", proof.seen);
}

#[tokio::test(flavor = "multi_thread")]
async fn step_up_rejects_old_or_foreign_sign_in() {
    let setup = OidcSetup::start().await;
    let (session, step_up_page) = setup.begin_step_up().await;
    let failed = format!("{step_up_page}?problem=sign-in-failed");
    for (auth_time, why) in [
        (None, "did not report when"),
        (Some(now() - 7_200), "an earlier sign-in"),
        // Just before the provider was asked, so it is no fresh sign-in.
        (Some(now() - 200), "an earlier sign-in"),
        (Some(now() + 7_200), "in the future"),
    ] {
        setup.set_auth_time(auth_time);
        let (back, cookies) = setup.sign_in_again(&session, &step_up_page).await;
        let response = setup.follow_callback(&back, &cookies).await;
        assert_eq!(location(&response), failed, "{why}");
        let entry = setup.log("step_up").await.pop().unwrap();
        assert_eq!(entry.outcome, Some(Outcome::Failed));
        assert!(entry.text.contains(why), "{why}: {}", entry.text);
    }
    setup.provider.lies().claims = Some(Box::new(|claims| {
        claims["sub"] = "4712".into();
        claims["auth_time"] = now().into();
    }));
    let (back, cookies) = setup.sign_in_again(&session, &step_up_page).await;
    let response = setup.follow_callback(&back, &cookies).await;
    assert_eq!(location(&response), failed);
    let entry = setup.log("step_up").await.pop().unwrap();
    assert!(
        entry.text.contains("another user signed in"),
        "{}",
        entry.text
    );
    // The original user is still signed in, and no other.
    assert!(session_of(&response).is_none() && setup.is_signed_in(&session).await);
    // A callback in a browser without a session signs nobody in.
    setup.set_auth_time(Some(now()));
    let (back, cookies) = setup.sign_in_again(&session, &step_up_page).await;
    let browser = cookies.split_once("; ").unwrap().1;
    let response = setup.follow_callback(&back, browser).await;
    assert!(session_of(&response).is_none());
    assert!(setup.console.cluster.sent().is_empty());
}

/// OpenID Connect Back-Channel Logout 1.0, 2.7: a logout names the provider's current session.
#[tokio::test(flavor = "multi_thread")]
async fn fresh_sign_in_updates_provider_session_id() {
    let setup = OidcSetup::start().await;
    let (session, step_up_page) = setup.begin_step_up().await;
    let open = setup.console.get("/events?page=fleet");
    let open = open.header("cookie", &session).timeout(SOON);
    let mut events = Events::of(open.send().await.unwrap());
    assert_eq!(events.next().await.unwrap().name, "snapshot");
    setup.set_fresh_sign_in(&["ops"]);
    let (back, cookies) = setup.sign_in_again(&session, &step_up_page).await;
    let after =
        session_of(&setup.follow_callback(&back, &cookies).await).expect("a new session id");
    // A page that was open at the same time returns with the new id; nobody was signed out.
    let mut last = String::new();
    while let Some(event) = events.next().await {
        last = event.name;
    }
    assert_ne!(last, "signed-out");
    // The provider's earlier session no longer belongs to this one.
    assert_eq!(
        setup
            .send_logout_token(&setup.logout_token_for("s-1"))
            .await,
        200
    );
    assert!(setup.is_signed_in(&after).await);
    assert_eq!(
        setup
            .send_logout_token(&setup.logout_token_for("s-2"))
            .await,
        200
    );
    assert!(!setup.is_signed_in(&after).await);
}

#[tokio::test(flavor = "multi_thread")]
async fn back_channel_logout_during_step_up_cancels_change() {
    let setup = OidcSetup::start().await;
    let (session, step_up_page) = setup.begin_step_up().await;
    setup.set_fresh_sign_in(&["ops"]);
    let (back, cookies) = setup.sign_in_again(&session, &step_up_page).await;
    assert_eq!(
        setup
            .send_logout_token(&setup.logout_token_for("s-2"))
            .await,
        200
    );
    assert!(
        setup.is_signed_in(&session).await,
        "it has not the name yet"
    );
    let over = setup.follow_callback(&back, &cookies).await;
    assert_eq!(location(&over), "/sign-in?problem=sign-on-over");
    assert!(session_of(&over).is_none() && !setup.is_signed_in(&session).await);
    assert!(setup.console.cluster.sent().is_empty());
    let failures = setup.failures("sign_in").await;
    let is_reported = failures
        .iter()
        .any(|text| text.contains("signed out at the provider"));
    assert!(is_reported, "{failures:?}");
}

/// A user who has left the group since signing in passes step-up, but may not make the change.
#[tokio::test(flavor = "multi_thread")]
async fn fresh_sign_in_uses_its_new_groups() {
    let setup = OidcSetup::start().await;
    let (session, step_up_page) = setup.begin_step_up().await;
    setup.set_fresh_sign_in(&["others"]);
    let (back, cookies) = setup.sign_in_again(&session, &step_up_page).await;
    let refused = setup.follow_callback(&back, &cookies).await;
    let status = refused.status().as_u16();
    assert!(matches!(status, 403 | 404), "{status}");
    assert!(setup.console.cluster.sent().is_empty());
    let after = session_of(&refused).expect("a new session id");
    let page = setup.console.get("/clusters/sim").header("cookie", &after);
    assert_eq!(page.send().await.unwrap().status(), 404);
}

#[tokio::test(flavor = "multi_thread")]
async fn fresh_sign_in_confirms_for_login_and_its_logout_ends_it() {
    let setup = OidcSetup::start().await;
    let console = &setup.console;
    console.control.step_up.set_rules(rules(Verb::Transfer));
    let session = setup.session().await;
    let change = LoginChange::ask(console, &session, &transfer()).await;
    setup.set_fresh_sign_in(&["ops"]);
    let (back, cookies) = setup.sign_in_again(&session, &change.step_up_page).await;
    assert_eq!(setup.follow_callback(&back, &cookies).await.status(), 200);
    assert!(console.cluster.sent().is_empty());
    assert_eq!(change.repeat().await, 202);
    let logout = setup.logout_token_for("s-2");
    assert_eq!(setup.send_logout_token(&logout).await, 200);
    assert_eq!(read_status(&console.address, &change.token).await, 401);
}
