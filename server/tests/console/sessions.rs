//! Sessions: creation, rotation and expiry.

use std::time::{Duration, Instant};

use quorate_model::{
    AccessRole, Grant, Timestamp,
    audit::{Entry, Filter},
};
use quorate_test_base::wait;
use quorate_test_console::console::{Events, Form as _, Running, cookie};
use reqwest::{RequestBuilder, Response};

const PASSWORD: &str = "correct-horse-battery-staple";

async fn with_password(console: &Running) -> String {
    let cookie = console.session(AccessRole::Admin).await;
    let set = console
        .post("/password")
        .header("cookie", &cookie)
        .form(&[("new", PASSWORD)]);
    let response = set.send().await.unwrap();
    let location = response.headers()["location"].to_str().unwrap();
    assert!(!location.contains("problem"), "{location}");
    cookie
}

async fn is_signed_in(console: &Running, cookie: &str) -> bool {
    console
        .get("/")
        .header("cookie", cookie)
        .send()
        .await
        .unwrap()
        .status()
        == 200
}

#[tokio::test(flavor = "multi_thread")]
async fn one_time_link_signs_in_only_once() {
    let console = Running::start().await;
    let secret = console.account("anna", AccessRole::Viewer).await;
    let response = console.enter(&secret).await;
    assert_eq!(response.headers()["location"], "/access?signed-in=link");
    assert!(is_signed_in(&console, &cookie(&response)).await);
    let again = console.enter(&secret).await;
    assert!(
        again.headers()["location"]
            .to_str()
            .unwrap()
            .starts_with("/sign-in?problem=")
    );
    assert!(again.headers().get("set-cookie").is_none());
}

#[tokio::test(flavor = "multi_thread")]
async fn signs_in_with_correct_password_only() {
    let console = Running::start().await;
    with_password(&console).await;
    let sign_in = |password: &'static str, next: &'static str| {
        console
            .post("/sign-in")
            .form(&[("name", "admin"), ("password", password), ("next", next)])
    };
    let response = sign_in(PASSWORD, "/clusters/sim").send().await.unwrap();
    assert_eq!(response.status(), 303);
    assert_eq!(response.headers()["location"], "/clusters/sim");
    assert!(is_signed_in(&console, &cookie(&response)).await);
    let response = sign_in(PASSWORD, "//evil.example").send().await.unwrap();
    assert_eq!(response.headers()["location"], "/");
    let response = sign_in("wrong-wrong-wrong", "/changes")
        .send()
        .await
        .unwrap();
    let location = response.headers()["location"].to_str().unwrap();
    assert_eq!(location, "/sign-in?problem=sign-in-failed&next=%2Fchanges");
    assert!(response.headers().get("set-cookie").is_none());
}

#[tokio::test(flavor = "multi_thread")]
async fn sign_in_creates_new_session_and_ends_old() {
    let console = Running::start().await;
    let first = with_password(&console).await;
    let sign_in = console.post("/sign-in").header("cookie", &first);
    let response = sign_in
        .form(&[("name", "admin"), ("password", PASSWORD)])
        .send()
        .await
        .unwrap();
    let second = cookie(&response);
    assert_ne!(first, second);
    assert!(is_signed_in(&console, &second).await);
    assert!(!is_signed_in(&console, &first).await);
}

