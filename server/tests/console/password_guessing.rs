//! Password guessing is slowed, and the account's owner can still sign in.

use std::time::{Duration, Instant};

use futures::{StreamExt as _, stream};
use quorate::identity::TrustedProxies;
use quorate_model::AccessRole;
use quorate_test_base::wait;
use quorate_test_console::console::{Form as _, Running, client};
use reqwest::Response;

const PASSWORD: &str = "kelp violin tundra";

/// A server behind a proxy that reports client addresses, and the password of `admin`.
async fn console() -> Running {
    let proxies = TrustedProxies::parse(&["127.0.0.1".to_owned()]).unwrap();
    let console = Running::with(move |settings| settings.trusted_proxies = Some(proxies)).await;
    let session = console.session(AccessRole::Admin).await;
    let set = console.post("/password").header("cookie", &session);
    let set = set.form(&[("new", PASSWORD)]).send().await.unwrap();
    assert_eq!(set.headers()["location"], "/access?password=set");
    console
}

/// Tries to sign in as `admin` from an address, with these cookies.
async fn try_sign_in(console: &Running, password: &str, from: &str, cookies: &str) -> Response {
    let form = [("name", "admin"), ("password", password)];
    let request = console.post("/sign-in").header("x-forwarded-for", from);
    let request = request.header("cookie", cookies).form(&form);
    request.send().await.unwrap()
}

async fn guesses_until_slowed(console: &Running, from: &str) {
    for _ in 0..20 {
        if try_sign_in(console, "a wrong one", from, "").await.status() == 429 {
            return;
        }
    }
    panic!("{from} is never slowed");
}

#[tokio::test(flavor = "multi_thread")]
async fn guessing_from_many_addresses_does_not_lock_out_owner() {
    let console = console().await;
    for address in 1..=12 {
        guesses_until_slowed(&console, &format!("203.0.113.{address}")).await;
    }
    let owner = try_sign_in(&console, PASSWORD, "198.51.100.7", "").await;
    assert_eq!(owner.headers()["location"], "/");
}

#[tokio::test(flavor = "multi_thread")]
async fn guessing_from_owner_address_allows_known_browser_and_link() {
    let console = console().await;
    let owner_address = "198.51.100.7";
    let first = try_sign_in(&console, PASSWORD, owner_address, "").await;
    let cookies = first.headers().get_all("set-cookie").iter();
    let mut cookies = cookies.map(|set| set.to_str().unwrap());
    let browser_cookie = cookies.find(|set| set.starts_with("quorate-browser="));
    let browser_cookie = browser_cookie.expect("a known browser");
    for attribute in ["HttpOnly", "SameSite=Strict", "Path=/"] {
        assert!(browser_cookie.contains(attribute), "{browser_cookie}");
    }
    let browser_cookie = browser_cookie.split(';').next().unwrap().to_owned();
    // A shorter wait could end before the next attempt.
    wait::until("the address has to wait long", wait::DEFAULT, async || {
        let guess = try_sign_in(&console, "a wrong one", owner_address, "").await;
        let seconds = guess.headers().get("retry-after");
        seconds.is_some_and(|seconds| seconds.to_str().unwrap().parse::<u64>().unwrap() >= 3)
    })
    .await;
    let unknown = try_sign_in(&console, PASSWORD, owner_address, "quorate-browser=x.y").await;
    assert_eq!(unknown.status(), 429);
    let owner = try_sign_in(&console, PASSWORD, owner_address, &browser_cookie).await;
    assert_eq!(owner.headers()["location"], "/");

    let actor = console.control.access.command_line_operator();
    let link = console
        .control
        .accounts
        .create_link(&actor, "admin", None)
        .await;
    let path = format!("/sign-in/link/{}", link.unwrap().reveal());
    let button = console.post(&path).header("x-forwarded-for", owner_address);
    let signed_in = button.form(&[]).send().await.unwrap();
    assert_eq!(signed_in.headers()["location"], "/access?signed-in=link");
}

mod full {
    use super::*;

    /// Regression: hashing 1,500 simultaneous attempts took a minute and blocked every other sign-in.
    #[tokio::test(flavor = "multi_thread")]
    async fn sign_in_flood_is_rejected_and_owner_signs_in() {
        let console = console().await;
        let http = client();
        let address = console.address.clone();
        let flood = stream::iter(0..1_500_u32).map(move |number| {
            let name = format!("n{number}");
            let form = [("name", name.as_str()), ("password", "a wrong one")];
            let from = format!("203.0.113.{}", number % 150);
            let request = http.post(format!("{address}/sign-in"));
            let request = request
                .header("sec-fetch-site", "same-origin")
                .header("x-forwarded-for", from)
                .form(&form);
            async move { request.send().await.unwrap() }
        });
        let flood = tokio::spawn(async move {
            let answers: Vec<_> = flood.buffer_unordered(200).collect().await;
            let refused = answers.iter().filter(|answer| answer.status() == 429);
            refused
                .map(|answer| assert!(answer.headers().contains_key("retry-after")))
                .count()
        });
        let began = Instant::now();
        loop {
            let owner = try_sign_in(&console, PASSWORD, "198.51.100.7", "").await;
            if owner.status() == 303 {
                assert_eq!(owner.headers()["location"], "/");
                break;
            }
            assert_eq!(owner.status(), 429);
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
        // Takes two seconds on an idle machine.
        let took = began.elapsed();
        assert!(took < Duration::from_secs(10), "{took:?}");
        assert!(flood.await.unwrap() > 0);
    }
}
