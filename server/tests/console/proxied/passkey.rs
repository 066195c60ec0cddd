//! Behind a sign-on proxy, step-up uses a passkey.

use quorate_model::Verb;
use quorate_test_base::authenticator::{Authenticator, Said};
use quorate_test_console::console::{Form as _, cookie};

use super::{Said as _, TRUST_LOCALHOST, by_headers};
use crate::step_up::{
    HOST, ORIGIN, attribute, audit_entries_of, change_body, fields, location, made, remove, rules,
    step_up_page, used,
};

#[tokio::test(flavor = "multi_thread")]
async fn passkey_confirms_removal_behind_proxy() {
    let console = by_headers(TRUST_LOCALHOST).await;
    console.control.step_up.set_rules(rules(Verb::Remove));
    let page = console.get("/access").by_proxy("root", "").send().await;
    let mut session = cookie(&page.unwrap());
    let origin = Said::at(ORIGIN, HOST);
    let mut device = Authenticator::new(b"device-1");

    let change_body = change_body(&console, &remove(), "k-1").await;
    let submit = console.post("/api/ui/submit").json(&change_body);
    let submit = submit.header("cookie", &session).by_proxy("root", "");
    let step_up_page = step_up_page(submit.send().await.unwrap()).await;
    let get = |path: String, session: String| {
        let request = console.get(&path).header("cookie", session);
        async move { request.by_proxy("root", "").send().await.unwrap() }
    };
    let html = get(step_up_page.clone(), session.clone()).await;
    let html = html.text().await.unwrap();
    assert!(
        html.contains("You have no way to confirm this action"),
        "{html}"
    );

    // The first passkey needs no step-up, and is audited.
    let begun = console.post("/access/passkeys").header("cookie", &session);
    let begun = begun.by_proxy("root", "").form(&[("name", "laptop")]);
    let making = location(&begun.send().await.unwrap());
    assert!(making.starts_with("/access/passkeys/new/"), "{making}");
    let html = get(making.clone(), session.clone()).await;
    let html = html.text().await.unwrap();
    let answer = device.makes(&attribute(&html, "data-challenge"), &origin);
    let added = console.post(&making).header("cookie", &session);
    let added = added.by_proxy("root", "").form(&fields(&made(&answer)));
    assert_eq!(
        location(&added.send().await.unwrap()),
        "/access/passkeys?done=added"
    );
    assert_eq!(audit_entries_of(&console, "passkey_added").await.len(), 1);

    let html = get(step_up_page.clone(), session.clone()).await;
    let html = html.text().await.unwrap();
    let answer = device.signs(&attribute(&html, "data-challenge"), &origin);
    let right = used(&device, &answer);
    // With the session's cookie, but another user asserted by the proxy.
    let other = console.post(&step_up_page).header("cookie", "quorate=none");
    let other = other.by_proxy("anna", "ops").form(&fields(&right));
    let other = other.send().await.unwrap();
    assert!(!location(&other).starts_with("/changes/"));
    let done = console.post(&step_up_page).header("cookie", &session);
    let done = done.by_proxy("root", "").form(&fields(&right));
    let done = done.send().await.unwrap();
    assert!(
        location(&done).starts_with("/changes/"),
        "{}",
        location(&done)
    );
    let before = std::mem::replace(&mut session, cookie(&done));
    assert_ne!(session, before);
    let change = get(location(&done), session).await;
    assert_eq!(change.status(), 200);
}