#[tokio::test(flavor = "multi_thread")]
async fn unknown_session_id_is_not_signed_in() {
    let console = Running::start().await;
    for made_up in [
        "quorate=AAAAAAAAAAAAAAAAAAAAAA",
        "quorate=",
        "quorate=../../x",
        "quorate=\"\"",
    ] {
        assert!(!is_signed_in(&console, made_up).await, "{made_up}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn sign_out_ends_session_and_deletes_cookie() {
    let console = Running::start().await;
    let cookie = console.session(AccessRole::Viewer).await;
    let out = console
        .post("/sign-out")
        .header("cookie", &cookie)
        .form(&[]);
    let response = out.send().await.unwrap();
    assert_eq!(response.headers()["location"], "/sign-in");
    let removed = response.headers().get_all("set-cookie").iter();
    assert!(
        removed
            .into_iter()
            .any(|set| set == "quorate=; Path=/; Max-Age=0; HttpOnly; SameSite=Lax")
    );
    assert!(!is_signed_in(&console, &cookie).await);
}

#[tokio::test(flavor = "multi_thread")]
async fn https_cookie_has_host_prefix_and_is_deleted() {
    let console = Running::with(|settings| {
        settings.external_url = Some("https://raft.example/".parse().unwrap());
    })
    .await;
    let secret = console.account("anna", AccessRole::Viewer).await;
    let response = console.enter(&secret).await;
    let set = response.headers()["set-cookie"]
        .to_str()
        .unwrap()
        .to_owned();
    assert!(set.starts_with("__Host-quorate="), "{set}");
    for attribute in ["Secure", "HttpOnly", "SameSite=Lax", "Path=/"] {
        assert!(set.contains(attribute), "{set}");
    }
    assert!(!set.contains("Domain"), "{set}");
    let out = console
        .post("/sign-out")
        .header("cookie", cookie(&response));
    let response = out.form(&[]).send().await.unwrap();
    assert!(response.headers().get_all("set-cookie").iter().any(|set| {
        set == "__Host-quorate=; Path=/; Max-Age=0; HttpOnly; SameSite=Lax; Secure"
    }));
}

#[tokio::test(flavor = "multi_thread")]
async fn session_ends_after_idle_timeout() {
    let console = Running::with(|settings| settings.session_idle = Duration::from_secs(5)).await;
    let cookie = console.session(AccessRole::Viewer).await;
    assert!(is_signed_in(&console, &cookie).await);
    tokio::time::sleep(Duration::from_secs(6)).await;
    assert!(!is_signed_in(&console, &cookie).await);
}

#[tokio::test(flavor = "multi_thread")]
async fn session_ends_after_absolute_timeout() {
    let console =
        Running::with(|settings| settings.session_absolute = Duration::from_secs(5)).await;
    let cookie = console.session(AccessRole::Viewer).await;
    assert!(is_signed_in(&console, &cookie).await);
    wait::until("the session's end", wait::DEFAULT, async || {
        !is_signed_in(&console, &cookie).await
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn disabling_account_ends_its_sessions_immediately() {
    let console = Running::start().await;
    let cookie = console.session(AccessRole::Viewer).await;
    assert!(is_signed_in(&console, &cookie).await);
    let stream = console.get("/events?page=fleet").header("cookie", &cookie);
    let mut events = Events::of(stream.send().await.unwrap());
    assert_eq!(events.next().await.unwrap().name, "snapshot");
    let actor = console.control.access.command_line_operator();
    console
        .control
        .accounts
        .disable(&actor, "viewer")
        .await
        .unwrap();
    assert!(!is_signed_in(&console, &cookie).await);
    let mut last = String::new();
    while let Some(event) = events.next().await {
        last = event.name;
    }
    assert_eq!(last, "signed-out");
}

/// When the server's only session expires.
async fn end(console: &Running) -> Timestamp {
    let actor = console.control.access.command_line_operator();
    let mut open = console.control.access.sessions(&actor).await.unwrap();
    assert_eq!(open.len(), 1);
    open.remove(0).expires_at
}

/// ASVS 7.2.4. The open page notices the end of its stream and reconnects by itself.
#[tokio::test(flavor = "multi_thread")]
async fn role_change_rotates_session_id_and_keeps_expiry() {
    // The idle timeout must not end the session before its absolute timeout.
    let console = Running::with(|settings| settings.session_idle = settings.session_absolute).await;
    let before = console.session(AccessRole::Viewer).await;
    let page = |cookie: &str| {
        console
            .get("/access")
            .header("accept", "text/html")
            .header("cookie", cookie)
    };
    let same = page(&before).send().await.unwrap();
    assert!(same.headers().get("set-cookie").is_none());
    let stream = |cookie: &str| console.get("/events?page=fleet").header("cookie", cookie);
    let open = stream(&before).timeout(Duration::from_secs(60));
    let mut events = Events::of(open.send().await.unwrap());
    assert_eq!(events.next().await.unwrap().name, "snapshot");
    let ends = end(&console).await;
    let actor = console.control.access.command_line_operator();
    let grants = vec![Grant::everywhere(AccessRole::Operator)];
    let changed = console
        .control
        .accounts
        .set_grants(&actor, "viewer", grants)
        .await;
    changed.unwrap();
    let mut last = String::new();
    while let Some(event) = events.next().await {
        last = event.name;
    }
    assert_ne!(last, "signed-out");
    // Like the page's stream when it reconnects.
    let again = stream(&before).send().await.unwrap();
    let after = cookie(&again);
    assert_ne!(after, before);
    assert_eq!(Events::of(again).next().await.unwrap().name, "snapshot");
    assert!(!is_signed_in(&console, &before).await && is_signed_in(&console, &after).await);
    assert_eq!(end(&console).await, ends);
    let same = page(&after).send().await.unwrap();
    assert!(same.headers().get("set-cookie").is_none());
    let renewed = renewals(&console).await;
    assert_eq!(renewed.len(), 1);
    let mark = renewed[0].source.session.as_deref().unwrap();
    assert!(
        renewed[0].text.contains(&format!("continues as {mark}")),
        "{}",
        renewed[0].text
    );
}

/// Audit entries of session id rotations.
async fn renewals(console: &Running) -> Vec<Entry> {
    let actor = console.control.access.command_line_operator();
    let log = console
        .control
        .audit_log
        .entries(&actor, &Filter::default(), 0, 1_000)
        .await;
    let entries = log.unwrap().items.into_iter();
    entries
        .filter(|entry| entry.action == "session_renewed")
        .collect()
}

/// Rotates the session id and calls `ask` with the previous one. Returns the response, the previous and the
/// current cookie.
async fn request_with_previous_id(
    console: &Running,
    mut cookie_now: String,
    ask: impl AsyncFn(&str) -> Response,
) -> (Response, String, String) {
    let actor = console.control.access.command_line_operator();
    // On a very slow machine the grace period may be over before the request.
    for role in [AccessRole::Operator, AccessRole::Viewer]
        .into_iter()
        .cycle()
        .take(20)
    {
        let grants = vec![Grant::everywhere(role)];
        let changed = console
            .control
            .accounts
            .set_grants(&actor, "viewer", grants)
            .await;
        changed.unwrap();
        let page = console.get("/access").header("accept", "text/html");
        let page = page.header("cookie", &cookie_now).send().await.unwrap();
        if page.headers().get("set-cookie").is_none() {
            // The session already has these roles.
            continue;
        }
        let former = std::mem::replace(&mut cookie_now, cookie(&page));
        let answer = ask(&former).await;
        if answer.status() == 307 {
            return (answer, former, cookie_now);
        }
    }
    panic!("the previous id was never redirected");
}

/// Checks the response to a previous id, within and after the grace period.
async fn assert_no_access(answer: Response) {
    let status = answer.status();
    let headers = answer.headers().clone();
    let body = answer.text().await.unwrap();
    match status.as_u16() {
        307 => assert!(body.is_empty() && headers.get("set-cookie").is_none()),
        303 => assert!(
            headers["location"]
                .to_str()
                .unwrap()
                .starts_with("/sign-in")
        ),
        status => assert_eq!(status, 401, "{body}"),
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn concurrent_request_during_rotation_stays_signed_in() {
    let console = Running::start().await;
    let first = console.session(AccessRole::Viewer).await;
    let page = async |cookie: &str| {
        let page = console.get("/clusters/sim?member=n1");
        page.header("cookie", cookie).send().await.unwrap()
    };
    let (answer, _, now) = request_with_previous_id(&console, first, page).await;
    let location = answer.headers()["location"].to_str().unwrap().to_owned();
    assert_eq!(location, "/clusters/sim?member=n1");
    // A cookie in the response would replace the new one.
    assert!(answer.headers().get("set-cookie").is_none());
    assert_eq!(page(&now).await.status(), 200);

    let out = async |cookie: &str| {
        let out = console.post("/sign-out").header("cookie", cookie);
        out.form(&[]).send().await.unwrap()
    };
    let (answer, _, now) = request_with_previous_id(&console, now, out).await;
    assert_eq!(answer.headers()["location"], "/sign-out");
    assert!(is_signed_in(&console, &now).await);
    assert_eq!(out(&now).await.headers()["location"], "/sign-in");
    assert!(!is_signed_in(&console, &now).await);
}

/// A cookie that was stolen before a role change (ASVS 7.2.4) is useless afterwards.
#[tokio::test(flavor = "multi_thread")]
async fn previous_session_id_gives_no_access() {
    let console = Running::start().await;
    let first = console.session(AccessRole::Viewer).await;
    let page = async |cookie: &str| {
        let page = console.get("/access").header("accept", "text/html");
        page.header("cookie", cookie).send().await.unwrap()
    };
    let (answer, stolen, now) = request_with_previous_id(&console, first, page).await;
    assert_no_access(answer).await;
    let with = |request: RequestBuilder| request.header("cookie", &stolen);
    let password = with(console.post("/password")).form(&[("new", PASSWORD)]);
    let out = with(console.post("/sign-out")).form(&[]);
    for request in [with(console.get("/events?page=fleet")), password] {
        assert_no_access(request.send().await.unwrap()).await;
    }
    wait::until("the previous id is invalid", wait::DEFAULT, async || {
        let answer = page(&stolen).await;
        let over = answer.status() != 307;
        assert_no_access(answer).await;
        over
    })
    .await;
    assert_no_access(out.send().await.unwrap()).await;
    assert!(is_signed_in(&console, &now).await);
    let actor = console.control.access.command_line_operator();
    let log = console
        .control
        .audit_log
        .entries(&actor, &Filter::default(), 0, 1_000)
        .await;
    let entries = log.unwrap().items;
    assert!(entries.iter().all(|entry| entry.action != "password_set"));
    assert!(entries.iter().all(|entry| entry.action != "sign_out"));
}

mod full {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn e7_watching_keeps_session_alive() {
        let console =
            Running::with(|settings| settings.session_idle = Duration::from_secs(4)).await;
        let cookie = console.session(AccessRole::Viewer).await;
        let stream = console.get("/events?page=rail").header("cookie", &cookie);
        let mut events = Events::of(stream.send().await.unwrap());
        let began = Instant::now();
        while began.elapsed() < Duration::from_secs(10) {
            assert_ne!(events.next().await.unwrap().name, "signed-out");
        }
        assert!(is_signed_in(&console, &cookie).await);
    }
}
