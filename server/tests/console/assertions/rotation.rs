//! An issuer rotates its keys while users are signed in.

use std::{
    sync::{
        Arc, Mutex,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use quorate::identity::{IdentityError, KeyLocation, KeyTimeouts, Preset};
use quorate_test_base::wait;
use serde_json::json;

use super::{NOW, Signer, ask, claims, expecting, keys};

/// Serves the content of `body`, and counts requests.
pub async fn serve(body: Arc<Mutex<String>>) -> (String, Arc<AtomicUsize>) {
    let requests = Arc::new(AtomicUsize::new(0));
    let count = Arc::clone(&requests);
    let answer = axum::routing::get(move || {
        count.fetch_add(1, Ordering::SeqCst);
        let text = body.lock().unwrap().clone();
        async move {
            let status = if text.is_empty() { 500 } else { 200 };
            (axum::http::StatusCode::from_u16(status).unwrap(), text)
        }
    });
    let router = axum::Router::new().fallback(answer);
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    tokio::spawn(async move { axum::serve(listener, router).await });
    (format!("http://{address}/keys"), requests)
}

fn short_timeouts() -> KeyTimeouts {
    KeyTimeouts {
        refresh_after: Duration::from_millis(1),
        min_interval: Duration::ZERO,
        ..KeyTimeouts::default()
    }
}

#[tokio::test]
async fn rotated_keys_overlap_and_revoked_key_is_rejected() {
    let old = Signer::new("old");
    let new = Signer::new("new");
    let set = |signers: &[&Signer]| {
        json!({ "keys": signers.iter().map(|signer| signer.jwk()).collect::<Vec<_>>() }).to_string()
    };
    let body = Arc::new(Mutex::new(set(&[&old])));
    let (url, _requests) = serve(Arc::clone(&body)).await;
    let identity = expecting(
        Preset::Generic,
        keys(KeyLocation::Url(url.parse().unwrap()), short_timeouts()),
    );
    let verify = async |signer: &Signer| {
        ask(
            &identity,
            &[("x-assertion", &signer.token(&claims(NOW)))],
            NOW,
        )
        .await
        .map(|user| user.is_some())
    };
    assert_eq!(verify(&old).await, Ok(true));
    assert_eq!(verify(&new).await, Err(IdentityError::UnknownKey));
    *body.lock().unwrap() = set(&[&old, &new]);
    assert_eq!(verify(&new).await, Ok(true));
    assert_eq!(verify(&old).await, Ok(true));
    *body.lock().unwrap() = set(&[&new]);
    wait::until("the old key is gone", wait::DEFAULT, async || {
        verify(&old).await == Err(IdentityError::UnknownKey)
    })
    .await;
    // A short outage of the issuer does not lock everyone out.
    body.lock().unwrap().clear();
    assert_eq!(verify(&new).await, Ok(true));
}

#[tokio::test]
async fn unknown_key_ids_do_not_trigger_a_fetch_each_time() {
    let signer = Signer::new("k1");
    let body = Arc::new(Mutex::new(json!({ "keys": [signer.jwk()] }).to_string()));
    let (url, requests) = serve(body).await;
    let identity = expecting(
        Preset::Generic,
        keys(
            KeyLocation::Url(url.parse().unwrap()),
            KeyTimeouts::default(),
        ),
    );
    let good = signer.token(&claims(NOW));
    assert!(
        ask(&identity, &[("x-assertion", &good)], NOW)
            .await
            .unwrap()
            .is_some()
    );
    for number in 0..50 {
        let head = json!({ "alg": "ES256", "kid": format!("made-up-{number}") });
        let token = signer.token_with(&head, &claims(NOW));
        assert_eq!(
            ask(&identity, &[("x-assertion", &token)], NOW).await,
            Err(IdentityError::UnknownKey)
        );
    }
    assert_eq!(requests.load(Ordering::SeqCst), 1);
    assert!(
        ask(&identity, &[("x-assertion", &good)], NOW)
            .await
            .unwrap()
            .is_some()
    );
}

#[tokio::test]
async fn rejects_assertion_when_cached_keys_are_too_old() {
    let signer = Signer::new("k1");
    let body = Arc::new(Mutex::new(json!({ "keys": [signer.jwk()] }).to_string()));
    let (url, _requests) = serve(Arc::clone(&body)).await;
    let timeouts = KeyTimeouts {
        valid_for: Duration::from_millis(50),
        ..short_timeouts()
    };
    let identity = expecting(
        Preset::Generic,
        keys(KeyLocation::Url(url.parse().unwrap()), timeouts),
    );
    let token = signer.token(&claims(NOW));
    let verify = async || {
        ask(&identity, &[("x-assertion", &token)], NOW)
            .await
            .map(|user| user.is_some())
    };
    assert_eq!(verify().await, Ok(true));
    body.lock().unwrap().clear();
    wait::until("the keys are too old", wait::DEFAULT, async || {
        verify().await == Err(IdentityError::NoKeys)
    })
    .await;
}
